#include "cli/backup/lost_volumes.h"

#include "api/backups/empty_volume.h"
#include "cli/requests/retry.h"
#include "cli/runs/job_result.h"
#include "model/host_volume.h"
#include "model/volume_backup.h"

namespace nl::cli {
namespace {

Query host_volume_query(Doc volume) {
    return {{"type", "host"}, {"namespace", volume["Namespace"].text()}};
}

Result<Value> backup_status_of(Api& api, Doc volume) {
    return api.get({"volume", "backup", volume["ID"].text()}, host_volume_query(volume));
}

/// Waits for a job of the volume's namespace. Unlike wait_for_result(), this outlasts a restart of
/// the agent, which restored settings can cause.
Result<void> await_dead_job(
    const Context& context, Api& api, const std::string& ns, const std::string& job
) {
    constexpr Duration kPoll = milliseconds(250);
    for (;; context.env().sleep(kPoll)) {
        NL_TRY(const Value stored, retry_for(context.env(), kFailoverTimeout, [&] {
                   return api.get({"job", job}, {{"namespace", ns}});
               }));
        if (Doc(stored)["Status"].text() == "dead") {
            return {};
        }
    }
}

/// Returns the ID of the volume's newest backup in the store, or "" if it has none.
Result<std::string> stored_backup(
    const Context& context, Api& api, Doc volume, const std::string& node_id
) {
    Query query = host_volume_query(volume);
    query.emplace_back("node_id", node_id);
    const auto started = api.put({"volume", "backup", volume["Name"].text(), "list"}, query);
    if (!started && (started.error().message.contains("no backup key") ||
                     started.error().message.contains("no backup store"))) {
        return "";
    }
    NL_TRY_VOID(started);
    const std::string job = Doc(*started)["JobID"].text();
    const std::string ns = volume["Namespace"].text();
    NL_TRY_VOID(await_dead_job(context, api, ns, job));
    NL_TRY(const Value runs, api.get({"job", job, "allocations"}, {{"namespace", ns}}));
    if (Doc(runs).at(0)["ClientStatus"].text() != "complete") {
        return fail(
            ErrorCode::Unavailable,
            "the backups of \"{}\" could not be listed: see `job status {}`",
            volume["Name"].text(),
            job
        );
    }
    NL_TRY(const Value status, backup_status_of(api, volume));
    std::string id;
    for (const Doc backup : Doc(status)["Backups"].list()) {
        id = backup["Series"].text() == volume["ID"].text() ? backup["ID"].text() : id;
    }
    return id;
}

/// Returns the ID of the volume's last backup, or "" if backups have only ever found it empty.
Result<std::string> last_backup(
    const Context& context, Api& api, Doc volume, const std::string& target, BackupChoice choice
) {
    NL_TRY(const Value status, backup_status_of(api, volume));
    std::string id = Doc(status)["LastBackupID"].text();
    const bool was_empty = Doc(status)["Problem"].text().contains(api::kEmptyVolumeError);
    // A restored state knows nothing of the backups that were made after it was saved.
    if (id.empty() && (choice == BackupChoice::Newest || !was_empty)) {
        NL_TRY(id, stored_backup(context, api, volume, target));
    }
    if (id.empty() && !was_empty) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the volume \"{}\" has no backup in the store",
            volume["Name"].text()
        );
    }
    return id;
}

struct Replacement {
    /// Empty if there is none.
    std::string id;
    bool is_restored{};
};

/// Returns the replacement that an earlier attempt left on `target`.
Result<Replacement> earlier_replacement(Api& api, Doc volume, const std::string& target) {
    NL_TRY(const Value::List present, volumes_of_node(api, target));
    for (const Doc other : present) {
        if (other["Name"].text() != volume["Name"].text()) {
            continue;
        }
        NL_TRY(const Value status, backup_status_of(api, other));
        const bool is_restoring = other["State"].text() == model::kVolumeRestoring;
        if ((!is_restoring && Doc(status)["Replaces"].text() != volume["ID"].text()) ||
            other["Namespace"].text() != volume["Namespace"].text()) {
            return fail(
                ErrorCode::FailedPrecondition,
                "the target node already has a volume named \"{}\"",
                volume["Name"].text()
            );
        }
        return Replacement{other["ID"].text(), !is_restoring};
    }
    return Replacement{};
}

