#include "server/updates/drainer.h"

#include "model/csi_use.h"
#include "sched/placements.h"
#include "sched/reconcile/group_capacity.h"
#include "server/backups/backup_jobs.h"
#include "server/nodes/node_evals.h"
#include "server/updates/drain_waits.h"
#include "server/updates/replacements.h"
#include "state/commands/alloc.h"
#include "state/commands/node.h"
#include "state/queries/sticky_disks.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>

namespace nl::server {
namespace {

using GroupKey = std::tuple<std::string, std::string, std::string>;

/// How long CSI plugins outlast a drain's deadline for the volumes that they have to let go of.
constexpr Duration kPluginsOutlast = minutes(1);
/// The pause before an allocation gets another successor, after one has failed.
constexpr Duration kSuccessorRetriedAfter = seconds(30);

bool is_system(const model::Job& job) {
    return job.type == "system" || job.type == "sysbatch";
}

Duration time_to_drain(const model::TaskGroup& group) {
    constexpr Duration kMargin = seconds(10);
    Duration out = kMargin + group.shutdown_delay.value_or(Duration{});
    for (const model::Task& task : group.tasks) {
        out = out + task.shutdown_delay + task.kill_timeout;
    }
    return out;
}

bool asked_to_migrate(const state::AllocView& alloc) {
    return alloc.details().desired_transition.migrate.value_or(false);
}

/// Asked to go even if there is nowhere to go to.
bool asked_to_go(const state::AllocView& alloc) {
    const model::DesiredTransition& wish = alloc.details().desired_transition;
    return wish.migrate.value_or(false) && wish.force_reschedule.value_or(false);
}

/// Returns true for batch work that only its poststop tasks remain of. A stop would not end those,
/// and would only make the finished work count as interrupted.
bool is_cleaning_up(const state::AllocView& alloc) {
    const auto states = alloc.task_states();
    return alloc.job().type == "batch" &&
           std::ranges::any_of(alloc.group().tasks, [&](const model::Task& task) {
               const auto state = states.find(task.name);
               return task.lifecycle && task.lifecycle->hook == "poststop" &&
                      state != states.end() && !state->second.started_at.is_zero();
           });
}

/// Returns true for a successor that has yet to take over. A move would stop it at once, and a full
/// cluster would then have to stop its predecessor too.
bool is_on_trial(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    return std::ranges::any_of(
        snapshot.allocs_of_job(alloc.namespace_(), alloc.job_id()),
        [&](const state::AllocView& old) {
            const model::AllocReplacement* record = old.details().replacement.get();
            return record != nullptr && record->pending && record->successor == alloc.id() &&
                   !old.terminal();
        }
    );
}

bool is_forced(const model::DrainStrategy& strategy, WallTime wall) {
    return strategy.deadline.ns < 0 ||
           (!strategy.force_deadline.is_zero() && strategy.force_deadline <= wall);
}

bool is_past_waiting(const model::DrainStrategy& strategy, WallTime wall) {
    const WallTime deadline =
        strategy.deadline.ns < 0 ? strategy.started_at : strategy.force_deadline;
    return is_forced(strategy, wall) && deadline + kPluginsOutlast <= wall;
}

/// Whether an allocation that has ended on the node still has a claim.
bool releases_volumes(const state::Snapshot& snapshot, const Uuid& node) {
    for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
        for (const model::CSIClaim& claim : volume.kept.claims) {
            const auto alloc =
                claim.node_id == node ? snapshot.alloc(claim.alloc_id) : std::nullopt;
            if (alloc && alloc->terminal()) {
                return true;
            }
        }
    }
    return false;
}

/// Returns the instances of services whose sticky disk is still on the node.
std::vector<std::string> remaining_disks(const state::Snapshot& snapshot, const Uuid& node) {
    std::vector<std::string> out;
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        const state::StickyDisk* disk = state::disk_owned_by(snapshot, alloc.id());
        if (disk != nullptr && !disk->is_canary && alloc.job().type == "service" &&
            state::is_disk_wanted(snapshot, *disk)) {
            out.push_back(alloc.name());
        }
    }
    std::ranges::sort(out);
    return out;
}

state::commands::NodeDrain drain_complete(
    const state::Snapshot& snapshot, const model::Node& node, WallTime wall
) {
    state::commands::NodeDrain done;
    done.node_id = node.id;
    done.complete = true;
    done.event =
        model::NodeEvent{.message = "Node drain complete", .subsystem = "Drain", .timestamp = wall};
    if (is_forced(*node.drain_strategy, wall) && node.drain_strategy->deadline.ns > 0) {
        done.event->details.emplace("deadline_reached", "true");
    }
    if (const auto disks = remaining_disks(snapshot, node.id); !disks.empty()) {
        done.event->details.emplace("sticky_disks", fmt::to_string(fmt::join(disks, ", ")));
    }
    return done;
}

