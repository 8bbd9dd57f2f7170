#pragma once
// The fully simulated nodes of a scenario, and their faults. Private to sim.

#include "sim/life.h"
#include "sim/lives/machines.h"

#include <fmt/format.h>

#include <iterator>
#include <optional>
#include <utility>

namespace nl::sim {

/// Injects node faults in addition to those of Life.
class Field {
public:
    Field(Life& life, const LifeFaults& faults)
        : machines(life.cluster, life.rng.fork()), life_(life), faults_(faults) {
        const std::uint64_t count = 2 + life.rng.below(3);
        for (std::uint64_t n = 1; n <= count; ++n) {
            model::Node node =
                sched::testing::make_node(node_id(n), fmt::format("n{}", n), 40'000, 80'000);
            const std::string address = fmt::format("10.0.0.{}", n);
            node.attributes["unique.network.ip-address"] = address;
            node.node_resources->node_networks[0].addresses[0].address = address;
            machines.add(node);
        }
        life.cluster.advance(seconds(2));
    }

    void begin_faults() {
        faulty_ = true;
        life_.begin_faults();
    }
    void end_faults() {
        faulty_ = false;
        for (auto& [id, machine] : machines.all()) {
            machines.mend(machine);
        }
        life_.end_faults();
    }
    void step(Duration span) {
        if (faulty_ && faults_.node_loss && life_.rng.below(6) == 0) {
            Machine& machine = any();
            const Duration away = seconds(life_.rng.between(1, 90));
            switch (life_.rng.below(4)) {
                case 0:
                    machines.cut_power(machine, away);
                    break;
                case 1:
                    machine.cut ? machines.mend(machine) : machines.cut_session(machine);
                    break;
                default:
                    machines.crash_agent(machine, away);
                    break;
            }
        }
        life_.step(span);
    }
    Machine& any() {
        auto at = machines.all().begin();
        std::advance(at, static_cast<long>(life_.rng.below(machines.all().size())));
        return at->second;
    }

    /// Drains a node, or reopens the one that is drained.
    void change_drain() {
        if (drained_) {
            reopen();
            return;
        }
        drained_ = any().config.id;
        life_.drain(*drained_);
    }
    void reopen() {
        if (drained_) {
            life_.reopen(*std::exchange(drained_, std::nullopt));
        }
    }

    Machines machines;

private:
    Life& life_;
    LifeFaults faults_;
    bool faulty_{false};
    std::optional<Uuid> drained_;
};

}  // namespace nl::sim
