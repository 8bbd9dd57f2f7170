#pragma once
// The file that a task executes: found, given the right to be executed, and looked at for what the
// kernel would refuse in one bare word ("no such file" for a script whose interpreter is missing).
// Reads files, starts nothing.

#include "base/error.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// The node's path of a file that the task names, links followed as the task follows them; "" if it
/// has none there.
using NodePath = std::function<std::string(const std::string& path)>;
/// Paths as they are, for tasks that see the node's files.
std::string same_path(const std::string& path);

/// Lets a file be read and executed by all, as Nomad does with every task's command: downloads,
/// templates and payloads come without that right. `folder` is a directory that tasks write to, and
/// `relative` never leads out of it. Errors: NotFound, PermissionDenied.
Result<void> make_executable_below(const std::string& folder, const std::string& relative);
/// The same for a file of the node, which is not opened to new readers.
Result<void> make_executable(const std::string& file);

/// Why a program cannot be executed, with what mends it. `path` as the task sees it. Silent where
/// the kernel may know better (binfmt_misc). Errors: FailedPrecondition.
Result<void> check_program(const std::string& path, const NodePath& node_path);

}  // namespace nl::drivers
