#include "agent/regions/access_replication.h"

#include "base/backoff.h"
#include "io/clock.h"
#include "io/log.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kComponent = "regions";
/// The maximum length of a remote error in the log.
constexpr std::size_t kReasonCharsMax = 200;

std::string first_line(std::string_view text) {
    return std::string(text.substr(0, std::min(text.find('\n'), kReasonCharsMax)));
}

std::uint64_t index_of(const api::Response& response) {
    std::uint64_t out = 0;
    for (const api::NameValue& field : response.headers) {
        if (field.name == "X-Nomad-Index") {
            std::from_chars(field.value.data(), field.value.data() + field.value.size(), out);
        }
    }
    return out;
}

/// Groups errors by their remedy, treating all connection failures alike.
ErrorCode kind_of(ErrorCode code) {
    return code == ErrorCode::PermissionDenied || code == ErrorCode::FailedPrecondition ||
                   code == ErrorCode::Unimplemented
               ? code
               : ErrorCode::Unavailable;
}

}  // namespace

void AccessReplication::look_in(Duration pause) {
    parts_.loop.run_at(io::now() + pause, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->look();
        }
    });
}

void AccessReplication::look() {
    const bool leads = parts_.leads();
    if (leads && !leads_) {
        // Discard stale data from an earlier term.
        theirs_ = {};
        digests_ = {};
        seen_ = 0;
        refused_.clear();
        problem_.clear();
        retry_ = kRetryMin;
        written_ = deleted_ = 0;
        confirmed_ = io::now();
    }
    leads_ = leads;
    if (leads_) {
        ask();
    } else {
        look_in(kLeaderPollInterval);
    }
}

void AccessReplication::ask() {
    sent_ = io::now();
    parts_.ask(
        api::global_objects_request(digests_, seen_, kWait, options_.token),
        kWait + kAnswerTimeout,
        [weak = weak_from_this(), sent = sent_](Result<api::Response> response) {
            if (const auto self = weak.lock()) {
                self->parts_.loop.must_post([self, sent, response = std::move(response)]() mutable {
                    self->take(sent, std::move(response));
                });
            }
        }
    );
}

void AccessReplication::take(Instant sent, Result<api::Response> response) {
    if (!parts_.leads()) {
        look();
        return;
    }
    auto reported = read(std::move(response));
    if (!reported) {
        fail_with(reported.error());
        return;
    }
    sent_ = sent;
    server::update(theirs_, std::move(reported->objects));
    // Drop lists that the region no longer reports.
    visit_fields(theirs_, [&](FieldInfo info, auto& list) {
        if (std::ranges::find(
                reported->digests.lists,
                static_cast<std::uint64_t>(info.number),
                &api::ListDigest::list
            ) == reported->digests.lists.end()) {
            list.reset();
        }
    });
    digests_ = std::move(reported->digests);
    if (options_.acl_enabled && !reported->acl_enabled) {
        fail_with(
            {ErrorCode::FailedPrecondition,
             "the authoritative region has ACLs disabled: set acl.enabled there too, or change "
             "server.authoritative_region"}
        );
        return;
    }
    recover();
    compare();
}

Result<api::GlobalAnswer> AccessReplication::read(Result<api::Response> response) {
    if (!response) {
        return std::unexpected(response.error());
    }
    if (response->status == 403) {
        return fail(
            ErrorCode::PermissionDenied,
            "{}",
            options_.token.empty() ? "the authoritative region requires a token: set "
                                     "acl.replication_token to a management token of that region"
                                   : "the authoritative region rejected acl.replication_token, "
                                     "which must be a management token of that region"
        );
    }
    if (response->status != 200) {
        return fail(
            ErrorCode::Unavailable,
            "HTTP status {}: {}",
            response->status,
            first_line(response->content())
        );
    }
    NL_TRY(api::GlobalAnswer reported, decode<api::GlobalAnswer>(response->content()));
    seen_ = index_of(*response);
    return reported;
}

void AccessReplication::compare() {
    const server::GlobalObjects ours =
        server::global_objects(parts_.snapshot(), options_.acl_enabled);
    server::ReplicationLimits limits;
    // Use one row per command to isolate and skip rejected rows.
    if (std::exchange(one_by_one_, false) ||
        std::ranges::any_of(refused_, [](const auto& one) { return one.second.is_write; })) {
        limits.rows_max = 1;
    }
    steps_ = server::replication_steps(theirs_, ours, io::wall_now(), limits);
    next_ = 0;
    std::set<std::string_view> wanted;
    for (const server::ReplicationStep& step : steps_) {
        wanted.insert(step.what);
    }
    std::erase_if(refused_, [&](const auto& one) { return !wanted.contains(one.first); });
    apply();
}

