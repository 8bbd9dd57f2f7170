// The task that archives a database's WAL. One thread uploads, and the other talks to the servers,
// so archiving continues while they are unreachable.
#include "backup/archive_auditor.h"
#include "backup/archive_fence.h"
#include "backup/backup_session.h"
#include "backup/cluster_probe.h"
#include "backup/permitted_store.h"
#include "backup/wal_archiver.h"
#include "io/clock.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

namespace nl::backup {
namespace {

/// A lost machine costs this much data, plus the time of an upload.
constexpr Duration kWalUploadInterval = seconds(10);
/// The interval while the database is being created or recovered.
constexpr Duration kWalStartInterval = seconds(1);
constexpr Duration kWalRoundTimeout = minutes(5);
/// How long the last upload may take after the database has stopped.
constexpr Duration kWalLastRoundTimeout = seconds(20);
constexpr Duration kArchiverPollInterval = seconds(1);
constexpr Duration kArchiverIdleReportInterval = seconds(30);
/// The slot's limit follows the disk's free space at this interval.
constexpr Duration kSlotRefreshInterval = minutes(5);
constexpr Duration kSlotRetryInterval = seconds(3);
constexpr Duration kSlotReleaseInterval = seconds(30);
/// A probe is answered only if a server has responded within this time.
constexpr Duration kServerContactAgeMax = seconds(10);
/// Failures that a starting database or agent causes are reported only after this time.
constexpr Duration kArchiverGracePeriod = minutes(1);

class WalUploader {
public:
    struct State {
        /// The result of the last round that succeeded.
        WalArchiver::Progress progress;
        /// The result of the last round.
        Result<void> result;
        std::uint64_t uploads{};
        /// True if the last successful round began after the slot was created. Before that,
        /// PostgreSQL may remove the archive's next segment, and a base backup would be wasted.
        bool is_protected{};
        bool is_fenced{};
        api::StoreObservation store;
    };

    WalUploader(const std::string& volume, const BackupSession& session)
        : volume_(volume),
          state_directory_(session.host.state),
          permit_(session.permit),
          identity_(session.facts.store),
          thread_([this] { run(); }) {}
    ~WalUploader() { finish(); }
    WalUploader(const WalUploader&) = delete;
    WalUploader& operator=(const WalUploader&) = delete;

    /// Call it with each permit that a server has just given.
    void configure(const model::BackupPermit& permit, const api::StoreIdentity& store) {
        const std::scoped_lock lock(mutex_);
        contact_time_ = io::now();
        permit_ = permit;
        identity_ = store;
    }

    /// Starts a round at once, the first time that it is called.
    void note_slot() {
        const std::scoped_lock lock(mutex_);
        has_slot_ = true;
        wake_.notify_one();
    }

    State state() const {
        const std::scoped_lock lock(mutex_);
        return state_;
    }

    /// Uploads what is left, and stops.
    void finish() {
        {
            const std::scoped_lock lock(mutex_);
            deadline_ = deadline_.value_or(io::now() + kWalLastRoundTimeout);
        }
        wake_.notify_one();
        if (thread_.joinable()) {
            thread_.join();
        }
    }

private:
    Result<WalArchiver::Progress> upload(
        const model::BackupPermit& permit, const api::StoreIdentity& identity, bool has_servers
    ) {
        const auto before = std::exchange(
            seen_,
            agent::observe_store(
                permit.store_path, state_directory_, identity, agent::StoreUse::BackUp
            )
        );
        if (seen_.mark != before.mark || !before.wrong_path.empty()) {
            // Another store may now be at the same path.
            archiver_.reset();
        }
        NL_TRY_VOID(agent::require_own_store(seen_, identity));
        if (!archiver_ || std::exchange(repository_, permit.repository) != permit.repository) {
            archiver_.emplace(volume_, permit.series, true);
            repository_ = permit.repository;
        }
        const auto given_up = [this, until = io::now() + kWalRoundTimeout] {
            const std::scoped_lock lock(mutex_);
            return io::now() >= deadline_.value_or(until);
        };
        NL_TRY(WalStore store, WalStore::open(permit, given_up, io::kS3RetryBriefly));
        // A standby stays at the short interval, which would multiply these requests.
        if (!is_standby_ || io::now() >= store_check_time_ + kWalUploadInterval) {
            store_check_time_ = io::now();
            // If the store does not answer, the database is left as it is.
            is_fenced_ = obey_fence(store, volume_, permit.series).value_or(is_fenced_);
            if (const auto objects = open_permitted_store(permit, given_up, io::kS3RetryBriefly);
                objects && has_servers) {
                static_cast<void>(answer_cluster_probe(**objects, permit.probe_name));
            }
        }
        NL_TRY_VOID(store.upload_spool(volume_, permit.series));
        return archiver_->catch_up(store, io::wall_now());
    }

