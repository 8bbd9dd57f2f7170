// `port-forward` listens on loopback, and opens one session to a task for each connection.
#include "cli/alloc/task_stream.h"
#include "cli/everyday/instance.h"
#include "cli/requests/wait.h"
#include "io/tcp_sockets.h"
#include "io/unique_fd.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <future>
#include <list>
#include <mutex>
#include <system_error>

namespace nl::cli {
namespace {

/// Further connections wait to be accepted. A node serves 256 calls of all its users at a time.
constexpr std::size_t kForwardedConnectionsMax = 128;
/// How long a new connection waits for a task that is restarting.
constexpr Duration kForwardTargetTimeout = seconds(20);
constexpr Duration kForwardRetryInterval = milliseconds(500);

struct ForwardedPort {
    /// 0 selects any free port.
    std::uint16_t local{};
    /// A number or a label.
    std::string remote{};
    io::UniqueFd listener{};
};

bool is_all_digits(std::string_view word) {
    return word.find_first_not_of("0123456789") == std::string_view::npos;
}

Result<ForwardedPort> parse_forwarded_port(const std::string& word) {
    const std::size_t colon = word.find(':');
    const std::string local = word.substr(0, colon);
    const std::string remote = word.substr(colon + 1);
    const std::int64_t number = local.empty() ? 0 : parse_integer(local).value_or(-1);
    if (!is_all_digits(local) || number < 0 || number > UINT16_MAX || remote.empty() ||
        remote.contains(':')) {
        return failure(
            "\"{}\" is not a port. Write PORT, LOCAL:PORT, or :PORT for any free local port", word
        );
    }
    return ForwardedPort{static_cast<std::uint16_t>(number), remote};
}

Result<void> listen_on_loopback(ForwardedPort& port) {
    port.listener.reset(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const int fd = port.listener.get();
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port.local);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    const int on = 1;
    if (::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        ::bind(fd, generic, size) != 0 || ::listen(fd, SOMAXCONN) != 0 ||
        ::getsockname(fd, generic, &size) != 0) {
        const std::string reason = std::generic_category().message(errno);
        return failure(
            "Cannot listen on 127.0.0.1:{0}: {1}. Choose another local port with LOCAL:{2}, or any "
            "free one with :{2}",
            port.local,
            reason,
            port.remote
        );
    }
    port.local = ntohs(address.sin_port);
    return {};
}

/// Makes closing the socket reset the connection, so that its peer cannot take a failure for the
/// end of the data. That includes this process being killed.
void reset_on_close(const io::UniqueFd& socket, bool resets) {
    const linger setting{resets ? 1 : 0, 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &setting, sizeof setting);
}

class PortForwarder {
public:
    PortForwarder(const Context& context, const Api& api, InstanceFinder finder)
        : context_(context),
          connection_(stream_connection(context, api)),
          finder_(std::move(finder)) {}

    /// Fails for what waiting cannot fix, such as a missing permission.
    Result<void> check(const ForwardedPort& port) {
        NL_TRY(const RunningInstance instance, finder_.find());
        const StreamEnd end = run_task_stream(
            connection_,
            instance.allocation,
            "port-forward",
            {{"task", instance.task}, {"port", port.remote}, {"check", "true"}},
            -1
        );
        if (end.may_retry) {
            warn(fmt::format("Port {} is not reachable yet: {}", port.remote, end.failure));
        } else if (!end.failure.empty()) {
            return failure(
                "Cannot forward to port {} of \"{}\": {}",
                port.remote,
                finder_.service_name(),
                end.failure
            );
        }
        return {};
    }

