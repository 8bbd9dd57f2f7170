# nl_module(NAME KIND DEPS ... LIBS ... TEST_DEPS ...): a module of src/ as a library, and its tests.
#
# Sources are every *.cc of the folder and those below; *_test.cc make one test binary, *_fuzz.cc belong to the fuzz binary, *_main.cc and files in
# excluded folders are listed by hand. KIND is pure, test or os. DEPS are modules (checked by NlIncludes against the order),
# LIBS are third-party targets, TEST_DEPS further modules or libraries of the test binary.
# BRIEF_OPTIMISING: a module that mostly waits for others (people, files, sockets, engines) is compiled at -O1, which takes a fifth less time.
# HOT: the fast preset compiles it at -O1 instead of -O0, because it is small and every write passes through it.
# PRECOMPILE: headers that most of its files include. The fast preset parses them only once.
function(nl_warnings target)
  # GCC builds the releases and reports the warnings. Clang builds only the fast and the sanitizer trees.
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    target_compile_options(${target} PRIVATE -w)
    return()
  endif()
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow -Wold-style-cast
    -Wnon-virtual-dtor -Woverloaded-virtual -Wswitch-enum -Wduplicated-cond -Wlogical-op -Wextra-semi -Wno-missing-field-initializers
    # GCC takes variants and what was moved out of a std::expected for uninitialised (its bug 105562).
    -Wno-maybe-uninitialized)
  if(NL_WERROR)
    # The others come from the optimiser, so they come and go with the files that are compiled together.
    target_compile_options(${target} PRIVATE -Werror
      -Wno-error=restrict -Wno-error=array-bounds -Wno-error=stringop-overflow -Wno-error=stringop-overread -Wno-error=free-nonheap-object)
  endif()
endfunction()

# Files of a module are compiled in groups, which halves the time of a whole build; tools/unity_groups.py says how they are chosen.
function(nl_unity target)
  # One changed file compiles its whole group again. Without optimization, most of the time goes to templates that every group repeats.
  set(lines_max 5000)
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    set(lines_max 18000)
  endif()
  execute_process(
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/unity_groups.py ${lines_max} ${ARGN} --separate ${NL_EDITED_FILES}
    OUTPUT_VARIABLE rows
    COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCHALL "[^\n]+" rows "${rows}")
  while(rows)
    list(POP_FRONT rows file group)
    set_source_files_properties(${file} PROPERTIES UNITY_GROUP "${group}")
  endwhile()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # In a group GCC cannot tell a source from a header, nor a name of the next file from one that is meant.
  target_compile_options(${target} PRIVATE -Wno-subobject-linkage -Wno-shadow -Wshadow=local)
endfunction()

# nl_tables(FILE...): files that only make tables of fields, once. They hold more code than their lines say, and none that is worth -O2.
function(nl_tables)
  set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Release>:-O1> SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# In the fast preset, all unit tests share one precompiled header. It has none of the project's headers, so no edit makes it stale.
function(nl_precompile_for_tests target)
  if(NOT CMAKE_BUILD_TYPE STREQUAL Fast)
    return()
  endif()
  if(NOT TARGET nl_test_headers)
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/test_headers.cc CONTENT "")
    add_library(nl_test_headers OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/generated/test_headers.cc)
    target_link_libraries(nl_test_headers PRIVATE GTest::gmock fmt::fmt)
    target_compile_options(nl_test_headers PRIVATE -pthread)
    target_precompile_headers(nl_test_headers PRIVATE <algorithm> <deque> <expected> <filesystem> <fstream> <future> <ranges> <span> <variant>
      <fmt/format.h> <fmt/ranges.h> <gmock/gmock.h> <gtest/gtest.h>)
  endif()
  # Some libraries add this option, and Clang rejects a header that was compiled differently.
  target_compile_options(${target} PRIVATE -pthread)
  target_precompile_headers(${target} REUSE_FROM nl_test_headers)
endfunction()

