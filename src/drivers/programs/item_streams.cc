#include "drivers/programs/item_streams.h"

#include "drivers/programs/launcher_settings.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <csignal>
#include <string>

namespace nl::launcher {
namespace {

/// A client notices the start within a second or two. One that has gone must not hold the cores.
constexpr int kSessionWaitMs = 30'000;

int open_output(const char* path, int flags) {
    const std::string name = path;
    for (std::size_t slash = name.find('/', 1); slash != std::string::npos;
         slash = name.find('/', slash + 1)) {
        const std::string directory = name.substr(0, slash);
        const bool is_there =
            mkdir(directory.c_str(), ACCESSPERMS) == 0 || access(directory.c_str(), F_OK) == 0;
        require(
            is_there || mkdir(directory.c_str(), ACCESSPERMS) == 0, "create", directory.c_str()
        );
    }
    const int fd = open(path, O_WRONLY | O_CREAT | O_NOCTTY | O_CLOEXEC | flags, DEFFILEMODE);
    require(fd >= 0, "write to", path);
    return fd;
}

bool is_same_file(int a, int b) {
    struct stat first{};
    struct stat second{};
    return fstat(a, &first) == 0 && fstat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

/// Tells the readers of the task's log where to look.
void name_file(const char* stream, const char* path) {
    if (*path != '\0' && std::strcmp(path, "/dev/null") != 0) {
        const std::string directory = *path == '/' ? "" : std::string(setting(kDirectory)) + "/";
        dprintf(STDERR_FILENO, "Standard %s is in %s%s\n", stream, directory.c_str(), path);
    }
}

void replace_stream(int stream, int fd) {
    require(fd < 0 || dup2(fd, stream) == stream, "redirect", "the streams");
}

void make_session_fifo() {
    require(
        mkfifo(setting(kSession), S_IRUSR | S_IWUSR) == 0 || errno == EEXIST,
        "create",
        "the session"
    );
}

}  // namespace

void redirect_to_files() {
    const int in =
        has_setting(kStdin) ? open(setting(kStdin), O_RDONLY | O_NOCTTY | O_CLOEXEC) : -1;
    require(in >= 0 || !has_setting(kStdin), "read", setting(kStdin));
    int out = -1;
    int error = -1;
    if (has_setting(kStderr)) {
        error = open_output(setting(kStderr), O_APPEND | (has_setting(kKeepsStderr) ? 0 : O_TRUNC));
    }
    if (has_setting(kStdout)) {
        // As after `>`, a program can go back and complete a header, unless the file is shared.
        const int appends = has_setting(kSharesStdout) ? O_APPEND : 0;
        out = open_output(setting(kStdout), appends | (has_setting(kKeepsStdout) ? 0 : O_TRUNC));
    }
    name_file("output", setting(kStdout));
    name_file("error", setting(kStderr));
    replace_stream(STDIN_FILENO, in);
    replace_stream(STDOUT_FILENO, is_same_file(out, error) ? error : out);
    replace_stream(STDERR_FILENO, error);
}

void reopen_error_file() {
    replace_stream(STDERR_FILENO, open_output(setting(kStderr), O_APPEND | O_NONBLOCK));
}

Session::Session() {
    if (!has_setting(kSession)) {
        return;
    }
    make_session_fifo();
    fifo_ = open(setting(kSession), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    pollfd arrival{.fd = fifo_, .events = POLLIN, .revents = 0};
    pid_t lender = 0;
    if (poll(&arrival, 1, kSessionWaitMs) != 1 ||
        read(fifo_, &lender, sizeof lender) != sizeof lender) {
        give_up("start", "the session", "its client has gone", kExitNotStarted);
    }
    for (std::size_t i = 0; i < streams_.size(); ++i) {
        const std::string path = "/proc/" + std::to_string(lender) + "/fd/" + std::to_string(i);
        int& fd = streams_.at(i);
        fd = open(path.c_str(), (i == 0 ? O_RDONLY : O_WRONLY) | O_NOCTTY | O_CLOEXEC);
        if (isatty(fd) == 1) {
            // Pagers read their keys from standard error.
            close(fd);
            fd = open(path.c_str(), O_RDWR | O_NOCTTY | O_CLOEXEC);
        }
        require(fd >= 0, "open", "the session");
    }
}

void Session::adopt() const {
    if (!exists()) {
        return;
    }
    setsid();
    for (std::size_t i = 0; i < streams_.size(); ++i) {
        replace_stream(static_cast<int>(i), streams_.at(i));
    }
    require(
        isatty(STDIN_FILENO) == 0 || ioctl(STDIN_FILENO, TIOCSCTTY, 0) == 0, "take", "the terminal"
    );
}

void Session::release() const {
    for (const int fd : streams_) {
        if (fd >= 0) {
            close(fd);
        }
    }
}

bool Session::is_abandoned() const {
    pollfd end{.fd = fifo_, .events = 0, .revents = 0};
    return exists() && poll(&end, 1, 0) == 1;
}

int attach_session() {
    const std::string taken = std::string(setting(kSession)) + ".taken";
    if (mknod(taken.c_str(), S_IFREG | S_IRUSR, 0) != 0) {
        give_up("attach to", "the session", "it has a client already", kExitNotStarted);
    }
    // A terminal controls only one session, and giving it up sends this signal.
    std::signal(SIGHUP, SIG_IGN);
    ioctl(STDIN_FILENO, TIOCNOTTY);
    make_session_fifo();
    const int fifo = open(setting(kSession), O_WRONLY | O_CLOEXEC);
    const pid_t own = getpid();
    require(fifo >= 0 && write(fifo, &own, sizeof own) == sizeof own, "attach to", "the session");
    pollfd end{.fd = fifo, .events = 0, .revents = 0};
    while (poll(&end, 1, -1) < 0 && errno == EINTR) {
    }
    return 0;
}

}  // namespace nl::launcher
