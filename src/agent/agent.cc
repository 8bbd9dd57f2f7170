#include "agent/agent.h"

#include "agent/agent_main.h"
#include "agent/agent_view.h"
#include "agent/backups/backup_upkeep_loop.h"
#include "agent/backups/cluster_backups.h"
#include "agent/backups/store_check.h"
#include "agent/cluster_port_check.h"
#include "agent/config/addresses/address_template.h"
#include "agent/config/client_options.h"
#include "agent/config/consul_config.h"
#include "agent/config/server_settings.h"
#include "agent/config/value_options.h"
#include "agent/crash_handling.h"
#include "agent/host_data.h"
#include "agent/managed_tls/managed_tls.h"
#include "agent/managed_tls/rejection.h"
#include "agent/metrics/metric_rules.h"
#include "agent/metrics/telemetry.h"
#include "agent/http/region_request.h"
#include "agent/settings_sync.h"
#include "api/regions/global_writes.h"
#include "drivers/csi/csi_host.h"
#include "io/code_pages.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "server/verdicts/machine_condition.h"
#include "telemetry/traces/tracer.h"
#include "wire/value_json.h"

#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>

namespace nl::agent {
namespace {

constexpr Duration kRefreshInterval = seconds(1);
/// After so many the start is over, with all that followed it.
constexpr int kRefreshesOfStart = 5;
/// How long the tasks of an agent without a data directory may take to end with it.
constexpr Duration kLastTasks = seconds(10);
/// How long tasks that were stopped may take to end before the agent does.
constexpr Duration kStoppedTasks = seconds(10);
/// How long the other servers may take to let this one go.
constexpr Duration kLeaveCluster = seconds(5);

std::string host_name() {
    char name[256] = {};
    gethostname(name, sizeof(name) - 1);
    return name;
}

bool acl_enabled(const Config& c) {
    return c.acl && c.acl->enabled.value_or(false);
}

std::string replication_token(const Config& c) {
    return c.acl ? c.acl->replication_token.value_or("") : "";
}

/// Whether its job was stopped, though the servers may not have told the node yet.
bool is_stopped(const state::Snapshot& state, const Uuid& id) {
    const auto alloc = state ? state.alloc(id) : std::nullopt;
    if (!alloc || alloc->client_terminal()) {
        return false;
    }
    const auto job = state.job(alloc->namespace_(), alloc->job_id());
    return alloc->server_terminal() || job == nullptr || job->stop;
}

}  // namespace

Agent::Agent(Options options) : options_(std::move(options)) {}

Agent::~Agent() {
    stop({});
    if (!temporary_dir_.empty()) {
        drivers::detach_mounts_below(temporary_dir_);
        std::error_code ignored;
        std::filesystem::remove_all(temporary_dir_, ignored);
    }
}

Result<std::unique_ptr<Agent>> Agent::start(Options options) {
    std::unique_ptr<Agent> agent(new Agent(std::move(options)));
    NL_TRY_VOID(agent->begin());
    return agent;
}

ApiBackend& Agent::backend() {
    return server_ ? static_cast<ApiBackend&>(server_->backend()) : *client_backend_;
}

Result<void> Agent::begin() {
    const Config& c = options_.config;
    server_enabled_ = c.server && c.server->enabled.value_or(false);
    client_enabled_ = c.client && c.client->enabled.value_or(false);
    name_ = c.name.value_or(host_name());
    NL_TRY_VOID(prepare_directories());
    NL_TRY_VOID(set_up_crash_handling(data_dir_));
    NL_TRY_VOID(find_addresses());
    NL_TRY_VOID(open_managed_tls());
    housekeeping_ = std::make_unique<io::EventLoop>(io::EventLoop::Options{.name = "agent"});
    NL_TRY(sinks_, MetricsSink::open(c.telemetry));
    NL_TRY_VOID(begin_traces());
    if (server_enabled_) {
        NL_TRY_VOID(begin_server());
    } else {
        NL_TRY(auto peers, io::PeerClient::create(options_.rpc_tls));
        client_backend_ = std::make_unique<ClientBackend>(std::move(peers), c.client->servers);
    }
    host_data_ = host_data(data_dir_);
    pump_ = std::make_unique<ApiPump>(backend());
    pump_->set_agent_calls([this](const api::WaitServer& call) { return agent_call(call); });
    NL_TRY_VOID(begin_audit());
    begin_replication();
    pump_->start();
    publish();
    NL_TRY_VOID(begin_http());
    if (server_) {
        batch_queue_->attach(server_->backend(), *pump_, audit_.get());
        NL_TRY_VOID(server_->start(http_advertised_, *pump_));
        cluster_port_ = std::make_shared<ClusterPortCheck>(options_.config, name_, [this] {
            return server_->contexts().make();
        });
    }
    if (c.consul_api) {
        consul_ = std::make_unique<ConsulListeners>(*pump_, audit_);
    }
    if (client_enabled_) {
        NL_TRY_VOID(begin_client());
    }
    if (consul_) {
        std::optional<ConsulRegistrar::Options> node;
        if (client_) {
            const std::string& folder = data_dir_.empty() ? temporary_dir_ : data_dir_;
            node = {client_->node_id(), client_->node_secret(), folder + "/consul-services"};
        }
        NL_TRY_VOID(consul_->open(c, options_.http_tls, {name_, host_name()}, node, options_.mode->owners(c, options_.dev)));
    }
    begin_discovery();
    watch_certificates(options_.rpc_tls, options_.http_tls);
    metrics_due_ = {};
    publish();
    housekeeping_->start();
    housekeeping_->must_post([this] { refresh(); });
    if (replication_) {
        replication_->start();
    }
    if (server_) {
        NL_TRY(const auto images, image_settings({}, c.client ? &*c.client : nullptr));
        backup_upkeep_ = std::make_shared<BackupUpkeepLoop>(
            *pump_, StringMap(images.volumes.begin(), images.volumes.end()), data_dir_
        );
    }
    NL_TRY_VOID(start_managed_tls());
    return write_addresses();
}

Result<void> Agent::open_managed_tls() {
    if (options_.config.managed_tls) {
        NL_TRY(managed_tls_, ManagedTls::open(options_.config, addresses_));
        std::ranges::copy(managed_tls_->servers(), std::back_inserter(join_));
        tls_expiry_.expect_renewals();
    }
    return {};
}

Result<void> Agent::start_managed_tls() {
    if (!managed_tls_) {
        return {};
    }
    if (server_) {
        const Config& c = options_.config;
        NL_TRY(ImageSettings images, image_settings(*c.server, c.client ? &*c.client : nullptr));
        backups_ = std::make_shared<ClusterBackups>(
            ClusterBackups::Parts{*pump_, std::move(images), data_dir_}
        );
    }
    const auto standing = [this] {
        RejectionWatch::Standing out{.is_connected = true};
        if (client_) {
            out.session_error = client_->problem();
            out.is_connected = out.session_error.message.empty();
        }
        if (server_) {
            const api::ClusterView cluster = backend().context().cluster;
            out.is_connected = out.is_connected && cluster.leader != raft::kNobody;
            for (const api::Peer& peer : cluster.peers) {
                if (peer.id != cluster.self && !peer.http_address.empty()) {
                    out.peers.push_back(peer.http_address);
                    out.is_connected = out.is_connected && peer.alive;
                }
            }
        }
        return out;
    };
    rejection_ = std::make_shared<RejectionWatch>(RejectionWatch::Parts{
        .files = cluster_files(options_.config),
        .region = options_.config.region.value_or("global"),
        .node_id = client_ ? client_->node_id().str() : "",
        .server_id = server_ ? fmt::format("{}", server_->own().id()) : "",
        .standing = standing,
        .on_rejected = [] { ::kill(::getpid(), SIGHUP); }
    });
    return managed_tls_->start(
        {.pump = pump_.get(),
         .http_listens = http_addresses_.front(),
         .http_advertised = http_advertised_,
         .on_renewed = [this] { return reload_tls(options_.rpc_tls, options_.http_tls); },
         .on_servers = [this](std::vector<std::string> all
                       ) { client_->set_servers(std::move(all)); },
         .is_connected = [this] { return !client_->connected_to().empty(); }}
    );
}

bool Agent::has_moved() const {
    return managed_tls_ && managed_tls_->has_moved();
}

bool Agent::is_rejected() const {
    return rejection_ && rejection_->is_rejected();
}

void Agent::end_tasks(Duration timeout) {
    if (client_) {
        client_->end_tasks(timeout);
    }
}

bool Agent::has_new_settings() const {
    return options_.settings && options_.settings->needs_restart();
}

Result<void> Agent::prepare_directories() {
    data_dir_ = options_.config.data_dir.value_or("");
    if (data_dir_.empty() && !options_.dev && options_.mode->requires_data_dir()) {
        return fail(
            ErrorCode::InvalidArgument,
            "data_dir must be set unless -dev is used: servers and clients store their state there"
        );
    }
    if (!data_dir_.empty()) {
        NL_TRY_VOID(io::make_directories(data_dir_));
        if (io::exists(data_dir_ + "/server/raft/raft.db") ||
            io::exists(data_dir_ + "/client/state.db")) {
            io::log_warn(
                "agent",
                "{} also contains HashiCorp Nomad data, which is neither read nor changed; use `nomad-lite operator import` to copy jobs from a running cluster",
                data_dir_
            );
        }
    }
    if (client_enabled_ && data_dir_.empty()) {
        std::string pattern = "/tmp/nomad-lite-dev.XXXXXX";
        if (mkdtemp(pattern.data()) == nullptr) {
            return fail(ErrorCode::Unavailable, "failed to create a task directory in /tmp");
        }
        temporary_dir_ = pattern;
    }
    return {};
}

void Agent::begin_replication() {
    const Config& c = options_.config;
    const std::string authority = server_ ? api::remote_authoritative_region(*make_view()) : "";
    if (authority.empty()) {
        return;
    }
    replication_ = std::make_shared<AccessReplication>(
        AccessReplication::Options{
            .authority = authority, .token = replication_token(c), .acl_enabled = acl_enabled(c)
        },
        AccessReplication::Parts{
            .loop = *housekeeping_,
            .leads = [this] { return server_->consensus().leader().self; },
            .snapshot = [this] { return server_->consensus().snapshot(); },
            .propose = [this](
                           const state::Command& command,
                           std::function<void(Result<api::Applied>)> done
                       ) { server_->backend().propose(command, std::move(done)); },
            .ask =
                [this, authority](
                    api::Request request,
                    Duration timeout,
                    std::function<void(Result<api::Response>)> done
                ) {
                    static_cast<void>(
                        query_region(*pump_, authority, std::move(request), timeout, std::move(done))
                    );
                }
        }
    );
}

Result<void> Agent::begin_traces() {
    const ValueMap block = block_option(options_.config.telemetry, "traces");
    auto settings = telemetry::trace_settings(block, host_environment());
    if (!settings) {
        if (!block.empty()) {
            return std::unexpected(settings.error());
        }
        // Variables may be meant for other programs.
        io::log_warn("agent", "tracing is disabled: {}", settings.error().message);
        return {};
    }
    if (!*settings) {
        return {};
    }
    StringMap& resource = (*settings)->resource;
    resource.emplace("service.name", "nomad-lite");
    resource.emplace("service.instance.id", name_);
    resource.emplace("service.version", kVersion);
    resource.emplace("host.name", host_name());
    io::log_info("agent", "exporting traces to {}", (*settings)->address);
    telemetry::Tracer::start(std::move(**settings));
    return {};
}

Result<void> Agent::find_addresses() {
    const HostInterfaces host = read_interfaces();
    NL_TRY(addresses_, options_.mode->addresses(options_.config, host));
    NL_TRY(join_, servers_to_join(options_.config, host));
    ClientConfig* client = client_enabled_ ? &options_.config.client.ensure() : nullptr;
    if (client != nullptr && is_address_template(client->network_interface.value_or(""))) {
        const auto name = render_address_template(*client->network_interface, host);
        if (!name || name->empty() || name->find(' ') != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument,
                "client.network_interface = \"{}\" {}",
                *client->network_interface,
                name ? fmt::format("evaluates to \"{}\", which is not a network interface", *name)
                     : name.error().message
            );
        }
        client->network_interface = *name;
    }
    for (const std::string& warning : addresses_.warnings) {
        io::log_warn("agent", "{}", warning);
    }
    return {};
}

