#include "server/updates/approvals.h"

#include "model/runs/steps.h"
#include "sched/reconcile/serving.h"
#include "sched/reconcile/versions.h"
#include "server/nodes/node_evals.h"
#include "state/commands/deployment.h"
#include "state/commands/job.h"

#include <algorithm>
#include <set>

namespace nl::server {
namespace {

/// The approval is proposed again after this time, in case the command was lost.
constexpr Duration kApprovalRepeatedAfter = seconds(5);
constexpr Duration kApprovalPausePerInstance = microseconds(200);
/// A version that crashes regularly is healthy in between, so a crash this soon ends its approval.
constexpr Duration kApprovalProbation = minutes(10);

/// Returns the failed deployment of the job's current version if it may still succeed, or null.
const model::Deployment* recoverable_deployment(
    const state::Snapshot& snapshot, const std::string& namespace_, const std::string& id
) {
    const auto job = snapshot.job(namespace_, id);
    const model::Deployment* d = snapshot.latest_deployment(namespace_, id);
    if (job == nullptr || d == nullptr || !d->may_recover || d->is_multiregion ||
        d->job_version != job->version || d->job_create_index != job->create_index) {
        return nullptr;
    }
    const bool awaits_promotion = std::ranges::any_of(d->task_groups, [](const auto& group) {
        return group.second.desired_canaries > 0 && !group.second.promoted;
    });
    return awaits_promotion ? nullptr : d;
}

/// A step that has not run, such as a migration, is part of the version too.
bool has_finished_all_steps(const state::Snapshot& snapshot, const model::Job& job) {
    const model::Run* run = snapshot.run_of_version(job);
    if (run == nullptr) {
        return true;
    }
    return run->cancelled == 0 && std::ranges::all_of(job.task_groups, [&](const auto& group) {
               const model::RunStep* step = snapshot.run_step(run->id, group.name);
               return !model::runs_to_completion(job, group) || step == nullptr ||
                      step->state == model::StepState::Succeeded ||
                      step->state == model::StepState::Skipped;
           });
}

bool is_lasting_task(const model::Task& task) {
    return !task.lifecycle || task.lifecycle->sidecar;
}

bool has_crashed_after(const model::TaskState& task, WallTime time) {
    bool is_requested = true;
    for (const model::TaskEvent& event : task.events) {
        if (event.type == "Terminated" && !is_requested && WallTime{event.time} > time) {
            return true;
        }
        is_requested =
            event.type != "Started" &&
            (is_requested || event.type == "Restart Signaled" || event.type == "Killing");
    }
    return false;
}

bool has_crashed_after(const state::Snapshot& snapshot, const model::Job& job, WallTime time) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().version != job.version ||
            model::runs_to_completion(alloc.job(), alloc.group())) {
            continue;
        }
        const auto states = alloc.task_states();
        for (const model::Task& task : alloc.group().tasks) {
            const auto own = states.find(task.name);
            if (is_lasting_task(task) && own != states.end() &&
                has_crashed_after(own->second, time)) {
                return true;
            }
        }
    }
    return false;
}

std::size_t lasting_service_count(const model::TaskGroup& group) {
    std::size_t count = group.services.size();
    for (const model::Task& task : group.tasks) {
        count += is_lasting_task(task) ? task.services.size() : 0;
    }
    return count;
}

/// What is known about a job whose instances are all healthy at this moment.
struct HealthyInstances {
    std::int64_t count{};
    Approvals::LastChange last_change{};
    /// How much longer the servers must see that, because no node has.
    Duration min_healthy_time{};
    /// The allocations that are not recorded as healthy.
    std::vector<Uuid> unmarked{};

    /// Returns false if the instance is not healthy.
    bool add(const state::Snapshot& snapshot, const state::AllocView& alloc) {
        const model::TaskGroup& group = alloc.group();
        const model::UpdateStrategy rule = group.update ? *group.update : model::UpdateStrategy{};
        const bool is_marked = alloc.healthy().value_or(false);
        const auto& rollout = alloc.details().rollout;
        if (alloc.client_status() != model::AllocClientStatus::Running || alloc.canary() ||
            (rule.health_check == "manual" && !is_marked) ||
            (rollout && !rollout->healthy.value_or(false))) {
            return false;
        }
        const auto states = alloc.task_states();
        WallTime started;
        for (const model::Task& task : group.tasks) {
            const auto own = states.find(task.name);
            const bool runs = own != states.end() && own->second.state == "running";
            if (is_lasting_task(task) && !runs) {
                return false;
            }
            started = runs ? std::max(started, own->second.started_at) : started;
        }
        if (rule.health_check != "task_states" &&
            sched::required_checks_of(snapshot, alloc) != sched::RequiredChecks::Pass) {
            return false;
        }
        Index changed = alloc.create_index();
        std::size_t registered = 0;
        for (const model::ServiceRegistration& service : snapshot.services_of_alloc(alloc.id())) {
            changed = std::max(changed, service.modify_index);
            ++registered;
        }
        if (registered < lasting_service_count(group)) {
            return false;
        }
        const bool is_proven_by_node =
            rollout || (is_marked && started <= alloc.deployment_status()->timestamp);
        if (!is_proven_by_node) {
            min_healthy_time = std::max(min_healthy_time, rule.min_healthy_time);
        }
        if (!is_marked) {
            unmarked.push_back(alloc.id());
        }
        last_change = {std::max(last_change.first, started), std::max(last_change.second, changed)};
        ++count;
        return true;
    }
};

