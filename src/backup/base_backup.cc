#include "backup/base_backup.h"

#include "backup/postgres_server.h"
#include "drivers/files/tar_writer.h"
#include "drivers/files/tree_walk.h"
#include "io/files.h"
#include "model/backup_directories.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <set>
#include <thread>
#include <utility>

namespace nl::backup {
namespace {

constexpr Duration kPostgresReadyWithin = seconds(30);
constexpr std::size_t kBaseBackupChunkBytes = 256U << 10;
constexpr std::size_t kBackupLabelBytesMax = 64U << 10;
constexpr int kBasePipePollMs = 200;
/// How often finished WAL segments are added between files, before PostgreSQL can reuse them.
constexpr Duration kBaseWalInterval = milliseconds(200);

/// Runs pg_basebackup, and reads its output through a named pipe.
class BaseBackupSource {
public:
    BaseBackupSource(BackupSession& session, ConfinedDirectory directory, io::UniqueFd pipe)
        : session_(session), directory_(std::move(directory)), pipe_(std::move(pipe)) {}
    ~BaseBackupSource() {
        is_cancelled_ = true;
        static_cast<void>(directory_.remove(model::kBaseBackupPipe));
        pipe_.reset();
        if (thread_.joinable()) {
            thread_.join();
        }
    }
    BaseBackupSource(const BaseBackupSource&) = delete;
    BaseBackupSource& operator=(const BaseBackupSource&) = delete;

    /// Returns once the first bytes have arrived, or the command has failed.
    static Result<std::unique_ptr<BaseBackupSource>> start(
        BackupSession& session, const PostgresDirectory& data, bool in_helper
    ) {
        NL_TRY(const FileOwner owner, data.files.owner());
        NL_TRY(
            ConfinedDirectory directory,
            ConfinedDirectory::open(in_helper ? kSharedDirectory : data.files.path())
        );
        NL_TRY(io::UniqueFd pipe, directory.make_pipe(model::kBaseBackupPipe, owner));
        auto out =
            std::make_unique<BaseBackupSource>(session, std::move(directory), std::move(pipe));
        if (in_helper) {
            NL_TRY(out->relay_, SocketRelay::start(data, out->directory_));
        }
        const std::string task =
            in_helper ? session.permit.helper_task : session.permit.command_task;
        const Query arguments{{"data", in_helper ? "" : data.directory_in_task()}};
        out->thread_ =
            std::thread([self = out.get(), task, arguments] { self->run(task, arguments); });
        NL_TRY(const BytesView first, out->read());
        out->unread_ = first;
        return out;
    }

    /// Returns bytes that are valid until the next call. The end is reported, as no bytes, only if
    /// pg_basebackup has succeeded.
    Result<BytesView> read() {
        if (!unread_.empty()) {
            return std::exchange(unread_, {});
        }
        // The servers limit how long the command runs.
        for (;;) {
            const bool had_ended = has_ended_;
            if (had_ended) {
                NL_TRY_VOID(result_);
            }
            const ssize_t count = ::read(pipe_.get(), buffer_.data(), buffer_.size());
            if (count > 0 || had_ended) {
                return BytesView(buffer_).substr(
                    0, count > 0 ? static_cast<std::size_t>(count) : 0
                );
            }
            // A pipe without a writer is always readable.
            pollfd waiting{count == 0 ? -1 : pipe_.get(), POLLIN, 0};
            ::poll(&waiting, 1, kBasePipePollMs);
        }
    }

private:
    void run(const std::string& task, const Query& arguments) {
        result_ = session_.run_command("stream", task, true, arguments, &is_cancelled_);
        has_ended_ = true;
    }

    BackupSession& session_;
    ConfinedDirectory directory_;
    io::UniqueFd pipe_;
    std::unique_ptr<SocketRelay> relay_;
    Bytes buffer_ = Bytes(kBaseBackupChunkBytes, '\0');
    BytesView unread_;
    /// Valid once `has_ended_` is set.
    Result<void> result_;
    std::atomic<bool> has_ended_{false};
    std::atomic<bool> is_cancelled_{false};
    std::thread thread_;
};

/// A server that demands a password or has no socket can be reached only from its own task. There
/// pg_basebackup is a single process, so it leaves no child for the server to inherit.
Result<std::unique_ptr<BaseBackupSource>> start_base_backup(
    BackupSession& session, const PostgresDirectory& data
) {
    std::string reason = session.permit.no_helper_reason;
    if (!session.permit.helper_task.empty()) {
        auto source = BaseBackupSource::start(session, data, true);
        if (source || is_backup_stopped()) {
            return source;
        }
        reason = source.error().message;
    }
    session.host.line(
        "pg_basebackup runs in the database's own task{}{}", reason.empty() ? "" : ": ", reason
    );
    return BaseBackupSource::start(session, data, false);
}

class BaseBackupArchive {
public:
    BaseBackupArchive(
        BackupSession& session,
        const PostgresDirectory& data,
        BaseBackupSource& source,
        const Restic::Sink& sink
    )
        : session_(session), data_(data), source_(source), tar_(sink) {}

