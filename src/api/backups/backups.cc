// Routes to back up, verify, list and restore volumes, which Nomad does not have. Each validates
// the request and registers a job (server/backups/backup_jobs.h).
#include "api/allocations/byte_stream.h"
#include "api/backups/backup_records.h"
#include "api/backups/backup_schedules.h"
#include "api/backups/backup_scrubs.h"
#include "api/backups/backup_status.h"
#include "api/backups/cluster_backup.h"
#include "api/backups/inconsistent_backups.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/jobs/job_handlers.h"
#include "api/jobs/ownership.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "model/csi.h"
#include "model/stored_phrases.h"
#include "server/backups/backup_databases.h"
#include "server/backups/backup_jobs.h"
#include "server/runs/periodic.h"
#include "state/commands/job.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <utility>

namespace nl::api {
namespace {

using policy::Capability;
using server::BackupVolume;

constexpr std::size_t kVolumesNamedMax = 8;
constexpr std::size_t kBackupCommandBytesMax = 16U << 10;
/// The escaped name must be a valid directory name.
constexpr std::size_t kBackupNameBytesMax = 200;
constexpr std::size_t kRestoredPathBytesMax = 4096;

// ---- volume lookup and access control

Result<void> check_volume_type(const std::string& type) {
    if (!type.empty() && type != "host" && type != "csi") {
        return fail(
            ErrorCode::InvalidArgument, "volume type must be host or csi, got \"{}\"", type
        );
    }
    return {};
}

Result<BackupVolume> requested_volume(
    const Request& request, const std::string& name, const Context& context
) {
    const std::string ns = namespace_of(request);
    const std::string type = text_param(request, "type");
    const std::string node = text_param(request, "node_id");
    NL_TRY_VOID(check_volume_type(type));
    // A node name such as "db" must not match the prefix of another node's ID.
    std::string wanted = node;
    std::size_t named = 0;
    for (const model::Node& one : context.state.nodes()) {
        if (one.name == node) {
            wanted = ++named == 1 ? one.id.str() : node;
        }
    }
    auto found = server::find_backup_volumes(context.state, ns, name, type, wanted);
    if (found.empty() || context.state.namespace_(ns) == nullptr) {
        return fail(
            ErrorCode::NotFound,
            "volume \"{}\" not found in namespace \"{}\"{}",
            name,
            ns,
            node.empty() ? "" : fmt::format(" on node \"{}\"", node)
        );
    }
    if (found.size() == 1) {
        return std::move(found.front());
    }
    std::vector<std::string> choices;
    for (const BackupVolume& one : found) {
        if (choices.size() < kVolumesNamedMax) {
            choices.push_back(
                one.type == "csi" ? "-type csi" : "-node " + one.node_id.substr(0, 8)
            );
        }
    }
    return fail(
        ErrorCode::InvalidArgument,
        "{} volumes are named \"{}\": choose one with {}",
        found.size(),
        name,
        fmt::join(choices, " or ")
    );
}

/// Requires the permissions that the caller would need to mount the volume in a job.
Result<void> check_mount_permission(
    const Context& context,
    const std::string& ns,
    const std::string& type,
    const std::string& name,
    bool writes
) {
    const policy::CapabilitySet mounts = policy::bit(Capability::CsiMountVolume);
    if (type == "csi" && !may(context, ns, mounts)) {
        return std::unexpected(missing_capability(mounts, ns));
    }
    const auto mount =
        writes ? policy::HostVolumeMount::ReadWrite : policy::HostVolumeMount::ReadOnly;
    if (type == "host" && !caller_of(context).acl->allows_host_volume(name, mount)) {
        return fail(
            ErrorCode::PermissionDenied,
            "{}. This request requires a policy with host_volume \"{}\" {{ policy = \"{}\" }}",
            kPermissionDenied,
            name,
            writes ? "write" : "read"
        );
    }
    return type == "host" ? check_store_access(name, context) : Result<void>();
}

// ---- node selection

Result<void> check_backup_node(const model::Node& node, const OutputStoreConfig& store) {
    const auto driver = node.drivers.find(model::kBackupDriver);
    std::string problem;
    if (node.status != model::NodeStatus::Ready) {
        problem = fmt::format("is {}", model::to_string(node.status));
    } else if (node.scheduling_eligibility != model::NodeEligibility::Eligible) {
        problem = "is ineligible, so it cannot run backup jobs: see `node eligibility`";
    } else if (driver == node.drivers.end()) {
        problem = fmt::format("does not have the driver \"{}\"", model::kBackupDriver);
    } else if (!driver->second.healthy) {
        problem = "cannot create or read backups: " + driver->second.health_description;
    } else if (store.kind == "volume" && !node.host_volumes.contains(store.volume)) {
        problem = fmt::format(
            "does not have the host volume \"{}\", which is the backup store", store.volume
        );
    } else {
        return {};
    }
    return fail(ErrorCode::InvalidArgument, "node \"{}\" {}", node.name, problem);
}

/// A node that can read the store.
Result<std::string> any_backup_node(const Context& context, const OutputStoreConfig& store) {
    std::string why = "there are no nodes";
    for (const model::Node& node : context.state.nodes()) {
        const auto fit = check_backup_node(node, store);
        if (fit) {
            return node.id.str();
        }
        why = fit.error().message;
    }
    return fail(ErrorCode::InvalidArgument, "no node can read backups: {}", why);
}

/// Whether a job could reach the volume and the store now.
Result<void> check_backup_place(const Context& context, const BackupVolume& volume) {
    NL_TRY(const OutputStoreConfig store, backup_store(context));
    auto id = Uuid::parse(volume.node_id);
    if (volume.type == "csi") {
        const model::CSIVolume* csi = context.state.csi_volume(volume.namespace_, volume.name);
        if (csi == nullptr) {
            return fail(ErrorCode::NotFound, "volume \"{}\" not found", volume.name);
        }
        if (std::ranges::none_of(csi->requested_capabilities, [](const auto& one) {
                return one.attachment_mode == "file-system";
            })) {
            return fail(
                ErrorCode::InvalidArgument,
                "volume \"{}\" is a block device; only file systems can be backed up",
                volume.name
            );
        }
        const auto users = server::volume_users(context.state, volume);
        if (users.empty()) {
            NL_TRY_VOID(any_backup_node(context, store));
            return {};
        }
        id = users.front().node_id();
    }
    const model::Node* node = id ? context.state.node(*id) : nullptr;
    if (node == nullptr) {
        return fail(
            ErrorCode::InvalidArgument, "the node of volume \"{}\" no longer exists", volume.name
        );
    }
    return check_backup_node(*node, store);
}

// ---- jobs

/// `id` is "" for a job that runs once.
Outcome start_backup_job(
    const std::string& ns, std::string id, const model::BackupOrder& order, const Context& context
) {
    if (registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    if (server::backup_name_part(order.from_name).size() > kBackupNameBytesMax) {
        return text_response(
            400,
            fmt::format(
                "the volume name is too long for backups (limit {} characters)", kBackupNameBytesMax
            )
        );
    }
    if (id.empty()) {
        id = new_backup_job_id(order, context);
    }
    NL_TRY(const BackupKeys known, backup_keys(context));
    const auto then = [ns, id, order](const Context& c) {
        const auto respond = [id](const Context&, const Uuid& eval, Index index) -> Outcome {
            return write_response(
                wire::write_json(Value(ValueMap{{"JobID", id}, {"EvalID", eval.str()}})), index
            );
        };
        return register_backup_job(ns, id, order, c, respond);
    };
    if (!known.keys.empty()) {
        return then(context);
    }
    if (order.action != model::kBackUp) {
        return text_response(
            400,
            "this cluster has no backup key: import the key of the cluster that created the "
            "backups with `operator store key -import FILE`"
        );
    }
    return change_backup_keys(context, [](BackupKeys&) {}, then);
}

/// Checks that the volume's node can run backup tasks, which `feature` needs.
Result<void> check_database_support(
    const Context& context, const std::string& node_id, std::string_view feature
) {
    const model::Node* node = node_by_id(context, node_id);
    if (node != nullptr && !server::has_database_backups(context.state, node_id)) {
        return fail(
            ErrorCode::InvalidArgument,
            "node \"{}\" does not support {}: install restic there",
            node->name,
            feature
        );
    }
    return {};
}

Result<void> check_backup_schedule(
    const std::string& schedule, const model::BackupPlan& plan, const Context& context
) {
    model::PeriodicConfig periodic;
    periodic.spec = schedule;
    periodic.time_zone = plan.time_zone;
    const auto launches = server::Launches::of(periodic, context.agent->zones.get());
    if (!launches || !launches->next(context.wall)) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid schedule \"{}\": {}",
            schedule,
            launches ? "it matches no future time" : launches.error().message
        );
    }
    return {};
}

Result<void> check_database_settings(const model::BackupOrder& order, const Context& context) {
    const model::BackupPlan& plan = order.plan;
    if (!plan.database.empty() && plan.database != model::kPostgres &&
        plan.database != model::kNoDatabase) {
        return fail(
            ErrorCode::InvalidArgument,
            "database must be postgres or none, got \"{}\"; other databases need no setting",
            plan.database
        );
    }
    if (plan.database == model::kPostgres && order.type != "host") {
        return fail(ErrorCode::InvalidArgument, "database = \"postgres\" requires a host volume");
    }
    if (!plan.test_schedule.empty()) {
        NL_TRY_VOID(check_backup_schedule(plan.test_schedule, plan, context));
    }
    if (plan.database.empty() && plan.test_schedule.empty() && plan.check.empty()) {
        return {};
    }
    return check_database_support(context, order.node_id, "database backups and restore tests");
}

/// Parses and validates the plan in the request body, and stores it in `order`.
Result<void> parse_backup_plan(
    const Request& request, const Context& context, model::BackupOrder& order
) {
    NL_TRY(const Value body, optional_body(request));
    NL_TRY(order.plan, wire::from_value<model::BackupPlan>(body));
    const model::BackupPlan& plan = order.plan;
    if (plan.keep < 0 || plan.timeout < Duration{} || plan.timeout > hours(24)) {
        return fail(
            ErrorCode::InvalidArgument, "keep must be 0 or more, and timeout between 0 and 24h"
        );
    }
    if (plan.max_pause &&
        (*plan.max_pause < Duration{} || *plan.max_pause > model::kBackupPauseMax)) {
        return fail(
            ErrorCode::InvalidArgument,
            "max_pause must be between 0s and {}",
            to_string(model::kBackupPauseMax)
        );
    }
    NL_TRY_VOID(check_database_settings(order, context));
    if (wire::to_json(plan).size() > kBackupCommandBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the before, after and check commands are limited to {} bytes in total",
            kBackupCommandBytesMax
        );
    }
    const std::string ns = namespace_of(request);
    const policy::CapabilitySet exec = policy::bit(Capability::AllocExec);
    if (runs_commands(plan) && !may(context, ns, exec)) {
        return std::unexpected(missing_capability(exec, ns));
    }
    order.node_exec = may(context, ns, Capability::AllocNodeExec);
    return {};
}

