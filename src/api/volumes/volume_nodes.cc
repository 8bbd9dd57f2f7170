#include "api/volumes/volume_nodes.h"

#include "api/handling/writing.h"
#include "api/status.h"
#include "sched/feasible/operators.h"
#include "sched/feasible/regex_adapter.h"
#include "sched/scheduler.h"
#include "server/volumes/volume_location.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

namespace nl::api {
namespace {

const model::Constraint* first_unmet_constraint(
    const model::Node& node,
    const std::vector<model::Constraint>& constraints,
    sched::RegexCache& regexes
) {
    for (const model::Constraint& c : constraints) {
        std::string left;
        std::string right;
        if (c.operand != "distinct_hosts" && c.operand != "distinct_property" &&
            !sched::holds(
                c.operand,
                sched::resolve_target(c.l_target, node, left),
                sched::resolve_target(c.r_target, node, right),
                regexes
            )) {
            return &c;
        }
    }
    return nullptr;
}

/// The nodes that have or are receiving a volume of this name, in any namespace, other than the
/// volume `except`.
std::set<std::string> nodes_with_volume_name(
    const Context& context, const std::string& name, const std::string& except
) {
    std::set<std::string> out;
    for (const model::HostVolume& other : context.state.host_volumes()) {
        if (other.name == name && other.id != except) {
            out.insert({other.node_id, other.move_node_id});
        }
    }
    return out;
}

bool offers_other_volume(const model::Node& node, const model::HostVolume& volume) {
    const auto same = node.host_volumes.find(volume.name);
    return same != node.host_volumes.end() && same->second.id != volume.id;
}

Result<void> check_volume_node(
    const model::Node& node,
    const model::HostVolume& volume,
    bool registering,
    const std::set<std::string>& taken,
    sched::RegexCache& regexes
) {
    if (node.status != model::NodeStatus::Ready) {
        return fail(ErrorCode::FailedPrecondition, "node {} is not ready", node.id);
    }
    if (!volume.node_pool.empty() && volume.node_pool != "all" &&
        node.node_pool != volume.node_pool) {
        return fail(
            ErrorCode::FailedPrecondition,
            "node {} is not in node pool \"{}\"",
            node.id,
            volume.node_pool
        );
    }
    if (!registering &&
        !node.attributes.contains("plugins.host_volume." + volume.plugin_id + ".version")) {
        return fail(
            ErrorCode::FailedPrecondition,
            "node {} has no host volume plugin \"{}\"",
            node.id,
            volume.plugin_id
        );
    }
    // An orphan can be set aside; a static volume cannot.
    if (taken.contains(node.id.str()) ||
        (offers_other_volume(node, volume) &&
         (node.host_volumes.at(volume.name).id.empty() ||
          !node.attributes.contains(protocol::kServesVolumeCalls)))) {
        return fail(
            ErrorCode::AlreadyExists, "node {} already has a volume \"{}\"", node.id, volume.name
        );
    }
    if (const model::Constraint* c = first_unmet_constraint(node, volume.constraints, regexes)) {
        return fail(
            ErrorCode::FailedPrecondition,
            "node {} does not meet the constraint {} {} {}",
            node.id,
            c->l_target,
            c->operand,
            c->r_target
        );
    }
    return {};
}

Result<Uuid> node_of_trial(const model::Plan& plan) {
    if (!plan.placements.empty()) {
        return plan.placements.front().node_id;
    }
    std::vector<std::string> reasons;
    const Map<model::AllocMetric> none;
    for (const auto& [group, metric] : plan.eval ? plan.eval->failed_tg_allocs : none) {
        for (const auto& [constraint, count] : metric.constraint_filtered) {
            // Omit the constraint that the trial itself added.
            if (!constraint.starts_with("${node.unique.id} set_contains_any")) {
                reasons.push_back(constraint);
            }
        }
        for (const auto& [dimension, count] : metric.dimension_exhausted) {
            reasons.push_back("exhausted: " + dimension);
        }
        for (const std::string& quota : metric.quota_exhausted) {
            reasons.push_back("quota: " + quota);
        }
    }
    if (reasons.empty()) {
        reasons.emplace_back("no ready and eligible node in the job's datacenters and node pool");
    }
    return fail(ErrorCode::InvalidArgument, "{}", fmt::join(reasons, "; "));
}

}  // namespace

const model::Node* node_by_id(const Context& context, const std::string& id) {
    return server::node_with_id(context.state, id);
}

const model::Constraint* unmet_constraint(
    const model::Node& node, const std::vector<model::Constraint>& constraints
) {
    sched::RegexCache regexes;
    return first_unmet_constraint(node, constraints, regexes);
}

Result<Uuid> choose_volume_node(
    const Context& context, const model::HostVolume& volume, bool registering
) {
    sched::RegexCache regexes;
    const std::set<std::string> taken = nodes_with_volume_name(context, volume.name, volume.id);
    if (!volume.node_id.empty()) {
        const model::Node* node = node_by_id(context, volume.node_id);
        if (node == nullptr) {
            return fail(ErrorCode::NotFound, "no such node {}", volume.node_id);
        }
        NL_TRY_VOID(check_volume_node(*node, volume, registering, taken, regexes));
        return node->id;
    }
    // Among equally suitable nodes, spread: take the one with the fewest volumes.
    const auto rank = [&](const model::Node& node) {
        return std::tuple(
            node.scheduling_eligibility != model::NodeEligibility::Eligible,
            offers_other_volume(node, volume),
            node.host_volumes.size()
        );
    };
    const model::Node* best = nullptr;
    std::size_t looked_at = 0;
    std::string why;
    for (const model::Node& node : context.state.nodes()) {
        ++looked_at;
        if (const auto fits = check_volume_node(node, volume, registering, taken, regexes); !fits) {
            why = fits.error().message;
        } else if (best == nullptr || rank(node) < rank(*best)) {
            best = &node;
        }
    }
    if (best == nullptr) {
        return fail(
            ErrorCode::FailedPrecondition,
            "no node meets constraints: {}",
            looked_at == 0 ? "there are no nodes"
            : looked_at == 1
                ? why
                : fmt::format("{} nodes were evaluated; for example, {}", looked_at, why)
        );
    }
    return best->id;
}

Outcome set_orphan_aside(
    const Context& context,
    const Uuid& node_id,
    const std::string& name,
    std::function<Outcome(const Context&, const std::string& warning)> next
) {
    const auto* orphan = server::unrecorded_volume(context.state, node_id.str(), name);
    if (orphan == nullptr) {
        return next(context, "");
    }
    protocol::CallRequest request;
    request.method = protocol::kVolumeCall;
    request.path = encode(
        protocol::VolumeCall{.step = protocol::VolumeStep::Forget, .volume = {.id = orphan->id}}
    );
    return call_node_for_item(
        context,
        node_id.str(),
        std::move(request),
        [name,
         node_name = context.state.node(node_id)->name,
         next = std::move(next)](const Context& c, const Bytes& item) -> Outcome {
            NL_TRY(const auto reply, decode<protocol::VolumeReply>(item));
            const std::string& path = reply.host_path;
            return next(
                c, path.empty() ? "" : server::unrecorded_volume_warning(node_name, name, path)
            );
        }
    );
}

Outcome call_node_for_item(
    const Context& context,
    const std::string& node_id,
    protocol::CallRequest request,
    std::function<Outcome(const Context&, Bytes)> next
) {
    const model::Node* node = node_by_id(context, node_id);
    if (node == nullptr) {
        return text_response(400, fmt::format("node {} is no longer in the cluster", node_id));
    }
    WaitNode wait;
    wait.node = node->id;
    wait.request = std::move(request);
    return ask_node(
        std::move(wait),
        [name = node->name,
         next = std::move(next)](const Context& c, const NodeAnswered& result) -> Outcome {
            if (!result.items) {
                const Error& error = result.items.error();
                const bool is_permanent = error.code == ErrorCode::FailedPrecondition ||
                                          error.code == ErrorCode::InvalidArgument ||
                                          error.code == ErrorCode::AlreadyExists;
                return text_response(
                    is_permanent ? 400 : 503, fmt::format("node \"{}\": {}", name, error.message)
                );
            }
            if (result.items->size() != 1) {
                return text_response(503, fmt::format("node \"{}\" sent no response", name));
            }
            return next(c, result.items->front());
        }
    );
}

model::Job placement_trial(
    const Context& context,
    const model::Job& job,
    const model::TaskGroup& group,
    const std::vector<std::string>& node_ids
) {
    model::TaskGroup one;
    one.name = group.name;
    one.count = 1;
    one.constraints = group.constraints;
    one.affinities = group.affinities;
    one.tasks = group.tasks;
    one.networks = group.networks;
    one.ephemeral_disk = group.ephemeral_disk;
    one.restart_policy = group.restart_policy;
    one.reschedule_policy = group.reschedule_policy;
    one.volumes = group.volumes;
    std::erase_if(one.volumes, [&](const auto& entry) {
        const model::VolumeRequest& request = entry.second;
        bool is_dynamic = request.create || request.per_alloc;
        for (const model::HostVolume& volume : context.state.host_volumes(job.namespace_)) {
            is_dynamic = is_dynamic || volume.name == request.source;
        }
        return is_dynamic || request.type != "host";
    });
    if (!node_ids.empty()) {
        model::Constraint& limit = one.constraints.emplace_back();
        limit.l_target = "${node.unique.id}";
        limit.operand = "set_contains_any";
        limit.r_target = fmt::format("{}", fmt::join(node_ids, ","));
    }
    model::Job out;
    // A new ID, so that the job's allocations and deployments do not affect the result.
    out.id = out.name = new_id(context).str();
    out.namespace_ = job.namespace_;
    out.region = job.region;
    out.type = "batch";
    out.priority = job.priority;
    out.datacenters = job.datacenters;
    out.node_pool = job.node_pool;
    out.constraints = job.constraints;
    out.affinities = job.affinities;
    out.scheduler_algorithm = job.scheduler_algorithm;
    out.create_index = out.modify_index = out.job_modify_index = context.state.index().next();
    out.task_groups = std::vector{std::move(one)};
    return out;
}

Outcome run_placement_trials(
    const Context& context,
    std::vector<model::Job> trials,
    std::function<Outcome(const Context&, const std::vector<Result<Uuid>>&)> next
) {
    std::vector<std::pair<model::Evaluation, std::shared_ptr<const model::Job>>> inputs;
    for (model::Job& trial : trials) {
        model::Evaluation eval = new_eval(trial, "job-register", context);
        eval.job_modify_index = trial.job_modify_index;
        inputs.emplace_back(std::move(eval), std::make_shared<const model::Job>(std::move(trial)));
    }
    const auto results = std::make_shared<std::vector<Result<Uuid>>>();
    auto work =
        [results, inputs, snapshot = context.state, now = context.wall, rng = context.rng()] {
            for (const auto& [eval, job] : inputs) {
                results->push_back(node_of_trial(sched::schedule(
                    {.eval = eval, .snapshot = snapshot, .now = now, .rng = rng, .proposed = job}
                )));
            }
        };
    return ask_servers(
        {RunAside{std::move(work)}},
        [results, next = std::move(next)](const Context& c, const ServerAnswered& ran) -> Outcome {
            NL_TRY_VOID(ran.result);
            return next(c, *results);
        }
    );
}

}  // namespace nl::api
