#include "client/alloc/alloc_runner.h"

#include "base/in_progress.h"
#include "client/alloc/alloc_directory.h"
#include "client/alloc/step_effects.h"
#include "client/environment/step_values.h"
#include "client/environment/task_env.h"
#include "client/lifecycle/task_events.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/task_event_words.h"
#include "model/csi_use.h"
#include "model/job/change_modes.h"
#include "model/job/published_delay.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/time_limit_file.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// When the disk that an allocation takes is first looked at.
constexpr Duration kFirstMeasure = seconds(2);

}  // namespace

AllocRunner::AllocRunner(
    std::shared_ptr<const model::Allocation> alloc, const RestoredAlloc* restored
)
    : alloc_(std::move(alloc)),
      group_(group_of(*alloc_)),
      restored_(restored != nullptr),
      why_ended_(restored != nullptr ? restored->why_ended : ""),
      limits_(restored != nullptr ? restored->began : WallTime{}),
      health_(restored != nullptr && restored->health_reported),
      rollout_(restored) {
    NL_ASSERT(group_ != nullptr);
    rollout_.is_used = std::ranges::any_of(group_->tasks, model::uses_rollout_mode);
    for (const model::Task& task : group_->tasks) {
        const TaskRecord* record = nullptr;
        if (restored != nullptr) {
            const auto at = restored->tasks.find(task.name);
            record = at == restored->tasks.end() ? nullptr : &at->second;
        }
        if (record != nullptr && record->state.state == "running") {
            surviving_attempts_[task.name] = record->attempt;
            unhealthy_checks_ = restored->unhealthy_checks;
        }
        tasks_.push_back(std::make_unique<TaskRunner>(alloc_, *group_, task, record));
    }
    uses_csi_ = model::mounts_csi_volumes(*group_) || model::runs_csi_plugin(*group_);
    ended_before_ = restored_ && terminal();
    if (has_started()) {
        handover_.stage = Handover::Stage::Done;
    }
    network_phase_ = needs_namespace(*group_) ? Network::Wanted : Network::None;
    orphaned_at_ = restored_ ? restored->orphaned_at : WallTime{};
    handover_.disk_generation = restored_ ? restored->disk_generation : 0;
    handover_.has_lost_files = !restored_ && model::has_sticky_disk(*group_) &&
                               alloc_->client_status == model::AllocClientStatus::Running;
}

AllocRunner::Role AllocRunner::role_of(const model::Task& task) {
    if (!task.lifecycle || task.lifecycle->hook.empty()) {
        return Role::Main;
    }
    const bool sidecar = task.lifecycle->sidecar;
    if (task.lifecycle->hook == "prestart") {
        return sidecar ? Role::PrestartSidecar : Role::Prestart;
    }
    if (task.lifecycle->hook == "poststart") {
        return sidecar ? Role::PoststartSidecar : Role::Poststart;
    }
    return Role::Poststop;
}

TaskRunner* AllocRunner::find(const std::string& name) {
    const auto at = std::ranges::find_if(tasks_, [&](const auto& runner) {
        return runner->task().name == name;
    });
    return at == tasks_.end() ? nullptr : at->get();
}

bool AllocRunner::has_task(const std::string& name) const {
    return std::ranges::any_of(tasks_, [&](const auto& runner) {
        return runner->task().name == name;
    });
}

bool AllocRunner::task_started(const std::string& name) const {
    return std::ranges::any_of(tasks_, [&](const auto& runner) {
        return runner->task().name == name && !runner->state().started_at.is_zero();
    });
}

bool AllocRunner::terminal() const {
    return std::ranges::all_of(tasks_, [](const auto& runner) { return runner->dead(); });
}

