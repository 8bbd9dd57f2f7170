#include "drivers/usage/usage_meter.h"

#include "base/check.h"
#include "model/job/resources.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace nl::drivers {
namespace {

/// A card that only drives a screen, or answers a query, stays below this load.
constexpr std::int64_t kBusyCardPercent = 3;
/// A reading of a card describes no more time than this.
constexpr Duration kCardReadingLife = seconds(90);
/// An array keeps its claim on a card between two of its items.
constexpr Duration kCardHandoverMax = minutes(1);

std::int64_t rounded_kib(std::int64_t bytes) {
    return (bytes + 1023) / 1024;
}

void raise_peak(std::int64_t& peak, std::int64_t value) {
    peak = std::max(peak, value);
}

}  // namespace

void UsageMeter::Reservation::add(const MeteredTask& task, std::int64_t sign) {
    const UsageOwner& owner = task.owner;
    const std::int64_t share =
        owner.cpu_mhz * model::kMillicoresPerCore / std::max<std::int64_t>(owner.core_mhz, 1);
    millicores += sign * (owner.millicores > 0 ? owner.millicores : share);
    memory_mb += sign * owner.memory_mb;
    limit_mb += sign * task.limit_mb;
}

UsageMeter::UsageMeter(const Start& start)
    : record_start_(start.now), host_cpu_time_(start.host.cpu_time), cores_(start.cores) {
    if (!start.checkpoint) {
        return;
    }
    const std::int64_t absence_ms = Duration{start.wall.unix_ns}.ms() - start.checkpoint->time_ms;
    const Duration host_before{start.checkpoint->host_cpu_ns};
    if (absence_ms >= 0 && absence_ms <= kUsageResumeMax.ms() && host_before <= host_cpu_time_) {
        resumed_ = start.checkpoint;
        resumed_from_ = start.now - milliseconds(absence_ms);
        record_start_ = resumed_from_;
        host_cpu_time_ = host_before;
        sample_host(start.host);
    }
}

UsageMeter::Series& UsageMeter::series_of(const Instance& instance) {
    return series_.at(usage_key(instance.task.owner));
}

void UsageMeter::note_reservations(Series& series) {
    raise_peak(series.row.reserved_millicores, series.reserved.millicores);
    raise_peak(series.row.reserved_mb, series.reserved.memory_mb);
    raise_peak(series.row.limit_mb, series.reserved.limit_mb);
    raise_peak(record_.reserved_millicores, reserved_.millicores);
    raise_peak(record_.reserved_mb, reserved_.memory_mb);
}

void UsageMeter::add(const client::TaskId& id, MeteredTask task, bool is_recovered, Instant now) {
    if (instances_.contains(id)) {
        return;
    }
    const auto [place, is_new] = series_.try_emplace(usage_key(task.owner));
    Series& series = place->second;
    if (is_new) {
        series.row.owner = task.owner;
    }
    merge_usage_owner(series.row.owner, task.owner);
    ++series.instances;
    series.reserved.add(task, 1);
    reserved_.add(task, 1);
    note_reservations(series);

    Instance instance{.task = std::move(task), .accounted_at = now};
    if (!is_recovered) {
        instance.cpu_time = Duration{};
        instance.counters = client::TaskCounters{};
    } else if (resumed_) {
        const auto known = resumed_->task_cpu_ns.extract(id.str());
        if (known.empty()) {
            instance.cpu_time_max = (now - resumed_from_) * cores_;
        } else if (known.mapped() >= 0) {
            instance.cpu_time = Duration{known.mapped()};
        }
        instance.accounted_at = instance.cpu_time || instance.cpu_time_max ? resumed_from_ : now;
    }
    instances_.emplace(id, std::move(instance));
}

