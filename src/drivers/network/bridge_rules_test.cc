// Tests that the firewall's rules are compared by their contents.
#include "drivers/network/bridge_rules.h"

#include "base/strings.h"

#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

BridgeRules rules_for(const std::string& address) {
    return {
        .owner = "0123abcd",
        .bridge = "nomad",
        .subnet = *BridgeSubnet::parse("172.26.64.0/20"),
        .in_use = true,
        .forwards = {{"10.0.0.5", 8080, address, 80}}
    };
}

/// Adds what iptables-save adds to the rules that it was given.
std::string as_saved(const BridgeRules& rules) {
    std::string out = strings::replace_all(iptables_script(rules, ""), "-I ", "-A ");
    out = strings::replace_all(out, "-p tcp", "-p tcp -m tcp");
    return strings::replace_all(out, "-d 10.0.0.5 ", "-d 10.0.0.5/32 ");
}

TEST(BridgeRules, AMappingToAnotherAddressIsNotTheDesiredOne) {
    const BridgeRules now = rules_for("172.26.64.3");
    const BridgeRules before = rules_for("172.26.64.30");
    EXPECT_TRUE(iptables_has_rules(now, as_saved(now)));
    EXPECT_FALSE(iptables_has_rules(now, as_saved(before)));
    EXPECT_TRUE(nftables_has_rules(now, nftables_script(now)));
    EXPECT_FALSE(nftables_has_rules(now, nftables_script(before)));
}

}  // namespace
}  // namespace nl::drivers
