// Between the supervisor and a container that an OCI runtime makes: one small process a task, the
// supervisor's child. It has the runtime create and start the container, which inherits its output,
// hands signals on, waits for the container's first process and ends as that did: same exit code,
// same signal. The container is a child of this process because it is a child subreaper; the
// runtime itself is gone once the task runs. Statically linked, no exceptions, one thread.
//
// nomad-lite-shim BUNDLE RUNTIME ROOT ID OOM_FILE [--no-pivot]; `nomad-lite-shim pause` only waits
// for a signal, `nomad-lite-shim log FOLDER` writes a task's output (log_writer.h). In BUNDLE it
// writes `status` once ("started <pid>" or "error <why>") and `oom` if the kernel ended the task
// for its memory. OOM_FILE is the control group's memory.events or memory.oom_control. With
// NL_STOP_ON_OOM in its environment, it kills the container once that file counts a kill.

#include "drivers/programs/item_streams.h"
#include "drivers/programs/launcher.h"
#include "drivers/programs/log_writer.h"
#include "drivers/programs/stop_recorder.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

/// What the shim ends with when the container never ran; the driver reads `status` and tells
/// nobody.
constexpr int kNotStartedExit = 125;
constexpr std::size_t kMaxLogBytes = 16384;
constexpr std::size_t kMaxMessageBytes = 2048;
/// Polling works on both cgroup versions, whose notifications differ.
constexpr timespec kOomPollInterval{1, 0};

const char* bundle;

void path_in_bundle(char (&out)[4096], const char* name) {
    std::snprintf(out, sizeof out, "%s/%s", bundle, name);
}

/// All at once: whoever waits for the file must not see half of it.
void write_file(const char* name, const char* text) {
    char path[4096];
    char temporary[4096];
    path_in_bundle(path, name);
    std::snprintf(temporary, sizeof temporary, "%s/.%s", bundle, name);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return;
    }
    const ssize_t ignored = write(fd, text, std::strlen(text));
    static_cast<void>(ignored);
    close(fd);
    rename(temporary, path);
}

std::size_t read_file(const char* path, char* out, std::size_t size) {
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        out[0] = 0;
        return 0;
    }
    std::size_t used = 0;
    while (used + 1 < size) {
        const ssize_t n = read(fd, out + used, size - 1 - used);
        if (n <= 0) {
            break;
        }
        used += static_cast<std::size_t>(n);
    }
    close(fd);
    out[used] = 0;
    return used;
}

/// The message of the last line of the runtime's JSON log that has one.
void runtime_message(char (&out)[kMaxMessageBytes]) {
    static char log[kMaxLogBytes];
    char path[4096];
    path_in_bundle(path, "runtime.log");
    read_file(path, log, sizeof log);
    const char* found = nullptr;
    for (const char* at = log; (at = std::strstr(at, "\"msg\"")) != nullptr;) {
        at += std::strlen("\"msg\"");
        at += std::strspn(at, ": \t\r\n");
        found = *at == '"' ? at + 1 : found;
    }
    std::size_t n = 0;
    for (const char* c = found; c != nullptr && *c != 0 && *c != '"' && n + 1 < sizeof out; ++c) {
        if (*c == '\\' && c[1] != 0) {
            ++c;
            out[n++] = *c == 'n' ? ' ' : *c;
            continue;
        }
        out[n++] = *c;
    }
    out[n] = 0;
}

/// Runs the runtime and waits for it; what else ends meanwhile is left for later. Its exit status.
int run(char* const* argv) {
    const pid_t pid = fork();
    if (pid == 0) {
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        execv(argv[0], argv);
        _exit(127);
    }
    if (pid < 0) {
        return -1;
    }
    int status = 0;
    while (waitpid(pid, &status, 0) < 0) {
        if (errno != EINTR) {
            return -1;
        }
    }
    return status;
}

/// "oom_kill N" of the control group's events.
long oom_kills(const char* path) {
    char text[1024];
    if (read_file(path, text, sizeof text) == 0) {
        return 0;
    }
    const char* at = std::strstr(text, "oom_kill ");
    return at == nullptr ? 0 : std::strtol(at + 9, nullptr, 10);
}

[[noreturn]] void not_started(const char* runtime) {
    char message[kMaxMessageBytes];
    char text[kMaxMessageBytes + 16];
    runtime_message(message);
    if (message[0] == 0) {
        std::snprintf(message, sizeof message, "%s could not create the container", runtime);
    }
    std::snprintf(text, sizeof text, "error %s", message);
    write_file("status", text);
    _exit(kNotStartedExit);
}