void UsageMeter::account_time(Instance& instance, Instant now) {
    const Duration elapsed = std::max(now - instance.accounted_at, Duration{});
    const UsageOwner& owner = instance.task.owner;
    // close() adds the record's start.
    const std::int64_t start_ms = std::max(instance.accounted_at - record_start_, Duration{}).ms();
    const std::int64_t end_ms = std::max((now - record_start_).ms(), start_ms);
    for (const std::string& id : instance.task.cards) {
        add_card_hold(
            cards_[id].row.holds,
            {owner.namespace_, owner.job_id, owner.job_index, start_ms, end_ms}
        );
    }
    instance.accounted_at = instance.accounted_at + elapsed;
    Series& series = series_of(instance);
    series.run_time = series.run_time + elapsed;
    const std::int64_t bytes = instance.counters ? instance.counters->memory_bytes : 0;
    series.memory_kib_seconds += static_cast<double>(rounded_kib(bytes)) * elapsed.seconds();
}

void UsageMeter::account_cpu(Instance& instance, Duration cpu_time) {
    const bool is_plausibly_new = instance.cpu_time_max && cpu_time <= *instance.cpu_time_max;
    const Duration before = instance.cpu_time.value_or(is_plausibly_new ? Duration{} : cpu_time);
    // A sum over processes drops when one ends without being waited for.
    instance.cpu_time = std::max(before, cpu_time);
    Series& series = series_of(instance);
    series.cpu_time = series.cpu_time + (*instance.cpu_time - before);
}

void UsageMeter::note_peak(const Instance& instance, std::int64_t bytes) {
    Series& series = series_of(instance);
    const std::int64_t own = instance.counters ? instance.counters->memory_bytes : 0;
    raise_peak(series.row.instance_memory_kib, rounded_kib(bytes));
    raise_peak(series.row.memory_kib, rounded_kib(series.memory_bytes - own + bytes));
}

void UsageMeter::note_kills(Instance& instance, std::int64_t count, Instant now) {
    UsageRow& row = series_of(instance).row;
    instance.was_killed = true;
    row.memory_kills += count;
    raise_peak(row.killed_at_mb, std::max(instance.task.limit_mb, instance.task.owner.memory_mb));
    // close() adds the record's start.
    raise_peak(row.last_kill_ms, (now - record_start_).ms());
}

void UsageMeter::sample(
    const client::TaskId& id, const client::TaskCounters& counters, Instant now
) {
    const auto found = instances_.find(id);
    if (found == instances_.end()) {
        return;
    }
    Instance& instance = found->second;
    const std::optional<client::TaskCounters> before = std::exchange(instance.counters, counters);
    series_of(instance).memory_bytes += counters.memory_bytes - (before ? before->memory_bytes : 0);
    account_time(instance, now);
    account_cpu(instance, counters.cpu_time);
    note_peak(instance, counters.memory_bytes);
    instance.cache_bytes = std::max(instance.cache_bytes, counters.reclaimable_bytes);
    // Once files have been deleted, nothing tells how much of the mark was theirs.
    const bool has_kept_cache =
        instance.cache_bytes <= counters.reclaimable_bytes + counters.memory_bytes;
    if (before && has_kept_cache && counters.high_water_bytes > before->high_water_bytes) {
        note_peak(instance, counters.high_water_bytes - counters.reclaimable_bytes);
    }
    if (before && counters.memory_kills > before->memory_kills) {
        note_kills(instance, counters.memory_kills - before->memory_kills, now);
    }
}

void UsageMeter::note_whole_peak(const client::TaskId& id, bool has_succeeded) {
    const auto found = instances_.find(id);
    if (found != instances_.end() && (has_succeeded || !found->second.task.owner.is_batch)) {
        series_of(found->second).row.has_whole_peak = 1;
    }
}

