#pragma once
// The http driver's small program (programs/http_main.cc), carried inside the binary and written
// into the client's directory.

#include "base/error.h"

#include <string>

namespace nl::drivers {

/// Writes the program below `directory` if it is not there as it should be; its path.
Result<std::string> install_http_program(const std::string& directory);

}  // namespace nl::drivers
