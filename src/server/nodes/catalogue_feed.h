#pragma once
// The servers' side of every node's catalogue of services (protocol/service_catalogue.h): answers
// nodes that ask for what they lack, and tells all that asked once what changed. Owned by
// server::NodeStreams. It keeps the instances' keys and the encoded parts, so that thousands of
// nodes that come at once cost one encoding; it holds nothing until the first node asks.

#include "base/time.h"
#include "protocol/service_catalogue.h"
#include "server/nodes/session_id.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

/// News is gathered for this long for each node that follows: telling thousands of nodes of
/// thousands of instances, one at a time, would keep the leader from its other work. Three nodes
/// hear of a change at once, 5,000 within a quarter of a second.
inline constexpr Duration kCatalogueNewsPerNode{50'000};

class CatalogueFeed {
public:
    /// Answers the request; from then on the session follows.
    protocol::CatalogueUpdate answer(
        SessionId session,
        const protocol::CatalogueRequest& request,
        const state::Snapshot& snapshot
    );
    void closed(SessionId session) { followers_.erase(session); }
    /// Notes what `take_news` will tell.
    void changed(const std::vector<state::Effects>& effects, const state::Snapshot& snapshot);
    /// For all `followers`; nothing if nothing changed or it is too early.
    std::optional<protocol::CatalogueUpdate> take_news(
        const state::Snapshot& snapshot, Instant now
    );
    const std::set<SessionId>& followers() const { return followers_; }
    /// When take_news is due; Instant::max() without news.
    Instant next_deadline() const;

private:
    struct Part {
        /// By key: namespace and id, and the instance's share of the digest.
        struct Entry {
            std::string namespace_;
            std::string id;
            std::uint64_t digest{};
        };
        std::map<std::string, Entry> entries;
        std::uint64_t digest{};
        /// Its CataloguePart; empty until somebody needs it.
        Bytes encoded;
    };

    void read_all(const state::Snapshot& snapshot);
    void look_at(const std::string& ns, const std::string& id, const state::Snapshot& snapshot);
    const Bytes& encoded(std::size_t part, const state::Snapshot& snapshot);

    std::array<Part, protocol::kCatalogueParts> parts_;
    /// Whether parts_ is kept up.
    bool known_{false};
    std::set<SessionId> followers_;
    /// Instances that changed since the last news: namespace and id.
    std::set<std::pair<std::string, std::string>> news_;
    Instant last_news_;
};

}  // namespace nl::server
