#include "api/backups/inconsistent_backups.h"

#include "api/backups/backup_status.h"
#include "api/handling/access.h"
#include "base/percent_encoding.h"
#include "base/strings.h"

namespace nl::api {
namespace {

/// Reverses backup_repository_name().
std::vector<server::BackupVolume> volumes_of_repository(
    const std::string& repository, const Context& context
) {
    const auto parts = strings::split(repository, "/");
    if (parts.size() != 3) {
        return {};
    }
    const std::string name = percent_decode_lenient(strings::replace_all(parts[2], "=", "%"));
    return server::find_backup_volumes(context.state, std::string(parts[0]), name, parts[1], "");
}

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

}  // namespace

Value::List inconsistent_backups(const Context& context) {
    Value::List out;
    for (const std::string& repository : recorded_repositories(context)) {
        BackupRecord record = backup_record(context, repository).value_or(BackupRecord{});
        for (const server::BackupVolume& volume : volumes_of_repository(repository, context)) {
            const BackupSeries& series = record.series[volume.series];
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
                {"LastConsistentTime", last_consistent}
            });
        }
    }
    return out;
}

}  // namespace nl::api
