#pragma once
// What a request is handled with: the state as it is now, the time, chance, and what the agent
// knows of itself and of the cluster. Made afresh for every call by the agent (or a test); holds no
// reference that outlives the call.

#include "api/metrics.h"
#include "api/out_of_line.h"
#include "api/ui_settings.h"
#include "base/fields.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"
#include "expr/zone.h"
#include "state/snapshot.h"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace nl::policy {
class AclCache;
struct Keyring;
}  // namespace nl::policy

namespace nl::server {
struct Condition;
}  // namespace nl::server

namespace nl::api {

using state::TableId;

class AnswerCache;
class ClusterCa;
struct Caller;
struct OutputStoreConfig;
struct StoreTest;

/// A server of the cluster as this one sees it.
struct Peer {
    ServerId id;
    /// As Nomad's serf name: "node.region".
    std::string name;
    std::string region;
    std::string datacenter;
    /// "host:port" of the RPC port.
    std::string address;
    /// Where other servers join; 0 if it is not known.
    std::int64_t serf_port = 0;
    std::string http_address;
    /// As reported to Nomad's clients, and our own.
    std::string version;
    std::string own_version;
    /// The commit that its program was built from; empty if it is not known.
    std::string revision{};
    bool voter = true;
    /// Heard from within the last seconds.
    bool alive = true;
    Duration last_contact;
    /// False while its disk is full or does not respond. Only the leader knows this of the others.
    bool stores_entries = true;
    /// The last log entry that it is known to have stored.
    Index last_index{};
    /// The highest level that its program supports (state/features.h).
    std::uint64_t feature_level = 0;
    /// When it first ran that program. Zero if it does not report this.
    WallTime upgrade_time{};

    bool is_healthy() const { return alive && stores_entries; }
};

struct ClusterView {
    ServerId self;
    /// 0: none known.
    ServerId leader;
    Term term;
    Index commit_index;
    Index applied_index;
    Index last_log_index;
    Index first_log_index;
    /// Since the leader was last heard from; 0 on the leader.
    Duration last_contact;
    std::vector<Peer> peers;
    /// Since when the leader has found each server well, without a break; null elsewhere.
    std::shared_ptr<const std::map<ServerId, WallTime>> stable_since;
    bool draining = false;
    /// This server has no room for its log, and rejects writes.
    bool is_disk_full = false;
    /// The conditions that parts of this server have reported (Contexts::report). May be null.
    std::shared_ptr<const std::vector<server::Condition>> reported{};

