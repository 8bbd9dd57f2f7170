#pragma once
// The node's end of `cp`. It is a separate process, because it gives up the agent's rights.

#include <string>
#include <vector>

namespace nl::drivers {

/// The first argument, which makes this binary run the program.
inline constexpr const char* kCopyProcess = "nl-copy";

/// Copies between the standard streams and the files. The arguments are "PID download PATH" or
/// "PID upload PATH NAME". Unless PID is 0, it first takes that process's root directory and
/// rights.
int run_copy_process(const std::vector<std::string>& arguments);

}  // namespace nl::drivers
