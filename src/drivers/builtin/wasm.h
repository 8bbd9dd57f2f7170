#pragma once
// The wasm driver: a WebAssembly module on the node's wasmtime, in a container like that of java.
// The module reaches the folders that the job names and nothing else of the container; its work can
// be bounded by fuel. wasmtime's version is asked for once, on a thread of its own.

#include "client/driver.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// wasmtime's arguments for a task, behind its name. Errors: InvalidArgument.
Result<std::vector<std::string>> wasmtime_arguments(const client::TaskSpec& task);

/// Why a module failed, from what wasmtime wrote to standard error; "" if it doesn't say.
std::string wasm_failure(std::string_view text);

}  // namespace nl::drivers
