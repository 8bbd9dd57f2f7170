#include "bench/support.h"

#include "io/program_lookup.h"
#include "io/spawn.h"
#include "io/unique_fd.h"
#include "wire/value_json.h"

#include <dirent.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <set>
#include <sstream>
#include <thread>

namespace nl::bench {
namespace {

constexpr int kStartTries = 3000;
constexpr int kLimitRounds = 200;

std::set<std::string>& open_folders() {
    static std::set<std::string> folders;
    return folders;
}

/// Whether a process works in the folder; it is ended then.
bool end_if_inside(pid_t pid, const std::string& folder) {
    const std::string stat = file_text(fmt::format("/proc/{}/stat", pid));
    const std::size_t name_end = stat.rfind(')');
    if (pid == getpid() || name_end == std::string::npos || stat.substr(name_end + 2, 1) == "Z") {
        return false;
    }
    std::string cwd(4096, '\0');
    const ssize_t n = readlink(fmt::format("/proc/{}/cwd", pid).c_str(), cwd.data(), cwd.size());
    cwd.resize(n > 0 ? static_cast<std::size_t>(n) : 0);
    const bool inside =
        cwd.starts_with(folder) ||
        file_text(fmt::format("/proc/{}/cmdline", pid)).find(folder) != std::string::npos;
    return inside && kill(pid, SIGKILL) == 0;
}

/// Tasks and their supervisor outlive an agent, and the supervisor's two programs replace each
/// other: all go until none is left. Then what was mounted, then the folder.
void clean_up(const std::string& folder) {
    bool any = true;
    for (int round = 0; any && round < 500; ++round) {
        any = false;
        DIR* dir = opendir("/proc");
        while (const dirent* entry = dir == nullptr ? nullptr : readdir(dir)) {  // NOLINT
            const pid_t pid = std::atoi(entry->d_name);                          // NOLINT
            any = (pid > 0 && end_if_inside(pid, folder)) || any;
        }
        closedir(dir);
        pause_ms(any ? 5 : 0);
    }
    std::vector<std::string> points;
    std::istringstream mounts(file_text("/proc/self/mountinfo"));
    for (std::string line; std::getline(mounts, line);) {
        std::istringstream fields(line);
        std::string point;
        for (int i = 0; i < 5; ++i) {
            fields >> point;
        }
        if (point.starts_with(folder + "/")) {
            points.push_back(point);
        }
    }
    std::ranges::sort(points, std::greater<>{}, &std::string::size);
    for (const std::string& point : points) {
        umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
    }
    std::error_code error;
    std::filesystem::remove_all(folder, error);
    if (error) {
        std::fprintf(
            stderr, "bench: %s could not be removed: %s\n", folder.c_str(), error.message().c_str()
        );
    }
}

}  // namespace

std::string file_text(const std::string& path) {
    std::ifstream in(path);
    std::ostringstream out;
    out << in.rdbuf();
    return out.str();
}

void pause_ms(int ms) {
    std::this_thread::sleep_for(std::chrono::milliseconds(ms));
}

namespace {

/// For the life of this process, by the name that the end-to-end tests use too.
bool claim_ports(int first) {
    const std::string name = fmt::format("nomad-lite-ports-{}", first);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    name.copy(address.sun_path + 1, name.size());
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(fd, reinterpret_cast<sockaddr*>(&address), size) != 0) {
        close(fd);
        return false;
    }
    return true;
}

}  // namespace

int free_port() {
    // Below those that the kernel gives to connections, or the load's own would take one before its
    // server has started. A block is claimed first, or whoever runs beside this could find the same
    // port free.
    constexpr int kFirst = 10'000;
    constexpr int kCount = 10'000;
    constexpr int kBlock = 50;
    static int next = getpid() * kBlock;
    for (int tries = 0; tries < kCount; ++tries) {
        const int port = kFirst + next++ % kCount;
        if (port % kBlock == 0 && !claim_ports(port)) {
            next += kBlock - 1;
            continue;
        }
        const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        address.sin_port = htons(static_cast<std::uint16_t>(port));
        const int bound = bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address);
        close(fd);
        if (bound == 0) {
            return port;
        }
    }
    give_up("there is no free port");
}

std::int64_t monotonic_ns() {
    timespec t{};
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1'000'000'000 + t.tv_nsec;
}

