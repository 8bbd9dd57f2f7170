#include "server/operations/operation_phase.h"

#include "base/check.h"
#include "model/operation.h"

#include <algorithm>

namespace nl::server {
namespace {

namespace phase_name = model::operation_phase;

constexpr PhaseTraits kPhaseTraits[] = {
    {OperationPhase::Starting, phase_name::kStarting, model::kMoveOperation, true, false},
    {OperationPhase::Copying, phase_name::kCopying, model::kMoveOperation, true, false},
    {OperationPhase::Copied, phase_name::kCopied, model::kMoveOperation, true, false},
    {OperationPhase::Verifying, phase_name::kVerifying, model::kMoveOperation, true, true},
    {OperationPhase::Verified, phase_name::kVerified, model::kMoveOperation, true, true},
    {OperationPhase::Activating, phase_name::kActivating, model::kMoveOperation, false, false},
    {OperationPhase::Switched, phase_name::kSwitched, model::kMoveOperation, false, false},
    {OperationPhase::Checking, phase_name::kChecking, model::kRestoreOperation, true, false},
    {OperationPhase::Preparing, phase_name::kPreparing, model::kRestoreOperation, true, false},
    {OperationPhase::Restoring, phase_name::kRestoring, model::kRestoreOperation, true, false},
    {OperationPhase::Evacuating, phase_name::kEvacuating, model::kRemoveOperation, true, false},
    {OperationPhase::Draining, phase_name::kDraining, model::kRemoveOperation, true, false},
    {OperationPhase::RemovingVote, phase_name::kRemovingVote, model::kRemoveOperation, true, false},
    {OperationPhase::RotatingCa, phase_name::kRotatingCa, model::kRemoveOperation, false, false},
    {OperationPhase::Revoking, phase_name::kRevoking, model::kRemoveOperation, false, false},
};

}  // namespace

const PhaseTraits& traits_of(OperationPhase phase) {
    const auto* found = std::ranges::find(kPhaseTraits, phase, &PhaseTraits::phase);
    NL_ASSERT(found != std::end(kPhaseTraits));
    return *found;
}

std::optional<OperationPhase> parse_operation_phase(std::string_view name) {
    const auto* found = std::ranges::find(kPhaseTraits, name, &PhaseTraits::name);
    return found == std::end(kPhaseTraits) ? std::nullopt : std::optional(found->phase);
}

}  // namespace nl::server