function(nl_module name kind)
  cmake_parse_arguments(M "BRIEF_OPTIMISING;HOT" "" "DEPS;LIBS;TEST_DEPS;EXCLUDE;PRECOMPILE" ${ARGN})
  file(GLOB_RECURSE all CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
  set(sources ${all})
  set(tests ${all})
  list(FILTER sources EXCLUDE REGEX "(_test|_fuzz|_main|_bench)\\.cc$")
  list(FILTER tests INCLUDE REGEX "_test\\.cc$")
  foreach(e IN LISTS M_EXCLUDE)
    list(FILTER sources EXCLUDE REGEX "${e}")
    list(FILTER tests EXCLUDE REGEX "${e}")
  endforeach()
  foreach(d IN LISTS M_DEPS)
    if(NOT TARGET nl_${d})
      message(FATAL_ERROR "module '${name}' depends on '${d}', which is unknown or comes later in the module order")
    endif()
  endforeach()
  list(TRANSFORM M_DEPS PREPEND nl_)
  if(sources)
    add_library(nl_${name} STATIC ${sources})
    target_include_directories(nl_${name} PUBLIC ${CMAKE_SOURCE_DIR}/src)
    target_link_libraries(nl_${name} PUBLIC ${M_DEPS} ${M_LIBS} fmt::fmt)
    nl_warnings(nl_${name})
    if(NL_UNITY)
      nl_unity(nl_${name} ${sources})
    endif()
    if(M_BRIEF_OPTIMISING)
      target_compile_options(nl_${name} PRIVATE $<$<CONFIG:Release>:-O1>)
    endif()
    if(M_HOT)
      target_compile_options(nl_${name} PRIVATE $<$<CONFIG:Fast>:-O1>)
    endif()
    if(M_PRECOMPILE AND CMAKE_BUILD_TYPE STREQUAL Fast)
      # Without the tree's path in them, two clones can share the compiler cache.
      list(TRANSFORM M_PRECOMPILE REPLACE ".+" "<\\0>")
      target_precompile_headers(nl_${name} PRIVATE <algorithm> <functional> <set> ${M_PRECOMPILE})
    endif()
  else()
    add_library(nl_${name} INTERFACE)
    target_include_directories(nl_${name} INTERFACE ${CMAKE_SOURCE_DIR}/src)
    target_link_libraries(nl_${name} INTERFACE ${M_DEPS} ${M_LIBS} fmt::fmt)
  endif()
  # Pure modules start no threads, so their tests cannot race. The state store's tests do start threads, which read its snapshots.
  if(NL_SANITIZE STREQUAL "thread" AND NOT kind STREQUAL "os" AND NOT name STREQUAL "state")
    set(tests "")
  endif()
  if(tests)
    add_executable(${name}_test ${tests})
    nl_warnings(${name}_test)
    nl_precompile_for_tests(${name}_test)
    if(NOT name STREQUAL "sim")
      add_dependencies(quick_suite ${name}_test)
    endif()
    # Most tests take far longer to optimize than to run. These run long simulations or large inputs.
    set(test_optimization -O0)
    if(name MATCHES "^(base|hcl|expr|sentinel|compose|acme|raft|state|sched|sim)$")
      set(test_optimization -O1)
    endif()
    target_compile_options(${name}_test PRIVATE $<$<CONFIG:Release>:${test_optimization}>)
    if(NL_UNITY)
      nl_unity(${name}_test ${tests})
    endif()
    set(extra "")
    foreach(t IN LISTS M_TEST_DEPS)
      if(TARGET nl_${t})
        list(APPEND extra nl_${t})
      else()
        list(APPEND extra ${t})
      endif()
    endforeach()
    target_link_libraries(${name}_test PRIVATE nl_${name} ${extra} nl_source_dir GTest::gmock GTest::gtest_main Threads::Threads)
    # One ctest entry a binary keeps start-up costs small; gtest's own output names each case.
    add_test(NAME unit/${name} COMMAND ${name}_test --gtest_brief=1 --gtest_output=xml:${CMAKE_BINARY_DIR}/results/unit/${name}.xml)
    # The simulator's tests compute for 100 s, and on a busy machine get a fifth of a core.
    set_tests_properties(unit/${name} PROPERTIES LABELS unit TIMEOUT ${NL_UNIT_TIMEOUT})
    # With sanitizers, ./test already gives each test a whole core.
    if(NOT NL_SANITIZE AND NOT kind STREQUAL "os")
      # These only compute, and have no clock. One after the other, they use the time in which the end-to-end tests wait.
      set_tests_properties(unit/${name} PROPERTIES RESOURCE_LOCK computation COST 1400)
    elseif(NOT NL_SANITIZE)
      set_tests_properties(unit/${name} PROPERTIES PROCESSORS 2 COST ${NL_TWO_SLOTS_COST})
    endif()
  endif()
endfunction()

# A libstdc++ that was configured for an old glibc refers to the thread functions weakly. A static link would leave them null unless other code needs them.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.a OUTPUT_VARIABLE nl_archive OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${CMAKE_NM} --undefined-only ${nl_archive} OUTPUT_VARIABLE nl_symbols ERROR_QUIET COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL " w (pthread|sched|__cxa_thread)_[a-z_]+" nl_thread_functions "${nl_symbols}")
list(TRANSFORM nl_thread_functions REPLACE " w " -Wl,--undefined=)
