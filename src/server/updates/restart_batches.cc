// Chooses a restart's next batch, and ends the restart. An instance that does not serve can always
// be restarted. Three rules protect those that do:
//
// 1. None stops while a restart, this one or an earlier one, has left another instance of its group
//    or its service broken. Whatever broke that instance would break them too.
// 2. The last one of a group stops only once another serves.
// 3. A rolling restart keeps to the group's disruption limit.
#include "model/runs/steps.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "sched/reconcile/serving.h"
#include "server/updates/restart_round.h"
#include "state/queries/instances.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace nl::server {
namespace {

using model::RestartStage;
using state::AllocView;

/// The command that would resume the restart may have been killed.
constexpr Duration kRestartPausedMax = hours(24);

bool holds_up_next_batch(const model::RestartStep& step) {
    return step.stage == RestartStage::Stopping ||
           (step.stage == RestartStage::Started && step.was_serving);
}

std::int64_t last_batch_of(const model::RestartRecord& record) {
    return record.steps.empty() ? 0 : record.steps.back().batch;
}

}  // namespace

struct RestartRound::Instance {
    AllocView alloc;
    bool needs_step{};
    bool is_unreachable{};
    bool serves{};
    /// It served until a restart, and has not stayed healthy since.
    bool is_unproven{};
    /// It holds up the others, by the first rule.
    bool is_suspect{};
    bool is_leaving{};
    /// It counts toward the disruption limit.
    bool is_available{};
    Health health{};

    /// Broken instances cost no capacity, and show whether a restart helps. Those that an earlier
    /// restart has touched show it best.
    auto rank() const { return std::tuple(is_unreachable, serves, !is_unproven, is_available); }
};

struct RestartRound::Group {
    const model::TaskGroup* spec{};
    /// The groups that register one of its services, and itself.
    std::set<std::string> peers{};
    const Instance* worst_suspect{};
    /// These count no canaries, and `proven` none that is leaving.
    std::int64_t instances{};
    std::int64_t proven{};
    std::int64_t pending{};
    std::int64_t available{};
    /// They serve and stay, but their nodes have yet to report them healthy.
    std::int64_t unjudged{};
    std::int64_t left{};
    std::int64_t unavailable_left{};
    /// Its share of the batch that is being chosen.
    std::int64_t taken{};
    bool serves{};
    bool has_open_step{};
    bool may_go_on{};
    bool is_selected{};
};

bool is_selected(const model::Evaluation& restart, const AllocView& alloc) {
    const auto has_task = [&](const std::string& task) {
        return std::ranges::contains(alloc.group().tasks, task, &model::Task::name);
    };
    const std::vector<std::string>& tasks = restart.restart->options.tasks;
    return (!restart.plan_annotations ||
            restart.plan_annotations->desired_tg_updates.contains(alloc.task_group())) &&
           (tasks.empty() || std::ranges::any_of(tasks, has_task));
}

bool needs_step(const model::Evaluation& restart, const model::Job& job, const AllocView& alloc) {
    const bool runs_again = restart.restart->options.method == model::RestartMethod::Reschedule &&
                            !alloc.server_terminal() && alloc.job().version == job.version;
    return is_selected(restart, alloc) && (!alloc.terminal() || runs_again);
}

std::string describe_dead_instances(
    const model::Evaluation& restart, const InstanceHistories& histories
) {
    std::set<std::string> groups;
    for (const AllocView& alloc : histories.current()) {
        if (histories.is_dead(alloc) && is_selected(restart, alloc)) {
            groups.insert(alloc.task_group());
        }
    }
    return groups.empty() ? ""
                          : fmt::format(
                                "An instance of group \"{}\" has failed, and does not run. To "
                                "replace it: nomad-lite job eval -force-reschedule {}",
                                fmt::join(groups, "\" and of \""),
                                restart.job_id
                            );
}