void AllocRunner::start(RunnerContext& c, bool previous_ran_here) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    begun_ = true;
    stopping_ =
        stopping_ || is_orphan() || alloc_->desired_status != model::AllocDesiredStatus::Run;
    if (restored_) {
        sequence_.predates_boot = c.settings.rebooted && has_started();
        for (const auto& runner : tasks_) {
            runner->recover(c);
        }
        if (why_ended_ == model::kOutOfTime) {
            end_out_of_time(c);
        }
    }
    check_csi_drivers(c);
    if (terminal()) {
        release_directory(c);
    } else {
        const Ticket ticket = c.tickets.issue(alloc_->id);
        directory_ticket_ = ticket;
        c.out.files.push_back({ticket, alloc_directory(*alloc_)});
        follow_previous(c, previous_ran_here);
        measure_due_ = c.now.instant + kFirstMeasure;
    }
    coordinate(c);
}

void AllocRunner::release_directory(RunnerContext& c) {
    released_ = true;
    release_ticket_ = c.tickets.issue(alloc_->id);
    env::ReleaseAllocDir work{alloc_->id};
    if (tasks_.size() == 1 && model::submission_of(*alloc_->job).is_submitted) {
        const TaskRunner& runner = *tasks_.front();
        const bool was_stopped = std::ranges::count(runner.state().events, "Killed", &model::TaskEvent::type) > 0;
        if (!runner.state().failed && !was_stopped && runner.task().volume_mounts.empty()) {
            work.succeeded_task = runner.task().name;
        }
    }
    c.out.files.push_back({*release_ticket_, std::move(work)});
}

void AllocRunner::update(RunnerContext& c, std::shared_ptr<const model::Allocation> alloc) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (is_orphan()) {
        // The servers know it again, and decide when its disk is released.
        orphaned_at_ = {};
        orphan_due_ = Instant::max();
        record_changed_ = true;
    }
    // The servers did not know what became of it while the node was away.
    const bool was_unknown = alloc->client_status == model::AllocClientStatus::Unknown;
    if (was_unknown && !said_reconnected_) {
        for (const auto& runner : tasks_) {
            runner->say(c, events::plain("Reconnected"));
        }
        status_changed_ = true;
    }
    said_reconnected_ = was_unknown;
    // A push without a job tells only what is desired.
    if (!alloc->job) {
        auto merged = std::make_shared<model::Allocation>(*alloc_);
        merged->desired_status = alloc->desired_status;
        merged->desired_description = alloc->desired_description;
        merged->desired_transition = alloc->desired_transition;
        merged->rollout = alloc->rollout;
        merged->modify_index = alloc->modify_index;
        alloc = std::move(merged);
    }
    const model::TaskGroup* group = group_of(*alloc);
    if (group == nullptr || *alloc == *alloc_) {
        return;
    }
    const bool new_deployment = alloc->deployment_id != alloc_->deployment_id;
    // The old job stays alive until every runner looks at the new one.
    const std::shared_ptr<const model::Allocation> before = std::exchange(alloc_, std::move(alloc));
    if (model::runs_as_submitter(*group) && group->max_run_duration != group_->max_run_duration) {
        const env::WriteTaskFile limit{
            .alloc = alloc_->id,
            .task = group->tasks.at(0).name,
            .path = fmt::format("alloc/{}", model::kTimeLimitFile),
            .content = std::to_string(group->max_run_duration.value_or(Duration{}).ms()),
            .user = "",
            .replace = true
        };
        c.out.files.push_back({c.tickets.issue(alloc_->id), limit});
    }
    group_ = group;
    for (const auto& runner : tasks_) {
        for (const model::Task& task : group_->tasks) {
            if (task.name == runner->task().name) {
                runner->update(alloc_, *group_, task);
            }
        }
    }
    // A task that the new version lacks cannot be: that is a destructive change, which makes
    // another allocation.
    record_changed_ = true;
    services_.changed();
    if (new_deployment) {
        const bool was_healthy = health_.healthy().value_or(health_.reported());
        health_.ask_anew();
        // The groups of a workflow wait for each other, so their minimum times would add up.
        const Duration proof = health_rule().min_healthy_time;
        const bool has_kept_running = std::ranges::all_of(tasks_, [&](const auto& runner) {
            return c.now.wall - std::max(runner->state().started_at, runner->state().last_restart) >= proof;
        });
        const bool is_unaffected = *group_of(*before) == *group_ && !is_watched_after_steps(*alloc_->job, *group_);
        if (model::is_workflow(*alloc_->job) && was_healthy && has_kept_running && is_unaffected) {
            health_.count_from(c.now.instant - proof);
        }
    }
    if (!stopping_ && alloc_->desired_status != model::AllocDesiredStatus::Run) {
        note_requested_replacement(c);
        stopping_ = true;
    }
    coordinate(c);
}

