#pragma once
// Reads as much of PostgreSQL's write-ahead log as archiving needs: which pages are written, and
// when transactions committed. Source: xlog_internal.h, xlogrecord.h and xact.h of PostgreSQL,
// whose layouts used here have not changed since version 9.5. No I/O.

#include "base/bytes.h"
#include "base/time.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::backup {

inline constexpr std::size_t kWalSegmentHeaderBytes = 40;
inline constexpr std::size_t kWalPageBytes = 8192;

/// Identifies a segment file. `number` counts segments from the start of the log.
struct WalSegment {
    std::uint32_t timeline{};
    std::uint64_t number{};
    std::uint64_t bytes{};

    std::uint64_t position() const { return number * bytes; }
    /// Returns the file's name, of 24 hexadecimal digits.
    std::string name() const;
};
std::optional<WalSegment> parse_wal_name(std::string_view name, std::uint64_t segment_bytes);
/// Returns the name of a timeline's history file.
std::string wal_history_name(std::uint32_t timeline);
/// Formats a position as PostgreSQL does, such as "0/3000000".
std::string format_wal_position(std::uint64_t position);

struct WalTimeline {
    std::uint32_t id{};
    /// The position at which it branched off.
    std::uint64_t begin{};
};
/// Returns the ancestors in a history file, oldest first, followed by `timeline` itself.
std::vector<WalTimeline> parse_wal_history(std::string_view history, std::uint32_t timeline);

/// Returns the segment size in a segment's header, or 0 if `header` is not one.
std::uint64_t wal_segment_bytes(BytesView header);
/// Returns the system identifier in a segment's header, or no bytes if it is too short. A database
/// shares it with its backups and standbys, and it also begins pg_control.
Bytes wal_system_id(BytesView header);
/// Returns "FORMAT-ID" for a segment's header, or "" if it is too short. FORMAT changes with each
/// major version of PostgreSQL, and ID is the system identifier. Both are hexadecimal.
std::string database_identity(BytesView header);
/// Compares two results of database_identity(). An empty one matches nothing.
bool has_same_major_version(std::string_view identity, std::string_view other);
/// Returns the timeline of the page at the start of `page`, or 0 if it does not belong at
/// `position`. PostgreSQL reuses files, so a segment has old pages after its written ones.
std::uint32_t wal_page_timeline(BytesView page, std::uint64_t position);

/// Returns true if `control`, the contents of pg_control, shows a clean shutdown whose checkpoint
/// is the last record before the position `end`.
bool was_shut_down_at(BytesView control, std::uint64_t end);

/// Follows the records of consecutive segments, to find where a recovery to a time will stop.
class WalReader {
public:
    /// A zero `target` means none. Commits that begin before the position `from` are ignored.
    explicit WalReader(WallTime target, std::uint64_t from = 0) : target_(target), from_(from) {}

    /// Reads the written part of the next segment, whose trailing zeros may be missing. Returns
    /// true if the log continues in the next segment, and false if it ends or is damaged here.
    bool read(const WalSegment& segment, BytesView data);

    /// Returns true once a transaction has ended after the target. Recovery stops before it.
    bool has_passed_target() const { return has_passed_target_; }
    /// Returns the time of the last commit up to the target, or zero if there was none.
    WallTime last_commit() const { return last_commit_; }
    std::int64_t commits() const { return commits_; }
    /// Returns the position of the last record after which a recovery to the target should stop, or
    /// 0. Later records may belong to an unwanted transaction, and not all of them can be rolled
    /// back.
    std::uint64_t stop_position() const { return stop_position_; }

private:
    enum class Step : unsigned char { Continue, NextSegment, End };
    Step read_page(BytesView page, std::uint64_t position);
    Step finish_record();

    WallTime target_;
    std::uint64_t from_;
    WallTime last_commit_;
    std::int64_t commits_{0};
    std::uint64_t stop_position_{0};
    bool has_passed_target_{false};
    /// The beginning of a record that continues on the next page.
    Bytes record_;
    std::uint64_t record_position_{0};
};

}  // namespace nl::backup
