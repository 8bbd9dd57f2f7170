// What consensus costs a user, on servers that are processes of their own with durable logs.
// usage: consensus_bench WHAT [--binary PATH] [--servers N] [--clients N] [--seconds N]
//                             [--rounds N]
// Every write creates a new object, and every write measurement starts a new cluster. Without
// --seconds, it runs until all servers have written a snapshot.
//   writes    durable writes per second (PUT /v1/namespace), sent --to all|leader|followers
//   w1        the same with 1, 16, 64 and 256 clients, on 3 and on 5 servers
//   beside    the same, alternating with etcd (and --nomad PATH): medians, their ratios, and the
//             cost of forwarding
//   register  jobs registered per second with 1, 16 and 64 clients, and placed on simulated nodes
//   compare   writes, then registrations, alternating with each --other PATH (another build)
//   failover  the leader is killed --rounds times: the time to the next accepted write, and
//             whether everything acknowledged is still there
//   quiet     elections that should not have been, while writes and threads that spin saturate
//             all cores
//   b7        failover over 50 kills, then quiet for 10 minutes

#include "bench/cluster.h"
#include "bench/etcd.h"
#include "bench/support.h"
#include "bench/write_load.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <set>
#include <thread>

namespace nl::bench {
namespace {

/// The time limit for a measurement that waits for a snapshot.
constexpr int kSnapshotSecondsMax = 600;
constexpr int kSnapshotPollMs = 500;
constexpr int kSimulatedNodes = 100;

struct Options {
    std::string what;
    std::string binary = "build/release/bin/nomad-lite";
    std::string to = "all";
    /// HashiCorp's program; "" measures without it.
    std::string nomad;
    std::vector<std::string> others;
    int servers = 3;
    /// 0: what the measurement takes by itself.
    int clients = 0;
    int seconds = 0;
    int rounds = 0;
    int clients_or(int otherwise) const { return clients > 0 ? clients : otherwise; }
    std::vector<int> client_counts_or(const std::vector<int>& otherwise) const {
        return clients > 0 ? std::vector<int>{clients} : otherwise;
    }
    int seconds_or(int otherwise) const { return seconds > 0 ? seconds : otherwise; }
    int rounds_or(int otherwise) const { return rounds > 0 ? rounds : otherwise; }
};

Options parse(int argc, char** argv) {
    Options out;
    for (int i = 1; i < argc; ++i) {
        const std::string word = argv[i];
        const auto next = [&] { return std::string(i + 1 < argc ? argv[++i] : ""); };
        const auto number = [&] { return std::atoi(next().c_str()); };  // NOLINT
        if (word == "--binary") {
            out.binary = next();
        } else if (word == "--to") {
            out.to = next();
        } else if (word == "--nomad") {
            out.nomad = next();
        } else if (word == "--other") {
            out.others.push_back(next());
        } else if (word == "--servers") {
            out.servers = number();
        } else if (word == "--clients") {
            out.clients = number();
        } else if (word == "--seconds") {
            out.seconds = number();
        } else if (word == "--rounds") {
            out.rounds = number();
        } else if (!word.starts_with("-")) {
            out.what = word;
        } else {
            give_up("unknown option " + word);
        }
    }
    if (out.servers < 1 || out.clients < 0 || out.seconds < 0 || out.rounds < 0) {
        give_up("--servers, --clients, --seconds and --rounds must be at least 1");
    }
    if (out.to != "all" && out.to != "leader" && out.to != "followers") {
        give_up("--to must be all, leader or followers");
    }
    return out;
}

void print_limits(const std::string& folder) {
    const Limits limits = machine_limits(folder);
    report(
        "limits",
        {{"fdatasync_p50_us", limits.fdatasync_p50_us},
         {"spawn_per_second", limits.spawn_per_second}},
        fmt::format(
            "fdatasync of 4 KiB p50 {:.0f} us, spawn and wait {:.0f}/s",
            limits.fdatasync_p50_us,
            limits.spawn_per_second
        )
    );
}

std::string small_write(const std::string& name, std::int64_t value) {
    return fmt::format("{{\"Name\":\"{}\",\"Description\":\"{}\"}}", name, value);
}

struct Rate {
    double per_second{0};
    double p50_ms{0};
    double p99_ms{0};
    /// Of the servers together, and of the load.
    double cores{0};
    double load_cores{0};
    /// Threads of the servers that began to wait, for each write: hand-overs between threads, and
    /// waits for the disk and the network.
    double waits{0};
    std::int64_t refused{0};
    double seconds{0};
    /// Whether every server wrote a snapshot during the measurement.
    bool snapshot{false};
    /// Allocations placed per second during the measurement.
    double placed_per_second{0};
};

std::string describe_length(const Rate& rate) {
    return fmt::format("{:.0f} s {} a snapshot", rate.seconds, rate.snapshot ? "with" : "without");
}

/// Measures a new cluster for `seconds`, or until it has a snapshot if `seconds` is 0.
template <class Cluster>
Rate measure(Cluster& cluster, WriteLoad load, int seconds) {
    const double cpu_before = cluster.cpu();
    const double own_before = cpu_seconds(getpid());
    const std::int64_t waits_before = cluster.waits();
    const std::int64_t start = monotonic_ns();
    load.until_ns = start + (seconds > 0 ? seconds : kSnapshotSecondsMax) * 1'000'000'000LL;
    std::atomic<bool> stop{false};
    load.stop = &stop;
    // Polling from the load's thread would add to the measured latencies.
    std::thread watcher([&] {
        while (seconds == 0 && !stop && monotonic_ns() < load.until_ns) {
            pause_ms(kSnapshotPollMs);
            stop = cluster.has_snapshot();
        }
    });
    const WritesDone done = write_until(load);
    const double took = static_cast<double>(monotonic_ns() - start) / 1e9;
    watcher.join();
    if (!done.first_refusal.empty()) {
        std::fprintf(stderr, "first rejected write: %s\n", done.first_refusal.c_str());
    }
    return {
        .per_second = static_cast<double>(done.ms.size()) / took,
        .p50_ms = percentile(done.ms, 0.5),
        .p99_ms = percentile(done.ms, 0.99),
        .cores = (cluster.cpu() - cpu_before) / took,
        .load_cores = (cpu_seconds(getpid()) - own_before) / took,
        .waits = static_cast<double>(cluster.waits() - waits_before) /
                 static_cast<double>(std::max<std::size_t>(done.ms.size(), 1)),
        .refused = done.refused + done.broken,
        .seconds = took,
        .snapshot = cluster.has_snapshot()
    };
}

std::vector<std::string> addresses_of(Servers& servers, const std::string& which) {
    const int leader = servers.leader();
    std::vector<std::string> out;
    for (int i = 0; i < servers.count(); ++i) {
        if (which == "all" || (which == "leader") == (i == leader)) {
            out.push_back(servers.http(i));
        }
    }
    return out;
}

void writes(const Options& o) {
    Servers servers(o.binary, o.servers);
    print_limits(servers.folder());
    servers.settle();
    const int leader = servers.leader();
    const Rate rate = measure(
        servers, {.addresses = addresses_of(servers, o.to), .clients = o.clients}, o.seconds
    );
    report(
        "writes",
        {{"servers", o.servers},
         {"to", o.to},
         {"clients", o.clients},
         {"seconds", rate.seconds},
         {"snapshot", rate.snapshot},
         {"refused", rate.refused},
         {"per_second", rate.per_second},
         {"p50_ms", rate.p50_ms},
         {"p99_ms", rate.p99_ms},
         {"servers_cores", rate.cores},
         {"load_cores", rate.load_cores},
         {"leader_rss_kb", servers.rss_kb(leader)}},
        fmt::format(
            "{:.0f} durable writes/s with {} clients on {} servers, sent to {}; p50 {:.2f} ms, "
            "p99 {:.2f} ms, {} rejected; {:.2f} cores for servers and {:.2f} for the load; {}",
            rate.per_second,
            o.clients,
            o.servers,
            o.to,
            rate.p50_ms,
            rate.p99_ms,
            rate.refused,
            rate.cores,
            rate.load_cores,
            describe_length(rate)
        )
    );
}

Rate median(std::vector<Rate> rounds) {
    const auto of = [&](auto member) {
        std::vector<double> values;
        for (const Rate& round : rounds) {
            values.push_back(round.*member);
        }
        return percentile(std::move(values), 0.5);
    };
    Rate out{
        .per_second = of(&Rate::per_second),
        .p50_ms = of(&Rate::p50_ms),
        .p99_ms = of(&Rate::p99_ms),
        .cores = of(&Rate::cores),
        .load_cores = of(&Rate::load_cores),
        .waits = of(&Rate::waits),
        .seconds = of(&Rate::seconds),
        .snapshot = std::ranges::all_of(rounds, &Rate::snapshot),
        .placed_per_second = of(&Rate::placed_per_second)
    };
    for (const Rate& round : rounds) {
        out.refused += round.refused;
    }
    return out;
}

void report_rate(const std::string& who, int clients, const Rate& rate) {
    report(
        "beside",
        {{"who", who},
         {"clients", clients},
         {"per_second", rate.per_second},
         {"p50_ms", rate.p50_ms},
         {"p99_ms", rate.p99_ms},
         {"cpu_ms_a_write", rate.cores * 1e3 / rate.per_second},
         {"waits_a_write", rate.waits},
         {"placed_per_second", rate.placed_per_second},
         {"seconds", rate.seconds},
         {"snapshot", rate.snapshot},
         {"refused", rate.refused}},
        fmt::format(
            "{}, {} clients: {:.0f}/s, p50 {:.2f} ms, p99 {:.2f} ms, {:.3f} ms of CPU and "
            "{:.1f} waits per write, {} rejected{}; {}",
            who,
            clients,
            rate.per_second,
            rate.p50_ms,
            rate.p99_ms,
            rate.cores * 1e3 / rate.per_second,
            rate.waits,
            rate.refused,
            rate.placed_per_second > 0 ? fmt::format(", {:.0f} placed/s", rate.placed_per_second)
                                       : "",
            describe_length(rate)
        )
    );
}

/// Returns the median of each target. The targets alternate, so that a slow period of the machine
/// affects all of them.
std::vector<Rate> measure_in_turn(int rounds, const std::vector<std::function<Rate()>>& targets) {
    std::vector<std::vector<Rate>> found(targets.size());
    for (int round = 0; round < rounds; ++round) {
        for (std::size_t i = 0; i < targets.size(); ++i) {
            found[i].push_back(targets[i]());
        }
    }
    std::vector<Rate> out;
    for (std::vector<Rate>& one : found) {
        out.push_back(median(std::move(one)));
    }
    return out;
}

/// Returns a measurement that starts its own cluster, so that no round inherits another's objects.
std::function<Rate()> target(
    const Options& o,
    const std::string& binary,
    const std::string& to,
    int clients,
    decltype(WriteLoad::protocol) protocol
) {
    return [=] {
        Servers servers(binary, o.servers);
        // Simulated nodes cannot join Nomad, so neither side has nodes in a comparison with it.
        const bool has_nodes = protocol == job_registrations && o.nomad.empty();
        if (has_nodes) {
            servers.add_nodes(kSimulatedNodes);
        }
        servers.settle();
        Rate rate = measure(
            servers,
            {.addresses = addresses_of(servers, to), .clients = clients, .protocol = protocol},
            o.seconds
        );
        if (has_nodes) {
            rate.placed_per_second = static_cast<double>(servers.allocations()) / rate.seconds;
        }
        return rate;
    };
}

void compare_writes(const Options& o, int clients) {
    std::vector<std::function<Rate()>> targets{[&] {
        const EtcdServers etcd(o.servers);
        return measure(
            etcd,
            {.addresses = etcd.addresses(), .clients = clients, .protocol = etcd_puts},
            o.seconds
        );
    }};
    for (const char* to : {"all", "leader", "followers"}) {
        targets.push_back(target(o, o.binary, to, clients, namespace_writes));
    }
    if (!o.nomad.empty()) {
        targets.push_back(target(o, o.nomad, "all", clients, namespace_writes));
    }
    const std::vector<Rate> rates = measure_in_turn(o.rounds_or(1), targets);
    const Rate& theirs = rates[0];
    const Rate& ours = rates[1];
    const Rate& direct = rates[2];
    const Rate& forwarded = rates[3];
    report_rate("etcd, all servers", clients, theirs);
    report_rate("nomad-lite, all servers", clients, ours);
    report_rate("nomad-lite, the leader alone", clients, direct);
    report_rate("nomad-lite, followers alone", clients, forwarded);
    if (!o.nomad.empty()) {
        report_rate("Nomad, all servers", clients, rates[4]);
    }
    const double cost =
        (forwarded.cores / forwarded.per_second) / (direct.cores / direct.per_second);
    report(
        "ratio",
        {{"clients", clients},
         {"writes_to_etcd", ours.per_second / theirs.per_second},
         {"p99_to_etcd", ours.p99_ms / theirs.p99_ms},
         {"forwarded_to_direct_cpu", cost}},
        fmt::format(
            "{} clients: {:.2f} times the writes of etcd, {:.2f} times its p99; a forwarded write "
            "takes {:.2f} times the CPU of a direct one",
            clients,
            ours.per_second / theirs.per_second,
            ours.p99_ms / theirs.p99_ms,
            cost
        )
    );
}

void beside(const Options& o) {
    if (!EtcdServers::is_installed()) {
        give_up("etcd is not installed (Debian's package etcd-server)");
    }
    print_limits(Servers(o.binary, 1).folder());
    for (const int clients : o.client_counts_or({1, 16, 64, 256})) {
        compare_writes(o, clients);
    }
}

void registrations(const Options& o) {
    print_limits(Servers(o.binary, 1).folder());
    for (const int clients : o.client_counts_or({1, 16, 64})) {
        std::vector targets{target(o, o.binary, "all", clients, job_registrations)};
        if (!o.nomad.empty()) {
            targets.push_back(target(o, o.nomad, "all", clients, job_registrations));
        }
        const std::vector<Rate> rates = measure_in_turn(o.rounds_or(1), targets);
        report_rate("nomad-lite, jobs registered", clients, rates[0]);
        if (!o.nomad.empty()) {
            report_rate("Nomad, jobs registered", clients, rates[1]);
            const double ratio = rates[0].per_second / rates[1].per_second;
            report(
                "ratio",
                {{"clients", clients}, {"jobs_to_nomad", ratio}},
                fmt::format("{} clients: {:.1f} times the registrations of Nomad", clients, ratio)
            );
        }
    }
}

// Several rounds are needed, because two runs of one build differ by more than most changes save.
void compare(Options o) {
    o.others.insert(o.others.begin(), o.binary);
    const int clients = o.clients_or(64);
    for (const auto protocol : {namespace_writes, job_registrations}) {
        std::vector<std::function<Rate()>> targets;
        for (const std::string& binary : o.others) {
            targets.push_back(target(o, binary, o.to, clients, protocol));
        }
        const std::vector<Rate> rates = measure_in_turn(o.rounds_or(3), targets);
        const char* what = protocol == namespace_writes ? "writes" : "jobs registered";
        for (std::size_t i = 0; i < rates.size(); ++i) {
            report_rate(fmt::format("{}, {}", o.others[i], what), clients, rates[i]);
        }
    }
}

// Kills the leader; milliseconds until one of the others has accepted a write.
double kill_leader(Servers& servers, int leader, std::set<std::string>& acknowledged, int round) {
    std::vector<std::unique_ptr<io::http::HttpClient>> links;
    for (int i = 0; i < servers.count(); ++i) {
        if (i != leader) {
            links.push_back(servers.connect(i));
        }
    }
    std::atomic<std::int64_t> accepted{0};
    const std::int64_t start = monotonic_ns();
    servers.end(leader);
    std::vector<std::thread> threads;
    std::mutex mutex;
    for (std::size_t l = 0; l < links.size(); ++l) {
        threads.emplace_back([&, l] {
            const std::string name = fmt::format("failover-{}-{}", round, l);
            while (accepted == 0 && monotonic_ns() - start < 60'000'000'000LL) {
                const auto answer = links[l]->send(
                    {.method = "PUT", .target = "/v1/namespace", .body = small_write(name, 1)}
                );
                if (answer && answer->status == 200) {
                    std::int64_t none = 0;
                    accepted.compare_exchange_strong(none, monotonic_ns());
                    const std::lock_guard lock(mutex);
                    acknowledged.insert(name);
                }
            }
        });
    }
    for (std::thread& t : threads) {
        t.join();
    }
    if (accepted == 0) {
        give_up("no write was accepted for a minute");
    }
    return static_cast<double>(accepted - start) / 1e6;
}

void failover(const Options& o) {
    Servers servers(o.binary, o.servers);
    print_limits(servers.folder());
    std::set<std::string> acknowledged;
    std::vector<double> ms;
    for (int round = 0; round < o.rounds; ++round) {
        const int leader = servers.leader();
        auto client = servers.connect(leader);
        const std::string name = fmt::format("before-{}", round);
        const auto answer = client->send(
            {.method = "PUT", .target = "/v1/namespace", .body = small_write(name, round)}
        );
        if (answer && answer->status == 200) {
            acknowledged.insert(name);
        }
        ms.push_back(kill_leader(servers, leader, acknowledged, round));
        servers.start(leader);
        // It has caught up when it shows what was written while it was away.
        auto back = servers.connect(leader);
        for (int n = 0; n < 20'000; ++n) {
            const auto seen =
                back->send({.method = "GET", .target = "/v1/namespaces?stale&prefix=failover-"});
            if (seen && seen->body.find(fmt::format("failover-{}-", round)) != std::string::npos) {
                break;
            }
            pause_ms(2);
        }
    }
    auto client = servers.connect(servers.leader());
    const auto all = client->send({.method = "GET", .target = "/v1/namespaces"});
    int lost = 0;
    for (const std::string& name : acknowledged) {
        lost += !all || all->body.find("\"" + name + "\"") == std::string::npos ? 1 : 0;
    }
    report(
        "failover",
        {{"servers", o.servers},
         {"kills", o.rounds},
         {"p50_ms", percentile(ms, 0.5)},
         {"p99_ms", percentile(ms, 0.99)},
         {"min_ms", percentile(ms, 0)},
         {"max_ms", percentile(ms, 1)},
         {"acknowledged", static_cast<std::int64_t>(acknowledged.size())},
         {"lost", lost}},
        fmt::format(
            "leader killed -> next write accepted, {} kills of {} servers: p50 {:.0f} ms, p99 "
            "{:.0f} "
            "ms, min {:.0f}, max {:.0f}; {} of {} acknowledged writes lost",
            o.rounds,
            o.servers,
            percentile(ms, 0.5),
            percentile(ms, 0.99),
            percentile(ms, 0),
            percentile(ms, 1),
            lost,
            acknowledged.size()
        )
    );
    if (lost > 0) {
        give_up("acknowledged writes were lost");
    }
}

void quiet(const Options& o) {
    Servers servers(o.binary, o.servers);
    print_limits(servers.folder());
    const int leader = servers.leader();
    const int before = servers.elections();
    const std::int64_t end = monotonic_ns() + o.seconds * 1'000'000'000LL;
    std::atomic<std::int64_t> done{0};
    std::vector<std::thread> threads;
    for (unsigned i = 0; i < std::max(1U, std::thread::hardware_concurrency()); ++i) {
        threads.emplace_back([end] {
            // One core's worth of somebody else's work.
            volatile std::uint64_t sum = 0;
            while (monotonic_ns() < end) {
                for (int n = 0; n < 100'000; ++n) {
                    sum = sum + static_cast<std::uint64_t>(n);
                }
            }
        });
    }
    for (int c = 0; c < o.clients; ++c) {
        threads.emplace_back([&, c] {
            auto client = servers.connect(leader);
            const std::string name = fmt::format("quiet-{}", c);
            for (std::int64_t i = 0; monotonic_ns() < end; ++i) {
                const auto answer = client->send(
                    {.method = "PUT", .target = "/v1/namespace", .body = small_write(name, i)}
                );
                done += answer && answer->status == 200 ? 1 : 0;
            }
        });
    }
    for (std::thread& t : threads) {
        t.join();
    }
    const int elections = servers.elections() - before;
    report(
        "quiet",
        {{"servers", o.servers},
         {"seconds", o.seconds},
         {"writes", done.load()},
         {"elections", elections}},
        fmt::format(
            "{} elections that should not have been in {} s with all cores saturated, {} servers, "
            "{} "
            "writes meanwhile",
            elections,
            o.seconds,
            o.servers,
            done.load()
        )
    );
}

void w1(Options o) {
    for (const int servers : {3, 5}) {
        for (const int clients : {1, 16, 64, 256}) {
            o.servers = servers;
            o.clients = clients;
            writes(o);
        }
    }
}

void b7(Options o) {
    o.rounds = o.rounds_or(50);
    o.seconds = o.seconds_or(600);
    failover(o);
    quiet(o);
}

int run(int argc, char** argv) {
    Options o = parse(argc, argv);
    if (o.what == "w1") {
        w1(o);
        return 0;
    }
    if (o.what == "beside") {
        beside(o);
        return 0;
    }
    if (o.what == "register") {
        registrations(o);
        return 0;
    }
    if (o.what == "compare") {
        compare(o);
        return 0;
    }
    o.clients = o.clients_or(16);
    if (o.what == "b7") {
        b7(o);
        return 0;
    }
    o.rounds = o.rounds_or(5);
    if (o.what == "writes") {
        writes(o);
    } else if (o.what == "failover") {
        failover(o);
    } else if (o.what == "quiet") {
        o.seconds = o.seconds_or(5);
        quiet(o);
    } else {
        give_up(
            "usage: consensus_bench w1|beside|register|compare|b7|writes|failover|quiet [--binary "
            "PATH] [--other PATH] [--nomad PATH] [--servers N] [--to all|leader|followers] "
            "[--clients N] [--seconds N] [--rounds N]"
        );
    }
    return 0;
}

}  // namespace
}  // namespace nl::bench

int main(int argc, char** argv) {
    return nl::bench::run(argc, argv);
}