std::vector<RestartRound::Instance> RestartRound::read_instances() {
    std::map<Uuid, const model::RestartStep*> steps;
    for (const model::RestartStep& step : record_.steps) {
        steps[step.alloc_id] = steps[step.successor] = &step;
    }
    std::vector<Instance> out;
    for (const AllocView& alloc : histories_.current()) {
        const model::RestartStep* step = steps.contains(alloc.id()) ? steps[alloc.id()] : nullptr;
        const bool is_due = step == nullptr && alloc.create_index() < restart_.create_index &&
                            needs_step(restart_, in_.job, alloc);
        if (alloc.terminal() && !is_due && !histories_.is_dead(alloc)) {
            continue;
        }
        Instance& one = out.emplace_back(Instance{.alloc = alloc, .needs_step = is_due});
        RestartWatch& watch = watch_of(alloc.id());
        const RestartLimits limits = restart_limits(alloc);
        const RunTimes times = run_times(alloc);
        const bool is_stopping =
            in_.stopping.contains(alloc.id()) || is_stopping_for_restart(alloc, in_.wall);
        // Without checks, only time shows that it works again.
        const bool is_between_crashes = step == nullptr && !has_required_checks(alloc.group()) &&
                                        !times.last_failure.is_zero() &&
                                        in_.wall - times.last_start < limits.min_healthy_time;
        one.is_unreachable = !alloc.terminal() && is_unreachable(alloc);
        one.serves =
            is_serving(in_.snapshot, alloc, in_.wall) && !is_stopping && !is_between_crashes;
        // What has broken it may let it serve for a while after each start.
        const bool is_on_trial = step == nullptr && one.serves &&
                                 in_.wall - times.last_start < limits.min_healthy_time &&
                                 histories_.is_unproven(alloc) && !has_stayed_healthy(alloc, false);
        one.is_unproven = is_stopping || (!one.serves && histories_.is_unproven(alloc));
        one.is_leaving = !alloc.terminal() && sched::is_leaving(in_.snapshot, alloc);
        one.is_available = one.serves && !one.is_leaving && !alloc.canary() &&
                           sched::is_available_alloc(in_.snapshot, alloc, alloc.group(), in_.wall);
        if (step != nullptr && step->stage != RestartStage::Done) {
            one.health = step->stage <= RestartStage::Started ? Health::Pending : Health::Failed;
            one.is_suspect = step->must_serve && step->stage != RestartStage::Ignored;
            one.is_available = false;
            continue;
        }
        watch.since = one.serves && !is_on_trial ? in_.now : watch.since;
        const bool is_down =
            !is_due && !is_stopping &&
            sched::serving_of(in_.snapshot, alloc, in_.wall) == sched::Serving::Down;
        const bool is_given_up = alloc.terminal() || one.is_unreachable || is_down ||
                                 in_.now - watch.since >= limits.deadline;
        one.health = is_given_up                  ? Health::Failed
                     : one.serves && !is_on_trial ? Health::Proven
                                                  : Health::Pending;
        one.is_suspect =
            is_on_trial || (!one.serves && !one.is_unreachable &&
                            (one.is_unproven || (step != nullptr && step->must_serve)));
    }
    std::ranges::stable_sort(out, {}, &Instance::rank);
    return out;
}

Map<RestartRound::Group> RestartRound::read_groups(const std::vector<Instance>& instances) const {
    Map<Group> out;
    Map<std::set<std::string>> by_service;
    for (const Instance& one : instances) {
        Group& group = out[one.alloc.task_group()];
        group.spec = &one.alloc.group();
        group.is_selected = group.is_selected || is_selected(restart_, one.alloc);
        if (one.is_suspect &&
            (group.worst_suspect == nullptr || one.health < group.worst_suspect->health)) {
            group.worst_suspect = &one;
        }
        if (!one.alloc.canary()) {
            const bool is_proven = one.health == Health::Proven && !one.is_leaving;
            ++group.instances;
            group.serves = group.serves || one.health == Health::Proven;
            group.proven += is_proven ? 1 : 0;
            group.pending += !is_proven && one.health != Health::Failed ? 1 : 0;
            group.available += one.is_available ? 1 : 0;
            const bool stays = is_proven && !one.needs_step && one.alloc.healthy().value_or(true);
            group.unjudged += stays && !one.is_available ? 1 : 0;
            group.left += one.needs_step ? 1 : 0;
            group.unavailable_left += one.needs_step && !one.is_available ? 1 : 0;
        }
        for (const model::Service* service : sched::service_blocks_of(one.alloc.group())) {
            by_service[service->name].insert(one.alloc.task_group());
        }
    }
    for (auto& [name, group] : out) {
        group.peers.insert(name);
        for (const model::Service* service : sched::service_blocks_of(*group.spec)) {
            group.peers.insert(by_service[service->name].begin(), by_service[service->name].end());
        }
    }
    for (const model::RestartStep& step : record_.steps) {
        if (const auto group = out.find(step.group); group != out.end()) {
            group->second.has_open_step = group->second.has_open_step || holds_up_next_batch(step);
        }
    }
    return out;
}