void AllocRunner::stop(RunnerContext& c) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    stopping_ = true;
    coordinate(c);
}

void AllocRunner::destroy(RunnerContext& c) {
    destroyed_ = true;
    stop(c);
}

void AllocRunner::fail_because(std::string why) {
    why_ended_ = std::move(why);
    record_changed_ = true;
}

void AllocRunner::fail_all(RunnerContext& c, const std::string& error) {
    fail_because("failed to setup alloc: " + error);
    for (const auto& runner : tasks_) {
        runner->abandon(c, events::setup_failure(why_ended_));
    }
    status_changed_ = true;
}

void AllocRunner::on_files(RunnerContext& c, const env::FileDone& done) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (directory_ticket_ == done.ticket) {
        directory_ticket_.reset();
        directory_ready_ = done.result.has_value();
        if (!done.result) {
            fail_all(c, done.result.error().message);
        } else if (done.data == env::kMadeAllocData && restored_ && has_started() &&
                   model::has_sticky_disk(*group_)) {
            report_replaced_data(
                c, "Starting without the sticky disk's data: the allocation's directory is missing"
            );
        }
    } else if (handover_.transfer == done.ticket) {
        on_disk_transferred(c, done);
    } else if (release_ticket_ == done.ticket) {
        release_ticket_.reset();
    } else if (values_ticket_ == done.ticket) {
        take_values(done);
    } else if (sequence_.ticket == done.ticket) {
        take_sequence_results(c, done);
    } else if (measuring_ticket_ == done.ticket) {
        on_measured(c, done);
    }
    if (const auto news = outputs_.on_files(c, done)) {
        say_of_outputs(c, *news);
    }
    for (const auto& runner : tasks_) {
        runner->on_files(c, done);
    }
    coordinate(c);
}

void AllocRunner::on_check(RunnerContext& c, const CheckDone& done) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (services_.on_drain_probe(done, c.now.instant)) {
        return;
    }
    const auto restart = services_.checks().done(done, c.now.instant, c.now.wall);
    if (const auto found = services_.checks().finding(done, c.now.instant); found && !stopping_) {
        if (TaskRunner* owner = found->task.empty() ? tasks_.front().get() : find(found->task)) {
            owner->on_check(c, *found, done.last_error);
        }
    }
    if (restart && !stopping_) {
        for (const auto& runner : tasks_) {
            if ((restart->task.empty() || runner->task().name == restart->task) &&
                runner->serving()) {
                static_cast<void>(
                    runner->restart(c, restart->reason, TaskRunner::RestartKind::Failure)
                );
            }
        }
    }
    coordinate(c);
}

void AllocRunner::on_script(RunnerContext& c, const ScriptDone& done) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (TaskRunner* runner = find(done.id.task)) {
        runner->on_script(c, done);
        coordinate(c);
    }
}

void AllocRunner::on_vault(RunnerContext& c, const VaultDone& done) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    for (const auto& runner : tasks_) {
        runner->on_vault(c, done);
    }
    coordinate(c);
}

void AllocRunner::on_watch(
    RunnerContext& c, const std::string& task, const protocol::WatchUpdate& update
) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (update.watch == handover_.watch) {
        on_previous(c, update);
        coordinate(c);
    } else if (update.watch == handover_.disk_watch) {
        on_disk_demand(c, update);
    } else if (std::ranges::any_of(service_waits_, [&](auto& wait) {
                   return wait.second.on_watch(update);
               })) {
        coordinate(c);
    } else if (TaskRunner* runner = find(task)) {
        runner->on_watch(c, update);
        coordinate(c);
    }
}

