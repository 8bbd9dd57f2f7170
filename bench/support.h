#pragma once
// What benchmarks share: an agent as a child process, the limits of the machine, and how results
// are printed (one JSON line for programs, one line for people).

#include "base/error.h"
#include "base/value.h"
#include "io/http/client.h"

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace nl::bench {

/// The content of a file; empty if it cannot be read.
std::string file_text(const std::string& path);
void pause_ms(int ms);
/// For servers that have to know each other's ports before they start.
int free_port();

/// Nanoseconds of the monotonic clock, which all processes of a machine share.
std::int64_t monotonic_ns();

/// `nomad-lite agent` with a data directory of its own under a temporary folder, server and client
/// in one, on free ports.
class Agent {
public:
    explicit Agent(std::string binary);
    Agent(const Agent&) = delete;
    Agent& operator=(const Agent&) = delete;
    /// SIGTERM, then SIGKILL; removes the folder.
    ~Agent();

    /// Starts the process and returns when its HTTP listener answers that a leader is known. Exits
    /// the benchmark on failure.
    void start();
    pid_t pid() const { return pid_; }
    const std::string& address() const { return address_; }
    const std::string& folder() const { return folder_; }
    std::unique_ptr<io::http::HttpClient> connect() const;
    /// Waits until a node is ready.
    void wait_node();
    /// Waits until what follows a start is done (a first start makes an RSA key, which takes 0.3 s
    /// of a core) and the agent is quiet: for figures of an idle one.
    void settle() const;

private:
    std::string binary_;
    std::string folder_;
    std::string address_;
    pid_t pid_{-1};
    std::int64_t started_ns_{0};
};

Value request(
    io::http::HttpClient& client,
    const std::string& method,
    const std::string& target,
    const std::string& body = {}
);
/// Ends the benchmark with a message when a step of it cannot be done.
[[noreturn]] void give_up(const std::string& why);

struct Memory {
    std::int64_t rss_kb{0};
    std::int64_t pss_kb{0};
};
/// Walks all pages of the process and holds it up meanwhile: some 50 ms a gigabyte.
Memory memory_of(pid_t pid);
/// The resident part only, which the kernel has counted already.
std::int64_t resident_kb(pid_t pid);
/// User and system time of a process, in seconds.
double cpu_seconds(pid_t pid);
/// How often a thread of the process has begun to wait for something.
std::int64_t waits_of(pid_t pid);

struct Limits {
    double fdatasync_p50_us{0};
    double spawn_per_second{0};
};
/// What this machine can do at all: synced writes of 4 KiB, and spawn and wait of /bin/true from
/// one thread.
Limits machine_limits(const std::string& folder);

double percentile(std::vector<double> values, double p);
/// Prints `{"bench":name,...}` and the readable line.
void report(const std::string& name, Value::Map figures, const std::string& line);

/// Starts a program, given by its path or name, and appends its output to `log`. Exits on failure.
pid_t start_program(const std::vector<std::string>& arguments, const std::string& log);

}  // namespace nl::bench
