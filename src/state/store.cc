#include "state/store.h"

#include "base/check.h"
#include "state/apply/applying.h"
#include "state/commands/alloc.h"
#include "state/commands/apply_job.h"
#include "state/commands/apply_records.h"
#include "state/commands/children.h"
#include "state/commands/csi.h"
#include "state/commands/deployment.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"
#include "state/commands/network.h"
#include "state/commands/node.h"
#include "state/commands/plan_results.h"
#include "state/commands/quota.h"
#include "state/commands/rebalance.h"
#include "state/commands/region_job.h"
#include "state/commands/replacement.h"
#include "state/commands/rollout.h"
#include "state/commands/run.h"
#include "state/commands/sentinel.h"
#include "state/commands/settings.h"
#include "state/commands/team_limits.h"
#include "state/commands/variable_transaction.h"
#include "state/features.h"
#include "state/saving/load.h"
#include "state/version.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

namespace nl::state {

Core::~Core() {
    visit_tables(tables, [](TableId, auto& table) { table.destroy(); });
    tables.columns.destroy();
    tables.words.destroy();
    tables.namespace_uses.destroy();
    tables.device_uses.destroy();
    tables.device_demands.destroy();
}

Store::Store() : core_(new Core()) {
    seed_defaults(*core_);
}

Store::Store(Core* core) : core_(core) {}

Store::Store(Store&& other) noexcept
    : core_(std::exchange(other.core_, nullptr)), current_(std::move(other.current_)) {}

Store& Store::operator=(Store&& other) noexcept {
    std::swap(core_, other.core_);
    std::swap(current_, other.current_);
    return *this;
}

Store::~Store() {
    current_ = Snapshot();
    if (core_ != nullptr && core_->users.release()) {
        delete core_;
    }
}

Index Store::index() const {
    return core_->tables.index;
}

void Store::skip(Index index) {
    NL_ASSERT(index > core_->tables.index);
    current_ = Snapshot();
    core_->tables.index = index;
}

void Store::replaced(Index index) {
    skip(index);
    core_->tables.changed.fill(index);
}

namespace {

/// Every release rejects a deeper body when it applies the entry. Accepting one would replay an old
/// log differently, and would make the servers of a mixed cluster diverge.
constexpr int kCommandDepthMax = 64;

template <class Body>
Result<void> validate_body(const Command& command) {
    const auto body = decode<Body>(command.body.bytes, kCommandDepthMax);
    if (!body && decode<Body>(command.body.bytes)) {
        return fail(
            ErrorCode::InvalidArgument,
            "the {} command is nested more than {} levels deep; flatten its free-form values",
            to_string(command.type),
            kCommandDepthMax
        );
    }
    if (!body) {
        return fail(ErrorCode::InvalidArgument, "{}", body.error().message);
    }
    if constexpr (std::is_same_v<Body, commands::ClusterMetaSet>) {
        if (body->feature_level > kFeatureLevel) {
            return fail(
                ErrorCode::InvalidArgument,
                "feature level {} is higher than this server's maximum level {}; upgrade this server",
                body->feature_level,
                kFeatureLevel
            );
        }
    }
    return {};
}

template <class Body>
Result<void> carry_out(Applying& a, const Command& command) {
    auto body = decode<Body>(command.body.bytes, kCommandDepthMax);
    if (!body) {
        return std::unexpected(body.error());
    }
    return commands::apply(a, std::move(*body));
}

template <class... Bodies>
struct CommandList {
    static bool contains(CommandType type) { return ((Bodies::kType == type) || ...); }

    /// Two commands with one number would read each other's entries.
    static constexpr bool have_own_numbers() {
        std::array<CommandType, sizeof...(Bodies)> all{Bodies::kType...};
        std::ranges::sort(all);
        return std::ranges::adjacent_find(all) == all.end();
    }

    /// The command's type must be in the list.
    static Result<void> validate(const Command& command) {
        Result<void> (*check)(const Command&) = nullptr;
        static_cast<void>(
            ((Bodies::kType == command.type ? (check = &validate_body<Bodies>, true) : false) || ...)
        );
        NL_ASSERT(check != nullptr);
        return check(command);
    }