void AllocRunner::fail_running(
    RunnerContext& c, const model::TaskEvent& event, const std::string& reason
) {
    for (const auto& runner : tasks_) {
        if (role_of(runner->task()) != Role::Poststop) {
            runner->kill_as_failed(c, event, reason);
        }
    }
}

TaskEnv AllocRunner::env_of(const RunnerContext& c, const model::Task& task) const {
    const TaskPaths paths = has_own_files(task.driver)
                                ? own_paths()
                                : host_paths(c.settings.alloc_root, alloc_->id, task.name);
    return TaskEnv(
        {*alloc_,
         *alloc_->job,
         *group_,
         task,
         c.node,
         c.settings.region,
         c.settings.parent_cgroup,
         paths,
         network_.get(),
         nullptr,
         c.settings.host_env_of(task.driver)}
    );
}

void AllocRunner::add_instances(std::set<std::string>& to) const {
    for (const auto& runner : tasks_) {
        // The next attempt may be on its way to the driver already.
        to.insert(TaskId{alloc_->id, runner->task().name, runner->attempt()}.str());
        to.insert(TaskId{alloc_->id, runner->task().name, runner->attempt() + 1}.str());
    }
}

void AllocRunner::on_driver(RunnerContext& c, const DriverEvent& event) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (std::holds_alternative<Exited>(event.what) ||
        std::holds_alternative<StartFailed>(event.what)) {
        for (const auto& runner : tasks_) {
            runner->doubt_network();
        }
    }
    if (TaskRunner* runner = find(event.id.task)) {
        runner->on_driver(c, event);
        runner->leave_lost_network(c);
        coordinate(c);
    }
}

void AllocRunner::tick(RunnerContext& c) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    for (const auto& runner : tasks_) {
        runner->tick(c);
    }
    coordinate(c);
}

Instant AllocRunner::deadline() const {
    Instant at = Instant::max();
    for (const auto& runner : tasks_) {
        at = std::min(at, runner->deadline());
    }
    at = std::min({at, handover_.retry_due, handover_.reason_due, orphan_due_, restart_.due});
    at = std::min(
        {at, stop_due_, services_.checks().deadline(), limits_.deadline(), sequence_.read_due}
    );
    if (has_outputs_to_keep() && !has_values_to_read()) {
        at = std::min(at, outputs_.deadline());
    }
    if (terminal() || stopping_) {
        return at;
    }
    at = std::min(at, restart_.proof_due);
    if (may_measure()) {
        at = std::min(at, measure_due_);
    }
    return std::min({at, health_.deadline(health_rule()), rollout_.deadline(rollout_rule())});
}

std::vector<ObservedTask> AllocRunner::seen_tasks() const {
    std::vector<ObservedTask> out;
    const std::vector<model::CheckQueryResult> checks = services_.checks().results();
    for (const auto& runner : tasks_) {
        const model::Task& task = runner->task();
        std::size_t wanted = 0;
        for (const model::Service& service : task.services) {
            wanted += service.checks.size();
        }
        const auto passing = std::ranges::count_if(checks, [&](const auto& check) {
            return check.task == task.name && check.status == "success";
        });
        out.push_back(
            {.task = &task,
             .started = !runner->state().started_at.is_zero(),
             .healthy = runner->succeeded() ||
                        (runner->serving() && static_cast<std::size_t>(passing) >= wanted),
             .dead = runner->dead(),
             .failed = runner->dead() && runner->failed()}
        );
    }
    return out;
}

bool AllocRunner::goes_on_after_failure() const {
    std::vector<ObservedTask> seen;
    for (const auto& runner : tasks_) {
        seen.push_back(
            {.task = &runner->task(),
             .dead = runner->dead(),
             .failed = runner->dead() && runner->failed()}
        );
    }
    return !after_failure(seen).empty();
}

