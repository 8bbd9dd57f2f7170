// Scenario: short and one-way partitions under a service with spare instances and one without.

#include "sim/life.h"
#include "state/queries/replacements.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <string>

namespace nl::sim {
namespace {

using Partition = server::testing::FakeNode::Partition;

/// Shorter than the time after which a node is down.
constexpr std::int64_t kPartitionMillisecondsMax = 12'000;

model::Job partitioned_service(const std::string& id, std::int64_t count) {
    model::Job job = sched::testing::make_job(id, "service", count);
    job.task_groups[0].migrate = model::MigrateStrategy{
        .max_parallel = 1,
        .health_check = "task_states",
        .min_healthy_time = seconds(5),
        .healthy_deadline = minutes(1)
    };
    job.task_groups[0].reschedule_policy = model::ReschedulePolicy{
        .delay = seconds(5), .delay_function = "constant", .unlimited = true
    };
    return job;
}

/// Checks that an instance of the job "plain" changes only after its node was down or its task
/// failed.
class UntouchedInstances {
public:
    explicit UntouchedInstances(const state::Snapshot& snapshot) {
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "plain")) {
            first_[alloc.name_index()] = alloc.id();
        }
    }

    std::string check(const state::Snapshot& snapshot) {
        std::erase_if(first_, [&](const auto& instance) {
            const auto alloc = snapshot.alloc(instance.second);
            return snapshot.node(alloc->node_id())->status != model::NodeStatus::Ready ||
                   alloc->client_status() == model::AllocClientStatus::Failed;
        });
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "plain")) {
            const auto first = first_.find(alloc.name_index());
            if (first != first_.end() && (first->second != alloc.id() || !wants_to_run(alloc))) {
                return fmt::format("instance {} changed, though its node is up", first->first);
            }
        }
        return "";
    }

private:
    std::map<std::int64_t, Uuid> first_;
};

void partition_briefly(Life& life) {
    auto& node = life.cluster.nodes().at(node_id(1 + life.rng.below(life.cluster.nodes().size())));
    if (node.silent) {
        return;
    }
    const std::uint64_t kind = life.rng.below(3);
    node.partition = kind == 0 ? Partition::ToLeader : Partition::FromLeader;
    node.silent = kind == 2;
    life.cluster.advance(milliseconds(life.rng.between(100, kPartitionMillisecondsMax)));
    node.partition = Partition::None;
    life.cluster.wake(node);
}

std::string unresolved_spares(const state::Snapshot& snapshot, std::int64_t count) {
    std::int64_t live = 0;
    for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
        live += wants_to_run(alloc) ? 1 : 0;
        if (state::is_open_replacement(alloc.details().replacement.get())) {
            return fmt::format("the replacement of {} is open", alloc.id());
        }
    }
    const std::int64_t serve = serving(snapshot, "web");
    return live == count && serve == count
               ? ""
               : fmt::format("{} of {} serve, {} live", serve, count, live);
}

}  // namespace

LifeOutcome run_spares(std::uint64_t seed, const LifeFaults& faults) {
    Life life(seed, faults, {.reconnect_grace = seconds(1)});
    server::testing::Cluster& cluster = life.cluster;
    static_cast<void>(
        cluster.command(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel})
    );
    const std::int64_t count = life.rng.between(1, 4);
    model::Job web = partitioned_service("web", count);
    web.task_groups[0].disconnect = model::DisconnectStrategy{.spare = true};
    cluster.run_job(web);
    cluster.run_job(partitioned_service("plain", life.rng.between(1, 4)));
    cluster.advance(minutes(1));

    bool is_faulty = true;
    cluster.fate = [&](const model::Allocation&, const model::Job& job) {
        server::testing::FakeFate fate;
        if (is_faulty && job.id == "web" && life.rng.below(6) == 0) {
            fate.ends_after = milliseconds(life.rng.between(0, 4500));
        }
        return fate;
    };
    UntouchedInstances plain(cluster.snapshot());
    std::set<Uuid> spared;
    cluster.watch = [&](const state::Snapshot& snapshot) {
        life.remember(snapshot, "web");
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", "web")) {
            if (state::is_open_replacement(alloc.details().replacement.get())) {
                spared.insert(alloc.id());
            }
        }
        if (const std::string wrong = plain.check(snapshot); !wrong.empty()) {
            life.violate(fmt::format("seed {}: {}\n{}", seed, wrong, picture(snapshot, "plain")));
        }
    };
    life.begin_faults();
    for (int step = 0; step < kFaultySteps && life.good(); ++step) {
        partition_briefly(life);
        life.step(seconds(life.rng.between(0, 10)));
    }
    is_faulty = false;
    life.end_faults();
    std::string why = "nothing was checked";
    for (int round = 0; round < kSettlingRounds && life.good() && !why.empty(); ++round) {
        life.step(seconds(10));
        why = unresolved_spares(cluster.snapshot(), count);
    }
    if (!why.empty()) {
        life.violate(
            fmt::format("seed {} at the end: {}\n{}", seed, why, picture(cluster.snapshot(), "web"))
        );
    }
    life.outcome.successful = spared.size();
    return life.outcome;
}

}  // namespace nl::sim
