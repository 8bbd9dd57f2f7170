#include "backup/postgres_recovery.h"

#include "base/strings.h"

#include <algorithm>
#include <utility>

namespace nl::backup {
namespace {

constexpr const char* kRecoveryWalDirectory = "nomad-recovery";
/// Unlike postgresql.conf, this file is always in the data directory, and it is read last.
constexpr const char* kPostgresSettingsFile = "postgresql.auto.conf";
constexpr const char* kRecoverySettingSuffix = "# nomad-lite recovery";
/// A running database may share the disk with a copy or a test.
constexpr std::int64_t kRecoveryReserveBytes = 128 << 20;

class WalDownload {
public:
    WalDownload(const PostgresDirectory& data, WalStore& store, const RecoveryPlan& plan)
        : data_(data),
          store_(store),
          plan_(plan),
          last_(plan.archives.front()),
          timelines_(parse_wal_history(last_.history, last_.segment(0).timeline)) {}

    /// Writes the segments from the backup's start to the target or the archive's end.
    Result<void> run(const ConfinedDirectory& into, WalReader& reader) {
        NL_TRY(const WalSegment start, data_.backup_start());
        bool continues = true;
        for (auto number = static_cast<std::int64_t>(start.number); !reader.has_passed_target();
             ++number) {
            const WalSegment segment = segment_at(number);
            NL_TRY(const Bytes content, read(segment));
            if (content.empty() && number > last_.last) {
                break;
            }
            // PostgreSQL would take this for the end of the log, and start without the rest.
            if (content.empty() || !continues) {
                return fail(
                    ErrorCode::Corruption,
                    "the archived WAL is {} {}; restore to an earlier point with {}",
                    content.empty() ? "missing the segment" : "damaged before the segment",
                    segment.name(),
                    reader.last_commit().is_zero() ? "-backup " + plan_.snapshot.backup.id
                                                   : "-time " + to_rfc3339(reader.last_commit())
                );
            }
            if (free_disk_bytes(into.path()) < kRecoveryReserveBytes) {
                return fail(
                    ErrorCode::ResourceExhausted, "the disk is too full for the WAL to replay"
                );
            }
            NL_TRY_VOID(into.write(segment.name(), content, segment.bytes));
            continues = reader.read(segment, content);
        }
        return {};
    }

private:
    /// As in PostgreSQL, a segment in which a timeline begins is read from that timeline.
    WalSegment segment_at(std::int64_t number) const {
        WalSegment out = last_.segment(number);
        for (const WalTimeline& timeline : timelines_) {
            out.timeline = timeline.begin / out.bytes <= out.number ? timeline.id : out.timeline;
        }
        return out;
    }

    /// The backup has WAL too, and either copy of a segment can be the more complete one.
    Result<Bytes> read(const WalSegment& segment) {
        Bytes included = data_.read_wal(segment).value_or("");
        const auto number = static_cast<std::int64_t>(segment.number);
        for (const WalArchive& archive : plan_.archives) {
            if (std::cmp_not_equal(archive.timeline, segment.timeline) || number < archive.first ||
                number > archive.last) {
                continue;
            }
            auto stored = store_.read_segment(archive, number);
            if (stored ? stored->size() > included.size()
                       : stored.error().code != ErrorCode::NotFound) {
                return stored;
            }
        }
        return included;
    }

    const PostgresDirectory& data_;
    WalStore& store_;
    const RecoveryPlan& plan_;
    const WalArchive& last_;
    std::vector<WalTimeline> timelines_;
};

/// PostgreSQL has microseconds, and does not know the zone "Z" this early in its startup.
std::string recovery_time_text(WallTime time) {
    std::string text = to_rfc3339(WallTime{time.unix_ns - time.unix_ns % 1000});
    return strings::replace_all(strings::replace_all(text, "T", " "), "Z", "+00");
}

Result<void> add_postgres_settings(const PostgresDirectory& data, const std::string& lines) {
    const auto old = data.files.has(kPostgresSettingsFile) ? data.files.read(kPostgresSettingsFile)
                                                           : Result<Bytes>();
    NL_TRY_VOID(old);
    std::string text;
    for (const std::string_view line : strings::split(*old, "\n")) {
        // PostgreSQL rejects two kinds of target.
        if (!line.empty() && !line.starts_with("recovery_target")) {
            text += fmt::format("{}\n", line);
        }
    }
    return data.files.write(kPostgresSettingsFile, text + lines);
}

}  // namespace

Result<WallTime> prepare_recovery(
    const PostgresDirectory& data, WalStore& store, const RecoveryPlan& plan, WallTime target
) {
    NL_TRY_VOID(data.files.remove(kRecoveryWalDirectory));
    NL_TRY(const ConfinedDirectory into, data.files.make_subdirectory(kRecoveryWalDirectory));
    for (const WalArchive& archive : plan.archives) {
        if (!archive.history.empty()) {
            NL_TRY_VOID(into.write(wal_history_name(archive.segment(0).timeline), archive.history));
        }
    }
    WalReader reader(target);
    if (!plan.stops_at_backup) {
        NL_TRY_VOID(WalDownload(data, store, plan).run(into, reader));
    }
    std::vector<std::pair<const char*, std::string>> settings{
        {"restore_command", fmt::format("cp {}/%f %p 2> /dev/null", kRecoveryWalDirectory)},
        {"recovery_end_command",
         fmt::format(
             "rm -r {}; sed -i \"/{}$/d\" {}",
             kRecoveryWalDirectory,
             kRecoverySettingSuffix,
             kPostgresSettingsFile
         )},
        {"recovery_target_timeline", fmt::format("{}", plan.archives.front().timeline)},
        {"recovery_target_action", "promote"},
        // Applications must not read the old data while it is being recovered.
        {"hot_standby", "off"},
        // This retains the new timeline's log until the archiver has created its slot.
        {"wal_keep_size", "256MB"},
    };
    if (plan.stops_at_backup) {
        settings.emplace_back("recovery_target", "immediate");
    } else if (reader.has_passed_target()) {
        // PostgreSQL refuses to start if no transaction ends after the target.
        settings.emplace_back("recovery_target_time", recovery_time_text(target));
    }
    std::string lines;
    for (const auto& [name, value] : settings) {
        lines += fmt::format("{} = '{}' {}\n", name, value, kRecoverySettingSuffix);
    }
    NL_TRY_VOID(add_postgres_settings(data, lines));
    NL_TRY_VOID(data.files.write("recovery.signal", ""));
    return reader.last_commit();
}

// PostgreSQL names an unknown setting in the error with which it exits.
Result<void> keep_database_closed(const PostgresDirectory& data) {
    return add_postgres_settings(
        data, "restored_from_an_inconsistent_backup = 'see the output of the restore'\n"
    );
}

}  // namespace nl::backup