void AllocRunner::begin(RunnerContext& c, Role role) {
    for (const auto& runner : tasks_) {
        const model::Task& task = runner->task();
        if (role_of(task) != role || runner->phase() != TaskRunner::Phase::Waiting) {
            continue;
        }
        if (!task.after.empty()) {
            const bool runs_to_completion = model::runs_to_completion(*alloc_->job, *group_);
            const TaskReadiness turn = task_readiness(task, seen_tasks(), runs_to_completion);
            if (turn == TaskReadiness::Never) {
                runner->kill(
                    c, events::said("Skipped", "The task's dependencies can no longer be satisfied")
                );
            }
            if (turn != TaskReadiness::Now) {
                continue;
            }
        }
        const std::vector<std::string> services = awaited_services(*alloc_->job, *group_, task);
        if (!services.empty()) {
            ServiceWait& wait = service_waits_[task.name];
            if (!wait.holds(c, *alloc_, task.name, services)) {
                if (std::string message = wait.take_message(); !message.empty()) {
                    runner->say(c, events::said("Waiting", std::move(message)));
                }
                continue;
            }
        }
        runner->begin(c);
    }
    for (auto at = service_waits_.begin(); at != service_waits_.end();) {
        const TaskRunner* runner = find(at->first);
        if (runner != nullptr && runner->phase() == TaskRunner::Phase::Waiting) {
            ++at;
        } else {
            at->second.end(c);
            at = service_waits_.erase(at);
        }
    }
}

void AllocRunner::coordinate(RunnerContext& c) {
    coordinate_network(c);
    follow_sequence(c);
    follow_restart(c);
    const bool network_ready = network_phase_ == Network::None || network_phase_ == Network::Ready;
    const auto dead = [](const TaskRunner& runner) { return runner.dead(); };
    const auto up = [](const TaskRunner& runner) {
        return runner.running() || runner.dead() || runner.rests();
    };
    const auto begin = [&](Role role) { this->begin(c, role); };
    const TaskRunner* leader = nullptr;
    const TaskRunner* failed = nullptr;
    for (const auto& runner : tasks_) {
        leader = runner->task().leader ? runner.get() : leader;
        failed = failed == nullptr && runner->dead() && runner->failed() &&
                         role_of(runner->task()) != Role::Poststop
                     ? runner.get()
                     : failed;
    }
    // After a restart of all tasks, none begins while an old instance of another still runs.
    const bool is_starting_over =
        std::ranges::any_of(tasks_, [](const auto& runner) { return runner->is_starting_over(); });
    if (stopping_) {
        stop_in_order(c);
    } else if (failed != nullptr) {
        const model::TaskEvent reason = events::sibling_failed(failed->task().name);
        std::set<std::string> others = after_failure(seen_tasks());
        others.insert(failed->task().name);
        kill_all_but_poststop(c, &reason, others);
        begin(Role::Main);
    } else if (leader != nullptr && leader->dead()) {
        const model::TaskEvent reason = events::leader_dead();
        kill_all_but_poststop(c, &reason, {leader->task().name});
    } else if (every(Role::Main, dead) && every(Role::Poststart, dead)) {
        // Sidecars have nobody left to serve.
        const model::TaskEvent reason = events::main_tasks_dead();
        kill_all_but_poststop(c, &reason, {});
    } else if (directory_ready_ && is_handed_over() && network_ready && has_csi_ready(c) &&
               !is_starting_over) {
        begin(Role::Prestart);
        begin(Role::PrestartSidecar);
        if (every(Role::Prestart, dead) && every(Role::PrestartSidecar, up)) {
            begin(Role::Main);
        }
        if (every(Role::Main, up)) {
            begin(Role::Poststart);
            begin(Role::PoststartSidecar);
        }
    }
    const bool others_dead = std::ranges::all_of(tasks_, [](const auto& runner) {
        return role_of(runner->task()) == Role::Poststop || runner->dead();
    });
    if (others_dead && !is_handed_over()) {
        // Nothing has run that needs cleaning up after, and a predecessor may still be running.
        kill_roles(c, {Role::Poststop}, nullptr, "");
    } else if (others_dead && directory_ready_ && network_ready) {
        begin_poststop(c);
    }
    restart_in_order(c);
    coordinate_handover(c);
    follow_sequence(c);
    read_values(c);
    keep_outputs(c);
    if (settled() && !released_ && directory_ready_) {
        release_directory(c);
    }
    follow_rollout(c);
    sync_services(c);
    watch_restart(c);
    watch_restart_proof(c);
    watch_limits(c);
    coordinate_network(c);
    watch_health(c);
    watch_rollout(c);
}

