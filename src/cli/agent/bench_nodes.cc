// Simulated nodes from the command line.

#include "agent/simulated_nodes.h"
#include "cli/context.h"
#include "io/clock.h"
#include "io/entropy.h"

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
            "Joins any number of simulated nodes to a real cluster, over the protocol that real "
            "nodes speak. Their tasks are mock ones: they run as soon as they are placed and end "
            "when they are stopped, or after -task-time. Up to 100 nodes share a connection, each "
            "with a stream of its own. Runs until it is interrupted."
        )
        .example("bench nodes")
        .integer_flag("count", "How many nodes.", "100")
        .list_flag(
            "servers", "RPC addresses of servers, separated by commas. Without it 127.0.0.1:4647."
        )
        .list_flag("dc", "Datacenters that nodes get in turn, separated by commas. Without it dc1.")
        .text_flag("node-pool", "Their node pool.", "default")
        .text_flag("node-class", "Their node class.")
        .integer_flag("cpu", "MHz of each node.", "100000")
        .integer_flag("memory", "MB of each node.", "262144")
        .integer_flag("disk", "MB of disk of each node.", "1000000")
        .integer_flag("racks", "Different values of the metadata key \"rack\".", "50")
        .duration_flag("task-time", "Tasks end successfully after this long; 0 is never.", "0s")
        .duration_flag("duration", "Leave after this long; 0 is never.", "0s")
        .integer_flag("seed", "Makes the nodes' ids the same every time.")
        .family(Family::Local);
}

}  // namespace nl::cli