void Agent::begin_discovery() {
    std::vector<std::string> questions;
    std::ranges::copy_if(join_, std::back_inserter(questions), is_discovery);
    if (questions.empty()) {
        return;
    }
    Discovery::Options o{
        .entries = std::move(questions),
        .port = port_of(options_.config, &PortsConfig::rpc, kRpcPort),
        .joined = {},
        .on_found = {}
    };
    if (server_) {
        o.joined = [this] {
            return server_->consensus().leader().self ||
                   !server_->consensus().leader().address.empty();
        };
        o.on_found = [this](const std::vector<std::string>& servers) {
            server_->joining().add(servers);
        };
    } else {
        o.port = kRpcPort;
        o.joined = [this] { return !client_->connected_to().empty(); };
        o.on_found = [this](std::vector<std::string> servers) {
            for (const std::string& server : join_) {
                if (!is_discovery(server)) {
                    servers.push_back(with_default_port(server, kRpcPort));
                }
            }
            client_->set_servers(std::move(servers));
        };
    }
    discovery_ = std::make_unique<Discovery>(std::move(o));
}

Result<void> Agent::begin_server() {
    NL_TRY(ServerOptions options, server_options());
    batch_queue_ = std::make_unique<BatchQueueHost>();
    // Batch queue calls carry no token, so they would bypass every ACL policy.
    if (!acl_enabled(options_.config)) {
        options.batch_queue = batch_queue_.get();
    }
    NL_TRY(server_, ServerHost::create(std::move(options)));
    return {};
}

