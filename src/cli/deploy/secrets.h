#pragma once
// Stores generated and imported secrets in a job's variable.

#include "cli/context.h"

#include <cstdint>
#include <functional>
#include <string>

namespace nl::cli {

/// Returns the items of nomad/jobs/JOB; empty if the variable does not exist.
Result<StringMap> read_job_secrets(Api& api, const std::string& job);
/// Replaces the items of the variable at `path` with what `change` makes of them, and repeats that
/// after a concurrent write. Returns the variable's index.
Result<std::int64_t> update_variable(
    Api& api,
    const std::string& path,
    const std::function<StringMap(const StringMap& items)>& change
);
/// Adds the `items` that the variable lacks, prints their names, and returns all its items.
Result<StringMap> add_job_secrets(
    const Context& context, Api& api, const std::string& job, const StringMap& items
);
/// Returns 32 hexadecimal digits, which need no escaping in a URL and are a valid key for Laravel.
std::string generate_secret();

}  // namespace nl::cli
