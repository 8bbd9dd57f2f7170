// Explains the status of allocations, evaluations and nodes in plain sentences, using only facts in
// the state. See job_explain.cc for jobs. Nomad does not have these routes.
#include "sched/explain.h"

#include "api/explain/explain_format.h"
#include "api/explain/explain_rollout.h"
#include "api/handling/access.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/allocation/task_event_words.h"
#include "model/answers/overview.h"
#include "server/nodes/connection_events.h"
#include "server/verdicts/verdicts.h"
#include "state/queries/reservations.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace nl::api {
namespace {

using state::AllocView;
using Sentences = std::vector<std::string>;

/// Maximum number of allocations or events listed in one explanation.
constexpr std::size_t kNamedMax = 5;

// ---- allocations

std::string stopped_clause(const AllocView& alloc) {
    const std::string_view why = alloc.desired_description();
    using Words = std::pair<std::string_view, std::string_view>;
    constexpr std::array<Words, 8> kWords{{
        {"alloc not needed due to job update",
         "its job was stopped or updated and no longer needs it"},
        {"alloc is being migrated", "a user stopped it, or its node is being drained"},
        {"alloc is being updated due to job update", "a newer version of its job replaces it"},
        {"alloc is lost since its node is down", "its node is not responding"},
        {"alloc was rescheduled because it failed", "it failed and was rescheduled"},
        {"alloc not needed as node is tainted", "its node is out of service"},
        {"alloc not needed due to disconnected client reconnect",
         "its node reconnected while a replacement was running"},
        {"alloc is unknown since its node is disconnected", "its node is unreachable"},
    }};
    const auto* const known = std::ranges::find(kWords, why, &Words::first);
    return known != kWords.end() ? std::string(known->second) : std::string(why);
}

void add_origin(const Context& c, const AllocView& alloc, Sentences& out) {
    std::string text = fmt::format("It was placed {}", when(WallTime{alloc.create_time()}, c.wall));
    if (const auto* eval = c.state.eval(alloc.eval_id())) {
        text += " because " + trigger_clause(*eval);
    }
    if (const Uuid& before = alloc.details().previous_allocation; !before.is_nil()) {
        text += fmt::format(", replacing {}", short_id(before));
    }
    out.push_back(text + ".");
    const model::Allocation whole = alloc.expand();
    out.push_back(placed_sentence(whole));
    if (const auto& evicted = alloc.details().preempted_allocations; !evicted.empty()) {
        out.push_back(fmt::format(
            "It preempted {} of lower priority.",
            count_of(static_cast<std::int64_t>(evicted.size()), "allocation")
        ));
    }
}

void add_end(const Context& c, const AllocView& alloc, Sentences& out) {
    if (alloc.server_terminal()) {
        const Uuid& stronger = alloc.details().preempted_by_allocation;
        out.push_back(fmt::format(
            "The servers asked it to stop: {}.",
            stronger.is_nil()
                ? stopped_clause(alloc)
                : fmt::format(
                      "it was preempted by {}, which has a higher priority", short_id(stronger)
                  )
        ));
    }
    const Uuid& next = alloc.details().next_allocation;
    if (!next.is_nil()) {
        out.push_back(fmt::format("Allocation {} replaced it.", short_id(next)));
        return;
    }
    const bool is_away = alloc.client_status() == model::AllocClientStatus::Unknown;
    if (alloc.server_terminal() ||
        (alloc.client_status() != model::AllocClientStatus::Failed && !is_away)) {
        return;
    }
    const auto* follow_up = c.state.eval(alloc.details().followup_eval_id);
    if (follow_up != nullptr && follow_up->status == model::EvalStatus::Pending) {
        out.push_back(fmt::format("A replacement is due {}.", when(follow_up->wait_until, c.wall)));
        return;
    }
    if (is_away) {
        out.push_back("It will not be replaced until its node reconnects.");
        return;
    }
    const auto& policy = alloc.group().reschedule_policy;
    out.push_back(
        policy && (policy->attempts > 0 || policy->unlimited)
            ? "It has not been replaced: no reschedule attempts remain, or the replacement is "
              "waiting for capacity."
            : "It will not be replaced: its group's reschedule block allows no attempts."
    );
}

/// Returns true if the client description adds information to the status and task states.
bool has_useful_description(const AllocView& alloc) {
    const std::string_view text = alloc.client_description();
    return !text.empty() && text != "Failed tasks" && text != "All tasks have completed" &&
           alloc.client_status() != model::AllocClientStatus::Running &&
           model::failure_reason(alloc.task_states()).empty();
}

Sentences explain_alloc(const Context& c, const AllocView& alloc) {
    Sentences out{fmt::format(
        "Allocation {} ({}, version {} of job {}) {}{}.",
        short_id(alloc.id()),
        alloc.name(),
        alloc.job().version,
        alloc.job_id(),
        alloc.client_status() == model::AllocClientStatus::Failed
            ? "has failed"
            : fmt::format("is {}", model::to_string(alloc.client_status())),
        has_useful_description(alloc) ? fmt::format(": {}", alloc.client_description()) : ""
    )};
    add_end(c, alloc, out);
    add_task_problems(alloc.task_states(), c.wall, out);
    add_alloc_rollout(alloc, c.wall, out);
    const model::Node* node = c.state.node(alloc.node_id());
    if (node != nullptr && node->drain_strategy && !alloc.terminal()) {
        out.push_back(fmt::format("Its node {} is being drained.", node->name));
    }
    add_origin(c, alloc, out);
    return out;
}

// ---- evaluations

void add_unplaced(const Context& c, const model::Evaluation& eval, Sentences& out) {
    const auto job = c.state.job(eval.namespace_, eval.job_id);
    for (const auto& [name, metric] : eval.failed_tg_allocs) {
        const auto queued = eval.queued_allocations.find(name);
        const std::int64_t waiting = queued == eval.queued_allocations.end() ? 1 : queued->second;
        const model::TaskGroup* group = nullptr;
        if (job != nullptr) {
            const auto at = std::ranges::find(job->task_groups, name, &model::TaskGroup::name);
            group = at == job->task_groups.end() ? nullptr : &*at;
        }
        if (group == nullptr) {
            out.push_back(fmt::format("It could not place group {}.", name));
            continue;
        }
        for (std::string& sentence :
             sched::explain_group(c.state, *job, *group, waiting).sentences()) {
            out.push_back(std::move(sentence));
        }
    }
}

Sentences explain_eval(const Context& c, const model::Evaluation& eval) {
    Sentences out{fmt::format(
        "Evaluation {} of job {} was created {} because {}.",
        short_id(eval.id),
        eval.job_id,
        when(WallTime{eval.create_time}, c.wall),
        trigger_clause(eval)
    )};
    const auto placed = c.state.allocs_of_eval(eval.id);
    std::int64_t count = 0;
    for (const AllocView alloc : placed) {
        count += alloc.create_index() >= eval.create_index ? 1 : 0;
    }
    const std::string why =
        eval.status_description.empty() ? "" : fmt::format(": {}", eval.status_description);
    switch (eval.status) {
        case model::EvalStatus::Pending:
            out.push_back(
                eval.wait_until > c.wall
                    ? fmt::format("It will be processed {}.", when(eval.wait_until, c.wall))
                    : "It is waiting for a scheduler: other evaluations have a higher priority, or "
                      "one for the same job is in progress."
            );
            break;
        case model::EvalStatus::Blocked:
            out.push_back("It is waiting for capacity for the allocations that it could not place."
            );
            break;
        case model::EvalStatus::Complete:
            out.push_back(
                count > 0
                    ? fmt::format("It completed and placed {}.", count_of(count, "allocation"))
                : eval.failed_tg_allocs.empty()
                    ? "It completed with nothing to place."
                    : "It completed but could not place any allocations."
            );
            break;
        case model::EvalStatus::Failed:
            out.push_back(fmt::format("It failed{}.", why));
            break;
        case model::EvalStatus::Canceled:
            out.push_back(fmt::format("It was cancelled{}.", why));
            break;
    }
    add_unplaced(c, eval, out);
    if (!eval.blocked_eval.is_nil()) {
        const auto* blocked = c.state.eval(eval.blocked_eval);
        out.push_back(fmt::format(
            "Evaluation {} {} to place the remaining allocations.",
            short_id(eval.blocked_eval),
            blocked != nullptr && blocked->status == model::EvalStatus::Blocked ? "waits" : "waited"
        ));
    }
    return out;
}

// ---- nodes

std::string availability(const Context& c, const model::Node& node) {
    const state::Slot slot = c.state.node_slot(node.id);
    const state::NodeChunk& chunk = c.state.columns().chunk_of(slot);
    const std::uint32_t at = state::Columns::place_of(slot);
    const state::ResourceSum reserved = state::reserved_on_node(c.state, node.id);
    return fmt::format(
        "Reserved by {}: {} of {} MHz and {} of {} MiB.",
        count_of(chunk.live_allocs[at], "allocation"),
        reserved.cpu,
        chunk.cpu[at],
        reserved.memory_mb,
        chunk.memory[at]
    );
}

/// Describes the drain and the allocations that it is waiting for.
void add_drain(const Context& c, const model::Node& node, Sentences& out) {
    const model::DrainStrategy& drain = *node.drain_strategy;
    out.push_back(fmt::format(
        "It accepts no new allocations: its drain started {}{}.",
        when(drain.started_at, c.wall),
        drain.force_deadline.is_zero()
            ? ""
            : fmt::format(
                  "; remaining allocations will be stopped {}", when(drain.force_deadline, c.wall)
              )
    ));
    std::size_t left = 0;
    std::string names;
    for (const AllocView alloc : c.state.allocs_of_node(node.id)) {
        if (alloc.client_terminal() ||
            !may_see(c, {policy::ObjectKind::Allocation, alloc.namespace_()})) {
            continue;
        }
        if (left++ < kNamedMax) {
            names += (names.empty() ? "" : ", ") + alloc.name();
        }
    }
    if (left > 0) {
        out.push_back(fmt::format(
            "The drain is waiting for {}: {}{}.",
            count_of(static_cast<std::int64_t>(left), "allocation"),
            names,
            left > kNamedMax ? " and others" : ""
        ));
    }
}

Sentences explain_node(const Context& c, const model::Node& node) {
    const bool ready =
        node.status == model::NodeStatus::Ready && server::lost_connection(node) == nullptr;
    const bool eligible = node.scheduling_eligibility == model::NodeEligibility::Eligible;
    Sentences out = verdict_sentences(
        fmt::format("Node {} ({})", node.name, short_id(node.id)), server::node_verdict(node)
    );
    if (node.drain_strategy) {
        add_drain(c, node, out);
    } else if (!eligible) {
        out.push_back("It accepts no new allocations: it is marked as ineligible.");
    }
    if (!ready) {
        out.push_back("It accepts no new allocations until it is ready.");
    } else if (eligible) {
        out.push_back("It accepts new allocations.");
    }
    out.push_back(availability(c, node));
    // List the most recent events in chronological order.
    const std::size_t first = node.events.size() > kNamedMax ? node.events.size() - kNamedMax : 0;
    for (std::size_t i = first; i < node.events.size(); ++i) {
        const model::NodeEvent& event = node.events[i];
        out.push_back(fmt::format("{}: {}.", when(event.timestamp, c.wall), event.message));
    }
    return out;
}

// ---- routes

Response explained(const Uuid& id, Sentences sentences) {
    return json_response(wire::to_json(model::Explanation{id.str(), std::move(sentences)}));
}

Result<Look> alloc_route(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "alloc"));
    const auto alloc = c.state.alloc(id);
    if (!alloc) {
        return missing(c, TableId::Allocs, "alloc not found");
    }
    return Look{
        explained(id, explain_alloc(c, *alloc)),
        alloc->modify_index(),
        {state::watch_row(TableId::Allocs, id)},
        {}
    };
}

