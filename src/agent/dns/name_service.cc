#include "agent/dns/name_service.h"

#include "agent/dns/name_server.h"
#include "agent/dns/names_process.h"
#include "agent/dns/probe.h"
#include "io/clock.h"
#include "io/dns/forwarder.h"
#include "io/files.h"
#include "io/log.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kFirstPause = milliseconds(5);
constexpr Duration kLongestPause = seconds(5);
/// The number of failed attempts before a warning is logged.
constexpr int kTriesBeforeWarning = 12;
/// How long a container waits for the name server's start before it gets the machine's resolvers.
constexpr std::chrono::seconds kDnsReadyTimeout{5};
/// How long a stopping agent waits for the DNS process to exit.
constexpr std::chrono::seconds kDnsExitTimeout{2};

/// Re-executes this binary as a detached DNS process (names_process.h).
io::ProcessHandle start_process(const std::string& directory) {
    const std::string log = directory + "/names.log";
    std::string library_path = "LD_LIBRARY_PATH=";
    if (const char* given = std::getenv("LD_LIBRARY_PATH")) {
        library_path += given;
    }
    char* argv[] = {
        const_cast<char*>("nomad-lite"),
        const_cast<char*>(kNamesProcess),
        const_cast<char*>(directory.c_str()),
        nullptr
    };
    // Nothing else of the agent's environment, which may hold secrets.
    char* envp[] = {library_path.data(), nullptr};
    // The intermediate process reports its child's PID and stays alive until the agent has a
    // handle, which prevents PID reuse.
    int channel[2];
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) != 0) {
        return {};
    }
    const pid_t between = ::fork();
    if (between == 0) {
        // The agent is multithreaded, so only async-signal-safe calls are allowed before exec.
        ::setsid();
        ::close(channel[0]);
        if (const pid_t process = ::fork(); process != 0) {
            char closed = 0;
            if (::send(channel[1], &process, sizeof process, MSG_NOSIGNAL) > 0) {
                while (::recv(channel[1], &closed, 1, 0) < 0 && errno == EINTR) {
                }
            }
            ::_exit(0);
        }
        const int null_fd = ::open("/dev/null", O_RDONLY);
        const int log_fd = ::open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600);
        ::dup2(null_fd, 0);
        ::dup2(log_fd, 1);
        ::dup2(log_fd, 2);
        ::closefrom(3);
        sigset_t none;
        sigemptyset(&none);
        ::sigprocmask(SIG_SETMASK, &none, nullptr);
        ::execve("/proc/self/exe", argv, envp);
        ::_exit(127);
    }
    ::close(channel[1]);
    pid_t process = -1;
    while (::recv(channel[0], &process, sizeof process, 0) < 0 && errno == EINTR) {
    }
    io::ProcessHandle handle(process);
    ::close(channel[0]);
    int status = 0;
    while (between > 0 && ::waitpid(between, &status, 0) < 0 && errno == EINTR) {
    }
    return handle;
}

/// Returns the peer process, which is the one that called listen().
io::ProcessHandle peer_of(int fd) {
    ucred peer{};
    socklen_t size = sizeof peer;
    const bool known = ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
    return io::ProcessHandle(known ? peer.pid : -1);
}

/// A connected socket, or -1.
int connect_to(const std::string& directory) {
    const int folder = ::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) {
        return -1;
    }
    // Socket paths are limited to 107 bytes, so use a short path through /proc.
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::snprintf(
        address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", folder, kNamesSocket
    );
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool done =
        fd >= 0 && ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
    ::close(folder);
    if (!done && fd >= 0) {
        ::close(fd);
    }
    return done ? fd : -1;
}

}  // namespace

NameService::NameService(Options options) : options_(std::move(options)) {
    if (const auto made = io::make_directories(options_.directory, 0700); !made) {
        io::log_warn("dns", "service DNS is unavailable: {}", made.error().message);
        return;
    }
    reactor_.post([this] { connect(); });
}

NameService::~NameService() {
    reactor_.run_and_wait([this] {
        stopped_ = true;
        reactor_.cancel(timer_);
        const std::lock_guard lock(mutex_);
        if (socket_) {
            socket_->close();
            socket_.reset();
        }
    });
}

void NameService::connect() {
    timer_ = 0;
    if (stopped_) {
        return;
    }
    if (const int fd = connect_to(options_.directory); fd >= 0) {
        connected(fd);
        return;
    }
    // A process that is still exiting would block its successor.
    if (!ending_ && process_.ended()) {
        process_ = start_process(options_.directory);
    }
    if (!ending_ && ++tries_ == kTriesBeforeWarning) {
        io::log_warn(
            "dns",
            "service DNS is unavailable: the DNS server failed to start; see {}/names.log",
            options_.directory
        );
    }
    const Duration pause = ending_ ? kFirstPause : Duration{kFirstPause.ns << std::min(tries_, 12)};
    timer_ = reactor_.run_at(io::now() + std::min(pause, kLongestPause), [this] { connect(); });
}

