nl_module(sim test DEPS base env jobspec raft state sched storage fakes server client dns routing)
if(TEST unit/sim)
  # Starts early, or it would run alone at the end of the suite.
  # It computes for minutes on a slow core, and the other tests may leave it only a quarter of one.
  math(EXPR sim_timeout "${NL_UNIT_TIMEOUT} * 2")
  set_tests_properties(unit/sim PROPERTIES COST 1450 LABELS sim TIMEOUT ${sim_timeout})
endif()
add_executable(sim sim_main.cc)
nl_warnings(sim)
target_link_libraries(sim PRIVATE nl_sim)
set_target_properties(sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_test(NAME sim/replicas COMMAND sim --seeds 400)
set_tests_properties(sim/replicas PROPERTIES LABELS sim RESOURCE_LOCK computation COST 1400 TIMEOUT 600)
# The thousands of seeds of unit/sim take too long with instrumented code, so ./test --sanitizers runs this sample instead.
if(NL_SANITIZE MATCHES address)
  add_dependencies(quick_suite sim)
  add_test(NAME unit/sim_replicas COMMAND sim --seeds 10)
  add_test(NAME unit/sim_jobs COMMAND sim --life all --seeds 2)
  set_tests_properties(unit/sim_replicas unit/sim_jobs PROPERTIES LABELS unit TIMEOUT ${NL_UNIT_TIMEOUT})
endif()

# The same sources once more with bugs that can be switched on (src/raft/planted.h); nothing of it is in any other target.
file(GLOB planted_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/raft/*.cc ${CMAKE_SOURCE_DIR}/src/storage/*.cc
  ${CMAKE_SOURCE_DIR}/src/fakes/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER planted_sources EXCLUDE REGEX "(_test|/sim_main)\\.cc$")
# Of the servers only the replica takes part.
set(replica_sources ${CMAKE_SOURCE_DIR}/src/server/replica/replica.cc ${CMAKE_SOURCE_DIR}/src/server/replica/snapshot_stream.cc
  ${CMAKE_SOURCE_DIR}/src/server/replica/request_window.cc)
add_executable(sim_planted ${planted_sources} ${replica_sources})
# One translation unit: the headers cost more than the code.
set_target_properties(sim_planted PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
nl_warnings(sim_planted)
target_compile_definitions(sim_planted PRIVATE NL_PLANTED_BUGS)
target_include_directories(sim_planted PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(sim_planted PRIVATE nl_base fmt::fmt)
add_test(NAME sim/planted COMMAND sim_planted)
set_tests_properties(sim/planted PROPERTIES LABELS sim RESOURCE_LOCK computation COST 1400 TIMEOUT 900)
