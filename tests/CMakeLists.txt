# Tests of the whole: real processes on loopback, and the rules of the build.

# The program of the end-to-end tests; .ci/run names the static one, which is what users get.
set(NL_TESTED_PROGRAM ${CMAKE_BINARY_DIR}/bin/nomad-lite CACHE FILEPATH "The program that end-to-end tests run")

foreach(name include_order testing_map config_keys job_settings doc_paths retry_rules long_tests cli_fields message_searches toolchain)
  add_test(NAME build/${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/build/${name}_test.py)
  set_tests_properties(build/${name} PROPERTIES LABELS build TIMEOUT 300)
endforeach()

# Without this function, timed waits follow the wall clock. The top CMakeLists.txt makes the standard library use it.
add_test(NAME build/steady_waits COMMAND nm --dynamic --undefined-only $<TARGET_FILE:nomad-lite>)
set_tests_properties(build/steady_waits PROPERTIES LABELS build PASS_REGULAR_EXPRESSION pthread_cond_clockwait)

# Clients from PyPI live in a virtual environment of the build folder, made once.
add_test(NAME e2e/venv COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/e2e/make_venv ${CMAKE_BINARY_DIR}/venv ${Python3_EXECUTABLE})
set_tests_properties(e2e/venv PROPERTIES LABELS e2e FIXTURES_SETUP venv TIMEOUT 300)

file(GLOB e2e CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/e2e/*/test_*.py)
foreach(file IN LISTS e2e)
  get_filename_component(name ${file} NAME_WE)
  string(REPLACE "test_" "" name ${name})
  add_test(NAME e2e/${name}
    COMMAND ${CMAKE_BINARY_DIR}/venv/bin/python -m pytest -q -x -p no:cacheprovider --junitxml=${CMAKE_BINARY_DIR}/results/e2e/${name}.xml ${file})
  set_tests_properties(e2e/${name} PROPERTIES LABELS e2e FIXTURES_REQUIRED venv TIMEOUT ${NL_E2E_TIMEOUT}
    ENVIRONMENT "NOMAD_LITE=${NL_TESTED_PROGRAM};NL_SIM=${CMAKE_BINARY_DIR}/bin/sim;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# The longest files begin first, so that none runs alone at the end. A new clone has no times of its own yet.
file(STRINGS durations.txt durations REGEX "^[^#]")
foreach(row IN LISTS durations)
  string(REPLACE " " ";" row "${row}")
  list(POP_FRONT row seconds name)
  if(TEST ${name})
    set_tests_properties(${name} PROPERTIES COST ${seconds})
  endif()
endforeach()
# It runs every page of the manual, which takes a quarter of an hour on slow cores.
math(EXPR manual_timeout "${NL_E2E_TIMEOUT} * 2")
set_tests_properties(e2e/manual PROPERTIES TIMEOUT ${manual_timeout})
if(DEFINED ENV{NL_DRILL_SEEDS})
  set_tests_properties(e2e/drill PROPERTIES TIMEOUT 18000)
endif()

# These change what the machine has only once (rules of the firewall, bridges, device files), so one of them runs at a time, beside other tests.
# One after the other they take half of the suite's time, so they begin first.
foreach(name compose deploy_containers deploy_docker dns driver_containerd driver_csi driver_docker driver_examples driver_exec driver_network host_networks isolation node_reboot)
  set_tests_properties(e2e/${name} PROPERTIES RESOURCE_LOCK machine COST 1500)
endforeach()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS quick_suite.txt durations.txt)
file(STRINGS quick_suite.txt quick REGEX "^[^#]")
string(REPLACE " " ";" quick "${quick}")
list(TRANSFORM quick PREPEND e2e/)
set_property(TEST ${quick} APPEND PROPERTY LABELS quick)
