#include "drivers/network/task_ports.h"

#include "io/files.h"
#include "io/net_namespace.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <set>
#include <system_error>

namespace nl::drivers {
namespace {

constexpr timeval kTaskConnectTimeout{10, 0};
constexpr int kTaskAncestorsMax = 256;

std::string proc_link(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::read_symlink(path, ignored).string();
}

std::string cgroups_of_process(int pid) {
    return io::read_file(fmt::format("/proc/{}/cgroup", pid)).value_or("");
}

/// Returns 0 if the process has ended.
int parent_of_process(int pid) {
    // The name is in parentheses and may contain anything. The state and the parent follow it.
    const std::string status = io::read_file(fmt::format("/proc/{}/stat", pid)).value_or("");
    const std::size_t name_end = status.rfind(')');
    const std::size_t parent = name_end + std::strlen(") S ");
    return name_end == std::string::npos || parent >= status.size()
               ? 0
               : static_cast<int>(std::strtol(status.c_str() + parent, nullptr, 10));
}

/// Commands of `exec`, and daemons, are in a task's cgroup without descending from its process.
class AllocationProcesses {
public:
    explicit AllocationProcesses(const ForwardTarget& target) : alloc_(target.alloc.str()) {
        for (const client::TaskProcess& task : target.tasks()) {
            roots_.insert(task.pid);
            const std::string own = cgroups_of_process(task.pid);
            const std::string outer = cgroups_of_process(parent_of_process(task.pid));
            if (task.is_container && !own.empty() && !outer.empty() && own != outer) {
                container_cgroups_.insert(own);
            }
        }
    }

    /// Returns the inodes of the sockets that they have open.
    std::set<std::uint64_t> sockets() const {
        constexpr std::string_view kPrefix = "socket:[";
        std::set<std::uint64_t> out;
        for (const std::string& name : names_in("/proc")) {
            const auto pid = static_cast<int>(std::strtol(name.c_str(), nullptr, 10));
            if (pid <= 0 || !contains(pid)) {
                continue;
            }
            const std::string directory = fmt::format("/proc/{}/fd/", pid);
            for (const std::string& fd : names_in(directory)) {
                if (const std::string file = proc_link(directory + fd); file.starts_with(kPrefix)) {
                    out.insert(std::strtoull(file.c_str() + kPrefix.size(), nullptr, 10));
                }
            }
        }
        return out;
    }

private:
    static std::vector<std::string> names_in(const std::string& directory) {
        return io::list_directory(directory).value_or(std::vector<std::string>());
    }

    bool contains(int pid) const {
        const std::string cgroups = cgroups_of_process(pid);
        if (cgroups.contains(alloc_) || container_cgroups_.contains(cgroups)) {
            return true;
        }
        for (int level = 0; level < kTaskAncestorsMax && pid > 1; ++level) {
            if (roots_.contains(pid)) {
                return true;
            }
            pid = parent_of_process(pid);
        }
        return false;
    }

    /// The cgroups that the node creates have this ID in their names.
    std::string alloc_;
    std::set<int> roots_;
    std::set<std::string> container_cgroups_;
};

/// What listens on the port at one moment.
struct PortListeners {
    std::vector<io::TcpSocket> all;
    std::set<std::uint64_t> owned;
    bool is_node_network{};
    /// It is closed if the agent is in that namespace already.
    io::UniqueFd network;

