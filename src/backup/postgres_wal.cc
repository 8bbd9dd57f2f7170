#include "backup/postgres_wal.h"

#include "base/strings.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>

namespace nl::backup {
namespace {

constexpr std::uint64_t kWalLogBytes = 1ULL << 32;
constexpr std::size_t kWalNameChars = 24;
constexpr std::uint64_t kWalSegmentBytesMin = 1U << 20;
constexpr std::uint64_t kWalSegmentBytesMax = 1U << 30;

// XLogLongPageHeaderData.
constexpr std::size_t kWalPageFlagsAt = 2;
constexpr std::size_t kWalPageTimelineAt = 4;
constexpr std::size_t kWalPagePositionAt = 8;
constexpr std::size_t kWalPageRemainderAt = 16;
constexpr std::size_t kWalPageHeaderBytes = 24;
constexpr std::size_t kWalSegmentSizeAt = 32;
constexpr std::size_t kWalPageSizeAt = 36;
constexpr unsigned kWalPageContinuesRecord = 1;
constexpr unsigned kWalPageHasLongHeader = 2;

// XLogRecord, and the headers that follow it.
constexpr std::size_t kWalRecordInfoAt = 16;
constexpr std::size_t kWalRecordManagerAt = 17;
constexpr std::size_t kWalRecordChecksumAt = 20;
constexpr std::size_t kWalRecordHeaderBytes = 24;
constexpr std::size_t kWalAlignment = 8;
constexpr unsigned kWalTopLevelXidHeader = 252;
constexpr unsigned kWalOriginHeader = 253;
constexpr unsigned kWalLongDataHeader = 254;
constexpr unsigned kWalShortDataHeader = 255;

constexpr unsigned kWalLogManager = 0;
constexpr unsigned kWalShutdownRecord = 0x00;
constexpr unsigned kWalSwitchRecord = 0x40;
constexpr unsigned kWalBackupEndRecord = 0x50;
constexpr unsigned kWalRecoveryEndRecord = 0x90;
constexpr unsigned kWalTransactionManager = 1;
constexpr unsigned kWalCommit = 0x00;
constexpr unsigned kWalAbort = 0x20;
constexpr unsigned kWalCommitPrepared = 0x30;
constexpr unsigned kWalAbortPrepared = 0x40;
/// PostgreSQL counts microseconds from the year 2000.
constexpr std::int64_t kPostgresEpochMicroseconds = 946'684'800'000'000;
constexpr std::int64_t kPostgresTimeMax = 8'000'000'000'000'000;

// ControlFileData.
constexpr std::size_t kControlStateAt = 16;
constexpr std::size_t kControlCheckpointAt = 32;
constexpr std::uint32_t kControlShutDown = 1;
/// A checkpoint's record and the header of a page that it crosses.
constexpr std::uint64_t kWalCheckpointBytesMax = 192;

/// Returns 0 for a field that is outside of `data`.
template <class T>
T wal_field(BytesView data, std::size_t at) {
    T value{};
    if (at <= data.size() && sizeof value <= data.size() - at) {
        std::memcpy(&value, &data[at], sizeof value);
    }
    return value;
}

std::optional<std::uint32_t> parse_wal_number(std::string_view text, int base) {
    std::uint32_t value = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), value, base);
    return error == std::errc() && end == text.end() ? std::optional(value) : std::nullopt;
}

BytesView skip_aligned(BytesView data, std::size_t bytes) {
    const std::size_t aligned = (bytes + kWalAlignment - 1) / kWalAlignment * kWalAlignment;
    return data.substr(std::min(data.size(), aligned));
}