// ---- handlers

Outcome get_backup_status(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    const policy::CapabilitySet needed =
        policy::bit(Capability::SubmitJob) |
        policy::bit(volume.type == "csi" ? Capability::CsiReadVolume : Capability::HostVolumeRead);
    if (!may(context, volume.namespace_, needed)) {
        return denied(needed, volume.namespace_);
    }
    NL_TRY(const auto status, backup_status(context, volume));
    return json_response(wire::to_json(status));
}

Outcome back_up_volume(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    NL_TRY_VOID(check_mount_permission(context, volume.namespace_, volume.type, volume.name, false)
    );
    model::BackupOrder order = backup_order_for(model::kBackUp, volume);
    NL_TRY_VOID(parse_backup_plan(request, context, order));
    const auto scheduled = scheduled_order(context, volume);
    const std::optional<Duration> max_pause =
        order.plan.max_pause || !scheduled ? order.plan.max_pause : scheduled->plan.max_pause;
    if (scheduled && order.plan.before.empty() && order.plan.after.empty()) {
        // Reuse the schedule's commands, so that a manual backup is equivalent to a scheduled one.
        const model::BackupPlan given = std::exchange(order.plan, scheduled->plan);
        order.plan.keep = given.keep;
        order.plan.database = given.database.empty() ? order.plan.database : given.database;
        order.node_exec = scheduled->node_exec;
    }
    order.plan.max_pause = max_pause;
    order.plan.schedule.clear();
    order.is_manual = true;
    NL_TRY_VOID(check_backup_place(context, volume));
    return start_backup_job(volume.namespace_, "", order, context);
}

