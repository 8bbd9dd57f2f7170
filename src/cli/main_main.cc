// The binary's main(): the real environment, the agent's entry points, and the words that were
// typed.

#include "agent/agent_main.h"
#include "agent/dns/names_process.h"
#include "cli/program.h"
#include "drivers/builtin/static_server.h"
#include "drivers/files/copy_program.h"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <vector>
#include "agent/publishing/balancer_process.h"

// jemalloc's options. Most objects of a write are freed by another thread than the one that made
// them, where glibc's allocator takes a fifth of the servers' processor. An agent has some 50
// threads, most of them idle: few arenas and caches of small objects alone keep it small, and
// pages that were free for a second go back to the system.
extern "C" {
const char* malloc_conf = "narenas:2,tcache_max:4096,dirty_decay_ms:1000";
}

int main(int argc, char** argv) {
    // A script may close a standard stream. The next file or socket would take its number, and get
    // the output. Opened for the other direction, the stand-in fails with EBADF as a closed one does.
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        if (::fcntl(fd, F_GETFD) == -1 && ::open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) != fd) {
            break;
        }
    }
    if (argc == 3 && std::string(argv[1]) == nl::agent::kNamesProcess) {
        // Started by an agent, for itself.
        return nl::agent::run_names_process(argv[2]);
    }
    if (argc == 3 && std::string(argv[1]) == nl::agent::kBalancerProcess) {
        return nl::agent::run_balancer_process(argv[2]);
    }
    if (argc == 3 && std::string(argv[1]) == nl::drivers::kStaticProcess) {
        return nl::drivers::run_static_process(argv[2]);
    }
    if (argc > 2 && std::string(argv[1]) == nl::drivers::kCopyProcess) {
        return nl::drivers::run_copy_process({argv + 2, argv + argc});
    }
    nl::cli::Environment environment = nl::cli::system_environment();
    environment.revision = nl::agent::revision();
#ifndef __OPTIMIZE__
    environment.optimization_note =
        "This binary is not optimized. For production, build one with `./run --release`.";
#endif
    environment.run_agent = nl::agent::run_agent;
    environment.run_server = nl::agent::run_server;
    std::atomic<int> write_error{0};
    environment.out = [write = environment.out, &write_error](std::string_view text) {
        write(text);
        // A reader such as `head` may leave on purpose, and a script may close the output.
        if (std::ferror(stdout) != 0 && errno != EPIPE && errno != EBADF) {
            write_error = errno;
        }
        std::clearerr(stdout);
    };
    const int code = nl::cli::run(std::vector<std::string>(argv, argv + argc), environment);
    if (write_error != 0) {
        environment.err(std::string("Cannot write the output: ") + std::strerror(write_error) + "\n");
    }
    return code == 0 && write_error != 0 ? 1 : code;
}
