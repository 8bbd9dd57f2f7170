#include "backup/postgres_recovery.h"

#include "backup/volume_copy.h"
#include "base/strings.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace nl::backup {
namespace {

constexpr const char* kRecoveryWalDirectory = "nomad-recovery";
constexpr const char* kRecoverySettingSuffix = "# nomad-lite recovery";

/// Returns the longest copy of the segment among `included` and the archives, or no bytes.
Result<Bytes> read_planned_segment(
    WalStore& store, const RecoveryPath& path, const WalSegment& segment, Bytes included
) {
    for (const WalArchive* archive : path.archives_with(segment)) {
        auto stored = store.read_segment(*archive, static_cast<std::int64_t>(segment.number));
        if (stored ? stored->size() > included.size()
                   : stored.error().code != ErrorCode::NotFound) {
            return stored;
        }
    }
    return included;
}

using SegmentVisitor = std::function<Result<void>(const WalSegment&, BytesView content)>;

/// Reads the segments from `first` to the reader's target or the archive's end. `backup` is the
/// restored base backup, which has WAL too, or null.
Result<void> read_planned_wal(
    WalStore& store,
    const RecoveryPlan& plan,
    const PostgresDirectory* backup,
    std::int64_t first,
    WalReader& reader,
    const SegmentVisitor& visit
) {
    const RecoveryPath path(plan);
    bool continues = true;
    for (std::int64_t number = first; !reader.has_passed_target(); ++number) {
        const WalSegment segment = path.segment(number);
        Bytes included = backup == nullptr ? "" : backup->read_wal(segment).value_or("");
        NL_TRY(
            const Bytes content, read_planned_segment(store, path, segment, std::move(included))
        );
        if (content.empty() && number > plan.archives.front().last) {
            break;
        }
        // PostgreSQL would take this for the end of the log, and start without the rest.
        if (content.empty() || !continues) {
            return fail(
                ErrorCode::Corruption,
                "the archived WAL is {} {}; restore to an earlier point with {}",
                content.empty() ? "missing the segment" : "damaged before the segment",
                segment.name(),
                reader.last_commit().is_zero() ? "-backup " + plan.snapshot.backup.id
                                               : "-time " + to_rfc3339(reader.last_commit())
            );
        }
        NL_TRY_VOID(visit(segment, content));
        continues = reader.read(segment, content);
    }
    return {};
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
    const PostgresDirectory& data,
    WalStore& store,
    const RecoveryPlan& plan,
    WallTime target,
    std::int64_t reserve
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
        NL_TRY(const WalSegment start, data.backup_start());
        const auto write = [&](const WalSegment& segment, BytesView content) -> Result<void> {
            if (free_disk_bytes(into.path()) < reserve) {
                return fail(
                    ErrorCode::ResourceExhausted, "the disk is too full for the WAL to replay"
                );
            }
            return into.write(segment.name(), content, segment.bytes);
        };
        NL_TRY_VOID(read_planned_wal(
            store, plan, &data, static_cast<std::int64_t>(start.number), reader, write
        ));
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
        // A primary ignores these, so its configuration may have them from an earlier recovery.
        {"recovery_min_apply_delay", "0"},
        {"recovery_target", ""},
        {"recovery_target_lsn", ""},
        {"recovery_target_name", ""},
        {"recovery_target_time", ""},
        {"recovery_target_xid", ""},
    };
    if (plan.stops_at_backup || (reader.has_passed_target() && reader.stop_position() == 0)) {
        settings.emplace_back("recovery_target", "immediate");
    } else if (reader.has_passed_target()) {
        // A time would stop just before the next commit. DROP DATABASE has done its damage by then.
        settings.emplace_back("recovery_target_lsn", format_wal_position(reader.stop_position()));
        settings.emplace_back("recovery_target_inclusive", "on");
    }
    std::string lines;
    for (const auto& [name, value] : settings) {
        lines += fmt::format("{} = '{}' {}\n", name, value, kRecoverySettingSuffix);
    }
    NL_TRY_VOID(add_postgres_settings(data, lines));
    NL_TRY_VOID(data.files.write("recovery.signal", ""));
    return reader.last_commit();
}

Result<void> link_pending_wal(const PostgresDirectory& data) {
    const auto from = data.files.subdirectory(kRecoveryWalDirectory);
    const auto to = data.files.subdirectory("pg_wal");
    if (!from || !to) {
        return {};
    }
    NL_TRY(const auto names, from->list());
    for (const std::string& name : names) {
        // The backup's own copy stays, and a file system may have no hard links.
        if (::link((from->path() + "/" + name).c_str(), (to->path() + "/" + name).c_str()) != 0 &&
            errno == ENOSPC) {
            return fail(
                ErrorCode::ResourceExhausted,
                "cannot add {} to pg_wal: {}",
                name,
                std::strerror(errno)
            );
        }
    }
    return {};
}

std::int64_t pending_wal_bytes(const PostgresDirectory& data) {
    const auto wal = data.files.subdirectory(kRecoveryWalDirectory);
    return wal ? survey_volume(wal->path() + "/.").value_or(VolumeSurvey{}).disk_bytes : 0;
}

Result<void> verify_wal(WalStore& store, const RecoveryPlan& plan) {
    WalReader reader({});
    const auto ignore = [](const WalSegment&, BytesView) { return Result<void>(); };
    return read_planned_wal(store, plan, nullptr, RecoveryPath(plan).first(), reader, ignore);
}

// PostgreSQL names an unknown setting in the error with which it exits.
Result<void> keep_database_closed(const PostgresDirectory& data) {
    return add_postgres_settings(
        data, "restored_from_an_inconsistent_backup = 'see the output of the restore'\n"
    );
}

}  // namespace nl::backup