    /// Returns the segment at which the backup's recovery starts.
    Result<WalSegment> write(const std::string& volume) {
        NL_TRY(owner_, data_.files.owner());
        NL_TRY_VOID(add_database());
        if (!start_) {
            return failure("the output of pg_basebackup has no backup_label");
        }
        // The backup's last record has been flushed, so the current segment is the last one needed.
        NL_TRY_VOID(add_wal(true));
        if (const auto options = data_.files.read(kPostgresStartFile)) {
            NL_TRY_VOID(
                tar_.add(database_file(kSavedStartFile, S_IFREG | S_IRUSR, std::ssize(*options)))
            );
            NL_TRY_VOID(tar_.write(*options));
        }
        NL_TRY_VOID(add_links(volume));
        NL_TRY_VOID(add_other_files(volume));
        NL_TRY_VOID(tar_.end());
        return *start_;
    }

private:
    Result<void> add_database() {
        archive_read_support_format_tar(input_.get());
        const auto read = [](archive*, void* self, const void** bytes) -> la_ssize_t {
            auto& own = *static_cast<BaseBackupArchive*>(self);
            own.last_read_ = own.source_.read();
            *bytes = own.last_read_ ? own.last_read_->data() : nullptr;
            return own.last_read_ ? std::ssize(*own.last_read_) : -1;
        };
        archive_entry* entry = nullptr;
        int status = archive_read_open(input_.get(), this, nullptr, read, nullptr);
        while (status == ARCHIVE_OK || status == ARCHIVE_WARN) {
            if (entry != nullptr) {
                NL_TRY_VOID(add_entry(entry));
            }
            status = archive_read_next_header(input_.get(), &entry);
        }
        if (status != ARCHIVE_EOF) {
            return unreadable();
        }
        while (last_read_ && !last_read_->empty()) {
            last_read_ = source_.read();
        }
        return last_read_ ? Result<void>() : unreadable();
    }

    std::unexpected<Error> unreadable() const {
        const char* why = archive_error_string(input_.get());
        return last_read_
                   ? failure(
                         "the output of pg_basebackup is invalid: {}", why == nullptr ? "" : why
                     )
                   : std::unexpected(last_read_.error());
    }

    protocol::VolumeFile database_file(std::string_view name, mode_t mode, std::int64_t size)
        const {
        return {
            .path = fmt::format("{}{}{}", data_.relative, data_.relative.empty() ? "" : "/", name),
            .mode = mode,
            .uid = owner_.uid,
            .gid = owner_.gid,
            .size = size,
            .modified_seconds = session_.now().unix_ns / seconds(1).ns
        };
    }

    Result<void> add_entry(archive_entry* entry) {
        const char* path = archive_entry_pathname(entry);
        std::string_view name = path == nullptr ? "" : path;
        name.remove_prefix(name.starts_with("./") ? 2 : 0);
        if (name.empty() || name.starts_with(kRestoreDirectory)) {
            return {};
        }
        protocol::VolumeFile file =
            database_file(name, archive_entry_mode(entry), archive_entry_size(entry));
        file.modified_seconds = archive_entry_mtime(entry);
        const char* target = archive_entry_symlink(entry);
        file.symlink_target = target == nullptr ? "" : target;
        NL_TRY_VOID(tar_.add(file));
        if (S_ISDIR(file.mode) || S_ISLNK(file.mode)) {
            const std::string added = file.path.substr(0, file.path.find_last_not_of('/') + 1);
            (S_ISDIR(file.mode) ? directories_ : links_).insert(added);
        }
        std::string label;
        for (la_ssize_t count = 1; count != 0;) {
            count = archive_read_data(input_.get(), chunk_.data(), chunk_.size());
            if (count < 0) {
                return unreadable();
            }
            const BytesView bytes(chunk_.data(), static_cast<std::size_t>(count));
            label += name == "backup_label" && label.size() < kBackupLabelBytesMax ? bytes : "";
            NL_TRY_VOID(tar_.write(bytes));
        }
        if (!label.empty()) {
            NL_TRY(const WalHead head, data_.wal_head());
            start_ = parse_wal_name(backup_start_name(label), head.current.bytes);
            next_segment_ = start_ ? start_->number : 0;
        }
        return start_ && io::now() >= wal_due_ ? add_wal(false) : Result<void>();
    }

    Result<void> add_wal(bool includes_current) {
        wal_due_ = io::now() + kBaseWalInterval;
        NL_TRY(const WalHead head, data_.wal_head());
        if (head.current.timeline != start_->timeline || head.current.number < start_->number) {
            return failure("the running PostgreSQL does not use the data directory in this volume");
        }
        const std::uint64_t end = head.current.number + (includes_current ? 1U : 0U);
        for (; next_segment_ < end; ++next_segment_) {
            const WalSegment segment{start_->timeline, next_segment_, start_->bytes};
            NL_TRY(const Bytes content, read_segment(segment));
            NL_TRY_VOID(tar_.add(database_file(
                "pg_wal/" + segment.name(),
                S_IFREG | S_IRUSR | S_IWUSR,
                static_cast<std::int64_t>(segment.bytes)
            )));
            NL_TRY_VOID(tar_.write(content));
        }
        return {};
    }

