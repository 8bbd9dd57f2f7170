#include "server/notifications/condition_watch.h"

#include "base/value_access.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

constexpr const char* kOpenConditionsItem = "open_outages";
/// The record is a variable, whose size is limited.
constexpr std::size_t kSavedConditionsMax = 50;
/// A server that keeps coming back for so long is reported even if it is up most of the time.
constexpr Duration kServerFlapsReportedAfter = minutes(5);

Notice resolution_of(const Condition& condition) {
    Notice out = condition.notice;
    out.text =
        fmt::format("resolved: {} {}", condition.title, condition_rule(condition.kind).resolution);
    out.help.clear();
    out.last_error.clear();
    out.is_resolved = true;
    return out;
}

/// Such conditions last for days, so a message from every new leader would only be noise.
bool is_reported_daily(const Condition& condition) {
    return condition.is_announced || condition.kind == ConditionKind::CertificateExpires ||
           condition.delay >= ConditionWatch::kReminderInterval;
}

}  // namespace

/// The gaps in a crash loop count toward the delay. Those between short drops of a link do not.
bool ConditionWatch::has_outlasted_delay(const Condition& condition, const Watched& watched) {
    const Duration span = watched.seen - watched.began;
    if (condition.kind == ConditionKind::NoQuorum) {
        return watched.balance >= condition.delay;
    }
    if (condition.kind == ConditionKind::ServerDown) {
        return watched.balance >= condition.delay || span >= kServerFlapsReportedAfter;
    }
    return span >= condition.delay;
}

std::optional<Notice> ConditionWatch::observe(
    const Condition& condition, Watched& watched, Instant now, WallTime wall
) const {
    // The intervals in which it ended or returned count for neither side.
    if (watched.seen >= last_check_) {
        watched.balance = watched.balance + (now - watched.seen);
    } else if (last_check_ > watched.seen + kInterval) {
        const Duration gap = last_check_ - (watched.seen + kInterval);
        watched.balance = std::max(watched.balance - gap, Duration{});
    }
    watched.seen = now;
    // A clock that was ahead must not suppress the reminders.
    watched.reported_at = std::min(watched.reported_at, wall);
    const auto report = [&] {
        watched.resolution = resolution_of(condition);
        watched.reported_at = wall;
        watched.is_reported_by_this_leader = true;
        return condition.notice;
    };
    if (!watched.resolution && condition.is_announced) {
        report();
        return std::nullopt;
    }
    if (watched.resolution &&
        (watched.is_reported_by_this_leader || is_reported_daily(condition))) {
        if (wall < watched.reported_at + kReminderInterval) {
            return std::nullopt;
        }
        Notice reminder = report();
        reminder.text = "reminder: " + reminder.text;
        return reminder;
    }
    // A delay of a day must not begin again with every leader.
    const WallTime since{condition.subject.verdict.since};
    const bool is_old = !since.is_zero() && wall >= since + kReminderInterval &&
                        condition.delay >= kReminderInterval;
    return is_old || has_outlasted_delay(condition, watched) ? std::optional(report())
                                                             : std::nullopt;
}

std::vector<Notice> ConditionWatch::check(
    std::span<const Condition> conditions, Instant now, WallTime wall
) {
    std::vector<Notice> out;
    for (const Condition& condition : conditions) {
        const std::string key = condition.key();
        if (condition.only_continues && !open_.contains(key)) {
            continue;
        }
        Watched& watched = open_.try_emplace(key, Watched{now, now}).first->second;
        if (auto notice = observe(condition, watched, now, wall)) {
            out.push_back(std::move(*notice));
        }
    }
    last_check_ = now;
    for (auto at = open_.begin(); at != open_.end();) {
        const bool has_ended = now >= at->second.seen + kEndsAfter;
        if (has_ended && at->second.resolution) {
            out.push_back(*at->second.resolution);
        }
        at = has_ended ? open_.erase(at) : std::next(at);
    }
    for (Notice& notice : out) {
        notice.time = wall;
        notice.is_of_condition = true;
    }
    return out;
}

void ConditionWatch::save(StringMap& items) const {
    Value::List saved;
    for (const auto& [key, watched] : open_) {
        if (watched.resolution && saved.size() < kSavedConditionsMax) {
            const Notice& notice = *watched.resolution;
            saved.emplace_back(Value::Map{
                {"key", key},
                {"kind", std::string(to_string(notice.kind))},
                {"namespace", notice.namespace_},
                {"job", notice.job_id},
                {"object", notice.object},
                {"text", notice.text},
                {"time", to_rfc3339(watched.reported_at)}
            });
        }
    }
    if (!saved.empty()) {
        items.emplace(kOpenConditionsItem, wire::write_json(Value(std::move(saved))));
    }
}

void ConditionWatch::load(const StringMap& items, Instant now) {
    const auto item = items.find(kOpenConditionsItem);
    const Value saved =
        item == items.end() ? Value() : wire::parse_json(item->second).value_or(Value());
    if (saved.as_list() == nullptr) {
        return;
    }
    for (const Value& one : *saved.as_list()) {
        if (const auto kind = parse_notice_kind(text_at(one, {"kind"}))) {
            Notice notice;
            notice.kind = *kind;
            notice.namespace_ = text_at(one, {"namespace"});
            notice.job_id = text_at(one, {"job"});
            notice.object = text_at(one, {"object"});
            notice.text = text_at(one, {"text"});
            notice.is_resolved = true;
            const WallTime time = parse_rfc3339(text_at(one, {"time"})).value_or(WallTime{});
            open_.emplace(text_at(one, {"key"}), Watched{now, now, std::move(notice), time});
        }
    }
}

}  // namespace nl::server
