// Routes that a backup task calls with its workload identity, to fetch its parameters and
// credentials, run the `before` and `after` commands, and report its result.
#include "api/backups/backup_reports.h"
#include "api/backups/backup_status.h"
#include "api/backups/check_settings.h"
#include "api/backups/cluster_backup.h"
#include "api/backups/probe_name.h"
#include "api/backups/restore_facts.h"
#include "api/backups/store_identity.h"
#include "api/backups/volume_deletion.h"
#include "api/handling/access.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/volumes/volume_users.h"
#include "base/strings.h"
#include "jobspec/driver_options.h"
#include "model/csi_use.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "server/backups/database_commands.h"
#include "state/commands/records.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <utility>

namespace nl::api {
namespace {

/// Cannot collide with the output directories of namespaces, whose names have no underscore.
constexpr std::string_view kBackupDirectory = "_backups";
constexpr std::string_view kWalDirectory = "_wal";
constexpr Duration kArchiveCommandTimeout = seconds(30);
/// The limit of commands whose time depends on the database's size and the store's speed.
constexpr Duration kBulkCommandTimeout = hours(24);
constexpr Duration kBackupCommandTimeout = hours(1);
/// Interval between heartbeats to the task while its command runs.
constexpr Duration kBackupCommandHeartbeat = seconds(1);

struct BackupTask {
    state::AllocView alloc;
    model::BackupOrder order;
};

Result<BackupTask> calling_backup_task(const Request& request, const Context& context) {
    const auto alloc = context.state.alloc(alloc_of_identity(request, context));
    auto order = alloc ? server::backup_order(alloc->job()) : std::nullopt;
    if (!order) {
        return fail(
            ErrorCode::PermissionDenied,
            "{}. This request requires the workload identity of a backup job",
            kPermissionDenied
        );
    }
    return BackupTask{*alloc, std::move(*order)};
}

Result<server::BackupVolume> volume_of_task(const BackupTask& task, const Context& context) {
    auto volume = server::backup_target_volume(context.state, task.alloc.namespace_(), task.order);
    if (!volume) {
        const std::string& schedule = task.alloc.job().parent_id;
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" no longer exists{}",
            task.order.name,
            schedule.empty()
                ? ""
                : fmt::format("; run `job stop {}` to stop its backup schedule", schedule)
        );
    }
    return std::move(*volume);
}

// ---- credentials

bool writes_to_volume(const model::BackupOrder& order) {
    return order.action == model::kRestoreBackup || order.action == model::kRestorePath;
}

/// Returns true if the action needs only the store, so that the volume need not exist.
bool reads_only_store(std::string_view action) {
    return action == model::kVerifyBackups || action == model::kListBackups ||
           action == model::kScrubBackups || action == model::kListFiles ||
           action == model::kExportPath;
}

bool orders_exclude(const model::BackupOrder& a, const model::BackupOrder& b) {
    const auto has = [&](std::string_view action) {
        return a.action == action || b.action == action;
    };
    const bool shares_volume = a.type == b.type && a.name == b.name && a.node_id == b.node_id;
    if (has(model::kArchiveWal)) {
        // An archiver does not use restic. A restore waits until it has uploaded the last WAL.
        return shares_volume && (has(model::kRestoreBackup) || a.action == b.action);
    }
    // Tests and scrubs only read, and must not delay a real restore.
    const bool has_check = has(model::kTestRestore) || has(model::kScrubBackups);
    const bool has_restore = has(model::kRestoreBackup) || has(model::kRestorePath);
    if (has(model::kListBackups) || has(model::kListFiles) || has(model::kExportPath) ||
        (has_check && has_restore)) {
        return false;
    }
    return shares_volume || (a.from_type == b.from_type && a.from_name == b.from_name);
}

/// Jobs run in allocation order, because restic does not wait for locks, and two jobs that create a
/// repository concurrently overwrite each other's key.
std::string earlier_backup_job(const BackupTask& task, const Context& context) {
    const std::string& ns = task.alloc.namespace_();
    for (const state::JobRow& row : context.state.jobs(ns, server::kBackupJobPrefix)) {
        for (const state::AllocView other : context.state.allocs_of_job(ns, row.job->id)) {
            if (other.client_terminal() ||
                std::pair(other.create_index(), other.id()) >=
                    std::pair(task.alloc.create_index(), task.alloc.id())) {
                continue;
            }
            const auto order = server::backup_order(other.job());
            if (order && orders_exclude(*order, task.order)) {
                return other.job_id();
            }
        }
    }
    return "";
}

Result<void> permit_store(
    const BackupTask& task,
    const model::Node& node,
    const Context& context,
    model::BackupPermit& out
) {
    NL_TRY(const OutputStoreConfig store, backup_store(context));
    NL_TRY(BackupKeys all, backup_keys(context));
    if (all.keys.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "the backup key was deleted: import it with `operator store key -import FILE`"
        );
    }
    out.keys = std::move(all.keys);
    const std::string repository =
        backup_repository_name(task.alloc.namespace_(), task.order.from_type, task.order.from_name);
    const std::string name = fmt::format("{}/{}", kBackupDirectory, repository);
    out.wal_directory = fmt::format("{}/{}/", kWalDirectory, repository);
    if (store.kind == "volume") {
        const auto directory = node.host_volumes.find(store.volume);
        if (directory == node.host_volumes.end()) {
            return fail(
                ErrorCode::InvalidArgument,
                "node \"{}\" does not have the host volume \"{}\", which is the backup store",
                node.name,
                store.volume
            );
        }
        out.store_path = directory->second.path;
        out.repository = fmt::format("{}/{}", out.store_path, name);
        return {};
    }
    out.repository = fmt::format(
        "s3:{}/{}/{}{}",
        store.endpoint.empty() ? fmt::format("s3.{}.amazonaws.com", store.region) : store.endpoint,
        store.bucket,
        store.prefix.empty() ? "" : store.prefix + "/",
        name
    );
    out.bucket = {
        {"endpoint", store.endpoint},
        {"bucket", store.bucket},
        {"region", store.region},
        {"prefix", store.prefix},
        {"addressing", store.addressing},
    };
    out.environment = {
        {"AWS_ACCESS_KEY_ID", store.access_key_id},
        {"AWS_SECRET_ACCESS_KEY", store.secret_access_key},
        {"AWS_DEFAULT_REGION", store.region},
    };
    if (!store.session_token.empty()) {
        out.environment["AWS_SESSION_TOKEN"] = store.session_token;
    }
    if (bucket_of(store).is_virtual_hosted) {
        out.store_options.emplace_back("s3.bucket-lookup=dns");
    }
    return {};
}