void AllocRunner::resume_checks(const std::string& owner, std::vector<CheckSpec>& checks) const {
    const bool has_survived = std::ranges::any_of(tasks_, [&](const auto& runner) {
        const auto found = surviving_attempts_.find(runner->task().name);
        return found != surviving_attempts_.end() && found->second == runner->attempt() &&
               (owner.empty() ? role_of(runner->task()) == Role::Main : found->first == owner);
    });
    if (!has_survived) {
        return;
    }
    for (CheckSpec& check : checks) {
        check.initial_status =
            std::ranges::count(unhealthy_checks_, check.id) == 0 ? "passing" : "";
    }
}

void AllocRunner::sync_services(RunnerContext& c) {
    if (c.settings.rebooted || stopping_) {
        surviving_attempts_.clear();
    }
    // The addresses of the services are unknown until the network has been found again.
    if (is_resuming() && (network_phase_ == Network::Wanted || network_phase_ == Network::Asked)) {
        return;
    }
    const auto offer = [&](const AllocServices::Owner& owner,
                           const model::Task& task,
                           const DriverNetwork& driver_network,
                           const std::function<TaskEnv()>& env) {
        const auto make = [&] {
            const model::AllocNetworkStatus* network = network_ ? &network_->status
                                                       : alloc_->network_status
                                                           ? &*alloc_->network_status
                                                           : nullptr;
            ServiceInstances made = service_instances(
                {*alloc_,
                 *group_,
                 c.node,
                 network,
                 env(),
                 owner.name,
                 owner.services,
                 driver_network}
            );
            resume_checks(owner.name, made.checks);
            return made;
        };
        for (std::string& problem : services_.sync(c, alloc_->id, owner, make)) {
            if (TaskRunner* runner = find(task.name)) {
                runner->say(c, events::said("Task hook message", std::move(problem)));
            }
        }
    };
    const bool may_offer = !stopping_ && !rollout_.is_deregistered();
    const model::Task& first = group_->tasks.front();
    const bool any_main = std::ranges::any_of(tasks_, [](const auto& runner) {
        return role_of(runner->task()) == Role::Main && runner->serving();
    });
    // Once offered, the group's services stay while a single main task is being restarted.
    const auto is_dead = [](const TaskRunner& runner) { return runner.dead() || runner.rests(); };
    const bool group_wanted = any_main || (services_.offers("") && !every(Role::Main, is_dead));
    // Other jobs' templates follow the registrations. A restart withdraws those of the
    // group only for a shutdown delay that the job sets.
    const bool has_default_delay =
        group_->shutdown_delay == model::kPublishedDelay &&
        std::ranges::any_of(group_->services, [](const auto& one) { return !one.publish.empty(); });
    const bool has_delay = !has_default_delay && group_->shutdown_delay.value_or(Duration{}) > Duration{};
    const bool is_suspended = is_group_restarting();
    // Readers that have another instance to use need this one back only when it runs again.
    const bool has_other_instances = group_->count > 1 || alloc_->job->type == "system";
    const bool is_withdrawn = has_delay && !restart_.scope.skip_delay &&
                              (has_other_instances ? is_suspended : restart_.withholds(""));
    const bool is_offered = (group_wanted || (is_suspended && restart_.had_group_services)) &&
                            may_offer && !is_withdrawn;
    offer({"", group_->services, is_offered, 1, is_suspended}, first, {}, [&] {
        return env_of(c, first);
    });
    for (const auto& runner : tasks_) {
        const model::Task& task = runner->task();
        std::uint64_t& seen = attempts_seen_[task.name];
        if (runner->serving() && seen != runner->attempt()) {
            seen = runner->attempt();
            services_.checks().task_restarted(task.name, c.now.instant);
        }
        const bool wanted = runner->serving() && may_offer && !restart_.withholds(task.name);
        offer(
            {task.name, task.services, wanted, runner->attempt()},
            task,
            runner->driver_network(),
            [&] { return runner->environment(c); }
        );
    }
    services_.follow_checks(c, alloc_->id);
    if (begun_ && !recovers()) {
        surviving_attempts_.clear();
        if (auto ids = services_.checks().unhealthy_ids(); ids != unhealthy_checks_) {
            unhealthy_checks_ = std::move(ids);
            record_changed_ = true;
        }
    }
}

