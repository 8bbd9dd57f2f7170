#include "sched/placements.h"

#include "model/allocation/instance_data.h"
#include "sched/turn.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace nl::sched {
namespace {

bool fits_on_emptied_node(
    const Input& in, std::span<const ExistingAlloc> allocs, const PlaceRequest& request
) {
    // Reservations, outages and maintenance pass, so they are no reason to stop an instance.
    const Input lasting{.eval = in.eval, .snapshot = in.snapshot, .now = in.now, .rng = in.rng};
    Rng rng = in.rng;
    Placer emptied(lasting, *request.job, rng, {}, NodeScope::Returning);
    emptied.add_existing(allocs);
    emptied.release(*request.previous);
    return emptied.fits_without_other_jobs(request);
}

/// Returns why the request must wait for other jobs, or null if it may be placed.
const model::AllocMetric* reason_to_wait(const Turn* turn, const PlaceRequest& request) {
    const bool replaces_running =
        request.stop_previous && !model::is_terminal(request.previous->client);
    if (turn == nullptr || replaces_running) {
        return nullptr;
    }
    auto at = turn->behind.find(request.group);
    at = at == turn->behind.end() ? turn->behind.find("") : at;
    return at == turn->behind.end() ? nullptr : &at->second;
}

/// Returns true if all requests are for new allocations that can go to the same nodes, so that the
/// first failure stands for the rest.
bool are_alike(const GroupChanges& changes) {
    const model::TaskGroup* group = changes.group;
    return group != nullptr && group->volumes.empty() && !model::has_sticky_disk(*group) &&
           std::ranges::all_of(changes.place, [&](const PlaceRequest& request) {
               return request.previous == nullptr && request.job == changes.place.front().job;
           });
}

class PlacementPass {
public:
    PlacementPass(
        const Input& in, std::span<const ExistingAlloc> allocs, Placer& placer, Assembly& assembly
    )
        : in_(in), allocs_(allocs), placer_(placer), assembly_(assembly) {}

    void run(const Changes& changes) {
        std::size_t wanted = 0;
        bool are_all_new = true;
        for (const auto& [name, group] : changes.groups) {
            wanted += group.place.size();
            are_all_new = are_all_new && (group.place.empty() || are_alike(group));
        }
        assembly_.expect(wanted);
        std::vector<std::pair<std::string, std::int64_t>> untried;
        for (const auto& [name, group] : changes.groups) {
            for (const ExistingAlloc* alloc : group.in_place) {
                assembly_.update_in_place(*alloc, name, group.in_deployment);
                // Its health is judged again, so a drain cannot count on it meanwhile.
                disrupted_[name] += group.in_deployment && alloc->healthy.value_or(false) ? 1 : 0;
            }
            if (group.unlisted > 0) {
                untried.emplace_back(name, static_cast<std::int64_t>(group.unlisted));
            }
            std::int64_t left = std::ssize(group.place);
            for (const PlaceRequest& request : group.place) {
                --left;
                const bool is_placed = place(request, false);
                if (is_placed && in_.turn != nullptr && in_.turn->is_forecast) {
                    return;
                }
                if (!is_placed && are_all_new) {
                    untried.emplace_back(name, left);
                    break;
                }
            }
        }
        const bool has_exchanged = failed_.size() == wanted && exchange_places();
        // What was replaced after a failure may have left the room that was missing. Otherwise
        // another attempt only finds the reason.
        for (const PlaceRequest& request : failed_) {
            if (!has_exchanged && (has_freed_room_ || !assembly_.has_failed(request.group))) {
                place(request, true);
            } else {
                assembly_.fail(request, placer_);
            }
        }
        for (const auto& [group, count] : untried) {
            if (assembly_.has_failed(group)) {
                assembly_.fail_more(group, count);
            }
        }
    }

private:
    bool place(const PlaceRequest& request, bool is_last_try) {
        if (const model::AllocMetric* reason = reason_to_wait(in_.turn, request)) {
            assembly_.fail(request, *reason);
            return false;
        }
        if (request.starts_first && place_beside(request)) {
            return true;
        }
        if (request.is_spare || exceeds_disruption_limit(request)) {
            // A successor that could start first waits for room. Otherwise the leader evaluates the
            // job again when the limit allows the stop.
            if (request.starts_first) {
                note_failure(request, is_last_try);
            }
            return false;
        }
        if (request.stop_previous) {
            placer_.release(*request.previous);
        }
        if (auto placed = placer_.place(request)) {
            count_stop(request);
            assembly_.place(request, std::move(*placed));
            return true;
        }
        if (!is_last_try && would_block_drain(request)) {
            count_stop(request);
            assembly_.stop(*request.stop_previous);
            PlaceRequest missing = request;
            missing.stop_previous.reset();
            missing.starts_first = false;
            note_failure(missing, false);
            return false;
        }
        // An allocation that was to move to a certain node is not missing, because it stays.
        if (request.only_node.is_nil()) {
            note_failure(request, is_last_try);
        }
        if (request.stop_previous) {
            placer_.take_back(*request.previous);
        }
        return false;
    }