void NameService::connected(int fd) {
    const auto socket = io::FrameSocket::start(
        reactor_,
        fd,
        {.on_frame = [this](BytesView frame) { handle(frame); },
         .on_closed =
             [this] {
                 {
                     const std::lock_guard lock(mutex_);
                     socket_.reset();
                 }
                 if (ending_) {
                     return;
                 }
                 // The process exited, possibly because the settings changed.
                 ++tries_;
                 timer_ = reactor_.run_at(io::now() + kFirstPause, [this] { connect(); });
             }}
    );
    if (!socket) {
        timer_ = reactor_.run_at(io::now() + kLongestPause, [this] { connect(); });
        return;
    }
    {
        const std::lock_guard lock(mutex_);
        socket_ = socket;
    }
    ToNames hello;
    if (ending_) {
        hello.end = true;
    } else {
        process_ = peer_of(fd);
        hello.setup = options_.setup;
    }
    tell(hello);
}

void NameService::tell(const ToNames& message) {
    const std::lock_guard lock(mutex_);
    if (socket_) {
        socket_->send(encode(message));
    }
}

void NameService::end() {
    io::ProcessHandle process;
    reactor_.run_and_wait([&] {
        ending_ = true;
        process = std::move(process_);
        if (socket_) {
            ToNames message;
            message.end = true;
            tell(message);
        } else {
            // It may still be starting, so send the request once it listens.
            reactor_.cancel(timer_);
            connect();
        }
    });
    if (!process.wait(kDnsExitTimeout)) {
        io::log_warn(
            "dns",
            "the DNS server did not exit within {} s; it will exit on its own later",
            kDnsExitTimeout.count()
        );
    }
}

void NameService::handle(BytesView frame) {
    auto message = decode<FromNames>(frame);
    if (!message) {
        io::log_warn("dns", "invalid message from the DNS server: {}", message.error().message);
        return;
    }
    if (message->ready) {
        tries_ = 0;
        for (const std::string& warning : message->ready->warnings) {
            io::log_warn("dns", "{}", warning);
        }
        {
            const std::lock_guard lock(mutex_);
            bridge_server_ = message->ready->bridge_server;
            listen_error_ = message->ready->listen_error;
        }
        ready_.notify_all();
        options_.on_connected();
    }
    if (message->follow) {
        options_.on_follow();
    }
    if (message->foreign) {
        options_.on_remote_query(std::move(*message->foreign));
    }
    if (message->counts) {
        const std::lock_guard lock(mutex_);
        counts_ = std::move(*message->counts);
    }
}

std::optional<model::DNSConfig> NameService::resolver_for(
    const std::string& net_ns, const std::string& alloc
) {
    std::string bridge;
    {
        std::unique_lock lock(mutex_);
        if (!ready_.wait_for(
                lock, kDnsReadyTimeout, [this] { return bridge_server_.has_value(); }
            ) ||
            bridge_server_->empty()) {
            return std::nullopt;
        }
        bridge = *bridge_server_;
    }
    if (const auto reached =
            probe_name_server(net_ns, bridge + ":53", options_.setup.domains.front());
        !reached) {
        io::log_warn(
            "dns",
            "allocation {} will use the host's resolvers and cannot resolve services: the DNS "
            "probe from its network failed ({}). Allow port 53 from the bridge in the host's "
            "firewall",
            alloc,
            reached.error().message
        );
        return std::nullopt;
    }
    const io::ResolverFile machine = io::machine_resolvers();
    model::DNSConfig out;
    out.servers = {bridge};
    out.searches = machine.searches;
    out.options = machine.options;
    return out;
}

std::string NameService::listen_error() const {
    const std::lock_guard lock(mutex_);
    return listen_error_;
}

void NameService::add_metrics(api::Metrics& metrics, const StringMap& labels) const {
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < counts_.results.size() && i < kNameResults.size(); ++i) {
        StringMap with = labels;
        with["result"] = kNameResults[i];
        metrics.counters.push_back(
            {.name = "nomad.client.dns.queries",
             .labels = std::move(with),
             .count = counts_.results[i],
             .sum = static_cast<double>(counts_.results[i])}
        );
    }
    metrics.gauges.push_back(
        {.name = "nomad.client.dns.services",
         .labels = labels,
         .value = static_cast<double>(counts_.services)}
    );
}

}  // namespace nl::agent
