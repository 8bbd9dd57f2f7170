#include "agent/service_manager.h"

#include "drivers/processes/run_program.h"
#include "io/log.h"
#include "io/program_lookup.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>

namespace nl::agent {
namespace {

std::string& socket_path() {
    static std::string path;
    return path;
}

std::string text_of(ServiceState state) {
    switch (state) {
        case ServiceState::Ready:
            return fmt::format("READY=1\nMAINPID={}", ::getpid());
        case ServiceState::Stopping:
            return "STOPPING=1";
        case ServiceState::Reloading:
            break;
    }
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC, &now);
    return fmt::format(
        "RELOADING=1\nMONOTONIC_USEC={}", now.tv_sec * 1'000'000 + now.tv_nsec / 1'000
    );
}

}  // namespace

void init_service_manager() {
    if (const char* path = std::getenv("NOTIFY_SOCKET"); path != nullptr) {
        socket_path() = path;
        ::unsetenv("NOTIFY_SOCKET");
    }
}

void notify_service_manager(ServiceState state) {
    const std::string& path = socket_path();
    sockaddr_un address{};
    if (path.size() < 2 || path.size() >= sizeof address.sun_path) {
        return;
    }
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    if (path.front() == '@') {
        // A name in the abstract namespace, which begins with a zero byte.
        address.sun_path[0] = '\0';
    }
    const std::string text = text_of(state);
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    if (fd < 0 || ::sendto(
                      fd,
                      text.data(),
                      text.size(),
                      MSG_NOSIGNAL,
                      reinterpret_cast<const sockaddr*>(&address),
                      size
                  ) < 0) {
        io::log_warn(
            "agent", "failed to notify the service manager at {}: {}", path, std::strerror(errno)
        );
    }
    if (fd >= 0) {
        ::close(fd);
    }
}

bool is_machine_shutting_down() {
    constexpr Duration kSystemStateTimeout = seconds(5);
    const auto state = drivers::run_program(
        {io::find_program("systemctl"), "is-system-running"}, kSystemStateTimeout, "", {}, true
    );
    return state && state->output.starts_with("stopping");
}

}  // namespace nl::agent