Result<ServerOptions> Agent::server_options() {
    const Config& c = options_.config;
    ServerOptions o;
    o.name = name_;
    o.region = c.region.value_or("global");
    o.datacenter = c.datacenter.value_or("dc1");
    o.data_dir = data_dir_;
    o.tls = options_.rpc_tls;
    o.owners = options_.mode->owners(c, options_.dev);
    o.on_fatal = options_.on_fatal;
    o.on_members = [this](std::vector<std::string> addresses) {
        housekeeping_->must_post([this, a = std::move(addresses)]() mutable {
            // The node's own server first: a session within the process is the cheapest.
            if (client_) {
                client_->set_servers(std::move(a));
            }
        });
    };
    o.leader = leader_options(c);
    NL_TRY(o.receivers, receiver_settings(c.notify));
    NL_TRY(o.autoscaler, autoscaler_settings(c.autoscaler));
    o.autoscaler.options.zones = zones_;
    o.raft.lease_reads = true;
    o.leader.zones = zones_;
    o.raft.timeout_multiplier =
        static_cast<int>(std::clamp<std::int64_t>(c.server->raft_multiplier.value_or(1), 1, 10));
    NL_TRY_VOID(options_.mode->configure_server(o, {c, addresses_, join_, options_.dev}));
    return o;
}

