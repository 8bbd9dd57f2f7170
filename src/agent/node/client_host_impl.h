#pragma once
// The client side of an agent as it is built: the node's core (client/node.h) on a loop of its own,
// and what carries out its effects: drivers, files, local state, checks, reads, the session to the
// servers. Owns them all. Included by the client_*.cc files that it is written in; everybody else
// knows ClientHost. Events come from any thread by feed(); what has no lock is the loop's.

#include "agent/dns/name_service.h"
#include "agent/log_forwarding/log_forwarding.h"
#include "agent/metrics/client_metrics.h"
#include "agent/node/client_host.h"
#include "agent/node/parts/agent_calls.h"
#include "agent/node/parts/usage_history.h"
#include "agent/node/vault_host.h"
#include "agent/publishing/publisher.h"
#include "client/node.h"
#include "drivers/artifacts/fetcher.h"
#include "drivers/checks.h"
#include "drivers/files/blob_store.h"
#include "drivers/files/host_volumes.h"
#include "drivers/files/task_files.h"
#include "drivers/fingerprint/host.h"
#include "drivers/outputs/outputs.h"
#include "drivers/reads.h"
#include "drivers/registry.h"
#include "drivers/secret_plugins.h"
#include "drivers/usage/host_stats.h"
#include "io/clock.h"
#include "io/grpc/node_client.h"
#include "io/loop.h"
#include "protocol/node_session.h"
#include "telemetry/hook_times.h"

#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace nl::agent {

class ClientHostImpl final : public ClientHost {
public:
    explicit ClientHostImpl(Options options)
        : options_(std::move(options)), loop_({.name = "node"}) {}
    ~ClientHostImpl() override { stop(); }

    Result<void> open();
    Result<void> start() override;
    void end_tasks(Duration patience) override;
    void finish_stops(
        const std::function<bool(const Uuid& alloc)>& is_unwanted,
        Duration patience,
        const std::function<bool()>& hurried
    ) override;
    void drain(const std::function<bool()>& hurried) override;
    void stop() override;

    Uuid node_id() const override { return identity_.id; }
    std::string connected_to() const override {
        const std::lock_guard lock(mutex_);
        return session_server_;
    }
    std::string problem() const override {
        const std::lock_guard lock(mutex_);
        return problem_;
    }
    void set_servers(std::vector<std::string> servers) override {
        loop_.must_post([this, known = std::move(servers)]() mutable {
            if (session_) {
                session_->set_servers(std::move(known));
            }
        });
    }
    void set_vaults(std::vector<VaultOptions> vaults, client::VaultSettings settings) override {
        std::promise<std::shared_ptr<VaultHost::Clusters>> replaced;
        loop_.must_post([&] {
            node_->use_vaults(settings);
            replaced.set_value(vault_->replace(vaults));
        });
        replaced.get_future().get().reset();
    }
    void set_logs(const ValueMap& logs) override { logs_->reload(logs); }
    StringMap figures() const override;
    void add_metrics(api::Metrics& metrics) const override;
    std::vector<std::string> healthy_drivers() const override {
        const std::lock_guard lock(mutex_);
        return healthy_;
    }

private:
    client::Now now() const { return {.instant = io::now(), .wall = io::wall_now()}; }

    // client_facts.cc
    drivers::HostOptions host_options() const;
    model::Node facts() const;
    model::Node make_node() const;

    // client_effects.cc
    /// Any thread.
    void feed(client::Event event);
    void handle(client::Event event);
    void carry_out(client::Effects effects);
    void arm();
    /// Waits until `reached`, which is asked on the loop after each event. False: not within
    /// `patience`, or `hurried` (may be empty) says that nobody wants to wait any longer.
    bool wait_until(
        std::function<bool()> reached, Duration patience, const std::function<bool()>& hurried
    );
    /// True if it was about a volume.
    bool serve_volume(const client::ReadCall& read);
    void look_at_disk();
    void send(const protocol::NodeToServer& frame);
    void end_call(std::uint64_t call, const Result<void>& result);

    /// Whether it writes no more. Any thread.
    bool task_is_dead(const Uuid& alloc, const std::string& task) const;

    // client_names.cc
    /// Nothing where the configuration does not want it.
    Result<void> start_names(const std::string& state_dir);
    /// On the loop.
    void follow_services();
    void tell_names_all();
    void ask_region(NamesForeign wanted);
    /// On the loop: whose question comes from which address.
    void note_network(const client::NetworkDone& event);