RestartRound::Obstacle RestartRound::disruption_limit(const Instance& instance, const Group& group)
    const {
    const auto spec =
        std::ranges::find(in_.job.task_groups, group.spec->name, &model::TaskGroup::name);
    const std::int64_t count = spec == in_.job.task_groups.end() ? 0 : spec->count;
    // One that is not available counts as missing already.
    const std::int64_t missing = std::max<std::int64_t>(
        count - group.available - (instance.is_available ? 0 : group.unavailable_left), 0
    );
    const std::int64_t parallel = sched::migrate_parallel(*group.spec);
    const model::Deployment* deployment =
        in_.snapshot.latest_deployment(in_.job.namespace_, in_.job.id);
    if (missing + group.taken < parallel) {
        return {};
    }
    if (deployment != nullptr && model::is_active(deployment->status)) {
        return {"for the job's deployment to provide its missing instances"};
    }
    if (group.taken > 0 || group.pending > 0 || group.unjudged > 0 ||
        is_scheduling(instance.alloc)) {
        return {fmt::format("for the missing instances of group \"{}\"", group.spec->name)};
    }
    return {
        fmt::format(
            "it cannot go on with the {} left in group \"{}\", because its unavailable instances "
            "({}) reach migrate.max_parallel ({}), and nothing is about to replace them",
            group.left,
            group.spec->name,
            missing,
            parallel
        ),
        true
    };
}

RestartRound::Obstacle RestartRound::obstacle_of(const Instance& instance, const Map<Group>& groups)
    const {
    const AllocView& alloc = instance.alloc;
    const std::string& name = alloc.task_group();
    const Group& group = groups.at(name);
    const std::string id = restart_display_id(alloc.id());
    if (is_rolling() && instance.is_leaving) {
        return {fmt::format("for the replacement of {} to be healthy", alloc.name())};
    }
    if (is_rolling() && instance.is_unreachable && state::runs_once_per_node(in_.job)) {
        return {fmt::format("{} on node {} is unreachable", alloc.name(), alloc.node_name()), true};
    }
    if (!instance.serves || alloc.canary() ||
        model::runs_to_completion(alloc.job(), alloc.group())) {
        return {};
    }
    const Instance* suspect = group.worst_suspect;
    for (const std::string& peer : group.peers) {
        const Instance* other = groups.at(peer).worst_suspect;
        if (other != nullptr && !std::ranges::contains(record_.options.groups, name) &&
            (suspect == nullptr || other->health < suspect->health)) {
            suspect = other;
        }
    }
    if (suspect != nullptr && suspect->health != Health::Failed) {
        return {fmt::format(
            "for allocation \"{}\" to serve after its restart",
            restart_display_id(suspect->alloc.id())
        )};
    }
    if (suspect != nullptr) {
        return {
            fmt::format(
                "Allocation \"{}\" of group \"{}\" does not serve, and its instance did until a "
                "restart. The instances of group \"{}\" that serve were not restarted, because the "
                "same could happen to them.\nTo see why: nomad-lite job status {}\nTo restart {} "
                "anyway: nomad-lite {}",
                restart_display_id(suspect->alloc.id()),
                suspect->alloc.task_group(),
                name,
                in_.job.id,
                group.worst_suspect != nullptr ? "the next one" : "them",
                group.worst_suspect != nullptr
                    ? "alloc restart " + id
                    : fmt::format("job restart -group {} {}", name, in_.job.id)
            ),
            true
        };
    }
    if (is_rolling() && in_.job.type == "service" && !instance.is_unreachable) {
        if (Obstacle limit = disruption_limit(instance, group); !limit.reason.empty()) {
            return limit;
        }
    }
    const bool is_counted = instance.health == Health::Proven && !instance.is_leaving;
    if (group.instances == 1 || instance.is_unreachable ||
        group.proven - group.taken > (is_counted ? 1 : 0)) {
        return {};
    }
    if (group.taken > 0 || group.pending > (is_counted ? 0 : 1)) {
        return {fmt::format(
            "for another instance of group \"{}\" to serve, before the last one that serves is "
            "stopped",
            name
        )};
    }
    return {
        fmt::format(
            "Allocation \"{0}\" was not restarted, because it is the last of group \"{1}\" that "
            "serves.\nTo see why: nomad-lite job status {2}\nTo restart it anyway: nomad-lite "
            "alloc "
            "restart {0}",
            id,
            name,
            in_.job.id
        ),
        true
    };
}

