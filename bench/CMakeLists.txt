# Only the target `benchmarks` builds these. `tools/long_tests benchmarks` runs them briefly, to check that they work.
add_custom_target(benchmarks)
add_dependencies(benchmarks nomad-lite)

add_library(bench_support STATIC EXCLUDE_FROM_ALL cluster.cc support.cc)
nl_warnings(bench_support)
target_include_directories(bench_support PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(bench_support PUBLIC nl_io_http nl_io nl_wire Threads::Threads)

function(nl_benchmark name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LIBRARIES" ${ARGN})
  add_executable(${name} EXCLUDE_FROM_ALL ${name}.cc ${ARG_SOURCES})
  nl_warnings(${name})
  target_link_libraries(${name} PRIVATE ${ARG_LIBRARIES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  add_dependencies(benchmarks ${name})
endfunction()

nl_benchmark(c2m_bench LIBRARIES bench_support)
nl_benchmark(consensus_bench SOURCES etcd.cc write_load.cc write_protocol.cc LIBRARIES bench_support)
nl_benchmark(fleet_bench SOURCES fleet.cc LIBRARIES bench_support nl_client)
nl_benchmark(hcl_bench LIBRARIES nl_jobspec)
nl_benchmark(http_load)
nl_benchmark(network_node_bench LIBRARIES nl_drivers)
nl_benchmark(node_bench LIBRARIES bench_support)
nl_benchmark(packing_bench LIBRARIES nl_sched)
nl_benchmark(rebalance_bench LIBRARIES nl_sched)
nl_benchmark(sched_bench LIBRARIES nl_sched)
nl_benchmark(trace_bench LIBRARIES nl_server)

# As a real node allocates.
if(NOT NL_SANITIZE)
  target_link_libraries(fleet_bench PRIVATE jemalloc)
endif()
