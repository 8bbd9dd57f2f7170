#pragma once
// Finds and signals an item's processes through /proc. The agent and the launcher both use it.

#include <sys/types.h>

#include <string>
#include <vector>

namespace nl::launcher {

/// Returns the start of a file, or "" if it cannot be read.
std::string read_small_file(const std::string& path);
/// Returns the process IDs at the start of a thread's `children` file.
std::vector<pid_t> read_process_list(const std::string& path);

/// `signal` is a model::targeted_signal(). Only descendants of `launcher` can get it.
void send_targeted_signal(pid_t launcher, int signal);

}  // namespace nl::launcher
