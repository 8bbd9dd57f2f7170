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

/// Shows only what the servers have recorded, which they do within a second of their start. An
/// estimate would not be the time at which the level rises.
std::string upgrade_status_json(const Context& c) {
    server::LevelSchedule schedule;
    Value::List servers;
    for (const Peer& peer : c.cluster.peers) {
        schedule.add(peer.feature_level, peer.upgrade_time);
        servers.emplace_back(Value::Map{
            {"Name", peer.name}, {"FeatureLevel", static_cast<std::int64_t>(peer.feature_level)}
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
        // The leader's own entry may still describe its previous program.
        if (peer.id != c.cluster.self && peer.feature_level < state::kFeatureLevel) {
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
