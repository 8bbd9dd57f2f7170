#include "server/verdicts/outages.h"

#include "model/runs/steps.h"
#include "overlay/jobs.h"
#include "overlay/selector.h"
#include "server/network/attachment.h"
#include "server/network/broken_links.h"
#include "server/nodes/connection_events.h"
#include "server/operations/operation_list.h"
#include "server/verdicts/evidence.h"
#include "state/launch_times.h"
#include "state/queries/instances.h"
#include "state/queries/network.h"
#include "state/queries/network_callers.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace nl::server {
namespace {

constexpr std::size_t kLinkPartnersNamedMax = 5;
/// The clocks of two leaders may differ by this much without a report.
constexpr Duration kClockSkewMax = minutes(2);

// clang-format off
constexpr verdicts::StatusRule kNoInstanceRule{
    verdicts::Cause::NoInstance, verdicts::Word::Down, "{what}", "Find out what the next allocation waits for: nomad-lite job status -explain{namespace} {job}", verdicts::Source::Job, "explain"};
constexpr verdicts::StatusRule kOutOfContactRule{
    verdicts::Cause::NodeUnreachable, verdicts::Word::Unreachable, "{what}", "Check that the machine is on, and that its agent runs and can reach the servers.", verdicts::Source::Job, "alloc"};
constexpr verdicts::StatusRule kCutOffRule{
    verdicts::Cause::CutOff, verdicts::Word::Degraded, "{what}", "{hint}", verdicts::Source::Job, "alloc"};
constexpr verdicts::StatusRule kBrokenLinkRule{
    verdicts::Cause::LinkBroken, verdicts::Word::Disconnected, "{what}", "Allow UDP port {argument} between these machines. More: nomad-lite network status {node}"};
constexpr verdicts::StatusRule kStalledRule{
    verdicts::Cause::OperationStalled, verdicts::Word::Waiting, "{what}", "It continues by itself once the cause is gone. To cancel it: {argument}"};
constexpr verdicts::StatusRule kSuspendedRule{
    verdicts::Cause::LaunchInFuture, verdicts::Word::Waiting, "{what}", "Check the clocks of the servers. {argument}"};
constexpr verdicts::StatusRule kRetryingRule{verdicts::Cause::OperationRetrying, verdicts::Word::Waiting, "{what}"};
// clang-format on

bool is_reachable_instance(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::Node* node = snapshot.node(alloc.node_id());
    if (alloc.client_status() != model::AllocClientStatus::Running || node == nullptr ||
        node->status != model::NodeStatus::Ready || lost_connection(*node) != nullptr) {
        return false;
    }
    bool has_unhealthy = false;
    for (const model::ServiceRegistration& row : snapshot.services_of_alloc(alloc.id())) {
        if (!row.unhealthy) {
            return true;
        }
        has_unhealthy = true;
    }
    return !has_unhealthy;
}

std::string shown_service_name(const std::string& service, const std::string& ns) {
    return service.starts_with(ns + "/") ? service.substr(ns.size() + 1) : service;
}

/// Returns true if the service has instances, and every one is on a node in `nodes`.
bool is_only_on(
    const state::Snapshot& snapshot, const std::string& service, const std::set<Uuid>& nodes
) {
    const std::string key = overlay::key_of<overlay::Service>(service);
    bool has_instance = false;
    for (const auto& row : snapshot.services(service.substr(0, service.find('/')))) {
        if (!row.unhealthy && overlay::service_key(row.namespace_, row.service_name) == key) {
            if (!nodes.contains(row.node_id)) {
                return false;
            }
            has_instance = true;
        }
    }
    return has_instance;
}

std::optional<verdicts::Evidence> why_cut_off(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const std::vector<std::string>& services
) {
    const auto report = state::network_record<overlay::Report>(snapshot, alloc.node_id().str());
    verdicts::Evidence out{.since = WallTime{alloc.modify_time()}, .alloc = alloc.id()};
    const auto blame = [&](const std::string& service, std::string_view why) {
        out.what = fmt::format(
            "{} cannot reach the service \"{}\": {}",
            alloc.name(),
            shown_service_name(service, alloc.namespace_()),
            why
        );
    };
    if (report && !report->problem.empty() && (!report->ready || is_detached(alloc))) {
        blame(
            services.front(),
            fmt::format(
                "node \"{}\" is outside the private network, because {}",
                alloc.node_name(),
                report->problem
            )
        );
        out.hint.help =
            "Repair that node, or move the job to nodes on the network: nomad-lite job restart "
            "-rolling{namespace} {job}";
        return out;
    }
    if (is_detached(alloc)) {
        blame(services.front(), "it started without a private address");
        out.hint.help =
            "Unless a restart is in progress, replace the job's allocations: nomad-lite job "
            "restart "
            "-rolling{namespace} {job}";
        return out;
    }
    if (!report || report->unreachable.empty()) {
        return std::nullopt;
    }
    const std::set<Uuid> partners = broken_links(snapshot)[alloc.node_id()];
    for (const std::string& service : services) {
        if (is_only_on(snapshot, service, partners)) {
            blame(service, fmt::format("node \"{}\" has no link to it", alloc.node_name()));
            out.hint.help = "Repair the link: nomad-lite network status";
            return out;
        }
    }
    return std::nullopt;
}

/// Returns when the group last had an instance, or zero if it never had one.
WallTime last_served(
    const state::Snapshot& snapshot, const model::Job& job, const std::string& group
) {
    WallTime out;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.task_group() == group && alloc.job().create_index == job.create_index &&
            state::has_started(alloc) &&
            alloc.client_status() != model::AllocClientStatus::Pending) {
            out = std::max({out, WallTime{alloc.modify_time()}, WallTime{job.submit_time}});
        }
    }
    return out;
}