Result<std::vector<std::string>> backup_volume_paths(
    const BackupTask& task,
    const server::BackupVolume& volume,
    const model::Node& node,
    const Context& context
) {
    if (volume.type == "host") {
        const auto at = node.host_volumes.find(volume.name);
        if (at == node.host_volumes.end() ||
            (!volume.is_static && at->second.id != volume.series)) {
            return fail(
                ErrorCode::InvalidArgument,
                "node \"{}\" does not currently provide the volume \"{}\"",
                node.name,
                volume.name
            );
        }
        if (at->second.read_only && writes_to_volume(task.order)) {
            return fail(ErrorCode::InvalidArgument, "volume \"{}\" is read-only", volume.name);
        }
        return std::vector{at->second.path};
    }
    if (!task.alloc.group().volumes.empty()) {
        return {};
    }
    const model::CSIVolume* csi = context.state.csi_volume(volume.namespace_, volume.name);
    for (const state::AllocView& user : server::volume_users(context.state, volume)) {
        const model::CSIClaim* claim = csi == nullptr ? nullptr : model::claim_of(*csi, user.id());
        if (claim != nullptr && user.node_id() == node.id && !user.server_terminal() &&
            user.client_status() == model::AllocClientStatus::Running) {
            const std::string published = model::csi_publish_path(
                user.id(),
                csi->id,
                model::csi_usage(claim->read_only, claim->attachment_mode, claim->access_mode)
            );
            return std::vector{
                model::csi_plugin_directory("node", csi->plugin_id) + "/" + published,
                model::csi_plugin_directory("monolith", csi->plugin_id) + "/" + published
            };
        }
    }
    return fail(
        ErrorCode::InvalidArgument,
        "volume \"{}\" is no longer mounted on node \"{}\"",
        volume.name,
        node.name
    );
}

