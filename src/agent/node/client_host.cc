// Puts the client side of an agent together from its parts (parts/), and opens, starts and stops
// them in order.
#include "agent/node/client_host.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/node_state_directory.h"
#include "agent/node/parts/node_effects.h"
#include "agent/node/parts/node_facts.h"
#include "agent/node/parts/node_network.h"
#include "agent/node/parts/port_guard.h"
#include "agent/node/self_drain.h"
#include "agent/node/state_lock.h"
#include "agent/publishing/balancer_process.h"
#include "agent/service_manager.h"
#include "client/alloc/alloc_directory.h"
#include "drivers/files/blob_store.h"
#include "drivers/logs/last_error.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "model/node_shutdown.h"

#include <algorithm>
#include <future>
#include <set>
#include <utility>

namespace nl::agent {
namespace {

/// How long tasks may take to end once the servers call this node drained.
constexpr Duration kLastStops = seconds(30);

class ClientHostImpl final : public ClientHost {
public:
    explicit ClientHostImpl(Options options) : setup_{.options = std::move(options)} {}
    ClientHostImpl(const ClientHostImpl&) = delete;
    ClientHostImpl& operator=(const ClientHostImpl&) = delete;
    ~ClientHostImpl() override { stop(); }

    Result<void> open();
    Result<void> start() override;
    void prepare_for_shutdown() override;
    void stop() override;
    void end_tasks(Duration patience) override;
    void finish_stops(
        const std::function<bool(const Uuid& alloc)>& is_unwanted,
        Duration patience,
        const std::function<bool()>& hurried
    ) override;
    void drain(const std::function<bool()>& hurried) override;

    Uuid node_id() const override { return setup_.identity.id; }
    Uuid node_secret() const override { return setup_.identity.secret; }
    std::string connected_to() const override { return session_.status().server; }
    Error problem() const override { return session_.status().problem; }
    void set_servers(std::vector<std::string> servers) override {
        session_.set_servers(std::move(servers));
    }
    void set_vaults(std::vector<VaultOptions> vaults, client::VaultSettings settings) override;
    void set_logs(const ValueMap& logs) override { storage_.logs().reload(logs); }
    StringMap figures() const override { return metrics_.figures(); }
    void add_metrics(api::Metrics& metrics) const override;
    std::vector<std::string> healthy_drivers() const override { return drivers_.healthy(); }

private:
    Result<env::BlobsLoaded> open_local_state();
    Result<void> open_network();
    bool is_running() const { return started_ && !stopped_; }

