#include "api/backups/inconsistent_backups.h"

#include "api/backups/backup_status.h"
#include "api/handling/access.h"

namespace nl::api {

bool lacks_consistency_and_dump(
    const server::BackupVolume& volume, const BackupSeries& series, const Context& context
) {
    if (series.warning.empty() || series.has_dump) {
        return false;
    }
    // Earlier releases did not report whether a backup has a dump.
    const auto order = scheduled_order(context, volume);
    return !order || order->plan.before.empty();
}

Value::List inconsistent_backups(const Context& context) {
    Value::List out;
    for (const auto& [repository, record, volumes] : repositories_in_use(context)) {
        for (const server::BackupVolume& volume : volumes) {
            const BackupSeries& series = record.series.at(volume.series);
            const bool is_visible =
                may(context, volume.namespace_, policy::Capability::HostVolumeRead) ||
                may(context, volume.namespace_, policy::Capability::SubmitJob);
            if (!is_visible || !lacks_consistency_and_dump(volume, series, context)) {
                continue;
            }
            std::int64_t last_consistent = 0;
            for (const model::VolumeBackup& backup : record.backups) {
                if (backup.series == volume.series &&
                    backup.consistency == model::kConsistentBackup) {
                    last_consistent = backup.time;
                }
            }
            out.emplace_back(ValueMap{
                {"Namespace", volume.namespace_},
                {"Name", volume.name},
                {"Reason", series.warning},
                {"LastConsistentTime", last_consistent},
                {"FileByFile", series.file_by_file}
            });
        }
    }
    return out;
}

}  // namespace nl::api
