nl_module(base pure HOT EXCLUDE "/testing/")
# See check.cc.
target_link_options(nl_base PUBLIC LINKER:--wrap=__cxa_throw)
add_library(nl_source_dir STATIC testing/source_dir.cc)
target_include_directories(nl_source_dir PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_compile_definitions(nl_source_dir PRIVATE NL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
nl_warnings(nl_source_dir)
