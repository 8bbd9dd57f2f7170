#include "server/nodes/catalogue_feed.h"

#include "base/check.h"
#include "sched/reconcile/serving.h"

#include <algorithm>

namespace nl::server {
namespace {

/// A disconnected node cannot report that its instances no longer take requests.
model::ServiceRegistration as_catalogued(
    const state::Snapshot& snapshot, model::ServiceRegistration row
) {
    row.unhealthy = !sched::takes_requests(snapshot, row);
    return row;
}

}  // namespace

void CatalogueFeed::read_all(const state::Snapshot& snapshot) {
    parts_ = {};
    for (const model::ServiceRegistration& row : snapshot.services()) {
        look_at(row.namespace_, row.id, snapshot);
    }
    known_ = true;
}

void CatalogueFeed::look_at(
    const std::string& ns, const std::string& id, const state::Snapshot& snapshot
) {
    const std::string key = protocol::catalogue_key(ns, id);
    Part& part = parts_[protocol::catalogue_part(key)];
    part.encoded.clear();
    if (const auto old = part.entries.find(key); old != part.entries.end()) {
        part.digest -= old->second.digest;
        part.entries.erase(old);
    }
    if (const model::ServiceRegistration* row = snapshot.service(ns, id)) {
        const std::uint64_t digest = protocol::catalogue_digest(key, as_catalogued(snapshot, *row));
        part.digest += digest;
        part.entries.emplace(key, Part::Entry{.namespace_ = ns, .id = id, .digest = digest});
    }
}

const Bytes& CatalogueFeed::encoded(std::size_t part, const state::Snapshot& snapshot) {
    Part& of = parts_[part];
    if (of.encoded.empty()) {
        protocol::CataloguePart out;
        out.part = part;
        for (const auto& [key, entry] : of.entries) {
            // The snapshot may be newer than the last effects, so skip deleted instances.
            if (const auto* row = snapshot.service(entry.namespace_, entry.id)) {
                out.services.push_back(as_catalogued(snapshot, *row));
            }
        }
        of.encoded = encode(out);
    }
    return of.encoded;
}

protocol::CatalogueUpdate CatalogueFeed::answer(
    SessionId session, const protocol::CatalogueRequest& request, const state::Snapshot& snapshot
) {
    if (!known_) {
        read_all(snapshot);
    }
    followers_.insert(session);
    protocol::CatalogueUpdate out;
    std::size_t size = 0;
    for (std::size_t part = 0; part < parts_.size(); ++part) {
        const std::uint64_t theirs = part < request.digests.size() ? request.digests[part] : 0;
        if (theirs == parts_[part].digest) {
            continue;
        }
        if (size >= protocol::kCatalogueResponseBytes) {
            out.more = true;
            break;
        }
        out.parts.push_back(encoded(part, snapshot));
        size += out.parts.back().size();
    }
    out.complete = !out.more;
    return out;
}

void CatalogueFeed::changed(
    const std::vector<state::Effects>& effects, const state::Snapshot& snapshot
) {
    if (!known_) {
        return;
    }
    if (followers_.empty()) {
        // Without subscribers, drop the cache. The next request rebuilds it.
        parts_ = {};
        news_.clear();
        known_ = false;
        return;
    }
    for (const state::Effects& e : effects) {
        for (const state::Change& change : e.changes) {
            if (change.table == state::TableId::Services) {
                look_at(change.namespace_, change.key, snapshot);
                news_.emplace(change.namespace_, change.key);
            }
        }
        for (const state::NodeChange& change : e.nodes) {
            if ((change.before == model::NodeStatus::Disconnected) ==
                (change.after == model::NodeStatus::Disconnected)) {
                continue;
            }
            for (const model::ServiceRegistration& row : snapshot.services_of_node(change.id)) {
                look_at(row.namespace_, row.id, snapshot);
                news_.emplace(row.namespace_, row.id);
            }
        }
    }
}

Instant CatalogueFeed::next_deadline() const {
    return news_.empty() ? Instant::max()
                         : last_update_ + kCatalogueBatchDelayPerNode *
                                              static_cast<std::int64_t>(followers_.size());
}

std::optional<protocol::CatalogueUpdate> CatalogueFeed::take_news(
    const state::Snapshot& snapshot, Instant now
) {
    if (news_.empty() || now < next_deadline()) {
        return std::nullopt;
    }
    last_update_ = now;
    protocol::CatalogueNews news;
    for (const auto& [ns, id] : std::exchange(news_, {})) {
        if (const auto* row = snapshot.service(ns, id)) {
            news.changed.push_back(as_catalogued(snapshot, *row));
        } else {
            news.gone.push_back(protocol::catalogue_key(ns, id));
        }
    }
    protocol::CatalogueUpdate out;
    out.news = encode(news);
    return out;
}

}  // namespace nl::server
