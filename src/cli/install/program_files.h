#pragma once
// The program on a machine, with its manual page, its completion and the name `nomad`.

#include "cli/install/machine.h"

namespace nl::cli {

/// True if the program that the service runs is another one now.
Result<bool> install_program(const Machine& machine);
/// What a package owns stays.
Result<void> uninstall_program(const Machine& machine);

}  // namespace nl::cli
