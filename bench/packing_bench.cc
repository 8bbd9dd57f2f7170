// B6, packing, with the pods and nodes of Alibaba's GPU trace of 2023 (openb, Apache-2.0 copy):
//   packing_bench gpus  [--data DIR] [--rounds N] [--pods N]
//       the real scheduler places pods on the trace's 1,523 nodes, one job each, until they have
//       asked for 130 % of the GPUs: how many are given then, beside what the paper about the trace
//       reports (Weng et al., "Beware of Fragmentation", USENIX ATC 2023) and what there is
//   packing_bench nodes [--data DIR] [--rounds N]
//       cpu and memory: how many equal nodes the pods need when each goes to the node that scores
//       highest, beside the lower bound (the sum of what they ask for over what a node has)
// Without a word both. Each round has another order of pods; --pods ends a round early. Prints one
// JSON line and one readable line for each of the trace's lists.

#include "base/rng.h"
#include "sched/place/fit.h"
#include "sched/scheduler.h"
#include "state/command.h"
#include "state/commands/job.h"
#include "state/commands/node.h"
#include "state/commands/plan_results.h"
#include "state/store.h"

#include <fmt/format.h>
#include <time.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace nl::bench {
namespace {

[[noreturn]] void give_up(const std::string& why) {
    fmt::print(stderr, "packing_bench: {}\n", why);
    std::exit(1);  // NOLINT: one thread
}

std::vector<std::vector<std::string>> read_csv(const std::string& path) {
    std::ifstream in(path);
    if (!in) {
        give_up("cannot read " + path);
    }
    std::vector<std::vector<std::string>> rows;
    std::string line;
    std::getline(in, line);
    while (std::getline(in, line)) {
        std::vector<std::string> row;
        std::size_t from = 0;
        while (true) {
            const std::size_t comma = line.find(',', from);
            row.push_back(line.substr(from, comma - from));
            if (comma == std::string::npos) {
                break;
            }
            from = comma + 1;
        }
        rows.push_back(std::move(row));
    }
    return rows;
}

std::int64_t number(const std::string& text) {
    double n = 0;
    std::from_chars(text.data(), text.data() + text.size(), n);
    return static_cast<std::int64_t>(n);
}

struct Pod {
    std::int64_t cpu{0};
    std::int64_t memory{0};
};

std::vector<Pod> load(const std::string& folder, const std::string& list) {
    std::vector<Pod> pods;
    for (const auto& row : read_csv(fmt::format("{}/openb_pod_list_{}.csv", folder, list))) {
        pods.push_back({number(row.at(1)), number(row.at(2))});
    }
    return pods;
}

/// Opens nodes of one size as the ranker wants them: a node is used once something is on it.
void nodes_needed(const std::string& folder, int rounds) {
    constexpr std::int32_t kCpu = 128'000;
    constexpr std::int32_t kMemory = 786'432;
    for (const char* list : {"default", "gpuspec33", "multigpu50"}) {
        std::vector<Pod> pods = load(folder, list);
        std::int64_t cpu = 0;
        std::int64_t memory = 0;
        for (const Pod& pod : pods) {
            cpu += pod.cpu;
            memory += pod.memory;
        }
        const std::int64_t bound =
            std::max((cpu + kCpu - 1) / kCpu, (memory + kMemory - 1) / kMemory);
        std::vector<std::int64_t> needed;
        for (int r = 0; r < rounds; ++r) {
            Rng rng(static_cast<std::uint64_t>(r) + 1);
            rng.shuffle(std::span(pods));
            const auto n = static_cast<std::size_t>(bound * 2);
            std::vector<std::int64_t> cpu_used(n, 0);
            std::vector<std::int64_t> memory_used(n, 0);
            for (const Pod& pod : pods) {
                std::optional<std::size_t> best;
                double best_score = -1;
                for (std::size_t i = 0; i < n; ++i) {
                    if (cpu_used[i] + pod.cpu > kCpu || memory_used[i] + pod.memory > kMemory) {
                        continue;
                    }
                    const double score = sched::fit_score(
                        sched::Algorithm::Binpack,
                        kCpu,
                        kMemory,
                        cpu_used[i] + pod.cpu,
                        memory_used[i] + pod.memory
                    );
                    if (score > best_score) {
                        best = i;
                        best_score = score;
                    }
                    if (cpu_used[i] == 0 && memory_used[i] == 0) {
                        // All nodes behind it are empty as well.
                        break;
                    }
                }
                if (!best) {
                    give_up("twice the lower bound is not enough");
                }
                cpu_used[*best] += pod.cpu;
                memory_used[*best] += pod.memory;
            }
            needed.push_back(std::ranges::count_if(memory_used, [](auto m) { return m > 0; }));
        }
        std::ranges::sort(needed);
        const std::int64_t middle = needed[needed.size() / 2];
        fmt::print(
            "{{\"bench\":\"packing_nodes\",\"trace\":\"{}\",\"nodes\":{},\"lower_bound\":{}}}\n",
            list,
            middle,
            bound
        );
        fmt::print(
            "{}: {} pods on {} nodes of 128 cores and 768 GiB (min {}, max {}), lower bound {}: "
            "{:.1f} % above\n",
            list,
            pods.size(),
            middle,
            needed.front(),
            needed.back(),
            bound,
            (static_cast<double>(middle) / static_cast<double>(bound) - 1) * 100
        );
    }
}

// ---- GPUs

/// A pod as the trace lists it.
struct GpuPod {
    std::int64_t cpu{0};
    std::int64_t memory{0};
    std::int64_t gpus{0};
    /// Of each, in percent.
    std::int64_t percent{0};
    /// Models it may run on, with commas; "" for any.
    std::string models;