    void run() {
        std::unique_lock lock(mutex_);
        for (bool is_last = false; !is_last;) {
            const model::BackupPermit permit = permit_;
            const api::StoreIdentity identity = identity_;
            is_last = deadline_.has_value();
            const bool had_slot = has_slot_;
            const bool has_servers = io::now() < contact_time_ + kServerContactAgeMax;
            lock.unlock();
            const auto round = upload(permit, identity, has_servers);
            is_standby_ = round && round->is_standby;
            lock.lock();
            state_.result = round ? Result<void>() : std::unexpected(round.error());
            state_.is_fenced = is_fenced_;
            state_.store = seen_;
            state_.progress = round.value_or(state_.progress);
            state_.uploads += round && round->has_uploaded ? 1U : 0U;
            state_.is_protected = state_.is_protected || (round && had_slot);
            if (round && round->is_behind) {
                is_last = false;
                continue;
            }
            const bool is_starting =
                round ? round->archive.id.empty() : round.error().code == ErrorCode::NotFound;
            wake_.wait_for(
                lock,
                std::chrono::nanoseconds((is_starting ? kWalStartInterval : kWalUploadInterval).ns),
                [&] { return deadline_.has_value() || has_slot_ != had_slot; }
            );
        }
    }

    // Only the thread uses these.
    std::string volume_;
    std::string state_directory_;
    std::string repository_;
    std::optional<WalArchiver> archiver_;
    api::StoreObservation seen_;
    bool is_fenced_{false};
    bool is_standby_{false};
    Instant store_check_time_{io::now() - kWalUploadInterval};

    mutable std::mutex mutex_;
    std::condition_variable wake_;
    model::BackupPermit permit_;
    api::StoreIdentity identity_;
    State state_;
    bool has_slot_{false};
    Instant contact_time_{io::now()};
    /// Set by finish().
    std::optional<Instant> deadline_;
    std::thread thread_;
};

/// Passes on an error only once errors have lasted for the grace period.
class LastingError {
public:
    Result<void> filter(const Result<void>& result) {
        since_ = result ? std::nullopt : std::optional(since_.value_or(io::now()));
        return since_ && io::now() >= *since_ + kArchiverGracePeriod ? result : Result<void>();
    }

private:
    std::optional<Instant> since_;
};

class ArchiveTask {
public:
    ArchiveTask(BackupSession& session, const std::string& volume)
        : session_(session), volume_(volume), uploader_(volume, session), auditor_(session) {}

    Result<void> run() {
        LastingError rejection;
        for (; !is_backup_stopped(); sleep_for(kArchiverPollInterval)) {
            const auto permit = session_.fetch_permit({});
            const bool is_rejected = !permit && permit.error().code != ErrorCode::Unavailable;
            NL_TRY_VOID(
                rejection.filter(is_rejected ? std::unexpected(permit.error()) : Result<void>())
            );
            if (!permit || !permit->waits_for.empty()) {
                continue;
            }
            session_.permit = *permit;
            if (permit->writers.empty()) {
                break;
            }
            uploader_.configure(*permit, session_.facts.store);
            const WalUploader::State state = uploader_.state();
            maintain_slot(state);
            release_standby_slot(state.progress.is_standby);
            audit(state);
            report(state);
        }
        uploader_.finish();
        const WalUploader::State state = uploader_.state();
        session_.report.archive = state.progress.archive;
        session_.report_facts.store = state.store;
        const bool is_missing = !state.result && state.result.error().code == ErrorCode::NotFound;
        session_.report.error = state.result || is_missing ? "" : state.result.error().message;
        if (!session_.permit.archives && !session_.permit.command_alloc.empty()) {
            // If this fails, the slot's limit still applies.
            static_cast<void>(session_.run_command("release", session_.permit.command_task, true));
        }
        return {};
    }

private:
    void maintain_slot(const WalUploader::State& state) {
        const WalArchiver::Progress& progress = state.progress;
        const bool switches = progress.wants_switch && state.uploads != slot_uploads_;
        const bool is_wanted = switches || progress.needed_position != slot_position_;
        if (progress.needed_position == 0 || session_.permit.command_alloc.empty()) {
            slot_error_ = slot_failures_.filter({});
            return;
        }
        if (io::now() < slot_time_ + (is_wanted ? kSlotRetryInterval : kSlotRefreshInterval)) {
            return;
        }
        const auto done = session_.run_command(
            "slot",
            session_.permit.command_task,
            true,
            {{"data", format_wal_position(progress.needed_position)},
             {"free", fmt::format("{}", free_disk_bytes(volume_) >> 20)},
             {"switch", switches ? "true" : "false"}}
        );
        slot_time_ = io::now();
        slot_uploads_ = state.uploads;
        slot_position_ = done ? progress.needed_position : 0;
        slot_error_ = slot_failures_.filter(done);
        if (done) {
            uploader_.note_slot();
        }
    }

