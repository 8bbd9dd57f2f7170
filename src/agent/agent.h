#pragma once
// One running agent: what a configuration asks for, composed and started in order, and stopped in
// the reverse one. Owned by agent_main.

#include "agent/agent_mode.h"
#include "agent/audit/audit_middleware.h"
#include "agent/batch_queue/batch_queue_host.h"
#include "agent/config/addresses/addresses.h"
#include "agent/consul/consul_listeners.h"
#include "agent/node/client_backend.h"
#include "agent/http_listeners.h"
#include "agent/peers/discovery.h"
#include "agent/metrics/collection_interval.h"
#include "agent/metrics/metrics_sink.h"
#include "agent/metrics/tls_expiry.h"
#include "agent/node/client_host.h"
#include "agent/regions/access_replication.h"
#include "agent/server/server_host.h"
#include "expr/zone.h"
#include "io/clock.h"
#include "io/time_zones.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

class BackupUpkeepLoop;
class ClusterBackups;
class ClusterPortCheck;
class ManagedTls;
class RejectionWatch;
class SettingsSync;

class Agent {
public:
    struct Options {
        /// Complete: files, flags and -dev laid over each other, checked.
        Config config;
        /// The files and directories that it was read from.
        std::vector<std::string> config_paths;
        bool dev{false};
        std::shared_ptr<const AgentMode> mode{standard_agent_mode()};
        std::optional<io::TlsOptions> rpc_tls;
        std::optional<io::http::TlsOptions> http_tls;
        std::function<void(const Error&)> on_fatal;
        /// Null if the agent does not follow the cluster settings.
        std::shared_ptr<SettingsSync> settings;
    };

    static Result<std::unique_ptr<Agent>> start(Options options);
    ~Agent();

    /// For an agent that is asked to leave and not only to end (leave_on_interrupt,
    /// leave_on_terminate), before stop(): its client drains itself if it is set up to, and its
    /// server leaves the cluster. `hurried` tells when nobody wants to wait any longer.
    void leave(const std::function<bool()>& hurried);
    /// For one that only ends, before stop(): tasks of jobs that were stopped may still run, and
    /// nobody would end them until this agent is back. Waits for them, but not for long.
    void finish_stops(const std::function<bool()>& hurried);
    /// Hands over what it leads, refuses new work and stops; at most `grace` for the first part.
    void stop(Duration grace);

    /// New connections use these certificates; those that are open stay. Errors: InvalidArgument,
    /// FailedPrecondition (TLS was switched on or off); what failed keeps its certificates.
    Result<void> reload_tls(
        const std::optional<io::TlsOptions>& rpc, const std::optional<io::http::TlsOptions>& http
    );

    /// The `audit` block of a configuration that was read again: its filters, and the file anew.
    void reload_audit(const Config& config);
    /// Its `vault` blocks.
    void reload_vaults(const Config& config);
    /// client { logs }.
    void reload_logs(const Config& config);
    /// acl.replication_token.
    void reload_replication(const Config& config);

    /// The machine's address has changed, and the agent has to start again (`managed_tls` only).
    bool has_moved() const;
    /// The cluster settings have changed, and the agent has to restart to apply them.
    bool has_new_settings() const;
    /// The servers have rejected this machine for good (agent/managed_tls/rejection.h).
    bool is_rejected() const;
    /// Stops all tasks. Returns when they have ended, or after `timeout`.
    void end_tasks(Duration timeout);

    const std::vector<std::string>& http_addresses() const { return http_addresses_; }
    std::string rpc_address() const;
    const Addresses& addresses() const { return addresses_; }
    /// "host:port" under which others reach the HTTP API; empty without one.
    const std::string& http_advertised() const { return http_advertised_; }
    const std::string& data_dir() const { return data_dir_; }

private:
    explicit Agent(Options options);
    Result<void> begin();
    Result<void> prepare_directories();
    Result<void> find_addresses();
    Result<void> open_managed_tls();
    Result<void> start_managed_tls();
    Result<void> begin_server();
    Result<ServerOptions> server_options();
    Result<void> begin_audit();
    Result<void> begin_http();
    Result<void> begin_client();
    /// Warns if there are none, and none are to be discovered.
    std::vector<std::string> servers_of_client();
    /// Follows the authoritative region, if that is another one.
    void begin_replication();
    void begin_discovery();
    Result<void> write_addresses() const;
    void refresh();
    void retry_consul_listeners();
    /// On the housekeeping thread, or before it starts.
    void watch_certificates(
        const std::optional<io::TlsOptions>& rpc, const std::optional<io::http::TlsOptions>& http
    );
    /// Errors: InvalidArgument for the block telemetry { traces }.
    Result<void> begin_traces();
    /// Shows the API the agent as it is now.
    void publish();
    /// Measures what the metrics show and gives them to whoever wants them.
    void publish_metrics();
    std::shared_ptr<const api::AgentView> make_view() const;
    ApiBackend& backend();
    /// What the API asks of this agent itself. Any thread.
    api::ServerAnswered agent_call(const api::WaitServer& call);

    Options options_;
    WallTime started_{io::wall_now()};
    Instant started_at_{io::now()};
    std::string data_dir_;
    std::string temporary_dir_;
    std::shared_ptr<const expr::ZoneSource> zones_{io::system_time_zones()};
    std::string name_;
    Value host_data_;
    Addresses addresses_;
    /// Servers to join, as they are written.
    std::vector<std::string> join_;
    std::vector<std::string> http_addresses_;
    std::string http_advertised_;
    bool client_enabled_{false};
    bool server_enabled_{false};

    /// Null where no audit log is kept.
    std::shared_ptr<AuditMiddleware> audit_;
    std::unique_ptr<BatchQueueHost> batch_queue_;
    std::unique_ptr<ServerHost> server_;
    std::unique_ptr<ClientBackend> client_backend_;
    std::unique_ptr<ClientHost> client_;
    std::unique_ptr<ApiPump> pump_;
    std::unique_ptr<HttpListeners> http_;
    /// Null without `consul_api`.
    std::unique_ptr<ConsulListeners> consul_;
    /// Null without a server. The node's checks use it, or else the housekeeping thread.
    std::shared_ptr<ClusterPortCheck> cluster_port_;
    std::unique_ptr<Discovery> discovery_;
    /// Null without `managed_tls`.
    std::unique_ptr<ManagedTls> managed_tls_;
    /// Null unless this is a server with `managed_tls`.
    std::shared_ptr<ClusterBackups> backups_;
    std::shared_ptr<BackupUpkeepLoop> backup_upkeep_;
    /// Null without `managed_tls`.
    std::shared_ptr<RejectionWatch> rejection_;
    std::unique_ptr<io::EventLoop> housekeeping_;
    /// Null in the authoritative region and on agents without a server. On the housekeeping thread.
    std::shared_ptr<AccessReplication> replication_;
    std::vector<MetricsSink> sinks_;
    /// When metrics are collected again.
    Instant metrics_due_;
    CollectionInterval metrics_interval_;
    int refreshes_{0};
    TlsExpiry tls_expiry_;
};

}  // namespace nl::agent
