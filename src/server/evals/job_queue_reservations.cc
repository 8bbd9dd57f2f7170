// Reservation and backfill. The best job that does not fit keeps other batch work out of the
// capacity that it will fit in first, unless that work is expected to end in time. Forecasts are
// only made when some job is about to overtake another, so a uniform backlog costs nothing here.
// A forecast counts only on allocations whose end is credible (batch_usage.h), so a job that needs
// the capacity of endless work reserves nothing.

#include "base/check.h"
#include "model/volume_backup.h"
#include "sched/feasible/candidates.h"
#include "sched/pass_cost.h"
#include "server/evals/job_queue.h"
#include "state/queries/quotas.h"

#include <algorithm>

namespace nl::server {
namespace {

/// The most reservations. Each is for another set of nodes or another quota.
constexpr std::size_t kHoldersMax = 8;
/// The most lines of a namespace that are considered for them.
constexpr std::size_t kCandidatesMax = 64;
/// The most forecasts in one choice of holders.
constexpr int kForecastsPerChoice = 8;
/// A job that would not fit even without the batch work is checked again after this long.
constexpr Duration kHopelessWait = seconds(30);
/// A forecast is not repeated for so many times as long as it took, to spare the leader's loop.
constexpr std::int64_t kForecastRest = 20;
constexpr Duration kCostPerRunningAlloc = microseconds(1);
/// Without estimates, a job of equal priority reserves after so many typical run times. Reserving
/// sooner idles the cluster, because nothing can be backfilled.
constexpr std::int64_t kStarvationRuns = 10;
constexpr Duration kStarvationMin = minutes(1);
constexpr Duration kStarvationMax = hours(24);
/// Guessed ends keep receding, so a reservation that followed them might never be met. It is
/// therefore fixed for a term, which doubles.
constexpr Duration kFirstTerm = minutes(1);
/// The work in a reservation's way may never end, or may itself wait for a job that is held back. A
/// reservation that has not come closer for this long is suspended for as long, and the time
/// doubles.
constexpr Duration kFirstStallLimit = hours(1);
/// Jobs that take at most this long pass a reservation whose start is unknown.
constexpr Duration kShortJobMax = hours(1);
constexpr Duration kDoublingMax = hours(24) * 365;

std::pair<std::int64_t, bool> class_of(const QueueRank& rank) {
    return {rank.urgency, rank.is_batch};
}

bool may_share_nodes(const model::Job& a, const model::Job& b) {
    return sched::in_pool(a, b.node_pool) || sched::in_pool(b, a.node_pool);
}

/// Backups protect data, and are small and short.
bool is_exempt_from_reservations(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return !group.tasks.empty() && group.tasks.front().driver == model::kBackupDriver;
    });
}

std::vector<Uuid> reserved_nodes(const sched::Forecast& forecast) {
    std::vector<Uuid> out;
    out.reserve(forecast.reservation.nodes.size());
    for (const sched::NodeReservation& here : forecast.reservation.nodes) {
        out.push_back(here.takes.node);
    }
    return out;
}

/// Returns the allocations that must end before the reservation can start.
std::vector<Uuid> blockers_of(const sched::Forecast& forecast) {
    std::vector<Uuid> out = forecast.reservation.quota_ending;
    for (const sched::NodeReservation& here : forecast.reservation.nodes) {
        out.insert(out.end(), here.ending.begin(), here.ending.end());
    }
    return out;
}

}  // namespace

const JobQueue::Waiter& JobQueue::waiter_of(const Holder& holder) const {
    return waiters_.at(by_job_.at(holder.job));
}

void JobQueue::drop_holder(const JobKey& job) {
    if (std::erase_if(holders_, [&](const Holder& holder) { return holder.job == job; }) > 0) {
        needs_holders_ = true;
        holds_changed();
    }
}

Duration JobQueue::starvation_threshold() const {
    const auto typical = usage_.typical_duration();
    return typical ? std::clamp(
                         std::min(*typical, kStarvationMax) * kStarvationRuns,
                         kStarvationMin,
                         kStarvationMax
                     )
                   : kStarvationMax;
}

Duration JobQueue::longest_run_while_waiting(const Waiter& waiter) const {
    const model::Evaluation* eval = snapshot_.eval(waiter.rank.eval);
    return eval == nullptr ? Duration{} : usage_.longest_run_since(WallTime{eval->create_time});
}

