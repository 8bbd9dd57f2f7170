#include "cli/requests/older_servers.h"

#include "agent/agent_main.h"
#include "cli/output/product_version.h"

#include <cstring>

namespace nl::cli {

std::string explain_older_servers(Api& api, const HttpReply& reply) {
    // A missing object also has status 404, but its response says what is missing.
    const bool lacks_route = reply.status == 405 || (reply.status == 404 && reply.body.empty());
    if (!lacks_route) {
        return "";
    }
    // Api::get would call this function again if that request failed in the same way.
    const auto listed = expect_ok(api.exchange("GET", {"agent", "members"}, {}, ""));
    const Value members = listed ? parse_json(listed->body).value_or(Value()) : Value();
    std::vector<std::string> older;
    for (const Doc member : Doc(members)["Members"].list()) {
        // HashiCorp Nomad's servers have no such version.
        const std::string version = build_of_server(member).version;
        if (!version.empty() && ::strverscmp(version.c_str(), agent::kVersion) < 0) {
            older.push_back(fmt::format("{} ({})", member["Name"].text(), version));
        }
    }
    if (older.empty()) {
        return "";
    }
    return fmt::format(
        "This command is not available until these servers are upgraded to nomad-lite {}: {}",
        agent::kVersion,
        join(older, ", ")
    );
}

}  // namespace nl::cli
