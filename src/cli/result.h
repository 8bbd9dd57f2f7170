#pragma once
// How a command fails: it returns an Error, whose message Context::run prints on standard error
// before the program exits with 1. The messages are Nomad's, so they begin with a capital.

#include "base/failure.h"

namespace nl::cli {

/// Returns an error that prints nothing, for failures that the command has already reported.
[[nodiscard]] std::unexpected<Error> printed_failure();

}  // namespace nl::cli
