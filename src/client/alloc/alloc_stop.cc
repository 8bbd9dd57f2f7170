// Stops an allocation: deregisters its services, and then stops its tasks in order.
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/runs/steps.h"
#include "overlay/jobs.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// How long a stopping allocation waits for its services to be deregistered.
constexpr Duration kDeregisterWithin = seconds(1);

}  // namespace

void AllocRunner::kill_all_but_poststop(
    RunnerContext& c, const model::TaskEvent* reason, const std::set<std::string>& except
) {
    const bool no_delay = alloc_->desired_transition &&
                          alloc_->desired_transition->no_shutdown_delay &&
                          *alloc_->desired_transition->no_shutdown_delay;
    for (const auto& runner : tasks_) {
        if (role_of(runner->task()) != Role::Poststop && !except.contains(runner->task().name) &&
            !runner->dead()) {
            runner->kill(c, reason != nullptr ? std::optional(*reason) : std::nullopt, no_delay);
        }
    }
}

bool AllocRunner::no_shutdown_delay() const {
    return alloc_->desired_transition && alloc_->desired_transition->no_shutdown_delay &&
           *alloc_->desired_transition->no_shutdown_delay;
}

void AllocRunner::kill_roles(
    RunnerContext& c,
    std::initializer_list<Role> roles,
    const model::TaskEvent* reason,
    const std::string& except
) {
    for (const auto& runner : tasks_) {
        const Role role = role_of(runner->task());
        if (std::ranges::find(roles, role) != roles.end() && runner->task().name != except &&
            !runner->dead()) {
            runner->kill(
                c, reason != nullptr ? std::optional(*reason) : std::nullopt, no_shutdown_delay()
            );
        }
    }
}

void AllocRunner::stop_disconnected(RunnerContext& c) {
    if (model::runs_to_completion(*alloc_->job, *group_)) {
        const std::string why = "the node has not reached the servers for stop_on_client_after";
        fail_because(why);
        fail_running(c, events::said("Disconnected", why), why);
    }
    stop(c);
}

void AllocRunner::end_lease(RunnerContext& c) {
    has_lease_ended_ = true;
    for (const auto& runner : tasks_) {
        if (role_of(runner->task()) != Role::Poststop) {
            runner->kill_at_once(c);
        }
    }
    stop(c);
}

void AllocRunner::stop_in_order(RunnerContext& c) {
    if (handover_.stage == Handover::Stage::Moving) {
        // Its final status has to say whether it has the disk. Renaming directories is quick.
        return;
    }
    if (stop_stage_ == StopStage::None) {
        if (!terminal()) {
            const std::string& why = alloc_->desired_description;
            c.out.log.push_back(fmt::format(
                "allocation {}: stopping{}", alloc_->id, why.empty() ? "" : " (" + why + ")"
            ));
        }
        const bool offered = c.services.has_any(alloc_->id);
        services_.deregister_all(c, alloc_->id);
        stop_stage_ = StopStage::Deregistering;
        stop_due_ = c.now.instant + (offered ? kDeregisterWithin : Duration{});
    }
    // Deregister services first, so that no traffic is sent to stopped tasks.
    if (stop_stage_ == StopStage::Deregistering &&
        (c.services.settled(alloc_->id) || c.now.instant >= stop_due_)) {
        stop_stage_ = StopStage::Delay;
        const bool any_runs =
            std::ranges::any_of(tasks_, [](const auto& r) { return r->running(); });
        const bool delay = any_runs && !no_shutdown_delay();
        stop_due_ = c.now.instant + (delay ? overlay::shutdown_delay(*group_, c.node) : Duration{});
    }
    if (stop_stage_ == StopStage::Delay && (c.now.instant >= stop_due_ || no_shutdown_delay())) {
        // A node that stops an allocation on its own, as when it shuts down, cannot wait.
        const bool may_drain =
            !no_shutdown_delay() && alloc_->desired_status != model::AllocDesiredStatus::Run &&
            std::ranges::any_of(tasks_, [](const auto& r) { return r->running(); });
        if (may_drain && services_.drain(c, alloc_->id)) {
            stop_due_ = services_.drain_deadline();
            return;
        }
        stop_stage_ = StopStage::Killing;
        stop_due_ = Instant::max();
    }
    if (stop_stage_ != StopStage::Killing) {
        return;
    }
    // Stop the leader first, while the others still serve it, then the main tasks, then the
    // sidecars.
    for (const auto& runner : tasks_) {
        if (runner->task().leader && !runner->dead()) {
            runner->kill(c, std::nullopt, no_shutdown_delay());
            return;
        }
    }
    kill_roles(c, {Role::Prestart, Role::Main, Role::Poststart}, nullptr, "");
    const auto dead = [](const TaskRunner& runner) { return runner.dead(); };
    if (every(Role::Main, dead) && every(Role::Prestart, dead) && every(Role::Poststart, dead)) {
        kill_roles(c, {Role::PrestartSidecar, Role::PoststartSidecar}, nullptr, "");
    }
}

}  // namespace nl::client