void AccessReplication::apply() {
    const auto waits = [&](const server::ReplicationStep& step) {
        const auto found = refused_.find(step.what);
        return found != refused_.end() && io::now() < found->second.again;
    };
    while (next_ < steps_.size() && waits(steps_[next_])) {
        ++next_;
    }
    if (next_ == steps_.size()) {
        finish();
        return;
    }
    if (!parts_.leads()) {
        look();
        return;
    }
    parts_.propose(steps_[next_].command, [weak = weak_from_this()](Result<api::Applied> outcome) {
        if (const auto self = weak.lock()) {
            self->parts_.loop.must_post([self, outcome = std::move(outcome)] {
                self->applied(self->steps_[self->next_], outcome);
            });
        }
    });
}

void AccessReplication::applied(
    const server::ReplicationStep& step, const Result<api::Applied>& outcome
) {
    if (!outcome) {
        // The next round determines whether it was applied.
        steps_.clear();
        look_in(kRetryMin);
        return;
    }
    if (outcome->result) {
        written_ += step.written;
        deleted_ += step.deleted;
        refused_.erase(step.what);
    } else if (step.written + step.deleted > 1) {
        one_by_one_ = true;
    } else {
        const std::string& why = outcome->result.error().message;
        const auto [place, is_new] = refused_.try_emplace(step.what);
        if ((is_new || place->second.why != why) && refused_.size() <= kRejectedReportedMax) {
            io::log_warn(
                kComponent,
                "failed to replicate {} from region \"{}\": {}",
                step.what,
                options_.authority,
                why
            );
        }
        place->second = {
            .why = why, .again = io::now() + kRejectedRetryDelay, .is_write = step.written > 0
        };
    }
    ++next_;
    apply();
}

void AccessReplication::finish() {
    steps_.clear();
    confirmed_ = sent_;
    if (written_ + deleted_ > 0) {
        // Log only the initial sync at info level, because every login may cause a later one.
        io::log(
            std::exchange(is_first_, false) ? io::LogLevel::Info : io::LogLevel::Debug,
            kComponent,
            "replicated from region \"{}\": {} objects written, {} deleted",
            options_.authority,
            std::exchange(written_, 0),
            std::exchange(deleted_, 0)
        );
    }
    const Instant now = io::now();
    look_in(one_by_one_ ? Duration{} : std::max(Duration{}, sent_ + kPause - now));
}

void AccessReplication::fail_with(const Error& error) {
    const Instant now = io::now();
    problem_ = error.message;
    seen_ = 0;
    const ErrorCode kind = kind_of(error.code);
    const auto last = logged_at_.find(kind);
    if (!logged_.contains(kind) && (last == logged_at_.end() || now - last->second >= kLogPause)) {
        logged_.insert(kind);
        logged_at_[kind] = now;
        io::log_warn(
            kComponent,
            "failed to replicate policies, tokens and namespaces from region \"{}\": {}. The local "
            "copies remain in effect",
            options_.authority,
            error.message
        );
    }
    look_in(retry_);
    retry_ = Backoff{kRetryMin, kRetryMax}.after(retry_);
}

void AccessReplication::recover() {
    problem_.clear();
    retry_ = kRetryMin;
    if (!std::exchange(logged_, {}).empty()) {
        io::log_info(
            kComponent,
            "resumed replicating policies, tokens and namespaces from region \"{}\"",
            options_.authority
        );
    }
}

void AccessReplication::add_gauges(api::Metrics& to) const {
    if (leads_) {
        to.gauges.push_back(
            {.name = "nomad.nomad.access_replication.age_seconds",
             .labels = {{"authoritative_region", options_.authority}},
             .value = (io::now() - confirmed_).seconds()}
        );
    }
}

StringMap AccessReplication::stats() const {
    StringMap out{{"authoritative_region", options_.authority}};
    if (!leads_) {
        out["state"] = "followed by this region's leader";
        return out;
    }
    out["state"] = problem_.empty() ? "follows" : problem_;
    out["age"] = fmt::format("{:.1f}s", (io::now() - confirmed_).seconds());
    std::size_t reported = 0;
    for (const auto& [what, refused] : refused_) {
        if (++reported > kRejectedReportedMax) {
            out["kept"] = fmt::format("{} objects in all", refused_.size());
            break;
        }
        out["kept " + what] = refused.why;
    }
    return out;
}

}  // namespace nl::agent
