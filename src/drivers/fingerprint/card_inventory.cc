#include "drivers/fingerprint/card_inventory.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace nl::drivers {
namespace {

using CardGroups = std::vector<model::NodeDeviceResource>;

std::set<std::string> card_ids(const CardGroups& groups) {
    std::set<std::string> out;
    for (const model::NodeDeviceResource& group : groups) {
        for (const model::NodeDevice& card : group.instances) {
            out.insert(card.id);
        }
    }
    return out;
}

/// The MIG instances of one card count once, because an administrator may partition it anew.
std::size_t count_physical_cards(const CardGroups& groups) {
    std::set<std::string> places;
    for (const model::NodeDeviceResource& group : groups) {
        for (const model::NodeDevice& card : group.instances) {
            const bool is_instance = card.id.starts_with("MIG-") && card.locality;
            places.insert(is_instance ? card.locality->pci_bus_id : card.id);
        }
    }
    return places.size();
}

CardGroups without_ignored_cards(CardGroups groups, const CardScan& scan) {
    for (model::NodeDeviceResource& group : groups) {
        std::erase_if(group.instances, [&](const model::NodeDevice& card) {
            return !scan.is_enabled || std::ranges::count(scan.ignored, card.id) > 0;
        });
    }
    std::erase_if(groups, [](const auto& group) { return group.instances.empty(); });
    return groups;
}

/// Keeps the order of `known`, from which the views number the cards.
CardGroups with_missing_cards(CardGroups known, const CardScan& scan) {
    for (model::NodeDeviceResource& group : known) {
        for (model::NodeDevice& card : group.instances) {
            card.healthy = false;
            card.health_description =
                scan.has_driver ? "it is missing" : "its driver does not work";
        }
    }
    for (const model::NodeDeviceResource& found : scan.devices) {
        const auto group = std::ranges::find(known, found.name, &model::NodeDeviceResource::name);
        if (group == known.end()) {
            known.push_back(found);
            continue;
        }
        for (const model::NodeDevice& card : found.instances) {
            const auto same = std::ranges::find(group->instances, card.id, &model::NodeDevice::id);
            (same == group->instances.end() ? group->instances.emplace_back() : *same) = card;
        }
    }
    return known;
}

}  // namespace

CardReport review_cards(
    CardInventory& inventory, const CardScan& scan, const std::string& accepted, const Uuid& node
) {
    const CardGroups known = without_ignored_cards(inventory.devices, scan);
    const std::string revision = std::to_string(inventory.revision);
    const bool has_fewer =
        count_physical_cards(scan.devices) < count_physical_cards(known) && accepted != revision;
    if (!has_fewer && card_ids(scan.devices) != card_ids(inventory.devices)) {
        inventory = {inventory.revision + 1, scan.devices};
    }
    CardReport out{.devices = has_fewer ? with_missing_cards(known, scan) : scan.devices};
    std::vector<std::string> faults;
    for (const model::NodeDeviceResource& group : out.devices) {
        for (const model::NodeDevice& card : group.instances) {
            if (!card.healthy) {
                faults.push_back(
                    fmt::format("{} gets no work, because {}", card.id, card.health_description)
                );
            }
        }
    }
    if (faults.empty()) {
        return out;
    }
    out.problem = model::NodeProblem{
        .name = model::kCardsProblem,
        .message = fmt::format(
            "The GPU {}. A card gets work again as soon as NVIDIA's driver reports it as "
            "working.{}",
            fmt::join(faults, "; the GPU "),
            has_fewer ? fmt::format(
                            " If it was removed on purpose, run `sudo nomad-lite node meta apply "
                            "-node-id {:.8} {}={}` on a server.",
                            node.str(),
                            kAcceptedCardLossKey,
                            revision
                        )
                      : ""
        ),
        .fix = "nvidia-smi",
        .is_error = true
    };
    return out;
}

}  // namespace nl::drivers