void UsageMeter::finish(const client::TaskId& id, const client::ExitResult& exit, Instant now) {
    const auto found = instances_.find(id);
    if (found == instances_.end()) {
        return;
    }
    Instance& instance = found->second;
    Series& series = series_of(instance);
    const client::TaskCounters last = instance.counters.value_or(client::TaskCounters{});
    // The exit's peak covers the task's whole life, so it belongs in this record only if no
    // reading has seen as much.
    if (exit.peak_memory_bytes > last.high_water_bytes - last.reclaimable_bytes) {
        note_peak(instance, exit.peak_memory_bytes);
    }
    raise_peak(series.row.instance_memory_kib, rounded_kib(exit.peak_memory_bytes));
    if (last.memory_bytes == 0) {
        // The task ended before its first reading.
        instance.counters = client::TaskCounters{.memory_bytes = exit.peak_memory_bytes};
    }
    account_time(instance, now);
    account_cpu(instance, exit.cpu_time);
    if (exit.oom_killed && !instance.was_killed) {
        note_kills(instance, 1, now);
    }
    series.row.completions += exit.succeeded() ? 1 : 0;
    series.memory_bytes -= last.memory_bytes;
    series.reserved.add(instance.task, -1);
    reserved_.add(instance.task, -1);
    --series.instances;
    NL_ASSERT(series.instances >= 0);
    instances_.erase(found);
}

void UsageMeter::finish_unwatched(
    const client::TaskId& id, MeteredTask task, client::ExitResult exit, Instant now
) {
    // An exit is reported again until its task is destroyed. Counting a peak or a kill twice does
    // less harm than losing it.
    if (!resumed_ || !resumed_->task_cpu_ns.contains(id.str())) {
        exit.cpu_time = {};
    }
    add(id, std::move(task), true, now);
    finish(id, exit, now);
}

void UsageMeter::sample_host(const client::TaskCounters& counters) {
    // The remainder below a millisecond is left for the next reading.
    const std::int64_t used_ms = std::max(counters.cpu_time - host_cpu_time_, Duration{}).ms();
    record_.cpu_ms += used_ms;
    host_cpu_time_ = host_cpu_time_ + milliseconds(used_ms);
    raise_peak(record_.memory_kib, rounded_kib(counters.memory_bytes));
}

bool UsageMeter::holds_cards() const {
    return std::ranges::any_of(instances_, [](const auto& entry) {
        return !entry.second.task.cards.empty();
    });
}

void UsageMeter::track_idleness(Card& card, const std::set<UsageKey>& holders, Instant now) {
    const std::int64_t load = card.latest.load_percent;
    const bool has_new_holder = !std::ranges::includes(card.holders, holders);
    const bool was_released = holders.empty() && now - card.held_at > kCardHandoverMax;
    if (load < 0 || load >= kBusyCardPercent) {
        card.idle_since.reset();
    } else if (has_new_holder || was_released || !card.idle_since) {
        card.idle_since = holders.empty() ? std::nullopt : std::optional(now);
    }
    if (holders.empty()) {
        return;
    }
    card.holders = holders;
    card.held_at = now;
    if (resumed_) {
        const auto earlier = resumed_->card_idle_ns.extract(card.latest.id);
        if (!earlier.empty() && card.idle_since) {
            card.idle_since = resumed_from_ - Duration{earlier.mapped()};
        }
    }
}

