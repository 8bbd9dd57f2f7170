#pragma once
// Notices within seconds that a node has fallen silent. It watches only the nodes that run groups
// with `disconnect.spare`, which send their heartbeats faster for that. Silence does not make a
// node down; server/nodes/heartbeats.h decides that.
//
// Owned by server::Leader.

#include "base/time.h"
#include "base/uuid.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

namespace nl::server {

inline constexpr Duration kProbeIntervalMin = milliseconds(500);
/// All nodes together send at most this many probes per second.
inline constexpr std::int64_t kProbesPerSecondMax = 200;
/// A node is silent after this many intervals without a heartbeat.
inline constexpr std::int64_t kProbesMissedMax = 5;
/// The machine of a node without a connection is silent if it has not responded for this long.
inline constexpr Duration kMachineSilentAfter = seconds(2);
/// After a repeated silence, the node's short ones are not reported for this long. The pause
/// doubles each time.
inline constexpr Duration kSilenceBackoffMin = minutes(1);
inline constexpr Duration kSilenceBackoffMax = hours(1);
/// During that pause, a node is silent only after this many intervals, and only once.
inline constexpr std::int64_t kProbesMissedInBackoffMax = 16;

class NodeProbes {
public:
    /// Sets the nodes to watch. Returns those that are new, which must be told the interval.
    std::vector<Uuid> watch(const std::set<Uuid>& nodes, Instant now);
    /// Call when the node is down or deleted.
    void forget(const Uuid& node);
    Duration interval() const;

    /// Records a heartbeat. Returns the interval that the node should keep, or zero.
    Duration heard(const Uuid& node, Instant now);
    /// The node's connection has ended. Its agent may be restarting or its machine shutting down,
    /// which only probes of the machine tell apart.
    void closed(const Uuid& node);

    /// Returns the nodes that have just become silent. `ready_nodes` counts the cluster's nodes.
    std::vector<Uuid> take_silent(std::size_t ready_nodes, Instant now);
    /// Returns the nodes without a connection whose machines are due for a probe.
    std::vector<Uuid> take_machines_to_probe(Instant now);
    /// Records that the node's machine responds to probes, which a firewall might have dropped.
    void machine_is_reachable(const Uuid& node);
    /// Records that the node's machine does not respond. Returns true if that makes it silent.
    bool machine_is_silent(const Uuid& node, Instant now);
    /// Makes a node of take_machines_to_probe() silent, because it has announced a shutdown.
    void machine_shuts_down(const Uuid& node);
    /// Returns true if the node's last silence was not its first within about an hour.
    bool is_flapping(const Uuid& node) const;
    /// Returns the silent nodes that were heard again.
    std::vector<Uuid> take_returned();
    bool is_silent(const Uuid& node) const;
    /// Returns true if the node sends its probes. Unlike !is_silent(), this needs evidence.
    bool is_responsive(const Uuid& node) const;
    Instant next_deadline() const { return nodes_.empty() ? Instant::max() : due_; }

private:
    enum class Phase : std::uint8_t {
        /// The node has yet to show that it sends probes.
        Unproven,
        Probing,
        Silent,
    };
    struct Watch {
        Phase phase{Phase::Unproven};
        /// Zero until the first heartbeat of a session.
        Instant heard;
        bool is_closed{};
        bool is_machine_reachable{};
    };
    struct Backoff {
        Duration pause;
        Instant until;
        /// A long silence was reported during this pause.
        bool is_exception_used{};
    };

    bool is_backing_off(const Uuid& node, Instant now, Duration silence = {}) const;
    void mark_silent(const Uuid& node, Instant now);

    std::map<Uuid, Watch> nodes_;
    /// This outlasts the watch, which ends when the node's instances have moved.
    std::map<Uuid, Backoff> backoffs_;
    std::vector<Uuid> returned_;
    Instant due_;
    Instant machines_due_;
};

}  // namespace nl::server
