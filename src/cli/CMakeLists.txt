# gRPC and Beast stay behind io's headers; the commands are plain C++.
nl_module(cli os BRIEF_OPTIMISING PRECOMPILE cli/context.h filesystem
  DEPS base hcl expr model wire jobspec compose detect release outcome slurm io agent backup install
  LIBS nl_io_http
  TEST_DEPS)

nl_templates(cli deploy_template ${CMAKE_CURRENT_SOURCE_DIR}/deploy/templates)

if(NOT NL_CLI_NO_BINARY)
  add_executable(nomad-lite main_main.cc)
  nl_warnings(nomad-lite)
  target_compile_options(nomad-lite PRIVATE $<$<CONFIG:Release>:-O1>)
  target_link_libraries(nomad-lite PRIVATE nl_cli nl_agent)
  # Sanitizers bring an allocator of their own.
  if(NOT NL_SANITIZE)
    target_link_libraries(nomad-lite PRIVATE jemalloc)
  endif()
  set_target_properties(nomad-lite PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  # The name by which Nomad's users and scripts call it.
  add_custom_command(TARGET nomad-lite POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E create_symlink nomad-lite ${CMAKE_BINARY_DIR}/bin/nomad)
endif()