constexpr std::int64_t kDefaultVolumeBackups = 7;

Outcome schedule_backups(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    NL_TRY_VOID(check_mount_permission(context, volume.namespace_, volume.type, volume.name, false)
    );
    model::BackupOrder order = backup_order_for(model::kBackUp, volume);
    const auto scheduled = scheduled_order(context, volume);
    model::BackupPlan stored = scheduled ? scheduled->plan : model::BackupPlan();
    if (!scheduled) {
        // A schedule that is turned on again must not delete what the earlier one has kept.
        const std::string name =
            backup_repository_name(volume.namespace_, volume.type, volume.name);
        NL_TRY(const BackupRecord record, backup_record(context, name));
        stored.keep = std::max<std::int64_t>(kDefaultVolumeBackups, std::ssize(record.backups));
    }
    // These three are kept below, where that needs no permission.
    stored.database = stored.test_schedule = "";
    stored.check.clear();
    NL_TRY(const Request merged, with_stored_fields(request, wire::to_value(stored)));
    NL_TRY_VOID(parse_backup_plan(merged, context, order));
    NL_TRY_VOID(check_backup_schedule(order.plan.schedule, order.plan, context));
    if (scheduled) {
        // What the volume holds and how it is tested do not change with the schedule.
        model::BackupPlan& plan = order.plan;
        const model::BackupPlan& old = scheduled->plan;
        plan.database = plan.database.empty() ? old.database : plan.database;
        plan.test_schedule = plan.test_schedule.empty() ? old.test_schedule : plan.test_schedule;
        plan.check = plan.check.empty() ? old.check : plan.check;
    }
    NL_TRY_VOID(check_backup_place(context, volume));
    return start_backup_job(volume.namespace_, server::backup_schedule_id(volume), order, context);
}