    /// A former primary still has its slot, which would retain WAL up to the limit.
    void release_standby_slot(bool is_standby) {
        is_slot_released_ = is_slot_released_ && is_standby;
        if (is_standby && !is_slot_released_ && !session_.permit.command_alloc.empty() &&
            io::now() >= release_time_ + kSlotReleaseInterval) {
            is_slot_released_ =
                session_.run_command("release", session_.permit.command_task, true).has_value();
            release_time_ = io::now();
        }
    }

    void audit(const WalUploader::State& state) {
        // What another directory lacks says nothing about the store.
        const bool audits = state.store.wrong_path.empty();
        const auto found = auditor_.poll(audits ? state.progress.archive.id : "");
        if (!found || !session_.check_store(agent::StoreUse::Read)) {
            return;
        }
        model::BackupReport& sent = session_.report;
        if (!*found && found->error().code != ErrorCode::Corruption) {
            // The uploads report a store that does not respond.
            session_.host.line("The store could not be checked: {}", found->error().message);
            return;
        }
        sent.checked_backup_id = auditor_.last_backup_id();
        if (!*found) {
            sent.checks = {{state.progress.archive.id, found->error().message, 0}};
        } else {
            const ArchiveAuditor::Findings& findings = **found;
            sent.checks.assign(findings.check.problem.empty() ? 0U : 1U, findings.check);
            sent.fork = findings.fork;
            report_due_ =
                sent.checks.empty() && sent.fork.archive.empty() ? report_due_ : io::now();
        }
    }

    void report(const WalUploader::State& state) {
        // A database that is being created lacks some of its files.
        const bool is_missing = !state.result && state.result.error().code == ErrorCode::NotFound;
        const Result<void> missing =
            missing_files_.filter(is_missing ? state.result : Result<void>());
        const Result<void>& uploaded = is_missing ? missing : state.result;
        const Result<void>& result = uploaded ? slot_error_ : uploaded;
        const std::string error =
            state.is_fenced
                ? "the database was stopped, because it has been restored on another node"
            : result ? ""
                     : result.error().message;
        model::BackupReport& sent = session_.report;
        model::ArchiveProgress archive = state.progress.archive;
        archive.id = state.is_protected ? archive.id : "";
        if (archive.id != sent.archive.id && !archive.id.empty()) {
            session_.host.line("Archiving to {}", archive.id);
        }
        if (error != sent.error) {
            session_.host.line("{}", error.empty() ? "Archiving works again" : error);
        }
        if (error != sent.error || archive.id != sent.archive.id ||
            state.uploads != reported_uploads_) {
            report_due_ = io::now();
        }
        sent.error = error;
        sent.archive = archive;
        session_.report_facts.store = state.store;
        reported_uploads_ = state.uploads;
        if (io::now() >= report_due_ && session_.send_report({})) {
            report_due_ = io::now() + kArchiverIdleReportInterval;
            // A base backup may have repaired the problem by the next report.
            sent.checks.clear();
        }
    }

    BackupSession& session_;
    std::string volume_;
    WalUploader uploader_;
    ArchiveAuditor auditor_;
    LastingError missing_files_;
    LastingError slot_failures_;
    Result<void> slot_error_;
    Instant slot_time_{io::now() - kSlotRefreshInterval};
    std::uint64_t slot_position_{0};
    std::uint64_t slot_uploads_{0};
    bool is_slot_released_{false};
    Instant release_time_{io::now() - kSlotReleaseInterval};
    Instant report_due_{io::now()};
    std::uint64_t reported_uploads_{0};
};

}  // namespace

Result<void> archive_wal(BackupSession& session) {
    // A database that ran only briefly still gets its last round.
    if (!session.permit.archives) {
        return {};
    }
    NL_TRY(const VolumeDirectory directory, session.volume());
    return ArchiveTask(session, directory.path).run();
}

}  // namespace nl::backup
