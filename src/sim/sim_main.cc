// The simulator: runs the lives of many Raft groups, each from its seed, each twice. Stops at the
// first broken promise and says how to see it again.
//     sim --seeds N [--seed FIRST]       N seeds from FIRST (1) on
//     sim --seed S --trace               one seed, with its story
//     sim --life NAME --seeds N          lives of jobs under every fault (sim/lives/job_life.h), or
//     under
//         [--faults leader,commands,...] some of them
//     sim --check FILE                   judges a history of clients (sim/history.h)
#include "sim/history.h"
#include "sim/lives/job_backlogs.h"
#include "sim/lives/job_life.h"
#include "sim/lives/job_operations.h"
#include "sim/replica_world.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

namespace {

std::optional<std::uint64_t> number(std::string_view text) {
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc() && end == text.data() + text.size() ? std::optional(value)
                                                                    : std::nullopt;
}

struct NamedLife {
    std::string_view name;
    nl::sim::LifeOutcome (*run)(std::uint64_t, const nl::sim::LifeFaults&);
};
constexpr std::array kLives{
    NamedLife{"updates", nl::sim::run_updates},
    NamedLife{"groups", nl::sim::run_groups},
    NamedLife{"system", nl::sim::run_system_updates},
    NamedLife{"drains", nl::sim::run_drains},
    NamedLife{"batches", nl::sim::run_batches},
    NamedLife{"backlogs", nl::sim::run_backlogs},
    NamedLife{"operations", nl::sim::run_operations},
    NamedLife{"services", nl::sim::run_services},
    NamedLife{"schedules", nl::sim::run_schedules},
    NamedLife{"steps", nl::sim::run_steps},
    NamedLife{"limits", nl::sim::run_limits},
    NamedLife{"switches", nl::sim::run_switches},
    NamedLife{"rollouts", nl::sim::run_rollouts},
    NamedLife{"rebalances", nl::sim::run_rebalances},
    NamedLife{"disruptions", nl::sim::run_disruptions},
    NamedLife{"restarts", nl::sim::run_restarts},
    NamedLife{"scaling", nl::sim::run_scaling},
    NamedLife{"regions", nl::sim::run_regions},
    NamedLife{"volumes", nl::sim::run_volumes},
    NamedLife{"names", nl::sim::run_names},
    NamedLife{"guarantees", nl::sim::run_guarantees},
    NamedLife{"convergence", nl::sim::run_convergence},
    NamedLife{"instances", nl::sim::run_instances},
    NamedLife{"spares", nl::sim::run_spares},
    NamedLife{"system-races", nl::sim::run_system_races},
};

int usage() {
    fmt::print(
        stderr,
        "usage: sim [--seeds N] [--seed FIRST] [--trace] [--life NAME [--faults F,...]]\n"
        "       sim --check FILE\n"
        "faults: leader, commands, nodes, calendar, disks, capacity, none; lives: all"
    );
    for (const NamedLife& life : kLives) {
        fmt::print(stderr, " {}", life.name);
    }
    fmt::print(stderr, "\n");
    return 2;
}

/// Runs every seed, whatever becomes of one; prints the first violation in full, and the first
/// line of each other one.
int lives(
    std::string_view name,
    std::string_view faults,
    std::uint64_t first,
    std::uint64_t seeds,
    bool trace
) {
    const auto has = [&](std::string_view fault) {
        return faults.empty() || faults.find(fault) != std::string_view::npos;
    };
    nl::sim::LifeFaults on{
        .leader_loss = has("leader"),
        .lost_commands = has("commands"),
        .node_loss = has("nodes"),
        .clock_jumps = has("calendar"),
        .full_disks = has("disks"),
        .trace = trace
    };
    std::optional<int> status;
    for (const NamedLife& life : kLives) {
        if (name != "all" && life.name != name) {
            continue;
        }
        // This scenario fills the nodes itself, and its checks rely on their size.
        on.full_nodes = faults.contains("capacity") && life.name != "backlogs";
        std::string bad;
        std::size_t broken = 0;
        for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
            const auto out = life.run(seed, on);
            if (!out.violation.empty()) {
                bad += fmt::format(" {}", seed);
                if (++broken == 1) {
                    fmt::print("{}\n", out.violation);
                } else if (!trace) {
                    fmt::print("{}\n", out.violation.substr(0, out.violation.find('\n')));
                }
            }
        }
        fmt::print("{}: {} seeds from {}, {} bad{}\n", life.name, seeds, first, broken, bad);
        status = broken == 0 ? status.value_or(0) : 1;
    }
    return status ? *status : usage();
}

