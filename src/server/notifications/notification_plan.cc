#include "server/notifications/notification_plan.h"

#include "base/backoff.h"
#include "base/strings.h"
#include "policy/acl.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// Maximum size of SentRecord::Receiver::last. The oldest entries are evicted.
constexpr std::size_t kLastMax = 256;

bool matches_any(const std::vector<std::string>& patterns, std::string_view name) {
    return std::ranges::any_of(patterns, [&](const std::string& pattern) {
        return strings::glob_matches(pattern, name);
    });
}

/// Returns the key by which notices are merged into one message.
std::string own_key(const Notice& notice) {
    return notice.job_id.empty()
               ? fmt::format("{} {}", to_string(notice.kind), notice.object)
               : fmt::format("{} {}/{}", to_string(notice.kind), notice.namespace_, notice.job_id);
}

Duration repeat_of(const NotificationRules& rules, const Notice& notice) {
    // A condition is sent once, and a delay would hide its end or its return.
    return notice.is_of_condition ? Duration{} : rules.repeat;
}

}  // namespace

bool NotificationRules::wants(const Notice& notice) const {
    const bool is_named = std::ranges::find(kinds, notice.kind) != kinds.end();
    if (!kinds.empty() && !is_named) {
        return false;
    }
    if (notice.job_id.empty()) {
        return is_named || (namespaces.empty() && jobs.empty());
    }
    return (namespaces.empty() || matches_any(namespaces, notice.namespace_)) &&
           (jobs.empty() || matches_any(jobs, notice.job_id));
}

// ---- SentRecord

StringMap SentRecord::items() const {
    StringMap out;
    for (const auto& [name, receiver] : receivers) {
        Value::Map last;
        for (const auto& [key, one] : receiver.last) {
            last.emplace(
                key,
                Value(Value::Map{
                    {"index", static_cast<std::int64_t>(one.index.value)},
                    {"time", to_rfc3339(one.at)}
                })
            );
        }
        out[name] = wire::write_json(Value(Value::Map{
            {"through", static_cast<std::int64_t>(receiver.through.value)},
            {"last", Value(std::move(last))}
        }));
    }
    return out;
}

SentRecord SentRecord::parse(const StringMap& items) {
    const auto index_of = [](const Value::Map& map, const char* key) {
        const auto found = map.find(key);
        const std::int64_t* number = found == map.end() ? nullptr : found->second.as_int();
        return Index(number == nullptr ? 0 : static_cast<std::uint64_t>(*number));
    };
    SentRecord out;
    for (const auto& [name, text] : items) {
        const auto value = wire::parse_json(text);
        const Value::Map* map = value ? value->as_map() : nullptr;
        if (map == nullptr || !map->contains("through")) {
            continue;
        }
        Receiver& receiver = out.receivers[name];
        receiver.through = index_of(*map, "through");
        const auto last = map->find("last");
        const Value::Map* keys = last == map->end() ? nullptr : last->second.as_map();
        for (const auto& [key, one] : keys == nullptr ? Value::Map{} : *keys) {
            const Value::Map* entry = one.as_map();
            const auto time = entry == nullptr ? Value::Map::const_iterator{} : entry->find("time");
            if (entry == nullptr || time == entry->end() || time->second.as_string() == nullptr) {
                continue;
            }
            const auto at = parse_rfc3339(*time->second.as_string());
            receiver.last[key] = {index_of(*entry, "index"), at ? *at : WallTime{}};
        }
    }
    return out;
}

// ---- NotificationPlan

NotificationPlan::NotificationPlan(std::vector<NotificationRules> rules) {
    for (NotificationRules& one : rules) {
        receivers_.push_back({.rules = std::move(one)});
    }
}

void NotificationPlan::add(Notice notice, Instant now, WallTime wall) {
    seen_ = std::max(seen_, notice.index);
    if (leads_) {
        for (Receiver& receiver : receivers_) {
            fold(receiver, notice, now, wall);
        }
    }
    if (notice.index == Index{}) {
        // The notice is local to this server.
        return;
    }
    kept_.push_back(std::move(notice));
    if (kept_.size() > kKeptMax) {
        kept_.pop_front();
    }
}

void NotificationPlan::lead(const SentRecord& record, Index applied, Instant now, WallTime wall) {
    leads_ = true;
    record_ = {};
    seen_ = std::max(seen_, applied);
    for (Receiver& receiver : receivers_) {
        const auto known = record.receivers.find(receiver.rules.receiver);
        if (known == record.receivers.end()) {
            record_.receivers[receiver.rules.receiver].through = applied;
            // Store the starting index, or the next leader would skip to its own.
            record_changed_ = true;
        } else {
            record_.receivers.insert(*known);
        }
    }
    for (const Notice& notice : kept_) {
        for (Receiver& receiver : receivers_) {
            fold(receiver, notice, now, wall);
        }
    }
}

void NotificationPlan::retire() {
    leads_ = false;
    record_changed_ = false;
    for (Receiver& receiver : receivers_) {
        receiver.open.clear();
        receiver.sending.reset();
        receiver.retry_at = {};
        receiver.retry_wait = kRetryFirst;
    }
}

