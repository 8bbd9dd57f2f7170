#include "server/network/controller.h"

#include "base/strings.h"
#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "overlay/links.h"
#include "overlay/selector.h"
#include "sched/reconcile/serving.h"
#include "server/network/attachment.h"
#include "server/network/derive.h"
#include "server/network/last_instances.h"
#include "state/queries/network.h"

namespace nl::server {
namespace {

/// Changes are batched for this long per subscriber, which is 50 ms with 1,000 nodes.
constexpr Duration kBroadcastDelayPerNode{50'000};
constexpr Duration kNetworkWriteRetry = milliseconds(500);
constexpr std::size_t kNetworkReportBytesMax = 512U << 10;
/// Gathers the changes that may call for attachments, such as many nodes joining.
constexpr Duration kAttachmentDelay = seconds(1);
/// Kept instances are named by this and their allocation. No namespace has such a name.
constexpr std::string_view kKeptInstancePrefix = "instance/_kept/";

std::string instance_key(const std::string& ns, const std::string& id) {
    return overlay::key_of<overlay::Instance>(ns + "/" + id);
}

}  // namespace

Uuid NetworkController::id_in(const std::string& key) {
    return Uuid::parse(overlay::name_in(key)).value_or(Uuid{});
}

const overlay::Node* NetworkController::find_node(const Uuid& id) const {
    return overlay::lookup(nodes_, overlay::key_of<overlay::Node>(id.str()));
}

const overlay::Node* NetworkController::hosting_node(const std::optional<state::AllocView>& alloc
) const {
    return alloc && !alloc->client_terminal() && overlay::gets_address(alloc->group())
               ? find_node(alloc->node_id())
               : nullptr;
}

void NetworkController::receive(const Uuid& node, overlay::NodeMessage message) {
    if (!message.digests.empty()) {
        requests_[node] = std::move(message.digests);
    }
    if (message.report && encode(*message.report).size() <= kNetworkReportBytesMax) {
        reports_[node] = std::move(*message.report);
    }
}

void NetworkController::disconnected(const Uuid& node) {
    subscribers_.erase(node);
    requests_.erase(node);
}

void NetworkController::written(const Result<Index>& result, Instant now) {
    if (result) {
        written_ = *result;
        return;
    }
    writing_.clear();
    config_index_.reset();
    retry_at_ = now + kNetworkWriteRetry;
}

void NetworkController::state_changed(
    const std::vector<state::Effects>& effects, const state::Snapshot& snapshot
) {
    if (!config_) {
        return;
    }
    bool may_end_kept = false;
    for (const state::Effects& one : effects) {
        for (const state::Change& change : one.changes) {
            if (change.table == state::kNetworkChanges) {
                row_changed(change.key, snapshot);
            } else if (change.table == state::TableId::Services) {
                dirty_.insert(instance_key(change.namespace_, change.key));
            } else if (change.table == state::TableId::Jobs) {
                job_changed(change.namespace_, change.key, snapshot);
            }
            may_end_kept = may_end_kept || change.table == state::TableId::Services ||
                           change.table == state::TableId::Jobs ||
                           change.table == state::TableId::HostVolumes;
        }
        for (const state::NodeChange& change : one.nodes) {
            dirty_.insert(overlay::key_of<overlay::Node>(change.id.str()));
            may_need_attachment_ = may_need_attachment_ || change.capacity_changed;
            if (change.before != change.after) {
                for (const model::ServiceRegistration& row : snapshot.services_of_node(change.id)) {
                    dirty_.insert(instance_key(row.namespace_, row.id));
                }
            }
        }
        for (const state::AllocChange& change : one.allocs) {
            if (const auto alloc = snapshot.alloc(change.id);
                !alloc || overlay::gets_address(alloc->group())) {
                dirty_.insert(overlay::key_of<overlay::Member>(change.id.str()));
            }
            if (kept_.contains(change.id)) {
                dirty_.insert(overlay::key_of<overlay::Node>(change.node_id.str()));
            }
        }
    }
    for (auto at = kept_.begin(); may_end_kept && at != kept_.end(); ++at) {
        dirty_.insert(overlay::key_of<overlay::Member>(at->first.str()));
        if (const auto alloc = snapshot.alloc(at->first)) {
            dirty_.insert(overlay::key_of<overlay::Node>(alloc->node_id().str()));
        }
    }
}

void NetworkController::job_changed(
    const std::string& ns, const std::string& id, const state::Snapshot& snapshot
) {
    const auto job = snapshot.job(ns, id);
    if (job != nullptr) {
        want_services(*job);
    }
    if (job != nullptr && job->parent_id.empty() &&
        std::ranges::any_of(job->task_groups, overlay::requires_network)) {
        allowing_jobs_.emplace(ns, id);
        are_callers_stale_ = true;
    } else if (allowing_jobs_.erase({ns, id}) > 0) {
        are_callers_stale_ = true;
    }
}

void NetworkController::row_changed(const std::string& key, const state::Snapshot& snapshot) {
    if (key.starts_with(overlay::Lease::kPrefix)) {
        leases_.reload(snapshot, key, dirty_);
    } else if (key.starts_with(overlay::Report::kPrefix)) {
        dirty_.insert(overlay::key_of<overlay::Node>(overlay::name_in(key)));
    } else if (key.starts_with(overlay::Peer::kPrefix)) {
        dirty_.insert(key);
    } else if (key.starts_with(overlay::Caller::kPrefix)) {
        may_need_attachment_ = true;
    }
}

void NetworkController::want_services(const model::Job& job) {
    for (const std::string& key : overlay::service_keys(job)) {
        want_service(key);
    }
}

void NetworkController::want_service(const std::string& key) {
    // The write in flight may be marking this service as unused.
    if (!writing_.empty() || refresh_service(key).empty()) {
        unsettled_.insert(key);
    }
}

void NetworkController::rebuild(const state::Snapshot& snapshot) {
    config_ = state::network_record<overlay::Config>(snapshot);
    config_index_ = state::network_config_index(snapshot);
    leases_ = NetworkLeases(snapshot);
    nodes_.clear();
    unsettled_.clear();
    kept_.clear();
    allowing_jobs_.clear();
    are_callers_stale_ = true;
    choose_range_at_.reset();
    dirty_.insert(overlay::key_of<overlay::Config>());
    for (const overlay::Entry& entry : directory_.entries()) {
        dirty_.insert(entry.key);
    }
    if (!config_) {
        return;
    }
    for (const state::NetworkRow& row : state::network_rows(snapshot, "")) {
        row_changed(row.key, snapshot);
    }
    for (const state::JobRow& row : snapshot.jobs()) {
        job_changed(row.job->namespace_, row.job->id, snapshot);
    }
}

void NetworkController::refresh(const state::Snapshot& snapshot) {
    const auto drain = [&](std::string_view prefix, const auto& derive) {
        auto at = dirty_.lower_bound(std::string(prefix));
        while (at != dirty_.end() && at->starts_with(prefix)) {
            directory_.set(*at, config_ ? derive(*at) : Bytes());
            at = dirty_.erase(at);
        }
    };
    // Each type of record depends only on the types before it.
    using Key = const std::string&;
    drain(overlay::Node::kPrefix, [&](Key key) { return refresh_node(key, snapshot); });
    drain(overlay::Config::kPrefix, [&](Key) {
        return encode(overlay::effective_config(*config_, nodes_));
    });
    drain(overlay::Peer::kPrefix, [&](Key key) { return refresh_peer(key, snapshot); });
    drain(overlay::Member::kPrefix, [&](Key key) { return refresh_member(key, snapshot); });
    drain(overlay::Service::kPrefix, [&](Key key) { return refresh_service(key); });
    drain(overlay::Instance::kPrefix, [&](Key key) { return refresh_instance(key, snapshot); });
    dirty_.clear();
}

Bytes NetworkController::refresh_node(const std::string& key, const state::Snapshot& snapshot) {
    const Uuid id = id_in(key);
    auto node = derive_node(snapshot, leases_, id);
    if (node && node->down) {
        for (const state::AllocView alloc : snapshot.allocs_of_node(id)) {
            // Other nodes end their connections to a node that is down. One that is merely not
            // ready keeps them, and is not used as the relay either.
            if (node->down && !kept_instances(snapshot, alloc).empty()) {
                node->down = false;
                node->report.ready = false;
            }
        }
    }
    const overlay::Node* old = find_node(id);
    if (node && old != nullptr && *node == *old) {
        return encode(*node);
    }
    dirty_.insert(overlay::key_of<overlay::Config>());
    for (const state::AllocView alloc : snapshot.allocs_of_node(id)) {
        dirty_.insert(overlay::key_of<overlay::Member>(alloc.id().str()));
    }
    for (const model::ServiceRegistration& row : snapshot.services_of_node(id)) {
        dirty_.insert(instance_key(row.namespace_, row.id));
    }
    for (const state::NetworkRow& row : state::network_rows(snapshot, overlay::Peer::kPrefix)) {
        dirty_.insert(row.key);
    }
    if (!node) {
        nodes_.erase(key);
        unsettled_.insert(key);
        return {};
    }
    nodes_[key] = *node;
    return encode(*node);
}

Bytes NetworkController::refresh_member(const std::string& key, const state::Snapshot& snapshot) {
    const auto alloc = snapshot.alloc(id_in(key));
    const overlay::Node* node = hosting_node(alloc);
    const auto addresses = leases_.of(key);
    for (const model::ServiceRegistration& row : snapshot.services_of_alloc(id_in(key))) {
        dirty_.insert(instance_key(row.namespace_, row.id));
    }
    const auto kept = alloc ? kept_instances(snapshot, *alloc) : std::vector<overlay::Instance>();
    publish_kept_instances(id_in(key), kept);
    if (!kept.empty() || (node != nullptr && !addresses.empty() && node->owns(addresses.front()))) {
        return encode(derive_member(*alloc, addresses.front()));
    }
    if (node != nullptr || !addresses.empty()) {
        unsettled_.insert(key);
    }
    return {};
}

// A released lease is never renewed for a lost allocation, so an instance that was replaced once
// does not come back when its successor stops.
std::vector<overlay::Instance> NetworkController::kept_instances(
    const state::Snapshot& snapshot, const state::AllocView& alloc
) const {
    const auto addresses = leases_.of(overlay::key_of<overlay::Member>(alloc.id().str()));
    return last_instances_of(snapshot, alloc, addresses.empty() ? 0 : addresses.front());
}

void NetworkController::publish_kept_instances(
    const Uuid& alloc, const std::vector<overlay::Instance>& instances
) {
    if (const auto before = kept_.extract(alloc)) {
        for (const auto& [key, value] : before.mapped()) {
            dirty_.insert(key);
        }
    }
    for (std::size_t i = 0; i < instances.size(); ++i) {
        const std::string key = fmt::format("{}{}/{}", kKeptInstancePrefix, alloc, i);
        kept_[alloc][key] = encode(instances[i]);
        dirty_.insert(key);
    }
}

Bytes NetworkController::refresh_instance(const std::string& key, const state::Snapshot& snapshot) {
    if (key.starts_with(kKeptInstancePrefix)) {
        const auto alloc = Uuid::parse(strings::split(key, "/").at(2));
        const Map<Bytes>* instances = overlay::lookup(kept_, alloc.value_or(Uuid{}));
        return instances != nullptr && instances->contains(key) ? instances->at(key) : Bytes();
    }
    const auto parts = strings::split(key, "/", 3);
    const model::ServiceRegistration* row = snapshot.service(parts.at(1), parts.back());
    const overlay::Node* node = row != nullptr ? find_node(row->node_id) : nullptr;
    if (node == nullptr) {
        return {};
    }
    want_service(overlay::service_key(row->namespace_, row->service_name));
    auto instance = derive_instance(leases_, *node, *row);
    if (instance) {
        instance->healthy = sched::takes_requests(snapshot, *row);
    }
    return instance ? encode(*instance) : Bytes();
}

Bytes NetworkController::refresh_service(const std::string& key) const {
    const auto addresses = leases_.of(key);
    const bool is_used =
        !addresses.empty() && leases_.all().at(addresses.front()).unused_since == WallTime{};
    return is_used ? encode(overlay::Service{addresses.front()}) : Bytes();
}

Bytes NetworkController::refresh_peer(const std::string& key, const state::Snapshot& snapshot) {
    const auto peer = state::network_record<overlay::Peer>(snapshot, overlay::name_in(key));
    const overlay::Node* node = peer ? find_node(peer->node) : nullptr;
    if (node == nullptr || !node->owns(peer->address)) {
        return {};
    }
    if (peer->expires != WallTime{}) {
        // The sweep schedules the expiry.
        sweep_at_ = {};
    }
    return encode(*peer);
}

void NetworkController::replicate(Instant now, Output& out) {
    // Pending changes go first, so that they do not show up as differences in the digests.
    if (directory_.has_changes() && (now >= broadcast_at_ || !requests_.empty())) {
        broadcast_at_ =
            now + kBroadcastDelayPerNode * static_cast<std::int64_t>(subscribers_.size());
        Bytes message = encode(overlay::Update{.entries = directory_.take_changes()});
        if (message.size() > overlay::kUpdateBytes) {
            message = encode(overlay::Update{.resync = true});
        }
        for (const Uuid& node : subscribers_) {
            out.send.emplace_back(node, message);
        }
    }
    for (const auto& [node, digests] : std::exchange(requests_, {})) {
        subscribers_.insert(node);
        out.send.emplace_back(node, encode(directory_.respond(digests)));
    }
}

NetworkController::Output NetworkController::advance(
    const state::Snapshot& snapshot, Instant now, WallTime wall
) {
    Output out;
    if (written_ && snapshot.index() >= *written_) {
        written_.reset();
        for (const std::string& key : std::exchange(writing_, {})) {
            row_changed(key, snapshot);
        }
    }
    if (config_index_ != state::network_config_index(snapshot)) {
        const bool was_enabled = config_.has_value();
        rebuild(snapshot);
        out.invite = config_ && !was_enabled;
    }
    if (!dirty_.empty()) {
        refresh(snapshot);
    }
    replicate(now, out);
    if (retry_at_ && now >= *retry_at_) {
        retry_at_.reset();
    }
    if (!config_) {
        reports_.clear();
    } else if (writing_.empty() && !retry_at_) {
        if (Write write = plan_write(snapshot, now, wall); !write.values.empty()) {
            write.expected[overlay::key_of<overlay::Config>()] = *config_index_;
            for (const auto& [key, value] : write.values) {
                writing_.push_back(key);
            }
            out.write = std::move(write);
        }
    }
    return out;
}

std::vector<model::Evaluation> NetworkController::take_restarts(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    if (std::exchange(may_need_attachment_, false) && !attach_at_ &&
        !state::network_rows(snapshot, overlay::Caller::kPrefix).empty()) {
        attach_at_ = now + kAttachmentDelay;
    }
    if (!attach_at_ || now < *attach_at_) {
        return {};
    }
    attach_at_.reset();
    return restarts_for_attachment(snapshot, wall, rng);
}

Instant NetworkController::next_deadline() const {
    const Instant broadcast = std::min(
        directory_.has_changes() ? broadcast_at_ : Instant::max(),
        attach_at_.value_or(Instant::max())
    );
    if (!config_ || !writing_.empty()) {
        return broadcast;
    }
    return std::min(
        broadcast,
        retry_at_.value_or(
            config_->range.bits != 0 ? sweep_at_ : choose_range_at_.value_or(Instant::max())
        )
    );
}

}  // namespace nl::server
