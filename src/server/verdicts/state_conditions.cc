#include "server/verdicts/state_conditions.h"

#include "model/node_mounts.h"
#include "model/node_problems.h"
#include "server/evals/queue_answers.h"
#include "server/verdicts/machine_condition.h"
#include "server/verdicts/outages.h"
#include "server/verdicts/submissions.h"
#include "server/verdicts/verdicts.h"

#include <fmt/ranges.h>

#include <optional>
#include <set>
#include <utility>

namespace nl::server {
namespace {

constexpr std::size_t kRestartCommandsMax = 5;

void add_outage(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::Subject& subject,
    std::vector<Condition>& out
) {
    if (job.type != "service" && job.type != "system") {
        return;
    }
    const model::TaskGroup* group = group_without_instance(snapshot, job);
    const auto cut_off = group != nullptr ? std::nullopt : cut_off_verdict(snapshot, job);
    if (group == nullptr && !cut_off) {
        return;
    }
    model::Subject affected = subject;
    affected.name = job.id;
    affected.verdict = cut_off.value_or(subject.verdict);
    const std::string reason = affected.verdict.reason;
    Condition outage = condition_of_subject(ConditionKind::ServiceDown, std::move(affected));
    if (group != nullptr) {
        outage.notice.object = group->name;
        outage.notice.text = fmt::format(
            "{} has no reachable instance of group \"{}\"{}{}",
            outage.title,
            group->name,
            reason.empty() ? "" : ": ",
            reason
        );
        // A job that has never started is not an outage. One that has stays one after its
        // allocations are garbage collected.
        outage.only_continues = !has_job_started(snapshot, job);
    } else {
        outage.notice.object = outage.subject.verdict.alloc_id.str();
        outage.notice.text = fmt::format("in {}, {}", outage.title, reason);
    }
    outage.title = "the outage of " + outage.title;
    out.push_back(std::move(outage));
}

Condition job_condition(const model::Job& job, model::Subject subject, WallTime now) {
    Condition out = condition_of_subject(ConditionKind::Job, std::move(subject));
    const model::Verdict& verdict = out.subject.verdict;
    const bool has_failing_checks =
        verdict.word == verdicts::Word::Unhealthy ||
        (verdict.word == verdicts::Word::Degraded && verdict.cause != verdicts::Cause::CutOff &&
         verdict.cause != verdicts::Cause::NodeAway);
    out.is_announced = has_failing_checks;
    if (verdict.word == verdicts::Word::Failed || verdict.word == verdicts::Word::Failing) {
        out.notice.kind = NoticeKind::JobFailed;
    }
    // No event has been notified for this job, and its user has stopped waiting.
    if (verdict.word == verdicts::Word::Failed && is_submitted_to_wait(job) &&
        now >= WallTime{verdict.since} + kFailureSeenWithin) {
        out.delay = {};
    }
    return out;
}

Condition node_condition(
    const state::Snapshot& snapshot, const model::Node& node, model::Subject subject
) {
    Condition out = condition_of_subject(ConditionKind::Node, std::move(subject));
    const std::string& cause = out.subject.verdict.cause;
    if (cause == verdicts::Cause::DriverBroken) {
        out.delay = condition_rule(ConditionKind::Machine).delay;
    } else if (const auto event = parse_notice_kind(cause)) {
        const bool counts_as_down =
            *event == NoticeKind::NodeDisconnected && is_awaited_only_by_items(snapshot, node);
        out.notice.kind = counts_as_down ? NoticeKind::NodeDown : *event;
        out.is_announced = true;
    }
    return out;
}

/// Allocations keep the host address of their ports when the node's address changes.
std::optional<model::NodeProblem> old_address_problem(
    const state::Snapshot& snapshot, const model::Node& node
) {
    std::set<std::string_view> addresses;
    if (node.node_resources) {
        for (const auto& network : node.node_resources->node_networks) {
            for (const auto& address : network.addresses) {
                addresses.insert(address.address);
            }
        }
    }
    std::set<std::string> commands;
    for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
        if (addresses.empty() || commands.size() == kRestartCommandsMax || alloc.terminal()) {
            continue;
        }
        const model::AllocatedResources* resources = alloc.own_resources();
        if (resources == nullptr || !resources->shared) {
            continue;
        }
        for (const model::AllocatedPortMapping& port : resources->shared->ports) {
            if (!port.host_ip.empty() && !addresses.contains(port.host_ip)) {
                commands.insert(fmt::format(
                    "nomad-lite alloc stop -namespace {} {:.8}",
                    alloc.namespace_(),
                    alloc.id().str()
                ));
            }
        }
    }
    if (commands.empty()) {
        return std::nullopt;
    }
    return model::NodeProblem{
        "old-address",
        "Allocations have ports on an address that the node no longer has. A restart keeps that "
        "address, so replace them.",
        fmt::format("{}", fmt::join(commands, "\n")),
        true
    };
}

void add_machine_problems(
    const state::Snapshot& snapshot, const model::Node& node, std::vector<Condition>& out
) {
    // What a node that is not ready has reported may no longer be true.
    if (node.status != model::NodeStatus::Ready) {
        return;
    }
    auto problems = model::problems_from_attributes(node.attributes);
    if (auto moved = old_address_problem(snapshot, node)) {
        problems.push_back(std::move(*moved));
    }
    const auto& team = snapshot.cluster_meta().team_settings;
    if (auto mounts =
            model::mount_problem(node.id.str(), node.attributes, team ? &*team : nullptr)) {
        problems.push_back(std::move(*mounts));
    }
    for (const model::NodeProblem& problem : problems) {
        // Other warnings may describe an intended setup, and a full disk is the node's own status.
        if ((!problem.is_error && !problem.name.ends_with("disk-low")) ||
            problem.name == model::kDiskFullProblem) {
            continue;
        }
        out.push_back(machine_condition(node.id.str(), "node", node.name, problem));
    }
}

}  // namespace

