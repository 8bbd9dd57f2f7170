#include "api/backups/backup_conditions.h"

#include "api/backups/backup_scrubs.h"
#include "api/backups/backup_status.h"
#include "api/backups/backup_upkeep.h"
#include "api/backups/cluster_backup.h"
#include "api/backups/inconsistent_backups.h"
#include "api/backups/store_identity.h"
#include "model/host_volume.h"
#include "model/stored_phrases.h"
#include "server/verdicts/evidence.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::api {
namespace {

/// A store that fails for a moment is not worth an alert.
constexpr Duration kStoreNoticeDelay = seconds(30);

BackupSeries series_of_volume(const server::BackupVolume& volume, const Context& context) {
    auto record =
        backup_record(context, backup_repository_name(volume.namespace_, volume.type, volume.name));
    return record ? std::move(record->series[volume.series]) : BackupSeries{};
}

std::string volume_backup_command(const server::BackupVolume& volume, const std::string& flags) {
    return fmt::format(
        "nomad-lite volume backup {}{}{}",
        volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
        flags.empty() ? "" : flags + " ",
        server::verdicts::quote_hint_argument(volume.name)
    );
}

/// Returns the command that gives a PostgreSQL base backups, if its file copies are unusable.
std::string base_backup_advice(
    const server::BackupVolume& volume, const BackupSeries& series, const Context& context
) {
    if (!model::is_unrestorable_backup(series.error) || volume.type != "host") {
        return "";
    }
    const auto order = scheduled_order(context, volume);
    std::string flags = fmt::format(
        "-database postgres -schedule \"{}\"", order ? order->plan.schedule : "0 3 * * *"
    );
    if (order) {
        flags += fmt::format(" -keep {}", order->plan.keep);
        flags += order->plan.time_zone.empty() ? "" : " -time-zone " + order->plan.time_zone;
    }
    return volume_backup_command(volume, flags);
}

std::string cluster_backup_help(const ClusterBackupRecord& record, const Context& context) {
    std::string commands;
    for (const model::HostVolume& row : context.state.host_volumes()) {
        const std::string prefix = fmt::format("volume \"{}\":", row.name);
        if (std::ranges::none_of(record.problems, [&](const std::string& problem) {
                // Only formats text: the help names the volumes that the problems name.
                return problem.starts_with(prefix);
            })) {
            continue;
        }
        const server::BackupVolume volume{
            row.namespace_, "host", row.name, row.node_id, false, row.id
        };
        const std::string advice =
            base_backup_advice(volume, series_of_volume(volume, context), context);
        commands += advice.empty() ? "" : advice + " && ";
    }
    return fmt::format(
        "Remove the cause, and back up again: {}nomad-lite cluster backup", commands
    );
}

/// Returns why the restore tests that a database should have do not run, or "".
std::string skipped_test_problem(
    const server::BackupVolume& volume, const BackupSeries& series, const Context& context
) {
    const auto order =
        series.test_warning.empty() ? std::nullopt : scheduled_order(context, volume);
    const bool is_expected = order && !backup_database(context, volume).empty() &&
                             !restore_test_schedule(order->plan, series, context).empty();
    return is_expected ? "the last restore test could not run: " + series.test_warning : "";
}

/// Adds nothing if `reason` is empty. `kind` tells the volume's conditions apart.
void add_volume_condition(
    std::vector<server::Condition>& out,
    const server::BackupVolume& volume,
    const std::string& kind,
    const std::string& reason,
    const std::string& help
) {
    if (reason.empty()) {
        return;
    }
    out.push_back(server::make_condition(
        server::ConditionKind::NotArchived,
        {.namespace_ = volume.namespace_,
         .id = volume.name + kind,
         .name = volume.name,
         .title = fmt::format("volume \"{}\" in namespace \"{}\"", volume.name, volume.namespace_),
         .reason = reason,
         .help = help}
    ));
}

/// Adds the conditions that say why the volume's newest backup may not bring its data back.
void add_unusable_backup(
    std::vector<server::Condition>& out,
    const RecordedRepository& repository,
    const server::BackupVolume& volume,
    bool is_in_cluster_backups,
    const Context& context
) {
    const BackupRecord& record = repository.record;
    const BackupSeries& series = record.series.at(volume.series);
    const bool has_namesakes = repository.volumes.size() > 1 && !volume.node_id.empty();
    const std::string node = has_namesakes ? volume.node_id.substr(0, 8) : "";
    const std::string node_flag = has_namesakes ? "-node " + node : "";
    const auto add = [&](const std::string& kind, const std::string& reason, const std::string& help
                     ) {
        add_volume_condition(out, volume, kind + (has_namesakes ? "/" + node : ""), reason, help);
    };
    const std::string back_up = volume_backup_command(volume, node_flag);
    const bool is_scheduled = backup_schedule(context, volume) != nullptr;
    const std::string advice = base_backup_advice(volume, series, context);
    // After a change of the store, a single backup that was left behind needs no successor.
    const bool is_expected =
        is_scheduled || is_in_cluster_backups || series.backup_time > store_version(context.state);
    if (is_missing(record, series.backup_id)) {
        const bool is_rotated_out = std::ranges::count(record.on_other_disks, series.backup_id) > 0;
        add("/missing",
            is_expected && !is_rotated_out ? "the store lacks its last backup, " + series.backup_id
                                           : "",
            "Back up again: " + back_up);
    } else if (!series.damage.empty()) {
        add("/damage",
            "its backups may not be restorable, because " + series.damage,
            fmt::format(
                "{} Then back up again: {}",
                record.scrub.findings.damaged_files.empty()
                    ? "Put the lost files back if you have them. A repair needs the repository to "
                      "be unlocked, and a key that may delete; otherwise run `restic "
                      "rebuild-index` with one."
                    : "Replace those files with good copies, or move them out of that directory.",
                back_up
            ));
    } else if (is_scheduled && !advice.empty()) {
        add("/backup", series.error, "Let PostgreSQL make the backups: " + advice);
    } else if (is_expected && advice.empty() && !series.file_by_file &&
               lacks_consistency_and_dump(volume, series, context) &&
               (series.error.empty() || model::is_inconsistent_backup(series.error))) {
        add("/inconsistent",
            "its last backup is inconsistent: " + series.warning,
            fmt::format(
                "Remove the cause, and back up again. If the volume holds only logs or uploads, "
                "accept such backups instead: {}",
                volume_backup_command(
                    volume, has_namesakes ? node_flag + " -file-by-file" : "-file-by-file"
                )
            ));
        out.back().is_announced = !series.error.empty();
    } else if (is_scheduled && !series.error.empty()) {
        add("/failed",
            "its last backup failed: " + series.error,
            "Remove the cause, and back up again: " + back_up);
        // The failed job has sent its own notification.
        out.back().is_announced = true;
    } else if (!record.scrub.error.empty() && has_scrubs(context)) {
        add("/unreadable",
            "its backups cannot be read: " + record.scrub.error,
            "Let the store's key read them, or put back what the store has lost. This is checked "
            "again within an hour, or at once with: nomad-lite operator store verify -now");
    }
}

std::optional<server::Condition> unreachable_store_condition(const Context& context) {
    const std::string problem = listing_problem(context).text;
    if (problem.empty()) {
        return std::nullopt;
    }
    server::Condition out = server::make_condition(
        server::ConditionKind::BackupFailed,
        {.id = "store",
         .title = "the backup store",
         .reason = problem,
         .help = "Bring the store back, or give the cluster working settings, such as a new key: "
                 "nomad-lite operator store apply FILE"}
    );
    out.delay = kStoreNoticeDelay;
    return out;
}

}  // namespace

