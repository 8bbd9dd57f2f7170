// Decides which reports and leases the controller writes next.

#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "overlay/selector.h"
#include "server/network/controller.h"
#include "server/network/derive.h"
#include "state/queries/network.h"

namespace nl::server {
namespace {

constexpr std::size_t kNetworkRowsPerWrite = 2048;
constexpr std::size_t kNetworkReportBytesPerWrite = 256U << 10;
/// How long the choice of the range waits for the routes of the remaining nodes.
constexpr Duration kRouteCollectionTime = seconds(3);
constexpr Duration kLeaseSweepInterval = minutes(1);

}  // namespace

NetworkController::Write NetworkController::plan_write(
    const state::Snapshot& snapshot, Instant now, WallTime wall
) {
    Write write;
    store_reports(snapshot, write);
    store_callers(snapshot, write);
    if (config_->range.bits == 0) {
        choose_range(snapshot, now, write);
        return write;
    }
    if (now >= sweep_at_) {
        sweep(snapshot, now, wall, write);
    }
    std::set<Uuid> extended;
    while (!unsettled_.empty() && write.values.size() < kNetworkRowsPerWrite) {
        // Going backward leases services before the members that call them.
        const std::string key = unsettled_.extract(std::prev(unsettled_.end())).value();
        if (key.starts_with(overlay::Node::kPrefix)) {
            plan_node(key, snapshot, write);
        } else if (key.starts_with(overlay::Member::kPrefix)) {
            plan_member(key, snapshot, extended, write);
        } else {
            plan_service(key, write);
        }
    }
    return write;
}

void NetworkController::store_reports(const state::Snapshot& snapshot, Write& write) {
    std::size_t size = 0;
    for (auto at = reports_.begin(); at != reports_.end() && size < kNetworkReportBytesPerWrite;) {
        const Uuid& id = at->first;
        overlay::Report& report = at->second;
        const auto has_same_key = [&](const auto& other) {
            return other.second.report.public_key == report.public_key && other.second.id != id;
        };
        if (!report.public_key.empty() && (report.public_key.size() != overlay::kKeyBytes ||
                                           std::ranges::any_of(nodes_, has_same_key))) {
            report = {
                .problem =
                    "its key is invalid or belongs to another node; delete "
                    "client/private-network/key in its data directory and restart the agent"
            };
        }
        const std::string key = overlay::key_of<overlay::Report>(id.str());
        const state::NetworkRow* stored = state::network_row(snapshot, key);
        Bytes value = encode(report);
        if (snapshot.node(id) == nullptr || value.empty() ||
            (stored != nullptr && stored->value.bytes == value)) {
            at = reports_.erase(at);
        } else {
            size += value.size();
            write.values[key] = std::move(value);
            ++at;
        }
    }
}

void NetworkController::store_callers(const state::Snapshot& snapshot, Write& write) {
    if (!std::exchange(are_callers_stale_, false)) {
        return;
    }
    Map<overlay::Caller> wanted;
    for (const auto& [ns, id] : allowing_jobs_) {
        // A stopped job still counts, so that its callers stay where they can reach it later.
        if (const auto job = snapshot.job(ns, id)) {
            overlay::add_named_callers(*job, wanted);
        }
    }
    const auto stored = state::network_records<overlay::Caller>(snapshot);
    for (const auto& [selector, caller] : stored) {
        if (!wanted.contains(selector)) {
            write.values[overlay::key_of<overlay::Caller>(selector)].clear();
        }
    }
    for (const auto& [selector, caller] : wanted) {
        if (const auto* old = overlay::lookup(stored, selector); old == nullptr || *old != caller) {
            are_callers_stale_ = are_callers_stale_ || write.values.size() >= kNetworkRowsPerWrite;
            if (!are_callers_stale_) {
                write.values[overlay::key_of<overlay::Caller>(selector)] = encode(caller);
            }
        }
    }
}

void NetworkController::choose_range(const state::Snapshot& snapshot, Instant now, Write& write) {
    const auto reports = state::network_records<overlay::Report>(snapshot);
    if (reports.empty()) {
        return;
    }
    choose_range_at_ = choose_range_at_.value_or(now + kRouteCollectionTime);
    std::vector<overlay::Cidr> routes;
    for (const model::Node& node : snapshot.nodes()) {
        if (const overlay::Report* report = overlay::lookup(reports, node.id.str())) {
            routes.insert(routes.end(), report->routes.begin(), report->routes.end());
        } else if (node.status == model::NodeStatus::Ready && now < *choose_range_at_) {
            return;
        }
    }
    overlay::Config chosen = *config_;
    chosen.range = overlay::choose_range(routes);
    write.values[overlay::key_of<overlay::Config>()] = encode(chosen);
}

void NetworkController::release(const std::string& owner, Write& write) const {
    for (const overlay::Address address : leases_.of(owner)) {
        write.values[NetworkLeases::key_for(address)].clear();
    }
}

void NetworkController::plan_node(
    const std::string& key, const state::Snapshot& snapshot, Write& write
) {
    const std::string id = overlay::name_in(key);
    const auto report = state::network_record<overlay::Report>(snapshot, id);
    if (snapshot.node(id_in(key)) == nullptr) {
        release(key, write);
        if (report) {
            write.values[overlay::key_of<overlay::Report>(id)].clear();
        }
    } else if (report && !report->public_key.empty() && leases_.of(key).empty()) {
        leases_.lease_subnet(config_->range, key, write);
    }
}

void NetworkController::plan_member(
    const std::string& key, const state::Snapshot& snapshot, std::set<Uuid>& extended, Write& write
) {
    const auto alloc = snapshot.alloc(id_in(key));
    const overlay::Node* node = hosting_node(alloc);
    const auto addresses = leases_.of(key);
    if (kept_.contains(id_in(key))) {
        return;
    }
    if (node == nullptr || (!addresses.empty() && !node->owns(addresses.front()))) {
        release(key, write);
        return;
    }
    // An allocation that was considered lost gets back the address that it still uses.
    if (addresses.empty() &&
        leases_.lease_host(*node, key, write, reported_private_address(*alloc)) == 0 &&
        extended.insert(node->id).second) {
        // The change to the node's record brings its allocations back here.
        leases_.lease_subnet(config_->range, overlay::key_of<overlay::Node>(node->id.str()), write);
    }
}

void NetworkController::plan_service(const std::string& key, Write& write) {
    if (const auto addresses = leases_.of(key); addresses.empty()) {
        leases_.lease_service(config_->range, key, write);
    } else if (refresh_service(key).empty()) {
        write.values[NetworkLeases::key_for(addresses.front())] =
            encode(overlay::Lease{.owner = key});
    }
}

void NetworkController::sweep(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Write& write
) {
    sweep_at_ = now + kLeaseSweepInterval;
    may_need_attachment_ = true;
    std::set<std::string> used;
    for (const state::JobRow& row : snapshot.jobs()) {
        std::ranges::move(overlay::service_keys(*row.job), std::inserter(used, used.end()));
    }
    for (const model::ServiceRegistration& row : snapshot.services()) {
        used.insert(overlay::service_key(row.namespace_, row.service_name));
    }
    for (const auto& [address, lease] : leases_.all()) {
        if (!lease.owner.starts_with(overlay::Service::kPrefix) || used.contains(lease.owner) ||
            write.values.size() >= kNetworkRowsPerWrite) {
            continue;
        }
        if (lease.unused_since == WallTime{}) {
            write.values[NetworkLeases::key_for(address)] =
                encode(overlay::Lease{lease.owner, wall});
        } else if (wall - lease.unused_since >= kServiceRetention) {
            release(lease.owner, write);
        }
    }
    // Services and nodes that found the range full get another chance.
    for (const std::string& key : used) {
        want_service(key);
    }
    for (const model::Node& node : snapshot.nodes()) {
        if (find_node(node.id) == nullptr) {
            unsettled_.insert(overlay::key_of<overlay::Node>(node.id.str()));
        }
    }
    for (const auto& [name, peer] : state::network_records<overlay::Peer>(snapshot)) {
        const std::string key = overlay::key_of<overlay::Peer>(name);
        if (peer.expires > wall) {
            sweep_at_ = std::min(sweep_at_, now + (peer.expires - wall));
        } else if (peer.expires != WallTime{}) {
            write.expected[key] = state::network_row(snapshot, key)->modify_index;
            write.values[key].clear();
            release(key, write);
        }
    }
}

}  // namespace nl::server