    bool is_leader() const { return leader == self && self != ServerId{}; }
    const Peer* peer(ServerId id) const;
    const Peer* leader_peer() const { return peer(leader); }
};

/// What the servers' configuration allows.
struct ServerLimits {
    /// Of a job that names none, and the highest one may name.
    std::int64_t job_priority_default = 50;
    std::int64_t job_priority_max = 100;
    /// The change_mode of templates that name none, where a job has an update block; "" is Nomad's.
    std::string job_change_mode_default{};
    /// Allocations of one job; 0 for no bound.
    std::int64_t job_count_max = 50'000;
    /// Batch jobs that may wait in one namespace; 0 for no bound.
    std::int64_t job_queued_max = 200'000;
    /// Of a job's source that is kept with it, in bytes.
    std::size_t job_source_max = 1'000'000;
    bool fuzzy_search = true;
    /// Objects of a kind that a fuzzy search looks at (more of them show as a truncation), and
    /// matches that it tells.
    std::size_t fuzzy_scan_max = 20'000;
    std::size_t fuzzy_matches_max = 100;
    std::size_t fuzzy_term_min = 2;
    /// Whether there is an event stream.
    bool events = true;
    /// How long a token lives that introduces a client, and the longest that may be asked for.
    Duration introduction_ttl = minutes(5);
    Duration introduction_ttl_max = minutes(30);
    /// What the servers' autoscaler asks beside the nodes; absent while it is switched off.
    std::optional<std::vector<std::string>> scaling_sources{};
};

struct AgentView {
    std::string name;
    std::string region = "global";
    std::string datacenter = "dc1";
    bool server = false;
    bool client = false;
    /// The node of this agent, if it is a client.
    Uuid node_id;
    /// Nomad's version this API is that of, and our own.
    std::string version;
    std::string own_version;
    std::string http_address;
    std::string rpc_address;
    bool acl_enabled = false;
    /// Null unless this is a server with `managed_tls`.
    std::shared_ptr<const ClusterCa> authority;
    /// Tests an S3 store (agent/backups/store_check.h). Blocks. Empty without a server.
    std::function<StoreTest(const OutputStoreConfig&, bool is_new)> test_store;
    /// Bounds of a token's lifetime.
    Duration acl_token_ttl_min = minutes(1);
    Duration acl_token_ttl_max = hours(24);
    /// The issuer of workload identities; "" switches discovery off.
    std::string oidc_issuer;
    bool prometheus_metrics = true;
    /// Whether the page is served.
    bool ui = true;
    UiSettings ui_settings{};
    /// For `agent/health`: this client has a session to a server.
    bool client_connected = false;
    std::string client_problem;
    /// Whole configuration as `agent/self` shows it, secrets redacted.
    Value config;
    /// Groups of `agent/self`'s stats.
    Map<StringMap> stats;
    /// What `agent/host` tells of the machine.
    Value host;
    /// Profiles may be taken.
    bool enable_debug = false;
    /// When this agent began.
    WallTime started{};
    /// Scheduler workers of this server, and the kinds of evaluations they take.
    std::int64_t num_schedulers = 0;
    std::vector<std::string> enabled_schedulers;
    /// RPC addresses of the servers a client knows.
    std::vector<std::string> known_servers;
    /// For the time zones of periodic jobs; null knows UTC only.
    std::shared_ptr<const expr::ZoneSource> zones;
    /// Versions kept of each job; 0: Nomad's default.
    std::uint32_t job_tracked_versions = 0;
    ServerLimits limits{};
    /// The largest payload of a dispatched job, in bytes.
    std::size_t dispatch_payload_max = 1'048'576;
    /// The drivers that may run a job of the batch queue, best first (docker, exec, raw_exec).
    std::string batch_queue_driver = "raw_exec";
    std::string batch_queue_image = "alpine:latest";
    /// A new cluster's leader stores the scheduler and autopilot settings of its configuration.
    bool stores_first_configs = false;
};

struct Context {
    NL_DECLARE_COPIES_AND_MOVES(Context);

    /// Empty on an agent without a server: routes of the state are then forwarded by the agent.
    state::Snapshot state;
    WallTime wall;
    Instant now;
    /// From the system's entropy, new for each call: ids, secrets, jitter.
    std::array<std::uint64_t, 4> entropy{};
    /// The same, for secrets alone: nothing made of it is ever stored or shown except the secret.
    std::array<char, 64> secret_entropy{};
    ClusterView cluster;
    /// Shared by calls; never null.
    std::shared_ptr<const AgentView> agent;
    /// Null where they are not collected.
    std::shared_ptr<const Metrics> metrics;
    /// Compiled policies; null: each request compiles those it needs.
    std::shared_ptr<policy::AclCache> acl_cache;
    /// What reads found in the newest state (api/handling/answer_cache.h); null: each looks itself.
    std::shared_ptr<AnswerCache> answers;
    /// The root keys this server can read; null before there are any.
    std::shared_ptr<const policy::Keyring> keyring;
    /// Who asks (api/handling/access.h): handle() finds out before it calls anything that looks.
    mutable std::shared_ptr<const Caller> caller;
    /// A server has admitted the request (`/v1/acl/admission`): set on an agent without one, which
    /// cannot know tokens itself, and only for routes that this agent answers alone.
    bool vouched = false;

    Rng rng() const { return Rng(entropy[0] ^ entropy[1]); }
};

}  // namespace nl::api