/// In a workflow, a service may wait for other steps, or be skipped.
bool is_due_to_serve(
    const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    if (!model::is_workflow(job)) {
        return true;
    }
    const model::Run* run = snapshot.run_of_version(job);
    const model::RunStep* step = run == nullptr ? nullptr : snapshot.run_step(run->id, group.name);
    const model::StepState state = step == nullptr ? model::StepState::Running : step->state;
    if (model::runs_to_completion(job, group) || state == model::StepState::Skipped ||
        state == model::StepState::Waiting) {
        return false;
    }
    return state == model::StepState::Succeeded ||
           !last_served(snapshot, job, group.name).is_zero();
}

/// An allocation is pending again while its tasks restart, so last_served() does not count it.
WallTime last_restarted(
    const state::Snapshot& snapshot, const model::Job& job, const std::string& group
) {
    WallTime out;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.task_group() == group) {
            for (const auto& [name, task] : alloc.task_states()) {
                out = std::max(out, std::min(task.last_restart, WallTime{alloc.modify_time()}));
            }
        }
    }
    return out;
}

/// The allocations of a node count as running until it is marked down, which takes a minute or more
/// if it was the leader. Returns evidence if the group has an allocation on such a node.
std::optional<verdicts::Evidence> out_of_contact(
    const state::Snapshot& snapshot, const model::Job& job, const std::string& group
) {
    std::optional<verdicts::Evidence> out;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        const model::Node* node = snapshot.node(alloc.node_id());
        const model::NodeEvent* lost = node == nullptr ? nullptr : lost_connection(*node);
        if (lost != nullptr && alloc.task_group() == group && !alloc.client_terminal() &&
            (!out || lost->timestamp > out->since)) {
            out = verdicts::Evidence{
                .what = fmt::format(
                    "node \"{}\" is not connected to the servers, so {} may have stopped",
                    node->name,
                    alloc.name()
                ),
                .since = lost->timestamp,
                .alloc = alloc.id()
            };
        }
    }
    return out;
}

std::optional<model::Verdict> suspended_schedule(
    const state::Snapshot& snapshot, const model::Job& job, WallTime now
) {
    const auto* last = job.periodic && job.periodic->enabled && !job.stop
                           ? snapshot.periodic_launch(job.namespace_, job.id)
                           : nullptr;
    if (last == nullptr || last->launch <= now + kClockSkewMax) {
        return std::nullopt;
    }
    if (state::is_in_far_future(last->launch, now)) {
        return std::nullopt;
    }
    verdicts::Evidence evidence{
        .what = fmt::format(
            "it is not launched before {}, because a clock that was ahead recorded that launch",
            to_rfc3339(last->launch)
        ),
        .until = last->launch - kClockSkewMax
    };
    evidence.hint.argument = "The schedule resumes by itself at that time.";
    return verdict_of(kSuspendedRule, evidence, {job.namespace_, job.id});
}

}  // namespace

const model::TaskGroup* group_without_instance(
    const state::Snapshot& snapshot, const model::Job& job
) {
    if (job.stop || job.type != "service") {
        return nullptr;
    }
    std::set<std::string_view> served;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        // A service whose tasks have ended without being stopped has finished its work.
        const bool has_finished =
            alloc.client_status() == model::AllocClientStatus::Complete && !alloc.server_terminal();
        if (!served.contains(alloc.group().name) &&
            (has_finished || is_reachable_instance(snapshot, alloc))) {
            served.insert(alloc.group().name);
        }
    }
    for (const model::TaskGroup& group : job.task_groups) {
        const bool may_pause = std::ranges::any_of(group.tasks, [](const model::Task& task) {
            return static_cast<bool>(task.schedule);
        });
        if (group.count > 0 && !may_pause && !served.contains(group.name) &&
            is_due_to_serve(snapshot, job, group)) {
            return &group;
        }
    }
    return nullptr;
}

bool has_job_started(const state::Snapshot& snapshot, const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
        return !last_served(snapshot, job, group.name).is_zero();
    });
}

