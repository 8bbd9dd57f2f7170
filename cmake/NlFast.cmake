# The fast preset compiles each recently edited source file by itself, so that a further edit does not compile its whole group again.
# A file stays in the list after it is committed, because returning to its group would compile that group once more.
if(NOT CMAKE_BUILD_TYPE STREQUAL Fast)
  return()
endif()

# Each separate file makes a change to a header more expensive.
set(nl_edited_files_max 200)
execute_process(COMMAND git --no-optional-locks ls-files --modified --others --exclude-standard -- "src/*.cc" WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
  OUTPUT_VARIABLE nl_edited ERROR_QUIET)
string(REGEX MATCHALL "[^\n]+" nl_edited "${nl_edited}")
list(TRANSFORM nl_edited PREPEND ${CMAKE_SOURCE_DIR}/)
list(APPEND nl_edited ${NL_EDITED_FILES})
list(REMOVE_DUPLICATES nl_edited)
list(SUBLIST nl_edited 0 ${nl_edited_files_max} nl_edited)
set(NL_EDITED_FILES "${nl_edited}" CACHE INTERNAL "Source files that are compiled outside their unity groups")

# A thin archive only names its objects, so it takes no time to write.
set(CMAKE_CXX_ARCHIVE_CREATE "<CMAKE_AR> qcST <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_FINISH "")
