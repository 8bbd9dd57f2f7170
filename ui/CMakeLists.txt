# Tests of the web interface. src/api/CMakeLists.txt builds it.
# Browsers take more CPU than any other test, so the remaining files are left to tools/long_tests.
set(e2e_files access array changes drill network outage output overview queue region workflow)
list(TRANSFORM e2e_files REPLACE ".+" "e2e/\\0.test.ts")
foreach(kind unit e2e)
  add_test(NAME ui/${kind} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check ${kind} ${${kind}_files}
    --reporter=default --reporter=junit --outputFile.junit=${CMAKE_BINARY_DIR}/results/ui/${kind}.xml)
  set_tests_properties(ui/${kind} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900
    ENVIRONMENT "NL_UI=${NL_UI};NOMAD_LITE=${NL_TESTED_PROGRAM}")
endforeach()
set_tests_properties(ui/unit PROPERTIES LABELS unit PROCESSORS 2 COST ${NL_TWO_SLOTS_COST})
# It runs two browsers at a time, next to other tests that take most of the CPU.
set_tests_properties(ui/e2e PROPERTIES LABELS ui PROCESSORS 2 COST 2000 TIMEOUT 3000)
# Chromium's headless shell takes a fifth less CPU time. tools/long_tests uses the whole browser.
if(EXISTS /usr/bin/chromium-headless-shell AND NOT DEFINED ENV{CHROMIUM})
  set_property(TEST ui/e2e APPEND PROPERTY ENVIRONMENT CHROMIUM=/usr/bin/chromium-headless-shell)
endif()
