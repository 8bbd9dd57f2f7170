#pragma once
// Stores a node's usage records: by the minute for a day, and by the hour for two weeks. The data
// is expendable, so no call fails. A damaged store is discarded, and a full disk pauses the
// recording. Calls block. Not thread-safe.

#include "drivers/usage/disk_level.h"
#include "drivers/usage/usage_record.h"
#include "io/storage/record_store.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace nl::drivers {

/// The most disk space that the history takes, even while it is being compacted.
inline constexpr std::uint64_t kUsageStoreBytesMax = 64U << 20;

using UsageVisitor = std::function<void(const UsageRecord&)>;

class UsageStore {
public:
    struct Options {
        /// Its parent must exist.
        std::string directory{};
        /// As in disk_level().
        std::optional<std::uint64_t> min_free_bytes{};
        std::uint64_t bytes_max{kUsageStoreBytesMax};
        /// Replaces the measurement of the disk, for tests.
        std::function<DiskSpace()> disk_space{};
    };
    /// Touches no file. The directory is created with the first record.
    explicit UsageStore(Options options) : options_(std::move(options)) {}

    void append(const UsageRecord& record, const UsageCheckpoint& checkpoint);
    std::optional<UsageCheckpoint> checkpoint();
    /// Visits the records from about `start_ms` on, oldest first. With `by_minute`, hours are
    /// visited only where the minutes have been deleted.
    void scan(std::int64_t start_ms, bool by_minute, const UsageVisitor& visit);
    /// Returns the start of the first hour that has a record.
    std::optional<std::int64_t> oldest_ms();
    /// Deletes all files.
    void discard();

    /// Returns why the last record was not stored, as the rest of a sentence about the node, or "".
    const std::string& problem() const { return problem_; }

private:
    /// The first character of a key.
    enum class Tier : char { Hours = 'h', Minutes = 'm' };
    static std::string key_of(Tier tier, std::int64_t time_ms);

    bool has_space();
    /// Runs `work` on the open store, and handles its error. Returns true on success.
    bool with_store(bool creates, const std::function<Result<void>()>& work);
    Result<void> open();
    Result<void> write(const UsageRecord& record, const UsageCheckpoint& checkpoint);
    Result<void> read(
        Tier tier, std::int64_t start_ms, std::int64_t end_ms, const UsageVisitor& visit
    );
    Result<std::optional<std::int64_t>> first_hour(Tier tier);
    Result<void> expire(std::int64_t now_ms);
    Result<void> shrink(std::int64_t now_ms);

    Options options_;
    std::unique_ptr<io::RecordStore> store_;
    bool is_disk_full_{false};
    std::string problem_;
};

}  // namespace nl::drivers