/// Allocations of other namespaces are left out, because the backup's submitter must not be able to
/// pause them.
std::vector<std::string> volume_writers(
    const server::BackupVolume& volume, const model::Node& node, const Context& context
) {
    std::vector<std::string> out;
    for (const state::AllocView& user : server::volume_users(context.state, volume)) {
        const auto writes = [&](const auto& entry) {
            const model::VolumeRequest& request = entry.second;
            return !request.read_only && (entry.first == server::volume_label(user, volume) ||
                                          request.source == volume.name);
        };
        if (user.node_id() == node.id && user.namespace_() == volume.namespace_ &&
            std::ranges::any_of(user.group().volumes, writes)) {
            out.push_back(user.id().str());
        }
    }
    return out;
}

/// Returns the password with which an application from `deploy` logs in to the volume's database.
std::string application_password(const server::BackupVolume& volume, const Context& context) {
    const auto jobs = server::deployed_jobs(context.state, volume.namespace_, volume.name);
    const auto items_of = [&](const auto& job) {
        return job == nullptr ? StringMap()
                              : variable_items(context, volume.namespace_, "nomad/jobs/" + job->id);
    };
    // With an address of its own, the application may use another password or role.
    StringMap application = items_of(jobs.application);
    if (application.contains("DATABASE_URL")) {
        return "";
    }
    // The application logs in with its own copy, which a user may have changed alone.
    const std::string& copy = application["POSTGRES_PASSWORD"];
    return copy.empty() ? items_of(jobs.database)["password"] : copy;
}

Result<void> permit_volume(
    const BackupTask& task,
    const model::Node& node,
    const Context& context,
    model::BackupPermit& out
) {
    NL_TRY(const server::BackupVolume volume, volume_of_task(task, context));
    if (const auto* row = context.state.host_volume(volume.namespace_, volume.series);
        row != nullptr && row->state == model::kVolumeMoving &&
        task.order.action != model::kTestRestore) {
        return fail(ErrorCode::InvalidArgument, "volume \"{}\" is being moved", volume.name);
    }
    out.series = volume.series;
    out.node = volume.type == "csi" ? volume.type : node.name;
    if (writes_to_volume(task.order)) {
        for (const state::AllocView other :
             context.state.allocs_of_job(volume.namespace_, task.alloc.job_id())) {
            if (other.id() != task.alloc.id()) {
                // This can happen when a lost node reconnects long after the restore was requested.
                return fail(
                    ErrorCode::InvalidArgument,
                    "a restore is never retried automatically: start a new one"
                );
            }
        }
    }
    if (task.order.action == model::kRestoreBackup) {
        NL_TRY_VOID(check_volume_unused(context, volume));
        // The user stopped the job in order to restore, so wait for it to exit.
        if (const auto ending = server::volume_users(context.state, volume); !ending.empty()) {
            out.waits_for = volume_user_name(ending.front(), volume);
            return {};
        }
    }
    if (task.order.action != model::kTestRestore) {
        NL_TRY(out.paths, backup_volume_paths(task, volume, node, context));
        out.writers = volume_writers(volume, node, context);
    }
    NL_TRY(
        BackupRecord record,
        backup_record(
            context,
            backup_repository_name(volume.namespace_, task.order.from_type, task.order.from_name)
        )
    );
    const model::BackupOrder& order = task.order;
    const bool is_other = writes_to_volume(order) && !order.backup_id.empty();
    const BackupSeries& series = record.series[is_other ? order.backup_id : volume.series];
    out.continues = series.continues;
    out.size_bytes = series.size_bytes;
    out.archives = is_archived(context, volume);
    if (order.action != model::kBackUp && !out.helper_task.empty()) {
        add_check_settings(task.alloc, node, context, out);
    }
    if (order.action == model::kRestoreBackup) {
        if (order.from_name == order.name && !out.helper_task.empty()) {
            out.password = application_password(volume, context);
        }
        out.database = server::deployed_database(context.state, volume.namespace_, order.from_name);
        return {};
    }
    out.database = backup_database(context, volume, order.plan);
    if (order.action == model::kTestRestore) {
        return {};
    }
    const model::BackupPlan& plan = order.plan;
    const bool has_hooks = !plan.before.empty() || !plan.after.empty();
    const auto tasks = server::volume_tasks(context.state, volume, plan.task);
    if (has_hooks && tasks.empty() && !server::volume_users(context.state, volume).empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" is in use, but the `before` and `after` commands cannot run: no task {} "
            "is running in this namespace",
            volume.name,
            plan.task.empty() ? "that mounts it" : fmt::format("\"{}\"", plan.task)
        );
    }
    if (!tasks.empty()) {
        out.command_alloc = tasks.front().alloc.id().str();
        out.command_task = tasks.front().task;
    }
    return {};
}

