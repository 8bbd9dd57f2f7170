// Twenty thousand nodes (bench/fleet.h) and three durable servers, all on this machine:
//   fleet_bench --nodes 20000
// The nodes connect, idle, and run allocations. Then the leader is killed, a rack is power-cycled,
// and every agent is restarted. The exit code is 1 if an allocation is lost or a node is marked
// down.
// Options: --binary PATH --nodes N --allocations N (on each node) --idle SECONDS --failovers N
// --limit SECONDS (for each phase).

#include "bench/fleet.h"

#include "bench/cluster.h"
#include "bench/support.h"
#include "wire/value_json.h"

#include <fmt/format.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace nl::bench {
namespace {

constexpr int kServers = 3;
/// Nodes that start, or are restarted, at the same time.
constexpr std::int64_t kStartingMax = 256;
/// The number of equally sized racks.
constexpr std::int64_t kRacks = 20;
constexpr std::int64_t kJobs = 20;

struct Options {
    std::string binary = "build/release/bin/nomad-lite";
    std::int64_t nodes = 20'000;
    std::int64_t allocations = 2;
    std::int64_t idle_s = 12;
    std::int64_t failovers = 3;
    std::int64_t limit_s = 120;
};

Options parse(int argc, char** argv) {
    Options o;
    for (int i = 1; i < argc; ++i) {
        const std::string word = argv[i];
        const std::string value = i + 1 < argc ? argv[++i] : "";
        if (word == "--binary") {
            o.binary = value;
            continue;
        }
        std::int64_t* number = word == "--nodes"         ? &o.nodes
                               : word == "--allocations" ? &o.allocations
                               : word == "--idle"        ? &o.idle_s
                               : word == "--failovers"   ? &o.failovers
                               : word == "--limit"       ? &o.limit_s
                                                         : nullptr;
        if (number == nullptr) {
            give_up("unknown option " + word);
        }
        *number = std::atoll(value.c_str());
        if (*number < 1) {
            give_up(word + " must be a number of at least 1");
        }
    }
    return o;
}

double seconds_since(std::int64_t begin) {
    return static_cast<double>(monotonic_ns() - begin) / 1e9;
}

/// Each node needs a descriptor. The servers are already running, and must raise their own limit.
void raise_file_limit() {
    rlimit files{};
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
}

/// Half of the nodes use the servers' equivalent second port, because Linux is slow to find an
/// ephemeral port beyond about 14,000 connections to one destination.
Fleet::Options plan_fleet(const Options& o, const Servers& servers) {
    raise_file_limit();
    Fleet::Options plan{
        .nodes = static_cast<std::size_t>(o.nodes), .tasks_each = o.allocations, .servers = {{}, {}}
    };
    for (int i = 0; i < servers.count(); ++i) {
        plan.servers[0].push_back(fmt::format("127.0.0.1:{}", servers.rpc_port(i)));
        plan.servers[1].push_back(fmt::format("127.0.0.1:{}", servers.serf_port(i)));
    }
    return plan;
}

/// Returns the resident memory without file-backed pages, which fluctuate.
std::int64_t own_kb(pid_t pid) {
    const std::string status = file_text(fmt::format("/proc/{}/status", pid));
    const std::string key = "RssAnon:";
    const std::size_t at = status.find(key);
    return at == std::string::npos ? 0 : std::atoll(status.c_str() + at + key.size());
}

std::int64_t number_in(const Value& object, const char* key) {
    const auto* number = object.as_map()->at(key).as_int();
    return number == nullptr ? 0 : *number;
}

/// Makes a small durable write. Returns its log index, or 0 if it was rejected.
std::int64_t write_one(io::http::HttpClient& client) {
    const auto answer = client.send(
        {.method = "PUT",
         .target = "/v1/var/fleet",
         .body = fmt::format(R"({{"Items":{{"at":"{}"}}}})", monotonic_ns())}
    );
    if (!answer || answer->status != 200) {
        return 0;
    }
    const auto stored = wire::parse_json(answer->body);
    return stored ? number_in(*stored, "ModifyIndex") : 0;
}

class Run {
public:
    explicit Run(Options options)
        : o_(std::move(options)), servers_(o_.binary, kServers), fleet_(plan_fleet(o_, servers_)) {}

