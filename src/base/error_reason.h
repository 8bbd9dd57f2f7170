#pragma once
// Why an operation failed, where callers must tell failures with the same code apart. The code that
// detects a failure sets the reason, so that no decision depends on the wording of a message.

#include "base/error.h"

namespace nl {

enum class ErrorReason : unsigned char {
    None,
};

}  // namespace nl