/// An archiver exits when its permit has no writers, or when `archives` is false.
Result<void> permit_archiver(
    const BackupTask& task,
    const model::Node& node,
    const Context& context,
    model::BackupPermit& out
) {
    const auto volume = volume_of_task(task, context);
    if (!volume) {
        return {};
    }
    out.series = volume->series;
    const auto tasks = server::volume_tasks(context.state, *volume, task.order.plan.task);
    if (!tasks.empty()) {
        out.command_alloc = tasks.front().alloc.id().str();
        out.command_task = tasks.front().task;
    }
    out.archives = is_archived(context, *volume) && backup_store(context);
    if (!out.archives) {
        return {};
    }
    out.writers = volume_writers(*volume, node, context);
    NL_TRY(out.paths, backup_volume_paths(task, *volume, node, context));
    const std::string repository =
        backup_repository_name(volume->namespace_, volume->type, volume->name);
    NL_TRY(const BackupRecord record, backup_record(context, repository));
    out.last_backup_id = last_backup_id(record, volume->series);
    if (const auto cluster = cluster_backup_record(context); cluster || !context.agent->authority) {
        out.probe_name = cluster_probe_name(cluster ? cluster->key : "");
    }
    return permit_store(task, node, context, out);
}

Result<PermitFacts> permit_facts(const BackupTask& task, const Context& context) {
    const model::BackupOrder& order = task.order;
    const std::string repository =
        backup_repository_name(task.alloc.namespace_(), order.from_type, order.from_name);
    PermitFacts out;
    NL_TRY(out.store, store_identity(context, repository, order.action == model::kArchiveWal));
    const auto volume = volume_of_task(task, context);
    if (volume && order.action == model::kRestoreBackup) {
        NL_TRY(out.restore, restore_facts(*volume, order, context));
    }
    if (order.action == model::kArchiveWal) {
        return out;
    }
    NL_TRY(const ArchiveRecords archives, archive_records(context, repository));
    for (const auto& [series, archiver] : archives.series) {
        out.own_archives.push_back(archiver.progress.id);
    }
    NL_TRY(const BackupRecord record, backup_record(context, repository));
    out.file_by_file = volume && record.series.contains(volume->series) &&
                       record.series.at(volume->series).file_by_file;
    out.packs = record.packs;
    out.findings = record.scrub.findings;
    out.findings.bytes_read = 0;
    return out;
}

