#pragma once
// A node's decoded and indexed copy of the directory.

#include "overlay/directory.h"

#include <utility>

namespace nl::overlay {

template <class Record>
using Records = std::map<std::string, Record>;

/// Returns the mapped value, or null.
template <class AnyMap>
const typename AnyMap::mapped_type* lookup(
    const AnyMap& map, const typename AnyMap::key_type& key
) {
    const auto found = map.find(key);
    return found == map.end() ? nullptr : &found->second;
}

/// What must be recomputed after some entries were applied.
struct Changes {
    std::set<std::string> services;
    std::set<std::string> selectors;
    /// A member or an instance of this node changed.
    bool local{};
    /// The configuration, a node or a peer changed.
    bool topology{};
};

class View {
public:
    explicit View(Uuid self = {}) : self_(self) {}

    /// Ignores records of unknown types.
    void apply(const Entry& entry);
    Changes take_changes() { return std::exchange(changes_, {}); }

    /// Records which nodes do not respond to this one (silent_nodes.h).
    void set_silent(std::set<Uuid> nodes);
    const std::set<Uuid>& silent() const { return silent_; }

    /// These return null if there is no such record.
    const Config* config() const { return lookup(configs_, key_of<Config>()); }
    const Node* self() const { return lookup(nodes_, key_of<Node>(self_.str())); }
    const Member* member(const Uuid& alloc) const {
        return lookup(members_, key_of<Member>(alloc.str()));
    }
    const Member* member_at(Address address) const { return lookup(members_, owner_of(address)); }
    const Peer* peer_at(Address address) const { return lookup(peers_, owner_of(address)); }
    const Node* node_at(Address address) const {
        return lookup(nodes_, owner_of(subnet_of(address)));
    }
    /// Returns the key of the record with this address, or "".
    std::string owner_of(Address address) const;

    const Records<Node>& nodes() const { return nodes_; }
    const Records<Peer>& peers() const { return peers_; }
    const Records<Service>& services() const { return services_; }
    const Records<Member>& local_members() const { return local_members_; }
    const Records<Instance>& local_instances() const { return local_instances_; }
    std::vector<const Instance*> instances_of(const std::string& service) const;
    /// Returns the addresses that a selector matches, in ascending order.
    std::vector<Address> callers(const std::string& selector) const;
    bool matches(const std::string& selector, Address address) const;

private:
    template <class Record>
    void update(Records<Record>& records, const Entry& entry);
    void index(const std::string& key, const Config& config, bool add);
    void index(const std::string& key, const Node& node, bool add);
    void index(const std::string& key, const Member& member, bool add);
    void index(const std::string& key, const Service& service, bool add);
    void index(const std::string& key, const Instance& instance, bool add);
    void index(const std::string& key, const Peer& peer, bool add);
    void index_owner(const std::string& key, Address address, bool add);
    void index_caller(const std::string& selector, Address address, bool add);

    Uuid self_;
    Records<Config> configs_;
    Records<Node> nodes_;
    Records<Member> members_;
    Records<Service> services_;
    Records<Instance> instances_;
    Records<Peer> peers_;

    Records<Member> local_members_;
    Records<Instance> local_instances_;
    /// Pairs of the keys of a service and an instance.
    std::set<std::pair<std::string, std::string>> service_instances_;
    /// An address can appear twice while the entries that move it are being applied.
    std::map<std::string, std::multiset<Address>> callers_;
    std::map<Address, std::string> owners_;
    std::set<Uuid> silent_;
    Changes changes_;
};

}  // namespace nl::overlay
