#pragma once
// What the simulated updates share: how an update block is drawn, and operators who promote, pause
// and resume. Private to sim.

#include "server/nodes/node_evals.h"
#include "sim/life.h"
#include "state/commands/deployment.h"

#include <algorithm>
#include <optional>
#include <string>

namespace nl::sim {

/// What was updated in place is looked at anew, and serves all the while.
inline bool serves_on(const state::AllocView& alloc, server::testing::Cluster& cluster) {
    if (serves(alloc)) {
        return true;
    }
    if (alloc.desired_status() != model::AllocDesiredStatus::Run || alloc.healthy().has_value()) {
        return false;
    }
    const auto node = cluster.nodes().find(alloc.node_id());
    const auto task = node->second.tasks.find(alloc.id());
    return task != node->second.tasks.end() && task->second.was_healthy &&
           task->second.status == model::AllocClientStatus::Running;
}

struct UpdatePlan {
    std::int64_t count{1};
    model::UpdateStrategy update;
    std::optional<model::ReschedulePolicy> reschedule;
};

inline UpdatePlan draw_update(Rng& rng) {
    UpdatePlan plan;
    plan.count = rng.between(1, 6);
    model::UpdateStrategy& u = plan.update;
    u.stagger = seconds(30);
    u.max_parallel = rng.between(1, plan.count + 1);
    u.health_check = "checks";
    u.min_healthy_time = seconds(rng.between(1, 10));
    u.healthy_deadline = seconds(rng.between(20, 50));
    u.progress_deadline =
        rng.below(5) == 0 ? Duration{} : u.healthy_deadline + seconds(rng.between(40, 100));
    u.auto_revert = rng.below(2) == 0;
    if (rng.below(3) == 0) {
        u.canary = rng.between(1, std::min<std::int64_t>(plan.count, 2));
        u.auto_promote = rng.below(2) == 0;
    }
    if (rng.below(4) != 0) {
        plan.reschedule = model::ReschedulePolicy{
            .delay = seconds(rng.between(5, 15)),
            .delay_function = "exponential",
            .max_delay = minutes(2),
            .unlimited = true
        };
    }
    return plan;
}

/// An operator who promotes healthy canaries, some time.
inline void promote(Life& life, const std::string& job, bool surely) {
    const auto snapshot = life.cluster.snapshot();
    const model::Deployment* d = snapshot.latest_deployment("default", job);
    if (d == nullptr || d->status != model::DeploymentStatus::Running) {
        return;
    }
    for (const auto& [name, state] : d->task_groups) {
        if (state.desired_canaries > 0 && !state.promoted && !state.auto_promote &&
            state.healthy_allocs >= state.desired_canaries && (surely || life.rng.below(4) == 0)) {
            state::commands::DeploymentPromote command;
            command.deployment_id = d->id;
            if (d->task_groups.size() > 1) {
                command.groups = {name};
            }
            command.eval = server::job_evaluation(
                *snapshot.job("default", job), "deployment-watcher", life.cluster.wall, life.rng
            );
            life.outcome.promoted += life.cluster.command(command) ? 1U : 0U;
        }
    }
}

/// An operator who pauses a deployment, some time, and resumes it.
inline void pause_or_resume(Life& life, const std::string& job, bool surely_resume) {
    const auto snapshot = life.cluster.snapshot();
    const model::Deployment* d = snapshot.latest_deployment("default", job);
    if (d == nullptr) {
        return;
    }
    const bool paused = d->status == model::DeploymentStatus::Paused;
    const bool acts = paused ? surely_resume || life.rng.below(3) == 0
                             : d->status == model::DeploymentStatus::Running && !surely_resume &&
                                   life.rng.below(15) == 0;
    if (!acts) {
        return;
    }
    state::commands::DeploymentStatusSet command;
    command.update = {
        d->id,
        paused ? model::DeploymentStatus::Running : model::DeploymentStatus::Paused,
        paused ? "Deployment is running" : "Deployment is paused"
    };
    if (paused) {
        command.eval = server::job_evaluation(
            *snapshot.job("default", job), "deployment-watcher", life.cluster.wall, life.rng
        );
    }
    static_cast<void>(life.cluster.command(command));
}

}  // namespace nl::sim
