// The tasks that list, restore and export one path of a backup. restic writes only to the task's
// own directory, because a running job could plant links in the volume.
#include "backup/backup_session.h"
#include "backup/confined_directory.h"
#include "backup/helper_check.h"
#include "backup/tree_merge.h"
#include "backup/volume_copy.h"
#include "base/value_access.h"
#include "io/file_system.h"
#include "io/files.h"
#include "wire/value_json.h"

#include <archive.h>
#include <archive_entry.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::backup {
namespace {

/// A listing must fit into one of the task's log files.
constexpr std::size_t kListingBytesMax = std::size_t{model::kListingLogMb - 1} << 20;
/// The task has little memory, so the table is printed in parts.
constexpr std::size_t kListedRowsAtOnce = 10'000;
constexpr std::size_t kListedColumnsBytes = 60;
constexpr std::size_t kListingReadBytes = 64U << 10;
/// An export waits this long for its download, plus the time that it takes at this rate.
constexpr Duration kExportTimeout = minutes(10);
constexpr std::int64_t kExportBytesPerSecondMin = 256 << 10;
constexpr Duration kExportPollInterval = milliseconds(100);

struct ListedFile {
    std::string path;
    /// As in struct stat.
    std::int64_t mode{};
    std::int64_t uid{};
    std::int64_t gid{};
    std::int64_t size{};
    WallTime time;
};
using ListedFileSink = std::function<Result<void>(const ListedFile&)>;

Result<void> read_restic_listing(int input, const ListedFileSink& take) {
    std::string pending;
    std::string block(kListingReadBytes, '\0');
    for (ssize_t count = 0; (count = ::read(input, block.data(), block.size())) > 0;) {
        pending.append(block, 0, static_cast<std::size_t>(count));
        std::size_t at = 0;
        for (std::size_t end = 0; (end = pending.find('\n', at)) != std::string::npos;
             at = end + 1) {
            const Value node = wire::parse_json(pending.substr(at, end - at)).value_or(Value());
            const std::string type = text_at(node, {"type"});
            const std::string path = text_at(node, {"path"});
            if (type.empty() || path.empty()) {
                continue;
            }
            const std::int64_t kind = type == "dir"       ? S_IFDIR
                                      : type == "symlink" ? S_IFLNK
                                                          : S_IFREG;
            NL_TRY_VOID(take(
                {.path = path.substr(1),
                 .mode = kind | (int_at(node, {"mode"}) & ACCESSPERMS),
                 .uid = int_at(node, {"uid"}),
                 .gid = int_at(node, {"gid"}),
                 .size = int_at(node, {"size"}),
                 .time = parse_rfc3339(text_at(node, {"mtime"})).value_or(WallTime{})}
            ));
        }
        pending.erase(0, at);
    }
    return {};
}

Result<void> read_tar_listing(int input, const ListedFileSink& take) {
    const std::unique_ptr<archive, int (*)(archive*)> tar(archive_read_new(), archive_read_free);
    archive_read_support_format_tar(tar.get());
    int code = archive_read_open_fd(tar.get(), input, kListingReadBytes);
    archive_entry* entry = nullptr;
    while (code == ARCHIVE_OK || code == ARCHIVE_WARN) {
        code = archive_read_next_header(tar.get(), &entry);
        const char* name =
            code == ARCHIVE_OK || code == ARCHIVE_WARN ? archive_entry_pathname(entry) : nullptr;
        if (name != nullptr) {
            const std::string path = name;
            NL_TRY_VOID(take(
                {.path = path.substr(0, path.find_last_not_of('/') + 1),
                 .mode = archive_entry_mode(entry),
                 .uid = archive_entry_uid(entry),
                 .gid = archive_entry_gid(entry),
                 .size = archive_entry_size(entry),
                 .time = WallTime{seconds(archive_entry_mtime(entry)).ns}}
            ));
        }
    }
    return code == ARCHIVE_EOF ? Result<void>() : failure("the backup's archive cannot be read");
}

Result<ResticSnapshot> chosen_snapshot(
    const BackupSession& session, std::vector<ResticSnapshot> all
) {
    const model::BackupOrder& order = session.permit.order;
    if (order.target_time != 0) {
        std::erase_if(all, [&](const ResticSnapshot& one) {
            return one.backup.time > order.target_time;
        });
        if (all.empty()) {
            return failure(
                "no backup is as old as {}; `volume backup -list` shows them",
                to_rfc3339(WallTime{order.target_time})
            );
        }
    }
    return choose_snapshot(all, order.backup_id, session.permit.series, session.permit.continues);
}

std::string backup_title(const BackupSession& session, const model::VolumeBackup& backup) {
    return fmt::format("{} of {}", backup.id, session.host.time(WallTime{backup.time}));
}

std::unexpected<Error> missing_path(
    const BackupSession& session, const model::VolumeBackup& backup
) {
    return failure(
        "backup {} has no \"{}\". Paths begin at the volume's root, and `volume backup -files` "
        "lists them. If it was deleted before that time, choose an earlier backup with -backup or "
        "-time",
        backup_title(session, backup),
        session.permit.order.path
    );
}

/// Restores the ordered path into the task's directory, calls `use`, and deletes what is left.
Result<void> with_restored_path(
    BackupSession& session,
    Restic& restic,
    const std::vector<ResticSnapshot>& all,
    const std::function<Result<void>(const model::VolumeBackup&)>& use
) {
    NL_TRY(const ResticSnapshot snapshot, chosen_snapshot(session, all));
    const std::string& path = session.permit.order.path;
    NL_TRY_VOID(io::make_directories(api::kRestoredFilesPath, S_IRWXU));
    // The node's tasks share this disk, but a small file must fit even if it is nearly full.
    session.check_resources = [reserve = std::min(kRestoreReserveBytes, free_disk_bytes(".") / 2)] {
        return free_disk_bytes(".") >= reserve ? Result<void>()
                                               : failure(
                                                     "the node's data directory has no room for "
                                                     "this path: free space, or restore it in parts"
                                                 );
    };
    Result<void> done = restic.restore(snapshot.backup, api::kRestoredFilesPath, path);
    session.check_resources = {};
    std::error_code error;
    const auto restored = std::filesystem::symlink_status(
        std::filesystem::path(api::kRestoredFilesPath) / path, error
    );
    // The path may lead through a restored link, and then names nothing in the backup.
    const std::string parent = std::filesystem::path(path).parent_path();
    if (done && (!std::filesystem::exists(restored) ||
                 !ConfinedDirectory::open(api::kRestoredFilesPath, parent))) {
        done = missing_path(session, snapshot.backup);
    }
    if (done && snapshot.backup.consistency == model::kInconsistentBackup) {
        session.host.line(
            "Warning: files changed while this backup read them, so check what you get."
        );
    }
    done = done ? use(snapshot.backup) : done;
    std::filesystem::remove_all(api::kRestoredFilesPath, error);
    return done;
}

}  // namespace