    // Each part needs only those above it. Making one does nothing yet, and all stay until the host
    // goes: what a late callback reaches is still there.
    io::UniqueFd state_lock_;
    NodeSetup setup_;
    NodeLoop loop_;
    telemetry::HookTimes hook_times_;
    std::unique_ptr<drivers::FileBlobStore> local_state_;
    TaskTable tasks_;
    NodeSession session_{setup_, loop_, hook_times_.traces()};
    NodeStorage storage_{setup_, loop_, tasks_};
    NodeDns names_{setup_, loop_};
    NodeNetwork network_{setup_, loop_, session_, names_};
    PortGuard port_guard_{setup_, loop_};
    NodeDrivers drivers_{setup_, loop_, names_};
    TaskPrograms programs_{loop_, tasks_, drivers_};
    TaskUsage usage_{tasks_, drivers_};
    UsageRecorder history_{setup_, loop_, drivers_};
    SessionCalls calls_{
        {&setup_, &loop_, &session_, &tasks_, &storage_, &usage_, &programs_, &drivers_, &history_}
    };
    mutable NodeMetrics metrics_{{&setup_, &loop_, &tasks_, &session_, &drivers_, &names_}};
    /// Null unless client { publish } says where.
    std::unique_ptr<Publisher> publisher_;
    NodeFingerprinter facts_{setup_, loop_, drivers_, storage_};
    std::unique_ptr<VaultHost> vault_;
    std::unique_ptr<drivers::CheckProber> checks_;
    drivers::CsiHost csi_{[this](client::CsiDone done) { loop_.feed(std::move(done)); }};
    bool started_{false};
    bool is_shutting_down_{false};
    bool stopped_{false};
    /// Accessed only on the loop.
    bool node_started_{false};
};

Result<env::BlobsLoaded> ClientHostImpl::open_local_state() {
    NL_TRY(local_state_, drivers::FileBlobStore::open(setup_.state_dir + "/state"));
    NL_TRY(env::BlobsLoaded loaded, local_state_->load());
    for (const std::string& key : loaded.damaged) {
        io::log_warn("client", "local state record \"{}\" is corrupt and was set aside", key);
    }
    return loaded;
}

Result<void> ClientHostImpl::open_network() {
    NodeNetwork::Handlers handlers;
    handlers.on_attributes = [this](StringMap attributes) {
        facts_.set_network_attributes(std::move(attributes));
        if (node_started_) {
            facts_.publish_fingerprint();
        }
    };
    if (publisher_) {
        handlers.on_routes = std::bind_front(&Publisher::set_tunnel_routes, publisher_.get());
    }
    return network_.open(std::move(handlers));
}

Result<void> ClientHostImpl::open() {
    const Options& options = setup_.options;
    setup_.state_dir = node_state_directory(options.config, options.data_dir);
    setup_.alloc_dir = options.config.alloc_dir.value_or(options.data_dir + "/alloc");
    NL_TRY_VOID(drivers::check_host_networks(host_options(setup_)));
    NL_TRY(state_lock_, lock_client_state(setup_.state_dir));
    NL_TRY(setup_.identity, node_identity(setup_.state_dir));
    session_.open();
    NL_TRY_VOID(io::make_directories(setup_.alloc_dir, 0711));
    NL_TRY(const env::BlobsLoaded loaded, open_local_state());
    NL_TRY_VOID(storage_.open());
    NL_TRY(
        publisher_,
        Publisher::open(
            options.config.publish,
            setup_.state_dir + kBalancerDirectory,
            options.ask_api,
            kPortBindTimeout,
            options.tries_settings
        )
    );
    vault_ = std::make_unique<VaultHost>(
        options.vaults,
        VaultHost::Handlers{
            .on_done = [loop = &loop_](client::VaultDone done) { loop->feed(std::move(done)); },
            .on_attributes = [facts = &facts_](StringMap found
                             ) { facts->set_vault_attributes(std::move(found)); }
        }
    );
    checks_ = std::make_unique<drivers::CheckProber>([this](client::CheckDone done) {
        if (!done.success) {
            done.last_error = drivers::last_error_of_alloc(setup_.alloc_dir, done.alloc);
        }
        loop_.feed(std::move(done));
    });
    setup_.rebooted = was_rebooted(setup_.state_dir);
    setup_.options.agent_problems = [this, others = std::move(setup_.options.agent_problems)] {
        std::vector<model::NodeProblem> out = port_guard_.problems();
        if (others) {
            std::ranges::move(others(), std::back_inserter(out));
        }
        return out;
    };
    NL_TRY_VOID(facts_.open(publisher_.get(), names_));
    NL_TRY_VOID(drivers_.open([this](client::NetworkDone done) {
        loop_.post([this, event = std::move(done)] { network_.network_done(event); });
    }));
    NL_TRY_VOID(names_.open(drivers_.registry().network()));
    NL_TRY_VOID(open_network());

    client::RestoredState restored = client::restore(loaded);
    std::set<Uuid> known;
    std::vector<env::MakeAllocDir> directories;
    for (const auto& [id, alloc] : restored.allocs) {
        known.insert(id);
        if (alloc.alloc) {
            directories.push_back(client::alloc_directory(*alloc.alloc));
        }
        storage_.logs().begin(alloc.alloc.get());
    }
    storage_.files().close_existing(std::move(directories));
    drivers_.registry().network().keep_only(std::move(known));
    calls_.open();

    client::NodeOptions node = node_options(setup_, loaded);
    node.drivers = drivers_.registry().names();
    node.process_id = io::random_seed();
    storage_.open_volumes(node.node, *local_state_, loaded);
    loop_.open(std::move(node), std::move(restored));
    return {};
}

Result<void> ClientHostImpl::start() {
    const NodeEffects effects(
        {.setup = &setup_,
         .loop = &loop_,
         .hook_times = &hook_times_,
         .local_state = local_state_.get(),
         .tasks = &tasks_,
         .storage = &storage_,
         .drivers = &drivers_,
         .names = &names_,
         .session = &session_,
         .calls = &calls_,
         .checks = checks_.get(),
         .programs = &programs_,
         .vault = vault_.get(),
         .csi = &csi_,
         .metrics = &metrics_}
    );
    storage_.start();
    history_.start();
    loop_.start(
        {.on_event =
             [this, effects](const client::Event& event) {
                 network_.observe(event);
                 port_guard_.observe(event);
                 history_.observe(event);
                 effects.note(event);
             },
         .on_effects =
             [this, effects](client::Effects all) {
                 history_.observe(all);
                 effects.carry_out(std::move(all));
             }}
    );
    started_ = true;
    loop_.post([this] {
        if (publisher_) {
            publisher_->follow(
                loop_.node().catalogue(), setup_.identity.id, setup_.identity.secret
            );
        }
        loop_.start_node();
        node_started_ = true;
        port_guard_.start();
        facts_.publish_fingerprint();
    });
    usage_.start();
    vault_->start();
    if (publisher_) {
        publisher_->start([this] { loop_.post([this] { facts_.publish_fingerprint(); }); });
    }
    facts_.start();
    return session_.start([calls = &calls_] { calls->session_lost(); });
}

// Also after an open() that failed half way.
void ClientHostImpl::prepare_for_shutdown() {
    is_shutting_down_ = is_running() && is_machine_shutting_down();
    if (!is_shutting_down_ || connected_to().empty()) {
        return;
    }
    io::log_info("client", "the machine is shutting down: notifying the servers");
    facts_.announce_shutdown();
    constexpr Duration kAnnouncementTimeout = seconds(2);
    await_node_attribute(
        {.ask = setup_.options.ask_api,
         .node = setup_.identity.id,
         .secret = setup_.identity.secret,
         .how = {},
         .hurried = [end = io::now() + kAnnouncementTimeout] { return io::now() >= end; }},
        model::kShuttingDownAttribute
    );
}

void ClientHostImpl::stop() {
    if (std::exchange(stopped_, true)) {
        return;
    }
    // What brings the node work.
    facts_.stop();
    if (publisher_) {
        publisher_->stop();
    }
    if (started_) {
        session_.stop();
    }
    calls_.cancel_reads();
    usage_.stop();
    storage_.stop_logs();
    loop_.stop();
    history_.stop();
    network_.stop();
    port_guard_.stop(!started_ || !loop_.node().all_ended());

    // What the node has given work, and uses drivers or files for it.
    if (vault_) {
        vault_->stop();
    }
    csi_.stop();
    calls_.stop_agent_calls();
    programs_.stop();
    checks_.reset();
    storage_.stop_outputs();
    calls_.stop_reads();

    if (publisher_) {
        publisher_->release_balancer(!started_ || !loop_.node().all_ended());
    }
    if (started_ && loop_.node().all_ended()) {
        // Nothing is left that they would have to keep. The supervisor last: the drivers start it
        // anew if they miss it for long.
        names_.end_server();
        drivers_.registry().supervised().end_helpers();
    }
    if (is_shutting_down_ && !loop_.node().all_ended()) {
        io::log_info(
            "client", "waiting for the tasks with a kill_signal, up to their kill_timeout"
        );
        drivers_.registry().supervised().interrupt_tasks();
    }
    drivers_.stop();
    names_.stop();
    storage_.stop();
}

void ClientHostImpl::end_tasks(Duration patience) {
    if (!is_running()) {
        return;
    }
    loop_.feed(client::Leave{});
    static_cast<void>(loop_.wait_until(&client::Node::all_ended, patience, {}));
}

void ClientHostImpl::finish_stops(
    const std::function<bool(const Uuid& alloc)>& is_unwanted,
    Duration patience,
    const std::function<bool()>& hurried
) {
    if (!is_running()) {
        return;
    }
    const auto none_is_left = [is_unwanted](const client::Node& node) {
        return std::ranges::none_of(node.allocs(), [&](const client::AllocSummary& alloc) {
            return !alloc.terminal && (alloc.stopping || is_unwanted(alloc.id));
        });
    };
    static_cast<void>(loop_.wait_until(none_is_left, patience, hurried));
}

void ClientHostImpl::drain(const std::function<bool()>& hurried) {
    if (!is_running() || !setup_.options.config.drain_on_shutdown) {
        return;
    }
    io::log_info("client", "draining this node before shutdown");
    const Instant deadline = io::now() + drain_deadline(*setup_.options.config.drain_on_shutdown);
    const auto drained = drain_self(
        {.ask = setup_.options.ask_api,
         .node = setup_.identity.id,
         .secret = setup_.identity.secret,
         .how = *setup_.options.config.drain_on_shutdown,
         .hurried = hurried}
    );
    if (!drained) {
        io::log_warn("client", "failed to drain this node: {}", drained.error().message);
        return;
    }
    const auto none_stops = [](const client::Node& node) {
        return std::ranges::none_of(node.allocs(), [](const client::AllocSummary& alloc) {
            return alloc.stopping && !alloc.terminal;
        });
    };
    if (!loop_.wait_until(none_stops, kLastStops, hurried)) {
        return;
    }
    const auto no_disk_is_awaited = [](const client::Node& node) {
        return std::ranges::none_of(node.allocs(), &client::AllocSummary::is_disk_to_be_fetched);
    };
    if (loop_.wait_until(no_disk_is_awaited, std::max(deadline - io::now(), kLastStops), hurried)) {
        io::log_info("client", "this node is drained");
    } else {
        io::log_warn("client", "leaving before all sticky disks were copied to their new nodes");
    }
}

void ClientHostImpl::set_vaults(std::vector<VaultOptions> vaults, client::VaultSettings settings) {
    std::promise<std::shared_ptr<VaultHost::Clusters>> replaced;
    loop_.post([&] {
        loop_.node().use_vaults(settings);
        replaced.set_value(vault_->replace(vaults));
    });
    replaced.get_future().get().reset();
}

void ClientHostImpl::add_metrics(api::Metrics& metrics) const {
    metrics_.add_tasks(metrics);
    storage_.logs().add_metrics(metrics, setup_.options.name);
    if (publisher_) {
        publisher_->add_metrics(metrics, setup_.options.name);
    }
    metrics_.add_node(metrics);
}

}  // namespace

Result<std::unique_ptr<ClientHost>> ClientHost::create(Options options) {
    auto host = std::make_unique<ClientHostImpl>(std::move(options));
    NL_TRY_VOID(host->open());
    return host;
}

}  // namespace nl::agent