Result<void> Agent::begin_audit() {
    NL_TRY(const std::optional<AuditSettings> settings, audit_settings(options_.config));
    if (!settings) {
        return {};
    }
    NL_TRY(std::shared_ptr<AuditLog> log, AuditLog::open(*settings));
    audit_ = std::make_shared<AuditMiddleware>(*pump_, std::move(log), addresses_.advertise_http);
    pump_->set_recorder(
        [door = audit_](
            api::Request request, std::shared_ptr<ResponseSink> sink, ApiPump::Answer answer
        ) { door->serve(std::move(request), std::move(sink), std::move(answer)); }
    );
    return {};
}

void Agent::reload_audit(const Config& config) {
    const auto settings = audit_settings(config);
    if (!settings) {
        io::log_error("agent", "failed to reload the audit configuration: {}", settings.error().message);
    } else if (settings->has_value() != (audit_ != nullptr)) {
        io::log_warn("agent", "enabling or disabling the audit log requires a restart");
    } else if (audit_) {
        audit_->log().reload((*settings)->filters);
    }
}

void Agent::reload_vaults(const Config& config) {
    if (const auto checked = check_vaults(config); !checked) {
        io::log_error("agent", "failed to reload the vault blocks: {}", checked.error().message);
        return;
    }
    if (client_) {
        client_->set_vaults(enabled_vaults(config), vault_settings(config));
    }
    // Servers read there what they add to jobs.
    housekeeping_->must_post([this, vaults = config.vault] {
        options_.config.vault = vaults;
        publish();
    });
}