Outcome unschedule_backups(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    const auto job = backup_schedule(context, volume);
    if (job == nullptr) {
        return write_empty(context.state.index());
    }
    commands::JobDeregister command;
    command.namespace_ = job->namespace_;
    command.job_id = job->id;
    command.purge = true;
    const AfterBackupWrite remove = [command](const Context& c) {
        return propose(command, c, answer_index);
    };
    if (server::deployed_database(context.state, volume.namespace_, volume.name).empty()) {
        return remove(context);
    }
    return change_backup_record(
        context,
        backup_repository_name(volume.namespace_, volume.type, volume.name),
        [id = volume.series](BackupRecord& record) { record.series[id].is_unscheduled = true; },
        remove
    );
}

/// Starts a restore test, or changes the schedule of tests if the body has one.
Outcome test_backups(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    NL_TRY_VOID(check_mount_permission(context, volume.namespace_, volume.type, volume.name, false)
    );
    model::BackupOrder given = backup_order_for(model::kTestRestore, volume);
    NL_TRY_VOID(parse_backup_plan(request, context, given));
    NL_TRY_VOID(check_backup_place(context, volume));
    NL_TRY_VOID(check_database_support(context, volume.node_id, "restore tests"));
    const auto scheduled = scheduled_order(context, volume);
    model::BackupOrder order = scheduled.value_or(given);
    if (!given.plan.check.empty()) {
        order.plan.check = given.plan.check;
        order.node_exec = given.node_exec;
    }
    const std::string& schedule = given.plan.schedule;
    if (schedule.empty()) {
        order.action = model::kTestRestore;
        order.is_manual = true;
        order.plan.schedule.clear();
        return start_backup_job(volume.namespace_, "", order, context);
    }
    if (!scheduled) {
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" has no backup schedule: set one with `volume backup -schedule` first",
            volume.name
        );
    }
    order.plan.test_schedule = schedule == "off" ? "" : schedule;
    NL_TRY_VOID(check_database_settings(order, context));
    return change_backup_record(
        context,
        backup_repository_name(volume.namespace_, volume.type, volume.name),
        [id = volume.series, is_off = schedule == "off"](BackupRecord& record) {
            record.series[id].is_untested = is_off;
        },
        [volume, order](const Context& c) {
            return start_backup_job(
                volume.namespace_, server::backup_schedule_id(volume), order, c
            );
        }
    );
}

