#include "drivers/network/task_ports.h"

#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

/// The allocation owns the first listener.
std::vector<io::IpBytes> reachable(const std::vector<std::string>& addresses) {
    std::string table;
    for (std::size_t i = 0; i < addresses.size(); ++i) {
        table += fmt::format(
            "   {0}: {1}:1F90 00000000:0000 0A 0:0 00:0 0  1000   0 {0} 1\n", i + 1, addresses[i]
        );
    }
    return owned_addresses(io::parse_tcp_sockets(table), [](std::uint64_t inode) {
        return inode == 1;
    });
}

TEST(TaskPorts, AvoidsEveryAddressThatAnotherListenerCouldServe) {
    using Addresses = std::vector<io::IpBytes>;
    const std::string any4 = "00000000";
    const std::string any6(32, '0');
    const std::string loopback4 = "0100007F";
    io::IpBytes second = io::kLoopbackIpv4;
    second.back() = 2;
    EXPECT_EQ(reachable({any4}), Addresses{io::kLoopbackIpv4});
    EXPECT_EQ(reachable({any6}), (Addresses{io::kLoopbackIpv4, io::kLoopbackIpv6}));
    EXPECT_EQ(reachable({any6, any4}), Addresses{io::kLoopbackIpv6});
    EXPECT_EQ(reachable({"0200007F", loopback4}), Addresses{second});
    EXPECT_EQ(reachable({any4, loopback4}), Addresses{});
    EXPECT_EQ(reachable({loopback4, loopback4}), Addresses{});
    EXPECT_EQ(reachable({}), Addresses{});
}

}  // namespace
}  // namespace nl::drivers
