// node identity get and renew: who the servers have signed a node to be.
#include "cli/commands.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace nl::cli {

namespace {

std::optional<std::string> named_node(Context& context, Api& api) {
    const auto node = find_node(context, api, context.argument(0));
    return node ? std::optional(Doc(*node)["ID"].text()) : std::nullopt;
}

int get_identity(Context& context) {
    Api* api = context.api();
    const auto node = api != nullptr ? named_node(context, *api) : std::nullopt;
    if (!node) {
        return 1;
    }
    const auto answer = api->get(api_path({"client", "identity"}), {{"node_id", *node}});
    if (!answer) {
        return context.fail("Error requesting node identity: {}", answer.error().message);
    }
    const Value claims = Doc(*answer)["Claims"].value();
    if (context.wants_object()) {
        return context.print_object(claims);
    }
    std::vector<Row> rows{{"Claim Key", "Claim Value"}};
    std::vector<std::pair<std::string, Value>> ordered(
        Doc(claims).map().begin(), Doc(claims).map().end()
    );
    // What every token has stands before what Nomad adds.
    std::ranges::stable_partition(ordered, [](const auto& claim) {
        return !claim.first.starts_with("nomad");
    });
    for (const auto& [name, value] : ordered) {
        const Doc claim(value);
        const bool is_time = name == "exp" || name == "iat" || name == "nbf";
        rows.push_back(
            {name, is_time ? context.time(WallTime{claim.integer() * 1'000'000'000}) : claim.text()}
        );
    }
    context.ui().line(table(rows));
    return 0;
}

int renew_identity(Context& context) {
    Api* api = context.api();
    const auto node = api != nullptr ? named_node(context, *api) : std::nullopt;
    if (!node) {
        return 1;
    }
    const auto answer = api->post(
        api_path({"client", "identity", "renew"}),
        {{"node_id", *node}},
        Value::Map{{"NodeID", *node}}
    );
    return answer
               ? 0
               : context.fail("Error requesting node identity renewal: {}", answer.error().message);
}

}  // namespace

Command node_identity_get_command() {
    return {
        .path = "node identity get",
        .usage = "[options] <node_id>",
        .synopsis = "Show a node's identity",
        .help =
            "Shows the identity that the servers have signed for a node.\n\n"
            "Example:\n\n"
            "  $ nomad-lite node identity get 46f1",
        .flags = object_flags(),
        .arguments = {.least = 1, .most = 1, .words = "one argument: <node_id>"},
        .run = get_identity,
    };
}

Command node_identity_renew_command() {
    return {
        .path = "node identity renew",
        .usage = "[options] <node_id>",
        .synopsis = "Give a node a new identity",
        .help =
            "Has the servers sign a new identity for the node, at once. Silent on success.\n\n"
            "Example:\n\n  $ nomad-lite node identity renew 46f1",
        .flags = {},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <node_id>"},
        .run = renew_identity,
    };
}

}  // namespace nl::cli
