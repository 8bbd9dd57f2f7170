#include "agent/metrics/telemetry.h"

#include "agent/agent_main.h"
#include "agent/metrics/cluster_metrics.h"
#include "io/clock.h"
#include "telemetry/process_metrics.h"
#include "telemetry/registry.h"

#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <thread>

namespace nl::agent {
namespace {

constexpr double kPageBytes = 4096;

double resident_bytes() {
    std::ifstream in("/proc/self/statm");
    double total = 0;
    double resident = 0;
    in >> total >> resident;
    return resident * kPageBytes;
}

/// Goroutines have no equal here; threads are what dashboards would see grow.
std::int64_t thread_count() {
    std::ifstream in("/proc/self/status");
    std::string word;
    std::int64_t count = 0;
    while (in >> word) {
        if (word == "Threads:") {
            in >> count;
            break;
        }
    }
    return count;
}

std::string host_name() {
    char name[256] = {};
    gethostname(name, sizeof(name) - 1);
    return name;
}

std::string_view role_name(raft::Role role) {
    switch (role) {
        case raft::Role::Leader:
            return "Leader";
        case raft::Role::Candidate:
        case raft::Role::PreCandidate:
            return "Candidate";
        case raft::Role::Follower:
            return "Follower";
    }
    return "Follower";
}

/// Under the names of Nomad's gossip. There is none here, so nothing of it waits or is late.
StringMap gossip_stats(ServerHost& server) {
    const api::Context seen = server.backend().context();
    const std::vector<api::Peer>& peers = seen.cluster.peers;
    const auto failed = std::ranges::count(peers, false, &api::Peer::alive);
    return {
        {"members", fmt::format("{}", peers.size())},
        {"failed", fmt::format("{}", failed)},
        {"left", "0"},
        {"encrypted", server.admission().requires_key() ? "true" : "false"},
        {"health_score", "0"},
        {"coordinate_resets", "0"},
        {"event_queue", "0"},
        {"event_time", "1"},
        {"intent_queue", "0"},
        {"member_time", "1"},
        {"query_queue", "0"},
        {"query_time", "1"},
    };
}

/// Adds metrics whose one label is the host.
struct HostMetrics {
    api::Metrics& metrics;
    const std::string& host;

