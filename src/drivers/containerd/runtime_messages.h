#pragma once
// The messages of runc and crun, as containerd passes them on. Only this file reads them.

#include "base/error_reason.h"

#include <string_view>

namespace nl::drivers {

inline ErrorReason reason_of_runtime_error(std::string_view message) {
    const bool is_missing = message.contains("executable file not found") ||
                            message.contains("no such file or directory");
    return is_missing ? ErrorReason::CommandNotFound : ErrorReason::None;
}

}  // namespace nl::drivers
