#pragma once
// The leader's side of the private network. It stores the nodes' reports, leases addresses, and
// replicates the directory. Everything in it is rebuilt from the state after a leader change. Only
// committed leases reach the directory, and one write is in flight at a time.

#include "base/rng.h"
#include "server/network/leases.h"
#include "state/effects.h"

namespace nl::server {

class NetworkController {
public:
    /// How long a service keeps its address after the last job that has or calls it is gone.
    static constexpr Duration kServiceRetention = hours(24);

    struct Output {
        /// Encoded overlay::Update messages for nodes.
        std::vector<std::pair<Uuid, Bytes>> send;
        /// Must be followed by a call to written().
        std::optional<state::commands::NetworkWrite> write;
        /// The network was enabled, so every connected node must be asked to subscribe.
        bool invite{};
    };

    void receive(const Uuid& node, overlay::NodeMessage message);
    void disconnected(const Uuid& node);
    void state_changed(const std::vector<state::Effects>& effects, const state::Snapshot& snapshot);
    void written(const Result<Index>& result, Instant now);
    /// Call after the inputs above, and at next_deadline().
    Output advance(const state::Snapshot& snapshot, Instant now, WallTime wall);
    /// Returns the restarts to propose (attachment.h). Call after advance().
    std::vector<model::Evaluation> take_restarts(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const;

private:
    using Write = state::commands::NetworkWrite;

    // controller.cc
    void rebuild(const state::Snapshot& snapshot);
    void row_changed(const std::string& key, const state::Snapshot& snapshot);
    void job_changed(const std::string& ns, const std::string& id, const state::Snapshot& snapshot);
    void want_services(const model::Job& job);
    void want_service(const std::string& key);
    void refresh(const state::Snapshot& snapshot);
    Bytes refresh_node(const std::string& key, const state::Snapshot& snapshot);
    Bytes refresh_member(const std::string& key, const state::Snapshot& snapshot);
    Bytes refresh_instance(const std::string& key, const state::Snapshot& snapshot);
    Bytes refresh_service(const std::string& key) const;
    Bytes refresh_peer(const std::string& key, const state::Snapshot& snapshot);
    void replicate(Instant now, Output& out);
    /// Returns what last_instances_of() keeps of an allocation that still has its lease.
    std::vector<overlay::Instance> kept_instances(
        const state::Snapshot& snapshot, const state::AllocView& alloc
    ) const;
    void publish_kept_instances(const Uuid& alloc, const std::vector<overlay::Instance>& instances);
    const overlay::Node* find_node(const Uuid& id) const;
    /// Returns the node of an allocation that needs an address, or null.
    const overlay::Node* hosting_node(const std::optional<state::AllocView>& alloc) const;
    static Uuid id_in(const std::string& key);

    // controller_writes.cc
    Write plan_write(const state::Snapshot& snapshot, Instant now, WallTime wall);
    void store_reports(const state::Snapshot& snapshot, Write& write);
    void store_callers(const state::Snapshot& snapshot, Write& write);
    void choose_range(const state::Snapshot& snapshot, Instant now, Write& write);
    void plan_node(const std::string& key, const state::Snapshot& snapshot, Write& write);
    void plan_member(
        const std::string& key,
        const state::Snapshot& snapshot,
        std::set<Uuid>& extended,
        Write& write
    );
    void plan_service(const std::string& key, Write& write);
    void sweep(const state::Snapshot& snapshot, Instant now, WallTime wall, Write& write);
    void release(const std::string& owner, Write& write) const;

    std::optional<overlay::Config> config_;
    /// Unset if everything must be rebuilt.
    std::optional<Index> config_index_;
    NetworkLeases leases_;
    overlay::Records<overlay::Node> nodes_;
    overlay::Directory directory_;
    /// The directory keys whose records may be out of date.
    std::set<std::string> dirty_;
    /// The directory keys whose leases may have to change.
    std::set<std::string> unsettled_;
    /// The reports that are not known to be stored.
    std::map<Uuid, overlay::Report> reports_;

    /// The namespaces and IDs of the jobs that have `allow`.
    std::set<std::pair<std::string, std::string>> allowing_jobs_;
    bool are_callers_stale_{};
    /// When to look for callers that need a private address. Unset until something changes.
    std::optional<Instant> attach_at_;
    bool may_need_attachment_{};
    /// The last instances on nodes that are down, by allocation and directory key.
    std::map<Uuid, Map<Bytes>> kept_;

    std::set<Uuid> subscribers_;
    std::map<Uuid, std::vector<std::uint64_t>> requests_;
    Instant broadcast_at_;

    /// The keys of the write in flight, and its index once it is committed.
    std::vector<std::string> writing_;
    std::optional<Index> written_;
    std::optional<Instant> retry_at_;
    std::optional<Instant> choose_range_at_;
    Instant sweep_at_;
};

}  // namespace nl::server
