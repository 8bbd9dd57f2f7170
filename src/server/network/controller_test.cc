// Runs the controller against a real store and simulated nodes, in virtual time.

#include "server/network/controller.h"

#include "base/rng.h"
#include "overlay/callers.h"
#include "state/commands/records.h"
#include "state/queries/network.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace nl::server {
namespace {

class NetworkSimulation : public ::testing::Test {
protected:
    static Uuid node_id(std::uint64_t n) { return state::testing::id_of(1000 + n); }

    void SetUp() override {
        state::commands::NetworkWrite write;
        write.values[overlay::key_of<overlay::Config>()] = encode(overlay::Config{.port = 1});
        world.apply(write);
        model::Job job = state::testing::job("web");
        job.task_groups[0].networks.emplace_back().mode = "bridge";
        job.task_groups[0].services.emplace_back().name = "web";
        job.task_groups[0].services[0].port_label = "8080";
        world.add_job(job);
    }

    void notify(const state::Effects& effects) {
        leader->state_changed({effects}, world.store.snapshot());
    }

    void connect(std::uint64_t n) {
        overlay::NodeMessage message;
        message.report = overlay::Report{.public_key = fmt::format("{:32}", n), .ready = true};
        if (const auto* replica = overlay::lookup(replicas, node_id(n))) {
            message.digests = replica->digests();
        }
        leader->receive(node_id(n), std::move(message));
    }

    /// Only every `stride`th node keeps a replica, to save memory.
    void add_nodes(std::uint64_t count, std::uint64_t stride) {
        for (; nodes < count; ++nodes) {
            notify(world.add_node(nodes));
            if (nodes % stride == 0) {
                replicas[node_id(nodes)];
            }
            connect(nodes);
        }
    }

    void place(std::uint64_t node, std::uint32_t count) {
        state::Effects effects;
        for (const Uuid& id : world.place("web", node, count)) {
            effects.allocs.emplace_back().id = id;
            allocs.push_back(id);
        }
        notify(effects);
    }

    /// A lost node receives nothing, and returns with an outdated replica.
    void set_lost(std::uint64_t n, bool is_lost) {
        state::commands::NodeStatusUpdate command;
        command.nodes.push_back(
            {.node_id = node_id(n),
             .status = is_lost ? model::NodeStatus::Down : model::NodeStatus::Ready}
        );
        notify(world.apply(command));
        if (is_lost) {
            lost.insert(n);
            leader->disconnected(node_id(n));
        } else {
            lost.erase(n);
            connect(n);
        }
    }

    void commit() {
        if (const auto write = std::exchange(in_flight, std::nullopt)) {
            const state::Effects effects = world.apply(*write);
            EXPECT_TRUE(effects.result);
            notify(effects);
            leader->written(effects.index, now);
        }
    }

    /// Checks that no leader ever announces an address that a live allocation has.
    void check_announcement(const overlay::Entry& entry) {
        if (!entry.key.starts_with(overlay::Member::kPrefix) || entry.value.empty()) {
            return;
        }
        const overlay::Member member = *decode<overlay::Member>(entry.value);
        const Uuid previous = std::exchange(holders[member.address], member.alloc);
        const state::Snapshot snapshot = world.store.snapshot();
        if (const auto alloc = snapshot.alloc(previous); alloc && previous != member.alloc) {
            ++reused;
            EXPECT_TRUE(alloc->client_terminal() || snapshot.node(alloc->node_id()) == nullptr);
        }
    }

    /// Returns whether anything happened. A write commits one step after it was planned, so other
    /// commands overtake it. A leader that `crashes` may or may not commit its write.
    bool step(bool crashes = false) {
        now = now + seconds(1);
        commit();
        const auto output = leader->advance(world.store.snapshot(), now, world.time);
        for (const auto& [node, message] : output.send) {
            const overlay::Update update = *decode<overlay::Update>(message);
            if (node == output.send.front().first) {
                for (const overlay::Entry& entry : update.entries) {
                    check_announcement(entry);
                }
            }
            if (!crashes || rng.below(2) == 0) {
                replicas.at(node).apply(update);
            }
            if (update.resync) {
                leader->receive(node, {.digests = replicas.at(node).digests()});
            }
        }
        if (!crashes || rng.below(2) == 0) {
            in_flight = output.write;
        }
        if (crashes) {
            commit();
            leader = std::make_unique<NetworkController>();
            for (std::uint64_t n = 0; n < nodes; ++n) {
                if (!lost.contains(n)) {
                    connect(n);
                }
            }
        }
        return output.write || !output.send.empty();
    }

