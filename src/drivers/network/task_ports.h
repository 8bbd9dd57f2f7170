#pragma once
// Connects to a task's TCP port from inside its network namespace.

#include "client/driver.h"
#include "io/tcp_sockets.h"
#include "io/unique_fd.h"

#include <functional>
#include <vector>

namespace nl::drivers {

struct ForwardTarget {
    Uuid alloc{};
    /// The process whose network has the port.
    int pid{};
    /// Returns the processes of all running tasks of the allocation.
    std::function<std::vector<client::TaskProcess>()> tasks{};
    std::uint16_t port{};
};

/// Returns the addresses to try, for which every listener that could accept the connection is
/// owned.
std::vector<io::IpBytes> owned_addresses(
    const std::vector<io::TcpSocket>& listeners,
    const std::function<bool(std::uint64_t inode)>& is_owned
);

/// On the node's own network, only a socket that a process of the allocation has open counts. Both
/// functions block. Errors: Unavailable if nothing listens, PermissionDenied.
Result<void> check_task_port(const ForwardTarget& target);
Result<io::UniqueFd> connect_to_task_port(const ForwardTarget& target);

}  // namespace nl::drivers
