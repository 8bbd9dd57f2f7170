#include "install/stop_tasks.h"

#include "agent/service_manager.h"
#include "base/strings.h"
#include "install/agent_files.h"
#include "install/first_config.h"
#include "install/task_processes.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "supervisor/launch.h"
#include "supervisor/protocol.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <thread>

namespace nl::install {
namespace {

constexpr std::chrono::milliseconds kStopPollInterval{50};
constexpr int kSupervisorReplyTimeoutMs = 30'000;
/// Containers that have no supervisor get as long as systemd would give them.
constexpr Duration kContainerStopTimeout = seconds(90);
constexpr int kAncestorsMax = 64;

std::string link_of_process(const std::string& pid, const char* name) {
    std::error_code ended;
    return std::filesystem::read_symlink(fmt::format("/proc/{}/{}", pid, name), ended).string();
}

/// A supervisor runs in its directory, so an invalid configuration does not hide it.
std::vector<io::UniqueFd> connect_to_supervisors() {
    std::vector<io::UniqueFd> out;
    for (const std::string& pid :
         io::list_directory("/proc").value_or(std::vector<std::string>())) {
        struct stat process{};
        if (read_first_line("/proc/" + pid + "/comm") != "nl-supervisor" ||
            ::stat(("/proc/" + pid).c_str(), &process) != 0 || process.st_uid != ::geteuid()) {
            continue;
        }
        if (const auto socket = supervisor::connect_once("/proc/" + pid + "/cwd")) {
            out.emplace_back(*socket);
        }
    }
    return out;
}

/// Returns true while the supervisor waits for its tasks.
bool is_terminating(const io::UniqueFd& socket) {
    const std::string request = supervisor::make_frame(supervisor::Kind::Terminate, 1, "");
    if (::send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request)) {
        return false;
    }
    std::string reply;
    std::array<char, 512> bytes{};
    for (pollfd readable{socket.get(), POLLIN, 0};
         ::poll(&readable, 1, kSupervisorReplyTimeoutMs) == 1;) {
        const ssize_t size = ::read(socket.get(), bytes.data(), bytes.size());
        if (size <= 0) {
            break;
        }
        reply.append(bytes.data(), static_cast<std::size_t>(size));
        const auto header = supervisor::peek_header(reply);
        if (header && reply.size() >= supervisor::kFrameHeaderBytes + header->length) {
            return header->kind == supervisor::Kind::Failure &&
                   supervisor::Words::decode(reply.substr(supervisor::kFrameHeaderBytes)).error ==
                       EBUSY;
        }
    }
    return false;
}

/// Returns the state and the parent, or "" twice for a process that is gone.
std::pair<std::string, std::string> status_of_process(const std::string& pid) {
    const std::string text = io::read_file("/proc/" + pid + "/stat").value_or("");
    const auto fields = strings::split(std::string_view(text).substr(text.rfind(')') + 1), " ", 4);
    return fields.size() < 3 ? std::pair<std::string, std::string>()
                             : std::pair<std::string, std::string>(fields.at(1), fields.at(2));
}

bool is_below_containerd_shim(std::string pid) {
    for (int depth = 0; depth < kAncestorsMax && !pid.empty(); ++depth) {
        pid = status_of_process(pid).second;
        if (read_first_line("/proc/" + pid + "/comm").starts_with("containerd-shim")) {
            return true;
        }
    }
    return false;
}

/// Neither containerd nor a Docker with `live-restore` stops its containers when it exits.
std::vector<std::string> processes_of_remaining_containers() {
    const auto machine = Machine::open({.report = [](std::string_view) {}});
    const agent::Config config =
        machine ? find_config(*machine).value_or(FoundConfig{}).merged : agent::Config{};
    const std::string usual = config.data_dir.value_or(kInstalledData) + "/alloc";
    std::vector<std::string> out;
    for (const TaskProcess& one :
         task_processes(config.client ? config.client->alloc_dir.value_or(usual) : usual)
             .value_or(std::vector<TaskProcess>())) {
        // The shim's own programs, such as the one that writes the logs, must outlast the task.
        const bool is_contained =
            link_of_process(one.pid, "ns/mnt") != link_of_process("1", "ns/mnt");
        if (is_contained && is_below_containerd_shim(one.pid)) {
            out.push_back(one.pid);
        }
    }
    return out;
}

void signal_processes(const std::vector<std::string>& pids, int signal) {
    for (const std::string& pid : pids) {
        ::kill(std::stoi(pid), signal);
    }
}

}  // namespace

void stop_tasks_at_shutdown() {
    if (!agent::is_machine_shutting_down()) {
        return;
    }
    std::vector<io::UniqueFd> supervisors = connect_to_supervisors();
    std::vector<std::string> contained = processes_of_remaining_containers();
    signal_processes(contained, SIGTERM);
    const Instant deadline = io::now() + kContainerStopTimeout;
    // Each supervisor stops waiting after its tasks' timeouts.
    while (!supervisors.empty() || !contained.empty()) {
        std::erase_if(supervisors, [](const io::UniqueFd& one) { return !is_terminating(one); });
        std::erase_if(contained, [](const std::string& pid) {
            const std::string state = status_of_process(pid).first;
            return state.empty() || state == "Z";
        });
        if (io::now() >= deadline) {
            signal_processes(std::exchange(contained, {}), SIGKILL);
        }
        std::this_thread::sleep_for(kStopPollInterval);
    }
}

}  // namespace nl::install