    std::int64_t asked() const { return gpus * percent; }
};

std::vector<GpuPod> load_gpu_pods(const std::string& folder, const std::string& list) {
    std::vector<GpuPod> pods;
    for (const auto& row : read_csv(fmt::format("{}/openb_pod_list_{}.csv", folder, list))) {
        GpuPod pod{number(row.at(1)), number(row.at(2)), number(row.at(3)), number(row.at(4)) / 10};
        if (list == "gpuspec33") {
            pod.models = row.at(5);
            std::ranges::replace(pod.models, '|', ',');
        }
        pods.push_back(std::move(pod));
    }
    return pods;
}

/// The trace's cluster in a state store, driven as the servers drive it.
class GpuCluster {
public:
    GpuCluster(const std::string& folder, std::uint64_t seed) : rng_(seed) {
        std::int64_t number_of_node = 0;
        for (const auto& row : read_csv(folder + "/openb_node_list_all_node.csv")) {
            model::Node node;
            node.id = Uuid::random(rng_);
            node.secret_id = Uuid::random(rng_);
            node.name = fmt::format("node-{}", number_of_node++);
            node.datacenter = "dc1";
            node.node_pool = "default";
            node.status = model::NodeStatus::Ready;
            node.drivers["exec"] = {.detected = true, .healthy = true};
            model::NodeResources& r = node.node_resources.ensure();
            r.cpu = model::LegacyNodeCpuResources{.cpu_shares = number(row.at(1))};
            r.memory = model::NodeMemoryResources{number(row.at(2))};
            r.disk = model::NodeDiskResources{100'000'000};
            if (const std::int64_t gpus = number(row.at(3)); gpus > 0) {
                model::NodeDeviceResource device{
                    .vendor = "nvidia", .type = "gpu", .name = row.at(4)
                };
                for (std::int64_t i = 0; i < gpus; ++i) {
                    device.instances.push_back({.id = fmt::format("gpu-{}", i), .healthy = true});
                }
                r.devices.push_back(std::move(device));
                percent_ += gpus * 100;
            }
            apply(state::commands::NodeRegister{.node = std::move(node)});
        }
    }

    /// All its GPUs, in percent of one.
    std::int64_t percent() const { return percent_; }

    void submit(const GpuPod& pod, std::size_t number_of_pod) {
        model::Job job;
        job.id = fmt::format("pod-{}", number_of_pod);
        job.name = job.id;
        job.namespace_ = "default";
        job.region = "global";
        job.type = "batch";
        job.priority = 50;
        job.datacenters = {"dc1"};
        job.node_pool = "default";
        model::TaskGroup group;
        group.name = "pod";
        group.count = 1;
        model::Task task;
        task.name = "pod";
        task.driver = "exec";
        task.resources = model::Resources{.cpu = pod.cpu, .memory_mb = pod.memory};
        if (pod.gpus > 0) {
            model::RequestedDevice device{.name = "nvidia/gpu", .count = pod.gpus};
            if (pod.percent < 100) {
                device.name += fmt::format(":{}%", pod.percent);
            }
            if (!pod.models.empty()) {
                device.constraints.push_back({"${device.model}", pod.models, "set_contains_any"});
            }
            task.resources->devices.push_back(std::move(device));
        }
        group.tasks.push_back(std::move(task));
        job.task_groups.push_back(std::move(group));
        apply(
            state::commands::JobRegister{.job = std::make_shared<const model::Job>(std::move(job))}
        );
    }

    /// Whether the pod has a place now.
    bool place(std::size_t number_of_pod) {
        model::Evaluation eval;
        eval.id = Uuid::random(rng_);
        eval.namespace_ = "default";
        eval.job_id = fmt::format("pod-{}", number_of_pod);
        eval.type = "batch";
        eval.priority = 50;
        eval.triggered_by = "job-register";
        eval.status = model::EvalStatus::Pending;
        const state::Snapshot snapshot = store_.snapshot();
        const model::Plan plan = sched::schedule(
            {.eval = eval, .snapshot = snapshot, .now = kNow, .rng = Rng(rng_.next())}
        );
        if (plan.placements.empty()) {
            return false;
        }
        apply(state::commands::PlanResults{.plans = {state::commands::accept(plan, {}, false)}});
        return true;
    }

private:
    static constexpr WallTime kNow{1'700'000'000'000'000'000};

