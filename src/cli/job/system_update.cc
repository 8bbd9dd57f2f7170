#include "cli/job/system_update.h"

#include "cli/follow/monitor.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

constexpr int kSystemJobUnplaced = 2;

bool is_kept_running(Doc alloc) {
    const std::string status = alloc["ClientStatus"].text();
    return alloc["DesiredStatus"].text() == "run" && (status == "running" || status == "pending");
}

/// The names of the nodes whose instance is older than the job.
struct OutdatedNodes {
    std::set<std::string> eligible;
    std::set<std::string> others;
};

Result<OutdatedNodes> outdated_nodes(Api& api, Doc allocs, std::int64_t version, bool lacked_room) {
    OutdatedNodes out;
    for (const Doc alloc : allocs.list()) {
        if (!is_kept_running(alloc) || alloc["JobVersion"].integer() >= version) {
            continue;
        }
        NL_TRY(const Value found, api.find_if_allowed({"node", alloc["NodeID"].text()}));
        const Doc node(found);
        const bool takes_work =
            node["Status"].text() == "ready" && node["SchedulingEligibility"].text() == "eligible";
        // A token that may not read nodes has only the evaluations to go by.
        const bool is_eligible = node.is_null() ? lacked_room : takes_work;
        (is_eligible ? out.eligible : out.others).insert(alloc["NodeName"].text());
    }
    return out;
}

}  // namespace

Result<int> check_system_update(
    const Context& context, Api& api, const std::string& job, const std::string& evaluation
) {
    NL_TRY(const Value first, api.get({"evaluation", evaluation}));
    NL_TRY(const Value evaluations, api.get({"job", job, "evaluations"}));
    std::set<std::string> full_groups;
    for (const Doc one : Doc(evaluations).list()) {
        if (one["CreateIndex"].integer() < Doc(first)["CreateIndex"].integer()) {
            continue;
        }
        // Without a deployment, a staggered update continues after the command.
        if (one["Status"].text() == "pending" && one["TriggeredBy"].text() == "rolling-update") {
            return 0;
        }
        for (const auto& [group, metric] : one["FailedTGAllocs"].map()) {
            if (Doc(metric)["NodesExhausted"].integer() > 0) {
                full_groups.insert(group);
            }
        }
    }
    NL_TRY(const Value stored, api.get({"job", job}));
    NL_TRY(const Value allocs, api.get({"job", job, "allocations"}));
    const std::int64_t version = Doc(stored)["Version"].integer();
    const bool lacked_room = !full_groups.empty();
    NL_TRY(const OutdatedNodes nodes, outdated_nodes(api, allocs, version, lacked_room));
    // A new job may be registered before its nodes join.
    bool has_reached_none =
        version > 0 && std::ranges::any_of(Doc(stored)["TaskGroups"].list(), [](Doc group) {
            return group["Count"].integer() > 0;
        });
    for (const Doc alloc : Doc(allocs).list()) {
        if (is_kept_running(alloc)) {
            full_groups.erase(alloc["TaskGroup"].text());
        }
        has_reached_none = has_reached_none && alloc["JobVersion"].integer() != version;
    }
    if (!nodes.others.empty()) {
        context.error(
            "These nodes take no new work, and keep a version before {}: {}",
            version,
            fmt::join(nodes.others, ", ")
        );
    }
    if (!nodes.eligible.empty()) {
        context.error(
            "These nodes {} version {}, and keep running an older one: {}",
            lacked_room ? "have no room for" : "have not taken",
            version,
            fmt::join(nodes.eligible, ", ")
        );
    } else if (!full_groups.empty()) {
        context.error("No node has room for these groups: {}", fmt::join(full_groups, ", "));
    } else if (has_reached_none) {
        context.error("No node runs version {}.", version);
        const bool has_lost_nodes = std::ranges::any_of(Doc(allocs).list(), [&](Doc alloc) {
            return is_kept_running(alloc) || alloc["JobVersion"].integer() == version - 1;
        });
        // Nothing was taken away from a job whose nodes have yet to join.
        if (!has_lost_nodes) {
            return 0;
        }
    } else {
        return 0;
    }
    point_to_explanation(context, job);
    return kSystemJobUnplaced;
}

}  // namespace nl::cli