void UsageMeter::sample_cards(const std::vector<protocol::CardStatus>& readings, Instant now) {
    std::map<std::string, std::set<UsageKey>> holders;
    for (const auto& [id, instance] : instances_) {
        for (const std::string& card : instance.task.cards) {
            holders[card].insert(usage_key(instance.task.owner));
        }
    }
    std::map<UsageKey, std::int64_t> held_kib;
    for (const protocol::CardStatus& reading : readings) {
        Card& card = cards_[reading.id];
        const Duration elapsed = now - card.read_at.value_or(record_start_);
        if (card.read_at && elapsed > kCardReadingLife) {
            card.idle_since.reset();
        }
        const std::int64_t measured_ms =
            reading.load_percent < 0 ? 0 : std::clamp(elapsed, Duration{}, kCardReadingLife).ms();
        const std::int64_t busy_ms = measured_ms * reading.load_percent / 100;
        const std::int64_t kib = rounded_kib(std::max<std::int64_t>(reading.memory_bytes, 0));
        card.latest = reading;
        card.read_at = now;
        card.row.measured_ms += measured_ms;
        card.row.busy_ms += busy_ms;
        raise_peak(card.row.memory_kib, kib);
        for (const UsageKey& key : holders[reading.id]) {
            UsageRow& row = series_.at(key).row;
            // The time since the previous reading belongs to a task only if it held the card then.
            if (card.holders.contains(key) && now - card.held_at == elapsed) {
                row.card_ms += measured_ms;
                row.busy_card_ms += busy_ms;
            }
            held_kib[key] += kib;
            raise_peak(row.card_memory_kib, held_kib[key]);
        }
        track_idleness(card, holders[reading.id], now);
    }
}

std::vector<protocol::CardStatus> UsageMeter::cards(Instant now) const {
    std::vector<protocol::CardStatus> out;
    for (const auto& [id, card] : cards_) {
        if (card.read_at && now - *card.read_at <= kCardReadingLife) {
            out.push_back(card.latest);
            out.back().idle = *card.read_at - card.idle_since.value_or(*card.read_at);
        }
    }
    return out;
}

UsageRecord UsageMeter::close(Instant now, WallTime wall) {
    for (auto& [id, instance] : instances_) {
        account_time(instance, now);
        note_peak(instance, instance.counters ? instance.counters->memory_bytes : 0);
    }
    UsageRecord all = std::exchange(record_, {});
    // The length is measured on the monotonic clock, so setting the calendar distorts no average.
    all.covered_ms = std::max<std::int64_t>((now - record_start_).ms(), 1);
    all.end_ms = Duration{wall.unix_ns}.ms();
    all.start_ms = all.end_ms - all.covered_ms;
    record_start_ = now;
    for (auto& [key, series] : series_) {
        UsageRow row = std::exchange(series.row, {.owner = series.row.owner});
        row.run_ms = std::exchange(series.run_time, {}).ms();
        row.cpu_ms = std::exchange(series.cpu_time, {}).ms();
        row.memory_kib_seconds = std::llround(std::exchange(series.memory_kib_seconds, 0.0));
        row.last_kill_ms += row.memory_kills > 0 ? all.start_ms : 0;
        all.rows.push_back(std::move(row));
        note_reservations(series);
    }
    std::erase_if(series_, [](const auto& entry) { return entry.second.instances == 0; });
    for (auto& [id, card] : cards_) {
        for (CardHold& hold : card.row.holds) {
            hold.start_ms += all.start_ms;
            hold.end_ms += all.start_ms;
        }
        card.row.id = id;
        if (card.row.measured_ms > 0 || card.row.memory_kib > 0 || !card.row.holds.empty()) {
            all.cards.push_back(std::exchange(card.row, {}));
        }
    }
    if (resumed_ && now - resumed_from_ > kUsageResumeMax * 2) {
        resumed_.reset();
    }
    // Merging applies the limit on rows.
    UsageRecord out;
    merge_usage_record(out, all);
    return out;
}

UsageCheckpoint UsageMeter::checkpoint(Instant now, WallTime wall) const {
    // Tasks that have not been recovered yet keep their entries.
    UsageCheckpoint out = resumed_.value_or(UsageCheckpoint{});
    out.time_ms = Duration{wall.unix_ns}.ms();
    out.host_cpu_ns = host_cpu_time_.ns;
    for (const auto& [id, instance] : instances_) {
        out.task_cpu_ns[id.str()] = instance.cpu_time.value_or(Duration{-1}).ns;
    }
    for (const auto& [id, card] : cards_) {
        if (card.idle_since) {
            out.card_idle_ns[id] = (now - *card.idle_since).ns;
        }
    }
    return out;
}

}  // namespace nl::drivers