Result<void> AllocRunner::signal(RunnerContext& c, const std::string& task, int number) {
    if (!task.empty()) {
        TaskRunner* runner = find(task);
        if (runner == nullptr) {
            return fail(ErrorCode::NotFound, "Task not found");
        }
        return runner->signal(c, number);
    }
    bool reached = false;
    for (const auto& runner : tasks_) {
        // One that has ended is no reason not to reach the others.
        reached = runner->signal(c, number).has_value() || reached;
    }
    return reached ? Result<void>() : fail(ErrorCode::FailedPrecondition, "Task not running");
}

Result<void> AllocRunner::pause(RunnerContext& c, const std::string& task, std::string_view state) {
    TaskRunner* runner = find(task);
    if (runner == nullptr) {
        return fail(ErrorCode::NotFound, "Task not found");
    }
    return runner->pause(c, state);
}

bool AllocRunner::recovers() const {
    return std::ranges::any_of(tasks_, [](const auto& runner) {
        return runner->phase() == TaskRunner::Phase::Recovering;
    });
}

bool AllocRunner::may_hold_ports() const {
    return std::ranges::any_of(tasks_, &TaskRunner::is_removal_unconfirmed);
}

std::vector<TaskId> AllocRunner::running_tasks() const {
    std::vector<TaskId> out;
    for (const auto& runner : tasks_) {
        if (runner->has_instance()) {
            out.push_back({alloc_->id, runner->task().name, runner->record().attempt});
        }
    }
    return out;
}

bool AllocRunner::flush(RunnerContext& c) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    std::vector<StateWrite> writes;
    if (std::exchange(record_changed_, false)) {
        writes.push_back(save_alloc(
            {*alloc_,
             health_.reported(),
             limits_.began(),
             why_ended_,
             rollout_.report(),
             rollout_.to_restart,
             unhealthy_checks_,
             orphaned_at_,
             handover_.disk_generation}
        ));
    }
    for (const auto& runner : tasks_) {
        if (runner->take_changed()) {
            writes.push_back(save_task(alloc_->id, runner->task().name, runner->record()));
            status_changed_ = true;
        }
    }
    // After a power failure, the node must still know that the allocation has started or ended.
    // Otherwise its successor would not get its data, or it would start again beside the successor.
    if (!writes.empty() && model::has_instance_data(*alloc_->job, *group_) &&
        (has_started() || stopping_ || terminal())) {
        writes.back().durability = env::Durability::Power;
    }
    for (StateWrite& write : writes) {
        c.out.state.push_back(std::move(write));
    }
    // One batch of reports is on its way at a time, each a write to the servers' log. What a
    // moment's work on local files will complete is told then, and holds up nothing that others
    // wait for: the next steps of a workflow for the end of this one.
    if (directory_ticket_ || (values_ticket_ && has_values_to_read()) ||
        (sequence_.ticket && terminal())) {
        return false;
    }
    return std::exchange(status_changed_, false);
}

}  // namespace nl::client
