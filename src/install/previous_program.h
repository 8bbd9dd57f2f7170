#pragma once
// Keeps the program that an upgrade replaces, so that the upgrade can be undone. The replaced
// program is first only set aside. It becomes the previous one once its successor has proved
// itself, so an interrupted or failed upgrade loses neither.

#include "install/machine.h"

namespace nl::install {

inline constexpr const char* kPreviousProgram = "/usr/local/lib/nomad-lite/previous";

/// Returns true if a program is installed, and differs from the one that is running this code.
bool is_other_program_installed(const Machine& machine);

/// Returns true if a program was set aside, and its successor has not proved itself yet.
bool has_unconfirmed_program(const Machine& machine);
/// Call before the installed program is replaced. A program that is already set aside stays.
Result<void> set_program_aside(const Machine& machine);
/// Makes the program that was set aside the previous one.
Result<void> confirm_upgrade(const Machine& machine);
/// Installs the program that was set aside again.
Result<void> restore_program_set_aside(const Machine& machine);

/// Installs the previous program. Call set_program_aside() first.
Result<void> install_previous_program(const Machine& machine);
/// Deletes the previous program, and the one that was set aside.
Result<void> remove_kept_programs(const Machine& machine);

}  // namespace nl::install