Result<Look> eval_route(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "failed to lookup eval: eval"));
    const auto* eval = c.state.eval(id);
    if (eval == nullptr) {
        return missing(c, TableId::Evals, "eval not found");
    }
    return Look{
        explained(id, explain_eval(c, *eval)),
        eval->modify_index,
        {state::watch_row(TableId::Evals, id)},
        {}
    };
}

Result<Look> node_route(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "node"));
    const auto* node = c.state.node(id);
    if (node == nullptr) {
        return missing(c, TableId::Nodes, "node not found");
    }
    return Look{
        explained(id, explain_node(c, *node)),
        c.state.table_index({TableId::Nodes, TableId::Allocs}),
        {state::watch_row(TableId::Nodes, id), state::watch_of_node(TableId::Allocs, id)},
        {}
    };
}

constexpr Route kExplainRoutes[] = {
    {{kGet, "/v1/allocation/{id}/explain", Where::Server, "alloc:read-job", ""},
     "Explain why an allocation was placed, restarted or stopped.",
     reads<alloc_route>,
     {.answer = "Explanation"}},
    {{kGet, "/v1/evaluation/{id}/explain", Where::Server, "eval:read-job", ""},
     "Explain an evaluation's cause and result.",
     reads<eval_route>,
     {.answer = "Explanation"}},
    {{kGet, "/v1/node/{id}/explain", Where::Server, "node:read", ""},
     "Explain whether a node accepts new allocations.",
     reads<node_route>,
     {.answer = "Explanation"}},
};

}  // namespace

std::span<const Route> object_explain_routes() {
    return kExplainRoutes;
}

}  // namespace nl::api