[[noreturn]] void end_as(int status) {
    if (WIFSIGNALED(status)) {
        const rlimit none{0, 0};
        setrlimit(RLIMIT_CORE, &none);
        signal(WTERMSIG(status), SIG_DFL);
        sigset_t one;
        sigemptyset(&one);
        sigaddset(&one, WTERMSIG(status));
        kill(getpid(), WTERMSIG(status));
        sigprocmask(SIG_UNBLOCK, &one, nullptr);
        _exit(128 + WTERMSIG(status));
    }
    _exit(WEXITSTATUS(status));
}

}  // namespace

/// A container's only process that holds its network namespace and does nothing else.
[[noreturn]] static void wait_for_end() {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);
    while (true) {
        siginfo_t info;
        const int number = sigwaitinfo(&all, &info);
        while (waitpid(-1, nullptr, WNOHANG) > 0) {
        }
        if (number == SIGTERM || number == SIGINT || number == SIGQUIT) {
            _exit(0);
        }
    }
}

/// Unlike stat, statfs is never answered from the kernel's cache. Root may lack the permission.
static bool file_server_responds(const char* point) {
    struct statfs answer{};
    return statfs(point, &answer) == 0 ||
           (errno != ESTALE && errno != ENOTCONN && errno != EIO && errno != EHOSTDOWN &&
            errno != ETIMEDOUT && errno != ECONNABORTED);
}

int main(int argc, char** argv) {
    if (argc == 3 && std::strcmp(argv[1], "probe") == 0) {
        return file_server_responds(argv[2]) ? 0 : 1;
    }
    if (argc == 2 && std::strcmp(argv[1], "pause") == 0) {
        wait_for_end();
    }
    if (argc == 3 && std::strcmp(argv[1], "log") == 0) {
        return write_logs(argv[2]);
    }
    if (argc == 4 && std::strcmp(argv[1], "stops") == 0) {
        return record_stop_signals(argv[2], argv[3]);
    }
    if (argc > 2 && std::strcmp(argv[1], "launch") == 0) {
        end_as(nl::launcher::launch(argv + 2, oom_kills));
    }
    if (argc > 2 && std::strcmp(argv[1], "enter") == 0) {
        nl::launcher::enter(argv + 2);
    }
    if (argc == 2 && std::strcmp(argv[1], "attach") == 0) {
        return nl::launcher::attach_session();
    }
    if (argc == 2 && std::strcmp(argv[1], "renew") == 0) {
        return nl::launcher::renew_session();
    }
    if (argc != 6 && argc != 7) {
        return 2;
    }
    bundle = argv[1];
    char* runtime = argv[2];
    char* root = argv[3];
    char* id = argv[4];
    const char* oom_file = argv[5];
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_NAME, "nomad-lite-shim");
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);

    char log[4096];
    char pid_file[4096];
    path_in_bundle(log, "runtime.log");
    path_in_bundle(pid_file, "pid");
    char log_word[] = "--log";
    char format_word[] = "--log-format";
    char json_word[] = "json";
    char root_word[] = "--root";
    char run_word[] = "run";
    char detach_word[] = "--detach";
    char bundle_word[] = "--bundle";
    char pid_word[] = "--pid-file";
    char* const create[] = {
        runtime,
        log_word,
        log,
        format_word,
        json_word,
        root_word,
        root,
        run_word,
        detach_word,
        bundle_word,
        argv[1],
        pid_word,
        pid_file,
        argc == 7 ? argv[6] : id,
        argc == 7 ? id : nullptr,
        nullptr
    };
    // Its complaints go to its log; the task's standard error stays the task's.
    if (run(create) != 0) {
        not_started(runtime);
    }
    char text[32];
    read_file(pid_file, text, sizeof text);
    const auto first = static_cast<pid_t>(std::strtol(text, nullptr, 10));
    if (first <= 0) {
        not_started(runtime);
    }
    char words[64];
    std::snprintf(words, sizeof words, "started %d", first);
    write_file("status", words);
    // Nothing is written from here on; an open end would keep the task's FIFO from ending.
    const int null_fd = open("/dev/null", O_RDWR);
    for (int fd = 0; fd < 3; ++fd) {
        dup2(null_fd, fd);
    }
    close(null_fd);
    int first_status = 0;
    bool ended = false;
    const bool stops_on_oom = std::getenv("NL_STOP_ON_OOM") != nullptr;
    while (true) {
        int status = 0;
        pid_t pid = 0;
        while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
            if (pid == first) {
                first_status = status;
                ended = true;
            }
        }
        if (ended) {
            break;
        }
        siginfo_t info;
        const int number = sigtimedwait(&all, &info, stops_on_oom ? &kOomPollInterval : nullptr);
        if (number > 0 && number != SIGCHLD) {
            kill(first, number);
        }
        if (stops_on_oom && oom_kills(oom_file) > 0) {
            kill(first, SIGKILL);
        }
    }
    if (oom_kills(oom_file) > 0) {
        write_file("oom", "1");
    }
    end_as(first_status);
}