    /// Updates several groups at once if each needs what another one holds, as when two services
    /// exchange their ports. Call it only if nothing has been placed. If it returns true, the
    /// placer does not know of these placements, and so must make no more.
    bool exchange_places() {
        const auto is_update = [](const PlaceRequest& request) {
            return request.stop_previous && request.stop_previous->description == kStoppedForUpdate;
        };
        std::vector<PlaceRequest> updates;
        std::ranges::copy_if(failed_, std::back_inserter(updates), is_update);
        const auto has_other_job = [&](const PlaceRequest& request) {
            return request.job != failed_.front().job;
        };
        if (updates.empty() || updates.front().group == updates.back().group ||
            std::ranges::any_of(failed_, has_other_job)) {
            return false;
        }
        Rng rng = in_.rng;
        Placer trial(in_, *updates.front().job, rng);
        trial.add_existing(allocs_);
        for (const PlaceRequest& request : updates) {
            trial.release(*request.previous);
        }
        std::vector<Placed> places;
        for (const PlaceRequest& request : updates) {
            auto placed = trial.place(request);
            if (!placed) {
                return false;
            }
            places.push_back(std::move(*placed));
        }
        for (std::size_t i = 0; i < updates.size(); ++i) {
            assembly_.place(updates[i], std::move(places[i]));
        }
        std::erase_if(failed_, is_update);
        return true;
    }

    bool place_beside(PlaceRequest request) {
        request.stop_previous.reset();
        auto placed = placer_.place(request);
        if (placed) {
            assembly_.place(request, std::move(*placed));
        }
        return placed.has_value();
    }

    void note_failure(const PlaceRequest& request, bool is_last_try) {
        if (is_last_try) {
            assembly_.fail(request, placer_);
        } else {
            failed_.push_back(request);
        }
    }

    bool exceeds_disruption_limit(const PlaceRequest& request) {
        return request.stop_previous && request.previous->room_to_stop &&
               disrupted_[request.group] >= *request.previous->room_to_stop;
    }

    void count_stop(const PlaceRequest& request) {
        if (!request.stop_previous) {
            return;
        }
        has_freed_room_ = has_freed_room_ || !failed_.empty();
        const ExistingAlloc& previous = *request.previous;
        const bool is_serving = previous.client == model::AllocClientStatus::Running &&
                                previous.healthy.value_or(false);
        if (previous.room_to_stop || (is_serving && !previous.migrate)) {
            ++disrupted_[request.group];
        }
    }

    /// Returns true for a drained allocation that waits in vain, because no other node could run it
    /// even without its other jobs.
    bool would_block_drain(const PlaceRequest& request) const {
        if (!request.stop_previous || !request.previous->migrate ||
            request.previous->move_owner != model::ReplacementOwner::Drain) {
            return false;
        }
        return !fits_on_emptied_node(in_, allocs_, request);
    }

    const Input& in_;
    std::span<const ExistingAlloc> allocs_;
    Placer& placer_;
    Assembly& assembly_;
    /// The requests that found no room at their first attempt.
    std::vector<PlaceRequest> failed_;
    bool has_freed_room_{false};
    /// By group, the available instances that this plan stops.
    std::map<std::string_view, std::int64_t> disrupted_;
};

}  // namespace

void place_changes(
    const Input& in,
    const Changes& changes,
    std::span<const ExistingAlloc> allocs,
    Placer& placer,
    Assembly& assembly
) {
    PlacementPass(in, allocs, placer, assembly).run(changes);
}

bool can_run_elsewhere(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime now
) {
    const auto allocs = existing_allocs(snapshot, alloc.namespace_(), alloc.job_id(), now);
    const auto own = std::ranges::find(allocs, alloc.id(), &ExistingAlloc::id);
    if (own == allocs.end()) {
        return true;
    }
    model::Evaluation eval;
    eval.namespace_ = alloc.namespace_();
    eval.job_id = alloc.job_id();
    const PlaceRequest request{
        .group = own->group, .name_index = own->name_index, .job = &alloc.job(), .previous = &*own
    };
    return fits_on_emptied_node(
        {.eval = eval, .snapshot = snapshot, .now = now, .rng = Rng(0)}, allocs, request
    );
}

void place_gang(const Changes& changes, const Turn* turn, Placer& placer, Assembly& assembly) {
    std::vector<const PlaceRequest*> requests;
    for (const auto& [name, group] : changes.groups) {
        for (const PlaceRequest& request : group.place) {
            requests.push_back(&request);
        }
    }
    std::vector<Placed> members;
    for (const PlaceRequest* request : requests) {
        const model::AllocMetric* waits = reason_to_wait(turn, *request);
        auto placed = waits == nullptr ? placer.place(*request) : std::nullopt;
        if (!placed) {
            const model::AllocMetric reason =
                waits == nullptr ? placer.explain(*request->job, request->group) : *waits;
            for (const PlaceRequest* member : requests) {
                assembly.fail(*member, reason);
            }
            return;
        }
        members.push_back(std::move(*placed));
    }
    for (std::size_t i = 0; i < requests.size(); ++i) {
        assembly.place(*requests[i], std::move(members[i]));
    }
}

}  // namespace nl::sched
