#include "api/backups/restore_facts.h"

#include "api/backups/backup_status.h"
#include "api/cluster/internal_record.h"
#include "server/operations/operation_list.h"
#include "wire/json.h"

namespace nl::api {

Result<RestoreFacts> restore_facts(
    const server::BackupVolume& volume, const model::BackupOrder& order, const Context& context
) {
    const std::string& ns = volume.namespace_;
    RestoreFacts out;
    NL_TRY(
        const ArchiveRecords archives,
        archive_records(context, backup_repository_name(ns, order.from_type, order.from_name))
    );
    for (const auto& [series, record] : archives.series) {
        out.archived_until[series] = record.progress.time;
    }
    auto involved =
        server::find_backup_volumes(context.state, ns, order.from_name, order.from_type, "");
    involved.push_back(volume);
    for (const server::BackupVolume& one : involved) {
        const model::Node* node = context.state.node(Uuid::parse(one.node_id).value_or(Uuid()));
        const bool is_lost =
            one.type == "host" && (node == nullptr || node->status == model::NodeStatus::Down);
        if (is_lost || !archiving_problem(one, context).empty()) {
            out.failing_series.push_back(one.series);
        }
    }
    NL_TRY(const std::string json, read_internal_record(context, server::kOperationsPath));
    NL_TRY(const auto operations, wire::from_json<server::OperationList>(json));
    const model::Operation* operation = operations.last_of_volume(volume.series);
    out.replaces_lost = operation != nullptr && server::is_running(*operation);
    // Only `install -restore` asks for as much as the store can give.
    out.skips_failed = out.replaces_lost && operation->skip_missing && order.backup_id.empty();
    out.can_ask_user = !out.replaces_lost ||
                       (operation->type == model::kRestoreOperation && !operation->skip_missing);
    const auto scheduled = scheduled_order(context, volume);
    out.has_before = scheduled && !scheduled->plan.before.empty();
    return out;
}

}  // namespace nl::api