    static Result<void> dispatch(Applying& a, const Command& command) {
        Result<void> result = fail(
            ErrorCode::Unimplemented,
            "command {} is unknown to this version",
            static_cast<std::uint32_t>(command.type)
        );
        static_cast<void>(
            ((Bodies::kType == command.type ? (result = carry_out<Bodies>(a, command), true) : false
             ) ||
             ...)
        );
        return result;
    }
};

using AllCommands = CommandList<
    commands::Noop,
    commands::JobRegister,
    commands::JobBatchRegister,
    commands::JobDeregister,
    commands::JobsReap,
    commands::JobStability,
    commands::JobVersionTagSet,
    commands::JobScale,
    commands::PeriodicLaunchUpsert,
    commands::RunSteps,
    commands::RunControl,
    commands::RunsReap,
    commands::RolloutTurns,
    commands::ReplacementsEnd,
    commands::RunOutputsAt,
    commands::ChildrenControl,
    commands::NodeRegister,
    commands::NodeDeregister,
    commands::NodeStatusUpdate,
    commands::NodeDrain,
    commands::NodeEligibilityUpdate,
    commands::NodeEventsAdd,
    commands::EvalUpsert,
    commands::EvalDelete,
    commands::PlanResults,
    commands::AllocClientUpdate,
    commands::AllocDesiredTransition,
    commands::DeploymentStatusSet,
    commands::DeploymentPromote,
    commands::DeploymentAllocHealth,
    commands::DeploymentDelete,
    commands::SchedulerConfigSet,
    commands::AutopilotConfigSet,
    commands::RebalanceConfigSet,
    commands::RebalanceProgressSet,
    commands::RebalanceRunSet,
    commands::ClusterMetaSet,
    commands::ServerUpsert,
    commands::ServerDelete,
    commands::NamespaceUpsert,
    commands::NamespaceDelete,
    commands::NodePoolUpsert,
    commands::NodePoolDelete,
    commands::QuotaUpsert,
    commands::QuotaDelete,
    commands::TeamLimitsSet,
    commands::SentinelPolicyUpsert,
    commands::NetworkWrite,
    commands::SentinelPolicyDelete,
    commands::RegionJobPut,
    commands::RegionJobNote,
    commands::RegionJobsReap,
    commands::VariableApply,
    commands::VariableTransaction,
    commands::RootKeyUpsert,
    commands::RootKeyDelete,
    commands::ServiceUpsert,
    commands::ServiceDelete,
    commands::AclTokenUpsert,
    commands::AclTokenDelete,
    commands::AclBootstrap,
    commands::AclPolicyUpsert,
    commands::AclPolicyDelete,
    commands::AclRoleUpsert,
    commands::AclRoleDelete,
    commands::AclAuthMethodUpsert,
    commands::AclAuthMethodDelete,
    commands::AclBindingRuleUpsert,
    commands::AclBindingRuleDelete,
    commands::OneTimeTokenUpsert,
    commands::OneTimeTokenDelete,
    commands::HostVolumeUpsert,
    commands::HostVolumeDelete,
    commands::HostVolumeClaimUpsert,
    commands::HostVolumeClaimDelete,
    commands::CsiVolumeUpsert,
    commands::CsiVolumeDelete,
    commands::CsiVolumePut,
    commands::CsiVolumeRemove,
    commands::CsiClaimsChange,
    commands::CsiPluginUpsert,
    commands::CsiPluginDelete>;
static_assert(AllCommands::have_own_numbers());

}  // namespace

bool Store::understands(CommandType type) {
    return AllCommands::contains(type);
}

Result<void> Store::validate(const Command& command) {
    if (!understands(command.type)) {
        return fail(
            ErrorCode::InvalidArgument,
            "command {} is unknown to this server; upgrade it to the version of the other servers",
            static_cast<std::uint32_t>(command.type)
        );
    }
    return AllCommands::validate(command);
}

Effects Store::apply(Index index, const Command& command) {
    NL_ASSERT(index > core_->tables.index);
    current_ = Snapshot();
    core_->tables.index = index;
    Effects effects;
    effects.index = index;
    effects.command = command.type;
    effects.time = command.time;
    Applying a(core_->heap, core_->tables, effects, command.seed, tells_evals_);
    effects.result = AllCommands::dispatch(a, command);
    a.finish();
    return effects;
}

Snapshot Store::snapshot() {
    if (!current_) {
        collect();
        auto version = std::make_unique<Version>();
        version->core = core_;
        version->tables = core_->tables;
        version->epoch = core_->heap.publish();
        version->live_versions = live_versions() + 1;
        version->retired_objects = core_->heap.waiting();
        current_ = Snapshot(version.get());
        core_->versions.push_back(std::move(version));
    }
    return current_;
}

void Store::collect() {
    auto& versions = core_->versions;
    std::erase_if(versions, [](const auto& version) { return version->handles.idle(); });
    const std::uint64_t oldest = versions.empty() ? core_->heap.epoch() : versions.front()->epoch;
    core_->heap.collect(oldest);
}

std::size_t Store::live_versions() const {
    return core_->versions.size();
}

Store::Retention Store::retention(const Snapshot& snapshot) {
    if (!snapshot) {
        return {};
    }
    return {snapshot.version_->live_versions, snapshot.version_->retired_objects};
}

}  // namespace nl::state
