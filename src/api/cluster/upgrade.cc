// Routes that show how far an upgrade has come, and that end the time in which it can be undone.
#include "api/access/acl.h"
#include "api/handling/writing.h"
#include "api/request_bodies.h"
#include "api/routes.h"
#include "api/status.h"
#include "server/level_schedule.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

namespace nl::api {
namespace {

/// The leader's own entry may still describe its previous program.
std::uint64_t supported_level(const Peer& peer, const Context& c) {
    return peer.id == c.cluster.self ? state::kFeatureLevel : peer.feature_level;
}

std::string upgrade_status_json(const Context& c) {
    server::LevelSchedule schedule;
    Value::List servers;
    for (const Peer& peer : c.cluster.peers) {
        const bool is_outdated = peer.id == c.cluster.self && peer.upgrade_time.is_zero();
        schedule.add(supported_level(peer, c), is_outdated ? c.agent->started : peer.upgrade_time);
        servers.emplace_back(Value::Map{
            {"Name", peer.name},
            {"FeatureLevel", static_cast<std::int64_t>(supported_level(peer, c))}
        });
    }
    const std::uint64_t level = state::feature_level(c.state);
    return wire::write_json(Value::Map{
        {"FeatureLevel", static_cast<std::int64_t>(level)},
        {"SupportedLevel", static_cast<std::int64_t>(schedule.supported)},
        {"FinalizeTime", schedule.supported > level ? to_rfc3339(schedule.due()) : ""},
        {"Servers", std::move(servers)}
    });
}

Outcome show_upgrade(const Request&, const PathValues&, const Context& c) {
    return json_response(upgrade_status_json(c));
}

Outcome finalize_upgrade(const Request&, const PathValues&, const Context& c) {
    std::vector<std::string> behind;
    for (const Peer& peer : c.cluster.peers) {
        if (supported_level(peer, c) < state::kFeatureLevel) {
            behind.push_back(peer.name);
        }
    }
    if (!behind.empty()) {
        return coded_response(
            400,
            fmt::format(
                "these servers do not support feature level {}: {}; upgrade or remove them first",
                state::kFeatureLevel,
                fmt::join(behind, ", ")
            )
        );
    }
    return propose(
        commands::ClusterMetaSet{.region = c.agent->region, .feature_level = state::kFeatureLevel},
        c,
        [](const Context& later, const Applied& applied) -> Outcome {
            return write_response(upgrade_status_json(later), applied.index);
        }
    );
}

constexpr Route kUpgradeRoutes[] = {
    {{kGet, "/v1/operator/upgrade", Where::Leader, "operator:read", ""},
     "Read the cluster's feature level, and when it rises.",
     show_upgrade},
    {{kPut, "/v1/operator/upgrade/finalize", Where::Leader, "operator:write", ""},
     "Raise the feature level now. The upgrade can then no longer be undone.",
     finalize_upgrade,
     {.body = kNoBody}},
};

}  // namespace

std::span<const Route> upgrade_routes() {
    return kUpgradeRoutes;
}

}  // namespace nl::api
