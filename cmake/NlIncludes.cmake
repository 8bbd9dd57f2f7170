# Fails the build for an include that goes the wrong way between modules and an OS or chance token in a pure module.
# The scan itself is tools/check_includes.py, so that a test can run it on a tree made wrong on purpose.
# Configuring starts Python for every module, and the wrapper of a version manager would make each start ten times slower.
execute_process(COMMAND python3 -c "import os, sys; print(os.path.realpath(sys.executable), end='')" WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
  OUTPUT_VARIABLE Python3_EXECUTABLE COMMAND_ERROR_IS_FATAL ANY)
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)
file(GLOB_RECURSE nl_all_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/*.cc ${CMAKE_SOURCE_DIR}/src/*.h)
add_custom_command(
  OUTPUT ${CMAKE_BINARY_DIR}/includes.stamp
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/check_includes.py --root ${CMAKE_SOURCE_DIR}
  COMMAND ${CMAKE_COMMAND} -E touch ${CMAKE_BINARY_DIR}/includes.stamp
  DEPENDS ${nl_all_sources} ${CMAKE_SOURCE_DIR}/tools/check_includes.py
  COMMENT "Checking the module order"
  VERBATIM)
add_custom_target(check_includes ALL DEPENDS ${CMAKE_BINARY_DIR}/includes.stamp)
