#include "drivers/fingerprint/card_inventory.h"

#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

CardScan scan_of(const std::vector<std::string>& ids) {
    CardScan out{.has_driver = !ids.empty()};
    for (const std::string& id : ids) {
        out.devices.resize(1);
        model::NodeDevice& card = out.devices[0].instances.emplace_back();
        card.id = id;
        card.healthy = true;
        card.locality.ensure().pci_bus_id = id.starts_with("MIG-") ? "1" : id;
    }
    return out;
}

/// Returns the cards, with a "!" after each unhealthy one.
std::string reviewed(
    CardInventory& inventory, const CardScan& scan, const std::string& accepted = ""
) {
    const CardReport report = review_cards(inventory, scan, accepted, Uuid{});
    std::string out;
    for (const model::NodeDeviceResource& group : report.devices) {
        for (const model::NodeDevice& card : group.instances) {
            out += card.id + (card.healthy ? " " : "! ");
        }
    }
    EXPECT_EQ(report.problem.has_value(), out.contains('!'));
    return out;
}

TEST(CardInventory, ALossLastsUntilTheCardReturnsOrItIsAccepted) {
    CardInventory inventory;
    EXPECT_EQ(reviewed(inventory, scan_of({})), "");
    EXPECT_EQ(reviewed(inventory, scan_of({"a", "b"})), "a b ");
    EXPECT_EQ(reviewed(inventory, scan_of({})), "a! b! ");
    EXPECT_EQ(reviewed(inventory, scan_of({"b"})), "a! b ");
    const std::string accepted = std::to_string(inventory.revision);
    EXPECT_EQ(reviewed(inventory, scan_of({"b"}), accepted), "b ");
    EXPECT_EQ(reviewed(inventory, scan_of({"a", "b"}), accepted), "a b ");
    EXPECT_EQ(reviewed(inventory, scan_of({"b"}), accepted), "a! b ");
}

TEST(CardInventory, ReplacingPartitioningOrIgnoringACardIsNoLoss) {
    CardInventory inventory;
    reviewed(inventory, scan_of({"a", "MIG-1", "MIG-2"}));
    EXPECT_EQ(reviewed(inventory, scan_of({"c", "b"})), "c b ");
    CardScan scan = scan_of({"b"});
    scan.ignored = {"c"};
    EXPECT_EQ(reviewed(inventory, scan), "b ");
    EXPECT_EQ(reviewed(inventory, {.is_enabled = false}), "");
}

}  // namespace
}  // namespace nl::drivers