/// Verifying and listing need only the store, so the volume may be deleted or in another cluster.
Outcome read_backup_store(
    std::string_view action, const Request& request, const std::string& name, const Context& context
) {
    const std::string ns = namespace_of(request);
    const std::string type = text_param(request, "type");
    NL_TRY_VOID(check_volume_type(type));
    if (context.state.namespace_(ns) == nullptr) {
        return text_response(404, fmt::format("namespace \"{}\" not found", ns));
    }
    const auto found = server::find_backup_volumes(context.state, ns, name, type, "");
    model::BackupOrder order = backup_order_for(
        action,
        found.empty() ? BackupVolume{ns, type.empty() ? "host" : type, name, "", false, ""}
                      : found.front()
    );
    NL_TRY_VOID(check_mount_permission(context, ns, order.type, order.name, false));
    NL_TRY(const OutputStoreConfig store, backup_store(context));
    // A lost node counts as ready for a while, so a restore names the node that it will use.
    if (const model::Node* node = node_by_id(context, text_param(request, "node_id"))) {
        NL_TRY_VOID(check_backup_node(*node, store));
        order.node_id = node->id.str();
    } else {
        NL_TRY(order.node_id, any_backup_node(context, store));
    }
    return start_backup_job(ns, "", order, context);
}

Outcome verify_backups(const Request& request, const PathValues& path, const Context& context) {
    return read_backup_store(model::kVerifyBackups, request, path[0], context);
}

Outcome list_backups(const Request& request, const PathValues& path, const Context& context) {
    return read_backup_store(model::kListBackups, request, path[0], context);
}

Result<void> parse_restore_target(
    const Value& body, const Context& context, model::BackupOrder& order
) {
    order.as_is = bool_member(body, "AsIs");
    order.force = bool_member(body, "Force");
    const Value& time = value_or_null_at(body, {"TargetTime"});
    if (!time.is_null() && time.as_int() == nullptr) {
        return fail(
            ErrorCode::InvalidArgument, "TargetTime must be an integer of Unix nanoseconds"
        );
    }
    order.target_time = int_at(body, {"TargetTime"});
    if (order.target_time == 0) {
        return {};
    }
    if (order.target_time < 0 || order.target_time > context.wall.unix_ns) {
        return fail(
            ErrorCode::InvalidArgument,
            "cannot restore to {}: the time must be after 1970 and not in the future",
            to_rfc3339(WallTime{order.target_time})
        );
    }
    return check_database_support(context, order.node_id, "restoring to a time");
}

/// Reads which backup is meant, and checks the permissions that every kind of restore needs.
Result<model::BackupOrder> restore_order(
    std::string_view action, const BackupVolume& volume, const Value& body, const Context& context
) {
    const std::string& ns = volume.namespace_;
    model::BackupOrder order = backup_order_for(action, volume);
    if (std::string name = text_member(body, "From"); !name.empty()) {
        order.from_name = std::move(name);
    }
    if (std::string type = text_member(body, "FromType"); !type.empty()) {
        NL_TRY_VOID(check_volume_type(type));
        order.from_type = std::move(type);
    }
    order.backup_id = text_member(body, "BackupID");
    order.replace = bool_member(body, "Replace");
    if (order.backup_id.size() > kBackupNameBytesMax) {
        return fail(ErrorCode::InvalidArgument, "invalid backup ID: expected 8 hexadecimal digits");
    }
    NL_TRY_VOID(check_mount_permission(context, ns, volume.type, volume.name, true));
    NL_TRY_VOID(check_mount_permission(context, ns, order.from_type, order.from_name, false));
    return order;
}

Outcome restore_volume(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    NL_TRY(const Value body, optional_body(request));
    NL_TRY(model::BackupOrder order, restore_order(model::kRestoreBackup, volume, body, context));
    NL_TRY_VOID(check_volume_unused(context, volume));
    NL_TRY_VOID(check_backup_place(context, volume));
    NL_TRY_VOID(parse_restore_target(body, context, order));
    const AfterBackupWrite start = [volume, order](const Context& c) {
        return start_backup_job(volume.namespace_, "", order, c);
    };
    const bool replaces_volume = order.from_name == order.name && order.from_type == order.type;
    return replaces_volume ? inherit_backup_schedule(volume, context, start) : start(context);
}