    /// Returns only if it cannot wait for connections.
    Result<int> serve(const std::vector<ForwardedPort>& ports) {
        std::vector<pollfd> waits;
        waits.reserve(ports.size());
        for (const ForwardedPort& port : ports) {
            waits.push_back({port.listener.get(), POLLIN, 0});
        }
        while (::poll(waits.data(), waits.size(), -1) >= 0 || errno == EINTR) {
            std::erase_if(connections_, [](const std::future<void>& one) {
                return one.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
            });
            for (const ForwardedPort& port : ports) {
                if (!accept_connection(port)) {
                    context_.env().sleep(kForwardRetryInterval);
                }
            }
        }
        return failure("Cannot wait for connections: {}", std::generic_category().message(errno));
    }

private:
    /// Returns false if there is no room for another connection now.
    bool accept_connection(const ForwardedPort& port) {
        if (connections_.size() >= kForwardedConnectionsMax) {
            return false;
        }
        io::UniqueFd socket(::accept4(port.listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
        if (!socket) {
            return errno == EAGAIN || errno == ECONNABORTED;
        }
        reset_on_close(socket, true);
        if (context_.on("any-user") || is_own_connection(socket.get())) {
            const int on = 1;
            ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            connections_.push_back(std::async(
                std::launch::async,
                [this, &port, fd = socket.release()] { forward(io::UniqueFd(fd), port); }
            ));
        }
        return true;
    }

    bool is_own_connection(int socket) {
        const auto user = io::peer_account(socket);
        if (!user) {
            warn("Refused a connection whose user is unknown, because it was already closed.");
            return false;
        }
        const bool is_sudo_user =
            ::geteuid() == 0 && context_.env().variable("SUDO_UID") == std::to_string(*user);
        if (*user != ::geteuid() && !is_sudo_user) {
            warn(fmt::format(
                "Refused a connection from user {}. To accept all users of this machine, use "
                "-any-user.",
                *user
            ));
            return false;
        }
        return true;
    }

    void forward(const io::UniqueFd& socket, const ForwardedPort& port) {
        StreamEnd end{"", true};
        for (Wait wait(
                 context_.env(),
                 nullptr,
                 {.timeout = kForwardTargetTimeout, .interval = kForwardRetryInterval}
             );
             end.may_retry && wait.next_round();) {
            const auto instance = find_instance();
            end = instance ? run_task_stream(
                                 connection_,
                                 instance->allocation,
                                 "port-forward",
                                 {{"task", instance->task}, {"port", port.remote}},
                                 socket.get()
                             )
                           : StreamEnd{
                                 instance.error().message,
                                 instance.error().code != ErrorCode::PermissionDenied
                             };
        }
        if (end.failure.empty()) {
            reset_on_close(socket, false);
        } else {
            warn(fmt::format("A connection to port {} has failed: {}", port.remote, end.failure));
        }
    }

    Result<RunningInstance> find_instance() {
        const std::lock_guard lock(finder_mutex_);
        return finder_.find();
    }

    void warn(const std::string& message) {
        const std::lock_guard lock(output_mutex_);
        context_.ui().warn(message);
    }

    const Context& context_;
    const Connection connection_;
    std::mutex finder_mutex_;
    InstanceFinder finder_;
    std::mutex output_mutex_;
    /// Declared last, because its threads use the other members.
    std::list<std::future<void>> connections_;
};

Result<int> run_port_forward(Context& context, Api& api) {
    std::vector<std::string> names = context.arguments();
    std::vector<ForwardedPort> ports;
    // No port has as many digits as an allocation's short ID.
    constexpr std::size_t kPortDigitsMax = 5;
    while (!names.empty() &&
           (ports.empty() || names.back().contains(':') ||
            (is_all_digits(names.back()) && names.back().size() <= kPortDigitsMax))) {
        auto port = parse_forwarded_port(names.back());
        if (!port) {
            return context.usage_error(port.error().message);
        }
        ports.insert(ports.begin(), std::move(*port));
        names.pop_back();
    }
    if (names.size() > 2) {
        return context.usage_error("Name at most one job and one service before the ports");
    }
    NL_TRY(InstanceFinder finder, InstanceFinder::open(context, api, names));
    const std::string service = finder.service_name();
    PortForwarder forwarder(context, api, std::move(finder));
    for (ForwardedPort& port : ports) {
        NL_TRY_VOID(forwarder.check(port));
        NL_TRY_VOID(listen_on_loopback(port));
    }
    for (const ForwardedPort& port : ports) {
        context.line(
            "Forwarding 127.0.0.1:{} to port {} of {}. Press Ctrl-C to stop.",
            port.local,
            port.remote,
            service
        );
    }
    return forwarder.serve(ports);
}

}  // namespace

void add_port_forward_command(Registry& registry) {
    registry.add("port-forward", "Reach a private port of a service or a job", run_port_forward)
        .usage("[options] [<job>] [<service>] [<local>:]<port>...")
        .arguments(1, kManyArguments, "at least one argument: [<job>] [<service>] <port>")
        .has_plain_arguments()
        .help(
            "Listens on 127.0.0.1, and forwards each TCP connection through the agent to a running "
            "instance, until you press Ctrl-C. After a restart, new connections go to the "
            "successor. "
            "The job defaults to this directory's project. It may also be a submitted job, a shell "
            "or an allocation's ID.\n\n"
            "The port is the one on which the program listens. After a colon, it may also be the "
            "label of a port in the job file. With nothing before the colon, any free local port "
            "is used.\n\n"
            "It needs the same permission as `exec`, and nothing inside the image."
        )
        .example("port-forward db 5432")
        .example("port-forward shop db 15432:5432")
        .example("port-forward notebook :8888")
        .bool_flag(
            "any-user", "Accept connections from all users of this machine, not only from you."
        )
        .text_flag("task", "The name of the task, if the service has several.")
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
