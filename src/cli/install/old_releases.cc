#include "cli/install/old_releases.h"

#include "cli/output/product_version.h"
#include "model/oldest_release.h"

namespace nl::cli {

bool is_outdated_node(Doc node) {
    return model::is_before_oldest_release(build_of_node(node).version);
}

Result<void> check_server_releases(Doc members) {
    std::vector<std::string> older;
    for (const Doc member : members["Members"].list()) {
        const std::string version = build_of_server(member).version;
        if (member["Tags"]["region"].text() == members["ServerRegion"].text() &&
            member["Status"].text() != "left" && model::is_before_oldest_release(version)) {
            older.push_back(fmt::format("{} ({})", member["Name"].text(), version));
        }
    }
    if (older.empty()) {
        return {};
    }
    return failure(
        "a rolling upgrade starts from nomad-lite {0}, and these servers are older: {1}. Either "
        "run `cluster upgrade` and `cluster upgrade -finalize` with {0} first, or stop the "
        "nomad-lite service on all servers, run `install` with this program on each, and then "
        "`cluster upgrade` for the nodes",
        model::kOldestRelease,
        join(older, ", ")
    );
}

Result<void> check_node_releases(Api& api) {
    const Value nodes = api.get_for_display({"nodes"}, {{"own_version", "true"}});
    std::vector<std::string> older;
    for (const Doc node : Doc(nodes).list()) {
        if (node["Status"].text() == "ready" && is_outdated_node(node)) {
            older.push_back(node["Name"].text());
        }
    }
    if (older.empty()) {
        return {};
    }
    return failure(
        "this server would reject the nodes that are older than nomad-lite {}: {}. Run `install` "
        "on them first, or use `cluster upgrade`, which does that",
        model::kOldestRelease,
        join(older, ", ")
    );
}

}  // namespace nl::cli
