#pragma once
// Finds a submitted job by what its user remembers of it. find_job() and the flags of `job submit`
// share this, so every command understands the same words.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// Returns true if the ID is `name` with the suffix that `job submit` adds. "" stands for any name.
bool is_id_of_submission(std::string_view id, std::string_view name = {});

/// Returns the list entry of the job with that ID, of the only job with that -name, or for "last"
/// of the user's latest submission. It returns null if there is none. If no namespace was chosen,
/// the user's own is searched second. Later calls of `api` go to the job's namespace.
Result<Value> find_submission(const Context& context, Api& api, const std::string& typed);

/// Returns the ID that a word of -after means. It stays in the namespace of `api`, and returns an
/// unknown word as it is, because the servers remember collected jobs.
Result<std::string> predecessor_named(const Context& context, Api& api, const std::string& typed);

}  // namespace nl::cli
