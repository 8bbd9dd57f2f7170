#pragma once
// How the parts of the launcher read their settings (launcher.h), and how they fail.

#include "drivers/programs/launcher.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace nl::launcher {

inline const char* setting(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
}

inline bool has_setting(const char* name) {
    return *setting(name) != '\0';
}

[[noreturn]] inline void give_up(
    const char* action, const char* object, const char* reason, int code
) {
    dprintf(
        STDERR_FILENO, "node %s cannot %s %s: %s\n", setting(kNodeName), action, object, reason
    );
    _exit(code);
}

inline void require(bool has_succeeded, const char* action, const char* object) {
    if (!has_succeeded) {
        give_up(action, object, std::strerror(errno), kExitNotStarted);
    }
}

}  // namespace nl::launcher