    /// Runs all phases. Returns false if one timed out or an allocation or node was lost.
    bool all() {
        const Limits limits = machine_limits(servers_.folder());
        fmt::print("fdatasync of 4 KiB p50 {:.0f} us\n", limits.fdatasync_p50_us);
        servers_.settle();
        for (int i = 0; i < kServers; ++i) {
            empty_kb_.push_back(own_kb(servers_.pid(i)));
        }
        return connect() && idle() && run_allocations() && failovers() && rack() &&
               rolling_restart() && nothing_is_lost();
    }

private:
    struct Allocations {
        std::int64_t running{0};
        /// Lost, unknown, failed or complete.
        std::int64_t gone{0};
    };
    struct Cost {
        std::int64_t ns{0};
        double servers_cpu{0};
        double nodes_cpu{0};
    };

    Cost spent() const { return {monotonic_ns(), servers_.cpu(), cpu_seconds(getpid())}; }
    void tell(const std::string& phase, const Cost& before, Value::Map figures, std::string what) {
        const Cost after = spent();
        const double took = static_cast<double>(after.ns - before.ns) / 1e9;
        const double servers = after.servers_cpu - before.servers_cpu;
        const double nodes = after.nodes_cpu - before.nodes_cpu;
        figures["nodes"] = o_.nodes;
        figures["seconds"] = took;
        figures["servers_cpu_s"] = servers;
        figures["nodes_cpu_s"] = nodes;
        what += fmt::format(
            " in {:.1f} s; {:.1f} CPU s on servers, {:.1f} on nodes", took, servers, nodes
        );
        report("fleet_" + phase, std::move(figures), what);
        std::fflush(stdout);
    }

    bool wait_for(const char* what, const std::function<bool()>& is_done, int pause = 2) const {
        const std::int64_t begin = monotonic_ns();
        while (!is_done()) {
            if (seconds_since(begin) > static_cast<double>(o_.limit_s)) {
                fmt::print("NOT FINISHED: {}; {} nodes are served\n", what, served());
                return false;
            }
            pause_ms(pause);
        }
        return true;
    }
    std::int64_t served() const { return fleet_.totals().served; }
    std::int64_t wanted() const { return o_.nodes * o_.allocations; }

    Allocations allocations(io::http::HttpClient& client) const {
        Allocations out;
        const Value jobs = request(client, "GET", "/v1/jobs");
        for (const Value& job : *jobs.as_list()) {
            const Value& summary = job.as_map()->at("JobSummary").as_map()->at("Summary");
            for (const auto& [name, group] : *summary.as_map()) {
                out.running += number_in(group, "Running");
                for (const char* key : {"Lost", "Unknown", "Failed", "Complete"}) {
                    out.gone += number_in(group, key);
                }
            }
        }
        return out;
    }

    /// Calls `first` for every node and then starts it, kStartingMax at a time.
    bool start_all(const std::function<void(std::size_t)>& first) {
        const std::int64_t before = fleet_.totals().arrivals;
        std::int64_t next = 0;
        return wait_for("the start of the nodes", [&] {
            while (next < o_.nodes && next - (fleet_.totals().arrivals - before) < kStartingMax) {
                first(static_cast<std::size_t>(next));
                fleet_.start(static_cast<std::size_t>(next++));
            }
            return fleet_.totals().arrivals - before >= o_.nodes && served() == o_.nodes;
        });
    }

    bool connect() {
        const Cost before = spent();
        if (!start_all([](std::size_t) {})) {
            return false;
        }
        tell("connect", before, {}, fmt::format("{} nodes registered", o_.nodes));
        return true;
    }

