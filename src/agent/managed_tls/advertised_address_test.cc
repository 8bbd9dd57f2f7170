#include "agent/managed_tls/advertised_address.h"

#include <gtest/gtest.h>
#include <net/if.h>

#include <utility>

namespace nl::agent {
namespace {

/// The default route is eth0's.
HostInterfaces machine_with(const std::vector<std::pair<std::string, std::string>>& addresses) {
    HostInterfaces out{.addresses = {}, .default_interface = "eth0"};
    for (const auto& [name, address] : addresses) {
        const int index = static_cast<int>(out.addresses.size()) + 1;
        out.addresses.push_back({name, index, IFF_UP, ip_bytes(address), 24});
    }
    return out;
}

TEST(OwnAddress, AnInterfaceIsNamedWhereTheAgentCouldChooseAnother) {
    const auto usual = machine_with({{"eth0", "10.0.0.5"}, {"docker0", "172.17.0.1"}});
    EXPECT_EQ(interface_to_advertise(usual, ""), "");
    EXPECT_EQ(interface_to_advertise(usual, "10.0.0.5"), "");
    const auto rented = machine_with({{"eth0", "5.6.7.8"}, {"docker0", "172.17.0.1"}});
    EXPECT_EQ(interface_to_advertise(rented, ""), "eth0");
    const auto linked = machine_with({{"eth0", "5.6.7.8"}, {"nomad-net", "10.73.0.2"}});
    EXPECT_EQ(reachable_addresses(linked), std::vector<std::string>{"5.6.7.8"});
    const auto two = machine_with({{"eth0", "10.0.2.15"}, {"eth1", "192.168.56.2"}});
    EXPECT_EQ(interface_to_advertise(two, "192.168.56.2"), "eth1");
    EXPECT_EQ(interface_to_advertise(machine_with({{"lo", "127.0.0.1"}}), "127.0.0.1"), "");
}

TEST(OwnAddress, AMachineHasMovedWhenItsAddressIsGoneAndItHasAnother) {
    const auto host = machine_with(
        {{"lo", "127.0.0.1"}, {"eth0", "10.0.0.6"}, {"eth1", "10.1.0.6"}, {"docker0", "172.17.0.1"}}
    );
    EXPECT_TRUE(has_moved(host, "10.0.0.5", "10.0.0.6"));
    EXPECT_TRUE(has_moved(host, "127.0.0.1", "10.0.0.6"));
    EXPECT_FALSE(has_moved(host, "10.1.0.6", "10.0.0.6"));
    EXPECT_FALSE(has_moved(host, "10.0.0.5", "127.0.0.1"));
    EXPECT_FALSE(has_moved(host, "10.0.0.5", "172.17.0.1"));
    EXPECT_FALSE(has_moved(host, "a.example", "a.example"));
}

}  // namespace
}  // namespace nl::agent
