#include "cli/requests/quorum.h"

#include "cli/result.h"

#include <fmt/ranges.h>

namespace nl::cli {

Result<QuorumStatus> query_quorum(Api& api) {
    // Api::get would call this function again if the request failed for lack of a leader.
    NL_TRY(const HttpReply reply, expect_ok(api.exchange("GET", {"status", "quorum"}, {}, "")));
    NL_TRY(const Value body, parse_json(reply.body));
    QuorumStatus out;
    out.has_leader = Doc(body)["HasLeader"].flag();
    for (const Doc server : Doc(body)["Servers"].list()) {
        const bool is_up = server["Up"].flag();
        (is_up ? out.up : out.missing)
            .push_back({server["ID"].text(), server["Name"].text(), server["Address"].text()});
        out.voters += server["Voter"].flag() ? 1U : 0U;
        out.voters_up += server["Voter"].flag() && is_up ? 1U : 0U;
    }
    return out;
}

std::string format_servers(const std::vector<QuorumStatus::Server>& servers) {
    std::string out;
    for (const QuorumStatus::Server& server : servers) {
        out += fmt::format("{}{} ({})", out.empty() ? "" : ", ", server.name, server.address);
    }
    return out;
}

std::string explain_lost_quorum(Api& api) {
    const auto quorum = query_quorum(api);
    if (!quorum || !quorum->is_lost()) {
        return "";
    }
    return fmt::format(
        "The cluster has no quorum: {} of {} servers {} up, and it needs {}.\n"
        "Missing: {}\n"
        "Start the missing servers. If they are lost for good, run `nomad-lite server recover` on "
        "a remaining server.",
        quorum->voters_up,
        quorum->voters,
        quorum->voters_up == 1 ? "is" : "are",
        quorum->voters / 2 + 1,
        format_servers(quorum->missing)
    );
}

Result<Value::List> servers_by_leader(Api& api) {
    NL_TRY(const Value leader, api.get({"status", "leader"}));
    if (Doc(leader).text().empty()) {
        const auto missing = for_display(query_quorum(api)).missing;
        return failure(
            "the cluster has no leader. Start the servers that are down{}{}",
            missing.empty() ? "" : ": ",
            format_servers(missing)
        );
    }
    NL_TRY(auto reply, api.read("GET", {"operator", "autopilot", "health"}, {}, ""));
    if (reply.status == 403) {
        return failure("permission denied. Set NOMAD_TOKEN to a management token");
    }
    // An unhealthy cluster is reported with 429 and the same body.
    reply.status = reply.status == 429 ? 200 : reply.status;
    NL_TRY_VOID(expect_ok(reply));
    NL_TRY(const Value health, parse_json(reply.body));
    if (Doc(health)["Servers"].list().empty()) {
        return failure("the leader lists no servers");
    }
    return Doc(health)["Servers"].list();
}

Result<std::string> choose_successor(const Value::List& servers, const std::string& id) {
    std::vector<std::string> up;
    std::vector<std::string> down;
    for (const Value& item : servers) {
        const Doc server(item);
        if (server["ID"].text() == id || !server["Voter"].flag()) {
            continue;
        }
        const auto silence = parse_duration(server["LastContact"].text());
        if (server["Healthy"].flag() && (!silence || *silence < kContactWindow)) {
            up.push_back(server["ID"].text());
        } else {
            down.push_back(server["Name"].text());
        }
    }
    if (up.empty() && down.empty()) {
        return failure(
            "no other server is a voter yet. Wait until `nomad-lite operator raft list-peers` "
            "shows one"
        );
    }
    if (up.size() <= down.size()) {
        return failure(
            "too many other servers are down ({}). Start them, or remove those that are "
            "permanently lost with `nomad-lite operator raft remove-peer`",
            fmt::join(down, ", ")
        );
    }
    return up.front();
}

}  // namespace nl::cli
