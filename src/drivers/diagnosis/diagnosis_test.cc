#include "drivers/diagnosis/machine_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

TEST(DiskLevel, TheThresholdIsCappedOnLargeDisks) {
    const auto level = [](std::uint64_t total_mb, std::uint64_t free_mb, bool was_full = false) {
        return disk_level({total_mb << 20U, free_mb << 20U, 0, 0}, std::nullopt, was_full);
    };
    EXPECT_EQ(level(4'000'000, 8000), DiskLevel::Sufficient);
    EXPECT_EQ(level(4'000'000, 1100), DiskLevel::Low);
    EXPECT_EQ(level(4'000'000, 1000), DiskLevel::Full);
    EXPECT_EQ(level(4'000'000, 1100, true), DiskLevel::Full);
    EXPECT_EQ(level(4'000'000, 1600, true), DiskLevel::Low);
    EXPECT_EQ(level(1000, 500), DiskLevel::Sufficient);
    EXPECT_EQ(level(1000, 49), DiskLevel::Full);
    EXPECT_EQ(level(0, 0), DiskLevel::Sufficient);
}

TEST(DiskLevel, InodesAndTheConfiguredThresholdCount) {
    EXPECT_EQ(disk_level({1000, 900, 1000, 3}, std::nullopt, false), DiskLevel::Full);
    EXPECT_EQ(disk_level({1000, 900, 0, 0}, 950U, false), DiskLevel::Full);
    EXPECT_EQ(disk_level({1000, 0, 1000, 0}, 0U, false), DiskLevel::Sufficient);
}

std::string firewall_fixes(const FirewallListing& listing) {
    std::string out;
    const std::vector<RequiredPorts> ports{{443, 443, "tcp", ""}, {20000, 32000, "tcp", ""}};
    for (const model::NodeProblem& problem : firewall_problems(listing, ports, "nomad")) {
        out += problem.fix;
    }
    return out;
}

TEST(FirewallChecks, AFinalRejectRuleClosesThePortsThatAreNotAccepted) {
    const std::string rules =
        ":INPUT ACCEPT [0:0]\n-A INPUT -i lo -j ACCEPT\n"
        "-A INPUT -p tcp -m multiport --dports 80,443,20000:21000 -j ACCEPT\n"
        "-A INPUT -p udp -m udp --dport 20000:32000 -j ACCEPT\n";
    const std::string reject = "-A INPUT -j REJECT --reject-with icmp-host-prohibited\n";
    EXPECT_EQ(firewall_fixes({rules, ""}), "");
    EXPECT_EQ(
        firewall_fixes({rules + reject, ""}),
        "sudo iptables -I INPUT -p tcp --dport 20000:32000 -j ACCEPT"
    );
    EXPECT_EQ(firewall_fixes({rules + "-A INPUT -s 10.0.0.0/8 -j ACCEPT\n" + reject, ""}), "");
}

TEST(FirewallChecks, AHandWrittenRuleOpensThePortsUnlessItClearlyDoesNot) {
    const auto is_blocked_by_iptables = [](const std::string& rules) {
        return !firewall_fixes({":INPUT DROP [0:0]\n" + rules + " -j ACCEPT\n", ""}).empty();
    };
    EXPECT_FALSE(is_blocked_by_iptables("-A INPUT -m iprange --src-range 10.9.0.1-10.9.0.9"));
    EXPECT_FALSE(is_blocked_by_iptables("-A INPUT -m set --match-set lab src"));
    EXPECT_FALSE(is_blocked_by_iptables("-A INPUT -j LAB\n-A LAB -s 10.9.0.0/24"));
    EXPECT_TRUE(is_blocked_by_iptables("-A FORWARD -j LAB\n-A LAB -s 10.9.0.0/24"));
    EXPECT_TRUE(is_blocked_by_iptables("-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED"));
    EXPECT_TRUE(is_blocked_by_iptables("-A INPUT -p udp -m udp --sport 53"));

    const auto is_blocked_by_nftables = [](const std::string& rule) {
        const std::string input =
            "\tchain in {\n\t\ttype filter hook input priority 0; policy drop;";
        const std::string other = "\n\t}\n\tchain lan {\n\t\t" + rule + "\n\t}\n}\n";
        return firewall_fixes({"", "table inet f {\n" + input + other}).contains("dport 20000");
    };
    EXPECT_FALSE(is_blocked_by_nftables("accept"));
    EXPECT_FALSE(is_blocked_by_nftables("meta mark 0x00000001 accept"));
    EXPECT_TRUE(is_blocked_by_nftables("ct state vmap { established : accept, invalid : drop }"));
    EXPECT_TRUE(is_blocked_by_nftables("type nat hook prerouting priority 0; policy accept;"));
}

TEST(FirewallChecks, PortsThatCannotBeReadCauseAdviceButNoAlarm) {
    const std::string head =
        "table inet f {\n\tchain in {\n\t\ttype filter hook input priority 0; policy drop;\n\t\t";
    for (const char* rule : {"tcp dport > 1024", "ip saddr . tcp dport { 10.0.0.2 . 4647 }"}) {
        const FirewallListing listing{"", head + rule + " accept\n\t}\n}\n"};
        RequiredPorts port{4647, 4647, "tcp", "nodes"};
        EXPECT_EQ(firewall_problems(listing, {port}, "").size(), 1U) << rule;
        port.needs_certainty = true;
        EXPECT_TRUE(firewall_problems(listing, {port}, "").empty()) << rule;
    }
}

TEST(FirewallChecks, AChainOfAVpnBesideUfwCausesAdviceButNoAlarm) {
    const FirewallListing listing{
        ":INPUT DROP [0:0]\n-A INPUT -j vpn\n-A ufw-before-input -j ufw-user-input\n"
        "-A vpn -i vpn0 -j ACCEPT\n",
        ""
    };
    RequiredPorts port{4647, 4647, "tcp", "nodes"};
    EXPECT_EQ(firewall_problems(listing, {port}, "").size(), 1U);
    port.needs_certainty = true;
    EXPECT_TRUE(firewall_problems(listing, {port}, "").empty());
}

TEST(FirewallChecks, TrustingTheBridgeInFirewalldOpensNoPorts) {
    const auto with_zone = [](const std::string& rule) {
        return firewall_fixes(
            {"",
             "table inet firewalld {\n\tchain filter_INPUT_ZONES {\n\t\t" + rule +
                 "\n\t}\n\tchain filter_IN_public_allow {\n\t\ttcp dport { 80, 443 } "
                 "accept\n\t}\n}\n"}
        );
    };
    EXPECT_EQ(
        with_zone("iifname \"nomad\" goto filter_IN_trusted"),
        "sudo firewall-cmd --permanent --add-port=20000-32000/tcp\nsudo firewall-cmd --reload"
    );
    EXPECT_EQ(with_zone("ip saddr 10.0.0.0/8 goto filter_IN_trusted"), "");
    EXPECT_EQ(with_zone("goto filter_IN_trusted"), "");
}

TEST(NodeProblems, SurviveTheConversionToAttributes) {
    const std::vector<model::NodeProblem> problems{
        {"disk-full", "Full.", "a\nb", true}, {"dns", "None."}
    };
    const StringMap attributes = model::problems_to_attributes(problems);
    EXPECT_TRUE(model::has_full_disk(attributes));
    EXPECT_TRUE(model::problems_from_attributes(attributes) == problems);
}

}  // namespace
}  // namespace nl::drivers