int check(const char* path) {
    constexpr std::uint64_t kSteps = 50'000'000;
    std::ifstream file(path, std::ios::binary);
    if (!file) {
        fmt::print(stderr, "cannot read \"{}\"\n", path);
        return 2;
    }
    const std::string text{std::istreambuf_iterator<char>(file), {}};
    const auto ops = nl::sim::parse_history(text);
    if (!ops) {
        fmt::print(stderr, "{}: {}\n", path, ops.error().message);
        return 2;
    }
    const auto verdict = nl::sim::check_history(*ops, kSteps);
    if (!verdict.violation.empty()) {
        fmt::print("{}\n", verdict.violation);
        return 1;
    }
    if (verdict.gave_up) {
        fmt::print("not judged: more than {} steps\n", kSteps);
        return 3;
    }
    fmt::print("{} operations fit one order ({} steps)\n", ops->size(), verdict.steps);
    return 0;
}

}  // namespace

int main(int argc, char** argv) {
    std::optional<std::uint64_t> count;
    std::uint64_t first = 1;
    bool trace = false;
    std::string_view life;
    std::string_view faults;
    for (int i = 1; i < argc; ++i) {
        const std::string_view arg = argv[i];
        if (arg == "--check" && i + 1 < argc) {
            return check(argv[i + 1]);
        }
        if (arg == "--trace") {
            trace = true;
        } else if (arg == "--life" && i + 1 < argc) {
            life = argv[++i];
        } else if (arg == "--faults" && i + 1 < argc) {
            faults = argv[++i];
        } else if ((arg == "--seeds" || arg == "--seed") && i + 1 < argc) {
            const auto value = number(argv[++i]);
            if (!value) {
                return usage();
            }
            if (arg == "--seeds") {
                count = value;
            } else {
                first = *value;
            }
        } else {
            return usage();
        }
    }
    if (!life.empty()) {
        return lives(life, faults, first, count.value_or(1), trace);
    }
    const auto begin = std::chrono::steady_clock::now();
    nl::sim::Outcome sum;
    std::size_t stood_still = 0;
    std::size_t unjudged = 0;
    const std::uint64_t total = count.value_or(1);
    for (std::uint64_t seed = first; seed < first + total; ++seed) {
        const auto story = [](const std::string& line) { fmt::print("{}\n", line); };
        const auto one =
            trace ? nl::sim::run_replicas(seed, story) : nl::sim::run_replicas(seed, {});
        std::string violation = one.violation;
        if (violation.empty() && nl::sim::run_replicas(seed, {}).hash != one.hash) {
            violation = "two runs of the seed differ";
        }
        if (!violation.empty()) {
            fmt::print("seed {}: {}\nsee it again: sim --seed {} --trace\n", seed, violation, seed);
            return 1;
        }
        sum.acknowledged += one.acknowledged;
        sum.reads += one.reads;
        sum.retried += one.retried;
        sum.deduplicated += one.deduplicated;
        sum.elections += one.elections;
        sum.installs += one.installs;
        sum.repairs += one.repairs;
        stood_still += one.stood_still ? 1 : 0;
        unjudged += one.unjudged ? 1 : 0;
        sum.hash = sum.hash * 0x100000001b3ULL ^ one.hash;
    }
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begin;
    fmt::print(
        "{} seeds from {} kept every promise: {} writes and {} reads acknowledged, {} asked again, "
        "{} of them done already; {} elections, {} snapshots installed, {} logs repaired; {} seeds "
        "stood still for damage, {} histories not judged; hash {:016x}, {:.0f} seeds/s (each run "
        "twice)\n",
        total,
        first,
        sum.acknowledged,
        sum.reads,
        sum.retried,
        sum.deduplicated,
        sum.elections,
        sum.installs,
        sum.repairs,
        stood_still,
        unjudged,
        sum.hash,
        static_cast<double>(total) / took.count()
    );
    return 0;
}
