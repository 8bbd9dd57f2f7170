# `cmake --install build/release [--prefix /usr]` installs the binary, the `nomad` link, man page, completion, systemd unit, manual and examples.
# The binary generates the man page and completion during installation.
set(nl_installed ${CMAKE_BINARY_DIR}/installed)

install(TARGETS nomad-lite RUNTIME DESTINATION bin)
install(CODE "set(NL_BINARY \"$<TARGET_FILE:nomad-lite>\")\nset(NL_PACKAGING \"${CMAKE_SOURCE_DIR}/packaging\")\nset(NL_MADE \"${nl_installed}\")")
install(CODE [[
  file(REMOVE_RECURSE "${NL_MADE}")
  file(MAKE_DIRECTORY "${NL_MADE}")
  function(made_by_program name)
    execute_process(COMMAND "${NL_BINARY}" ${ARGN} OUTPUT_FILE "${NL_MADE}/${name}" COMMAND_ERROR_IS_FATAL ANY)
  endfunction()
  made_by_program(nomad-lite.1 man-page)
  made_by_program(nomad-lite.bash completion bash)
  made_by_program(_nomad-lite completion zsh)
  made_by_program(nomad-lite.fish completion fish)
  configure_file("${NL_PACKAGING}/nomad-lite.service.in" "${NL_MADE}/nomad-lite.service" @ONLY)
  configure_file("${NL_PACKAGING}/nomad-lite-tasks.service.in" "${NL_MADE}/nomad-lite-tasks.service" @ONLY)
]])
install(FILES ${nl_installed}/nomad-lite.1 DESTINATION share/man/man1)
install(FILES ${nl_installed}/nomad-lite.bash DESTINATION share/bash-completion/completions RENAME nomad-lite)
install(FILES ${nl_installed}/_nomad-lite DESTINATION share/zsh/vendor-completions)
install(FILES ${nl_installed}/nomad-lite.fish DESTINATION share/fish/vendor_completions.d)
install(FILES ${nl_installed}/nomad-lite.service ${nl_installed}/nomad-lite-tasks.service DESTINATION lib/systemd/system)
install(DIRECTORY packaging/monitoring DESTINATION share/nomad-lite)
install(FILES LICENSE README.md ARCHITECTURE.md CONTRIBUTING.md CHANGELOG.md SECURITY.md DESTINATION share/doc/nomad-lite)
install(DIRECTORY docs examples DESTINATION share/doc/nomad-lite)

# This link keeps scripts that call `nomad` working.
install(CODE [[file(CREATE_LINK nomad-lite "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/bin/nomad" SYMBOLIC)]])
install(CODE [[file(CREATE_LINK nomad-lite.service "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/lib/systemd/system/nomad.service" SYMBOLIC)]])
