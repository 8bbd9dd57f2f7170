#include "state/commands/quota.h"

#include "state/apply/applying.h"
#include "state/commands/expected_rows.h"

#include <utility>

namespace nl::state::commands {
namespace {

using QuotaName = ByText<model::QuotaSpec, &model::QuotaSpec::name>;

}  // namespace

Result<void> apply(Applying& a, const QuotaUpsert& command) {
    auto& table = a.tables().quotas;
    NL_TRY_VOID(check_expected<QuotaName>(a, table, command));
    for (model::QuotaSpec row : command.rows) {
        const Slot slot = table.slot_of<QuotaName>({row.name, {}, {}});
        a.stamp(row, slot == kNoSlot ? nullptr : table.at(slot));
        a.note(TableId::Namespaces, Change::Kind::Update).key = row.name;
        table.put(a.heap(), slot, std::move(row));
    }
    return {};
}

Result<void> apply(Applying& a, const QuotaDelete& command) {
    auto& table = a.tables().quotas;
    for (const std::string& name : command.names) {
        if (table.find<QuotaName>({name, {}, {}}) == nullptr) {
            return fail(ErrorCode::NotFound, "quota \"{}\" not found", name);
        }
        const ClusterMeta* meta = a.tables().cluster_meta.find<Only<ClusterMeta>>(TextKey{});
        if (meta != nullptr && meta->team_quota == name) {
            return fail(
                ErrorCode::FailedPrecondition,
                "quota \"{}\" is the team's default: first run `nomad-lite user limits -quota ''`",
                name
            );
        }
        for (const model::Namespace& ns : a.tables().namespaces.ordered()) {
            if (ns.quota == name) {
                return fail(
                    ErrorCode::FailedPrecondition,
                    "quota \"{}\" is used by namespace \"{}\"",
                    name,
                    ns.name
                );
            }
        }
    }
    for (const std::string& name : command.names) {
        if (const Slot slot = table.slot_of<QuotaName>({name, {}, {}}); slot != kNoSlot) {
            a.note(TableId::Namespaces, Change::Kind::Update).key = name;
            table.erase(a.heap(), slot);
        }
    }
    return {};
}

}  // namespace nl::state::commands
