# Compiles the libraries that tools/static_libraries.py builds from Debian's sources, with Debian's compiler, against the packages that it has unpacked.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES NL_ARCHITECTURE)
set(CMAKE_SYSTEM_NAME Linux)
if(NL_ARCHITECTURE STREQUAL arm64)
  set(CMAKE_SYSTEM_PROCESSOR aarch64)
else()
  set(CMAKE_SYSTEM_PROCESSOR x86_64)
endif()
set(CMAKE_LIBRARY_ARCHITECTURE ${CMAKE_SYSTEM_PROCESSOR}-linux-gnu)
set(CMAKE_C_COMPILER ${CMAKE_LIBRARY_ARCHITECTURE}-gcc-12)
set(CMAKE_CXX_COMPILER ${CMAKE_LIBRARY_ARCHITECTURE}-g++-12)
get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../build/static/${NL_ARCHITECTURE}/root ABSOLUTE)
# protoc and its plugin run on this machine.
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind LIBRARY INCLUDE PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig)
# Prefer the unpacked C library, because the cross compiler's copy gets no security updates.
set(nl_libraries ${CMAKE_SYSROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
set(CMAKE_EXE_LINKER_FLAGS_INIT "-B${nl_libraries} -L${nl_libraries} -Wl,-rpath-link,${nl_libraries}:${CMAKE_SYSROOT}/lib/${CMAKE_LIBRARY_ARCHITECTURE}")
# `char` is unsigned on ARM. Make it signed, as on the tested platform.
set(CMAKE_CXX_FLAGS_INIT -fsigned-char)