void give_up(const std::string& why) {
    std::fprintf(stderr, "bench: %s\n", why.c_str());
    std::exit(1);
}

Agent::Agent(std::string binary) : binary_(std::move(binary)) {
    std::string pattern = "/var/tmp/nomad-lite-bench.XXXXXX";
    if (mkdtemp(pattern.data()) == nullptr) {
        give_up("cannot create a directory in /var/tmp");
    }
    folder_ = pattern;
    // A benchmark that gives up runs no destructors.
    if (open_folders().empty()) {
        std::atexit([] {
            for (const std::string& folder : open_folders()) {
                clean_up(folder);
            }
        });
    }
    open_folders().insert(folder_);
    std::ofstream config(folder_ + "/agent.hcl");
    config << "data_dir = \"" << folder_
           << "/data\"\nbind_addr = \"127.0.0.1\"\nlog_level = \"WARN\"\n"
           << "ports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\nserver {\n  enabled = true\n  "
              "bootstrap_expect = 1\n}\n"
           << "client {\n  enabled = true\n  options = {\n    \"fingerprint.denylist\" = "
              "\"env_aws,env_gce,env_azure,env_digitalocean\"\n  }\n}\n"
           << "plugin \"raw_exec\" {\n  config {\n    enabled = true\n  }\n}\n";
}

Agent::~Agent() {
    if (pid_ > 0) {
        kill(pid_, SIGTERM);
        for (int i = 0; i < 500 && waitpid(pid_, nullptr, WNOHANG) == 0; ++i) {
            pause_ms(10);
        }
    }
    clean_up(folder_);
    open_folders().erase(folder_);
}

void Agent::start() {
    std::remove((folder_ + "/data/addresses.json").c_str());
    started_ns_ = monotonic_ns();
    pid_ = start_program({binary_, "agent", "-config", folder_ + "/agent.hcl"}, folder_ + "/agent.log");
    for (int i = 0; i < kStartTries; ++i) {
        const auto parsed = wire::parse_json(file_text(folder_ + "/data/addresses.json"));
        if (parsed && parsed->as_map() != nullptr && parsed->as_map()->contains("http")) {
            address_ = *parsed->as_map()->at("http").as_string();
            break;
        }
        if (waitpid(pid_, nullptr, WNOHANG) == pid_) {
            pid_ = -1;
            give_up("the agent ended:\n" + file_text(folder_ + "/agent.log"));
        }
        pause_ms(1);
    }
    if (address_.empty()) {
        give_up("the agent does not listen");
    }
    auto client = connect();
    for (int i = 0; i < kStartTries; ++i) {
        const auto answer = client->send({.method = "GET", .target = "/v1/status/leader"});
        if (answer && answer->status == 200 && answer->body.size() > 2) {
            return;
        }
        pause_ms(1);
    }
    give_up("there is no leader");
}

std::unique_ptr<io::http::HttpClient> Agent::connect() const {
    auto client = io::http::HttpClient::open({.address = "http://" + address_});
    if (!client) {
        give_up(client.error().message);
    }
    return std::move(*client);
}

void Agent::settle() const {
    constexpr std::int64_t kStartNs = 8'000'000'000;
    constexpr double kQuiet = 0.02;
    for (int i = 0; i < 60; ++i) {
        const double before = cpu_seconds(pid_);
        pause_ms(500);
        if (monotonic_ns() - started_ns_ > kStartNs && cpu_seconds(pid_) - before < kQuiet) {
            return;
        }
    }
}

void Agent::wait_node() {
    auto client = connect();
    for (int i = 0; i < kStartTries; ++i) {
        const Value nodes = request(*client, "GET", "/v1/nodes");
        if (nodes.as_list() != nullptr && !nodes.as_list()->empty() &&
            nodes.as_list()->front().as_map()->at("Status") == Value("ready")) {
            return;
        }
        pause_ms(1);
    }
    give_up("the node is not ready");
}

Value request(
    io::http::HttpClient& client,
    const std::string& method,
    const std::string& target,
    const std::string& body
) {
    const auto answer = client.send({.method = method, .target = target, .body = body});
    if (!answer) {
        give_up(method + " " + target + ": " + answer.error().message);
    }
    if (answer->status != 200) {
        give_up(fmt::format("{} {}: {} {}", method, target, answer->status, answer->body));
    }
    const auto value = wire::parse_json(answer->body);
    return value ? *value : Value();
}