void Agent::reload_logs(const Config& config) {
    if (client_ && config.client) {
        client_->set_logs(config.client->logs);
    }
}

void Agent::reload_replication(const Config& config) {
    if (replication_) {
        housekeeping_->must_post([this, token = replication_token(config)]() mutable {
            replication_->set_token(std::move(token));
        });
    }
}

Result<void> Agent::begin_http() {
    http_ = std::make_unique<HttpListeners>(*pump_, audit_, options_.mode->owners(options_.config, options_.dev));
    std::vector<std::string> addresses = options_.mode->http_listen(addresses_);
    if (addresses.empty()) {
        return {};
    }
    NL_TRY_VOID(
        http_->open(options_.config, std::move(addresses), options_.http_tls, {name_, host_name()})
    );
    http_addresses_ = http_->addresses();
    http_advertised_ = options_.mode->http_advertise(addresses_, http_addresses_.front());
    return {};
}

Result<void> Agent::begin_client() {
    const Config& c = options_.config;
    ClientHost::Options o;
    o.config_paths = options_.config_paths;
    o.dev = options_.dev;
    o.strict = strict_hardening(c);
    o.tries_settings = options_.settings && options_.settings->is_trying();
    o.acl = acl_enabled(c);
    o.publish_allocation_metrics = flag_option(c.telemetry, "publish_allocation_metrics", false);
    if (flag_option(c.telemetry, "include_alloc_metadata_in_metrics", false)) {
        o.metadata_labels = list_option(c.telemetry, "allowed_metadata_keys_in_metrics")
                                .value_or(std::vector<std::string>());
    }
    o.name = name_;
    o.region = c.region.value_or("global");
    o.datacenter = c.datacenter.value_or("dc1");
    o.http_address = http_advertised_;
    o.version = kNomadVersion;
    o.config = *c.client;
    o.agent_config = c;
    if (!options_.mode->owners(c, options_.dev)) {
        o.agent_config.acl.ensure().enabled = o.acl;
    }
    o.config.dns = dns_block_with_consul(c);
    o.consul_attributes = consul_attributes(c, name_);
    o.plugins = c.plugin;
    o.vaults = enabled_vaults(c);
    o.vault = vault_settings(c);
    if (server_) {
        // The batch queue's clients name workers by the id of the server they run with.
        o.config.meta[std::string(api::batch_queue::kMetaServerId)] =
            fmt::format("{}", server_->own().id());
    }
    o.data_dir = data_dir_.empty() ? temporary_dir_ : data_dir_;
    o.tls = options_.rpc_tls;
    o.servers = servers_of_client();
    o.ask_api = [this](api::Request request, std::shared_ptr<ResponseSink> sink) {
        pump_->serve(std::move(request), std::move(sink));
    };
    o.open_task_api = [this](const std::string& path) { return http_->open_task_api(path); };
    o.agent_problems = [this] {
        auto out = consul_ ? consul_->problems() : std::vector<model::NodeProblem>();
        if (cluster_port_) {
            std::ranges::move(cluster_port_->problems(io::now()), std::back_inserter(out));
        }
        return out;
    };
    o.on_session_change = [this] {
        housekeeping_->must_post([this] {
            metrics_due_ = {};
            publish();
        });
    };
    NL_TRY(client_, ClientHost::create(std::move(o)));
    if (client_backend_) {
        client_backend_->set_client(client_.get());
    }
    NL_TRY_VOID(client_->start());
    return http_->open_for_members(c, client_->node_id(), client_->node_secret());
}

