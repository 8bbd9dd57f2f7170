// The queue's safety nets. It asserts its invariants, and retries closed lines at a slow rate, in
// case it has overlooked a change that would have opened them.

#include "base/backoff.h"
#include "base/check.h"
#include "server/evals/job_queue.h"

#include <algorithm>

namespace nl::server {
namespace {

/// The most lines of fresh batch jobs that one round retries, and the most other lines.
constexpr std::ptrdiff_t kRetriesPerRound = 8;
/// A line's wait doubles with each retry that finds nothing, up to this limit.
constexpr Duration kRetryWaitMax = hours(1);

}  // namespace

void JobQueue::retry_closed_lines(Instant now) {
    if (lines_.empty()) {
        retry_round_at_ = Instant::max();
        return;
    }
    retry_round_at_ = now + kQueueRetryInterval;
    check_invariants();
    // A backlog of many shapes must not delay the retry of a service.
    std::array<std::vector<Line*>, 2> due;
    for (auto& [key, line] : lines_) {
        const bool is_closed = !line.is_forced && !line.is_paused && line.out.empty();
        if (is_closed && line.closed_at + line.retry_wait <= now) {
            due.at(line.is_fresh ? 1 : 0).push_back(&line);
        }
    }
    for (std::vector<Line*>& lines : due) {
        const auto end = lines.begin() + std::min(std::ssize(lines), kRetriesPerRound);
        std::ranges::partial_sort(lines, end, {}, [](const Line* line) {
            return std::pair(line->closed_at, line->first());
        });
        for (Line* line : std::ranges::subrange(lines.begin(), end)) {
            // A held line opens with time alone, and any line may be about to see a change.
            const bool has_cause = line->is_held || needs_sweep_ || !attempts_.empty();
            line->retried_at = has_cause ? std::nullopt : std::optional(stamp_);
            line->retry_wait = Backoff{kQueueRetryInterval, kRetryWaitMax}.after(line->retry_wait);
            force_open(*line);
        }
    }
}

void JobQueue::count_retried_placement(Line& line, const model::Evaluation& eval) {
    const bool has_no_other_cause = std::exchange(line.retried_at, std::nullopt) == stamp_ &&
                                    std::ranges::none_of(
                                        snapshot_.evals_of_job(eval.namespace_, eval.job_id),
                                        [](const model::Evaluation& other) {
                                            return other.status == model::EvalStatus::Pending;
                                        }
                                    );
    placed_by_retry_ += has_no_other_cause ? 1U : 0U;
}

void JobQueue::check_invariants() const {
    std::size_t jobs = 0;
    std::size_t out = 0;
    std::size_t heads = 0;
    std::size_t held = 0;
    std::size_t fresh = 0;
    for (const auto& [key, line] : lines_) {
        NL_ASSERT(line.key == &key);
        NL_ASSERT(!line.waiting.empty() || !line.out.empty());
        NL_ASSERT(waiters_.at(line.first().eval).line == &line);
        NL_ASSERT(line.reasons.empty() || line.reasons.size() == line.groups.size());
        if (!line.waiting.empty()) {
            NL_ASSERT(line.tenant->heads.at(*line.waiting.begin()) == &line);
            ++heads;
        }
        jobs += line.waiting.size() + line.out.size();
        out += line.out.size();
        held += line.is_held ? 1 : 0;
        fresh += line.is_fresh ? 1 : 0;
    }
    NL_ASSERT(jobs == waiters_.size());
    NL_ASSERT(jobs == by_job_.size());
    NL_ASSERT(out == attempts_.size());
    NL_ASSERT(held == held_lines_);
    NL_ASSERT(fresh == fresh_lines_);
    NL_ASSERT(requests_.front().size() == lines_.size());
    for (const auto& [name, tenant] : tenants_) {
        NL_ASSERT(tenant.jobs > 0);
        jobs -= static_cast<std::size_t>(tenant.jobs);
        heads -= tenant.heads.size();
    }
    NL_ASSERT(jobs == 0);
    NL_ASSERT(heads == 0);
    for (const Holder& holder : holders_) {
        NL_ASSERT(by_job_.contains(holder.job));
    }
}

}  // namespace nl::server