std::vector<server::Condition> backup_conditions(const Context& context) {
    std::vector<server::Condition> out;
    if (auto wrong_store = wrong_store_condition(context)) {
        out.push_back(std::move(*wrong_store));
    } else if (auto unreachable = unreachable_store_condition(context)) {
        out.push_back(std::move(*unreachable));
    }
    const ClusterBackupRecord cluster =
        cluster_backup_record(context).value_or(ClusterBackupRecord{});
    if (const auto problems = cluster_backup_problems(cluster, context); !problems.empty()) {
        out.push_back(server::make_condition(
            server::ConditionKind::BackupFailed,
            {.id = "cluster",
             .title = "the cluster backup",
             .reason = fmt::format(
                 "the last cluster backup is incomplete: {}", fmt::join(problems, "; ")
             ),
             .help = cluster_backup_help(cluster, context)}
        ));
        // A first backup of the state is repeated every few seconds.
        out.back().delay = cluster.problems.empty() ? kStoreNoticeDelay : out.back().delay;
    }
    const auto repositories =
        backup_store(context) ? repositories_in_use(context) : std::vector<RecordedRepository>();
    for (const RecordedRepository& repository : repositories) {
        for (const server::BackupVolume& volume : repository.volumes) {
            const bool is_in_cluster_backups =
                !cluster.plan.schedule.empty() && volume.type == "host" && !volume.is_static &&
                std::ranges::count(cluster.plan.exclude, volume.name) == 0;
            add_unusable_backup(out, repository, volume, is_in_cluster_backups, context);
        }
    }
    for (const server::BackupVolume& volume : volumes_with_upkeep(context)) {
        const auto add = [&](const char* kind, const std::string& reason, const std::string& help) {
            add_volume_condition(out, volume, kind, reason, help);
        };
        const RecoveryProblems recovery = recovery_problems(volume, context);
        add("/restore",
            recovery.unrestorable,
            "A base backup starts by itself. Find out what deletes objects in the store.");
        add("/fork",
            recovery.fork,
            "Compare the copy with the database, and carry over what is missing.");
        const BackupSeries series = series_of_volume(volume, context);
        add("/test",
            skipped_test_problem(volume, series, context),
            "Remove the cause and test again, or add `-schedule off` to do without tests: " +
                volume_backup_command(volume, "-test"));
        add("",
            archiving_problem(volume, context),
            fmt::format(
                "Recent writes would be lost with the machine. More: nomad-lite volume status {}{}",
                volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
                volume.name
            ));
    }
    return out;
}

}  // namespace nl::api
