#include "sched/reconcile/gang.h"

#include "model/runs/gang.h"
#include "sched/reconcile/reschedule.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace nl::sched {
namespace {

constexpr std::string_view kStoppedWithGang = "alloc is stopped because its gang lost a member";

class GangReconciler {
public:
    explicit GangReconciler(const ReconcileInput& input) : in_(input), job_(*input.job) {
        for (const ExistingAlloc& alloc : in_.allocs) {
            const ExistingAlloc*& known = newest_[{alloc.group, alloc.name_index}];
            if (known == nullptr || known->create_index < alloc.create_index) {
                known = &alloc;
            }
            if (is_current(alloc)) {
                attempt_ = std::max(attempt_, alloc.create_index);
            }
            if (is_lost(alloc)) {
                interrupted_.insert(alloc.create_index);
            }
        }
        for (const ExistingAlloc& alloc : in_.allocs) {
            if (is_member(alloc)) {
                members_.push_back(&alloc);
            }
        }
        for (const model::TaskGroup& group : job_.task_groups) {
            out_.groups[group.name].group = &group;
            size_ += group.count;
        }
    }

    Changes run() {
        const bool has_leader_finished = is_leader_done();
        const bool is_intact = !has_leader_finished && std::ssize(members_) == size_ &&
                               std::ranges::all_of(members_, is_in_order);
        for (const ExistingAlloc& alloc : in_.allocs) {
            if (is_intact && is_member(alloc)) {
                ++counts_of(alloc).ignore;
            } else {
                stop(alloc, has_leader_finished ? model::kStoppedByGangLeader : kStoppedWithGang);
            }
        }
        if (is_intact || has_leader_finished ||
            std::ranges::any_of(members_, &ExistingAlloc::no_replacement)) {
            return std::move(out_);
        }
        // Peers fail as soon as a connection breaks, long before its node is known to be lost. The
        // job has not ended while a member may still turn out to be lost, and is evaluated then.
        const ExistingAlloc* failed = interrupted_.contains(attempt_) ? nullptr : first_failure();
        if (failed == nullptr) {
            place_all(used_attempts());
        } else if (const auto tracker = next_attempt(*failed)) {
            place_all(*tracker);
        }
        return std::move(out_);
    }

private:
    using Status = model::AllocClientStatus;

    static bool is_wanted(const ExistingAlloc& alloc) {
        return alloc.desired == model::AllocDesiredStatus::Run;
    }
    static bool is_unreachable(const ExistingAlloc& alloc) {
        return alloc.node == NodeCondition::Down || alloc.node == NodeCondition::Disconnected;
    }
    static bool is_lost(const ExistingAlloc& alloc) {
        return alloc.client == Status::Lost ||
               (!model::is_terminal(alloc.client) && is_unreachable(alloc));
    }
    static bool is_in_order(const ExistingAlloc* alloc) {
        if (model::is_terminal(alloc->client)) {
            return is_wanted(*alloc) && alloc->client == Status::Complete;
        }
        return is_wanted(*alloc) && !is_unreachable(*alloc) && !alloc->migrate &&
               !alloc->may_reschedule && !alloc->no_replacement;
    }
    bool is_current(const ExistingAlloc& alloc) const {
        return alloc.job->version == job_.version && alloc.job->create_index == job_.create_index;
    }
    bool is_member(const ExistingAlloc& alloc) const {
        return is_current(alloc) && alloc.create_index == attempt_;
    }
    model::DesiredUpdates& counts_of(const ExistingAlloc& alloc) {
        return out_.groups[std::string(alloc.group)].counts;
    }

    /// Returns true if the gang has members with a leader task, and all of those have succeeded.
    bool is_leader_done() const {
        std::int64_t leaders = 0;
        std::int64_t done = 0;
        for (const model::TaskGroup& group : job_.task_groups) {
            if (!std::ranges::any_of(group.tasks, &model::Task::leader)) {
                continue;
            }
            leaders += group.count;
            done += std::ranges::count_if(members_, [&](const ExistingAlloc* alloc) {
                return alloc->group == group.name && is_wanted(*alloc) &&
                       alloc->client == Status::Complete;
            });
        }
        return leaders > 0 && done == leaders;
    }

