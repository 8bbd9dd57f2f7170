#pragma once
// The messages of OpenSSH, as git passes them on. Only this file reads them.

#include "base/error_reason.h"

#include <string_view>

namespace nl::drivers {

inline ErrorReason reason_of_ssh_error(std::string_view message) {
    return message.contains("Host key verification failed") ? ErrorReason::UnknownHostKey
                                                            : ErrorReason::None;
}

}  // namespace nl::drivers