void NotificationPlan::fold(Receiver& to, const Notice& notice, Instant now, WallTime wall) {
    if (!to.rules.wants(notice)) {
        return;
    }
    const SentRecord::Receiver& sent = record_.receivers[to.rules.receiver];
    std::string key = own_key(notice);
    auto last = sent.last.find(key);
    const bool from_log = notice.index != Index{};
    if (from_log && (notice.index <= sent.through ||
                     (last != sent.last.end() && notice.index <= last->second.index))) {
        return;
    }
    const Duration repeat = repeat_of(to.rules, notice);
    const auto is_recent = [&](const SentRecord::Last& one) { return wall < one.at + repeat; };
    if (!to.open.contains(key) && (last == sent.last.end() || !is_recent(last->second))) {
        const auto recent = std::ranges::count_if(sent.last, [&](const auto& one) {
            return !to.open.contains(one.first) && is_recent(one.second);
        });
        if (to.open.size() + static_cast<std::size_t>(recent) >= kOwnMax) {
            key = to_string(notice.kind);
            last = sent.last.find(key);
        }
    }
    Open one{
        .message =
            {.receiver = to.rules.receiver,
             .kind = notice.kind,
             .namespace_ = notice.namespace_,
             .job_id = notice.job_id,
             .count = 1,
             .notices = {notice},
             .first = notice.time,
             .last = notice.time},
        .first_index = notice.index,
        .last_index = notice.index,
        .since = now,
        .due = now + kGather
    };
    if (last != sent.last.end() && is_recent(last->second)) {
        one.due = now + (last->second.at + repeat - wall);
    }
    if (const auto known = to.open.find(key); known == to.open.end()) {
        to.open.emplace(std::move(key), std::move(one));
    } else if (from_log || known->second.message.notices.front().text != notice.text) {
        merge(known->second, std::move(one));
    }
}

/// `other` is the later one.
void NotificationPlan::merge(Open& into, Open other) {
    Notification& message = into.message;
    message.count += other.message.count;
    for (Notice& notice : other.message.notices) {
        if (message.notices.size() < kShownMax) {
            message.notices.push_back(std::move(notice));
        }
    }
    if (message.job_id != other.message.job_id || message.namespace_ != other.message.namespace_) {
        message.job_id.clear();
        message.namespace_.clear();
    }
    message.last = std::max(message.last, other.message.last);
    into.last_index = std::max(into.last_index, other.last_index);
    // New notices must not expire together with old ones.
    into.since = std::max(into.since, other.since);
    into.due = std::min(into.due, other.due);
}

std::vector<Notification> NotificationPlan::take_due(Instant now) {
    std::vector<Notification> out;
    for (Receiver& receiver : receivers_) {
        if (receiver.sending || now < receiver.retry_at) {
            continue;
        }
        const auto next = std::ranges::min_element(receiver.open, {}, [](const auto& one) {
            return one.second.due;
        });
        if (next == receiver.open.end() || now < next->second.due) {
            continue;
        }
        out.push_back(next->second.message);
        receiver.sending.emplace(next->first, std::move(next->second));
        receiver.open.erase(next);
    }
    return out;
}

void NotificationPlan::ended(
    const std::string& receiver, DeliveryResult end, Instant now, WallTime wall, Duration asked
) {
    const auto found = std::ranges::find(receivers_, receiver, [](const Receiver& one) {
        return one.rules.receiver;
    });
    if (found == receivers_.end() || !found->sending) {
        return;
    }
    auto [key, sent] = *std::exchange(found->sending, std::nullopt);
    if (end == DeliveryResult::Away && now - sent.since < found->rules.give_up) {
        found->retry_at = now + std::max(found->retry_wait, asked);
        found->retry_wait = Backoff{kRetryFirst, kRetryMax}.after(found->retry_wait);
        if (const auto later = found->open.find(key); later != found->open.end()) {
            merge(sent, std::move(later->second));
            later->second = std::move(sent);
        } else {
            found->open.emplace(std::move(key), std::move(sent));
        }
        return;
    }
    if (end == DeliveryResult::Sent) {
        found->retry_at = {};
        found->retry_wait = kRetryFirst;
    } else {
        found->dropped += sent.message.count;
    }
    // After "resolved", silence would mean that all is well. Each resolution allows one message.
    const bool is_resolved = sent.message.notices.back().is_resolved;
    const Duration waived = is_resolved ? found->rules.repeat : Duration{};
    if (const auto later = found->open.find(key); later != found->open.end()) {
        // It arrived while this message was in flight.
        later->second.due =
            now + repeat_of(found->rules, later->second.message.notices.back()) - waived;
    }
    record_.receivers[receiver].last[std::move(key)] = {sent.last_index, wall - waived};
    settle(*found, wall);
}

void NotificationPlan::settle(Receiver& receiver, WallTime wall) {
    SentRecord::Receiver& record = record_.receivers[receiver.rules.receiver];
    Index through = seen_;
    for (const auto& [key, open] : receiver.open) {
        if (open.first_index != Index{}) {
            through = std::min(through, Index(open.first_index.value - 1));
        }
    }
    record.through = std::max(record.through, through);
    std::erase_if(record.last, [&](const auto& one) {
        return one.second.index <= record.through && one.second.at + receiver.rules.repeat <= wall;
    });
    while (record.last.size() > kLastMax) {
        record.last.erase(std::ranges::min_element(record.last, {}, [](const auto& one) {
            return one.second.at;
        }));
    }
    record_changed_ = true;
}

Instant NotificationPlan::next_deadline() const {
    Instant out = Instant::max();
    for (const Receiver& receiver : receivers_) {
        if (receiver.sending) {
            continue;
        }
        for (const auto& [key, open] : receiver.open) {
            out = std::min(out, std::max(open.due, receiver.retry_at));
        }
    }
    return out;
}

std::optional<SentRecord> NotificationPlan::take_record() {
    return std::exchange(record_changed_, false) ? std::optional(record_) : std::nullopt;
}

NotificationPlan::Waiting NotificationPlan::waiting(const std::string& receiver) const {
    for (const Receiver& one : receivers_) {
        if (one.rules.receiver == receiver) {
            return {one.open.size() + (one.sending ? 1U : 0U), one.dropped};
        }
    }
    return {};
}

}  // namespace nl::server