state::commands::NodeDrain planned_drain_begins(const model::Node& node, WallTime wall) {
    state::commands::NodeDrain out{.node_id = node.id, .strategy = node.planned_drain};
    out.event = model::NodeEvent{
        .message = "Node drain strategy set as planned", .subsystem = "Drain", .timestamp = wall
    };
    return out;
}

/// One look at all draining nodes: they share what each group can spare.
class DrainRound {
public:
    DrainRound(
        const DrainOptions& options,
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        WallTime wall,
        Rng& rng
    )
        : options_(options),
          snapshot_(snapshot),
          disruptions_(disruptions),
          wall_(wall),
          rng_(rng) {}

    /// Moves what may go now, then stops what cannot move, then system jobs, CSI plugins last. True
    /// if nothing is left to wait for.
    bool drain(const model::Node& node) {
        const bool forced = is_forced(*node.drain_strategy, wall_);
        std::vector<state::AllocView> system;
        std::vector<state::AllocView> plugins;
        std::vector<state::AllocView> ordinary;
        bool mounts = false;
        bool is_needed = false;
        for (const state::AllocView alloc : snapshot_.allocs_of_node(node.id)) {
            // Once the drain is complete, the operator may switch the machine off.
            const bool is_ending = alloc.client_terminal() && !alloc.has_stopped();
            is_needed = is_needed || (!forced && (is_ending || has_disk_to_copy(snapshot_, alloc)));
            if (alloc.client_terminal() ||
                (is_system(alloc.job()) && node.drain_strategy->ignore_system_jobs)) {
                continue;
            }
            const bool has_volumes = model::mounts_csi_volumes(alloc.group());
            mounts = mounts || has_volumes;
            if (model::runs_csi_plugin(alloc.group()) && !has_volumes) {
                plugins.push_back(alloc);
            } else if (is_system(alloc.job())) {
                system.push_back(alloc);
            } else {
                ordinary.push_back(alloc);
            }
        }
        const bool others = !ordinary.empty();
        for (const state::AllocView& alloc : forced ? ordinary : next_to_leave(ordinary, *node.drain_strategy)) {
            move_in_turn(alloc, forced);
        }
        if (!others || forced) {
            for (const state::AllocView& alloc : system) {
                move(alloc, forced);
            }
        }
        if (!plugins.empty() && (!others || forced) &&
            ((!mounts && !releases_volumes(snapshot_, node.id)) ||
             is_past_waiting(*node.drain_strategy, wall_))) {
            for (const state::AllocView& alloc : plugins) {
                move_in_turn(alloc, forced);
            }
        }
        return !others && !is_needed && system.empty() && plugins.empty();
    }

    /// The moves of all nodes; their jobs count as disrupted from now on.
    const state::commands::AllocDesiredTransition& finish() {
        for (const Disruptions::JobKey& job : woken_) {
            disruptions_.begin(job);
        }
        return moves_;
    }

private:
    /// Leaves out the services that cannot move, such as a database with its volume, for as long
    /// as the drain waits for anything else of this node. They still end before the deadline, which
    /// also stops the system jobs, and perhaps the machine.
    std::vector<state::AllocView> next_to_leave(
        const std::vector<state::AllocView>& allocs, const model::DrainStrategy& strategy
    ) {
        std::map<GroupKey, std::vector<state::AllocView>> groups;
        for (const state::AllocView& alloc : allocs) {
            groups[{alloc.namespace_(), alloc.job_id(), alloc.task_group()}].push_back(alloc);
        }
        std::vector<state::AllocView> first;
        for (const auto& [key, members] : groups) {
            const bool is_due = is_forced(strategy, wall_ + time_to_drain(members.front().group()));
            if (groups.size() > 1 && (is_due || !stops_last(members))) {
                first.insert(first.end(), members.begin(), members.end());
            }
        }
        return first.empty() ? allocs : first;
    }

    bool stops_last(const std::vector<state::AllocView>& group) {
        const state::AllocView& alloc = group.front();
        if (const auto order = backup_order(alloc.job())) {
            // An archiver ends only after its database.
            return order->action == model::kArchiveWal;
        }
        const bool is_leaving = std::ranges::any_of(group, [](const state::AllocView& one) {
            return asked_to_migrate(one) || one.server_terminal();
        });
        // The drain also waits for a group whose limit does not let it stop as a whole.
        return alloc.job().type == "service" && !is_leaving &&
               std::ssize(group) <= budget_of(alloc) &&
               !sched::can_run_elsewhere(snapshot_, alloc, wall_);
    }

