// Scenario: changes of system jobs that race with every kind of change of a node.

#include "server/nodes/node_evals.h"
#include "server/testing/operator.h"
#include "sim/life.h"

#include <fmt/format.h>

#include <array>
#include <optional>
#include <set>
#include <string>

namespace nl::sim {
namespace {

using server::testing::FakeNode;

constexpr int kSystemRaces = 24;
constexpr std::size_t kRacingNodesMax = 7;
constexpr int kRoundsAfterRace = 30;

enum class NodeRace : unsigned char {
    Joins,
    Reconnects,
    SendsHeartbeatAgain,
    GetsMetadata,
    BecomesEligible,
    EndsDrain,
    /// Each of the two changes sees a node that the other still keeps from working.
    ReconnectsAndBecomesEligible
};
constexpr std::array kNodeRaceNames{
    "a join",
    "a reconnection",
    "a heartbeat",
    "new metadata",
    "eligibility",
    "the end of a drain",
    "a reconnection with eligibility"
};

model::Job racing_job(const std::string& id, bool needs_metadata) {
    model::Job job = sched::testing::make_job(id, "system", 1);
    if (needs_metadata) {
        job.constraints.push_back({.l_target = "${meta.role}", .r_target = "edge", .operand = "="});
    }
    return job;
}

class SystemRace {
public:
    explicit SystemRace(Life& life) : life_(life), cluster_(life.cluster) {}

    void run(NodeRace race) {
        FakeNode& node = std::next(
                             cluster_.nodes().begin(),
                             static_cast<long>(life_.rng.below(cluster_.nodes().size()))
        )
                             ->second;
        prepare(race, node);
        cluster_.log_delay = [] { return seconds(1); };
        const std::optional<state::Command> request = begin(race, node);
        cluster_.log_delay = nullptr;
        if (race != NodeRace::ReconnectsAndBecomesEligible) {
            change_a_job();
        }
        if (request) {
            static_cast<void>(cluster_.commit(*request));
        }
        life_.step(seconds(2));
    }

    /// Names a node that lacks an allocation, or returns "".
    std::string missed_node() {
        const state::Snapshot snapshot = cluster_.snapshot();
        for (const state::JobRow& row : snapshot.jobs()) {
            const model::Job& job = *row.job;
            if (job.type != "system" || job.stop) {
                continue;
            }
            std::set<Uuid> covered;
            for (const state::AllocView alloc : snapshot.allocs_of_job("default", job.id)) {
                if (!alloc.server_terminal()) {
                    covered.insert(alloc.node_id());
                }
            }
            life_.outcome.successful += covered.size();
            for (const model::Node& node : snapshot.nodes()) {
                const bool is_wanted =
                    node.status == model::NodeStatus::Ready &&
                    node.scheduling_eligibility == model::NodeEligibility::Eligible &&
                    !cluster_.nodes().at(node.id).silent &&
                    (job.constraints.empty() || node.meta.contains("role"));
                if (is_wanted && !covered.contains(node.id)) {
                    return fmt::format(
                        "node {} lacks job {}\n{}", node.name, job.id, picture(snapshot, job.id)
                    );
                }
            }
        }
        return "";
    }

private:
    /// Takes the node out of service, so that the race can bring it back.
    void prepare(NodeRace race, FakeNode& node) {
        const bool goes_down = race == NodeRace::Reconnects ||
                               race == NodeRace::SendsHeartbeatAgain ||
                               race == NodeRace::ReconnectsAndBecomesEligible;
        if (race == NodeRace::BecomesEligible || race == NodeRace::ReconnectsAndBecomesEligible) {
            static_cast<void>(cluster_.command(state::commands::NodeEligibilityUpdate{
                .node_id = node.node.id, .eligibility = model::NodeEligibility::Ineligible
            }));
        } else if (race == NodeRace::EndsDrain) {
            life_.drain(node.node.id);
        } else if (race == NodeRace::GetsMetadata) {
            node.node.meta.erase("role");
            cluster_.wake(node);
        }
        node.silent = node.silent || goes_down;
        cluster_.advance(goes_down ? minutes(1) : seconds(5));
    }

    /// The leader's own commands stay in the log. Returns the one of an API request, which has
    /// evaluations for the state that it has read.
    std::optional<state::Command> begin(NodeRace race, FakeNode& node) {
        switch (race) {
            case NodeRace::Joins:
                if (const std::size_t n = cluster_.nodes().size() + 1; n <= kRacingNodesMax) {
                    cluster_.add_node(
                        sched::testing::make_node(node_id(n), fmt::format("n{}", n), 40'000, 80'000)
                    );
                }
                return std::nullopt;
            case NodeRace::GetsMetadata:
                node.node.meta["role"] = "edge";
                [[fallthrough]];
            case NodeRace::Reconnects:
                cluster_.wake(node);
                return std::nullopt;
            case NodeRace::SendsHeartbeatAgain:
                if (node.registered) {
                    node.silent = false;
                    cluster_.advance(milliseconds(10));
                } else {
                    cluster_.wake(node);
                }
                return std::nullopt;
            case NodeRace::ReconnectsAndBecomesEligible:
                cluster_.wake(node);
                [[fallthrough]];
            case NodeRace::BecomesEligible:
                return request(state::commands::NodeEligibilityUpdate{
                    .node_id = node.node.id, .eligibility = model::NodeEligibility::Eligible
                });
            case NodeRace::EndsDrain:
                return request(
                    state::commands::NodeDrain{.node_id = node.node.id, .mark_eligible = true}
                );
        }
        NL_UNREACHABLE();
    }

    template <class Body>
    std::optional<state::Command> request(Body body) {
        const state::Snapshot snapshot = cluster_.snapshot();
        const model::Node* known = snapshot.node(body.node_id);
        if (known == nullptr) {
            return std::nullopt;
        }
        model::Node after = *known;
        after.drain_strategy.reset();
        after.scheduling_eligibility = model::NodeEligibility::Eligible;
        body.evals =
            server::node_evaluations(snapshot, after, "node-update", cluster_.wall, life_.rng);
        return state::make_command(body, cluster_.wall, life_.rng.next());
    }

    void change_a_job() {
        const std::string id = fmt::format("agent{}", life_.rng.below(3));
        const auto known = cluster_.snapshot().job("default", id);
        if (known != nullptr && !known->stop && life_.rng.below(2) == 0) {
            operator_.stop(id);
        } else {
            cluster_.run_job(racing_job(id, life_.rng.below(2) == 0));
        }
    }

    Life& life_;
    server::testing::Cluster& cluster_;
    server::testing::Operator operator_{cluster_};
};

}  // namespace

LifeOutcome run_system_races(std::uint64_t seed, const LifeFaults& faults) {
    // A node without room rightly lacks the job.
    LifeFaults with_room = faults;
    with_room.full_nodes = false;
    Life life(seed, with_room);
    SystemRace races(life);
    life.begin_faults();
    for (int step = 0; step < kSystemRaces && life.good(); ++step) {
        const std::size_t race = life.rng.below(kNodeRaceNames.size());
        races.run(static_cast<NodeRace>(race));
        // The next race would evaluate the jobs again, and hide a missed node.
        std::string missed = races.missed_node();
        for (int round = 0; round < kRoundsAfterRace && !missed.empty(); ++round) {
            life.cluster.advance(seconds(10));
            missed = races.missed_node();
        }
        if (!missed.empty()) {
            life.violate(fmt::format("seed {}, after {}: {}", seed, kNodeRaceNames.at(race), missed)
            );
        }
    }
    life.end_faults();
    return life.outcome;
}

}  // namespace nl::sim
