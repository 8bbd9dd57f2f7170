#include "api/backups/cluster_backup.h"

#include "api/backups/backup_conditions.h"
#include "api/backups/backup_schedules.h"
#include "api/backups/backup_status.h"
#include "api/backups/store_identity.h"
#include "api/backups/uncovered_mounts.h"
#include "api/cluster/cluster_ca.h"
#include "api/cluster/internal_record.h"
#include "api/handling/body.h"
#include "api/routes.h"
#include "api/status.h"
#include "crypto/hash.h"
#include "model/host_volume.h"
#include "model/node.h"
#include "server/backups/backup_databases.h"
#include "server/runs/periodic.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <set>

namespace nl::api {
namespace {

constexpr const char* kClusterBackupPath = "nomad/private/backup";
constexpr std::int64_t kDefaultClusterBackups = 14;
constexpr std::size_t kClusterBackupPlanBytesMax = 16U << 10;

/// Lets `deploy` finish, and the database get its own schedule.
constexpr Duration kNewDatabaseBackupDelay = seconds(30);

/// A database is of little use without its jobs and its password, so these do not wait for the
/// schedule. Returns when the first backup that has them is due.
std::optional<WallTime> backup_for_new_database(
    const ClusterBackupRecord& record, const Context& context
) {
    const bool is_first = record.summary.empty() && record.problems.empty();
    std::int64_t created = 0;
    for (const model::HostVolume& volume : context.state.host_volumes()) {
        // This extra backup would fail while a volume is away, as it is just after a restore.
        const model::Node* node = context.state.node(Uuid::parse(volume.node_id).value_or(Uuid()));
        if (volume.state != model::kVolumeReady || node == nullptr ||
            node->status != model::NodeStatus::Ready) {
            return std::nullopt;
        }
        const auto jobs = server::deployed_jobs(context.state, volume.namespace_, volume.name);
        if (jobs.database == nullptr || jobs.database->ttl) {
            continue;
        }
        created = std::max(created, is_first ? record.schedule_time : 0);
        for (const auto& job : {jobs.database, jobs.application}) {
            if (job != nullptr && job->version == 0 && job->submit_time > record.schedule_time) {
                created = std::max(created, job->submit_time);
            }
        }
    }
    return created == 0 ? std::nullopt : std::optional(WallTime{created} + kNewDatabaseBackupDelay);
}

Result<server::Launches> launches_of_plan(const ClusterBackupPlan& plan, const Context& context) {
    model::PeriodicConfig periodic;
    periodic.spec = plan.schedule;
    periodic.time_zone = plan.time_zone;
    return server::Launches::of(periodic, context.agent->zones.get());
}

/// Returns the IDs of the backups that are known to be in the store that is configured now.
std::vector<std::string> backups_in_current_store(
    const ClusterBackupRecord& record, const Context& context
) {
    std::vector<std::string> ids = record.backups;
    if (const std::int64_t version = store_version(context.state); record.listed_store != version) {
        const std::string configured = cluster_backup_id(WallTime{version});
        std::erase_if(ids, [&](const std::string& id) { return id <= configured; });
    }
    return ids;
}

/// Describes the last attempt's backup if it is among `ids`, and otherwise the newest of those.
std::string summary_of_backups(
    const ClusterBackupRecord& record, const std::vector<std::string>& ids
) {
    if (std::ranges::count(ids, record.summary.substr(0, record.summary.find(':'))) > 0) {
        return record.summary;
    }
    // After a failure, `cluster backup` would present any summary as its result.
    if (ids.empty() || !record.problems.empty()) {
        return "";
    }
    return ids.back() + (ids.back() == record.state_backup ? ": only the state, keys and CA" : "");
}

Result<Value::Map> cluster_backup_fields(const Context& context) {
    NL_TRY(const ClusterBackupRecord record, cluster_backup_record(context));
    std::vector<std::string> backups = backups_in_current_store(record, context);
    const StoreProblem store = store_problem(context);
    if (store.is_absent) {
        backups.clear();
    }
    const auto list = [](const std::vector<std::string>& all) {
        return Value::List(all.begin(), all.end());
    };
    return Value::Map{
        {"Schedule", record.plan.schedule},
        {"TimeZone", record.plan.time_zone},
        {"Keep", record.plan.keep},
        {"Exclude", list(record.plan.exclude)},
        {"NextBackupTime", next_cluster_backup(record, context).value_or(WallTime{}).unix_ns},
        {"KeySaved", record.key_saved},
        {"Requested", record.requested},
        {"Completed", record.completed},
        {"Backups", list(backups)},
        {"Summary", summary_of_backups(record, backups)},
        {"StoreProblem", store.text},
        {"Problems", list(cluster_backup_problems(record, context))}
    };
}

Outcome cluster_backup_status(const Context& context) {
    NL_TRY(const Value::Map fields, cluster_backup_fields(context));
    return json_response(wire::write_json(fields));
}

Outcome write_cluster_backup(
    const Context& context, std::function<void(ClusterBackupRecord&)> change, AfterBackupWrite then
) {
    NL_TRY_VOID(cluster_backup_record(context));
    const auto make = [change = std::move(change)](const Context& c) -> Result<std::string> {
        NL_TRY(ClusterBackupRecord record, cluster_backup_record(c));
        if (record.key.empty()) {
            const BytesView entropy(c.secret_entropy.data(), c.secret_entropy.size());
            record.key =
                "recovery-" +
                hex_encode(crypto::hkdf_sha256(entropy, "", "recovery key", crypto::kSha256Bytes));
            record.pin = c.agent->authority->facts().pin;
        }
        change(record);
        return wire::to_json(record);
    };
    return write_internal_record({kClusterBackupPath, make, std::move(then)}, context);
}

Outcome get_cluster_backup(const Request&, const PathValues&, const Context& context) {
    NL_TRY(const ClusterBackupRecord record, cluster_backup_record(context));
    NL_TRY(Value::Map fields, cluster_backup_fields(context));
    fields["UncoveredMounts"] = uncovered_mounts(record.plan.exclude, context);
    Value::List conditions;
    for (const server::Condition& condition : backup_conditions(context)) {
        conditions.push_back(wire::to_value(condition.subject));
    }
    fields["Conditions"] = std::move(conditions);
    return json_response(wire::write_json(fields));
}

Outcome request_cluster_backup(const Request&, const PathValues&, const Context& context) {
    NL_TRY_VOID(cluster_backup_record(context));
    NL_TRY_VOID(backup_store(context));
    return change_cluster_backup(context, [now = context.wall](ClusterBackupRecord& record) {
        ++record.requested;
        record.request_time = now.unix_ns;
    });
}

Outcome schedule_cluster_backups(
    const Request& request, const PathValues&, const Context& context
) {
    NL_TRY(ClusterBackupRecord stored, cluster_backup_record(context));
    stored.plan.keep = stored.schedule_time == 0 ? kDefaultClusterBackups : stored.plan.keep;
    NL_TRY(const Request merged, with_stored_fields(request, wire::to_value(stored.plan)));
    NL_TRY(const Value body, body_object(merged));
    NL_TRY(const ClusterBackupPlan plan, wire::from_value<ClusterBackupPlan>(body));
    if (plan.keep < 0) {
        return text_response(
            400, "keep must be the number of backups to retain, or 0 to retain all"
        );
    }
    if (request.body.size() > kClusterBackupPlanBytesMax) {
        return text_response(
            400,
            fmt::format(
                "the backup settings exceed the limit of {} bytes", kClusterBackupPlanBytesMax
            )
        );
    }
    if (!plan.schedule.empty()) {
        const auto launches = launches_of_plan(plan, context);
        if (!launches || !launches->next(context.wall)) {
            return fail(
                ErrorCode::InvalidArgument,
                "invalid schedule \"{}\": {}",
                plan.schedule,
                launches ? "it matches no future time" : launches.error().message
            );
        }
        NL_TRY_VOID(backup_store(context));
    }
    return change_cluster_backup(context, [plan, now = context.wall](ClusterBackupRecord& record) {
        record.plan = plan;
        record.schedule_time = now.unix_ns;
    });
}

Outcome export_recovery_key(const Request&, const PathValues&, const Context& context) {
    return write_cluster_backup(
        context,
        [](ClusterBackupRecord& record) { record.key_saved = true; },
        [](const Context& c) -> Outcome {
            NL_TRY(const ClusterBackupRecord record, cluster_backup_record(c));
            return json_response(wire::write_json(Value::Map{{"Key", record.key}}));
        }
    );
}

constexpr Route kClusterBackupRoutes[] = {
    {{kGet, "/v1/cluster/backup", Where::Leader, "operator:read", ""},
     "Read the status of cluster backups.",
     get_cluster_backup},
    {{kPut, "/v1/cluster/backup", Where::Leader, "management", ""},
     "Request a cluster backup.",
     request_cluster_backup,
     {.body = "none"}},
    {{kPut, "/v1/cluster/backup/schedule", Where::Leader, "management", "merge"},
     "Set or remove the schedule of cluster backups.",
     schedule_cluster_backups,
     {.body = "{Schedule:string TimeZone:string Keep:integer Exclude:[]string}"}},
    {{kPut, "/v1/cluster/backup/key", Where::Leader, "management", ""},
     "Export the recovery key.",
     export_recovery_key,
     {.body = "none"}},
};

}  // namespace

std::string cluster_backup_id(WallTime time) {
    std::string id = to_rfc3339(WallTime{time.unix_ns - time.unix_ns % seconds(1).ns});
    std::erase_if(id, [](char c) { return c == '-' || c == ':'; });
    return id;
}

std::int64_t store_version(const state::Snapshot& state) {
    const state::VariableRow* store = state.variable(kStoreNamespace, kStorePath);
    return store == nullptr ? 0 : store->meta.modify_time;
}

Result<ClusterBackupRecord> cluster_backup_record(const Context& context) {
    if (!context.agent->authority) {
        return fail(
            ErrorCode::InvalidArgument,
            "cluster backups require a cluster that was set up with `install`; use `operator "
            "snapshot agent` and `volume backup` instead"
        );
    }
    NL_TRY(const std::string json, read_internal_record(context, kClusterBackupPath));
    NL_TRY(ClusterBackupRecord record, wire::from_json<ClusterBackupRecord>(json));
    // A cluster that restored another cluster's snapshot must not add to its backups or prune them.
    return context.agent->authority->facts().descends_from(record.pin) ? record
                                                                       : ClusterBackupRecord{};
}

std::vector<std::string> cluster_backup_problems(
    const ClusterBackupRecord& record, const Context& context
) {
    const bool lacks_any_backup = !record.plan.schedule.empty() &&
                                  !record.state_backup_error.empty() &&
                                  backups_in_current_store(record, context).empty();
    return record.problems.empty() && lacks_any_backup ? std::vector{record.state_backup_error}
                                                       : record.problems;
}

Outcome change_cluster_backup(
    const Context& context, std::function<void(ClusterBackupRecord&)> change
) {
    return write_cluster_backup(context, std::move(change), cluster_backup_status);
}

std::optional<WallTime> next_cluster_backup(
    const ClusterBackupRecord& record, const Context& context
) {
    if (record.plan.schedule.empty()) {
        return std::nullopt;
    }
    // After the clock was set far back, waiting for the recorded time would suspend backups.
    if (WallTime{record.schedule_time} > context.wall + hours(1)) {
        return context.wall;
    }
    const auto launches = launches_of_plan(record.plan, context);
    const auto next = launches ? launches->next(WallTime{record.schedule_time}) : std::nullopt;
    const auto early = backup_for_new_database(record, context);
    return next && early ? std::min(next, early) : next;
}

std::int64_t last_volume_change(const Context& context) {
    std::int64_t out = 0;
    // A change from before the clock was set back would make every backup outdated.
    const auto note = [&](std::int64_t time) {
        out = time <= context.wall.unix_ns ? std::max(out, time) : out;
    };
    std::set<std::string> backed_up;
    for (const std::string& repository : recorded_repositories(context)) {
        const BackupRecord record = backup_record(context, repository).value_or(BackupRecord{});
        for (const auto& [id, series] : record.series) {
            note(series.first_backup_time);
            if (!series.backup_id.empty()) {
                backed_up.insert(id);
            }
        }
    }
    for (const model::HostVolume& volume : context.state.host_volumes()) {
        if (backed_up.contains(volume.id)) {
            const auto schedule = backup_schedule(
                context, {volume.namespace_, "host", volume.name, volume.node_id, false, volume.id}
            );
            note(std::max(volume.create_time, schedule ? schedule->submit_time : 0));
        }
    }
    return out;
}

bool has_volume_newer_than_state_backup(const ClusterBackupRecord& record, const Context& context) {
    if (record.plan.schedule.empty() || record.listed_store != store_version(context.state) ||
        record.backups.empty()) {
        return false;
    }
    // Earlier releases did not record `volume_change`. The new backup needs a later ID.
    const std::int64_t changed = last_volume_change(context);
    return changed > record.volume_change &&
           cluster_backup_id(WallTime{changed}) >= record.backups.back() &&
           cluster_backup_id(context.wall) > record.backups.back();
}

std::span<const Route> cluster_backup_routes() {
    return kClusterBackupRoutes;
}

}  // namespace nl::api
