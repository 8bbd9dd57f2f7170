#include "drivers/connection/loopback_port.h"

#include "io/unique_fd.h"

#include <netinet/in.h>
#include <sys/socket.h>

namespace nl::drivers {

bool is_loopback_port_free(std::int64_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const auto can_bind = [&address](int type) {
        const io::UniqueFd probe(::socket(AF_INET, type | SOCK_CLOEXEC, 0));
        // The closing connections of an earlier container do not keep a server from listening.
        const int reuses = type == SOCK_STREAM ? 1 : 0;
        return probe &&
               ::setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof reuses) == 0 &&
               // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): as bind() requires.
               ::bind(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) ==
                   0;
    };
    return can_bind(SOCK_STREAM) && can_bind(SOCK_DGRAM);
}

}  // namespace nl::drivers