    std::vector<io::IpBytes> addresses() const {
        return owned_addresses(all, [&](std::uint64_t inode) {
            return !is_node_network || owned.contains(inode);
        });
    }
};

Result<std::vector<io::TcpSocket>> listeners_on(const ForwardTarget& target) {
    auto sockets = io::read_tcp_sockets(fmt::format("/proc/{}", target.pid));
    if (!sockets) {
        return fail(ErrorCode::Unavailable, "the task is not running");
    }
    std::erase_if(*sockets, [&](const io::TcpSocket& one) {
        return !one.is_listening || one.local.port != target.port;
    });
    return sockets;
}

/// The words do not reveal whether something else listens there.
std::unexpected<Error> nothing_listens(const ForwardTarget& target) {
    return fail(
        ErrorCode::Unavailable, "no process of the allocation listens on port {}", target.port
    );
}

Result<PortListeners> find_port_listeners(const ForwardTarget& target) {
    PortListeners out;
    NL_TRY(out.all, listeners_on(target));
    const std::string path = fmt::format("/proc/{}/ns/net", target.pid);
    const std::string network = proc_link(path);
    if (network.empty()) {
        return ::geteuid() == 0 ? nothing_listens(target)
                                : fail(
                                      ErrorCode::PermissionDenied,
                                      "the node's agent must run as root to reach this task"
                                  );
    }
    const bool is_agent_network = network == proc_link("/proc/thread-self/ns/net");
    out.is_node_network = is_agent_network || network == proc_link("/proc/1/ns/net");
    if (!is_agent_network) {
        NL_TRY(out.network, io::open_net_namespace(path));
    }
    if (out.is_node_network && !out.all.empty()) {
        out.owned = AllocationProcesses(target).sockets();
    }
    if (out.addresses().empty()) {
        return nothing_listens(target);
    }
    return out;
}

Result<io::UniqueFd> connect_in_network(
    const io::UniqueFd& network, const io::IpBytes& address, std::uint16_t port
) {
    const bool is_v4 = io::is_ipv4(address);
    io::UniqueFd socket;
    const auto create = [&] {
        socket.reset(::socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
        return Result<void>();
    };
    NL_TRY_VOID(network ? io::in_net_namespace(network.get(), create) : create());
    sockaddr_in v4{};
    v4.sin_family = AF_INET;
    v4.sin_port = htons(port);
    std::memcpy(&v4.sin_addr, &address.at(io::kIpv4Offset), sizeof v4.sin_addr);
    sockaddr_in6 v6{};
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(port);
    std::memcpy(&v6.sin6_addr, address.data(), sizeof v6.sin6_addr);
    const int on = 1;
    ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(
        socket.get(), SOL_SOCKET, SO_SNDTIMEO, &kTaskConnectTimeout, sizeof kTaskConnectTimeout
    );
    const int result = is_v4 ? ::connect(socket.get(), reinterpret_cast<sockaddr*>(&v4), sizeof v4)
                             : ::connect(socket.get(), reinterpret_cast<sockaddr*>(&v6), sizeof v6);
    if (result != 0) {
        const std::string reason =
            std::generic_category().message(errno == EINPROGRESS ? ETIMEDOUT : errno);
        return fail(ErrorCode::Unavailable, "cannot connect to port {}: {}", port, reason);
    }
    return socket;
}

}  // namespace

std::vector<io::IpBytes> owned_addresses(
    const std::vector<io::TcpSocket>& listeners,
    const std::function<bool(std::uint64_t inode)>& is_owned
) {
    std::vector<io::IpBytes> candidates{io::kLoopbackIpv4, io::kLoopbackIpv6};
    for (const io::TcpSocket& one : listeners) {
        const io::IpBytes& bound = one.local.address;
        if (bound != io::kAnyIpv4 && bound != io::kAnyIpv6 &&
            std::ranges::count(candidates, bound) == 0) {
            candidates.push_back(bound);
        }
    }
    std::erase_if(candidates, [&](const io::IpBytes& address) {
        bool has_listener = false;
        for (const io::TcpSocket& one : listeners) {
            const io::IpBytes& bound = one.local.address;
            if (bound == address || bound == io::kAnyIpv6 ||
                (bound == io::kAnyIpv4 && io::is_ipv4(address))) {
                if (!is_owned(one.inode)) {
                    return true;
                }
                has_listener = true;
            }
        }
        return !has_listener;
    });
    return candidates;
}

Result<void> check_task_port(const ForwardTarget& target) {
    NL_TRY_VOID(find_port_listeners(target));
    return {};
}

Result<io::UniqueFd> connect_to_task_port(const ForwardTarget& target) {
    NL_TRY(PortListeners listeners, find_port_listeners(target));
    Result<io::UniqueFd> socket = nothing_listens(target);
    for (const io::IpBytes& address : listeners.addresses()) {
        socket = connect_in_network(listeners.network, address, target.port);
        if (socket && listeners.is_node_network) {
            // Another program may have taken the port between the check and the connection.
            NL_TRY(listeners.all, listeners_on(target));
            if (std::ranges::count(listeners.addresses(), address) == 0) {
                return nothing_listens(target);
            }
        }
        if (socket) {
            break;
        }
    }
    return socket;
}

}  // namespace nl::drivers