    /// Returns the attempts so far, without those that lost a node.
    model::RescheduleTracker used_attempts() const {
        model::RescheduleTracker out;
        if (!members_.empty() && members_.front()->tracker != nullptr) {
            out.events = members_.front()->tracker->events;
        }
        std::erase_if(out.events, [&](const model::RescheduleEvent& event) {
            const auto failed =
                std::ranges::find(in_.allocs, event.prev_alloc_id, &ExistingAlloc::id);
            return failed != in_.allocs.end() && interrupted_.contains(failed->create_index);
        });
        return out;
    }

    void stop(const ExistingAlloc& alloc, std::string_view why_member_stops) {
        if (model::is_terminal(alloc.client) || (!is_wanted(alloc) && !is_unreachable(alloc))) {
            return;
        }
        StopRequest request{.alloc = &alloc, .description = kStoppedByUpdate};
        if (is_unreachable(alloc)) {
            request.description = kStoppedLost;
            request.client_status = Status::Lost;
        } else if (is_member(alloc)) {
            request.description = why_member_stops;
        }
        out_.stops.push_back(request);
        ++counts_of(alloc).stop;
    }

    /// Returns the member that failed first. Its peers often fail right after it.
    const ExistingAlloc* first_failure() const {
        const ExistingAlloc* out = nullptr;
        for (const ExistingAlloc* alloc : members_) {
            if (alloc->client == Status::Failed && is_wanted(*alloc) &&
                (out == nullptr || alloc->ended_at < out->ended_at)) {
                out = alloc;
            }
        }
        return out;
    }

    /// Returns the next attempt's tracker if the reschedule policy allows that attempt. It is
    /// placed at once, so that the gang keeps its capacity. Its members wait until the time of the
    /// tracker's last event (server/nodes/predecessors.h).
    std::optional<model::RescheduleTracker> next_attempt(const ExistingAlloc& failed) {
        const model::TaskGroup* group = out_.groups[std::string(failed.group)].group;
        const model::ReschedulePolicy policy = group != nullptr && group->reschedule_policy
                                                   ? *group->reschedule_policy
                                                   : model::ReschedulePolicy{};
        const model::RescheduleTracker used = used_attempts();
        const auto at = failed.reschedule ? std::optional(in_.now)
                                          : next_reschedule_time(policy, &used, failed.ended_at);
        if (!at) {
            return std::nullopt;
        }
        failed_ = &failed;
        return extended_tracker(
            policy,
            &used,
            {.reschedule_time = std::max(*at, in_.now).unix_ns,
             .prev_alloc_id = failed.id,
             .prev_node_id = failed.node_id,
             .delay = next_reschedule_delay(policy, &used, failed.ended_at)}
        );
    }

    /// Every member carries the tracker, so that the policy counts the attempts of the whole gang.
    void place_all(const model::RescheduleTracker& tracker) {
        for (const model::TaskGroup& group : job_.task_groups) {
            GroupChanges& changes = out_.groups[group.name];
            for (std::uint32_t index = 0; index < group.count; ++index) {
                PlaceRequest request{.group = group.name, .name_index = index, .job = &job_};
                if (!tracker.events.empty()) {
                    request.tracker = tracker;
                }
                const auto previous = newest_.find({group.name, index});
                if (previous != newest_.end() && (is_member(*previous->second) ||
                                                  !model::is_terminal(previous->second->client))) {
                    replace(*previous->second, request);
                }
                changes.place.push_back(std::move(request));
                ++changes.counts.place;
            }
        }
    }

    void replace(const ExistingAlloc& previous, PlaceRequest& request) const {
        request.previous = &previous;
        request.is_reschedule = &previous == failed_;
        // A member that had finished must no longer count for the job's outcome.
        if (is_wanted(previous) && model::is_terminal(previous.client)) {
            request.stop_previous = StopRequest{
                .alloc = &previous,
                .description = request.is_reschedule ? kStoppedRescheduled : kStoppedWithGang,
                .rescheduled = request.is_reschedule
            };
        }
    }

    const ReconcileInput& in_;
    const model::Job& job_;
    Changes out_;
    std::int64_t size_{0};
    /// The create index of the latest attempt of the job's version.
    Index attempt_;
    std::vector<const ExistingAlloc*> members_;
    /// The create indexes of the attempts that lost a member with its node.
    std::set<Index> interrupted_;
    /// The newest allocation of each group and name index.
    std::map<std::pair<std::string_view, std::uint32_t>, const ExistingAlloc*> newest_;
    /// The member whose failure the next attempt is for.
    const ExistingAlloc* failed_{nullptr};
};

}  // namespace

Changes reconcile_gang(const ReconcileInput& input) {
    return GangReconciler(input).run();
}

}  // namespace nl::sched
