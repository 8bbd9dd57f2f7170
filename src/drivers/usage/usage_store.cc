#include "drivers/usage/usage_store.h"

#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"
#include "protocol/usage_calls.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <system_error>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::int64_t kStoreHourMs = hours(1).ms();
constexpr std::int64_t kMinuteRetentionMs = hours(25).ms();
/// The minutes that are kept even if the store is too large, for the chart of the last hour.
constexpr std::int64_t kLastMinutesMs = hours(2).ms();
/// Records expire in batches, because each batch rewrites the store.
constexpr std::int64_t kExpiryBatchMs = hours(6).ms();
/// The largest time that a key can hold.
constexpr std::int64_t kKeyTimeMax = 999'999'999'999'999;
/// Each round deletes a quarter of a tier's period.
constexpr int kShrinkRoundsMax = 40;
constexpr const char* kCheckpointKey = "c";
constexpr const char* kAfterCheckpointKey = "d";
/// This file exists while the store is being opened. If a damaged store crashes the agent then, the
/// next agent discards it.
constexpr const char* kOpeningMarker = "/opening";

std::int64_t start_of_hour_ms(std::int64_t time_ms) {
    return time_ms - time_ms % kStoreHourMs;
}

}  // namespace

std::string UsageStore::key_of(Tier tier, std::int64_t time_ms) {
    return fmt::format(
        "{}{:015}", std::to_underlying(tier), std::clamp<std::int64_t>(time_ms, 0, kKeyTimeMax)
    );
}

void UsageStore::discard() {
    store_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(options_.directory, ignored);
}