std::optional<model::Verdict> cut_off_verdict(
    const state::Snapshot& snapshot, const model::Job& job
) {
    for (const model::TaskGroup& group : job.task_groups) {
        const auto services = state::services_called_by(snapshot, job, group).services;
        if (services.empty() || job.stop) {
            continue;
        }
        for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
            if (alloc.task_group() != group.name || alloc.server_terminal() ||
                alloc.client_status() != model::AllocClientStatus::Running) {
                continue;
            }
            if (const auto evidence = why_cut_off(snapshot, alloc, services)) {
                return verdict_of(kCutOffRule, *evidence, {job.namespace_, job.id});
            }
        }
    }
    return std::nullopt;
}

model::Verdict with_outages(
    const state::Snapshot& snapshot, const model::Job& job, WallTime now, model::Verdict verdict
) {
    if (verdict.problem) {
        // An outage comes before other problems, whatever its cause is called.
        if (group_without_instance(snapshot, job) != nullptr && has_job_started(snapshot, job)) {
            verdict.rank = 0;
        }
        return verdict;
    }
    if (auto suspended = suspended_schedule(snapshot, job, now)) {
        return std::move(*suspended);
    }
    if (auto cut_off = cut_off_verdict(snapshot, job)) {
        return std::move(*cut_off);
    }
    // Any other status means that no instance is wanted now.
    const bool is_on_its_way = verdict.word == verdicts::Word::Starting ||
                               verdict.word == verdicts::Word::Updating ||
                               verdict.word == verdicts::Word::Waiting;
    const model::TaskGroup* group = is_on_its_way || verdict.word == verdicts::Word::Healthy ||
                                            verdict.word == verdicts::Word::Maintenance
                                        ? group_without_instance(snapshot, job)
                                        : nullptr;
    if (const auto evidence =
            group == nullptr ? std::nullopt : out_of_contact(snapshot, job, group->name)) {
        return verdict_of(kOutOfContactRule, *evidence, {job.namespace_, job.id});
    }
    group = is_on_its_way ? group : nullptr;
    const WallTime served = group == nullptr ? WallTime{} : last_served(snapshot, job, group->name);
    if (served.is_zero()) {
        return verdict;
    }
    const WallTime since = std::max(served, last_restarted(snapshot, job, group->name));
    if (now < since + kServiceDownAfter) {
        verdict.until =
            verdicts::earlier(WallTime{verdict.until}, since + kServiceDownAfter).unix_ns;
        return verdict;
    }
    const verdicts::Evidence evidence{
        .what = fmt::format(
            "no instance of group \"{}\" is running{}{}",
            group->name,
            verdict.reason.empty() ? "" : ": ",
            verdict.reason
        ),
        .since = since,
        .until = WallTime{verdict.until}
    };
    return verdict_of(kNoInstanceRule, evidence, {job.namespace_, job.id});
}

std::vector<model::Subject> link_problems(const state::Snapshot& snapshot) {
    std::vector<model::Subject> out;
    // The node with the most broken links is the likely cause, so it comes first.
    for (auto links = broken_links(snapshot); !links.empty();) {
        const auto worst = links.extract(std::ranges::max_element(links, {}, [](const auto& entry) {
            return entry.second.size();
        }));
        std::vector<std::string_view> names;
        for (const Uuid& partner : worst.mapped()) {
            if (names.size() <= kLinkPartnersNamedMax) {
                const std::string_view name = snapshot.node(partner)->name;
                names.push_back(names.size() < kLinkPartnersNamedMax ? name : "others");
            }
            links.at(partner).erase(worst.key());
            if (links.at(partner).empty()) {
                links.erase(partner);
            }
        }
        const model::Node& node = *snapshot.node(worst.key());
        const std::string id = node.id.str();
        verdicts::Evidence evidence{
            .what = fmt::format(
                "the private network cannot connect it to {}, so calls between them fail",
                fmt::join(names, ", ")
            )
        };
        evidence.hint.argument =
            std::to_string(state::network_record<overlay::Config>(snapshot)->port);
        out.push_back({"link", "", id, node.name, verdict_of(kBrokenLinkRule, evidence, {"", id})});
    }
    return out;
}

std::optional<model::Subject> operation_problem(const model::Operation& operation, WallTime now) {
    if (!is_running(operation) || operation.problem.empty()) {
        return std::nullopt;
    }
    const WallTime since{operation.problem_time};
    const bool has_stalled = now >= since + kOperationStalledAfter;
    verdicts::Evidence evidence{
        .what = "it makes no progress, because " + operation.problem,
        .since = since,
        .until = has_stalled ? WallTime{} : since + kOperationStalledAfter
    };
    evidence.hint.argument = cancel_command(operation);
    return model::Subject{
        "operation",
        "",
        operation.id,
        describe_operation(operation),
        verdict_of(has_stalled ? kStalledRule : kRetryingRule, evidence, {"", ""})
    };
}

}  // namespace nl::server
