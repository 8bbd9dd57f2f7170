# The agent's side of the supervisor, and the two static programs it carries.
find_package(Threads REQUIRED)

# They are started on their own and outlive the agent: nothing shared, nothing heavy, no exceptions.
function(nl_static_program name)
  add_executable(${name} ${ARGN})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/src)
  nl_warnings(${name})
  target_compile_options(${name} PRIVATE -Os -fno-exceptions -fno-rtti -fno-asynchronous-unwind-tables -ffunction-sections -fno-sanitize=all)
  target_link_options(${name} PRIVATE -static -s -Wl,--gc-sections -fno-sanitize=all)
  set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
endfunction()
nl_static_program(nomad-lite-guardian programs/guardian_main.cc programs/journal.cc)
nl_static_program(nomad-lite-supervisor programs/supervisor_main.cc programs/server.cc programs/agents.cc programs/tasks.cc
  programs/adopt.cc programs/spawn.cc programs/fifo_folder.cc programs/log_stream.cc programs/journal.cc programs/peak_memory.cc)

nl_module(supervisor os DEPS base LIBS Threads::Threads EXCLUDE "/programs/")

# The programs travel inside the library (embedded.cc takes them in with .incbin).
target_compile_definitions(nl_supervisor PRIVATE NL_GUARDIAN_FILE="${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-guardian"
  NL_SUPERVISOR_FILE="${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-supervisor")
# By itself, not in a group: only then it is compiled again when they change.
set_source_files_properties(embedded.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON OBJECT_DEPENDS
  "${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-guardian;${CMAKE_CURRENT_BINARY_DIR}/nomad-lite-supervisor")
add_dependencies(nl_supervisor nomad-lite-guardian nomad-lite-supervisor)
