#include "drivers/connection/loopback_port.h"

#include "io/unique_fd.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace nl::drivers {
namespace {

TEST(LoopbackPort, IsTakenByAProgramThatListensOnlyWithIpv6) {
    const io::UniqueFd server(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in6 address{};
    address.sin6_family = AF_INET6;
    address.sin6_addr = in6addr_loopback;
    socklen_t size = sizeof address;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): as bind() requires.
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (!server || ::bind(server.get(), generic, size) != 0) {
        GTEST_SKIP() << "this machine has no ::1";
    }
    ASSERT_EQ(::listen(server.get(), 1), 0);
    ASSERT_EQ(::getsockname(server.get(), generic, &size), 0);
    EXPECT_FALSE(is_loopback_port_free(ntohs(address.sin6_port)));
}

}  // namespace
}  // namespace nl::drivers
