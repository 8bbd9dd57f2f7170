#include "cli/cluster/agent_forms.h"

#include "cli/output/product_version.h"

#include <algorithm>
#include <array>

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
    const Value leader = nodes ? api->get_for_display({"status", "leader"}) : Value();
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
    auto status = (*client)->get_cluster_status();
    // On a busy machine, the time may run out before the connection has been refused.
    if (!status && status.error().reason == ErrorReason::NoResponse) {
        status = (*client)->get_cluster_status();
    }
    if (!status && status.error().code == ErrorCode::Unavailable) {
        return status.error();
    }
    return std::nullopt;
}

/// Mentions the batch queue if the agent is unreachable too.
void mention_absent_queue(Command& form, const Error& absence) {
    form.run = [run = form.run, reason = absence.message](Context& context) {
        Result<int> result = run(context);
        if (!result && result.error().code == ErrorCode::Unavailable) {
            result.error().message += "\nNo batch queue responded either: " + reason;
        }
        return result;
    };
}

bool has_queue_only_flag(const FlagValues& flags) {
    return flags.given("addr") || flags.given("output") || flags.given("cert") ||
           flags.given("key");
}

/// Chooses the form of `job submit`. Its flags for the batch queue may follow the command, where
/// the other form has the command's own arguments.
std::optional<Command> job_submit_form(
    const Command& command, const std::vector<std::string>& words, const Environment& environment
) {
    const Command& queue = *command.batch_queue_form;
    const std::vector<FlagSpec> queue_flags = queue.flags + general_flags(queue.family);
    const auto for_queue = parse_flags(queue_flags, words, FlagOrder::Anywhere);
    const auto for_agent =
        parse_flags(command.flags + general_flags(command.family), words, FlagOrder::First);
    Command form = command;
    if (!for_agent) {
        // The batch queue's form would read -attach as -a with a value. In GNU parallel and Slurm,
        // -a and -o name files.
        const bool has_agent_flag = std::ranges::any_of(words, [&](const std::string& word) {
            return find_flag(command.flags, flag_name(word)) != nullptr &&
                   find_flag(queue_flags, flag_name(word)) == nullptr;
        });
        const bool names_file =
            for_queue &&
            (environment.file_exists(for_queue->flags.text("addr")) ||
             for_queue->flags.text("output").find_first_of("./%") != std::string::npos);
        if (has_agent_flag || names_file) {
            form.batch_queue_form = nullptr;
            return form;
        }
        // An attached value, as in -ojson, is accepted only by the batch queue's form.
        return for_queue ? std::optional(queue) : std::nullopt;
    }
    // In `job submit ls -al` and `job submit sort -o file`, the flag is the program's.
    const bool is_queue_line =
        for_queue && for_queue->arguments.size() <= 1 &&
        for_queue->flags.text("addr").contains(':') &&
        (for_queue->flags.text("output") == "table" || for_queue->flags.text("output") == "json");
    if (is_queue_line && has_queue_only_flag(for_queue->flags)) {
        return queue;
    }
    if (for_queue && !has_queue_only_flag(for_queue->flags)) {
        const auto absence = batch_queue_absence(environment, for_queue->flags.text("addr"));
        if (!absence) {
            return queue;
        }
        mention_absent_queue(form, *absence);
    }
    form.batch_queue_form = nullptr;
    return form;
}

/// Returns a form that only names the equivalent command, if `command` has one and would fail for
/// lack of a batch queue.
std::optional<Command> pointer_to_equivalent(
    const Command& command, const std::vector<std::string>& words, const Environment& environment
) {
    using Equivalent = std::pair<std::string_view, std::string_view>;
    constexpr std::array<Equivalent, 3> kEquivalents{{
        {"cluster drain", "node drain -enable -self"},
        {"cluster transfer-leader", "operator raft transfer-leadership -peer-id ID"},
        {"log list", "operator raft logs DATA_DIR"},
    }};
    const auto* const found = std::ranges::find(kEquivalents, command.path, &Equivalent::first);
    if (found == kEquivalents.end()) {
        return std::nullopt;
    }
    const auto line =
        parse_flags(command.flags + general_flags(command.family), words, FlagOrder::Anywhere);
    if (!line || line->flags.given("addr") || line->flags.given("ca-cert") ||
        line->flags.given("cert") || !batch_queue_absence(environment, line->flags.text("addr"))) {
        return std::nullopt;
    }
    Command form = command;
    form.run = [equivalent = found->second](Context& context) -> Result<int> {
        return failure(
            "`{}` is a command of the batch queue, and none responds at {}.\nFor a cluster of "
            "agents, "
            "use: {} {}",
            context.command().path,
            context.text("addr"),
            context.program(),
            equivalent
        );
    };
    return form;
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
    } else if (command.path == "job submit") {
        return job_submit_form(command, words, environment);
    } else {
        return pointer_to_equivalent(command, words, environment);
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
    mention_absent_queue(form, *absence);
    return form;
}

}  // namespace nl::cli