/// Returns nothing unless every instance that the job wants runs its version and is healthy.
std::optional<HealthyInstances> all_healthy_instances(
    const state::Snapshot& snapshot, const model::Job& job
) {
    HealthyInstances out;
    Map<std::int64_t> counts;
    // The groups and nodes of a system job, which has no count to compare with.
    std::set<std::pair<std::string, Uuid>> failed;
    std::set<std::pair<std::string, Uuid>> healthy;
    std::set<std::uint64_t> equal_versions{job.version};
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.server_terminal() || model::runs_to_completion(alloc.job(), alloc.group())) {
            continue;
        }
        if (alloc.client_terminal()) {
            if (alloc.job().version == job.version) {
                failed.emplace(alloc.task_group(), alloc.node_id());
            }
            continue;
        }
        const bool has_version =
            equal_versions.contains(alloc.job().version) || sched::same_release(alloc.job(), job);
        if (!has_version || !out.add(snapshot, alloc)) {
            return std::nullopt;
        }
        equal_versions.insert(alloc.job().version);
        healthy.emplace(alloc.task_group(), alloc.node_id());
        ++counts[alloc.task_group()];
    }
    const bool is_complete =
        job.type == "system"
            ? std::ranges::includes(healthy, failed)
            : std::ranges::all_of(job.task_groups, [&](const model::TaskGroup& group) {
                  return model::runs_to_completion(job, group) || counts[group.name] >= group.count;
              });
    return is_complete && out.count > 0 ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

void Approvals::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const model::Deployment& d : snapshot.deployments()) {
        if (d.may_recover) {
            check_soon(watches_[{d.namespace_, d.job_id}], now);
        }
    }
}

void Approvals::applied(
    const state::Effects& effects, const state::Snapshot& snapshot, Instant now
) {
    for (const Uuid& id : effects.deployments) {
        if (const model::Deployment* d = snapshot.deployment(id); d != nullptr && d->may_recover) {
            check_soon(watches_[{d->namespace_, d->job_id}], now);
        }
    }
    if (watches_.empty()) {
        return;
    }
    for (const state::Change& change : effects.changes) {
        const std::string& job = change.table == state::TableId::Jobs ? change.key : change.job_id;
        if (const auto found = watches_.find({change.namespace_, job}); found != watches_.end()) {
            check_soon(found->second, now);
        }
    }
}

// There is no batching delay, because a script may restart the job right after its repair.
void Approvals::check_soon(Watch& watch, Instant now) {
    watch.due = std::min(watch.due, std::max(now, watch.not_before));
    due_ = std::min(due_, watch.due);
}

std::vector<state::Command> Approvals::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (now < due_) {
        return commands;
    }
    due_ = Instant::max();
    for (auto at = watches_.begin(); at != watches_.end();) {
        auto& [job, watch] = *at;
        if (watch.due <= now) {
            const model::Deployment* d = recoverable_deployment(snapshot, job.first, job.second);
            auto command = d != nullptr ? check(snapshot, *d, watch, now, wall, rng)
                                        : check_approved(snapshot, job, watch, now, wall, rng);
            if (command) {
                commands.push_back(std::move(*command));
            }
            if (d == nullptr && !watch.last_change) {
                at = watches_.erase(at);
                continue;
            }
        }
        NL_ASSERT(watch.due > now);
        due_ = std::min(due_, watch.due);
        ++at;
    }
    return commands;
}

std::optional<state::Command> Approvals::check_approved(
    const state::Snapshot& snapshot,
    const JobKey& key,
    Watch& watch,
    Instant now,
    WallTime wall,
    Rng& rng
) {
    const auto healthy = std::exchange(watch.last_change, std::nullopt);
    const auto job = snapshot.job(key.first, key.second);
    watch.due = watch.healthy_since + kApprovalProbation;
    watch.not_before = now + kApprovalRepeatedAfter;
    if (!healthy || job == nullptr || job->version != watch.version || !job->stable ||
        now >= watch.due) {
        return std::nullopt;
    }
    if (has_crashed_after(snapshot, *job, healthy->first)) {
        const state::commands::JobStability revoke{key.first, key.second, job->version, false};
        return state::make_command(revoke, wall, rng.next());
    }
    watch.last_change = healthy;
    return std::nullopt;
}

std::optional<state::Command> Approvals::check(
    const state::Snapshot& snapshot,
    const model::Deployment& deployment,
    Watch& watch,
    Instant now,
    WallTime wall,
    Rng& rng
) {
    const auto job = snapshot.job(deployment.namespace_, deployment.job_id);
    std::int64_t size = 0;
    for (const auto& entry : deployment.task_groups) {
        size += entry.second.desired_total;
    }
    watch.version = job->version;
    watch.due = Instant::max();
    watch.not_before = now + kApprovalPausePerInstance * size;
    auto instances = has_finished_all_steps(snapshot, *job) ? all_healthy_instances(snapshot, *job)
                                                            : std::nullopt;
    if (!instances) {
        watch.last_change.reset();
        return std::nullopt;
    }
    if (std::exchange(watch.last_change, instances->last_change) != instances->last_change) {
        watch.healthy_since = now;
    }
    if (now < watch.healthy_since + instances->min_healthy_time) {
        watch.due = watch.healthy_since + instances->min_healthy_time;
        return std::nullopt;
    }
    watch.due = watch.not_before = now + kApprovalRepeatedAfter;
    state::commands::DeploymentAllocHealth command;
    command.deployment_id = deployment.id;
    command.healthy = std::move(instances->unmarked);
    command.eval = job_evaluation(*job, "deployment-watcher", wall, rng);
    command.recovers = true;
    return state::make_command(command, wall, rng.next());
}

}  // namespace nl::server