Result<std::string> create_replacement(
    Api& api, Doc volume, const std::string& target, bool for_restore
) {
    const Query query{{"namespace", volume["Namespace"].text()}};
    NL_TRY(const Value old, api.get({"volume", "host", volume["ID"].text()}, query));
    // A registered directory has no plugin.
    Value::Map spec{{"NodeID", target}, {"PluginID", Doc(old)["PluginID"].text_or("mkdir")}};
    for (const char* field :
         {"Namespace",
          "Name",
          "Parameters",
          "RequestedCapabilities",
          "RequestedCapacityMinBytes",
          "RequestedCapacityMaxBytes"}) {
        spec[field] = Doc(old)[field].value();
    }
    const Value::Map body{{"Volume", std::move(spec)}, {"ForRestore", for_restore}};
    NL_TRY(const Value created, api.put({"volume", "host", "create"}, query, body));
    return Doc(created)["Volume"]["ID"].text();
}

Result<void> run_restore_job(
    Context& context, const std::string& ns, const std::string& id, const std::string& backup
) {
    NL_TRY(const auto api, context.open_api());
    api->use_namespace(ns);
    const Value::Map body{{"Replace", true}, {"BackupID", backup}};
    NL_TRY(const Value started, api->put({"volume", "restore", id}, {{"type", "host"}}, body));
    const std::string job = Doc(started)["JobID"].text();
    context.line("Waiting for the job {}", job);
    NL_TRY_VOID(await_dead_job(context, *api, ns, job));
    // This prints the job's output. The volume's state shows whether it succeeded.
    static_cast<void>(wait_for_result(context, *api, job, Doc(started)["EvalID"].text()));
    NL_TRY(const Value volume, retry_for(context.env(), kFailoverTimeout, [&] {
               return api->get({"volume", "host", id});
           }));
    if (Doc(volume)["State"].text() != model::kVolumeReady) {
        return failure("the job {} failed", job);
    }
    return {};
}

}  // namespace

Result<Value::List> volumes_of_node(Api& api, const std::string& node_id) {
    NL_TRY(const Value all, api.get({"volumes"}, {{"type", "host"}, {"namespace", "*"}}));
    Value::List volumes = Doc(all).list();
    std::erase_if(volumes, [&](Doc volume) { return volume["NodeID"].text() != node_id; });
    return volumes;
}

Result<void> check_restore_node(Api& api, const std::string& node_id) {
    NL_TRY(const Value response, api.get({"node", node_id}));
    const Doc node(response);
    if (node["Status"].text() != "ready" || node["SchedulingEligibility"].text() != "eligible") {
        return failure(
            "the node \"{}\" must be ready and eligible to receive volumes", node["Name"].text()
        );
    }
    if (const Doc driver = node["Drivers"][model::kBackupDriver]; !driver["Healthy"].flag()) {
        return failure(
            "the node \"{}\" cannot restore volumes: {}",
            node["Name"].text(),
            driver["HealthDescription"].text_or("install restic there")
        );
    }
    return {};
}

Result<void> check_replaceable(
    const Context& context, Api& api, Doc volume, const std::string& target
) {
    NL_TRY_VOID(last_backup(context, api, volume, target, BackupChoice::Recorded));
    NL_TRY_VOID(earlier_replacement(api, volume, target));
    return {};
}

Result<void> replace_lost_volume(
    Context& context, Api& api, Doc volume, const std::string& target, BackupChoice choice
) {
    const std::string old_id = volume["ID"].text();
    const std::string ns = volume["Namespace"].text();
    NL_TRY(const std::string backup, last_backup(context, api, volume, target, choice));
    NL_TRY(const Replacement earlier, earlier_replacement(api, volume, target));
    std::string id = earlier.id;
    if (id.empty()) {
        NL_TRY(id, create_replacement(api, volume, target, !backup.empty()));
    }
    if (earlier.is_restored) {
        context.line("The volume \"{}\" is already restored", volume["Name"].text());
    } else if (backup.empty()) {
        context.line(
            "Created the volume \"{}\", which was empty at the last backup", volume["Name"].text()
        );
    } else {
        context.line("Restoring the volume \"{}\"", volume["Name"].text());
        NL_TRY_VOID(
            run_restore_job(context, ns, id, choice == BackupChoice::Newest ? old_id : backup)
        );
    }
    NL_TRY(const Value old, api.get({"volume", "host", old_id}, {{"namespace", ns}}));
    if (Doc(old)["NodeID"].text() != volume["NodeID"].text()) {
        context.ui().warn(fmt::format(
            "The volume \"{}\" had moved to the node {}, which has reconnected with newer data. "
            "Delete the restored copy, so that no job uses it: `volume delete -type host {}`.",
            volume["Name"].text(),
            Doc(old)["NodeID"].text(),
            id
        ));
        return {};
    }
    // The volume is in use until the scheduler has marked the old node's allocations as lost.
    NL_TRY_VOID(retry_for(context.env(), kFailoverTimeout, [&] {
        return api.remove({"volume", "host", old_id}, {{"namespace", ns}, {"force", "true"}});
    }));
    return {};
}

}  // namespace nl::cli
