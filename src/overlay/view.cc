#include "overlay/view.h"

#include "overlay/selector.h"

namespace nl::overlay {
namespace {

template <class Record>
void mirror(Records<Record>& records, const std::string& key, const Record& record, bool add) {
    if (add) {
        records.emplace(key, record);
    } else {
        records.erase(key);
    }
}

}  // namespace

template <class Record>
void View::update(Records<Record>& records, const Entry& entry) {
    if (!entry.key.starts_with(Record::kPrefix)) {
        return;
    }
    if (const auto old = records.find(entry.key); old != records.end()) {
        index(entry.key, old->second, false);
        records.erase(old);
    }
    auto record = decode<Record>(entry.value);
    if (entry.value.empty() || !record) {
        return;
    }
    if constexpr (std::is_same_v<Record, Node>) {
        if (record->subnets.empty()) {
            return;
        }
    }
    index(entry.key, *record, true);
    records.emplace(entry.key, std::move(*record));
}

void View::apply(const Entry& entry) {
    update(configs_, entry);
    update(nodes_, entry);
    update(members_, entry);
    update(services_, entry);
    update(instances_, entry);
    update(peers_, entry);
}

void View::set_silent(std::set<Uuid> nodes) {
    if (nodes == silent_) {
        return;
    }
    for (const auto& [key, instance] : instances_) {
        if (nodes.contains(instance.node) != silent_.contains(instance.node)) {
            changes_.services.insert(instance.service);
        }
    }
    silent_ = std::move(nodes);
}

void View::index_owner(const std::string& key, Address address, bool add) {
    if (add) {
        owners_[address] = key;
    } else if (owner_of(address) == key) {
        owners_.erase(address);
    }
}

void View::index_caller(const std::string& selector, Address address, bool add) {
    // An address is the narrowest selector. It tells Ruleset which part of the set has changed.
    changes_.selectors.insert({selector, format_address(address)});
    std::multiset<Address>& addresses = callers_[selector];
    if (add) {
        addresses.insert(address);
    } else {
        addresses.erase(addresses.find(address));
    }
    if (addresses.empty()) {
        callers_.erase(selector);
    }
}

void View::index(const std::string&, const Config&, bool) {
    changes_.topology = true;
}

void View::index(const std::string& key, const Node& node, bool add) {
    changes_.topology = true;
    for (const Address subnet : node.subnets) {
        index_owner(key, subnet, add);
    }
    index_caller(kAnyNode, node.host_address(), add);
    if (node.report.publishes) {
        index_caller(kPublishers, node.router_address(), add);
    }
}

void View::index(const std::string& key, const Member& member, bool add) {
    index_owner(key, member.address, add);
    index_caller(member.namespace_ + "/*", member.address, add);
    index_caller(job_selector(member.namespace_, member.job), member.address, add);
    for (const std::string& service : member.services) {
        index_caller(member.namespace_ + "/" + service, member.address, add);
    }
    if (member.node == self_) {
        changes_.local = true;
        mirror(local_members_, key, member, add);
    }
}

void View::index(const std::string& key, const Service& service, bool add) {
    changes_.services.insert(key);
    index_owner(key, service.address, add);
}

void View::index(const std::string& key, const Instance& instance, bool add) {
    changes_.services.insert(instance.service);
    if (add) {
        service_instances_.emplace(instance.service, key);
    } else {
        service_instances_.erase({instance.service, key});
    }
    if (instance.node == self_) {
        changes_.local = true;
        mirror(local_instances_, key, instance, add);
    }
}

void View::index(const std::string& key, const Peer& peer, bool add) {
    changes_.topology = true;
    index_owner(key, peer.address, add);
    index_caller("peer:" + peer.name, peer.address, add);
    index_caller(peers_of(peer.namespace_), peer.address, add);
}

std::string View::owner_of(Address address) const {
    const std::string* key = lookup(owners_, address);
    return key != nullptr ? *key : std::string();
}

std::vector<const Instance*> View::instances_of(const std::string& service) const {
    std::vector<const Instance*> out;
    for (auto at = service_instances_.lower_bound({service, ""});
         at != service_instances_.end() && at->first == service;
         ++at) {
        out.push_back(&instances_.at(at->second));
    }
    return out;
}

std::vector<Address> View::callers(const std::string& selector) const {
    std::vector<Address> out;
    if (const auto* addresses = lookup(callers_, selector)) {
        std::unique_copy(addresses->begin(), addresses->end(), std::back_inserter(out));
    }
    return out;
}

bool View::matches(const std::string& selector, Address address) const {
    const auto* addresses = lookup(callers_, selector);
    return addresses != nullptr && addresses->contains(address);
}

}  // namespace nl::overlay