std::vector<const RestartRound::Instance*> RestartRound::next_batch(
    const std::vector<Instance>& instances, Map<Group>& groups, StringMap& refusals
) {
    const model::RestartOptions& options = record_.options;
    const std::int64_t total = restart_total(restart_);
    const std::int64_t size = std::max<std::int64_t>(
        options.is_percentage ? (total * std::min<std::int64_t>(options.batch_size, 100) + 99) / 100
                              : options.batch_size,
        1
    );
    std::int64_t selected = 0;
    for (const auto& [name, group] : groups) {
        selected += group.is_selected ? group.instances : 0;
    }
    // A batch of all instances is an intended outage, for example to clear a stale lock.
    const bool takes_all = options.is_percentage ? options.batch_size >= 100
                                                 : size >= std::max<std::int64_t>(selected, 2);
    const bool is_busy = std::ranges::any_of(record_.steps, holds_up_next_batch);
    for (const Instance& one : instances) {
        if (!one.needs_step) {
            continue;
        }
        const Obstacle obstacle = takes_all ? Obstacle{} : obstacle_of(one, groups);
        if (obstacle.is_final) {
            refusals.try_emplace(one.alloc.task_group(), obstacle.reason);
            continue;
        }
        groups.at(one.alloc.task_group()).may_go_on = true;
        if (!obstacle.reason.empty() && !is_busy) {
            wait_for(obstacle.reason);
        }
    }
    const auto is_blocked = [&](const Instance& one, const std::vector<const Instance*>& batch) {
        const Group& own = groups.at(one.alloc.task_group());
        if (own.taken >= (is_rolling() ? sched::migrate_parallel(*own.spec) : size)) {
            return true;
        }
        if (!options.concurrent_groups) {
            return is_busy || (!batch.empty() &&
                               ((!takes_all && batch.front()->serves != one.serves) ||
                                (is_rolling() ? own.taken == 0 : std::ssize(batch) >= size)));
        }
        const auto has_turn = [&](const std::string& peer) {
            return groups.at(peer).has_open_step ||
                   (peer != own.spec->name && groups.at(peer).taken > 0);
        };
        const auto goes_first = [&](const model::Dependency& dependency) {
            const auto other = groups.find(dependency.name);
            return other != groups.end() &&
                   (other->second.has_open_step || other->second.may_go_on);
        };
        return std::ranges::any_of(own.peers, has_turn) ||
               std::ranges::any_of(own.spec->after, goes_first);
    };
    std::vector<const Instance*> batch;
    for (const Instance& one : instances) {
        if (one.needs_step && !is_blocked(one, batch) &&
            (takes_all || obstacle_of(one, groups).reason.empty())) {
            batch.push_back(&one);
            ++groups.at(one.alloc.task_group()).taken;
        }
    }
    return batch;
}

void RestartRound::begin_batch(const std::vector<const Instance*>& batch) {
    const std::int64_t number = last_batch_of(record_) + 1;
    for (const Instance* one : batch) {
        const AllocView& alloc = one->alloc;
        // An unreachable node may have restarted the task since its last report.
        const WallTime known_until =
            one->is_unreachable ? in_.wall : WallTime{newest_event(alloc).time};
        record_.steps.push_back(
            {.alloc_id = alloc.id(),
             .group = alloc.task_group(),
             .batch = number,
             .was_serving = one->serves,
             .must_serve = one->serves || one->is_suspect,
             .node_time = std::max(run_times(alloc).last_start, known_until)}
        );
        watch_of(alloc.id()) = {.since = in_.now, .knows_requests = true, .active_at = in_.now};
        // A call has to wait until the step is stored, but a request is stored together with it.
        if (record_.options.method != model::RestartMethod::InPlace) {
            request_replacement(alloc);
        }
    }
    memory_.idle_since.reset();
}