std::vector<std::string> Agent::servers_of_client() {
    const Config& c = options_.config;
    std::vector<std::string> out;
    std::vector<std::string> known = join_;
    if (server_) {
        // Its own server knows the others; what the client block names comes after them.
        known = c.client->servers;
        if (c.client->server_join) {
            const std::vector<std::string>& more = c.client->server_join->retry_join;
            known.insert(known.end(), more.begin(), more.end());
        }
    }
    for (const std::string& server : known) {
        if (!is_discovery(server)) {
            out.push_back(with_default_port(server, kRpcPort));
        }
    }
    if (server_) {
        out.insert(out.begin(), server_->own().local_address());
    }
    if (out.empty() && known.empty()) {
        addresses_.warnings.emplace_back(
            "this client is waiting for a server address: set client.servers or client { server_join { retry_join } }, or run `node config -update-servers`"
        );
        io::log_warn("client", "{}", addresses_.warnings.back());
    }
    return out;
}

api::ServerAnswered Agent::agent_call(const api::WaitServer& call) {
    api::ServerAnswered out;
    if (std::holds_alternative<api::ReloadAgent>(call.call)) {
        // The same way as an operator's signal takes.
        ::kill(::getpid(), SIGHUP);
    } else if (const auto* servers = std::get_if<api::SetServers>(&call.call)) {
        std::vector<std::string> addresses;
        for (const std::string& address : servers->addresses) {
            addresses.push_back(with_default_port(address, kRpcPort));
        }
        if (client_) {
            client_->set_servers(std::move(addresses));
        }
    } else if (const auto* profile = std::get_if<api::ReadProfile>(&call.call)) {
        if (profile->name == "cmdline") {
            auto read = io::read_file("/proc/self/cmdline");
            if (read) {
                out.bytes = std::move(*read);
            } else {
                out.result = std::unexpected(std::move(read.error()));
            }
        } else {
            out.result = fail(
                ErrorCode::NotFound,
                "profile \"{}\" is not supported; use perf on process {}",
                profile->name,
                ::getpid()
            );
        }
    }
    return out;
}

Result<void> Agent::write_addresses() const {
    if (data_dir_.empty()) {
        return {};
    }
    Value::Map out{{"pid", static_cast<std::int64_t>(getpid())}};
    if (!http_addresses_.empty()) {
        out["http"] = local_address(http_addresses_.front());
    }
    if (consul_) {
        for (const auto& [name, address] : consul_->addresses()) {
            out[name] = local_address(address);
        }
    }
    if (server_) {
        out["rpc"] = server_->own().rpc_address();
    }
    const std::string path = data_dir_ + "/addresses.json";
    const std::string text = wire::write_json(Value(std::move(out)), wire::Layout::Pretty) + "\n";
    if (io::write_file_atomic(path, text, 0644)) {
        return {};
    }
    // On a full disk, the file that a crash has left holds the only block that can be had.
    static_cast<void>(io::remove_file(path));
    return io::write_file_atomic(path, text, 0644);
}

