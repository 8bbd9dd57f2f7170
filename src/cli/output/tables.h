#pragma once
// The tables and blocks that several commands share: lists of jobs, allocations, nodes, evaluations
// and deployments, and the reasons for a failed placement.

#include "cli/context.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

std::string job_table(const Context& context, const Value::List& jobs, bool with_namespace);
/// "service", "batch/periodic", "batch/parameterized", …
std::string job_type(Doc job);
/// "running", "dead (stopped)", …
std::string job_status_word(Doc job);

/// What -verbose adds to a list of allocations beside whole ids: all columns, all but the nodes'
/// names (in a list of one node), or none.
enum class VerboseColumns : unsigned char { All, WithoutNodeName, None };

/// Newest first. "No allocations placed" for an empty list. With the `job` they are of (else each
/// one's own, where it is told) it says when those that may not run for ever are ended.
std::string allocation_table(
    const Context& context,
    const Value::List& allocations,
    Doc job = {},
    VerboseColumns columns = VerboseColumns::All
);
/// When a batch allocation is ended whatever it does, as "59m30s" or verbose as a time; "" for
/// never.
std::string run_deadline(const Context& context, Doc alloc, Doc job, bool verbose);

struct NodeColumns {
    bool os{false};
    /// Without pool, address and version: for nodes that were found by their pool.
    bool brief{false};
    /// Running allocations by node id, shown when not empty.
    std::map<std::string, std::string> running;
};
std::string node_table(
    const Context& context, const Value::List& nodes, const NodeColumns& columns
);

/// As `eval list` prints it.
std::string evaluation_list_table(const Context& context, const Value::List& evaluations);
/// As `deployment list` prints it.
std::string deployment_table(const Context& context, const Value::List& deployments);
/// ID, Job ID, … Description.
std::string deployment_pairs(const Context& context, Doc deployment);
/// The table under "Deployed".
std::string deployment_groups(const Context& context, Doc deployment);

/// "1 error", "2 errors".
std::string plural(std::int64_t count, std::string_view word);

/// The bullets of an AllocMetric, each line after `indent`.
std::string metric_lines(const Context& context, Doc metric, std::string_view indent, bool scores);

/// "Task Group "g" (failed to place 2 allocations):" and its bullets, for each failed group, with
/// `between` after all but the last.
std::string failed_groups(
    const Context& context, Doc failed, std::string_view indent, std::string_view between = "\n"
);

/// "2026-11-24T06:00:00Z (1h2m3s from now)", to the second.
std::string launch_text(const Context& context, WallTime next);

/// "N/A - In Progress", "true" or "false".
std::string placement_failures(Doc evaluation);

}  // namespace nl::cli