Result<void> UsageStore::open() {
    const std::string marker = options_.directory + kOpeningMarker;
    std::error_code ignored;
    const bool is_directory = std::filesystem::is_directory(options_.directory, ignored);
    if (io::exists(marker) || (!is_directory && io::exists(options_.directory))) {
        return fail(ErrorCode::Corruption, "{} could not be opened", options_.directory);
    }
    NL_TRY_VOID(io::make_directories(options_.directory, 0700));
    const io::UniqueFd marked(::open(marker.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    auto opened = io::RecordStore::open(options_.directory);
    ::unlink(marker.c_str());
    NL_TRY(store_, std::move(opened));
    return {};
}

bool UsageStore::with_store(bool creates, const std::function<Result<void>()>& work) {
    if (!store_ && !creates && !io::exists(options_.directory)) {
        return false;
    }
    Result<void> result = store_ ? Result<void>() : open();
    if (result) {
        result = work();
    }
    if (result) {
        return true;
    }
    // After a failed write, RocksDB accepts no other until it is opened again.
    store_.reset();
    const bool is_damaged = result.error().code == ErrorCode::Corruption;
    if (is_damaged) {
        discard();
    }
    // A lasting failure, such as that of a read-only disk, is logged once.
    const std::string problem = "cannot store its history";
    if (std::exchange(problem_, problem) != problem) {
        io::log_warn(
            "usage",
            "{} history in {}: {}",
            is_damaged ? "discarding the damaged" : "cannot use the",
            options_.directory,
            result.error().message
        );
    }
    return false;
}

bool UsageStore::has_space() {
    DiskSpace space;
    const std::string parent = std::filesystem::path(options_.directory).parent_path().string();
    if (options_.disk_space) {
        space = options_.disk_space();
    } else if (struct statvfs disk{}; ::statvfs(parent.c_str(), &disk) == 0 && disk.f_blocks > 0) {
        space = space_of(disk);
    } else {
        return true;
    }
    const bool was_full = is_disk_full_;
    is_disk_full_ = disk_level(space, options_.min_free_bytes, was_full) == DiskLevel::Full;
    if (is_disk_full_ && !was_full) {
        io::log_warn("usage", "the disk is full, so usage is not recorded");
    }
    // Two weeks of data are given up only if the shortage lasts, and if their space matters.
    if (is_disk_full_ && was_full && space.free_bytes < options_.bytes_max &&
        io::exists(options_.directory)) {
        io::log_warn("usage", "deleting the history of usage to free disk space");
        discard();
    }
    return !is_disk_full_;
}

void UsageStore::append(const UsageRecord& record, const UsageCheckpoint& checkpoint) {
    if (!has_space()) {
        problem_ = "records nothing while its disk is full";
        return;
    }
    const auto work = [&]() -> Result<void> {
        NL_TRY_VOID(write(record, checkpoint));
        NL_TRY_VOID(expire(record.end_ms));
        return shrink(record.end_ms);
    };
    // A second attempt replaces a store that the first one has discarded.
    if (with_store(true, work) || (!io::exists(options_.directory) && with_store(true, work))) {
        problem_.clear();
    }
}

Result<void> UsageStore::write(const UsageRecord& record, const UsageCheckpoint& checkpoint) {
    const std::int64_t middle_ms = record.start_ms + (record.end_ms - record.start_ms) / 2;
    const std::int64_t hour_ms = start_of_hour_ms(middle_ms);
    UsageRecord hour;
    NL_TRY_VOID(read(Tier::Hours, hour_ms, hour_ms + 1, [&hour](const UsageRecord& stored) {
        hour = stored;
    }));
    merge_usage_record(hour, record);
    return store_->put(
        {{key_of(Tier::Minutes, middle_ms), encode(record)},
         {key_of(Tier::Hours, hour_ms), encode(hour)},
         {std::string(kCheckpointKey), encode(checkpoint)}}
    );
}

Result<void> UsageStore::read(
    Tier tier, std::int64_t start_ms, std::int64_t end_ms, const UsageVisitor& visit
) {
    bool is_damaged = false;
    const auto each = [&](BytesView /*key*/, BytesView value) {
        const auto record = decode<UsageRecord>(value);
        is_damaged = !record || record->covered_ms <= 0 || record->end_ms <= record->start_ms;
        if (!is_damaged) {
            visit(*record);
        }
        return !is_damaged;
    };
    NL_TRY_VOID(store_->scan(key_of(tier, start_ms), key_of(tier, end_ms), each));
    if (is_damaged) {
        return fail(ErrorCode::Corruption, "a record is invalid");
    }
    return {};
}

Result<std::optional<std::int64_t>> UsageStore::first_hour(Tier tier) {
    std::optional<std::int64_t> out;
    const auto first = [&out](BytesView key, BytesView /*value*/) {
        std::int64_t time_ms = 0;
        std::from_chars(key.data() + 1, key.data() + key.size(), time_ms);
        out = start_of_hour_ms(time_ms);
        return false;
    };
    NL_TRY_VOID(store_->scan(key_of(tier, 0), key_of(tier, kKeyTimeMax), first));
    return out;
}

// Minutes are always deleted in whole hours, so that scan() can switch tiers at an hour.
Result<void> UsageStore::expire(std::int64_t now_ms) {
    const std::int64_t minutes_from = start_of_hour_ms(now_ms - kMinuteRetentionMs);
    const std::int64_t hours_from = start_of_hour_ms(now_ms - protocol::kUsageRetention.ms());
    NL_TRY(const auto oldest_minute, first_hour(Tier::Minutes));
    if (oldest_minute.value_or(now_ms) > minutes_from - kExpiryBatchMs) {
        return {};
    }
    NL_TRY_VOID(store_->erase(key_of(Tier::Minutes, 0), key_of(Tier::Minutes, minutes_from)));
    NL_TRY_VOID(store_->erase(key_of(Tier::Hours, 0), key_of(Tier::Hours, hours_from)));
    return store_->compact();
}

Result<void> UsageStore::shrink(std::int64_t now_ms) {
    // A compaction copies the store, and new records arrive in the meantime.
    const std::uint64_t high_bytes = options_.bytes_max * 3 / 8;
    const std::uint64_t low_bytes = options_.bytes_max * 5 / 16;
    if (store_->disk_bytes() <= high_bytes) {
        return {};
    }
    // expire() waits for old minutes, which a large store no longer has.
    const std::int64_t hours_from = start_of_hour_ms(now_ms - protocol::kUsageRetention.ms());
    NL_TRY_VOID(store_->erase(key_of(Tier::Hours, 0), key_of(Tier::Hours, hours_from)));
    NL_TRY_VOID(store_->compact());
    for (int round = 0; store_->disk_bytes() > low_bytes; ++round) {
        NL_TRY(const auto oldest_minute, first_hour(Tier::Minutes));
        NL_TRY(const auto oldest_hour, first_hour(Tier::Hours));
        const std::int64_t minutes_age = now_ms - oldest_minute.value_or(now_ms);
        const std::int64_t hours_age = now_ms - oldest_hour.value_or(now_ms);
        if (round == kShrinkRoundsMax || (minutes_age <= 0 && hours_age <= 0)) {
            // Only records from a clock that was set back are left.
            return fail(ErrorCode::Corruption, "the store cannot be kept within its size limit");
        }
        // Detail goes before the past, unless only the last hours are left of both.
        const bool trims_minutes =
            minutes_age > kLastMinutesMs || (hours_age <= kLastMinutesMs && minutes_age > 0);
        const Tier tier = trims_minutes ? Tier::Minutes : Tier::Hours;
        const std::int64_t age = trims_minutes ? minutes_age : hours_age;
        const std::int64_t end_ms = start_of_hour_ms(now_ms - age + age / 4) + kStoreHourMs;
        NL_TRY_VOID(store_->erase(key_of(tier, 0), key_of(tier, end_ms)));
        NL_TRY_VOID(store_->compact());
    }
    return {};
}

std::optional<UsageCheckpoint> UsageStore::checkpoint() {
    std::optional<UsageCheckpoint> out;
    const auto keep = [&out](BytesView /*key*/, BytesView value) {
        if (auto stored = decode<UsageCheckpoint>(value)) {
            out = std::move(*stored);
        }
        return false;
    };
    with_store(false, [&] { return store_->scan(kCheckpointKey, kAfterCheckpointKey, keep); });
    return out;
}

std::optional<std::int64_t> UsageStore::oldest_ms() {
    std::optional<std::int64_t> out;
    with_store(false, [&]() -> Result<void> {
        NL_TRY(out, first_hour(Tier::Hours));
        return {};
    });
    return out;
}

void UsageStore::scan(std::int64_t start_ms, bool by_minute, const UsageVisitor& visit) {
    with_store(false, [&]() -> Result<void> {
        NL_TRY(const auto oldest_minute, first_hour(Tier::Minutes));
        const std::int64_t minutes_from =
            by_minute ? oldest_minute.value_or(kKeyTimeMax) : kKeyTimeMax;
        NL_TRY_VOID(read(Tier::Hours, start_of_hour_ms(start_ms), minutes_from, visit));
        return read(Tier::Minutes, std::max(start_ms, minutes_from), kKeyTimeMax, visit);
    });
}

}  // namespace nl::drivers
