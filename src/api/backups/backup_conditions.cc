#include "api/backups/backup_conditions.h"

#include "api/backups/backup_status.h"
#include "api/backups/backup_upkeep.h"
#include "api/backups/cluster_backup.h"

#include <fmt/ranges.h>

namespace nl::api {

std::vector<server::Condition> backup_conditions(const Context& context) {
    std::vector<server::Condition> out;
    if (const auto record = cluster_backup_record(context); record && !record->problems.empty()) {
        out.push_back(server::make_condition(
            server::ConditionKind::BackupFailed,
            {.id = "cluster",
             .title = "the cluster backup",
             .reason = fmt::format(
                 "the last cluster backup is incomplete: {}", fmt::join(record->problems, "; ")
             ),
             .help = "Remove the cause, and back up again: nomad-lite cluster backup"}
        ));
    }
    for (const server::BackupVolume& volume : volumes_with_upkeep(context)) {
        const std::string title =
            fmt::format("volume \"{}\" in namespace \"{}\"", volume.name, volume.namespace_);
        const auto add = [&](const char* kind, const std::string& reason, const char* help) {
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