    overlay::View settle() {
        for (int steps = 0; steps < 100 && step(); ++steps) {
        }
        EXPECT_GT(leader->next_deadline(), now);
        overlay::View view;
        for (const overlay::Entry& entry : replicas.begin()->second.entries()) {
            view.apply(entry);
        }
        return view;
    }

    void expect_convergence() {
        const overlay::View view = settle();
        for (const auto& [id, replica] : replicas) {
            ASSERT_EQ(replica.digests(), replicas.begin()->second.digests());
        }
        const state::Snapshot snapshot = world.store.snapshot();
        std::set<overlay::Address> used;
        for (const model::Node& node : snapshot.nodes()) {
            for (const overlay::Address subnet :
                 view.nodes().at(overlay::key_of<overlay::Node>(node.id.str())).subnets) {
                ASSERT_TRUE(used.insert(subnet).second);
            }
        }
        for (const state::AllocView alloc : snapshot.allocs()) {
            const overlay::Member* member = view.member(alloc.id());
            ASSERT_EQ(
                member != nullptr,
                !alloc.client_terminal() && snapshot.node(alloc.node_id()) != nullptr
            );
            if (member != nullptr) {
                ASSERT_TRUE(used.insert(member->address).second);
                ASSERT_EQ(view.node_at(member->address)->id, alloc.node_id());
                ASSERT_EQ(
                    addresses.emplace(alloc.id(), member->address).first->second, member->address
                );
            }
        }
        EXPECT_EQ(NetworkLeases(snapshot).all().size(), used.size() + view.services().size());
    }

    void run_with_faults(int rounds) {
        for (int round = 0; round < rounds; ++round) {
            for (int i = 0; i < 20; ++i) {
                if (const std::uint64_t node = rng.below(nodes);
                    world.store.snapshot().node(node_id(node)) != nullptr) {
                    place(node, 3);
                    notify(world.report(
                        allocs[rng.below(allocs.size())], model::AllocClientStatus::Complete
                    ));
                }
                if (i % 4 == 0) {
                    set_lost(rng.below(nodes), true);
                }
                step(i % 10 == round % 10);
            }
            while (!lost.empty()) {
                set_lost(*lost.begin(), false);
            }
            notify(world.apply(state::commands::NodeDeregister{.nodes = {node_id(rng.below(nodes))}}
            ));
            expect_convergence();
        }
    }

