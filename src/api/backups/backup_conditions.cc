#include "api/backups/backup_conditions.h"

#include "api/backups/backup_status.h"
#include "api/backups/backup_upkeep.h"
#include "api/backups/cluster_backup.h"
#include "api/backups/store_identity.h"
#include "model/host_volume.h"
#include "server/verdicts/evidence.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::api {
namespace {

BackupSeries series_of_volume(const server::BackupVolume& volume, const Context& context) {
    auto record =
        backup_record(context, backup_repository_name(volume.namespace_, volume.type, volume.name));
    return record ? std::move(record->series[volume.series]) : BackupSeries{};
}

std::string volume_backup_command(const server::BackupVolume& volume, const std::string& flags) {
    return fmt::format(
        "nomad-lite volume backup {}{} {}",
        volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
        flags,
        server::verdicts::quote_hint_argument(volume.name)
    );
}

/// Returns the command that gives a PostgreSQL base backups, if its file copies are unusable.
std::string base_backup_advice(
    const server::BackupVolume& volume, const BackupSeries& series, const Context& context
) {
    if (!series.error.starts_with(model::kUnrestorableBackupPrefix) || volume.type != "host") {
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

}  // namespace

std::vector<server::Condition> backup_conditions(const Context& context) {
    std::vector<server::Condition> out;
    if (auto wrong_store = wrong_store_condition(context)) {
        out.push_back(std::move(*wrong_store));
    }
    if (const auto record = cluster_backup_record(context); record && !record->problems.empty()) {
        out.push_back(server::make_condition(
            server::ConditionKind::BackupFailed,
            {.id = "cluster",
             .title = "the cluster backup",
             .reason = fmt::format(
                 "the last cluster backup is incomplete: {}", fmt::join(record->problems, "; ")
             ),
             .help = cluster_backup_help(*record, context)}
        ));
    }
    for (const server::BackupVolume& volume : volumes_with_upkeep(context)) {
        const std::string title =
            fmt::format("volume \"{}\" in namespace \"{}\"", volume.name, volume.namespace_);
        const auto add = [&](const char* kind, const std::string& reason, const std::string& help) {
            if (!reason.empty()) {
                out.push_back(server::make_condition(
                    server::ConditionKind::NotArchived,
                    {.namespace_ = volume.namespace_,
                     .id = volume.name + kind,
                     .name = volume.name,
                     .title = title,
                     .reason = reason,
                     .help = help}
                ));
            }
        };
        const RecoveryProblems recovery = recovery_problems(volume, context);
        add("/restore",
            recovery.unrestorable,
            "A base backup starts by itself. Find out what deletes objects in the store.");
        add("/fork",
            recovery.fork,
            "Compare the copy with the database, and carry over what is missing.");
        const BackupSeries series = series_of_volume(volume, context);
        if (const std::string advice = base_backup_advice(volume, series, context);
            !advice.empty()) {
            add("/backup", series.error, "Let PostgreSQL make the backups: " + advice);
        }
        add("/test",
            skipped_test_problem(volume, series, context),
            "Remove the cause and test again, or add `-schedule off` to do without tests: " +
                volume_backup_command(volume, "-test"));
        const std::string problem = archiving_problem(volume, context);
        if (problem.empty()) {
            continue;
        }
        out.push_back(server::make_condition(
            server::ConditionKind::NotArchived,
            {.namespace_ = volume.namespace_,
             .id = volume.name,
             .title = title,
             .reason = problem,
             .help = fmt::format(
                 "Recent writes would be lost with the machine. More: nomad-lite volume status "
                 "{}{}",
                 volume.namespace_ == "default" ? "" : "-namespace=" + volume.namespace_ + " ",
                 volume.name
             )}
        ));
    }
    return out;
}

}  // namespace nl::api
