#include "api/jobs/submitter_nodes.h"

#include "api/handling/access.h"
#include "model/allocation/device_share.h"
#include "model/node_mounts.h"
#include "model/node_problems.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submitter.h"
#include "model/stored_phrases.h"
#include "sched/assign/devices.h"
#include "sched/feasible/quota_use.h"
#include "sched/place/submitter_items.h"
#include "server/evals/queue_report.h"
#include "state/queries/kept_rooms.h"
#include "state/queries/quotas.h"
#include "state/queries/trusted_nodes.h"
#include "state/uses.h"

#include <algorithm>

namespace nl::api {
namespace {

/// Returns what services hold on the node, or keep there after a failure.
state::HeldResources held_by_services(const model::Node& node, const Context& context) {
    state::HeldResources held;
    for (const state::AllocView alloc : context.state.allocs_of_node(node.id)) {
        if (alloc.holds_resources() && !model::runs_to_completion(alloc.job(), alloc.group())) {
            held.add(state::held_by(alloc), 1);
        }
    }
    for (const state::KeptRoom& room : state::kept_rooms(context.state, node.id, context.wall)) {
        state::HeldResources kept = state::held_by(room.alloc);
        kept.sum = room.takes;
        held.add(kept, 1);
    }
    return held;
}

/// Returns the device limits that the caller's jobs have, also before a member's first job.
std::vector<sched::QuotaLine> device_limits_of_caller(const Context& context) {
    const std::string ns = caller_of(context).acl->own_namespace();
    const std::string_view name = context.state.namespace_(ns) != nullptr
                                      ? state::quota_of_namespace(context.state, ns)
                                      : std::string_view(ns);
    const model::QuotaSpec* quota = state::quota_limits(context.state, name);
    if (quota == nullptr) {
        return {};
    }
    std::vector<sched::QuotaLine> out =
        sched::QuotaUse(context.state, *quota, context.agent->region).lines();
    std::erase_if(out, [](const sched::QuotaLine& line) { return line.device == nullptr; });
    return out;
}

/// A card of which a part is held counts as held.
std::int64_t held_cards(const state::HeldResources& held, const std::string& name) {
    const auto found = held.devices.find(name);
    const std::int64_t percent = found == held.devices.end() ? 0 : found->second;
    return (percent + model::kWholeDevicePercent - 1) / model::kWholeDevicePercent;
}

/// Adds what batch work holds, and the cards that a job for the whole node can have.
void add_node_use(
    const model::Node& node,
    const Context& context,
    std::vector<sched::QuotaLine> limits,
    model::SubmitterNode& out
) {
    state::HeldResources batch;
    for (const state::AllocView alloc : context.state.allocs_of_node(node.id)) {
        if (alloc.holds_resources() && model::runs_to_completion(alloc.job(), alloc.group())) {
            batch.add(state::held_by(alloc), 1);
        }
    }
    out.used_millicores = batch.all_millicores();
    out.used_memory_mb = batch.sum.memory_mb;
    if (out.gpus == 0) {
        return;
    }
    const state::HeldResources services = held_by_services(node, context);
    for (const model::NodeDeviceResource& device : node.node_resources->devices) {
        if (device.type != "gpu") {
            continue;
        }
        const std::string name = device.vendor + "/gpu/" + device.name;
        const std::int64_t serving = held_cards(services, name);
        out.used_gpus[name] =
            std::min<std::int64_t>(serving + held_cards(batch, name), std::ssize(device.instances));
        const auto counts_it = [&](const sched::QuotaLine& line) {
            return (line.pool.empty() || line.pool == node.node_pool) &&
                   sched::device_has_name(device, line.device->name);
        };
        const std::int64_t healthy =
            std::ranges::count_if(device.instances, &model::NodeDevice::healthy);
        std::int64_t count = std::max<std::int64_t>(healthy - serving, 0);
        for (const sched::QuotaLine& line : limits) {
            count =
                counts_it(line) ? std::min(count, line.most / model::kWholeDevicePercent) : count;
        }
        for (sched::QuotaLine& line : limits) {
            line.most -= counts_it(line) ? count * model::kWholeDevicePercent : 0;
        }
        out.exclusive_gpus[name] = count;
    }
}

/// Only the latest change of the eligibility counts.
void add_ineligible_reason(const model::Node& node, model::SubmitterNode& out) {
    const model::NodeEvent* latest = model::last_eligibility_event(node);
    if (!out.ineligible || latest == nullptr) {
        return;
    }
    StringMap details = latest->details;
    out.ineligible_reason = details["reason"];
    out.ineligible_by = details["user"];
    out.ineligible_time = latest->timestamp.unix_ns;
}

/// An administrator's own reason comes first.
void add_fault_reason(const model::Node& node, const Context& context, model::SubmitterNode& out) {
    std::vector<model::NodeProblem> problems = model::problems_from_attributes(node.attributes);
    const auto& team = context.state.cluster_meta().team_settings;
    if (auto mounts =
            model::mount_problem(node.id.str(), node.attributes, team ? &*team : nullptr)) {
        problems.push_back(std::move(*mounts));
    }
    const bool has_own_reason = out.ineligible;
    for (const model::NodeProblem& problem : problems) {
        const bool is_check = problem.name == model::kHealthCheckProblem;
        const bool concerns_items = is_check || problem.name == model::kCardsProblem ||
                                    problem.name == model::kMountsProblem;
        if ((!problem.is_error && !is_check) || !concerns_items) {
            continue;
        }
        if (!has_own_reason) {
            out.ineligible_reason += out.ineligible_reason.empty() ? "" : "; ";
            std::string_view reason = problem.message;
            for (const std::string_view start : {"The health check fails: ", "The file system "}) {
                // Only formats text: `sinfo -R` has room for 20 characters.
                reason.remove_prefix(reason.starts_with(start) ? start.size() : 0);
            }
            // Only formats text: the first sentence names the fault.
            out.ineligible_reason += reason.substr(0, reason.find(". "));
        }
        out.ineligible = out.ineligible || is_check;
    }
    if (node.planned_drain && out.ineligible_reason.empty()) {
        out.ineligible_reason = "Maintenance from " + to_rfc3339(node.planned_drain->started_at);
    }
}

/// A node without a declared mount takes only the items that no other node can run.
void drain_nodes_without_mounts(const Context& context, std::vector<model::SubmitterNode>& nodes) {
    const auto& team = context.state.cluster_meta().team_settings;
    const auto lacks_mount = [&](const model::SubmitterNode& one) {
        const model::Node& node = *context.state.node(*Uuid::parse(one.id));
        return team && model::has_faulty_declared_mount(node.attributes, *team);
    };
    const bool has_sound_node = std::ranges::any_of(nodes, [&](const model::SubmitterNode& one) {
        return one.runs_members() && one.ready && !one.ineligible && !lacks_mount(one);
    });
    for (model::SubmitterNode& one : nodes) {
        one.ineligible = one.ineligible || (has_sound_node && lacks_mount(one));
    }
}

/// Adds the node's cores, and the resources that its services leave to batch work.
void add_batch_capacity(
    const model::Node& node, const Context& context, model::SubmitterNode& out
) {
    if (!node.node_resources || !node.node_resources->cpu || !node.node_resources->memory) {
        return;
    }
    const auto& cpu = *node.node_resources->cpu;
    const state::Slot slot = context.state.node_slot(node.id);
    const state::NodeChunk& capacity = context.state.columns().chunk_of(slot);
    const std::uint32_t place = state::Columns::place_of(slot);
    const state::HeldResources held = held_by_services(node, context);
    const std::int64_t mhz = capacity.cpu.at(place) - held.sum.cpu;
    const std::int64_t idle_cores =
        cpu.cpu_shares > 0 ? mhz * cpu.total_cpu_cores / cpu.cpu_shares : 0;
    const std::int64_t unreserved_cores = std::ssize(cpu.reservable_cpu_cores) - held.cores;
    const bool shares_cores = sched::gives_item_cores(node);
    for (const model::NodeDeviceResource& device : node.node_resources->devices) {
        if (device.type == "gpu") {
            out.gpus += std::ssize(device.instances);
            out.gpu_models[device.vendor + "/gpu/" + device.name] = std::ssize(device.instances);
        }
    }
    out.cores = cpu.total_cpu_cores;
    out.shares_cores = shares_cores;
    // The commands of 0.7.0 read these three.
    out.has_item_options = node.attributes.contains(model::kItemCoresAttribute);
    out.has_item_rows = node.attributes.contains(model::kItemRowsAttribute);
    out.has_proofs = node.attributes.contains(model::kProofsAttribute);
    out.free_cores = shares_cores ? unreserved_cores : std::min(unreserved_cores, idle_cores);
    out.free_memory_mb = capacity.memory.at(place) - held.sum.memory_mb;
    out.free_disk_mb = capacity.disk.at(place) - held.sum.disk_mb;
}

}  // namespace

std::vector<model::SubmitterNode> submitter_nodes(const Context& context) {
    const auto& member = caller_of(context).member;
    const std::vector<sched::QuotaLine> limits = device_limits_of_caller(context);
    std::vector<model::SubmitterNode> nodes;
    for (const model::Node& node : context.state.nodes()) {
        const auto attribute = [&](const char* name) {
            const auto found = node.attributes.find(name);
            return found == node.attributes.end() ? "" : found->second;
        };
        const auto meta = [&](const char* name) {
            const auto found = node.meta.find(name);
            return found == node.meta.end() ? "" : found->second;
        };
        nodes.push_back({
            .id = node.id.str(),
            .name = node.name,
            .hostname = attribute("unique.hostname"),
            .node_pool = node.node_pool,
            .ready = node.status == model::NodeStatus::Ready,
            .ineligible = node.scheduling_eligibility != model::NodeEligibility::Eligible,
            .local = node.id == (member ? member->node : context.agent->node_id),
            .trusted = state::is_trusted_node(context.state, node.id),
            .group = attribute(model::kTeamGroupAttribute),
            .agent_uid = attribute(model::kAgentUidAttribute),
            .unenforced = attribute(model::kUnenforcedAttribute),
            .shares = attribute(model::kSharesAttribute),
            .partitions = meta("slurm.partitions"),
            .features = meta("slurm.features"),
        });
        add_batch_capacity(node, context, nodes.back());
        add_node_use(node, context, limits, nodes.back());
        add_ineligible_reason(node, nodes.back());
        add_fault_reason(node, context, nodes.back());
    }
    drain_nodes_without_mounts(context, nodes);
    return nodes;
}

void PinnedJobs::explain(model::QueuedJob& queued) {
    const bool waits_for_room =
        queued.waits_for != server::kWaitsForOwnResume && !queued.waits_for.contains("quota");
    const auto job = model::is_member_namespace(queued.namespace_) && waits_for_room
                         ? context_->state.job(queued.namespace_, queued.job_id)
                         : nullptr;
    if (job == nullptr || job->constraints.empty()) {
        return;
    }
    const StringMap labels = model::submission_of(*job).labels;
    const auto cause = labels.find(model::kPinnedLabel);
    if (cause == labels.end()) {
        return;
    }
    if (!nodes_) {
        nodes_ = submitter_nodes(*context_);
    }
    const auto idle = std::ranges::find_if(*nodes_, [&](const model::SubmitterNode& node) {
        return node.runs_members() && node.id != job->constraints.front().r_target &&
               node.has_room_for(queued.millicores, queued.memory_mb, queued.gpus);
    });
    if (idle == nodes_->end()) {
        return;
    }
    // A member can write any label, and the others must not see its text.
    const bool is_known = cause->second == model::kPinnedByProgram ||
                          cause->second == model::kPinnedByReadOnlyDirectory;
    queued.pinned_by = is_known ? cause->second : std::string(model::kPinnedByDirectory);
    queued.hint = fmt::format(
        "Node {} has room, but the job stays on its submitter's machine, because {}.",
        idle->name,
        model::explain_pinning(queued.pinned_by)
    );
}

}  // namespace nl::api
