#include "state/commands/settings.h"

#include "base/error_reason.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/disk_records.h"
#include "state/commands/team_limits.h"
#include "state/queries/quota_storage.h"

#include <algorithm>
#include <utility>

namespace nl::state::commands {
namespace {

/// Replaces the only row of a table.
template <class Row, class Table>
void put_only(Applying& a, TableId id, Table& table, Row row, bool is_first = false) {
    const Slot slot = table.template slot_of<Only<Row>>(TextKey{});
    a.stamp(row, slot == kNoSlot || is_first ? nullptr : table.at(slot));
    a.note(id, Change::Kind::Update);
    table.put(a.heap(), slot, std::move(row));
}

template <class Row, class Table, class SetCommand>
Result<void> set_config(Applying& a, TableId id, Table& table, const SetCommand& command) {
    const Row* old = table.template find<Only<Row>>(TextKey{});
    const Index stands = old == nullptr ? Index(0) : old->modify_index;
    if (command.check && stands != command.check_index) {
        a.effects().conflict_index = stands;
        return fail(
            ErrorCode::Conflict,
            "check-and-set of {} failed: index is {}, not {}",
            to_string(id),
            stands,
            command.check_index
        );
    }
    // What stands there until somebody sets it was not created.
    const bool is_first = stands == Index(0) && feature_level(a.tables()) >= kCreatedConfigLevel;
    put_only(a, id, table, command.config, is_first);
    return {};
}

}  // namespace

Result<void> apply(Applying&, const Noop&) {
    return {};
}

Result<void> apply(Applying& a, const SchedulerConfigSet& command) {
    return set_config<model::SchedulerConfiguration>(
        a, TableId::SchedulerConfig, a.tables().scheduler_config, command
    );
}

Result<void> apply(Applying& a, const AutopilotConfigSet& command) {
    return set_config<model::AutopilotConfiguration>(
        a, TableId::AutopilotConfig, a.tables().autopilot_config, command
    );
}

Result<void> apply(Applying& a, const TeamLimitsSet& command) {
    using TeamQuotaByName = ByText<model::QuotaSpec, &model::QuotaSpec::name>;
    const ClusterMeta* old = a.tables().cluster_meta.find<Only<ClusterMeta>>(TextKey{});
    ClusterMeta row = old == nullptr ? ClusterMeta{} : *old;
    row.team_quota = command.quota.value_or(row.team_quota);
    row.team_max_run_time = command.max_run_time.value_or(row.team_max_run_time);
    if (command.settings) {
        row.team_settings = command.settings;
    }
    if (!row.team_quota.empty() &&
        a.tables().quotas.find<TeamQuotaByName>({row.team_quota, {}, {}}) == nullptr) {
        return fail(ErrorCode::InvalidArgument, "quota \"{}\" does not exist", row.team_quota);
    }
    if (command.quota) {
        // The queue then checks the jobs that wait for a quota.
        a.note(TableId::Namespaces, Change::Kind::Update).key = row.team_quota;
    }
    put_only(a, TableId::ClusterMeta, a.tables().cluster_meta, std::move(row));
    return {};
}

Result<void> apply(Applying& a, const ClusterMetaSet& command) {
    const ClusterMeta* old = a.tables().cluster_meta.find<Only<ClusterMeta>>(TextKey{});
    ClusterMeta row = old == nullptr ? ClusterMeta{} : *old;
    if (row.cluster_id.is_nil() && !command.cluster_id.is_nil()) {
        row.cluster_id = command.cluster_id;
        row.create_time = a.time().unix_ns;
    }
    // Limits of quotas name their region. A restored backup may come from another one.
    if (row.region.empty() ||
        (command.feature_level >= kStorageQuotaLevel && !command.region.empty())) {
        row.region = command.region;
    }
    const auto reaches = [&](std::uint64_t level) {
        return row.feature_level < level && command.feature_level >= level;
    };
    const bool starts_default_claims =
        reaches(kLevelOfDefaultClaims) || reaches(kStaticClaimsLevel);
    if (reaches(kInstanceRecordsLevel)) {
        adopt_instance_records(a.heap(), a.tables());
    }
    row.feature_level = std::max(row.feature_level, command.feature_level);
    if (old == nullptr || row != *old) {
        put_only(a, TableId::ClusterMeta, a.tables().cluster_meta, std::move(row));
    }
    if (starts_default_claims) {
        // Services that were placed before the upgrade are bound to their volumes, too.
        for (const AllocView alloc : a.tables().allocs.all<AllocById>()) {
            if (!alloc.terminal()) {
                a.claim_volumes(alloc);
            }
        }
    }
    return {};
}

namespace {

/// Why the variable as it stands may not be changed so.
Result<void> check_variable(Applying& a, const VariableApply& command, const VariableRow* old) {
    const Index stands = old == nullptr ? Index(0) : old->meta.modify_index;
    const bool checked = command.op == VariableOp::CheckAndSet ||
                         command.op == VariableOp::CheckAndDelete ||
                         command.op == VariableOp::Reencrypt;
    if (checked && stands != command.check_index) {
        a.effects().conflict_index = stands;
        return fail(
            ErrorCode::Conflict,
            "cas conflict on variable \"{}\": index is {}, not {}",
            command.variable.meta.path,
            stands,
            command.check_index
        );
    }
    const auto& given = command.variable.meta.lock;
    const bool locked = old != nullptr && old->meta.lock;
    const bool same = locked && given && given->id == old->meta.lock->id;
    const auto by_another = [&]() -> Result<void> {
        return locked && !same
                   ? fail(ErrorReason::VariableLocked, ErrorCode::Conflict, "{}", kVariableLocked)
                   : Result<void>();
    };
    switch (command.op) {
        case VariableOp::LockRelease:
            if (!locked) {
                return fail(
                    ErrorCode::FailedPrecondition,
                    "variable doesn't {}",
                    old == nullptr ? "exist" : "hold a lock"
                );
            }
            return by_another();
        case VariableOp::LockAcquire:
        case VariableOp::Set:
        case VariableOp::CheckAndSet:
        case VariableOp::Delete:
        case VariableOp::CheckAndDelete:
            return by_another();
        case VariableOp::Reencrypt:
            return {};
    }
    return fail(ErrorCode::InvalidArgument, "unknown variable operation");
}

}  // namespace

Result<void> apply(Applying& a, const VariableApply& command) {
    auto& table = a.tables().variables;
    const TextKey key{command.variable.meta.namespace_, command.variable.meta.path, {}};
    const Slot slot = table.slot_of<VariableByPath>(key);
    const VariableRow* old = slot == kNoSlot ? nullptr : table.at(slot);
    if (command.op != VariableOp::Delete && command.op != VariableOp::CheckAndDelete &&
        a.tables().namespaces.find<ByText<model::Namespace, &model::Namespace::name>>(
            {key.first, {}, {}}
        ) == nullptr) {
        return fail(ErrorCode::InvalidArgument, "namespace \"{}\" does not exist", key.first);
    }
    NL_TRY_VOID(check_variable(a, command, old));
    const bool deletes =
        command.op == VariableOp::Delete || command.op == VariableOp::CheckAndDelete;
    if ((deletes || command.op == VariableOp::Reencrypt) && old == nullptr) {
        return {};
    }
    const bool keeps_data =
        command.op == VariableOp::LockRelease ||
        (command.op == VariableOp::LockAcquire && command.variable.data.bytes.empty());
    const auto size = [](const VariableRow* row) {
        return row == nullptr ? 0 : static_cast<std::int64_t>(row->data.bytes.size());
    };
    const HeldStorage more{
        .variables = keeps_data ? 0 : (deletes ? 0 : size(&command.variable)) - size(old)
    };
    if (command.op != VariableOp::Reencrypt) {
        NL_TRY_VOID(check_applied_storage(a.tables(), key.first, more));
    }
    a.hold_storage(command.variable.meta.namespace_, more);
    Change& change = a.note(
        TableId::Variables,
        deletes ? Change::Kind::Delete
                : (old == nullptr ? Change::Kind::Create : Change::Kind::Update)
    );
    change.namespace_ = key.first;
    change.key = key.second;
    if (deletes) {
        table.erase(a.heap(), slot);
        return {};
    }
    VariableRow row = command.variable;
    if (keeps_data && old != nullptr) {
        row.data = old->data;
        row.key_id = old->key_id;
    }
    if (command.op == VariableOp::LockRelease) {
        row.meta.lock.reset();
    } else if (command.op != VariableOp::LockAcquire) {
        row.meta.lock = old == nullptr ? Box<model::VariableLock>() : old->meta.lock;
    }
    if (command.op == VariableOp::Reencrypt) {
        row.meta = old->meta;
    } else {
        a.stamp(row.meta, old == nullptr ? nullptr : &old->meta);
        row.meta.create_time = old == nullptr ? a.time().unix_ns : old->meta.create_time;
        row.meta.modify_time = a.time().unix_ns;
    }
    table.put(a.heap(), slot, std::move(row));
    return {};
}

Result<void> apply(Applying& a, const AclBootstrap& command) {
    const ClusterMeta* old = a.tables().cluster_meta.find<Only<ClusterMeta>>(TextKey{});
    ClusterMeta meta = old == nullptr ? ClusterMeta{} : *old;
    if (meta.acl_bootstrap_index != Index(0) && meta.acl_bootstrap_index != command.reset_index) {
        a.effects().conflict_index = meta.acl_bootstrap_index;
        return fail(
            ErrorCode::FailedPrecondition,
            "ACL bootstrap already done (reset index: {})",
            meta.acl_bootstrap_index
        );
    }
    auto& table = a.tables().acl_tokens;
    model::ACLToken token = command.token;
    if (feature_level(a.tables()) >= kReplacedSecretLevel) {
        // An operator who resets the bootstrap may choose the same secret again. Revoking that
        // secret must not leave a second token that accepts it.
        const TextKey secret{token.secret_id, {}, {}};
        for (Slot same = table.slot_of<TokenBySecret>(secret); same != kNoSlot;
             same = table.slot_of<TokenBySecret>(secret)) {
            a.note(TableId::AclTokens, Change::Kind::Delete).key = table.at(same)->accessor_id;
            table.erase(a.heap(), same);
        }
    }
    a.stamp(token, static_cast<const model::ACLToken*>(nullptr));
    const Slot slot = table.slot_of<TokenByAccessor>({token.accessor_id, {}, {}});
    a.note(TableId::AclTokens, Change::Kind::Create).key = token.accessor_id;
    table.put(a.heap(), slot, std::move(token));
    meta.acl_bootstrap_index = a.index();
    put_only(a, TableId::ClusterMeta, a.tables().cluster_meta, std::move(meta));
    return {};
}

}  // namespace nl::state::commands
