# The tests start the program thousands of times, and most of a start goes to loading shared libraries.
# The fast preset therefore links the largest ones statically. Other distributions package them differently, and keep the shared ones.
cmake_host_system_information(RESULT nl_distribution QUERY DISTRIB_VERSION_CODENAME)
set(NL_LINK_ARCHIVES OFF)
if(CMAKE_BUILD_TYPE STREQUAL Fast AND NL_MOLD AND nl_distribution STREQUAL bookworm)
  set(NL_LINK_ARCHIVES ON)
endif()

# Replaces gRPC, protobuf and Abseil with their archives. Call it in each directory that finds one of these packages.
function(nl_link_archives)
  if(NOT NL_LINK_ARCHIVES)
    return()
  endif()
  get_directory_property(targets IMPORTED_TARGETS)
  list(FILTER targets INCLUDE REGEX "^(gRPC|protobuf|absl)::")
  foreach(target IN LISTS targets)
    get_target_property(file ${target} LOCATION)
    if(file MATCHES "^(.+)\\.so[.0-9]*$")
      set_target_properties(${target} PROPERTIES IMPORTED_LOCATION_FAST ${CMAKE_MATCH_1}.a)
    endif()
  endforeach()
endfunction()
