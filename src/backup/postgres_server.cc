#include "backup/postgres_server.h"

#include "base/strings.h"
#include "drivers/files/confined_open.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <charconv>

namespace nl::backup {
namespace {

// Lines of postmaster.pid, as in pidfile.h of PostgreSQL.
constexpr std::size_t kLockLinePid = 0;
constexpr std::size_t kLockLinePort = 3;
constexpr std::size_t kLockLineSocketDirectory = 4;
constexpr std::size_t kLockLineStatus = 7;

constexpr const char* kRelaySocketName = ".s.PGSQL.5432";
constexpr int kRelayPollMs = 200;
constexpr std::size_t kRelayBufferBytes = 256U << 10;

std::string lock_file_line(const PostgresDirectory& data, std::size_t number) {
    const std::string text = data.files.read("postmaster.pid").value_or("");
    const auto lines = strings::split(text, "\n");
    return number < lines.size() ? std::string(strings::trim(lines[number])) : "";
}

/// Returns true if the process has this ID in its own namespace, which is the last one listed.
bool has_inner_pid(const std::string& process, const std::string& inner) {
    const std::string status = io::read_file("/proc/" + process + "/status").value_or("");
    for (const std::string_view line : strings::split(status, "\n")) {
        if (line.starts_with("NSpid:")) {
            return line.ends_with("\t" + inner);
        }
    }
    return false;
}

/// Calls `bind` or `connect` with a path.
bool use_socket_path(
    decltype(::connect)* call, const io::UniqueFd& socket, const std::string& path
) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    return call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

/// The task controls the path, so the other end must prove to be the server.
io::UniqueFd connect_to_server(const io::UniqueFd& file, pid_t server) {
    io::UniqueFd out(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    ucred peer{};
    socklen_t size = sizeof peer;
    if (!use_socket_path(::connect, out, fmt::format("/proc/self/fd/{}", file.get())) ||
        ::getsockopt(out.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 || peer.pid != server) {
        out.reset();
    }
    return out;
}

}  // namespace

// The server works in its data directory, under whatever path its task has for it.
Result<pid_t> find_postgres_server(const PostgresDirectory& data) {
    const std::string inner = lock_file_line(data, kLockLinePid);
    struct stat own{};
    if (!inner.empty() && ::stat(data.files.path().c_str(), &own) == 0) {
        NL_TRY(const auto names, io::list_directory("/proc"));
        for (const std::string& name : names) {
            pid_t pid = 0;
            struct stat working{};
            if (std::from_chars(name.data(), name.data() + name.size(), pid).ec == std::errc() &&
                has_inner_pid(name, inner) &&
                ::stat(("/proc/" + name + "/cwd").c_str(), &working) == 0 &&
                working.st_dev == own.st_dev && working.st_ino == own.st_ino) {
                return pid;
            }
        }
    }
    return fail(ErrorCode::NotFound, "no PostgreSQL process uses the data directory");
}

bool is_postgres_ready(const PostgresDirectory& data) {
    return lock_file_line(data, kLockLineStatus) == "ready";
}

Result<std::unique_ptr<SocketRelay>> SocketRelay::start(
    const PostgresDirectory& data, const ConfinedDirectory& directory
) {
    std::unique_ptr<SocketRelay> out(new SocketRelay());
    NL_TRY(out->server_, find_postgres_server(data));
    const io::UniqueFd root(
        ::open(fmt::format("/proc/{}/root", out->server_).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)
    );
    const std::string socket = fmt::format(
        "{}/.s.PGSQL.{}",
        lock_file_line(data, kLockLineSocketDirectory),
        lock_file_line(data, kLockLinePort)
    );
    out->target_.reset(
        drivers::open_confined(root.get(), socket, O_PATH, 0, drivers::Confinement::AsRoot)
    );
    if (!out->target_) {
        return drivers::from_errno("PostgreSQL's socket", errno);
    }
    NL_TRY_VOID(directory.remove(kRelaySocketName));
    NL_TRY(const FileOwner owner, data.files.owner());
    const std::string path = directory.path() + "/" + kRelaySocketName;
    out->listener_.reset(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    // The file gets the mode that the socket has when it is bound.
    if (::fchmod(out->listener_.get(), S_IRUSR | S_IWUSR) != 0 ||
        !use_socket_path(::bind, out->listener_, path) ||
        ::lchown(path.c_str(), owner.uid, owner.gid) != 0 ||
        ::listen(out->listener_.get(), 1) != 0) {
        return drivers::from_errno("the helper's socket", errno);
    }
    out->thread_ = std::thread([relay = out.get()] { relay->run(); });
    return out;
}

SocketRelay::~SocketRelay() {
    is_stopped_ = true;
    if (thread_.joinable()) {
        thread_.join();
    }
}

void SocketRelay::run() {
    while (!is_stopped_) {
        pollfd waiting{listener_.get(), POLLIN, 0};
        ::poll(&waiting, 1, kRelayPollMs);
        const io::UniqueFd client(
            ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)
        );
        if (const io::UniqueFd server =
                client ? connect_to_server(target_, server_) : io::UniqueFd()) {
            relay(client, server);
        }
    }
}

void SocketRelay::relay(const io::UniqueFd& client, const io::UniqueFd& server) {
    Bytes buffer(kRelayBufferBytes, '\0');
    for (bool is_open = true; is_open && !is_stopped_;) {
        std::array<pollfd, 2> ends{{{client.get(), POLLIN, 0}, {server.get(), POLLIN, 0}}};
        ::poll(ends.data(), ends.size(), kRelayPollMs);
        is_open = (ends[0].revents == 0 || forward(client.get(), server.get(), buffer)) &&
                  (ends[1].revents == 0 || forward(server.get(), client.get(), buffer));
    }
}

bool SocketRelay::forward(int from, int to, Bytes& buffer) {
    const ssize_t count = ::read(from, buffer.data(), buffer.size());
    if (count <= 0) {
        return count < 0 && errno == EAGAIN;
    }
    BytesView rest(buffer.data(), static_cast<std::size_t>(count));
    while (!rest.empty() && !is_stopped_) {
        const ssize_t sent = ::send(to, rest.data(), rest.size(), MSG_NOSIGNAL);
        if (sent >= 0) {
            rest.remove_prefix(static_cast<std::size_t>(sent));
        } else if (errno == EAGAIN) {
            pollfd full{to, POLLOUT, 0};
            ::poll(&full, 1, kRelayPollMs);
        } else {
            return false;
        }
    }
    return true;
}

}  // namespace nl::backup