bool JobQueue::may_backfill(const Holder& holder, std::optional<Duration> duration, WallTime wall)
    const {
    NL_ASSERT(holder.forecast.has_value());
    const sched::Forecast& forecast = *holder.forecast;
    if (duration) {
        return *duration <= forecast.start - wall ||
               (!forecast.is_estimated && *duration <= kShortJobMax);
    }
    // A blocker with a distant time limit may be waiting for this very job. Each job that overruns
    // the guess raises it, so the holder cannot starve.
    const Duration guess =
        std::max(starvation_threshold(), longest_run_while_waiting(waiter_of(holder)) * 2);
    return forecast.is_estimated && usage_.typical_duration() && guess <= forecast.start - wall;
}

void JobQueue::note_progress(const Uuid& alloc, Instant now) {
    for (Holder& holder : holders_) {
        if (!holder.forecast || !holder.progress_at) {
            continue;
        }
        const sched::Reservation& reservation = holder.forecast->reservation;
        if (std::ranges::count(reservation.quota_ending, alloc) > 0 ||
            std::ranges::any_of(reservation.nodes, [&](const sched::NodeReservation& here) {
                return std::ranges::count(here.ending, alloc) > 0;
            })) {
            holder.progress_at = now;
        }
    }
}

bool JobQueue::is_certain(const sched::Forecast& forecast, WallTime wall) const {
    return std::ranges::all_of(blockers_of(forecast), [&](const Uuid& id) {
        return usage_.ends_in_time(id, wall);
    });
}

bool JobQueue::refresh(Holder& holder, Instant now, WallTime wall) {
    const bool is_term_over = now >= holder.moves_at;
    if (holder.forecast && wall < holder.credible_until &&
        (now < holder.refresh_at || (holder.forecast_stamp >= usage_changed_ && !is_term_over))) {
        return true;
    }
    const Waiter& waiter = waiter_of(holder);
    Line& line = *waiter.line;
    const model::Evaluation* eval = snapshot_.eval(waiter.rank.eval);
    const Duration longest_run = longest_run_while_waiting(waiter);
    std::vector<sched::EndingAlloc> ending = usage_.ending_for(*line.job, longest_run, wall);
    const std::optional<sched::Forecast> before = std::exchange(holder.forecast, std::nullopt);
    const std::vector<Uuid> nodes = before ? reserved_nodes(*before) : std::vector<Uuid>();
    const bool is_fixed = before && !is_term_over && !is_certain(*before, wall);
    if (is_fixed) {
        std::ranges::stable_partition(ending, [&](const sched::EndingAlloc& one) {
            return std::ranges::binary_search(nodes, one.node);
        });
    }
    if (eval != nullptr) {
        const auto unreachable = reach_.list();
        // The same seed breaks ties between nodes in the same way each time.
        holder.forecast = sched::forecast_placement(
            {.eval = *eval,
             .snapshot = snapshot_,
             .now = wall,
             .rng = Rng(waiter.rank.submitted.value),
             .unreachable = *unreachable},
            ending
        );
    }
    line.can_reserve = holder.forecast.has_value();
    if (eval == nullptr || !holder.forecast) {
        line.cannot_reserve_until = now + kHopelessWait;
        line.first_reserved_at = holder.since;
        return false;
    }
    sched::Forecast& forecast = *holder.forecast;
    if (is_fixed) {
        forecast.start = std::min(forecast.start, before->start);
    }
    holder.credible_until = wall + kDoublingMax;
    for (const Uuid& id : blockers_of(forecast)) {
        holder.credible_until =
            std::min(holder.credible_until, usage_.credible_until(id, longest_run, wall));
    }
    if (is_term_over) {
        holder.term = std::clamp(holder.term * 2, kFirstTerm, kDoublingMax);
        holder.moves_at = now + holder.term;
    }
    const Duration cost = sched::expected_pass(*eval, snapshot_) * forecast.passes +
                          kCostPerRunningAlloc * std::ssize(ending);
    holder.refresh_at = now + cost * kForecastRest;
    holder.forecast_stamp = stamp_;
    if (before && (forecast.start > before->start || reserved_nodes(forecast) != nodes)) {
        holds_changed();
    }
    if (forecast.fits_now && line.out.empty() && !line.is_held) {
        force_open(line);
    }
    return true;
}

