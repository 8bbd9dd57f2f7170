// Simulated nodes from the command line.

#include "agent/simulated_nodes.h"
#include "cli/context.h"
#include "io/clock.h"
#include "io/entropy.h"

#include <sys/resource.h>

#include <chrono>
#include <csignal>
#include <thread>

namespace nl::cli {
namespace {

constexpr std::int64_t kTickMs = 100;

// NOLINTNEXTLINE: a signal handler can reach nothing else.
volatile std::sig_atomic_t interrupted = 0;

std::vector<std::string> split_list(const std::vector<std::string>& lists) {
    return comma_list(join(lists, ","));
}

Result<int> run_bench_nodes(Context& context) {
    agent::SimulatedNodes::Options options;
    options.servers = split_list(context.flags().list("servers"));
    options.datacenters = split_list(context.flags().list("dc"));
    if (options.servers.empty()) {
        options.servers = {"127.0.0.1:4647"};
    }
    if (options.datacenters.empty()) {
        options.datacenters = {"dc1"};
    }
    options.pool = context.text("node-pool");
    options.node_class = context.text("node-class");
    options.cpu = context.flags().integer("cpu");
    options.memory_mb = context.flags().integer("memory");
    options.disk_mb = context.flags().integer("disk");
    options.racks = context.flags().integer("racks");
    options.task_time = context.flags().duration("task-time");
    const std::int64_t count = context.flags().integer("count");
    const Duration limit = context.flags().duration("duration");
    constexpr std::int64_t kNodesMax = 1'000'000;
    if (count < 1 || count > kNodesMax) {
        return failure("-count must be between 1 and {}", kNodesMax);
    }
    options.count = static_cast<std::size_t>(count);
    options.seed = context.flags().given("seed")
                       ? static_cast<std::uint64_t>(context.flags().integer("seed"))
                       : io::random_seed();
    std::signal(SIGINT, [](int) { interrupted = 1; });
    std::signal(SIGTERM, [](int) { interrupted = 1; });

    // Each node has a connection.
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        ::setrlimit(RLIMIT_NOFILE, &files);
    }
    agent::SimulatedNodes nodes(std::move(options));
    const auto& totals = nodes.totals();
    const Instant begin = io::now();
    Instant said = begin;
    bool all_told = false;
    const auto report = [&](Instant now) {
        context.line(
            "{:>6.1f}s  nodes {}/{}  running {}  complete {}  acknowledged {}  disconnects {}",
            static_cast<double>((now - begin).ns) / 1e9,
            totals.registered.load(),
            count,
            totals.told_running.load(),
            totals.told_complete.load(),
            totals.acknowledged.load(),
            totals.disconnects.load()
        );
    };
    while (interrupted == 0) {
        NL_TRY_VOID(nodes.tick());
        const Instant now = io::now();
        if (!all_told && totals.registered.load() == count) {
            all_told = true;
            context.line(
                "all {} nodes are registered after {:.1f} s",
                count,
                static_cast<double>((now - begin).ns) / 1e9
            );
        }
        if (now - said >= seconds(1)) {
            said = now;
            report(now);
        }
        if (limit.ns > 0 && now - begin >= limit) {
            break;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(kTickMs));
    }
    report(io::now());
    return 0;
}

}  // namespace

void add_bench_nodes_commands(Registry& registry) {
    registry
        .add("bench nodes", "Join simulated nodes with mock tasks to a cluster", run_bench_nodes)
        .help(
            "Joins simulated nodes to a real cluster, using the same protocol as real nodes. Their "
            "mock tasks start as soon as they are placed, and exit when "
            "they are stopped or after -task-time. Up to 100 nodes share a connection, with one "
            "stream each. The command runs until it is interrupted."
        )
        .example("bench nodes")
        .integer_flag("count", "The number of nodes.", "100")
        .list_flag(
            "servers", "Comma-separated RPC addresses of servers. Defaults to 127.0.0.1:4647."
        )
        .list_flag("dc", "Comma-separated datacenters, assigned round-robin. Defaults to dc1.")
        .text_flag("node-pool", "The node pool of the nodes.", "default")
        .text_flag("node-class", "The node class of the nodes.")
        .integer_flag("cpu", "The CPU of each node, in MHz.", "100000")
        .integer_flag("memory", "The memory of each node, in MB.", "262144")
        .integer_flag("disk", "The disk space of each node, in MB.", "1000000")
        .integer_flag("racks", "The number of distinct values of the metadata key \"rack\".", "50")
        .duration_flag("task-time", "Tasks exit successfully after this long; 0 means never.", "0s")
        .duration_flag("duration", "Exit after this long; 0 means never.", "0s")
        .integer_flag("seed", "A random seed that makes node IDs reproducible.")
        .family(Family::Local);
}

}  // namespace nl::cli