/// The time is the first field of the main data, which is at the end of the record.
WallTime transaction_end_time(BytesView record) {
    std::size_t at = kWalRecordHeaderBytes;
    if (wal_field<std::uint8_t>(record, at) == kWalOriginHeader) {
        at += 1 + sizeof(std::uint16_t);
    }
    if (wal_field<std::uint8_t>(record, at) == kWalTopLevelXidHeader) {
        at += 1 + sizeof(std::uint32_t);
    }
    const unsigned header = wal_field<std::uint8_t>(record, at);
    const std::size_t size = header == kWalShortDataHeader ? wal_field<std::uint8_t>(record, at + 1)
                             : header == kWalLongDataHeader
                                 ? wal_field<std::uint32_t>(record, at + 1)
                                 : 0U;
    const auto time =
        wal_field<std::int64_t>(record, record.size() - std::min(size, record.size()));
    return WallTime{
        (std::clamp<std::int64_t>(time, 0, kPostgresTimeMax) + kPostgresEpochMicroseconds) * 1000
    };
}

}  // namespace

std::string WalSegment::name() const {
    return fmt::format(
        "{:08X}{:08X}{:08X}", timeline, position() / kWalLogBytes, position() % kWalLogBytes / bytes
    );
}

std::optional<WalSegment> parse_wal_name(std::string_view name, std::uint64_t segment_bytes) {
    if (name.size() != kWalNameChars || segment_bytes == 0) {
        return std::nullopt;
    }
    const auto timeline = parse_wal_number(name.substr(0, 8), 16);
    const auto log = parse_wal_number(name.substr(8, 8), 16);
    const auto index = parse_wal_number(name.substr(16), 16);
    if (!timeline || !log || !index) {
        return std::nullopt;
    }
    return WalSegment{*timeline, *log * (kWalLogBytes / segment_bytes) + *index, segment_bytes};
}

std::string wal_history_name(std::uint32_t timeline) {
    return fmt::format("{:08X}.history", timeline);
}

std::string format_wal_position(std::uint64_t position) {
    return fmt::format("{:X}/{:X}", position / kWalLogBytes, position % kWalLogBytes);
}

// Each line has a timeline, the position at which it ended, and the reason.
std::vector<WalTimeline> parse_wal_history(std::string_view history, std::uint32_t timeline) {
    std::vector<WalTimeline> out;
    std::uint64_t begin = 0;
    for (const std::string_view line : strings::split(history, "\n")) {
        const auto fields = strings::split(line, "\t");
        const auto end = strings::split(fields.size() < 2 ? "" : fields[1], "/");
        if (end.size() != 2) {
            continue;
        }
        const auto id = parse_wal_number(fields[0], 10);
        const auto high = parse_wal_number(end[0], 16);
        const auto low = parse_wal_number(end[1], 16);
        if (id && high && low) {
            out.push_back({*id, begin});
            begin = *high * kWalLogBytes + *low;
        }
    }
    out.push_back({timeline, begin});
    return out;
}

bool was_shut_down_at(BytesView control, std::uint64_t end) {
    const auto checkpoint = wal_field<std::uint64_t>(control, kControlCheckpointAt);
    return wal_field<std::uint32_t>(control, kControlStateAt) == kControlShutDown &&
           checkpoint < end && end - checkpoint <= kWalCheckpointBytesMax;
}

std::uint64_t wal_segment_bytes(BytesView header) {
    const std::uint64_t bytes = wal_field<std::uint32_t>(header, kWalSegmentSizeAt);
    const bool is_header =
        (wal_field<std::uint16_t>(header, kWalPageFlagsAt) & kWalPageHasLongHeader) != 0 &&
        wal_field<std::uint32_t>(header, kWalPageSizeAt) == kWalPageBytes &&
        std::has_single_bit(bytes) && bytes >= kWalSegmentBytesMin && bytes <= kWalSegmentBytesMax;
    return is_header ? bytes : 0;
}

Bytes wal_system_id(BytesView header) {
    constexpr std::size_t kSystemIdAt = 24;
    return header.size() < kWalSegmentHeaderBytes
               ? Bytes()
               : Bytes(header.substr(kSystemIdAt, sizeof(std::uint64_t)));
}

std::string database_identity(BytesView header) {
    const Bytes id = wal_system_id(header);
    return id.empty() ? ""
                      : hex_encode(header.substr(0, sizeof(std::uint16_t))) + "-" + hex_encode(id);
}