bool JobQueue::is_delayed_by(const Holder& holder, const ProposedExtension& extension) {
    const Waiter& waiter = waiter_of(holder);
    const model::Evaluation* eval = snapshot_.eval(waiter.rank.eval);
    const bool keeps_room =
        holder.forecast && holder.progress_at && extension.now >= holder.suspended_until;
    if (!keeps_room || eval == nullptr ||
        holder.job == JobKey{extension.namespace_, extension.job_id}) {
        return false;
    }
    const auto unreachable = reach_.list();
    std::vector<sched::EndingAlloc> ending =
        usage_.ending_for(*waiter.line->job, longest_run_while_waiting(waiter), extension.wall);
    const auto start = [&] {
        const auto forecast = sched::forecast_placement(
            {.eval = *eval,
             .snapshot = snapshot_,
             .now = extension.wall,
             .rng = Rng(waiter.rank.submitted.value),
             .unreachable = *unreachable},
            ending
        );
        return forecast ? forecast->start : WallTime{INT64_MAX};
    };
    const WallTime before = start();
    const Duration limit = extension.limit.ns > 0 ? extension.limit : kDoublingMax;
    for (const state::AllocView alloc :
         snapshot_.allocs_of_job(extension.namespace_, extension.job_id)) {
        const auto own = std::ranges::find(ending, alloc.id(), &sched::EndingAlloc::id);
        if (own != ending.end() && !alloc.server_terminal()) {
            own->expected_end = std::max(own->expected_end, WallTime{alloc.create_time()} + limit);
        }
    }
    std::ranges::stable_sort(ending, {}, &sched::EndingAlloc::expected_end);
    return start() > before;
}

bool JobQueue::is_in_force(Holder& holder, Instant now, WallTime wall) {
    if (!holder.progress_at || (holder.forecast && is_certain(*holder.forecast, wall))) {
        holder.progress_at = now;
    }
    holder.stall_limit = std::max({holder.stall_limit, kFirstStallLimit, starvation_threshold()});
    if (now - *holder.progress_at >= holder.stall_limit) {
        holder.suspended_until = now + holder.stall_limit;
        holder.stall_limit = std::min(holder.stall_limit * 2, kDoublingMax);
        holder.progress_at.reset();
        holds_changed();
        return false;
    }
    retry_held_at_ = std::min(
        {retry_held_at_,
         std::max(holder.moves_at, holder.refresh_at),
         *holder.progress_at + holder.stall_limit,
         now + (holder.credible_until - wall)}
    );
    if (holder.forecast_stamp < usage_changed_) {
        retry_held_at_ = std::min(retry_held_at_, holder.refresh_at);
    }
    return true;
}

std::vector<JobQueue::Line*> JobQueue::reservation_candidates(Instant now) const {
    std::vector<std::pair<FairRank, Line*>> ranked;
    const auto consider = [&](Line* line) {
        // Work that ends frees resources, but satisfies no constraint.
        if (!line->lacks_resources() || line->is_paused || line->cannot_reserve_until > now) {
            return false;
        }
        ranked.emplace_back(fair_rank(line->job->namespace_, line->first()), line);
        return true;
    };
    for (const auto& [name, tenant] : tenants_) {
        std::size_t count = 0;
        for (auto at = tenant.heads.begin(); at != tenant.heads.end() && count < kCandidatesMax;
             ++at) {
            count += consider(at->second) ? 1U : 0U;
        }
    }
    for (const auto& [id, attempt] : attempts_) {
        consider(waiters_.at(id).line);
    }
    std::ranges::sort(ranked, {}, &std::pair<FairRank, Line*>::first);
    std::vector<Line*> out;
    out.reserve(ranked.size());
    for (const auto& [rank, line] : ranked) {
        out.push_back(line);
    }
    return out;
}