    /// Retaining the WAL until the backup ends could fill the disk. The archive has it instead.
    Result<Bytes> read_segment(const WalSegment& segment) {
        auto local = data_.read_wal(segment);
        if (local || local.error().code != ErrorCode::NotFound) {
            return local;
        }
        const std::string id = data_.marker(session_.permit.series).id;
        if (session_.permit.archives && !id.empty()) {
            NL_TRY(WalStore store, session_.open_wal_store());
            NL_TRY(const WalArchive archived, store.archive(id));
            if (std::cmp_greater(archived.last, segment.number)) {
                return store.read_segment(archived, static_cast<std::int64_t>(segment.number));
            }
        }
        return failure(
            "PostgreSQL removed the WAL segment {} before the backup could read it; {}",
            segment.name(),
            session_.permit.archives ? "archiving does not keep up"
                                     : "set a schedule, with which the WAL is archived"
        );
    }

    /// pg_basebackup skips symlinks, such as one to a configuration file.
    Result<void> add_links(const std::string& volume) {
        NL_TRY(const io::UniqueFd root, drivers::open_tree_root(volume));
        directories_.insert(data_.relative);
        for (const std::string& path : directories_) {
            // A directory may be a link itself, as pg_wal can be, or have been dropped since.
            const auto directory = drivers::open_in_tree(root, path, O_RDONLY | O_DIRECTORY);
            if (!directory) {
                continue;
            }
            std::error_code error;
            for (std::filesystem::directory_iterator
                     at(drivers::descriptor_path(*directory), error),
                 end;
                 !error && at != end;
                 at.increment(error)) {
                const std::string link =
                    (std::filesystem::path(path) / at->path().filename()).string();
                std::error_code gone;
                if (at->is_symlink(gone) && !directories_.contains(link) &&
                    !links_.contains(link)) {
                    NL_TRY_VOID(tar_.add_tree_entry(root, link));
                }
            }
        }
        return {};
    }

    /// Adds the directories on the way to the data directory, and everything next to them.
    Result<void> add_other_files(const std::string& volume) {
        NL_TRY(const io::UniqueFd root, drivers::open_tree_root(volume));
        for (std::string path; path != data_.relative;) {
            NL_TRY(
                const io::UniqueFd directory,
                drivers::open_in_tree(root, path, O_RDONLY | O_DIRECTORY)
            );
            NL_TRY(const auto names, io::list_directory(drivers::descriptor_path(directory)));
            const std::string prefix = path.empty() ? "" : path + "/";
            path = data_.relative.substr(0, data_.relative.find('/', prefix.size()));
            for (const std::string& name : names) {
                if (prefix + name != path && is_volume_content(name)) {
                    NL_TRY_VOID(tar_.add_tree(root, prefix + name));
                }
            }
            NL_TRY_VOID(tar_.add_tree_entry(root, path));
        }
        return {};
    }

    BackupSession& session_;
    const PostgresDirectory& data_;
    BaseBackupSource& source_;
    drivers::TarWriter tar_;
    std::unique_ptr<archive, int (*)(archive*)> input_{archive_read_new(), archive_read_free};
    Result<BytesView> last_read_;
    Bytes chunk_ = Bytes(kBaseBackupChunkBytes, '\0');
    FileOwner owner_;
    std::optional<WalSegment> start_;
    std::uint64_t next_segment_{};
    Instant wal_due_;
    /// What pg_basebackup has sent, as paths in the volume.
    std::set<std::string> directories_;
    std::set<std::string> links_;
};

}  // namespace

Result<Restic::BackupResult> stream_base_backup(
    BackupSession& session,
    Restic& restic,
    const std::string& volume,
    const PostgresDirectory& data,
    ResticSnapshot labels
) {
    for (const Instant until = io::now() + kPostgresReadyWithin;
         !is_postgres_ready(data) && io::now() < until && !is_backup_stopped();) {
        sleep_for(kBackupRetryInterval);
    }
    // The archive must have begun before the backup does.
    const ArchiveMarker marker = data.marker(session.permit.series);
    labels.backup.archive = session.permit.archives && marker.parent.empty() ? marker.id : "";
    NL_TRY(const auto source, start_base_backup(session, data));
    return restic.back_up_tar(
        labels.backup.node,
        [&](const Restic::Sink& sink) -> Result<ResticSnapshot> {
            NL_TRY(
                const WalSegment start,
                BaseBackupArchive(session, data, *source, sink).write(volume)
            );
            labels.wal_start = start.name();
            labels.backup.time = session.now().unix_ns;
            return labels;
        }
    );
}

}  // namespace nl::backup