bool has_same_major_version(std::string_view identity, std::string_view other) {
    return !identity.empty() &&
           identity.substr(0, identity.find('-')) == other.substr(0, other.find('-'));
}

std::uint32_t wal_page_timeline(BytesView page, std::uint64_t position) {
    return wal_field<std::uint64_t>(page, kWalPagePositionAt) == position
               ? wal_field<std::uint32_t>(page, kWalPageTimelineAt)
               : 0;
}

bool WalReader::read(const WalSegment& segment, BytesView data) {
    for (std::size_t at = 0; at < segment.bytes; at += kWalPageBytes) {
        Bytes page(data.substr(std::min(at, data.size()), kWalPageBytes));
        page.resize(kWalPageBytes);
        const Step step = wal_page_timeline(page, segment.position() + at) == 0
                              ? Step::End
                              : read_page(page, segment.position() + at);
        if (step != Step::Continue) {
            return step == Step::NextSegment;
        }
    }
    return true;
}

WalReader::Step WalReader::read_page(BytesView page, std::uint64_t position) {
    const unsigned flags = wal_field<std::uint16_t>(page, kWalPageFlagsAt);
    BytesView rest = page.substr(
        (flags & kWalPageHasLongHeader) != 0 ? kWalSegmentHeaderBytes : kWalPageHeaderBytes
    );
    if ((flags & kWalPageContinuesRecord) == 0) {
        // After a crash, PostgreSQL abandons a record whose end was not written.
        record_.clear();
    } else if (record_.empty()) {
        rest = skip_aligned(rest, wal_field<std::uint32_t>(page, kWalPageRemainderAt));
    }
    while (!rest.empty()) {
        const std::size_t size = wal_field<std::uint32_t>(record_.empty() ? rest : record_, 0);
        if (size < kWalRecordHeaderBytes) {
            return Step::End;
        }
        record_position_ =
            record_.empty() ? position + page.size() - rest.size() : record_position_;
        const BytesView part = rest.substr(0, size - record_.size());
        record_ += part;
        rest = skip_aligned(rest, part.size());
        if (record_.size() == size) {
            const Step step = finish_record();
            record_.clear();
            if (step != Step::Continue) {
                return step;
            }
        }
    }
    return Step::Continue;
}

WalReader::Step WalReader::finish_record() {
    const BytesView record = record_;
    const std::uint32_t checksum = crc32c(
        record.substr(0, kWalRecordChecksumAt), crc32c(record.substr(kWalRecordHeaderBytes))
    );
    if (checksum != wal_field<std::uint32_t>(record, kWalRecordChecksumAt)) {
        return Step::End;
    }
    const unsigned manager = wal_field<std::uint8_t>(record, kWalRecordManagerAt);
    const unsigned info = wal_field<std::uint8_t>(record, kWalRecordInfoAt);
    if (manager == kWalLogManager) {
        const unsigned type = info & 0xF0U;
        // A recovery cannot stop before its backup ends, or before its last timeline begins.
        if (type == kWalBackupEndRecord || type == kWalRecoveryEndRecord ||
            type == kWalShutdownRecord) {
            stop_position_ = record_position_;
        }
        return type == kWalSwitchRecord ? Step::NextSegment : Step::Continue;
    }
    const unsigned kind = info & 0x70U;
    const bool commits = kind == kWalCommit || kind == kWalCommitPrepared;
    if (manager != kWalTransactionManager ||
        (!commits && kind != kWalAbort && kind != kWalAbortPrepared)) {
        return Step::Continue;
    }
    const WallTime time = transaction_end_time(record);
    if (!target_.is_zero() && time > target_) {
        has_passed_target_ = true;
        return Step::End;
    }
    if (commits && record_position_ >= from_) {
        last_commit_ = time;
        stop_position_ = record_position_;
        ++commits_;
    }
    return Step::Continue;
}

}  // namespace nl::backup