Outcome give_backup_permit(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const BackupTask task, calling_backup_task(request, context));
    const model::Node* node = context.state.node(task.alloc.node_id());
    if (node == nullptr) {
        return text_response(400, "the backup task's node no longer exists");
    }
    model::BackupPermit out;
    out.order = task.order;
    out.waits_for = earlier_backup_job(task, context);
    out.helper_task = task.alloc.group().tasks.size() > 1 ? server::kBackupHelperTask : "";
    if (const auto reason = task.alloc.group().meta.find(server::kNoHelperMeta);
        reason != task.alloc.group().meta.end()) {
        out.no_helper_reason = reason->second;
    }
    // Nodes of 0.7.0 read this.
    out.streams = true;
    const std::string& action = task.order.action;
    if (out.waits_for.empty() && action == model::kArchiveWal) {
        NL_TRY_VOID(permit_archiver(task, *node, context, out));
    } else if (out.waits_for.empty()) {
        NL_TRY_VOID(permit_store(task, *node, context, out));
        if (!reads_only_store(action)) {
            NL_TRY_VOID(permit_volume(task, *node, context, out));
        } else if (const auto own = volume_of_task(task, context);
                   own && (action == model::kListFiles || action == model::kExportPath)) {
            out.series = own->series;
        } else if (const auto volumes = server::find_backup_volumes(
                       context.state, task.alloc.namespace_(), task.order.name, task.order.type, ""
                   );
                   volumes.size() == 1) {
            out.series = volumes.front().series;
            out.archives = is_archived(context, volumes.front());
        }
    }
    NL_TRY(const PermitFacts facts, permit_facts(task, context));
    return json_response(wire::write_json(with_facts(wire::to_value(out), wire::to_value(facts))));
}

// ---- commands

/// Streams empty lines while the command runs, then "ok" or an error. Only the tail of stderr is
/// forwarded, because the output can be an entire database.
class BackupCommandStream final : public StreamMachine {
public:
    BackupCommandStream(Instant now, Duration timeout)
        : deadline_(now + timeout), beat_(now), timeout_(timeout) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (const auto* item = std::get_if<Item>(&input)) {
            if (const auto output = decode<protocol::ExecOutput>(item->bytes)) {
                errors_ += output->stderr_data;
                errors_.erase(
                    0, errors_.size() - std::min(errors_.size(), kBackupErrorBytesMax / 2)
                );
                code_ = output->exited ? std::optional(output->exit_code) : code_;
            }
        }
        StreamStep step;
        if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            step.end = true;
            step.bytes = verdict(ended->result);
        } else if (context.now >= deadline_) {
            step.end = true;
            step.bytes = fmt::format("{}{}", model::kBackupTimeoutPrefix, to_string(timeout_));
        } else if (context.now >= beat_) {
            step.bytes = "\n";
            beat_ = context.now + kBackupCommandHeartbeat;
        }
        step.wake = beat_;
        return step;
    }

private:
    std::string verdict(const Result<void>& result) const {
        if (!code_) {
            return result ? "the command terminated without an exit code" : result.error().message;
        }
        const std::string_view message = strings::trim(errors_);
        return *code_ == 0
                   ? "ok"
                   : fmt::format("exit code {}{}{}", *code_, message.empty() ? "" : ": ", message);
    }

    Instant deadline_;
    Instant beat_;
    Duration timeout_;
    std::string errors_;
    std::optional<std::int64_t> code_;
};

struct BackupCommand {
    /// Empty if there is no such command.
    std::vector<std::string> arguments;
    /// The allocations in which it may run.
    std::vector<state::AllocView> allocs;
};

Result<BackupCommand> requested_backup_command(
    const Request& request, const BackupTask& task, const Context& context
) {
    NL_TRY(const server::BackupVolume volume, volume_of_task(task, context));
    const model::BackupOrder& order = task.order;
    const std::string which = text_param(request, "which");
    const std::string name = text_param(request, "task");
    const std::string data = text_param(request, "data");
    BackupCommand out;
    if (order.action == model::kRestoreBackup || order.action == model::kTestRestore) {
        const std::string database = order.action == model::kRestoreBackup
                                         ? std::string(model::kPostgres)
                                         : backup_database(context, volume, order.plan);
        out.arguments = server::helper_command(which, database, data, order.plan.check);
        if (name == server::kBackupHelperTask) {
            out.allocs.push_back(task.alloc);
        }
        return out;
    }
    const bool has_helper = task.alloc.group().tasks.size() > 1;
    // The database's own task may have the helper's name, but only it needs a directory.
    if (which == "stream" && has_helper && data.empty()) {
        return BackupCommand{server::helper_command(which, model::kPostgres, "", {}), {task.alloc}};
    }
    if (which == "before" || which == "after") {
        out.arguments = which == "before" ? order.plan.before : order.plan.after;
    } else if (order.action == model::kArchiveWal ||
               backup_database(context, volume, order.plan) == model::kPostgres) {
        out.arguments = server::postgres_command(
            which, {data, text_param(request, "free"), text_param(request, "switch")}
        );
    }
    for (const auto& one : server::volume_tasks(context.state, volume, order.plan.task)) {
        if (one.task == name) {
            out.allocs.push_back(one.alloc);
        }
    }
    return out;
}