std::string Agent::rpc_address() const {
    return server_ ? server_->own().rpc_address() : "";
}

std::shared_ptr<const api::AgentView> Agent::make_view() const {
    auto view = agent_view(
        options_.config,
        {.name = name_,
         .data_dir = data_dir_,
         .dev = options_.dev,
         .server = server_enabled_,
         .client = client_enabled_,
         .http_tls = options_.http_tls.has_value(),
         .rpc_tls = options_.rpc_tls.has_value(),
         .http_address = http_advertised_,
         .rpc_address = rpc_address(),
         .addresses = addresses_},
        client_.get()
    );
    view->authority = managed_tls_ ? managed_tls_->authority() : nullptr;
    view->test_store = check_s3_store;
    view->zones = zones_;
    view->started = started_;
    view->host = host_data_;
    options_.mode->add_to_view(*view);
    view->stats = collect_stats(server_.get(), client_.get());
    if (replication_) {
        view->stats["access_replication"] = replication_->stats();
    }
    std::vector<std::string> warnings = tls_expiry_.problems(io::wall_now());
    warnings.insert(warnings.begin(), addresses_.warnings.begin(), addresses_.warnings.end());
    for (const std::string& warning : warnings) {
        StringMap& told = view->stats["warnings"];
        told.emplace(fmt::format("{}", told.size() + 1), warning);
    }
    return view;
}

void Agent::refresh() {
    static_cast<void>(housekeeping_->run_at(io::now() + kRefreshInterval, [this] { refresh(); }));
    if (consul_) {
        retry_consul_listeners();
    }
    if (cluster_port_ && !client_enabled_) {
        std::vector<server::Condition> conditions;
        for (const model::NodeProblem& problem : cluster_port_->problems(io::now())) {
            conditions.push_back(server::machine_condition(name_, "server", name_, problem));
        }
        server_->contexts().report("firewall", std::move(conditions));
    }
    publish();
    if (options_.settings) {
        options_.settings->poll(*pump_, client_.get());
    }
    if (++refreshes_ == kRefreshesOfStart) {
        io::release_cold_code();
    }
}

void Agent::retry_consul_listeners() {
    if (const auto written = consul_->retry() ? write_addresses() : Result<void>(); !written) {
        io::log_warn("agent", "{}", written.error().message);
    }
    // A node reports these problems itself.
    if (!client_) {
        std::vector<server::Condition> conditions;
        for (const model::NodeProblem& problem : consul_->problems()) {
            conditions.push_back(server::machine_condition(name_, "server", name_, problem));
        }
        server_->contexts().report("consul", std::move(conditions));
    }
}

void Agent::publish() {
    auto view = make_view();
    for (const std::string& warning : tls_expiry_.warnings(io::wall_now())) {
        io::log_warn("agent", "{}", warning);
    }
    if (server_) {
        server_->contexts().report("agent certificates", tls_expiry_.conditions(io::wall_now()));
        server_->contexts().set_agent_view(std::move(view));
    } else {
        client_backend_->set_agent_view(std::move(view));
    }
    if (metrics_due_ <= io::now()) {
        publish_metrics();
    }
}