    bool idle() {
        const int leader = servers_.leader();
        const int follower = (leader + 1) % kServers;
        const Cost before = spent();
        const double leader_cpu = cpu_seconds(servers_.pid(leader));
        const double follower_cpu = cpu_seconds(servers_.pid(follower));
        pause_ms(static_cast<int>(o_.idle_s) * 1000);
        const auto nodes = static_cast<double>(o_.nodes);
        const auto us = [&](int server, double since) {
            return (cpu_seconds(servers_.pid(server)) - since) * 1e6 / seconds_since(before.ns) /
                   nodes;
        };
        const auto kb = [&](int server) {
            const std::int64_t empty = empty_kb_[static_cast<std::size_t>(server)];
            return static_cast<double>(own_kb(servers_.pid(server)) - empty) / nodes;
        };
        const double leader_us = us(leader, leader_cpu);
        const double follower_us = us(follower, follower_cpu);
        tell(
            "idle",
            before,
            {{"leader_kb", kb(leader)},
             {"leader_us_per_second", leader_us},
             {"follower_kb", kb(follower)},
             {"follower_us_per_second", follower_us}},
            fmt::format(
                "an idle node costs the leader {:.1f} KB and {:.1f} us per second, a follower "
                "{:.1f} "
                "KB and {:.1f} us, measured",
                kb(leader),
                leader_us,
                kb(follower),
                follower_us
            )
        );
        return true;
    }

    bool run_allocations() {
        const auto client = servers_.connect(servers_.leader());
        const Cost before = spent();
        const std::int64_t jobs = std::min(kJobs, wanted());
        for (std::int64_t i = 0; i < jobs; ++i) {
            request(
                *client,
                "PUT",
                "/v1/jobs",
                fmt::format(
                    R"({{"Job":{{"ID":"fleet-{0}","Datacenters":["*"],"TaskGroups":[{{"Name":"g",)"
                    R"("Count":{1},"Update":{{"MinHealthyTime":1000000}},"Tasks":[{{"Name":"t",)"
                    R"("Driver":"raw_exec","Config":{{"command":"/bin/true"}},)"
                    R"("Resources":{{"CPU":{2},"MemoryMB":{2}}}}}]}}]}}}})",
                    i,
                    wanted() / jobs + (i < wanted() % jobs ? 1 : 0),
                    Fleet::kTaskSize
                )
            );
        }
        const auto all_run = [&] { return allocations(*client).running >= wanted(); };
        if (!wait_for("the start of the allocations", all_run, 50)) {
            return false;
        }
        tell(
            "reports",
            before,
            {{"allocations", wanted()}},
            fmt::format("{} allocations placed and reported running", wanted())
        );
        return true;
    }

    bool failovers() {
        for (std::int64_t round = 0; round < o_.failovers; ++round) {
            servers_.settle();
            const int leader = servers_.leader();
            if (!failover(leader)) {
                return false;
            }
            servers_.end(leader);
            servers_.start(leader);
            const auto is_back = [&] {
                const auto answer = servers_.connect(leader)->send(
                    {.method = "GET", .target = "/v1/var/fleet?stale"}
                );
                return answer && answer->status == 200;
            };
            if (!wait_for("the return of the killed server", is_back, 50)) {
                return false;
            }
        }
        return true;
    }

