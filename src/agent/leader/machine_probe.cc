#include "agent/leader/machine_probe.h"

#include "io/clock.h"
#include "io/http/url.h"
#include "io/unique_fd.h"
#include "server/nodes/node_probes.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <memory>
#include <utility>

namespace nl::agent {
namespace {

/// Returns a socket that is connecting, or none if the attempt has ended already.
io::UniqueFd start_probe(const std::string& address) {
    const auto peer = io::http::parse_host_port(address);
    addrinfo hints{};
    // A lookup would block the leader's loop.
    hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (!peer || ::getaddrinfo(peer->host.c_str(), peer->port.c_str(), &hints, &found) != 0) {
        return {};
    }
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
    io::UniqueFd fd(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const bool is_connecting =
        fd && ::connect(fd.get(), found->ai_addr, found->ai_addrlen) != 0 && errno == EINPROGRESS;
    return is_connecting ? std::move(fd) : io::UniqueFd();
}

bool has_responded(int fd) {
    pollfd item{fd, POLLOUT, 0};
    if (::poll(&item, 1, 0) == 0) {
        return false;
    }
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
    return error != EHOSTUNREACH && error != ETIMEDOUT;
}

}  // namespace

void probe_machine(
    io::EventLoop& loop, const std::string& address, std::function<void(bool has_responded)> done
) {
    io::UniqueFd connection = start_probe(address);
    if (!connection) {
        return;
    }
    loop.run_at(
        io::now() + server::kMachineSilentAfter,
        [fd = std::move(connection), report = std::move(done)] { report(has_responded(fd.get())); }
    );
}

}  // namespace nl::agent
