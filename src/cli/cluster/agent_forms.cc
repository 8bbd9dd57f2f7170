#include "cli/cluster/agent_forms.h"

#include "cli/output/product_version.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kBatchQueueProbeTimeout = seconds(2);

Value::List sorted_by_name(Value::List list) {
    std::ranges::stable_sort(list, {}, [](const Value& one) { return Doc(one)["Name"].text(); });
    return list;
}

Value::List summarize_servers(Doc members, const std::string& leader) {
    Value::List out;
    for (const Doc member : members["Members"].list()) {
        const std::string host = member["Addr"].text();
        const std::string address =
            (host.contains(':') ? "[" + host + "]" : host) + ":" + member["Tags"]["port"].text();
        out.emplace_back(Value::Map{
            {"Name", member["Name"].text()},
            {"Address", host},
            {"Status", member["Status"].text()},
            {"Leader", address == leader},
            {"Version", build_of_server(member).version},
            {"Revision", build_of_server(member).revision},
        });
    }
    return sorted_by_name(std::move(out));
}

Value::List summarize_nodes(Doc nodes) {
    Value::List out;
    for (const Doc node : nodes.list()) {
        out.emplace_back(Value::Map{
            {"Name", node["Name"].text()},
            {"Address", node["Address"].text()},
            {"Status", node["Status"].text()},
            {"Scheduling", node["Drain"].flag() ? "draining" : node["SchedulingEligibility"].text()
            },
            {"Version", build_of_node(node).version},
            {"Revision", build_of_node(node).revision},
        });
    }
    return sorted_by_name(std::move(out));
}

Result<int> show_cluster_summary(Context& context) {
    NL_TRY(Api* const api, context.api());
    NL_TRY_OR(const Value members, api->get({"agent", "members"}), "Error querying servers");
    // Without a leader, the list of servers is still shown, because it explains the failure.
    const auto nodes = api->get({"nodes"}, {{"own_version", "true"}});
    const Value leader = nodes ? api->get({"status", "leader"}).value_or(Value()) : Value();
    const Value::List servers = summarize_servers(members, Doc(leader).text());
    const Value::List clients = summarize_nodes(nodes ? Doc(*nodes) : Doc());
    if (context.wants_object()) {
        NL_TRY_VOID(context.print_object(Value::Map{{"Servers", servers}, {"Nodes", clients}}));
    } else {
        const auto print = [&](const Value::List& list, std::string_view title, Column role) {
            context.ui().line(table_of(
                list,
                {{title, "Name"},
                 {"Address", "Address"},
                 {"Status", "Status"},
                 std::move(role),
                 {"Version", "Version"},
                 {"Revision", "Revision"}}
            ));
        };
        print(servers, "Server", {"Leader", "Leader", &Doc::flag_text});
        if (!clients.empty()) {
            context.line("");
            print(clients, "Node", {"Scheduling", "Scheduling"});
        }
    }
    NL_TRY_VOID_OR(nodes, "Error querying nodes");
    return 0;
}

/// Returns the error if nothing accepts connections at the batch queue's address.
std::optional<Error> batch_queue_absence(
    const Environment& environment, const std::string& address
) {
    const auto client = environment.connect_batch_queue(
        {.address = address, .tls = std::nullopt, .timeout = kBatchQueueProbeTimeout}
    );
    if (!client) {
        return client.error();
    }
    const auto status = (*client)->get_cluster_status();
    if (!status && status.error().code == ErrorCode::Unavailable) {
        return status.error();
    }
    return std::nullopt;
}

}  // namespace

std::optional<Command> agent_form(
    const Registry& registry,
    const Command& command,
    const std::vector<std::string>& words,
    const Environment& environment
) {
    Command form;
    if (command.path == "job list") {
        form = *registry.find("job status");
        form.arguments = {};
    } else if (command.path == "cluster status") {
        form.flags = object_flags();
        form.run = show_cluster_summary;
    } else {
        return std::nullopt;
    }
    form.path = form.help_path = command.path;
    const auto parse_as = [&](const Command& one) {
        return parse_flags(one.flags + general_flags(one.family), words, FlagOrder::First);
    };
    const auto for_queue = parse_as(command);
    if (!for_queue) {
        return parse_as(form) ? std::optional(std::move(form)) : std::nullopt;
    }
    const auto absence = words.empty()
                             ? batch_queue_absence(environment, for_queue->flags.text("addr"))
                             : std::nullopt;
    if (!absence) {
        return std::nullopt;
    }
    form.run = [run = form.run, reason = absence->message](Context& context) {
        Result<int> result = run(context);
        if (!result && result.error().code == ErrorCode::Unavailable) {
            result.error().message += "\nNo batch queue responded either: " + reason;
        }
        return result;
    };
    return form;
}

}  // namespace nl::cli
