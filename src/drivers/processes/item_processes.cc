#include "drivers/processes/item_processes.h"

#include "model/runs/signal_target.h"
#include "model/runs/submitter_notes.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

namespace nl::launcher {
namespace {

/// Ends the search in an item that forks faster than it is read.
constexpr std::size_t kSearchedProcessesMax = 10'000;

/// Appends the children of all threads. Each thread's are in the order of their starts.
void append_children(pid_t parent, std::vector<pid_t>& out) {
    const std::string threads = "/proc/" + std::to_string(parent) + "/task/";
    DIR* directory = opendir(threads.c_str());
    if (directory == nullptr) {
        return;
    }
    while (const dirent* thread = readdir(directory)) {
        const std::vector<pid_t> children =
            read_process_list(threads + thread->d_name + "/children");
        out.insert(out.end(), children.begin(), children.end());
    }
    closedir(directory);
}

}  // namespace

std::string read_small_file(const std::string& path) {
    std::string text(BUFSIZ, '\0');
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const ssize_t size = fd < 0 ? 0 : read(fd, text.data(), text.size());
    if (fd >= 0) {
        close(fd);
    }
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
    return text;
}

std::vector<pid_t> read_process_list(const std::string& path) {
    std::string list = read_small_file(path);
    // The last number may be cut short.
    list.resize(list.rfind(' ') + 1);
    std::vector<pid_t> out;
    for (char* next = list.data(); *next != '\0'; ++next) {
        if (const auto child = static_cast<pid_t>(std::strtol(next, &next, 10)); child > 0) {
            out.push_back(child);
        }
    }
    return out;
}

void send_targeted_signal(pid_t launcher, int signal) {
    const int number = model::number_of_signal(signal);
    const model::SignalTarget target = model::target_of_signal(signal);
    std::vector<pid_t> processes;
    append_children(launcher, processes);
    if (target != model::SignalTarget::Steps) {
        if (!processes.empty()) {
            kill(target == model::SignalTarget::Command ? processes[0] : -processes[0], number);
        }
        return;
    }
    for (std::size_t i = 0; i < processes.size() && i < kSearchedProcessesMax; ++i) {
        const std::string name = read_small_file("/proc/" + std::to_string(processes[i]) + "/comm");
        if (name == std::string(model::kStepProcessName) + "\n") {
            // A step passes the signal on to its own children.
            kill(processes[i], number);
        } else {
            append_children(processes[i], processes);
        }
    }
}

}  // namespace nl::launcher