Memory memory_of(pid_t pid) {
    Memory out;
    std::istringstream in(file_text(fmt::format("/proc/{}/smaps_rollup", pid)));
    std::string line;
    while (std::getline(in, line)) {
        if (line.starts_with("Rss:")) {
            out.rss_kb = std::strtoll(line.c_str() + 4, nullptr, 10);
        } else if (line.starts_with("Pss:")) {
            out.pss_kb = std::strtoll(line.c_str() + 4, nullptr, 10);
        }
    }
    return out;
}

std::int64_t resident_kb(pid_t pid) {
    std::istringstream in(file_text(fmt::format("/proc/{}/statm", pid)));
    std::int64_t all = 0;
    std::int64_t resident = 0;
    in >> all >> resident;
    return resident * (sysconf(_SC_PAGESIZE) / 1024);
}

double cpu_seconds(pid_t pid) {
    const std::string stat = file_text(fmt::format("/proc/{}/stat", pid));
    const std::size_t end = stat.rfind(')');
    if (end == std::string::npos) {
        return 0;
    }
    std::istringstream in(stat.substr(end + 2));
    std::string skipped;
    for (int i = 0; i < 11; ++i) {
        in >> skipped;
    }
    long user = 0;
    long system = 0;
    in >> user >> system;
    return static_cast<double>(user + system) / static_cast<double>(sysconf(_SC_CLK_TCK));
}

std::int64_t waits_of(pid_t pid) {
    std::int64_t sum = 0;
    const std::string tasks = fmt::format("/proc/{}/task", pid);
    if (DIR* threads = opendir(tasks.c_str()); threads != nullptr) {
        while (const dirent* entry = readdir(threads)) {  // NOLINT(concurrency-mt-unsafe)
            const std::string status = file_text(fmt::format("{}/{}/status", tasks, entry->d_name));
            constexpr std::string_view kName = "\nvoluntary_ctxt_switches:";
            if (const std::size_t at = status.find(kName); at != std::string::npos) {
                sum += std::atoll(status.c_str() + at + kName.size());  // NOLINT
            }
        }
        closedir(threads);
    }
    return sum;
}

Limits machine_limits(const std::string& folder) {
    Limits out;
    const std::string path = folder + "/limits";
    const int fd = open(path.c_str(), O_CREAT | O_RDWR, 0600);
    const std::string block(4096, 'x');
    std::vector<double> times;
    for (int i = 0; fd >= 0 && i < kLimitRounds; ++i) {
        const std::int64_t start = monotonic_ns();
        if (write(fd, block.data(), block.size()) < 0 || fdatasync(fd) != 0) {
            break;
        }
        times.push_back(static_cast<double>(monotonic_ns() - start) / 1e3);
    }
    close(fd);
    unlink(path.c_str());
    out.fdatasync_p50_us = percentile(times, 0.5);
    const std::int64_t start = monotonic_ns();
    for (int i = 0; i < kLimitRounds; ++i) {
        const pid_t pid = start_program({"/bin/true"}, "/dev/null");
        waitpid(pid, nullptr, 0);
    }
    out.spawn_per_second = kLimitRounds / (static_cast<double>(monotonic_ns() - start) / 1e9);
    return out;
}

double percentile(std::vector<double> values, double p) {
    if (values.empty()) {
        return 0;
    }
    std::sort(values.begin(), values.end());
    const auto at = static_cast<std::size_t>(p * static_cast<double>(values.size() - 1) + 0.5);
    return values[std::min(at, values.size() - 1)];
}

void report(const std::string& name, Value::Map figures, const std::string& line) {
    figures["bench"] = name;
    std::printf(
        "%s\n%s: %s\n",
        wire::write_json(Value(std::move(figures))).c_str(),
        name.c_str(),
        line.c_str()
    );
    std::fflush(stdout);
}

pid_t start_program(const std::vector<std::string>& arguments, const std::string& log) {
    const io::UniqueFd file(::open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644));
    if (!file) {
        give_up("cannot write " + log);
    }
    const std::string& name = arguments.front();
    const auto child = io::spawn_process(
        name.contains('/') ? name : io::find_program(name),
        arguments,
        {.output = file.get(), .errors = file.get()}
    );
    if (!child) {
        give_up(fmt::format("cannot start {}: error {}", name, child.error()));
    }
    return *child;
}

}  // namespace nl::bench