    template <class Body>
    void apply(const Body& body) {
        const auto effects = store_.apply(++index_, state::make_command(body, kNow, rng_.next()));
        if (!effects.result) {
            give_up(effects.result.error().message);
        }
    }

    state::Store store_;
    Index index_{10};
    Rng rng_;
    std::int64_t percent_{0};
};

struct Published {
    const char* list;
    double fgd;
    /// 0: not reported.
    double best_fit;
};

double seconds_now() {
    timespec t{};
    clock_gettime(CLOCK_MONOTONIC, &t);
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_nsec) / 1e9;
}

void gpus_given(const std::string& folder, int rounds, std::size_t pods_max) {
    constexpr double kDemand = 1.3;
    for (const Published& known :
         {Published{"default", 95.4, 93.1},
          Published{"gpuspec33", 94.6, 0},
          Published{"multigpu50", 97.2, 0}}) {
        const std::vector<GpuPod> trace = load_gpu_pods(folder, known.list);
        std::vector<double> given;
        double seconds = 0;
        std::size_t passes = 0;
        for (int r = 0; r < rounds; ++r) {
            Rng rng(static_cast<std::uint64_t>(r) + 1);
            GpuCluster cluster(folder, static_cast<std::uint64_t>(r) + 1);
            // The trace's pods, some of them more than once or left out, until the demand is met.
            const auto demand =
                static_cast<std::int64_t>(static_cast<double>(cluster.percent()) * kDemand);
            std::vector<GpuPod> pods = trace;
            rng.shuffle(std::span(pods));
            std::int64_t asked = 0;
            for (const GpuPod& pod : pods) {
                asked += pod.asked();
            }
            while (asked < demand) {
                pods.push_back(trace[rng.below(trace.size())]);
                asked += pods.back().asked();
            }
            while (asked > demand) {
                asked -= pods.back().asked();
                pods.pop_back();
            }
            rng.shuffle(std::span(pods));
            pods.resize(std::min(pods.size(), pods_max));
            for (std::size_t i = 0; i < pods.size(); ++i) {
                cluster.submit(pods[i], i);
            }
            std::int64_t placed = 0;
            const double start = seconds_now();
            for (std::size_t i = 0; i < pods.size(); ++i) {
                placed += cluster.place(i) ? pods[i].asked() : 0;
            }
            seconds += seconds_now() - start;
            passes += pods.size();
            given.push_back(
                100.0 * static_cast<double>(placed) / static_cast<double>(cluster.percent())
            );
        }
        std::ranges::sort(given);
        double mean = 0;
        for (const double g : given) {
            mean += g / static_cast<double>(given.size());
        }
        fmt::print(
            "{{\"bench\":\"packing_gpus\",\"trace\":\"{}\",\"given_percent\":{:.2f},\"fgd\":{},"
            "\"us_per_pod\":{:.0f}}}\n",
            known.list,
            mean,
            known.fgd,
            seconds / static_cast<double>(passes) * 1e6
        );
        fmt::print(
            "{}: {:.2f} % of the GPUs given at 130 % demand ({:.2f} to {:.2f} in {} orders); "
            "published: FGD {} %{}; bound: 100 %; {:.0f} us a pod\n",
            known.list,
            mean,
            given.front(),
            given.back(),
            rounds,
            known.fgd,
            known.best_fit > 0 ? fmt::format(", best fit {} %", known.best_fit) : "",
            seconds / static_cast<double>(passes) * 1e6
        );
        std::fflush(stdout);
    }
}

int run(int argc, char** argv) {
    std::string folder = "../shared/data";
    std::string what;
    int rounds = 3;
    std::size_t pods_max = std::numeric_limits<std::size_t>::max();
    for (int i = 1; i < argc; ++i) {
        const std::string word = argv[i];
        if (word == "--data" && i + 1 < argc) {
            folder = argv[++i];
        } else if (word == "--rounds" && i + 1 < argc) {
            rounds = std::max(1, static_cast<int>(number(argv[++i])));
        } else if (word == "--pods" && i + 1 < argc) {
            pods_max = static_cast<std::size_t>(std::max<std::int64_t>(1, number(argv[++i])));
        } else if ((word == "gpus" || word == "nodes") && what.empty()) {
            what = word;
        } else {
            give_up("usage: packing_bench [gpus|nodes] [--data DIR] [--rounds N] [--pods N]");
        }
    }
    if (what != "nodes") {
        gpus_given(folder, rounds, pods_max);
    }
    if (what != "gpus") {
        nodes_needed(folder, rounds);
    }
    return 0;
}

}  // namespace
}  // namespace nl::bench

int main(int argc, char** argv) {
    return nl::bench::run(argc, argv);
}