Result<void> list_files(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
) {
    NL_TRY(const ResticSnapshot snapshot, chosen_snapshot(session, all));
    const std::string& path = session.permit.order.path;
    std::vector<Row> rows{{"Mode", "Owner", "Size", "Modified", "Path"}};
    std::size_t bytes = 0;
    std::size_t count = 0;
    bool is_cut_off = false;
    const auto print_rows = [&] {
        const std::string table = session.host.table(rows);
        if (count < rows.size()) {
            session.host.line("Backup {}\n{}", backup_title(session, snapshot.backup), table);
        } else if (rows.size() > 1) {
            session.host.line("{}", std::string_view(table).substr(table.find('\n') + 1));
        }
        rows.resize(1);
    };
    const auto add = [&](const ListedFile& file) -> Result<void> {
        if (!is_within_path(file.path, path) || is_cut_off) {
            return {};
        }
        const bool is_directory = (file.mode & S_IFMT) == S_IFDIR;
        // A name must not be able to forge lines, or to control the terminal.
        const bool is_plain =
            std::ranges::none_of(file.path, [](unsigned char c) { return c < ' ' || c == '\x7f'; });
        const std::string name = is_plain ? file.path : wire::write_json(Value(file.path));
        rows.push_back(
            {fmt::format("{:03o}", file.mode & ACCESSPERMS),
             fmt::format("{}:{}", file.uid, file.gid),
             is_directory                      ? "-"
             : (file.mode & S_IFMT) == S_IFLNK ? "link"
                                               : binary_size(static_cast<std::uint64_t>(file.size)),
             session.host.time(file.time),
             name + (is_directory ? "/" : "")}
        );
        if (++count % kListedRowsAtOnce == 0) {
            print_rows();
        }
        bytes += kListedColumnsBytes + name.size();
        is_cut_off = bytes > kListingBytesMax;
        return is_cut_off ? fail(ErrorCode::TooLarge, "the listing is too long") : Result<void>();
    };
    const Result<void> read = restic.read_contents(snapshot.backup, path, [&](int input) {
        return snapshot.backup.format.empty() ? read_restic_listing(input, add)
                                              : read_tar_listing(input, add);
    });
    if (!is_cut_off) {
        NL_TRY_VOID(read);
    }
    if (count == 0 && !path.empty()) {
        return missing_path(session, snapshot.backup);
    }
    print_rows();
    if (is_cut_off) {
        return failure(
            "only the first {} entries are listed: choose a directory or a file with -path", count
        );
    }
    return {};
}

Result<void> restore_path(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
) {
    NL_TRY(const VolumeDirectory directory, session.volume());
    return with_restored_path(
        session,
        restic,
        all,
        [&](const model::VolumeBackup& backup) -> Result<void> {
            NL_TRY_VOID(session.check_permit(kBackupServerTimeout));
            const MergeOptions options{
                .replaces = session.permit.order.replace,
                .is_volume = true,
                .is_in_use = !session.permit.writers.empty()
            };
            NL_TRY(
                const MergeResult merged,
                merge_tree(api::kRestoredFilesPath, directory.path, options)
            );
            session.host.line(
                "{}",
                merged.summary(fmt::format(
                    "\"{}\" from backup {}",
                    session.permit.order.name,
                    backup_title(session, backup)
                ))
            );
            return merged.check_complete(options);
        }
    );
}

Result<void> export_path(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
) {
    return with_restored_path(
        session,
        restic,
        all,
        [&](const model::VolumeBackup& backup) -> Result<void> {
            NL_TRY_VOID(io::write_file_atomic(api::kExportEndPath, "", S_IRUSR));
            const std::int64_t bytes =
                survey_volume(api::kRestoredFilesPath).value_or(VolumeSurvey{}).disk_bytes;
            const Instant deadline =
                io::now() + kExportTimeout + seconds(bytes / kExportBytesPerSecondMin);
            session.host.line("{}{}", api::kExportReadyPrefix, backup_title(session, backup));
            // The command stops this job after its download.
            while (!is_backup_stopped() && io::now() < deadline) {
                sleep_for(kExportPollInterval);
            }
            // A download that is still running must not look complete.
            return io::remove_file(api::kExportEndPath);
        }
    );
}

}  // namespace nl::backup