void RestartRound::decide() {
    const std::vector<Instance> instances = read_instances();
    Map<Group> groups = read_groups(instances);
    StringMap refusals;
    const std::vector<const Instance*> batch = next_batch(instances, groups, refusals);
    const model::RestartOptions& options = record_.options;
    const bool is_busy = std::ranges::any_of(record_.steps, holds_up_next_batch);
    const bool has_failed = std::ranges::any_of(record_.steps, [&](const model::RestartStep& step) {
        // What becomes of an instance that did not serve says nothing about the others.
        return step.stage == RestartStage::Failed &&
               (step.was_serving || (is_rolling() && !state::runs_once_per_node(in_.job)));
    });
    const bool may_go_on =
        std::ranges::any_of(groups, [](const auto& group) { return group.second.may_go_on; });
    memory_.idle_since = is_busy || (record_.steps.empty() && !batch.empty())
                             ? std::nullopt
                             : std::optional(memory_.idle_since.value_or(in_.now));
    memory_.stuck_since =
        is_busy || may_go_on ? std::nullopt : std::optional(memory_.stuck_since.value_or(in_.now));
    const Duration idle = in_.now - memory_.idle_since.value_or(in_.now);
    const bool is_between_batches = !is_busy && !record_.steps.empty();
    const model::Deployment* deployment =
        in_.snapshot.latest_deployment(in_.job.namespace_, in_.job.id);
    Duration patience;
    for (const Instance& one : instances) {
        const RestartLimits limits = restart_limits(one.alloc);
        patience = std::max(patience, limits.time_to_stop + limits.deadline + kRestartStallGrace);
    }
    const bool is_any_left = may_go_on || !refusals.empty();
    record_.paused = !is_busy && (has_failed ? options.pause_on_error && is_any_left
                                             : options.pause_after_batch && may_go_on &&
                                                   record_.approved_batch < last_batch_of(record_));
    if (record_.paused) {
        waiting_.clear();
        if (idle >= kRestartPausedMax) {
            end({fmt::format("nobody has resumed it within {}", to_string(kRestartPausedMax))});
        }
    } else if (has_failed) {
        // A rolling restart withdraws its other requests when it ends.
        if (!is_busy || is_rolling()) {
            end({});
        }
    } else if (may_go_on && !is_busy && !is_rolling() && deployment != nullptr &&
               model::is_active(deployment->status)) {
        end({fmt::format(
            "Deployment \"{0}\" is \"{1}\"\nWait for its end, or end it with `nomad-lite job "
            "promote "
            "{2}` or `nomad-lite job cancel {2}`.",
            restart_display_id(deployment->id),
            model::to_string(deployment->status),
            in_.job.id
        )});
    } else if (may_go_on && is_between_batches && idle < options.batch_wait) {
        out_.due = std::min(out_.due, in_.now + (options.batch_wait - idle));
    } else if (!batch.empty()) {
        begin_batch(batch);
    } else if (may_go_on && idle - options.batch_wait >= patience) {
        end({fmt::format("it has given up after {}. {}", to_string(patience), waiting_)});
    } else if (!may_go_on && !is_busy) {
        finish(groups, refusals);
    }
    if (restart_.status == model::EvalStatus::Pending) {
        restart_.status_description = waiting_.empty() ? describe_restart(record_) : waiting_;
    }
}

void RestartRound::finish(const Map<Group>& groups, const StringMap& refusals) {
    const bool has_open_step = std::ranges::any_of(record_.steps, [&](const auto& step) {
        return step.stage == RestartStage::Started && (step.must_serve || is_rolling());
    });
    // What refuses may pass, such as a node's lost connection, or a failure without its evaluation.
    bool waits =
        has_open_step ||
        (!refusals.empty() && in_.now - memory_.stuck_since.value_or(in_.now) < kRestartSettles);
    std::vector<std::string> problems;
    for (const auto& [name, reason] : refusals) {
        problems.push_back(reason);
    }
    if (std::string dead = describe_dead_instances(restart_, histories_); !dead.empty()) {
        problems.push_back(std::move(dead));
    }
    const bool is_explained =
        !problems.empty() ||
        std::ranges::any_of(record_.steps, [](const auto& step) { return !step.problem.empty(); });
    for (const auto& [name, group] : groups) {
        if (!group.is_selected || group.serves || is_explained ||
            model::runs_to_completion(in_.job, *group.spec) || group.instances == 0) {
            continue;
        }
        if (group.pending > 0) {
            wait_for(fmt::format("for an instance of group \"{}\" to serve", name));
            waits = true;
        }
        problems.push_back(fmt::format(
            "No instance of group \"{}\" serves. To see why: nomad-lite job status {}",
            name,
            in_.job.id
        ));
    }
    if (!waits) {
        end(std::move(problems));
    }
}

void RestartRound::end(std::vector<std::string> problems) {
    record_.problems = std::move(problems);
    record_.paused = false;
    const auto failed = std::ranges::find_if(record_.steps, [](const model::RestartStep& step) {
        return !step.problem.empty();
    });
    const bool has_failed = failed != record_.steps.end();
    restart_.status = has_failed || !record_.problems.empty() ? model::EvalStatus::Failed
                                                              : model::EvalStatus::Complete;
    restart_.status_description = has_failed ? failed->problem
                                  : !record_.problems.empty()
                                      ? fmt::to_string(fmt::join(record_.problems, "\n"))
                                  : is_rolling() ? "All allocations were replaced"
                                                 : "All allocations were restarted";
}

}  // namespace nl::server