    state::testing::World world;
    std::unique_ptr<NetworkController> leader = std::make_unique<NetworkController>();
    std::map<Uuid, overlay::Directory> replicas;
    std::map<Uuid, overlay::Address> addresses;
    /// The allocation for which each address was last announced.
    std::map<overlay::Address, Uuid> holders;
    int reused{0};
    std::optional<state::commands::NetworkWrite> in_flight;
    std::set<std::uint64_t> lost;
    std::vector<Uuid> allocs;
    std::uint64_t nodes{0};
    Instant now;
    Rng rng{7};
};

TEST_F(NetworkSimulation, AddressesStayUniqueUnderLeaderChangesAndLostNodes) {
    add_nodes(20, 1);
    run_with_faults(10);
}

TEST_F(NetworkSimulation, AThousandNodesConverge) {
    add_nodes(1000, std::getenv("NL_LONG") != nullptr ? 1 : 20);
    run_with_faults(2);
}

TEST_F(NetworkSimulation, AnAddressIsReusedOnlyAfterItsAllocationHasStopped) {
    add_nodes(1, 1);
    place(0, 240);
    for (int i = 0; i < 100; ++i) {
        std::swap(allocs[rng.below(allocs.size())], allocs.back());
        notify(world.report(allocs.back(), model::AllocClientStatus::Complete));
        allocs.pop_back();
        place(0, 1);
        step(rng.below(5) == 0);
    }
    expect_convergence();
    EXPECT_GT(reused, 0);
}

TEST_F(NetworkSimulation, TheLastInstanceStaysUntilItIsReplaced) {
    add_nodes(2, 2);
    place(1, 1);
    const Uuid last = allocs.back();
    const overlay::Address address = settle().member(last)->address;
    model::AllocStatus status;
    status.alloc_id = last;
    status.client_status = model::AllocClientStatus::Lost;
    status.network_status =
        model::AllocNetworkStatus{.private_address = overlay::format_address(address)};
    set_lost(1, true);
    notify(world.apply(state::commands::AllocClientUpdate{{status}, {}}));
    for (const bool leader_changes : {false, true}) {
        step(leader_changes);
        const overlay::View view = settle();
        const auto instances = view.instances_of("service/default/web");
        ASSERT_EQ(instances.size(), 1U);
        EXPECT_EQ(instances.front()->address, address);
        EXPECT_FALSE(view.node_at(address)->down) << "callers would reset their connections";
    }

    place(0, 1);
    model::ServiceRegistration successor;
    successor.id = "successor";
    successor.service_name = successor.job_id = "web";
    successor.namespace_ = "default";
    successor.node_id = node_id(0);
    successor.alloc_id = allocs.back();
    notify(world.apply(state::commands::ServiceUpsert{{successor}}));
    EXPECT_EQ(settle().member(last), nullptr);
    notify(world.apply(state::commands::ServiceDelete{{{"default", successor.id}}}));
    const overlay::View view = settle();
    EXPECT_TRUE(view.instances_of("service/default/web").empty());
    EXPECT_TRUE(view.node_at(address)->down);
}

TEST_F(NetworkSimulation, TheCallersThatAllowNamesAreRecorded) {
    add_nodes(1, 1);
    model::Job job = *world.store.snapshot().job("default", "web");
    const auto callers_with = [&](std::vector<std::string> allow) {
        job.task_groups[0].services[0].allow = std::move(allow);
        notify(world.add_job(job));
        settle();
        std::vector<std::string> out;
        for (const auto& entry : state::network_records<overlay::Caller>(world.store.snapshot())) {
            out.push_back(entry.first);
        }
        return out;
    };
    EXPECT_EQ(
        callers_with({"job:shop", "ops/Api", "*", "peer:laptop"}),
        (std::vector<std::string>{"default/job:shop", "ops/api"})
    );
    EXPECT_TRUE(callers_with({"job:shop", "node:*"}).empty());
}

TEST_F(NetworkSimulation, AFullNodeGetsMoreSubnets) {
    add_nodes(1, 1);
    place(0, 600);
    expect_convergence();
    EXPECT_EQ(settle().nodes().begin()->second.subnets.size(), 3U);
}

TEST_F(NetworkSimulation, AServiceKeepsItsAddressForADay) {
    add_nodes(1, 1);
    const auto services = settle().services();
    ASSERT_EQ(services.size(), 1U);
    const model::Job job = *world.store.snapshot().job("default", "web");
    for (const Duration absence : {hours(23), hours(25)}) {
        notify(world.apply(
            state::commands::JobDeregister{.namespace_ = "default", .job_id = "web", .purge = true}
        ));
        for (const Duration pause : {minutes(2), absence}) {
            now = now + pause;
            world.time = world.time + pause;
            EXPECT_TRUE(settle().services().empty());
        }
        notify(world.add_job(job));
        EXPECT_EQ(settle().services() == services, absence < hours(24));
    }
}

TEST_F(NetworkSimulation, LeasesSurviveASnapshotAndRejectAStaleWrite) {
    add_nodes(1, 1);
    const overlay::Cidr range = settle().config()->range;
    state::commands::NetworkWrite write;
    NetworkLeases().lease_subnet(range, "node/other", write);
    EXPECT_FALSE(world.apply(write).result);
    auto restored = state::testing::loaded(state::testing::saved(world.store.snapshot()));
    ASSERT_TRUE(restored);
    EXPECT_EQ(NetworkLeases(restored->snapshot()).all().size(), 2U);
}

}  // namespace
}  // namespace nl::server
