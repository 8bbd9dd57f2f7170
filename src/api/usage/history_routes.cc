// Routes that read the nodes' history of usage: charts of nodes and jobs, and the comparison of
// reservations with usage. Nomad does not have them.
#include "api/handling/access.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/runs/recorded_runs.h"
#include "api/status.h"
#include "api/usage/node_replies.h"
#include "api/usage/suggestions.h"
#include "wire/json.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>

namespace nl::api {
namespace {

struct ChartRange {
    std::string_view name;
    Duration step;
    std::int64_t steps;
};
constexpr std::array<ChartRange, 3> kChartRanges{{
    {"1h", minutes(1), 60},
    {"1d", minutes(5), 288},
    {"14d", hours(1), 336},
}};
/// The most gaps in a response.
constexpr std::size_t kUsageGapsMax = 100;

Result<protocol::UsageQuery> chart_query(
    const Request& request, protocol::UsageView view, const Context& context
) {
    const std::string given = text_param(request, "range");
    for (const ChartRange& range : kChartRanges) {
        if (given.empty() || given == range.name) {
            return usage_query(view, range.step, range.steps, context);
        }
    }
    return fail(ErrorCode::InvalidArgument, "range is \"{}\", but must be 1h, 1d or 14d", given);
}

/// Adds a node's values to a sum. A step is unmeasured only if no node has measured it.
void add_usage_values(model::UsageValues& sum, const model::UsageValues& more, std::int64_t steps) {
    sum.resize(static_cast<std::size_t>(steps), model::kUnmeasured);
    for (std::size_t i = 0; i < std::min(sum.size(), more.size()); ++i) {
        if (more.at(i) >= 0) {
            sum.at(i) = std::max<std::int64_t>(sum.at(i), 0) + more.at(i);
        }
    }
}

void add_usage_chart(model::UsageChart& sum, const model::UsageChart& more, std::int64_t steps) {
    add_usage_values(sum.total.millicores, more.total.millicores, steps);
    add_usage_values(sum.total.memory_bytes, more.total.memory_bytes, steps);
    add_usage_values(sum.reserved.millicores, more.reserved.millicores, steps);
    add_usage_values(sum.reserved.memory_bytes, more.reserved.memory_bytes, steps);
    add_usage_values(sum.limit_bytes, more.limit_bytes, steps);
    for (const model::CardSeries& cards : more.cards) {
        sum.cards.resize(1);
        add_usage_values(sum.cards.front().load_percent, cards.load_percent, steps);
        add_usage_values(sum.cards.front().memory_bytes, cards.memory_bytes, steps);
    }
    sum.card_holders.insert(
        sum.card_holders.end(), more.card_holders.begin(), more.card_holders.end()
    );
    sum.releases.insert(sum.releases.end(), more.releases.begin(), more.releases.end());
    sum.memory_kills.insert(
        sum.memory_kills.end(), more.memory_kills.begin(), more.memory_kills.end()
    );
}

void set_chart_period(model::UsageChart& chart, const protocol::UsageQuery& query) {
    chart.start_time = milliseconds(query.start_ms).ns;
    chart.step = milliseconds(query.step_ms).ns;
    // Without any reply, every step is a gap.
    add_usage_chart(chart, {}, query.steps);
}

/// Adds what the node says is missing, and why it has not replied or is not recording.
void add_usage_gaps(const NodeUsageReply& node, bool is_named, std::vector<model::UsageGap>& out) {
    std::vector<model::UsageGap> gaps;
    if (!node.problem.empty()) {
        gaps.push_back({.reason = node.problem});
    }
    if (node.reply) {
        gaps.insert(gaps.end(), node.reply->chart.gaps.rbegin(), node.reply->chart.gaps.rend());
    }
    for (model::UsageGap& gap : gaps) {
        gap.node_name = is_named ? node.node_name : "";
        if (out.size() < kUsageGapsMax && std::ranges::find(out, gap) == out.end()) {
            out.push_back(std::move(gap));
        }
    }
}

/// Members can list the nodes on which they may run jobs.
bool may_name_nodes(const Context& context) {
    return caller_of(context).member || caller_of(context).acl->allows_node(policy::Level::Read);
}

/// Returns the job under which a child job is recorded.
std::string recorded_job_id(const Context& context, const std::string& ns, const std::string& id) {
    const auto job = context.state.job(ns, id);
    return job != nullptr && !job->parent_id.empty() ? job->parent_id : id;
}

/// Returns the nodes that have allocations of the job or of its children.
std::set<Uuid> nodes_of_recorded_job(
    const Context& context, const std::string& ns, const std::string& id
) {
    std::set<Uuid> out;
    const auto add = [&](const std::string& job_id) {
        for (const state::AllocView alloc : context.state.allocs_of_job(ns, job_id)) {
            out.insert(alloc.node_id());
        }
    };
    add(id);
    for (const state::JobRow& child : context.state.jobs_of_parent(ns, id)) {
        add(child.job->id);
    }
    return out;
}

/// The history outlives allocations, so any node may have some. Those in `first` are not skipped.
std::vector<const model::Node*> all_usage_nodes(
    const Context& context, const std::set<Uuid>& first
) {
    std::vector<const model::Node*> out;
    for (const model::Node& node : context.state.nodes()) {
        out.push_back(&node);
    }
    std::ranges::stable_partition(out, [&](const model::Node* node) {
        return first.contains(node->id);
    });
    return out;
}

Outcome read_node_chart(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& id, path_uuid(path[0], "node"));
    NL_TRY(const auto query, chart_query(request, protocol::UsageView::NodeChart, context));
    const model::Node* node = context.state.node(id);
    if (node == nullptr) {
        return text_response(404, "node not found");
    }
    return query_usage(
        {node},
        query,
        [query](const Context&, const std::vector<NodeUsageReply>& replies) {
            const NodeUsageReply& only = replies.at(0);
            model::UsageChart chart = only.reply ? only.reply->chart : model::UsageChart{};
            chart.gaps.clear();
            add_usage_gaps(only, true, chart.gaps);
            set_chart_period(chart, query);
            return json_response(wire::to_json(chart));
        }
    );
}

/// The nodes know the versions that have run for some time, and the servers know the latest ones.
void add_release_marks(
    const protocol::UsageQuery& query, const Context& context, model::UsageChart& chart
) {
    for (const state::JobVersionRow& row :
         context.state.job_versions(query.namespace_, query.job_id)) {
        const std::int64_t time = milliseconds(Duration{row.job->submit_time}.ms()).ns;
        if (time >= chart.start_time &&
            may_see_records(context, query.namespace_, row.job->create_index)) {
            chart.releases.push_back({.time = time, .version = row.job->version});
        }
    }
    std::ranges::sort(chart.releases, {}, &model::ReleaseMark::time);
    const auto repeated = std::ranges::unique(chart.releases);
    chart.releases.erase(repeated.begin(), repeated.end());
}

Outcome read_job_chart(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(
        protocol::UsageQuery query, chart_query(request, protocol::UsageView::JobChart, context)
    );
    query.namespace_ = namespace_of(request);
    query.job_id = recorded_job_id(context, query.namespace_, path[0]);
    const std::set<Uuid> used = nodes_of_recorded_job(context, query.namespace_, query.job_id);
    const auto respond = [query,
                          used](const Context& now, const std::vector<NodeUsageReply>& replies) {
        model::UsageChart chart;
        for (const NodeUsageReply& node : replies) {
            if (node.reply) {
                add_usage_chart(chart, node.reply->chart, query.steps);
            }
            if (used.contains(node.node) || !node.has_no_history) {
                add_usage_gaps(node, used.contains(node.node) || may_name_nodes(now), chart.gaps);
            }
        }
        set_chart_period(chart, query);
        add_release_marks(query, now, chart);
        std::ranges::sort(chart.memory_kills, {}, &model::MemoryKillMark::time);
        return json_response(wire::to_json(chart));
    };
    return query_usage(all_usage_nodes(context, used), query, respond);
}

LargestNode largest_node(const Context& context) {
    LargestNode out;
    for (const model::Node& node : context.state.nodes()) {
        const state::Slot slot = context.state.node_slot(node.id);
        if (slot == state::kNoSlot) {
            continue;
        }
        const state::NodeChunk& capacity = context.state.columns().chunk_of(slot);
        const std::uint32_t place = state::Columns::place_of(slot);
        out.cpu = std::max<std::int64_t>(out.cpu, capacity.cpu.at(place));
        out.memory_mb = std::max<std::int64_t>(out.memory_mb, capacity.memory.at(place));
    }
    return out;
}

model::UsageReport merged_usage_report(
    const Context& context, const std::vector<NodeUsageReply>& replies
) {
    struct Merged {
        model::TaskUsageSummary task;
        /// How many of the nodes that have left tasks out have reported this one.
        std::size_t truncated_reports{};
    };
    std::map<std::tuple<std::string, std::string, std::string, std::string>, Merged> tasks;
    std::size_t truncated_reports = 0;
    bool lacks_history = false;
    std::set<Uuid> not_recording;
    model::UsageReport out;
    for (const NodeUsageReply& node : replies) {
        add_usage_gaps(node, may_name_nodes(context), out.gaps);
        lacks_history = lacks_history || (!node.reply && !node.has_no_history);
        if (!node.problem.empty()) {
            not_recording.insert(node.node);
        }
        if (!node.reply) {
            continue;
        }
        const std::size_t truncated = node.reply->report.is_truncated ? 1U : 0U;
        truncated_reports += truncated;
        for (const model::TaskUsageSummary& task : node.reply->report.tasks) {
            const auto [place, is_new] = tasks.try_emplace(
                {task.namespace_, task.job_id, task.task_group, task.task}, Merged{task, 0}
            );
            if (!is_new) {
                merge_task_usage(place->second.task, task);
            }
            place->second.truncated_reports += truncated;
        }
    }
    const LargestNode largest = largest_node(context);
    for (auto& [key, merged] : tasks) {
        model::TaskUsageSummary& task = merged.task;
        const bool runs_unrecorded =
            !not_recording.empty() &&
            std::ranges::any_of(
                nodes_of_recorded_job(context, task.namespace_, task.job_id),
                [&](const Uuid& id) { return not_recording.contains(id); }
            );
        suggest_reservation(
            task,
            !lacks_history && !runs_unrecorded && merged.truncated_reports == truncated_reports
        );
        limit_suggestion(task, largest);
        out.tasks.push_back(std::move(task));
    }
    std::ranges::stable_sort(out.tasks, std::greater(), [](const model::TaskUsageSummary& task) {
        return task.run_seconds * static_cast<double>(task.reserved_memory_mb);
    });
    out.is_truncated = truncated_reports > 0 || out.tasks.size() > protocol::kUsageTasksMax;
    out.tasks.resize(std::min(out.tasks.size(), protocol::kUsageTasksMax));
    return out;
}

Outcome read_usage_report(
    const Request& request, const PathValues& /*path*/, const Context& context
) {
    const ChartRange& longest = kChartRanges.back();
    protocol::UsageQuery query =
        usage_query(protocol::UsageView::Summary, longest.step, longest.steps, context);
    const std::string ns = namespace_of(request);
    query.namespace_ = ns == kAllNamespaces ? "" : ns;
    std::set<Uuid> used;
    if (const std::string job = text_param(request, "job"); !job.empty()) {
        query.job_id = recorded_job_id(context, ns, job);
        used = nodes_of_recorded_job(context, ns, query.job_id);
    }
    const auto respond = [](const Context& now, const std::vector<NodeUsageReply>& replies) {
        return json_response(wire::to_json(merged_usage_report(now, replies)));
    };
    return query_usage(all_usage_nodes(context, used), query, respond);
}

// The leader has the nodes' sessions.
constexpr Route kUsageHistoryRoutes[] = {
    {{kGet, "/v1/usage/node/{id}", Where::Leader, "node:read", "range"},
     "Read a node's usage for an hour, a day or two weeks, by job.",
     read_node_chart},
    {{kGet, "/v1/usage/job/{id*}", Where::Leader, "ns:read-job", "range"},
     "Read a job's usage for an hour, a day or two weeks.",
     read_job_chart},
    {{kGet, "/v1/usage/tasks", Where::Leader, "ns:read-job", "job"},
     "Compare what tasks reserve with what they have used, and suggest values.",
     read_usage_report},
};

}  // namespace

std::span<const Route> usage_history_routes() {
    return kUsageHistoryRoutes;
}

}  // namespace nl::api
