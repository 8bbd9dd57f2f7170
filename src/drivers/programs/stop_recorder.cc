#include "drivers/programs/stop_recorder.h"

#include "supervisor/service_group.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string>

namespace {

constexpr int kRecordCheckIntervalMs = 5000;
/// An event is one line, and includes the container's labels.
constexpr std::size_t kEventBytesMax = 1 << 20;

bool is_record_wanted() {
    struct stat record{};
    return fstat(STDOUT_FILENO, &record) == 0 && record.st_nlink > 0;
}

}  // namespace

int record_stop_signals(const char* signal) {
    nl::supervisor::leave_service_cgroup();
    if (const pid_t child = fork(); child != 0) {
        return child > 0 ? 0 : 1;
    }
    setsid();
    // It must outlast the engine, which may get this signal at the same time.
    static_cast<void>(std::signal(SIGTERM, SIG_IGN));
    const std::string wanted = std::string(R"("signal":")") + signal + '"';
    std::string text;
    std::array<char, 4096> buffer{};
    while (is_record_wanted() && text.size() < kEventBytesMax) {
        pollfd input{STDIN_FILENO, POLLIN, 0};
        if (poll(&input, 1, kRecordCheckIntervalMs) <= 0) {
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
            if (event.contains(wanted) && write(STDOUT_FILENO, &kStopSignalDelivered, 1) == 1) {
                fsync(STDOUT_FILENO);
            }
            text.erase(0, end + 1);
        }
    }
    return 0;
}
