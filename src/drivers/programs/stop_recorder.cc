#include "drivers/programs/stop_recorder.h"

#include "supervisor/service_group.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace {

constexpr int kRecordCheckIntervalMs = 1000;
/// An event is one line, and includes the container's labels.
constexpr std::size_t kEventBytesMax = 1 << 20;

bool is_record_wanted() {
    struct stat record{};
    return fstat(STDOUT_FILENO, &record) == 0 && record.st_nlink > 0;
}

/// The kernel drops a signal for which a container's first process is not prepared, so a plain
/// shell script finishes its work. In any doubt, the signal counts.
class FirstProcess {
public:
    FirstProcess(const char* pid, const char* signal)
        : directory_(std::string("/proc/") + pid),
          bit_(1ULL << ((std::strtoull(signal, nullptr, 10) - 1) % 64)) {}

    /// A handler may remove itself when it runs, so this is also called before the signal.
    void look_for_handler() { has_had_handler_ = has_had_handler_ || has_bit("SigCgt:"); }

    bool may_have_reacted() {
        look_for_handler();
        // An init process blocks its signals, except while it waits for them.
        return has_had_handler_ || waits_for_signals() || has_bit("SigBlk:") || waits_for_signals();
    }

private:
    std::string file(const char* name) const {
        std::string text(BUFSIZ, '\0');
        const int fd = open((directory_ + name).c_str(), O_RDONLY | O_CLOEXEC);
        text.resize(
            static_cast<std::size_t>(std::max<ssize_t>(read(fd, text.data(), text.size()), 0))
        );
        close(fd);
        return text;
    }
    bool has_bit(std::string_view mask) const {
        const std::string status = file("/status");
        const std::size_t at = status.find(mask);
        // A process that is exiting has no memory.
        return at == std::string::npos || !status.contains("VmSize:") ||
               (std::strtoull(status.c_str() + at + mask.size(), nullptr, 16) & bit_) != 0;
    }
    bool waits_for_signals() const {
        const std::string call = file("/syscall");
        return call.empty() || std::strtol(call.c_str(), nullptr, 10) == SYS_rt_sigtimedwait;
    }

    const std::string directory_;
    const unsigned long long bit_;
    bool has_had_handler_{};
};

}  // namespace

int record_stop_signals(const char* signal, const char* pid) {
    nl::supervisor::leave_service_cgroup();
    if (const pid_t child = fork(); child != 0) {
        return child > 0 ? 0 : 1;
    }
    setsid();
    // It must outlast the engine, which may get this signal at the same time.
    static_cast<void>(std::signal(SIGTERM, SIG_IGN));
    const std::string wanted = std::string(R"("signal":")") + signal + '"';
    FirstProcess first(pid, signal);
    std::string text;
    std::array<char, 4096> buffer{};
    while (is_record_wanted() && text.size() < kEventBytesMax) {
        pollfd input{STDIN_FILENO, POLLIN, 0};
        if (poll(&input, 1, kRecordCheckIntervalMs) <= 0) {
            first.look_for_handler();
            continue;
        }
        const ssize_t count = read(STDIN_FILENO, buffer.data(), buffer.size());
        if (count <= 0) {
            return 0;
        }
        text.append(buffer.data(), static_cast<std::size_t>(count));
        for (std::size_t end = text.find('\n'); end != std::string::npos; end = text.find('\n')) {
            const std::string_view event(text.data(), end);
            if (event.contains(R"("Action":"die")")) {
                return 0;
            }
            if (event.contains(wanted) && first.may_have_reacted() &&
                write(STDOUT_FILENO, &kStopSignalDelivered, 1) == 1) {
                fsync(STDOUT_FILENO);
            }
            text.erase(0, end + 1);
        }
    }
    return 0;
}
