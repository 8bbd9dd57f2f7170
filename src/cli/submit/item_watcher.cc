#include "cli/submit/item_watcher.h"

#include "base/strings.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "model/runs/submitter.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// Long enough for an election, or for the only server to restart.
constexpr Duration kItemsUnreachableMax = minutes(1);
/// An array's counts change with every item, and each read costs the servers time for every item.
constexpr Duration kArrayRefreshPause = milliseconds(100);
constexpr Duration kArrayRefreshPausePerItem = microseconds(2);
constexpr Duration kQueueCheckInterval = seconds(1);
/// How long a job may be unable to fit. One that has run gets time for its node to restart.
constexpr Duration kUnableToFitMax = seconds(5);
constexpr Duration kUnableToFitAfterStartMax = minutes(5);
constexpr Duration kFirstDecisionTimeout = seconds(1);
constexpr Duration kFirstDecisionPause = milliseconds(20);

bool is_unable_to_fit(const std::optional<model::QueuedJob>& entry) {
    return entry && entry->standing == "unfit";
}

std::unexpected<Error> unable_to_fit(const Context& context, Api& api, const std::string& job) {
    const Value evaluations = for_display(api.get_newest_first({"job", job, "evaluations"}));
    std::string reasons;
    for (const Doc evaluation : Doc(evaluations).list()) {
        if (reasons.empty() && !evaluation["FailedTGAllocs"].map().empty()) {
            reasons = "\n" + failed_groups(context, evaluation["FailedTGAllocs"], "");
        }
    }
    if (reasons.contains("missing drivers")) {
        reasons +=
            "\nThe exec driver needs the package runc or crun on a node, and -image needs Docker "
            "or Podman.";
    }
    return fail(
        ErrorCode::ResourceExhausted,
        "No node can run {}. It stays in the queue, and starts when one can.{}",
        job,
        strings::trim_right(reasons)
    );
}

}  // namespace

Duration array_refresh_pause(const model::JobItems& counts) {
    // The last items are watched closely, so that the command returns soon after them.
    return std::max(kArrayRefreshPause, kArrayRefreshPausePerItem * counts.waiting);
}

ItemWatcher::ItemWatcher(
    const Context& context,
    Api& api,
    std::string job,
    std::function<void(const std::string&)> report
)
    : context_(context), api_(api), job_(std::move(job)), report_(std::move(report)) {}

Result<model::JobItems> ItemWatcher::next() {
    if (!wait_) {
        wait_.emplace(
            context_.env(),
            &api_,
            WaitOptions{
                .subject = "job " + job_, .interval = seconds(1), .outage = kItemsUnreachableMax
            }
        );
    }
    wait_->next_round();
    NL_TRY_OR(
        model::JobItems items,
        decode_response<model::JobItems>(wait_->watch({"job", job_, "items"}, {{"summary", "true"}})
        ),
        "Error waiting for job \"{}\"",
        job_
    );
    if (items.total > 1) {
        wait_->pace(array_refresh_pause(items));
    }
    NL_TRY_VOID(explain_wait(items));
    return items;
}

Result<model::JobItems> ItemWatcher::all() {
    NL_TRY_OR(
        model::JobItems items,
        decode_response<model::JobItems>(api_.get({"job", job_, "items"}, {{"sample", "true"}})),
        "Error waiting for job \"{}\"",
        job_
    );
    wait_.reset();
    return items;
}

Result<std::optional<model::QueuedJob>> ItemWatcher::queue_entry() {
    NL_TRY(
        const auto entries,
        decode_rows<model::QueuedJob>(api_.find_if_allowed({"queue", "jobs"}, {{"job", job_}}))
    );
    const auto found = std::ranges::find(entries, job_, &model::QueuedJob::job_id);
    return found == entries.end() ? std::nullopt : std::optional(*found);
}

void ItemWatcher::mention_own_array(const model::QueuedJob& own) {
    if (own.allocations != 1 || own.position <= 1 || std::exchange(has_mentioned_array_, true)) {
        return;
    }
    for (const model::QueuedJob& other :
         for_display(decode_rows<model::QueuedJob>(api_.get_for_display({"queue", "jobs"})))) {
        if (model::is_member_namespace(own.namespace_) && other.namespace_ == own.namespace_ &&
            other.allocations > 1 && other.position < own.position) {
            report_(fmt::format(
                "Your array {1} is ahead of it. To let this job go first: {0} job pause {1}, and "
                "later the same with -end.",
                context_.program(),
                other.job_id
            ));
            return;
        }
    }
}

Result<void> ItemWatcher::explain_wait(const model::JobItems& items) {
    const WallTime now = context_.env().now();
    const bool has_new_start = items.waiting < std::exchange(last_waiting_, items.waiting);
    has_started_ = has_started_ || (counts_only_new_starts_ ? has_new_start : items.running > 0);
    if (items.running > 0 || items.have_ended()) {
        next_queue_check_.reset();
        unable_since_.reset();
        return {};
    }
    if (const std::string reason = items.reason; !reason.empty()) {
        if (std::exchange(reported_, reason) != reason) {
            report_(fmt::format("{}: {}.", job_, reason));
        }
        return {};
    }
    if (!next_queue_check_ || now < *next_queue_check_) {
        next_queue_check_ = next_queue_check_.value_or(now + kQueueCheckInterval);
        return {};
    }
    next_queue_check_ = now + kQueueCheckInterval;
    NL_TRY(const auto entry, queue_entry());
    if (entry && !entry->waits_for.empty() && entry->waits_for != reported_) {
        reported_ = entry->waits_for;
        report_(
            fmt::format("Waiting in the queue (position {}) for {}.", entry->position, reported_)
        );
        mention_own_array(*entry);
    }
    if (!is_unable_to_fit(entry)) {
        unable_since_.reset();
        return {};
    }
    unable_since_ = unable_since_.value_or(now);
    if (now - *unable_since_ >= (has_started_ ? kUnableToFitAfterStartMax : kUnableToFitMax)) {
        return unable_to_fit(context_, api_, job_);
    }
    return {};
}

Result<void> ItemWatcher::check_placement() {
    const WaitOptions options{.timeout = kFirstDecisionTimeout, .interval = kFirstDecisionPause};
    for (Wait wait(context_.env(), nullptr, options); wait.next_round();) {
        // The job is registered, so a token that cannot read it has nothing more to learn.
        NL_TRY(
            const model::JobItems items,
            decode_response<model::JobItems>(
                api_.find_if_allowed({"job", job_, "items"}, {{"summary", "true"}})
            )
        );
        if (items.running > 0 || items.have_ended() || !items.reason.empty()) {
            return {};
        }
        NL_TRY(const auto entry, queue_entry());
        if (is_unable_to_fit(entry)) {
            return unable_to_fit(context_, api_, job_);
        }
        if (entry) {
            return {};
        }
    }
    return {};
}

}  // namespace nl::cli
