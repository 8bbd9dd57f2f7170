#pragma once
// The messages of the supervisor, which may be that of an earlier release and sends no reason. Only
// this file reads them.

#include "base/error_reason.h"

#include <string_view>

namespace nl::drivers {

inline ErrorReason reason_of_spawn_error(std::string_view message) {
    if (message.contains("working directory")) {
        return ErrorReason::DirectoryNotEntered;
    }
    return message.contains("execute the command") ? ErrorReason::CommandNotStarted
                                                   : ErrorReason::None;
}

}  // namespace nl::drivers