Result<std::string> parse_backup_path(const std::string& given) {
    if (given.size() > kRestoredPathBytesMax || given.contains('\0') ||
        ("/" + given + "/").contains("/../")) {
        return fail(
            ErrorCode::InvalidArgument,
            "the path must begin at the volume's root, and have at most {} bytes and no \"..\"",
            kRestoredPathBytesMax
        );
    }
    return strings::clean_path("/" + given).substr(1);
}

/// Returns the node that reads a backup's files: the volume's own if it can, for restic's cache.
Result<std::string> file_reading_node(const BackupVolume& volume, const Context& context) {
    NL_TRY(const OutputStoreConfig store, backup_store(context));
    std::string out;
    for (const model::Node& node : context.state.nodes()) {
        if (check_backup_node(node, store) && (out.empty() || node.id.str() == volume.node_id)) {
            out = node.id.str();
        }
    }
    if (out.empty()) {
        return any_backup_node(context, store);
    }
    return out;
}

Outcome start_path_job(
    std::string_view action, const Request& request, const std::string& name, const Context& context
) {
    NL_TRY(const Value body, optional_body(request));
    auto volume = requested_volume(request, name, context);
    const bool needs_volume = action == model::kRestorePath;
    const std::string ns = namespace_of(request);
    if (!volume && volume.error().code == ErrorCode::NotFound && !needs_volume &&
        context.state.namespace_(ns) != nullptr) {
        const std::string type = text_param(request, "type");
        volume = BackupVolume{ns, type.empty() ? "host" : type, name, "", false, ""};
    }
    NL_TRY_VOID(volume);
    NL_TRY(model::BackupOrder order, restore_order(action, *volume, body, context));
    NL_TRY(order.path, parse_backup_path(text_member(body, "Path")));
    NL_TRY_VOID(parse_restore_target(body, context, order));
    if (needs_volume) {
        NL_TRY_VOID(check_backup_place(context, *volume));
    } else {
        NL_TRY(order.node_id, file_reading_node(*volume, context));
    }
    return start_backup_job(ns, "", order, context);
}

Outcome list_backup_files(const Request& request, const PathValues& path, const Context& context) {
    return start_path_job(model::kListFiles, request, path[0], context);
}

Outcome restore_volume_path(
    const Request& request, const PathValues& path, const Context& context
) {
    return start_path_job(model::kRestorePath, request, path[0], context);
}

Outcome export_backup_path(const Request& request, const PathValues& path, const Context& context) {
    return start_path_job(model::kExportPath, request, path[0], context);
}

Outcome download_export(const Request& request, const PathValues&, const Context& context) {
    const std::string ns = namespace_of(request);
    for (const state::AllocView alloc :
         context.state.allocs_of_job(ns, text_param(request, "job"))) {
        const auto order = server::backup_order(alloc.job());
        if (!order || order->action != model::kExportPath || alloc.terminal()) {
            continue;
        }
        NL_TRY_VOID(check_mount_permission(context, ns, order->type, order->name, true));
        NL_TRY_VOID(check_mount_permission(context, ns, order->from_type, order->from_name, false));
        NodeSource source;
        source.node = alloc.node_id();
        source.request.method = protocol::CallMethod::FsCat;
        source.request.alloc_id = alloc.id();
        source.request.log_type = "tar";
        Stream stream;
        stream.headers = {{"Content-Type", "application/octet-stream"}};
        stream.source = std::move(source);
        stream.machine = byte_stream();
        return stream;
    }
    return text_response(404, "that export is not running: start another");
}

Outcome change_backup_settings(
    const Request& request, const PathValues& path, const Context& context
) {
    NL_TRY(const BackupVolume volume, requested_volume(request, path[0], context));
    NL_TRY_VOID(check_mount_permission(context, volume.namespace_, volume.type, volume.name, false)
    );
    NL_TRY(const Value body, body_object(request));
    return change_backup_record(
        context,
        backup_repository_name(volume.namespace_, volume.type, volume.name),
        [id = volume.series, accepts = bool_member(body, "FileByFile")](BackupRecord& record) {
            BackupSeries& series = record.series[id];
            series.file_by_file = accepts;
            if (accepts && model::is_inconsistent_backup(series.error)) {
                series.error.clear();
            }
        },
        [](const Context& c) -> Outcome { return write_empty(c.state.index()); }
    );
}