Outcome run_backup_command(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const BackupTask task, calling_backup_task(request, context));
    NL_TRY(const BackupCommand command, requested_backup_command(request, task, context));
    const model::BackupPlan& plan = task.order.plan;
    const std::string name = text_param(request, "task");
    for (const state::AllocView& user : command.allocs) {
        const auto found = std::ranges::find(user.group().tasks, name, &model::Task::name);
        const bool is_meant =
            user.id() == task.alloc.id() || user.id().str() == text_param(request, "alloc");
        if (command.arguments.empty() || found == user.group().tasks.end() || !is_meant) {
            continue;
        }
        if (jobspec::isolation_of(found->driver) == jobspec::DriverIsolation::None &&
            !task.order.node_exec) {
            return denied(policy::bit(policy::Capability::AllocNodeExec), user.namespace_());
        }
        NodeSource source;
        source.node = user.node_id();
        source.request.method = protocol::CallMethod::Exec;
        source.request.alloc_id = user.id();
        source.request.task = name;
        source.request.command = command.arguments;
        Stream stream;
        stream.headers = {{"Content-Type", "text/plain; charset=utf-8"}};
        stream.source = std::move(source);
        const bool is_bulk =
            task.order.action == model::kRestoreBackup || text_param(request, "which") == "stream";
        const Duration timeout = task.order.action == model::kArchiveWal ? kArchiveCommandTimeout
                                 : is_bulk                               ? kBulkCommandTimeout
                                 : plan.timeout == Duration{}            ? kBackupCommandTimeout
                                                                         : plan.timeout;
        stream.machine = std::make_unique<BackupCommandStream>(context.now, timeout);
        return stream;
    }
    return text_response(404, fmt::format("task \"{}\" is no longer running", name));
}

// ---- results

/// Lets jobs use a volume that was created for this restore.
Outcome open_restored_volume(const std::string& ns, const std::string& id, const Context& context) {
    const NextVolumeStep respond = [](const Context&) -> Outcome { return json_response("{}"); };
    const model::HostVolume* row = context.state.host_volume(ns, id);
    if (row == nullptr) {
        return respond(context);
    }
    const NextVolumeStep evaluate = [ns, name = row->name, respond](const Context& c) {
        return evaluate_volume_users(ns, name, c, respond);
    };
    if (row->state != model::kVolumeRestoring) {
        return evaluate(context);
    }
    commands::HostVolumeUpsert command{.rows = {*row}, .expected = {row->modify_index}};
    command.rows.front().state = model::kVolumeReady;
    return propose(command, context, [evaluate](const Context& c, const Applied&) {
        return evaluate(c);
    });
}

Outcome handle_archive_report(
    const std::string& repository, const model::BackupReport& report, const Context& context
) {
    const AfterBackupWrite store_progress = [repository, report](const Context& c) {
        return change_archive_records(
            c,
            repository,
            [report, now = c.wall](ArchiveRecords& all) {
                record_archive_report(all, report, now);
            },
            [](const Context&) -> Outcome { return json_response("{}"); }
        );
    };
    if (report.checks.empty()) {
        return store_progress(context);
    }
    NL_TRY(const BackupRecord known, backup_record(context, repository));
    // A new archive is expected to lack a base backup, and gets one anyway.
    if (!has_base_backup(known, report.archive)) {
        return store_progress(context);
    }
    return change_backup_record(
        context,
        repository,
        [report](BackupRecord& record) { record_audit(record, report); },
        store_progress
    );
}

