nl_module(api pure PRECOMPILE api/routes.h api/status.h api/handling/body.h api/handling/listing.h api/handling/writing.h
  DEPS base crypto env hcl expr model overlay wire jobspec policy audit request protocol acme raft state sched storage server client)

# The web interface becomes a source of this module.
set(NL_UI "$ENV{NL_UI}" CACHE STRING "Build the web interface: ON, or OFF for a single plain page")
set(ui_mode ${NL_UI})
if(NOT ui_mode)
  set(ui_mode ON)
endif()
if(NL_PURE_ONLY)
  set(ui_mode OFF)
endif()
set(ui ${CMAKE_SOURCE_DIR}/ui)
file(GLOB_RECURSE ui_sources CONFIGURE_DEPENDS ${ui}/src/* ${ui}/plain/*)
set(ui_files ${CMAKE_CURRENT_BINARY_DIR}/ui)
set(ui_source ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
add_custom_command(
  OUTPUT ${ui_source}
  COMMAND ${ui}/build ${ui_files} ${ui_mode}
  COMMAND ${CMAKE_COMMAND} -DFROM=${ui_files} -DTO=${ui_source} -P ${CMAKE_CURRENT_SOURCE_DIR}/web/embed_page.cmake
  DEPENDS ${ui_sources} ${ui}/build ${ui}/setup ${ui}/index.html ${ui}/package-lock.json ${ui}/tsconfig.json ${ui}/vite.config.ts
    ${CMAKE_CURRENT_SOURCE_DIR}/web/embed_page.cmake
  COMMENT "Building the web interface"
  VERBATIM)
target_sources(nl_api PRIVATE ${ui_source})
set_source_files_properties(${ui_source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
