#pragma once
// Whole nodes in virtual time: the client's core as it is (client::Node) with its local state and
// the processes that its supervisor holds, speaking with the leader of a server::testing::Cluster.
// Agents fall and come back to their running tasks, machines lose their power with whatever was not
// yet on disk, sessions are cut. Files and networks succeed, except that
// the data of allocation directories is modelled. Private to sim.

#include "client/node.h"
#include "server/testing/cluster.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::sim {

/// What becomes of a process.
struct ProcessFate {
    /// Ends by itself after this long; nullopt: never.
    std::optional<Duration> runs_for;
    std::int64_t exit_code{0};
    /// Takes this long to end when it is asked to, unless it is killed before.
    Duration ends_within;
    /// Runs for this long before its driver confirms the start.
    Duration confirmed_after{};
};

/// Both clocks at one moment: they drift apart when the calendar is set.
using Moment = client::Now;

struct Process {
    Moment began;
    ProcessFate fate;
    Instant ends = Instant::max();
    bool asked{false};
    /// Its end, kept until the agent has heard of it and says so.
    std::optional<client::ExitResult> result;
};

struct Machine {
    model::Node config;
    /// Null while no agent runs.
    std::unique_ptr<client::Node> agent;
    Moment agent_since;
    /// When the power was lost last.
    Moment powerless;
    /// The power was lost, and no agent has received its allocations from the servers since.
    bool rebooted{false};
    Instant agent_returns = Instant::max();
    server::SessionId session;
    bool connected{false};
    bool cut{false};
    /// When a session that is cut is noticed, and when a new one is tried.
    Instant gives_up = Instant::max();
    Instant comes_again = Instant::max();
    Instant connected_since;
    std::map<std::string, Bytes> disk;
    /// Written, and lost with the power.
    std::vector<client::StateWrite> unsynced;
    std::map<client::TaskId, Process> processes;
    /// What templates wrote, by allocation, task and path.
    std::map<std::string, Bytes> files;
    /// The allocation directories, each with the number that a scenario last wrote there, or 0.
    std::map<Uuid, std::uint64_t> directories;
    /// Until then the container engine is down: its processes run on, but cannot be stopped.
    Instant engine_returns;
    std::deque<client::Event> events;
    /// An event is being worked on.
    bool busy{false};
};

class Machines : public server::testing::Guests {
public:
    Machines(server::testing::Cluster& cluster, Rng rng);
    ~Machines() override;

    void add(const model::Node& node);
    /// The agent falls; what it started runs on. It is back after `away`.
    void crash_agent(Machine& machine, Duration away);
    /// Everything stops; what was written last may be lost.
    void cut_power(Machine& machine, Duration away);
    void cut_session(Machine& machine);
    void mend(Machine& machine);

    /// For those who play what an agent calls: an event of the agent, and a timer.
    void feed(Machine& machine, client::Event event);
    void later(Duration wait, std::function<void()> act);

    void take(const server::LeaderEffects& effects) override;
    Instant next_deadline() const override;
    void tick() override;

    std::map<Uuid, Machine>& all() { return machines_; }
    /// Whether a process of the allocation runs anywhere.
    bool runs(const Uuid& alloc) const;

    std::function<ProcessFate(const client::TaskSpec&)> fate;
    /// An agent is about to start.
    std::function<void(Machine&)> on_boot;
    /// Whether the allocation's checks pass; by default all do.
    std::function<bool(const Uuid& alloc)> check_passes;
    /// A machine is about to lose its power.
    std::function<void(const Machine&)> on_power_cut;
    /// A running process is asked to end.
    std::function<void(Machine&, const client::TaskId&, const Process&)> on_stop;
    /// May alter the allocations that a node receives.
    std::function<void(protocol::AllocChanges&)> on_push;
    /// What an agent asks of CSI plugins.
    std::function<void(Machine&, client::CsiCall)> on_csi;

private:
    void boot(Machine& machine);
    void connect(Machine& machine);
    void disconnect(Machine& machine, const std::string& why);
    void carry_out(Machine& machine, client::Effects effects);
    Result<Bytes> change_directories(Machine& machine, const env::FileCall& call);
    /// Runs `act` after `wait`, unless the machine's agent has stopped in the meantime.
    void later_in_agent(Machine& machine, Duration wait, std::function<void()> act);
    /// Returns false if the engine is up.
    bool postpone(Machine& machine, const client::DriverCall& call);
    void write(Machine& machine, client::StateWrite record);
    void drive(Machine& machine, const client::DriverCall& call);
    void end(Machine& machine, const client::TaskId& id, Process& process, std::int64_t signal);
    client::Now now() const { return {cluster_.now, cluster_.wall}; }

    server::testing::Cluster& cluster_;
    Rng rng_;
    std::map<Uuid, Machine> machines_;
    std::multimap<Instant, std::function<void()>> timers_;
};

}  // namespace nl::sim
