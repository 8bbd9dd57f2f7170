#pragma once
// From what a user typed to one object: job ids and the first letters of ids are looked up at the
// server, an exact match wins, several matches are shown as a table. Their errors are worded to be
// a command's own.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

struct FoundJob {
    std::string id;
    std::string namespace_;
    /// The list's entry for the job.
    Value stub;
    /// The argument was not the whole id.
    bool by_prefix{false};
};

/// From here on the context's API works in the job's own namespace.
Result<FoundJob> find_job(
    Context& context, Api& api, std::string_view typed, std::string_view filter = ""
);

/// Where jobs whose ids begin so are, if not in the namespace that was asked; on standard error,
/// and silent where there are none that the token may see.
void tell_other_namespaces(const Context& context, Api& api, std::string_view typed);

/// What a periodic or parameterized job has launched, as far as the token may see it.
Result<Value::List> launches_of(Api& api, const std::string& job);
/// Takes the place of a periodic or parameterized job, which runs nothing itself, by its newest
/// run, and says so on standard error. Any other job stays.
Result<void> choose_run(const Context& context, Api& api, FoundJob& job);

/// The ids of every kind that begin so, under "Matches".
Result<Value> search_all(Api& api, const std::string& typed);

enum class IdNoun : unsigned char { Allocation, Node, Evaluation, Deployment };

/// Every entry of the noun's list whose id starts with what was typed; at least one.
Result<Value::List> find_all_by_id(
    Context& context, Api& api, IdNoun noun, std::string_view typed, std::string_view trouble = ""
);

/// The entry of the noun's list whose id starts with what was typed. `trouble` takes the place of
/// "Error querying" where a command words a failed look-up as its own.
Result<Value> find_by_id(
    Context& context, Api& api, IdNoun noun, std::string_view typed, std::string_view trouble = ""
);

/// The whole allocation, looked up by prefix.
Result<Value> find_allocation(Context& context, Api& api, std::string_view typed);
/// That of the first argument, or with -job one of that job (and of -group), a running one if any.
/// Without -group, it prefers one that has the task.
Result<Value> find_named_allocation(Context& context, Api& api, const std::string& task = "");
/// The whole node; "" with `self` asks the agent for its own.
Result<Value> find_node(
    Context& context, Api& api, std::string_view typed, std::string_view trouble = ""
);
Result<std::string> own_node_id(Api& api);

/// The task that was named, or the only one of the allocation's group.
Result<std::string> choose_task(Context& context, const Value& allocation, std::string_view named);

/// The group of that name inside an allocation's or a plain job; null when it has none.
Doc job_group(Doc job, std::string_view group);

}  // namespace nl::cli