void Agent::publish_metrics() {
    const ValueMap& telemetry = options_.config.telemetry;
    const Instant begun = io::now();
    api::Metrics collected = collect_metrics(
        server_.get(), client_.get(), started_at_, http_ ? http_->counts() : RequestCounts{}
    );
    tls_expiry_.add_gauges(collected, io::wall_now());
    if (replication_) {
        replication_->add_gauges(collected);
    }
    MetricRules(telemetry, name_).apply(collected);
    const Duration interval = metrics_interval_.after(
        io::now() - begun, time_option(telemetry, "collection_interval", seconds(1))
    );
    // The refresh that is nearest to the time.
    metrics_due_ = begun + interval - kRefreshInterval / 2;
    auto metrics = std::make_shared<const api::Metrics>(std::move(collected));
    for (MetricsSink& sink : sinks_) {
        sink.send(*metrics);
    }
    if (server_) {
        server_->contexts().set_metrics(std::move(metrics));
    } else {
        client_backend_->set_metrics(std::move(metrics));
    }
}

Result<void> Agent::reload_tls(
    const std::optional<io::TlsOptions>& rpc, const std::optional<io::http::TlsOptions>& http
) {
    if (rpc.has_value() != options_.rpc_tls.has_value() ||
        http.has_value() != options_.http_tls.has_value()) {
        return fail(
            ErrorCode::FailedPrecondition,
            "changing tls.rpc or tls.http requires a restart"
        );
    }
    if (rpc) {
        // The files of the start name what is in use, whatever they are replaced by.
        NL_TRY_VOID(io::replace_certificates(*options_.rpc_tls, *rpc));
    }
    if (http && consul_) {
        NL_TRY_VOID(consul_->reload_tls(*http));
    }
    if (http && http_) {
        NL_TRY_VOID(http_->reload_tls(*http));
    }
    housekeeping_->must_post([this, rpc, http] { watch_certificates(rpc, http); });
    return {};
}

void Agent::watch_certificates(
    const std::optional<io::TlsOptions>& rpc, const std::optional<io::http::TlsOptions>& http
) {
    tls_expiry_.watch(
        {rpc ? rpc->cert_file : "", http ? http->cert_file : ""},
        {rpc ? rpc->ca_file : "", http ? http->ca_file : ""}
    );
}

void Agent::leave(const std::function<bool()>& hurried) {
    if (client_ && !options_.dev) {
        client_->drain(hurried);
    }
    if (client_) {
        client_->prepare_for_shutdown();
    }
    if (server_ && !options_.dev && !hurried()) {
        if (const auto left = server_->members().leave_cluster(kLeaveCluster); !left) {
            io::log_warn("server", "failed to leave the cluster: {}", left.error().message);
        }
    }
}

void Agent::finish_stops(const std::function<bool()>& hurried) {
    if (client_) {
        client_->prepare_for_shutdown();
        client_->finish_stops(
            [this](const Uuid& alloc) {
                return server_ && is_stopped(server_->consensus().snapshot(), alloc);
            },
            kStoppedTasks,
            hurried
        );
    }
}

void Agent::stop(Duration grace) {
    rejection_.reset();
    backups_.reset();
    backup_upkeep_.reset();
    if (managed_tls_) {
        managed_tls_->stop();
    }
    discovery_.reset();
    if (housekeeping_) {
        housekeeping_->stop();
    }
    if (server_ && grace > Duration{}) {
        server_->contexts().set_draining();
        server_->consensus().hand_over(grace);
    }
    if (client_) {
        if (!temporary_dir_.empty()) {
            // Nobody would find them again.
            client_->end_tasks(kLastTasks);
        }
        client_->stop();
    }
    if (http_) {
        http_->stop_task_api();
    }
    if (server_) {
        server_->events().end();
    }
    consul_.reset();
    if (http_) {
        http_->stop();
        http_.reset();
    }
    if (pump_) {
        pump_->stop();
    }
    if (server_) {
        server_->stop();
    }
    telemetry::Tracer::stop();
    if (batch_queue_) {
        batch_queue_->stop();
    }
    if (client_backend_) {
        client_backend_->stop();
    }
    client_.reset();
    if (audit_) {
        audit_->log().stop();
    }
    if (!data_dir_.empty()) {
        static_cast<void>(io::remove_file(data_dir_ + "/addresses.json"));
    }
}

}  // namespace nl::agent
