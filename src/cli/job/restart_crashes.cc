#include "cli/job/restart_crashes.h"

#include <algorithm>
#include <cstdint>

namespace nl::cli {

std::string crash_since_restart(Doc before, Doc now) {
    for (const auto& [name, state] : now["TaskStates"].map()) {
        // Only times from the node's own clock are compared.
        std::int64_t known_until = 0;
        for (const Doc event : before["TaskStates"][name]["Events"].list()) {
            known_until = std::max(known_until, event["Time"].integer());
        }
        bool was_signaled = false;
        bool has_started = false;
        std::int64_t exit_code = 0;
        for (const Doc event : Doc(state)["Events"].list()) {
            const std::string type = event["Type"].text();
            if (type == "Restart Signaled" && event["Time"].integer() > known_until) {
                was_signaled = true;
                has_started = false;
                exit_code = 0;
            } else if (type == "Started") {
                has_started = was_signaled;
            } else if (type == "Terminated" && has_started) {
                exit_code = event["ExitCode"].integer();
            }
        }
        if (exit_code != 0) {
            return fmt::format("task \"{}\" started, but then exited with {}", name, exit_code);
        }
    }
    return "";
}

}  // namespace nl::cli