/// `started` is the time at which the task's allocation was created.
Outcome store_backup_report(
    const std::string& ns,
    const model::BackupOrder& order,
    WallTime started,
    const model::BackupReport& report,
    const ReportFacts& facts,
    const Context& context
) {
    const std::string repository = backup_repository_name(ns, order.from_type, order.from_name);
    if (order.action == model::kArchiveWal) {
        return handle_archive_report(repository, report, context);
    }
    NL_TRY(const BackupRecord known, backup_record(context, repository));
    if (order.action != model::kBackUp && order.action != model::kTestRestore &&
        order.action != model::kScrubBackups && !report.listed && known.backups.empty()) {
        return json_response("{}");  // A mistyped name leaves no record.
    }
    return change_backup_record(
        context,
        repository,
        [order, report, facts, started, now = context.wall](BackupRecord& record) {
            record_backup_report(record, order, report, started, now);
            if (const auto own = record.series.find(report.series);
                own != record.series.end() && !report.backup_id.empty()) {
                own->second.has_dump = facts.has_dump;
            }
            record_packs(record, order, report, facts.packs);
            record_findings(record, order, report, facts.findings, now);
        },
        [ns,
         id = report.series,
         is_restored = order.action == model::kRestoreBackup &&
                       report.error.empty()](const Context& c) -> Outcome {
            if (is_restored) {
                return open_restored_volume(ns, id, c);
            }
            return json_response("{}");
        }
    );
}

/// Returns the volume if it was created for this restore, so that it has never had any data.
const model::HostVolume* volume_created_for(const BackupTask& task, const Context& context) {
    const auto volume = volume_of_task(task, context);
    if (!volume || task.order.action != model::kRestoreBackup) {
        return nullptr;
    }
    const model::HostVolume* row = context.state.host_volume(volume->namespace_, volume->series);
    const auto facts = restore_facts(*volume, task.order, context);
    // The volume of a lost node is in the same state while it is restored elsewhere.
    const bool is_new = row != nullptr && row->state == model::kVolumeRestoring &&
                        row->stale_node_id.empty() && row->move_node_id.empty() && facts &&
                        !facts->replaces_lost;
    return is_new ? row : nullptr;
}

Outcome handle_backup_report(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const BackupTask task, calling_backup_task(request, context));
    NL_TRY(auto report, wire::from_json<model::BackupReport>(request.body));
    NL_TRY(const auto facts, wire::from_json<ReportFacts>(request.body));
    if (const auto volume = volume_of_task(task, context); volume && report.series.empty()) {
        report.series = volume->series;  // The task failed before fetching its credentials.
    }
    const auto store_report = [ns = std::string(task.alloc.namespace_()),
                               order = task.order,
                               started = WallTime{task.alloc.create_time()},
                               report,
                               facts](const Context& c) {
        return store_backup_report(ns, order, started, report, facts, c);
    };
    if (const model::HostVolume* unused =
            facts.has_no_backup ? volume_created_for(task, context) : nullptr) {
        return delete_host_volume(*unused, false, context, [store_report](const Context& c, Index) {
            return store_report(c);
        });
    }
    return record_store_observation(task.alloc.node_id().str(), facts.store, context, store_report);
}

constexpr Route kBackupTaskRoutes[] = {
    {{kGet, "/v1/volume/backup-task/permit", Where::Leader, "own-ns", ""},
     "Read a backup task's parameters and credentials.",
     give_backup_permit},
    {{kGet,
      "/v1/volume/backup-task/command",
      Where::Server,
      "own-ns",
      "which alloc task data free switch"},
     "Run a hook or a database's program for a backup task.",
     run_backup_command},
    {{kPut, "/v1/volume/backup-task/report", Where::Leader, "own-ns", ""},
     "Report a backup task's result.",
     handle_backup_report},
};

}  // namespace

std::span<const Route> backup_task_routes() {
    return kBackupTaskRoutes;
}

}  // namespace nl::api