    /// Returns how many more allocations of this one's group may leave in this round.
    std::int64_t& budget_of(const state::AllocView& alloc) {
        const auto [room, is_new] =
            budget_.try_emplace({alloc.namespace_(), alloc.job_id(), alloc.task_group()}, 0);
        if (is_new && disruptions_.is_settled({alloc.namespace_(), alloc.job_id()})) {
            room->second = sched::capacity_of(snapshot_, alloc, wall_)
                               .room(sched::migrate_parallel(alloc.group()));
        }
        return room->second;
    }

    void move_in_turn(const state::AllocView& alloc, bool forced) {
        if (forced ? !is_cleaning_up(alloc) : is_system(alloc.job())) {
            move(alloc, forced);
        } else if (alloc.job().type == "service") {
            move_if_spare(alloc);
        }
        // Batch work may finish by itself until the deadline.
    }

    void move_if_spare(const state::AllocView& alloc) {
        if (const model::AllocReplacement* failed = failed_replacement(alloc);
            failed != nullptr && failed->failed_at <= wall_ &&
            wall_ < failed->failed_at + kSuccessorRetriedAfter) {
            return;
        }
        std::int64_t& room = budget_of(alloc);
        if (!asked_to_migrate(alloc) && !alloc.server_terminal() && room > 0 &&
            !is_on_trial(snapshot_, alloc)) {
            --room;
            move(alloc, false);
        }
    }

    void move(const state::AllocView& alloc, bool forced) {
        if (moves_.items.size() >= options_.max_per_command ||
            (forced ? asked_to_go(alloc) : asked_to_migrate(alloc)) || alloc.server_terminal()) {
            return;
        }
        moves_.items.push_back(
            forced
                ? state::commands::
                      TransitionItem{.alloc_id = alloc.id(), .transition = {.migrate = true, .force_reschedule = true}}
                : planned_replacement(alloc, model::ReplacementOwner::Drain)
        );
        if (woken_.emplace(alloc.namespace_(), alloc.job_id()).second) {
            const auto job = snapshot_.job(alloc.namespace_(), alloc.job_id());
            moves_.evals.push_back(
                job_evaluation(job == nullptr ? alloc.job() : *job, "node-drain", wall_, rng_)
            );
        }
    }

    const DrainOptions& options_;
    const state::Snapshot& snapshot_;
    Disruptions& disruptions_;
    WallTime wall_;
    Rng& rng_;
    state::commands::AllocDesiredTransition moves_;
    std::map<GroupKey, std::int64_t> budget_;
    std::set<Disruptions::JobKey> woken_;
};

}  // namespace

void Drainer::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const model::Node& node : snapshot.nodes()) {
        changed(node.id, snapshot, now);
    }
}

void Drainer::changed(const Uuid& node, const state::Snapshot& snapshot, Instant now) {
    const model::Node* known = snapshot.node(node);
    if (known == nullptr || (!known->drain_strategy && !known->planned_drain)) {
        nodes_.erase(node);
        return;
    }
    nodes_.insert(node);
    due_ = now;
}

void Drainer::nudge(Instant now) {
    if (!nodes_.empty()) {
        due_ = std::min(due_, now);
    }
}

std::vector<state::Command> Drainer::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (nodes_.empty() || now < due_) {
        return commands;
    }
    due_ = now + options_.interval;
    DrainRound round(options_, snapshot, disruptions, wall, rng);
    const bool reports_waits = now >= waits_due_;
    state::commands::NodeEventsAdd waits;
    for (const Uuid& id : nodes_) {
        const model::Node* node = snapshot.node(id);
        if (node != nullptr && node->planned_drain && node->planned_drain->started_at <= wall) {
            commands.push_back(state::make_command(planned_drain_begins(*node, wall), wall, rng.next()));
            continue;
        }
        if (node == nullptr || !node->drain_strategy) {
            continue;
        }
        if (round.drain(*node)) {
            commands.push_back(state::make_command(drain_complete(snapshot, *node, wall), wall, rng.next()));
        } else if (reports_waits && !is_forced(*node->drain_strategy, wall)) {
            if (auto event = new_drain_wait_event(snapshot, *node, wall)) {
                waits.events.push_back({id, std::move(*event)});
            }
        }
    }
    if (!waits.events.empty()) {
        commands.push_back(state::make_command(waits, wall, rng.next()));
    }
    if (reports_waits) {
        waits_due_ = now + options_.interval;
    }
    const state::commands::AllocDesiredTransition& moves = round.finish();
    if (!moves.items.empty()) {
        commands.push_back(state::make_command(moves, wall, rng.next()));
    }
    return commands;
}

}  // namespace nl::server
