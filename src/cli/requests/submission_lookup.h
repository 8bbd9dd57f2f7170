#pragma once
// Finds a submitted job by what its user remembers of it. find_job() and the flags of `job submit`
// share this, so every command understands the same words.

#include "cli/context.h"

#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace nl::cli {

/// Returns true if the ID is `name` with the suffix that `job submit` adds. "" stands for any name.
bool is_id_of_submission(std::string_view id, std::string_view name = {});

/// Returns the list entry of the job with that ID, -name, or Slurm's number or name, or for "last"
/// of the user's latest submission. Among jobs of one name, the only live one wins. It returns null
/// if there is none. If no namespace was chosen, the user's own is searched second. Later calls of
/// `api` go to the job's namespace.
Result<Value> find_submission(const Context& context, Api& api, const std::string& typed);

/// Adds Slurm's number and name to the IDs in a list, for the jobs that the caller may read.
class JobTitles {
public:
    JobTitles(Api& api, const std::string& ns);
    std::string of(const std::string& ns, const std::string& id) const;

private:
    std::map<std::pair<std::string, std::string>, std::string> names_;
};

/// Returns the ID that a word of -after means. It stays in the namespace of `api`, and returns an
/// unknown word as it is, because the servers remember collected jobs.
Result<std::string> predecessor_named(const Context& context, Api& api, const std::string& typed);

}  // namespace nl::cli
