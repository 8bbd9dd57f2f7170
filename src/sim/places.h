#pragma once
// Checks a group's availability by slot (name index). A slot is filled while one of its instances
// is actually serving, regardless of what the servers know. Under every fault:
//     - at most max_parallel slots are empty, not counting those whose instance was lost with
//       its node and has not been healthy since;
//     - no healthy instance is stopped while that many others are known to be missing;
//     - no instance of unknown health that may be serving is stopped while that many others are
//       not running.
// Private to sim.

#include "base/uuid.h"
#include "model/allocation/rollout.h"
#include "sched/reconcile/reconcile.h"
#include "state/snapshot.h"

#include <fmt/format.h>

#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace nl::sim {

class Places {
public:
    /// Allocations that really serve.
    using Serving = std::set<Uuid>;

    Places(std::string job, std::int64_t count) : job_(std::move(job)), count_(count) {}

    /// Records that a serving instance was lost because its node failed.
    void went_with_node(const state::Snapshot& snapshot, const Uuid& id) {
        if (const auto alloc = snapshot.alloc(id)) {
            taken_along_.insert(alloc->name_index());
            unreported_[id] = alloc->modify_index();
        }
    }

    /// Returns a violation in this state, or "".
    std::string check(
        const state::Snapshot& snapshot, const Serving& serving, std::int64_t parallel
    ) {
        note_given_up(snapshot);
        const std::set<std::uint32_t> untold = unreported_slots(snapshot);
        std::set<std::uint32_t> filled;
        std::set<std::uint32_t> stay;
        for (const Uuid& id : serving) {
            const state::AllocView alloc = *snapshot.alloc(id);
            const std::uint32_t place = alloc.name_index();
            filled.insert(place);
            if (is_leaving(alloc)) {
                continue;
            }
            stay.insert(place);
            // Two instances may serve one slot, and the wrong one may stop before the servers know.
            if (is_counted_on(alloc) && !given_up_.contains(id) && !untold.contains(place)) {
                taken_along_.erase(place);
            }
        }
        std::int64_t empty = 0;
        for (std::uint32_t place = 0; place < count_; ++place) {
            empty += filled.contains(place) || taken_along_.contains(place) ? 0 : 1;
        }
        if (empty > parallel) {
            return fmt::format(
                "{} of {} serve and {} went with their nodes, with max_parallel {}",
                filled.size(),
                count_,
                taken_along_.size(),
                parallel
            );
        }
        std::set<std::uint32_t> counted_on = stay;
        counted_on.insert(untold.begin(), untold.end());
        std::set<std::uint32_t> running;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", job_)) {
            if (runs(alloc) && !is_leaving(alloc)) {
                running.insert(alloc.name_index());
                if (is_counted_on(alloc)) {
                    // It may have failed without the servers knowing yet.
                    counted_on.insert(alloc.name_index());
                }
            }
        }
        std::string wrong;
        std::set<Uuid> leaving;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", job_)) {
            if (!runs(alloc)) {
                last_seen_down_[alloc.id()] = snapshot.index();
            }
            if (is_leaving(alloc) && !serving.contains(alloc.id())) {
                // It was sent away while it did not serve, and may start before it leaves.
                leaving.insert(alloc.id());
            }
            const auto down = last_seen_down_.find(alloc.id());
            if (is_told_to_leave(alloc) && down != last_seen_down_.end() &&
                snapshot.index() - down->second <= kEntriesInFlight) {
                // It may start while the stop is in the log, or before its node receives that.
                leaving_.insert(alloc.id());
                leaving.insert(alloc.id());
            }
        }
        for (const Uuid& id : serving) {
            const state::AllocView alloc = *snapshot.alloc(id);
            if (!is_leaving(alloc)) {
                continue;
            }
            leaving.insert(id);
            const std::int64_t missing =
                count_ - std::ssize(is_counted_on(alloc) ? counted_on : running);
            if (!leaving_.contains(id) && !given_up_.contains(id) && missing > parallel &&
                !stay.contains(alloc.name_index())) {
                wrong = fmt::format(
                    "{} serves and is sent away, {} are missing then, with max_parallel {}",
                    id,
                    missing,
                    parallel
                );
            }
        }
        leaving_ = std::move(leaving);
        return wrong;
    }

private:
    /// How many log entries may commit between a decision and its own entry.
    static constexpr std::uint64_t kEntriesInFlight = 4;

    /// Records lost allocations. They are replaced, and stop when their nodes return.
    void note_given_up(const state::Snapshot& snapshot) {
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", job_)) {
            // The status says otherwise if the node has returned before the plan was applied.
            if (alloc.desired_description() == sched::kStoppedLost &&
                given_up_.insert(alloc.id()).second) {
                taken_along_.insert(alloc.name_index());
            }
        }
    }

    static bool runs(const state::AllocView& alloc) {
        return alloc.client_status() == model::AllocClientStatus::Running;
    }

    /// Returns true if the allocation must stop serving, permanently or to apply changed files. One
    /// that is known to be down is exempt, however many others are missing.
    static bool is_told_to_leave(const state::AllocView& alloc) {
        const auto& rollout = alloc.details().rollout;
        const bool takes = rollout && model::has_turn(*rollout) && !model::has_failed(*rollout);
        return takes || alloc.server_terminal();
    }

    static bool is_leaving(const state::AllocView& alloc) {
        return runs(alloc) && is_told_to_leave(alloc);
    }

    /// The servers know that it runs and has been found healthy.
    static bool is_counted_on(const state::AllocView& alloc) {
        const auto& rollout = alloc.details().rollout;
        return runs(alloc) && (rollout ? rollout->healthy : alloc.healthy()).value_or(false);
    }

    /// Returns the slots whose instance was lost with its node, unknown to the servers.
    std::set<std::uint32_t> unreported_slots(const state::Snapshot& snapshot) const {
        std::set<std::uint32_t> out;
        for (const auto& [id, index] : unreported_) {
            const auto alloc = snapshot.alloc(id);
            if (alloc && alloc->modify_index() == index &&
                alloc->client_status() == model::AllocClientStatus::Running) {
                out.insert(alloc->name_index());
            }
        }
        return out;
    }

    std::string job_;
    std::int64_t count_;
    /// Slots whose last instance was lost with its node.
    std::set<std::uint32_t> taken_along_;
    std::set<Uuid> given_up_;
    /// Instances that were lost with their nodes, and their last modify index before that.
    std::map<Uuid, Index> unreported_;
    std::set<Uuid> leaving_;
    std::map<Uuid, Index> last_seen_down_;
};

}  // namespace nl::sim
