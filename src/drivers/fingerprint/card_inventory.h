#pragma once
// The NVIDIA cards that a node has had. One that a scan no longer finds stays in the fingerprint as
// unhealthy, so that it gets no work and the jobs that need it wait. It does no I/O.

#include "model/node.h"
#include "model/node_problems.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// The key in the node's metadata with which an administrator accepts that cards are gone. Its
/// value is CardInventory::revision, so it covers no later loss.
inline constexpr const char* kAcceptedCardLossKey = "accept_gpu_loss";

struct CardScan {
    bool is_enabled{true};
    std::vector<std::string> ignored{};
    bool has_driver{};
    /// By model. A card that the driver reports as broken is not healthy.
    std::vector<model::NodeDeviceResource> devices{};
};

/// It is stored in the node's state directory.
struct CardInventory {
    std::uint64_t revision{};
    std::vector<model::NodeDeviceResource> devices{};

    NL_FIELDS(CardInventory, (1, revision), (2, devices))
};

struct CardReport {
    std::vector<model::NodeDeviceResource> devices{};
    std::optional<model::NodeProblem> problem{};
};

/// Compares a scan with the inventory. The scan becomes the inventory, with a new revision, if it
/// has other cards but not fewer, or if `accepted` names the revision.
CardReport review_cards(
    CardInventory& inventory, const CardScan& scan, const std::string& accepted, const Uuid& node
);

}  // namespace nl::drivers
