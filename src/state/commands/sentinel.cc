#include "state/commands/sentinel.h"

#include "state/apply/applying.h"
#include "state/commands/expected_rows.h"

#include <utility>

namespace nl::state::commands {
namespace {

using SentinelByName = ByText<model::SentinelPolicy, &model::SentinelPolicy::name>;

}  // namespace

Result<void> apply(Applying& a, const SentinelPolicyUpsert& command) {
    auto& table = a.tables().sentinel_policies;
    NL_TRY_VOID(check_expected<SentinelByName>(a, table, command));
    for (model::SentinelPolicy row : command.rows) {
        const Slot slot = table.slot_of<SentinelByName>({row.name, {}, {}});
        a.stamp(row, slot == kNoSlot ? nullptr : table.at(slot));
        a.note(TableId::Namespaces, Change::Kind::Update).key = row.name;
        table.put(a.heap(), slot, std::move(row));
    }
    return {};
}

Result<void> apply(Applying& a, const SentinelPolicyDelete& command) {
    auto& table = a.tables().sentinel_policies;
    for (const std::string& name : command.names) {
        if (table.find<SentinelByName>({name, {}, {}}) == nullptr) {
            return fail(ErrorCode::NotFound, "Sentinel policy \"{}\" not found", name);
        }
    }
    for (const std::string& name : command.names) {
        if (const Slot slot = table.slot_of<SentinelByName>({name, {}, {}}); slot != kNoSlot) {
            a.note(TableId::Namespaces, Change::Kind::Update).key = name;
            table.erase(a.heap(), slot);
        }
    }
    return {};
}

}  // namespace nl::state::commands
