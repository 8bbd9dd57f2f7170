#include "drivers/programs/item_streams.h"

#include "drivers/programs/error_file_note.h"
#include "drivers/programs/launcher_settings.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <csignal>
#include <string>
#include <string_view>

namespace nl::launcher {
namespace {

/// A client notices the start within a second or two. One that has gone must not hold the cores.
constexpr int kSessionWaitMs = 30'000;
/// Long enough for a server's machine to reboot.
constexpr std::chrono::minutes kRenewalTimeout{5};
constexpr std::size_t kCopyBytes = 64U << 10;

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
void name_file(const char* note, const char* path, const std::string& remark) {
    if (*path != '\0' && std::strcmp(path, "/dev/null") != 0) {
        const std::string directory = *path == '/' ? "" : std::string(setting(kDirectory)) + "/";
        dprintf(STDERR_FILENO, "%s%s%s%s\n", note, directory.c_str(), path, remark.c_str());
    }
}

std::string earlier_errors_remark(int error) {
    struct stat file{};
    const bool has_earlier = fstat(error, &file) == 0 && S_ISREG(file.st_mode) && file.st_size > 0;
    return has_earlier ? kEarlierErrorsBegin + std::to_string(file.st_size) + kEarlierErrorsEnd
                       : "";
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

/// It exists once the session has a client.
std::string session_mark() {
    return std::string(setting(kSession)) + ".taken";
}

/// The log gets the bytes first, so a client can continue there after those that it has received.
[[noreturn]] void copy_output(int source, int log, int session, int fifo) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    fcntl(session, F_SETFL, O_NONBLOCK);
    std::string buffer(kCopyBytes, '\0');
    bool is_connected = true;
    std::size_t room = kSessionCopyBytesMax;
    for (ssize_t size = 0; (size = read(source, buffer.data(), buffer.size())) > 0;) {
        const std::string_view bytes(buffer.data(), static_cast<std::size_t>(size));
        const std::string_view copy = is_connected ? bytes.substr(0, room) : bytes;
        write_to_stream(log, copy, -1);
        room -= is_connected ? copy.size() : 0;
        is_connected = is_connected && write_to_stream(session, bytes, fifo);
        if (!is_connected && room == 0) {
            // The client cannot get any more output, so the command gets a broken pipe.
            break;
        }
    }
    _exit(0);
}

}  // namespace

bool write_to_stream(int stream, std::string_view bytes, int fifo) {
    while (!bytes.empty()) {
        const ssize_t size = write(stream, bytes.data(), bytes.size());
        if (size >= 0) {
            bytes.remove_prefix(static_cast<std::size_t>(size));
            continue;
        }
        std::array<pollfd, 2> events{{{stream, POLLOUT, 0}, {fifo, 0, 0}}};
        if (errno != EAGAIN || poll(events.data(), events.size(), -1) < 0 ||
            events[1].revents != 0) {
            return false;
        }
    }
    return true;
}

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
    name_file("Standard output is in ", setting(kStdout), "");
    name_file(kErrorFileNote, setting(kStderr), earlier_errors_remark(error));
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
    if (has_setting(kOutlastsSession)) {
        start_copiers();
    }
}

void Session::start_copiers() {
    std::array<int, 2> lifetime{};
    require(pipe2(lifetime.data(), O_CLOEXEC) == 0, "open", "the session");
    for (const int log : {STDOUT_FILENO, STDERR_FILENO}) {
        int& stream = streams_.at(static_cast<std::size_t>(log));
        std::array<int, 2> ends{};
        require(pipe2(ends.data(), O_CLOEXEC) == 0, "open", "the session");
        // As a child of the launcher, a copier would count as a process of the command.
        const pid_t parent = fork();
        if (parent == 0) {
            const pid_t copier = fork();
            if (copier == 0) {
                close(ends[1]);
                copy_output(ends[0], log, stream, fifo_);
            }
            _exit(copier < 0 ? 1 : 0);
        }
        int status = 1;
        require(
            parent > 0 && waitpid(parent, &status, 0) == parent && status == 0,
            "open",
            "the session"
        );
        close(ends[0]);
        close(stream);
        stream = ends[1];
    }
    close(lifetime[1]);
    copiers_ = lifetime[0];
}

void Session::flush() const {
    char unused = 0;
    while (copiers_ >= 0 && read(copiers_, &unused, 1) < 0 && errno == EINTR) {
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

bool Session::is_abandoned() {
    pollfd end{.fd = fifo_, .events = 0, .revents = 0};
    const bool has_broken = exists() && poll(&end, 1, 0) == 1;
    if (!has_broken || !has_setting(kOutlastsSession)) {
        return has_broken;
    }
    // Only a change of the file's time counts, because the system's clock may jump.
    const auto now = std::chrono::steady_clock::now();
    struct stat mark{};
    stat(session_mark().c_str(), &mark);
    if (!renewed_ || mark.st_mtime != renewal_mark_) {
        renewed_ = now;
        renewal_mark_ = mark.st_mtime;
    }
    return now - *renewed_ > kRenewalTimeout;
}

int renew_session() {
    return utimensat(AT_FDCWD, session_mark().c_str(), nullptr, 0) == 0 ? 0 : kExitNotStarted;
}

int attach_session() {
    const std::string taken = session_mark();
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