std::vector<Condition> state_conditions(
    const state::Snapshot& snapshot,
    const OperationList& operations,
    WallTime now,
    const ConditionQuery& query
) {
    std::vector<Condition> out;
    QueueAnswers queue;
    for (const auto& row : query.ns == "*" ? snapshot.jobs() : snapshot.jobs(query.ns, "")) {
        const model::Job& job = *row.job;
        if (!has_own_verdict(snapshot, job)) {
            continue;
        }
        model::Subject subject{
            "job", job.namespace_, job.id, job.name, job_verdict(snapshot, job, now, &queue)
        };
        if (query.on_status) {
            query.on_status(subject);
        }
        add_outage(snapshot, job, subject, out);
        if (subject.verdict.problem) {
            out.push_back(job_condition(job, std::move(subject), now));
        }
    }
    for (const model::Node& node : snapshot.nodes()) {
        model::Subject subject{"node", "", node.id.str(), node.name, node_verdict(node)};
        if (query.on_status) {
            query.on_status(subject);
        }
        if (subject.verdict.problem) {
            out.push_back(node_condition(snapshot, node, std::move(subject)));
        }
        add_machine_problems(snapshot, node, out);
    }
    // Nodes report a link only after it has been silent for most of a minute.
    for (model::Subject& link : link_problems(snapshot)) {
        std::string title = fmt::format("node \"{}\"", link.name);
        out.push_back(
            condition_of_subject(ConditionKind::LinkBroken, std::move(link), std::move(title))
        );
    }
    for (const model::Operation& operation : operations.operations) {
        if (const auto stall = operation_problem(operation, now)) {
            Condition one =
                condition_of_subject(ConditionKind::OperationStalled, *stall, stall->name);
            one.notice.text = fmt::format("{} has stalled: {}", stall->name, operation.problem);
            one.only_continues = !stall->verdict.problem;
            out.push_back(std::move(one));
        }
    }
    return out;
}

bool is_listed(const Condition& condition) {
    return condition.subject.verdict.problem && condition.kind != ConditionKind::ServiceDown;
}

}  // namespace nl::server