    // client_programs.cc
    /// A program beside a task, killed after `timeout`. `done` comes on the loop, with how it ended
    /// and what it said, up to kMaxSaidBytes of it.
    using ProgramDone = std::function<void(Result<std::int64_t> code, std::string said)>;
    using StartProgram =
        std::function<Result<std::unique_ptr<client::ExecProcess>>(client::ExecHandlers)>;
    void run_program(StartProgram start, Duration timeout, ProgramDone done);
    void run_script(client::ScriptCall script);
    void run_check(const client::CheckWork& check);
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const Uuid& alloc,
        const std::string& task,
        const client::ExecSpec& spec,
        client::ExecHandlers handlers
    );

    // client_usage.cc
    void note_running(const client::DriverEvent& event);
    void remember_states(const protocol::StatusBatch& batch);
    void count_load();
    void add_task_figures(api::Metrics& metrics) const;
    /// Carries over what is known of tasks that are still there.
    void follow_tasks(std::shared_ptr<const std::vector<client::TaskSummary>> tasks) const;
    Result<model::AllocResourceUsage> alloc_usage(const Uuid& alloc, const std::string& task) const;
    std::set<Uuid> running_allocs() const;
    /// On `measuring_`, every kUsageEvery.
    void measure_usage();
    void tell_usage(
        const std::vector<std::string>& ids, const std::function<bool(model::AllocUsage)>& each
    ) const;

    Options options_;
    NodeIdentity identity_;
    std::string alloc_dir_;
    std::string intro_token_;
    io::EventLoop loop_;
    std::unique_ptr<drivers::FileBlobStore> blobs_;
    /// Change scripts of templates that run now.
    std::map<std::uint64_t, std::shared_ptr<client::ExecProcess>> scripts_;
    /// Starts them; made with the first one.
    std::unique_ptr<io::EventLoop> programs_;
    std::uint64_t next_script_{0};
    std::unique_ptr<drivers::HostVolumes> volumes_;
    std::unique_ptr<drivers::Outputs> outputs_;
    std::unique_ptr<drivers::ArtifactFetcher> fetcher_;
    std::unique_ptr<drivers::SecretPlugins> secret_plugins_;
    /// Before files_, whose threads hand it what stays of an allocation.
    std::unique_ptr<LogForwarding> logs_;
    std::unique_ptr<drivers::DiskTaskFiles> files_;
    std::unique_ptr<drivers::CheckProber> checks_;
    std::unique_ptr<drivers::Registry> drivers_;
    /// After drivers_, whose threads ask it: it is ended behind them.
    std::unique_ptr<NameService> names_;
    /// The loop's: allocations by the address in their own network.
    std::map<std::string, Uuid> addresses_;
    /// The loop's: 0 until somebody asks for a service.
    std::uint64_t names_subscription_{0};
    std::unique_ptr<drivers::Reads> reads_;
    UsageHistory usage_history_;
    std::unique_ptr<io::EventLoop> measuring_;
    /// Null unless client { publish } says where.
    std::unique_ptr<Publisher> publisher_;
    std::unique_ptr<AgentCalls> agent_calls_;
    std::unique_ptr<VaultHost> vault_;
    std::unique_ptr<client::Node> node_;
    /// The loop's.
    std::unique_ptr<io::NodeClient> session_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};
    bool started_{false};
    /// The loop's: what the agent's end waits for.
    struct Awaited {
        std::function<bool()> reached;
        std::promise<void> promise;
    };
    std::shared_ptr<Awaited> awaited_;
    bool stopped_{false};
    std::thread slow_facts_;
    /// The loop's: what slow_facts_ found.
    StringMap more_attributes_;
    /// The loop's: what vault_ found.
    StringMap vault_attributes_;
    std::vector<model::NodeDeviceResource> devices_;
    /// Those that the configuration names.
    std::vector<model::NodeDeviceResource> own_devices_;

    mutable std::mutex mutex_;
    std::string session_server_;
    /// Why there is no session, as it was logged; "" while there is one.
    std::string problem_;
    /// When a server last answered a heartbeat, and how long it will wait for the next.
    Instant heartbeat_at_;
    Duration heartbeat_ttl_;
    std::vector<std::string> healthy_;
    /// Tasks whose logs are complete, for followers; only of allocations that are not removed.
    std::map<Uuid, std::map<std::string, bool>> dead_tasks_;
    ClientLoad load_;
    /// With publish_allocation_metrics.
    std::shared_ptr<const std::vector<client::TaskSummary>> tasks_ =
        std::make_shared<const std::vector<client::TaskSummary>>();
    /// The loop's: load_ will be counted anew soon.
    bool counting_{false};
    /// The loop's: how long after a change it is counted.
    Duration count_pause_;
    mutable drivers::HostStatsReader host_stats_;
    mutable CpuTicks ticks_;
    // Of whoever collects the metrics: the tasks of the last collection and, in the same order,
    // what the next one needs of them.
    mutable std::shared_ptr<const std::vector<client::TaskSummary>> measured_tasks_;
    mutable std::vector<TaskCounts> task_counts_;
    mutable std::uint64_t tick_reads_{0};
    /// The loop's.
    telemetry::HookTimes hooks_;
    /// What runs, as the drivers told, and under which driver.
    std::map<Uuid, std::map<client::TaskId, std::string>> running_;
};

}  // namespace nl::agent