    /// Kills the leader while one client keeps writing to a surviving server.
    bool failover(int leader) {
        const auto client = servers_.connect((leader + 1) % kServers);
        std::int64_t first_index = 0;
        if (!wait_for("a write", [&] { return (first_index = write_one(*client)) > 0; })) {
            return false;
        }
        const std::int64_t arrivals = fleet_.totals().arrivals;
        const std::int64_t ends = fleet_.totals().ends;
        const int elections = servers_.elections();
        Cost before = spent();
        before.servers_cpu -= cpu_seconds(servers_.pid(leader));
        before.ns = monotonic_ns();
        kill(servers_.pid(leader), SIGKILL);
        std::vector<double> gaps;
        std::int64_t last_ns = before.ns;
        std::int64_t last_index = first_index;
        const auto all_are_back = [&] {
            if (const std::int64_t index = write_one(*client); index > 0) {
                gaps.push_back(seconds_since(std::exchange(last_ns, monotonic_ns())));
                last_index = index;
            }
            return fleet_.totals().arrivals - arrivals >= o_.nodes && served() == o_.nodes &&
                   !gaps.empty();
        };
        if (!wait_for("the return of the nodes", all_are_back, 10)) {
            return false;
        }
        servers_.end(leader);
        const double later = gaps.size() > 1 ? *std::max_element(gaps.begin() + 1, gaps.end()) : 0;
        const std::int64_t entries =
            last_index - first_index - static_cast<std::int64_t>(gaps.size());
        const std::int64_t tries = fleet_.totals().ends - ends;
        const std::int64_t elected = servers_.elections() - elections;
        tell(
            "failover",
            before,
            {{"next_write_s", gaps.front()},
             {"longest_later_gap_s", later},
             {"other_log_entries", entries},
             {"tries", tries},
             {"elections", elected}},
            fmt::format(
                "leader killed: next write after {:.2f} s, later ones {:.2f} s apart at most, {} "
                "elected; after {} attempts and {} log entries, all nodes reconnected",
                gaps.front(),
                later,
                elected,
                tries,
                entries
            )
        );
        return true;
    }

    bool rack() {
        const auto size = static_cast<std::size_t>(std::max<std::int64_t>(1, o_.nodes / kRacks));
        for (std::size_t i = 0; i < size; ++i) {
            fleet_.switch_off(i);
        }
        servers_.settle();
        const Cost before = spent();
        for (std::size_t i = 0; i < size; ++i) {
            fleet_.start(i);
        }
        const auto is_back = [&] {
            return served() == o_.nodes && fleet_.totals().tasks == wanted();
        };
        if (!wait_for("the return of the rack", is_back)) {
            return false;
        }
        tell(
            "rack",
            before,
            {{"rack", static_cast<std::int64_t>(size)}},
            fmt::format("{} nodes powered on together, reconnected and started their tasks", size)
        );
        return true;
    }

    bool rolling_restart() {
        const Cost before = spent();
        if (!start_all([this](std::size_t node) { fleet_.stop(node); })) {
            return false;
        }
        tell(
            "restart", before, {}, fmt::format("all agents restarted, {} at a time,", kStartingMax)
        );
        return true;
    }

    bool nothing_is_lost() {
        const auto client = servers_.connect(servers_.leader());
        Allocations found;
        // The last reports may still be in flight.
        wait_for(
            "the last reports",
            [&] {
                found = allocations(*client);
                return found.gone > 0 || found.running == wanted();
            },
            50
        );
        const Value nodes = request(*client, "GET", "/v1/nodes?filter=Status%20!%3D%20%22ready%22");
        const auto down = static_cast<std::int64_t>(nodes.as_list()->size());
        const std::int64_t stopped = fleet_.totals().tasks_stopped;
        const std::int64_t leader_kb = resident_kb(servers_.pid(servers_.leader()));
        report(
            "fleet",
            {{"nodes", o_.nodes},
             {"running", found.running},
             {"allocations_lost", found.gone},
             {"tasks_stopped", stopped},
             {"nodes_down", down},
             {"leader_rss_kb", leader_kb},
             {"nodes_rss_kb", resident_kb(getpid())}},
            fmt::format(
                "at the end {} of {} allocations run, {} were lost, {} tasks stopped, {} nodes are "
                "down; the leader uses {} MB",
                found.running,
                wanted(),
                found.gone,
                stopped,
                down,
                leader_kb >> 10
            )
        );
        return found.running == wanted() && found.gone == 0 && stopped == 0 && down == 0;
    }

    const Options o_;
    Servers servers_;
    Fleet fleet_;
    /// Each server's memory before the first node joined.
    std::vector<std::int64_t> empty_kb_;
};

}  // namespace
}  // namespace nl::bench

int main(int argc, char** argv) {
    return nl::bench::Run(nl::bench::parse(argc, argv)).all() ? 0 : 1;
}
