# Compiles the files of a directory into `std::string_view nl::MODULE::FUNCTION(std::string_view name)`, which returns their contents.
function(nl_templates module function directory)
  file(GLOB paths CONFIGURE_DEPENDS ${directory}/*)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})
  set(cases "")
  foreach(path IN LISTS paths)
    get_filename_component(name ${path} NAME)
    file(READ ${path} text)
    string(APPEND cases "if (name == \"${name}\") { return R\"END(${text})END\"; }\n")
  endforeach()
  set(source ${CMAKE_CURRENT_BINARY_DIR}/${function}.cc)
  file(CONFIGURE OUTPUT ${source} @ONLY CONTENT [[#include <string_view>
namespace nl::@module@ {
std::string_view @function@(std::string_view name);
std::string_view @function@(std::string_view name) {
@cases@return {};
}
}
]])
  target_sources(nl_${module} PRIVATE ${source})
  set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()