void JobQueue::choose_holders(const Line* passing, Instant now, WallTime wall) {
    if (!needs_holders_ && now < choose_holders_at_) {
        return;
    }
    needs_holders_ = false;
    choose_holders_at_ = now + kHopelessWait;
    const auto scope_of = [](const Line& line) -> const std::string& {
        return line.quota.empty() ? line.node_set : line.quota;
    };
    const auto rank_of = [this](const Holder& holder) { return waiter_of(holder).rank; };
    std::set<std::string_view> decided;
    int forecasts = 0;
    for (Line* line : reservation_candidates(now)) {
        const std::string& scope = scope_of(*line);
        if (decided.contains(scope) || line->cannot_reserve_until > now) {
            continue;
        }
        const Waiter& first = waiters_.at(line->first().eval);
        if (std::ranges::count(holders_, *first.job, &Holder::job) > 0) {
            decided.insert(scope);
            continue;
        }
        auto rival = std::ranges::find_if(holders_, [&](const Holder& holder) {
            return scope_of(*waiter_of(holder).line) == scope;
        });
        if (rival == holders_.end() && holders_.size() == kHoldersMax) {
            rival = std::ranges::max_element(holders_, {}, rank_of);
        }
        // Shares change all the time, so they do not take a reservation away.
        const bool keeps_rival =
            rival != holders_.end() && (rival->job.first == first.job->first
                                            ? rank_of(*rival) <= first.rank
                                            : class_of(rank_of(*rival)) <= class_of(first.rank));
        if (keeps_rival) {
            continue;
        }
        if (line == passing || (!line->can_reserve && ++forecasts > kForecastsPerChoice)) {
            // The job that is being tried may need no reservation.
            decided.insert(scope);
            needs_holders_ = true;
            continue;
        }
        Holder holder{.job = *first.job, .since = line->first_reserved_at.value_or(now)};
        if (!line->can_reserve && !refresh(holder, now, wall)) {
            continue;
        }
        decided.insert(scope);
        if (rival == holders_.end()) {
            holders_.push_back(std::move(holder));
        } else {
            *rival = std::move(holder);
            holds_changed();
        }
    }
}

std::optional<Duration> JobQueue::expected_duration(const model::Job& job, const Line* line) const {
    std::optional<Duration> longest;
    for (const model::TaskGroup* group : line != nullptr ? line->groups : waiting_groups(job, {})) {
        const auto estimate = usage_.estimate(line != nullptr ? *line->job : job, *group);
        if (!estimate) {
            return std::nullopt;
        }
        longest = std::max(longest.value_or(Duration{}), *estimate);
    }
    return longest;
}

std::optional<JobKey> JobQueue::add_reservations(
    const model::Job& job,
    const model::Evaluation& eval,
    sched::Turn& turn,
    Instant now,
    WallTime wall
) {
    const auto known = waiters_.find(eval.id);
    const Line* own = known == waiters_.end() ? nullptr : known->second.line;
    if (lines_.size() <= (own == nullptr ? 0U : 1U) || is_exempt_from_reservations(job)) {
        return std::nullopt;
    }
    const JobKey key{job.namespace_, job.id};
    const QueueRank rank = queue_rank(snapshot_, job, eval);
    const auto duration = expected_duration(job, own);
    const std::string_view quota = state::quota_of_namespace(snapshot_, job.namespace_);
    choose_holders(own, now, wall);
    const bool is_holder = std::ranges::count(holders_, key, &Holder::job) > 0;
    std::vector<JobKey> hopeless;
    std::optional<JobKey> held_by;
    for (Holder& holder : holders_) {
        const Waiter& ahead = waiter_of(holder);
        const Line& line = *ahead.line;
        const bool shares_quota =
            !quota.empty() && state::quota_of_namespace(snapshot_, holder.job.first) == quota;
        // A job that waits for its quota must not keep other namespaces off the nodes.
        const bool shares_nodes = line.quota.empty() && may_share_nodes(job, *line.job);
        // Two holders must not wait for each other.
        if (holder.job == key || &line == own || (!shares_quota && !shares_nodes) ||
            class_of(rank) < class_of(ahead.rank) || (is_holder && rank < ahead.rank) ||
            now < holder.suspended_until) {
            continue;
        }
        const bool needs_estimates =
            class_of(rank) == class_of(ahead.rank) && now - holder.since < starvation_threshold();
        if (needs_estimates && (!duration || fair_rank(job.namespace_, rank) <
                                                 fair_rank(holder.job.first, ahead.rank))) {
            continue;
        }
        if (!refresh(holder, now, wall) || !holder.forecast) {
            hopeless.push_back(holder.job);
            continue;
        }
        const sched::Forecast& forecast = *holder.forecast;
        if (may_backfill(holder, duration, wall) || (needs_estimates && !forecast.is_estimated) ||
            !is_in_force(holder, now, wall)) {
            continue;
        }
        held_by = held_by.value_or(holder.job);
        turn.reservations.push_back(forecast.reservation);
        if (!shares_nodes) {
            turn.reservations.back().nodes.clear();
        }
    }
    for (const JobKey& other : hopeless) {
        drop_holder(other);
    }
    return held_by;
}

}  // namespace nl::server
