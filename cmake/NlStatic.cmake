# Defines the target nomad-lite-static (static/nomad-lite), which links the objects of bin/nomad-lite fully statically.
# It requires tools/static_libraries.py to have run and NL_ARCHITECTURE to be set; tools/release does both.
set(NL_ARCHITECTURE "" CACHE STRING "amd64 or arm64, for the static program")
set(nl_static ${CMAKE_SOURCE_DIR}/build/static/${NL_ARCHITECTURE})
if(NOT NL_ARCHITECTURE OR NOT EXISTS ${nl_static}/archives.rsp)
  return()
endif()

file(GLOB nl_glue CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/io/static_link/*.cc)
add_library(nl_static_link OBJECT EXCLUDE_FROM_ALL ${nl_glue} ${CMAKE_SOURCE_DIR}/src/io/spawn.cc)
target_include_directories(nl_static_link PRIVATE ${CMAKE_SOURCE_DIR}/src)
nl_warnings(nl_static_link)

# nl_link_statically(NAME DYNAMIC MODULE...) links the objects of the executable DYNAMIC with the modules' archives.
function(nl_link_statically name dynamic)
  add_executable(${name} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:${dynamic}> $<TARGET_OBJECTS:nl_static_link>)
  set_target_properties(${name} PROPERTIES OUTPUT_NAME ${dynamic} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/static
    LINK_DEPENDS ${nl_static}/archives.rsp)
  set(wrapped __cxa_throw dlopen iconv_open getpwnam_r getpwuid_r getgrnam_r getspnam_r getgrouplist getaddrinfo X509_get_default_cert_file X509_get_default_cert_dir)
  list(TRANSFORM wrapped PREPEND -Wl,--wrap=)
  set(libraries ${nl_static}/root/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
  # Without --gc-sections, libarchive pulls in libxml2, which pulls in 31 MB of ICU.
  target_link_options(${name} PRIVATE -static-pie -Wl,--gc-sections,-z,relro,-z,now --sysroot=${nl_static}/root -B${libraries} -L${libraries} ${wrapped}
    ${nl_thread_functions})
  # The relocation table is read at every start, and packing saves 2 MB. The arm64 linker cannot pack it.
  target_link_options(${name} PRIVATE $<$<STREQUAL:${NL_ARCHITECTURE},amd64>:LINKER:-z,pack-relative-relocs>)
  # Hundreds of static initializers run at every start. Next to each other, they need fewer page faults. GNU ld groups them by default.
  target_link_options(${name} PRIVATE $<$<BOOL:${NL_MOLD}>:LINKER:-z,keep-text-section-prefix>)
  # Link the archive files, because the targets would add shared libraries.
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE files)
  target_link_libraries(${name} PRIVATE -Wl,--start-group ${files} -Wl,@${nl_static}/archives.rsp -Wl,--end-group -latomic)
  add_dependencies(${name} ${dynamic} ${ARGN})
  # Move the symbols to a separate file, which is used to symbolize backtraces (docs/development/crashes.md).
  add_custom_command(TARGET ${name} POST_BUILD
    COMMAND ${CMAKE_OBJCOPY} --only-keep-debug $<TARGET_FILE:${name}> $<TARGET_FILE:${name}>.symbols
    COMMAND ${CMAKE_OBJCOPY} --strip-all $<TARGET_FILE:${name}>)
endfunction()

# nl_libraries_of(TARGET VARIABLE) appends the project's libraries that the target depends on.
function(nl_libraries_of target variable)
  get_target_property(direct ${target} LINK_LIBRARIES)
  foreach(library IN LISTS direct)
    if(library MATCHES "^nl_" AND NOT library IN_LIST ${variable})
      # A header-only module has no archive.
      get_target_property(type ${library} TYPE)
      if(type STREQUAL STATIC_LIBRARY)
        list(APPEND ${variable} ${library})
        nl_libraries_of(${library} ${variable})
      endif()
    endif()
  endforeach()
  set(${variable} ${${variable}} PARENT_SCOPE)
endfunction()

nl_libraries_of(nomad-lite-http nl_http_modules)
nl_link_statically(nomad-lite-http-static nomad-lite-http ${nl_http_modules})
nl_libraries_of(nomad-lite nl_modules)
nl_link_statically(nomad-lite-static nomad-lite ${nl_modules})
add_custom_command(TARGET nomad-lite-static POST_BUILD COMMAND ${CMAKE_COMMAND} -E create_symlink nomad-lite ${CMAKE_BINARY_DIR}/static/nomad)

# These sources override the modules' versions, to embed a static helper for the http driver and the latest time zones.
set(nl_http_program ${CMAKE_SOURCE_DIR}/src/drivers/builtin/http_program.cc)
target_sources(nomad-lite-static PRIVATE ${nl_http_program})
set_source_files_properties(${nl_http_program} PROPERTIES OBJECT_DEPENDS ${CMAKE_BINARY_DIR}/static/nomad-lite-http
  COMPILE_DEFINITIONS NL_HTTP_FILE="${CMAKE_BINARY_DIR}/static/nomad-lite-http")
add_dependencies(nomad-lite-static nomad-lite-http-static)
nl_carried_zones(nomad-lite-static ${nl_static}/root/usr/share/zoneinfo)
target_include_directories(nomad-lite-static PRIVATE ${CMAKE_SOURCE_DIR}/src)