    template <class Number>
    void gauge(const char* name, Number value) const {
        metrics.gauges.push_back(
            {.name = name, .labels = {{"host", host}}, .value = static_cast<double>(value)}
        );
    }
    void counter(const char* name, std::uint64_t count) const {
        metrics.counters.push_back(
            {.name = name,
             .labels = {{"host", host}},
             .count = count,
             .sum = static_cast<double>(count)}
        );
    }
};

void add_runtime_metrics(const HostMetrics& out, Instant started) {
    rusage usage{};
    getrusage(RUSAGE_SELF, &usage);
    out.gauge("nomad.runtime.alloc_bytes", resident_bytes());
    out.gauge("nomad.runtime.sys_bytes", resident_bytes());
    out.gauge("nomad.runtime.num_goroutines", thread_count());
    out.gauge("nomad.runtime.uptime_seconds", (io::now() - started).seconds());
    out.gauge(
        "nomad.runtime.cpu_seconds",
        static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
            static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6
    );
}

void add_leader_metrics(const HostMetrics& out, ServerHost& server) {
    const server::LeaderStatus duties = server.leading().status();
    out.gauge("nomad.nomad.broker.total_ready", duties.broker.ready);
    out.gauge("nomad.nomad.broker.total_unacked", duties.broker.unacked);
    out.gauge("nomad.nomad.broker.total_waiting", duties.broker.waiting);
    out.gauge("nomad.nomad.broker.total_pending", duties.broker.pending);
    out.gauge("nomad.nomad.blocked_evals.total_blocked", duties.blocked);
    out.gauge("nomad.nomad.plan.queue_depth", duties.plans_waiting);
    out.gauge("nomad.nomad.plan.in_flight", duties.plans_in_flight);
    out.gauge("nomad.nomad.heartbeat.active", duties.heartbeats);
    out.gauge("nomad.nomad.client.sessions", duties.sessions);
    out.gauge("nomad.nomad.state.watches", server.consensus().figures().watches);
    out.counter("nomad.nomad.blocked_evals.placed_by_retry", duties.placed_by_retry);
    out.counter("nomad.nomad.plan.accepted", duties.plans_accepted);
    out.counter("nomad.nomad.plan.node_rejected", duties.placements_rejected);
}

void add_raft_metrics(
    const HostMetrics& out, ServerHost& server, const server::ReplicaStatus& replica
) {
    out.gauge("nomad.raft.term", replica.raft.term.value);
    out.gauge("nomad.raft.commit_index", replica.raft.commit.value);
    out.gauge("nomad.raft.applied_index", replica.raft.applied.value);
    out.gauge("nomad.raft.last_index", replica.raft.last.value);
    out.gauge("nomad.raft.is_leader", replica.raft.role == raft::Role::Leader ? 1 : 0);
    out.gauge("nomad.raft.proposals_waiting", replica.waiting_proposals);
    out.gauge("nomad.raft.log_writes_in_flight", replica.log_writes_in_flight);
    out.gauge("nomad.raft.log_bytes_since_snapshot", replica.log_bytes_since_snapshot);
    out.gauge("nomad.raft.reads_waiting", replica.waiting_reads);
    out.gauge("nomad.raft.apply_lag", replica.raft.commit - replica.raft.applied);
    out.gauge("nomad.raft.cache_bytes", replica.raft.cache_bytes);
    out.gauge("nomad.raft.snapshot_index", replica.snapshot_index.value);
    out.gauge("nomad.raft.snapshot_running", replica.snapshot_running ? 1 : 0);
    out.gauge("nomad.raft.snapshot_streams", replica.streams_out);
    out.gauge("nomad.raft.repairing", replica.raft.repairing ? 1 : 0);
    out.gauge("nomad.raft.disk_full", replica.raft.disk_full ? 1 : 0);
    const Consensus::Figures figures = server.consensus().figures();
    out.gauge("nomad.raft.replica_queue", figures.replica_queue);
    out.gauge("nomad.raft.applier_queue", figures.applier_queue);
    out.gauge("nomad.raft.requests_remembered", figures.requests);
    const auto retention = state::Store::retention(server.consensus().snapshot());
    out.gauge("nomad.state.live_versions", retention.live_versions);
    out.gauge("nomad.state.retired_objects", retention.retired_objects);
    // As the original spells them.
    out.gauge("nomad.raft.appliedIndex", replica.raft.applied.value);
    out.gauge("nomad.raft.lastIndex", replica.raft.last.value);
    out.gauge("nomad.state.snapshotIndex", server.consensus().snapshot().index().value);
    out.counter("nomad.raft.apply", figures.commits);
    out.counter("nomad.raft.state.leader", figures.became_leader);
    out.counter("nomad.raft.state.follower", figures.became_follower);
    out.counter("nomad.raft.state.candidate", figures.became_candidate);
    out.counter("nomad.raft.transition.heartbeat_timeout", figures.became_candidate);
    out.counter("nomad.raft.barrier", figures.became_leader);
    out.counter("nomad.raft.messages_malformed", replica.messages_malformed);
    out.counter("nomad.raft.entries_scrubbed", replica.entries_scrubbed);
    out.counter("nomad.raft.damage_found", replica.damage_found);
    // From being given to the disk to being durable, in ms; the mean of all, as below.
    const double writes_ms = static_cast<double>(replica.log_write_time.ns) / 1e6;
    const double write_ms =
        replica.log_writes == 0 ? 0 : writes_ms / static_cast<double>(replica.log_writes);
    for (const char* name : {"nomad.raft.log_write", "nomad.raft.leader.dispatchLog"}) {
        out.metrics.samples.push_back(
            {.name = name,
             .labels = {{"host", out.host}},
             .count = replica.log_writes,
             .sum = writes_ms,
             .sum_of_squares = writes_ms * write_ms,
             .min = write_ms,
             .max = write_ms}
        );
    }
}

void add_peer_metrics(const HostMetrics& out, const server::ReplicaStatus& replica) {
    for (const raft::PeerStatus& peer : replica.raft.peers) {
        if (peer.id == replica.raft.self || peer.last_contact == Instant{}) {
            continue;
        }
        // A follower is asked for a sign of life all the time: the oldest one counts.
        static telemetry::Timer& contact =
            telemetry::registry().timer("nomad.raft.leader.lastContact");
        contact.add(io::now() - peer.last_contact);
        out.metrics.counters.push_back(
            {.name = "nomad.raft.replication.appendEntries.logs",
             .labels = {{"host", out.host}, {"peer_id", fmt::format("{}", peer.id)}},
             .count = peer.match.value,
             .sum = static_cast<double>(peer.match.value)}
        );
    }
    out.gauge("nomad.raft.peers", replica.raft.membership.members.size());
}

void add_server_metrics(const HostMetrics& out, ServerHost& server) {
    add_leader_metrics(out, server);
    if (const auto replica = server.consensus().replica_status()) {
        add_raft_metrics(out, server, *replica);
        out.counter(
            "nomad.nomad.worker.sent_to_others", server.scheduling().pool()->sent_to_others()
        );
        out.counter(
            "nomad.nomad.worker.done_for_leader", server.scheduling().pool()->done_for_leader()
        );
        add_peer_metrics(out, *replica);
    }
    add_cluster_metrics(out.metrics, server, out.host);
    server.leading().add_metrics(out.metrics, out.host);
}

}  // namespace

api::Metrics collect_metrics(
    ServerHost* server, const ClientHost* client, Instant started, RequestCounts requests
) {
    api::Metrics out;
    const std::string host = host_name();
    const HostMetrics own{out, host};
    add_runtime_metrics(own, started);
    if (server != nullptr) {
        add_server_metrics(own, *server);
    }
    if (client != nullptr) {
        client->add_metrics(out);
    }
    for (const auto& [who, count] :
         {std::pair("token", requests.with_token), std::pair("anonymous", requests.without_token)
         }) {
        out.counters.push_back(
            {.name = "nomad.nomad.http.request",
             .labels = {{"host", host}, {"identity", who}},
             .count = count,
             .sum = static_cast<double>(count)}
        );
    }
    own.gauge("nomad.nomad.agent.http.connections", requests.connections);
    telemetry::add_process_metrics(out);
    telemetry::registry().add_to(out, {{"host", host}}, io::now());
    return out;
}

Map<StringMap> collect_stats(ServerHost* server, const ClientHost* client) {
    Map<StringMap> out;
    const auto text = [](auto value) { return fmt::format("{}", value); };
    utsname kernel{};
    uname(&kernel);
    StringMap& runtime = out["runtime"];
    runtime["version"] = std::string("nomad-lite ") + kVersion;
    // Go's names, as a node's cpu.arch.
    const std::string_view machine = kernel.machine;
    runtime["arch"] = machine == "x86_64"    ? "amd64"
                      : machine == "aarch64" ? "arm64"
                                             : std::string(machine);
    runtime["kernel.name"] = "linux";
    runtime["cpu_count"] = text(std::thread::hardware_concurrency());
    runtime["max_procs"] = text(std::thread::hardware_concurrency());
    runtime["goroutines"] = text(thread_count());
    if (server != nullptr) {
        StringMap& nomad = out["nomad"];
        nomad["server"] = "true";
        nomad["leader"] = server->consensus().leader().self ? "true" : "false";
        nomad["leader_addr"] = server->consensus().leader().self
                                   ? server->own().rpc_address()
                                   : server->consensus().leader().address;
        nomad["known_regions"] = text(server->regions().known_regions());
        if (const auto replica = server->consensus().replica_status()) {
            nomad["bootstrap"] = replica->raft.membership.members.size() == 1 ? "true" : "false";
            StringMap& raft = out["raft"];
            raft["state"] = role_name(replica->raft.role);
            raft["term"] = text(replica->raft.term);
            raft["commit_index"] = text(replica->raft.commit);
            raft["applied_index"] = text(replica->raft.applied);
            raft["last_log_index"] = text(replica->raft.last);
            raft["last_log_term"] = text(replica->raft.last_term);
            raft["last_snapshot_index"] = text(replica->snapshot_index);
            raft["last_snapshot_term"] = text(replica->snapshot_term);
            const auto& heard = replica->raft.leader_contact;
            raft["last_contact"] = replica->raft.role == raft::Role::Leader ? "0"
                                   : heard ? to_string(io::now() - *heard)
                                           : "never";
            raft["num_peers"] = text(
                replica->raft.membership.members.empty()
                    ? 0
                    : replica->raft.membership.members.size() - 1
            );
            std::vector<std::string> members;
            for (const raft::Member& member : replica->raft.membership.members) {
                members.push_back(fmt::format(
                    "{{Suffrage:{} ID:{} Address:{}}}",
                    member.voter ? "Voter" : "Nonvoter",
                    member.id,
                    member.address
                ));
            }
            raft["latest_configuration"] = fmt::format("[{}]", fmt::join(members, " "));
            raft["latest_configuration_index"] = text(replica->raft.membership_index);
            raft["fsm_pending"] = text(replica->raft.commit.value - replica->raft.applied.value);
            raft["protocol_version"] = "3";
            raft["logstore_backend"] = "rocksdb";
            // What Nomad's monitoring reads of the library that it uses.
            raft.insert({
                {"protocol_version_min", "0"},
                {"protocol_version_max", "3"},
                {"snapshot_version_min", "0"},
                {"snapshot_version_max", "1"},
            });
            out["serf"] = gossip_stats(*server);
        }
    }
    if (client != nullptr) {
        out["client"] = client->figures();
    }
    return out;
}

}  // namespace nl::agent