Outcome list_inconsistent_backups(const Request&, const PathValues&, const Context& context) {
    return json_response(wire::write_json(Value(inconsistent_backups(context))));
}

constexpr RouteOptions kPathBody{
    .body =
        "?{Path:string BackupID:string TargetTime:integer From:string FromType:string "
        "Replace:boolean}"
};
constexpr Route kBackupRoutes[] = {
    {{kGet, "/v1/operator/store/verification", Where::Leader, "operator:read", ""},
     "Read how far the backups have been verified in turn.",
     get_scrubs},
    {{kPut, "/v1/operator/store/verification", Where::Leader, "operator:write", ""},
     "Set the daily limit of that verification, or start a round.",
     put_scrubs,
     {.body = "{BytesPerDay:integer Now:boolean}"}},
    {{kPut, "/v1/volume/backup/{name}/settings", Where::Leader, "ns:submit-job", "type node_id"},
     "Accept file-by-file copies of a volume, or withdraw that.",
     change_backup_settings,
     {.body = "{FileByFile:boolean}"}},
    {{kPut, "/v1/volume/backup/{name}/files", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that lists the files of a backup.",
     list_backup_files,
     kPathBody},
    {{kPut, "/v1/volume/backup/{name}/export", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that offers a path of a backup for download.",
     export_backup_path,
     kPathBody},
    {{kGet, "/v1/volume/backup/{name}/export", Where::Server, "ns:submit-job", "job"},
     "Download the files of such a job, as a tar archive.",
     download_export},
    {{kPut, "/v1/volume/restore/{name}/path", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that restores a path of a backup into a volume.",
     restore_volume_path,
     kPathBody},
    {{kGet, "/v1/operator/store/inconsistent", Where::Leader, "operator:read", ""},
     "List the volumes whose newest backup is inconsistent and has no dump.",
     list_inconsistent_backups},
    {{kPut,
      "/v1/volume/backup/{name}/schedule",
      Where::Leader,
      "ns:submit-job",
      "type node_id merge"},
     "Schedule backups of a volume.",
     schedule_backups},
    {{kDelete, "/v1/volume/backup/{name}/schedule", Where::Leader, "ns:submit-job", "type node_id"},
     "Delete a volume's backup schedule.",
     unschedule_backups},
    {{kPut, "/v1/volume/backup/{name}/verify", Where::Leader, "ns:submit-job", "type"},
     "Start a job that verifies all data in a volume's backups.",
     verify_backups},
    {{kPut, "/v1/volume/backup/{name}/test", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that restores and checks a volume's newest backup, or schedule such jobs.",
     test_backups},
    {{kPut, "/v1/volume/backup/{name}/list", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that lists a volume's backups in the store.",
     list_backups},
    {{kGet,
      "/v1/volume/backup/{name}",
      Where::Server,
      "ns:host-volume-read|ns:csi-read-volume|ns:submit-job",
      "type node_id"},
     "Read a volume's backup status and schedule.",
     get_backup_status},
    {{kPut, "/v1/volume/backup/{name}", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that backs up a volume.",
     back_up_volume},
    {{kPut, "/v1/volume/restore/{name}", Where::Leader, "ns:submit-job", "type node_id"},
     "Start a job that restores a backup into a volume.",
     restore_volume},
};

}  // namespace

Outcome start_volume_backup(
    const BackupVolume& volume, const std::string& job_id, std::int64_t keep, const Context& context
) {
    NL_TRY_VOID(check_backup_place(context, volume));
    const auto scheduled = scheduled_order(context, volume);
    model::BackupOrder order = scheduled.value_or(backup_order_for(model::kBackUp, volume));
    order.plan.schedule.clear();
    order.plan.keep = keep;
    return register_unattended_backup_job(volume.namespace_, job_id, order, context);
}

std::span<const Route> backup_routes() {
    return kBackupRoutes;
}

}  // namespace nl::api
