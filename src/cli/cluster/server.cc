#include "cli/context.h"
#include "cli/output/page_link.h"
#include "cli/output/product_version.h"
#include "cli/requests/quorum.h"

#include <algorithm>
#include <set>

namespace nl::cli {

namespace {

/// Only the leader hears from every server, so any other agent's list may call a failed one alive.
/// The statuses of those that the leader calls unhealthy; none where the token may not ask.
StringMap unhealthy_servers(Api& api, const std::string& region) {
    StringMap out;
    // 429 is the answer of a cluster that is not well.
    const auto reply =
        api.exchange("GET", {"operator", "autopilot", "health"}, {{"region", region}}, "");
    if (!reply || (reply->status != 200 && reply->status != 429)) {
        return out;
    }
    const auto health = parse_json(reply->body);
    for (const Value& item : health ? Doc(*health)["Servers"].list() : Value::List{}) {
        if (Doc(item)["SerfStatus"].text() == "failed") {
            out[Doc(item)["Name"].text()] = "failed";
        } else if (!Doc(item)["Healthy"].is_null() && !Doc(item)["Healthy"].flag()) {
            out[Doc(item)["Name"].text()] = "unhealthy";
        }
    }
    return out;
}

Result<int> run_members(Context& context, Api& api) {
    NL_TRY_OR(const Value answer, api.get({"agent", "members"}), "Error querying servers");
    Value::List members = Doc(answer)["Members"].list();
    std::ranges::stable_sort(members, [](const Value& a, const Value& b) {
        return Doc(a)["Name"].text() < Doc(b)["Name"].text();
    });
    if (members.empty()) {
        context.error("Agent doesn't know about server members");
        return 0;
    }
    // Each region has its own leader; a region that cannot be reached has none to show.
    std::map<std::string, std::string> leaders;
    bool lacks_leader = false;
    std::string trouble;
    for (const Value& member : members) {
        const std::string region = Doc(member)["Tags"]["region"].text();
        if (leaders.contains(region)) {
            continue;
        }
        const auto leader = api.probe({"status", "leader"}, {{"region", region}});
        leaders[region] = leader ? Doc(*leader).text() : "";
        if (!leader) {
            trouble += fmt::format("\n* Region \"{}\": {}", region, leader.error().message);
            continue;
        }
        if (leaders[region].empty()) {
            lacks_leader = true;
            continue;
        }
        const StringMap unhealthy = unhealthy_servers(api, region);
        for (Value& other : members) {
            const Doc one(other);
            if (one["Tags"]["region"].text() == region && unhealthy.contains(one["Name"].text())) {
                other.as_map()->insert_or_assign("Status", unhealthy.at(one["Name"].text()));
            }
        }
    }
    const auto leads = [&](Doc member) {
        const Doc tags = member["Tags"];
        const std::string leader = leaders[tags["region"].text()];
        return !leader.empty() &&
               leader == fmt::format("{}:{}", member["Addr"].text(), tags["port"].text());
    };
    if (context.wants_object()) {
        for (Value& member : members) {
            Value::Map tags = Doc(member)["Tags"].map();
            tags.insert_or_assign("Leader", leads(member) ? "true" : "false");
            member.as_map()->insert_or_assign("Tags", std::move(tags));
        }
        return context.print_object(Value(std::move(members)), "[]AgentMember");
    }
    const bool detailed = context.on("verbose") || context.on("detailed");
    Row title{"Name", "Address", "Port", "Status", "Leader"};
    if (detailed) {
        title.emplace_back("Protocol");
    }
    for (const char* word : {"Raft Version", "Build", "Datacenter", "Region"}) {
        title.emplace_back(word);
    }
    if (detailed) {
        title.emplace_back("Tags");
    }
    std::vector<Row> rows{std::move(title)};
    for (const Value& item : members) {
        const Doc member(item);
        const Doc tags = member["Tags"];
        const std::string address = member["Addr"].text();
        Row row{
            member["Name"].text(),
            address,
            member["Port"].text(),
            member["Status"].text(),
            leads(member) ? "true" : "false"
        };
        if (detailed) {
            row.push_back(member["ProtocolCur"].text());
        }
        row.push_back(tags["raft_vsn"].text());
        row.push_back(product_version(context, tags["build"], build_of_server(member)));
        for (const char* tag : {"dc", "region"}) {
            row.push_back(tags[tag].text());
        }
        if (detailed) {
            std::vector<std::string> all;
            for (const auto& [key, value] : tags.map()) {
                all.push_back(fmt::format("{}={}", key, Doc(value).text()));
            }
            row.push_back(join(all, ","));
        }
        rows.push_back(std::move(row));
    }
    context.ui().line(table(rows, ""));
    if (const std::string why = lacks_leader ? explain_lost_quorum(api) : ""; !why.empty()) {
        context.ui().warn("\n" + why);
    }
    show_page_link(context, api, "/servers", "View and manage Nomad servers");
    if (!trouble.empty()) {
        context.line("");
        return failure("Error determining leaders: {}", trouble.substr(1));
    }
    return 0;
}

Result<int> run_join(Context& context, Api& api) {
    Query query;
    for (const std::string& address : context.arguments()) {
        query.emplace_back("address", address);
    }
    NL_TRY_OR(const Value answer, api.put({"agent", "join"}, query), "Error joining");
    if (const std::string error = Doc(answer)["error"].text(); !error.empty()) {
        return failure("Error joining: {}", error);
    }
    context.line("Joined {} servers successfully", Doc(answer)["num_joined"].integer());
    return 0;
}

Result<int> run_force_leave(Context& context, Api& api) {
    Query query{{"node", context.argument(0)}};
    if (context.on("prune")) {
        query.emplace_back("prune", "1");
    }
    NL_TRY_VOID_OR(
        api.put({"agent", "force-leave"}, query),
        "Error force-leaving server {}",
        context.argument(0)
    );
    return 0;
}

Result<int> run_agent_info(Context& context, Api& api) {
    NL_TRY_OR(const Value answer, api.get({"agent", "self"}), "Error querying agent info");
    if (!context.text("t").empty()) {
        // Templates written for Nomad name Go's fields, whose JSON is in lower case.
        Value::Map both = Doc(answer).map();
        for (const auto& [name, field] :
             {std::pair("Config", "config"),
              std::pair("Member", "member"),
              std::pair("Stats", "stats")}) {
            both.insert_or_assign(name, Doc(answer)[field].value());
        }
        return context.print_object(Value(std::move(both)), "AgentSelf");
    }
    if (context.wants_object()) {
        return context.print_object(answer, "AgentSelf");
    }
    for (const auto& [group, values] : Doc(answer)["stats"].map()) {
        context.line("{}", group);
        for (const auto& [key, value] : Doc(values).map()) {
            context.line("  {} = {}", key, Doc(value).text());
        }
    }
    return 0;
}

// A probe for scripts: silent and 0 while the agent is well, else a line and 2.
Result<int> run_check(Context& context) {
    constexpr int kCritical = 2;
    const auto api = context.api();
    if (!api) {
        context.ui().error(api.error().message);
        return kCritical;
    }
    const auto answer = (*api)->get({"agent", "self"});
    if (!answer) {
        context.line("unable to query agent info: {}", answer.error().message);
        return kCritical;
    }
    const Doc stats = Doc(*answer)["stats"];
    if (!stats["nomad"].is_null()) {
        const std::int64_t peers = parse_integer(stats["raft"]["num_peers"].text()).value_or(0);
        if (peers < context.flags().integer("min-peers")) {
            context.line(
                "known peers: {}, is less than expected number of peers: {}",
                peers,
                context.flags().integer("min-peers")
            );
            return kCritical;
        }
    }
    if (!stats["client"].is_null()) {
        const std::int64_t servers =
            parse_integer(stats["client"]["known_servers"].text()).value_or(1);
        if (stats["client"]["known_servers"].text().find(':') == std::string::npos &&
            servers < context.flags().integer("min-servers")) {
            context.line(
                "known servers: {}, is less than expected number of servers: {}",
                servers,
                context.flags().integer("min-servers")
            );
            return kCritical;
        }
    }
    return 0;
}

}  // namespace

void add_server_commands(Registry& registry) {
    registry.add("server members", "List the servers and show the leader", run_members)
        .help("Lists the servers that the agent knows.")
        .example("server members")
        .bool_flag("verbose", "Show protocol and tags.")
        .bool_flag("detailed", "An alias for -verbose.")
        .flag(page_flag())
        .flags(object_flags())
        .alias("server-members");

    registry.add("server join", "Join the agent's server to other servers", run_join)
        .usage("[options] <address> [<address>...]")
        .arguments(1, kManyArguments, "at least one argument: <address>")
        .help("Joins the queried server to the servers at the given addresses.")
        .example("server join 10.0.0.8:4648")
        .alias("server-join");

    registry.add("server force-leave", "Remove a server that has failed", run_force_leave)
        .argument("server")
        .help("Forces a failed server into the left state.")
        .example("server force-leave node3.global")
        .bool_flag("prune", "Also remove the server from the member list.")
        .alias("server-force-leave");

    registry.add("agent-info", "Show the agent's statistics", run_agent_info)
        .help("Prints the agent's statistics, grouped by subsystem.")
        .example("agent-info")
        .flags(object_flags());

    registry.add("check", "Probe the agent's health", run_check)
        .help("Exits silently with 0 if the agent is healthy. Otherwise, it prints the reason and exits with 2.")
        .integer_flag("min-peers", "The minimum number of peers that a server must have.", "0")
        .integer_flag("min-servers", "The minimum number of servers that a client must know.", "1")
        .hidden();
}

}  // namespace nl::cli
