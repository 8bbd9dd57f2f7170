#pragma once

#include "cli/context.h"

namespace nl::cli {

/// Reads the file of `operator store apply`, and returns the body for /v1/operator/store.
Result<Value> read_store(const Context& context, const std::string& path);

void add_store_outputs_command(Registry& registry);

}  // namespace nl::cli
