// operator raft and operator scheduler, system, and the log of an agent (monitor).

#include "cli/alloc/frames.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <array>

namespace nl::cli {

namespace {

std::string yes_no(bool value) {
    return value ? "true" : "false";
}

int run_list_peers(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    if (context.on("stale")) {
        query.emplace_back("stale", "");
    }
    const auto answer = api->get(api_path({"operator", "raft", "configuration"}), query);
    if (!answer) {
        return context.fail("Failed to retrieve raft configuration: {}", answer.error().message);
    }
    std::vector<Row> rows{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol"}};
    Value::List servers = Doc(*answer)["Servers"].list();
    std::ranges::stable_sort(servers, {}, [](const Value& one) { return Doc(one)["Node"].text(); });
    for (const Value& item : servers) {
        const Doc server(item);
        rows.push_back(
            {server["Node"].text(),
             server["ID"].text(),
             server["Address"].text(),
             server["Leader"].flag() ? "leader" : "follower",
             yes_no(server["Voter"].flag()),
             server["RaftProtocol"].text()}
        );
    }
    context.ui().line(table(rows, ""));
    return 0;
}

int run_remove_peer(Context& context) {
    if (context.text("peer-id").empty()) {
        return context.usage_error("Missing peer id required");
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer =
        api->remove(api_path({"operator", "raft", "peer"}), {{"id", context.text("peer-id")}});
    if (!answer) {
        return context.fail("Error removing peer: {}", answer.error().message);
    }
    context.line("Removed peer with id \"{}\"", context.text("peer-id"));
    return 0;
}

int run_operator_transfer(Context& context) {
    const std::string id = context.text("peer-id");
    const std::string address = context.text("peer-address");
    if (id.empty() == address.empty()) {
        return context.fail(
            "Error transferring leadership to peer: {}",
            id.empty() ? "an address or id is required for the destination peer (-peer-address, "
                         "-peer-id)"
                       : "cannot give both an address and id"
        );
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->put(
        api_path({"operator", "raft", "transfer-leadership"}),
        {id.empty() ? std::pair<std::string, std::string>("address", address)
                    : std::pair<std::string, std::string>("id", id)}
    );
    if (!answer) {
        return context.fail("Error transferring leadership to peer: {}", answer.error().message);
    }
    if (id.empty()) {
        context.line("Transferred leadership to peer with address \"{}\"", address);
    } else {
        context.line("Transferred leadership to peer with id \"{}\"", id);
    }
    return 0;
}

int run_get_scheduler(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get(api_path({"operator", "scheduler", "configuration"}));
    if (!answer) {
        return context.fail("Error querying scheduler configuration: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "SchedulerConfigurationResponse");
    }
    const Doc config = Doc(*answer)["SchedulerConfig"];
    const Doc preemption = config["PreemptionConfig"];
    context.ui().line(key_values({
        {"Scheduler Algorithm", config["SchedulerAlgorithm"].text()},
        {"Memory Oversubscription", yes_no(config["MemoryOversubscriptionEnabled"].flag())},
        {"Reject Job Registration", yes_no(config["RejectJobRegistration"].flag())},
        {"Pause Eval Broker", yes_no(config["PauseEvalBroker"].flag())},
        {"Preemption System Scheduler", yes_no(preemption["SystemSchedulerEnabled"].flag())},
        {"Preemption Service Scheduler", yes_no(preemption["ServiceSchedulerEnabled"].flag())},
        {"Preemption Batch Scheduler", yes_no(preemption["BatchSchedulerEnabled"].flag())},
        {"Preemption SysBatch Scheduler", yes_no(preemption["SysBatchSchedulerEnabled"].flag())},
        {"Node Limit For Feasibility Checks",
         fmt::format("{}", config["NodeLimitForFeasibilityChecks"].integer())},
        {"Modify Index", fmt::format("{}", config["ModifyIndex"].integer())},
    }));
    return 0;
}

struct Switch {
    const char* flag;
    const char* field;
    const char* help;
    bool preemption{true};
};

constexpr std::array<Switch, 7> kSwitches{{
    {.flag = "memory-oversubscription",
     .field = "MemoryOversubscriptionEnabled",
     .help = "Whether tasks may use memory up to their memory_max.",
     .preemption = false},
    {.flag = "reject-job-registration",
     .field = "RejectJobRegistration",
     .help = "Whether jobs are refused unless a management token submits them.",
     .preemption = false},
    {.flag = "pause-eval-broker",
     .field = "PauseEvalBroker",
     .help = "Whether evaluations wait; nothing is placed meanwhile.",
     .preemption = false},
    {.flag = "preempt-batch-scheduler",
     .field = "BatchSchedulerEnabled",
     .help = "Whether batch jobs may take the place of less important ones."},
    {.flag = "preempt-service-scheduler",
     .field = "ServiceSchedulerEnabled",
     .help = "The same for services."},
    {.flag = "preempt-sysbatch-scheduler",
     .field = "SysBatchSchedulerEnabled",
     .help = "The same for sysbatch jobs."},
    {.flag = "preempt-system-scheduler",
     .field = "SystemSchedulerEnabled",
     .help = "The same for system jobs."},
}};

int run_set_scheduler(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto present = api->get(api_path({"operator", "scheduler", "configuration"}));
    if (!present) {
        return context.fail("Unable to get scheduler configuration: {}", present.error().message);
    }
    Value::Map config = Doc(*present)["SchedulerConfig"].map();
    Value::Map preemption = Doc(*present)["SchedulerConfig"]["PreemptionConfig"].map();
    if (!context.text("scheduler-algorithm").empty()) {
        config.insert_or_assign("SchedulerAlgorithm", context.text("scheduler-algorithm"));
    }
    for (const Switch& item : kSwitches) {
        const std::string text = context.text(item.flag);
        if (text.empty()) {
            continue;
        }
        const auto value = parse_bool(text);
        if (!value) {
            return context.usage_error(
                fmt::format("flag -{} takes true or false, not \"{}\"", item.flag, text)
            );
        }
        (item.preemption ? preemption : config).insert_or_assign(item.field, *value);
    }
    if (context.flags().given("node-limit-for-feasibility-checks")) {
        config.insert_or_assign(
            "NodeLimitForFeasibilityChecks",
            context.flags().integer("node-limit-for-feasibility-checks")
        );
    }
    config.insert_or_assign("PreemptionConfig", std::move(preemption));
    const std::string current = Doc(*present)["SchedulerConfig"]["ModifyIndex"].text();
    if (const std::string wanted = context.text("check-index");
        !wanted.empty() && wanted != current) {
        return context.fail(
            "check-index {} does not match does not match current state value {}", wanted, current
        );
    }
    // A change made meanwhile by someone else is not overwritten.
    const std::string index = context.text("check-index").empty()
                                  ? Doc(*present)["SchedulerConfig"]["ModifyIndex"].text()
                                  : context.text("check-index");
    const auto answer = api->put(
        api_path({"operator", "scheduler", "configuration"}), {{"cas", index}}, Value(config)
    );
    if (!answer) {
        return context.fail("Error setting scheduler configuration: {}", answer.error().message);
    }
    if (!Doc(*answer)["Updated"].flag()) {
        return context.fail(
            "Scheduler configuration could not be atomically updated, please try again"
        );
    }
    context.line("Scheduler configuration updated!");
    return 0;
}

int run_gc(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->put(api_path({"system", "gc"}));
    if (!answer) {
        return context.fail("Error running system garbage-collection: {}", answer.error().message);
    }
    return 0;
}

int run_reconcile(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->put(api_path({"system", "reconcile", "summaries"}));
    if (!answer) {
        return context.fail(
            "Error running system summary reconciliation: {}", answer.error().message
        );
    }
    return 0;
}

/// Prints a log of the agent that -node-id or -server-id names.
int print_log(Context& context, Api& api, const std::string& path, Query query) {
    if (!context.text("node-id").empty()) {
        const auto node = find_node(context, api, context.text("node-id"));
        if (!node) {
            return 1;
        }
        query.emplace_back("node_id", Doc(*node)["ID"].text());
    }
    if (!context.text("server-id").empty()) {
        query.emplace_back("server_id", context.text("server-id"));
    }
    FrameReader reader([&](const Frame& frame) {
        context.env().out(frame.data);
        return true;
    });
    const auto done =
        api.stream(path, query, [&](std::string_view part) { return reader.feed(part); });
    const Result<void>& ended = done ? reader.status() : done;
    if (!ended) {
        return context.fail("Error starting monitor: {}", ended.error().message);
    }
    return 0;
}

int run_monitor_export(Context& context) {
    const std::string unit = context.text("service-name");
    const bool on_disk = context.on("on-disk");
    if (on_disk != unit.empty()) {
        return context.usage_error("Either -service-name or -on-disk must be set, and not both");
    }
    if (on_disk && context.on("follow")) {
        return context.usage_error("-follow is for journald logs and cannot be used with -on-disk");
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    if (on_disk) {
        query.emplace_back("on_disk", "true");
    } else {
        query.emplace_back("service_name", unit);
        query.emplace_back("logs_since", context.text("logs-since"));
        query.emplace_back("follow", context.on("follow") ? "true" : "false");
    }
    return print_log(context, *api, api_path({"agent", "monitor", "export"}), std::move(query));
}

int run_monitor(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query{{"log_level", context.text("log-level")}};
    if (context.flags().given("n")) {
        query.emplace_back("lines", std::to_string(context.flags().integer("n")));
    }
    for (const auto& [flag, name] :
         {std::pair("json", "log_json"), std::pair("log-include-location", "log_include_location")
         }) {
        if (context.on(flag)) {
            query.emplace_back(name, "true");
        }
    }
    return print_log(context, *api, api_path({"agent", "monitor"}), std::move(query));
}

int run_metrics(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const bool prometheus = context.text("format") == "prometheus";
    const auto answer = api->get_text(
        api_path({"metrics"}), prometheus ? Query{{"format", "prometheus"}} : Query{}
    );
    if (!answer) {
        return context.fail("Error getting metrics: {}", answer.error().message);
    }
    if (prometheus) {
        context.ui().raw(*answer);
        return 0;
    }
    const auto parsed = parse_json(*answer);
    if (parsed && context.wants_object()) {
        return context.print_object(*parsed, "MetricsSummary");
    }
    context.ui().line(context.on("pretty") ? indent_json(*answer, 4) : *answer);
    return 0;
}

FlagSpec text_flag(const char* name, const char* help) {
    return {.name = name, .kind = FlagKind::Text, .help = help};
}

}  // namespace

Command operator_raft_list_peers_command() {
    return {
        .path = "operator raft list-peers",
        .usage = "[options]",
        .synopsis = "List the servers of the Raft group",
        .help =
            "Lists who votes and who leads.\n\nExample:\n\n  $ nomad-lite operator raft list-peers",
        .flags =
            {{.name = "stale",
              .kind = FlagKind::Bool,
              .help = "Let any server answer, also without a leader."}},
        .arguments = {.surplus_ignored = true},
        .run = run_list_peers,
    };
}

Command operator_raft_remove_peer_command() {
    return {
        .path = "operator raft remove-peer",
        .usage = "-peer-id=<id>",
        .synopsis = "Remove a server from the Raft group",
        .help =
            "Removes a server that will not come back."
            "\n\nExample:\n\n  $ nomad-lite operator raft remove-peer -peer-id=2",
        .flags = {text_flag("peer-id", "The server's id.")},
        .arguments = {},
        .run = run_remove_peer,
    };
}

Command operator_raft_transfer_leadership_command() {
    return {
        .path = "operator raft transfer-leadership",
        .usage = "-peer-id=<id>",
        .synopsis = "Hand leadership to another server",
        .help =
            "Asks the leader to hand over to that server."
            "\n\nExample:\n\n  $ nomad-lite operator raft transfer-leadership -peer-id=2",
        .flags =
            {text_flag("peer-id", "The server's id."), text_flag("peer-address", "Its RPC address.")
            },
        .arguments = {},
        .run = run_operator_transfer,
    };
}

Command operator_scheduler_get_config_command() {
    return {
        .path = "operator scheduler get-config",
        .usage = "[options]",
        .synopsis = "Show the scheduler's settings",
        .help =
            "Shows the scheduler's settings."
            "\n\nExample:\n\n  $ nomad-lite operator scheduler get-config",
        .flags = object_flags(),
        .arguments = {.surplus_ignored = true},
        .run = run_get_scheduler,
    };
}

Command operator_scheduler_set_config_command() {
    std::vector<FlagSpec> flags{
        text_flag("check-index", "Change only if the settings' modify index is still this one."),
        text_flag(
            "scheduler-algorithm", "binpack fills nodes up, spread keeps away from full ones."
        ),
        {.name = "node-limit-for-feasibility-checks",
         .kind = FlagKind::Integer,
         .help = "How many nodes are looked at; 0 is all."},
    };
    for (const Switch& item : kSwitches) {
        flags.push_back(text_flag(item.flag, item.help));
    }
    return {
        .path = "operator scheduler set-config",
        .usage = "[options]",
        .synopsis = "Change the scheduler's settings",
        .help =
            "Changes what is given and leaves the rest.\n\n"
            "Example:\n\n  $ nomad-lite operator scheduler set-config -scheduler-algorithm spread",
        .flags = std::move(flags),
        .arguments = {},
        .run = run_set_scheduler,
    };
}

Command operator_metrics_command() {
    return {
        .path = "operator metrics",
        .usage = "[options]",
        .synopsis = "Print the agent's metrics",
        .help =
            "Prints the metrics as JSON or in Prometheus's text form."
            "\n\nExample:\n\n  $ nomad-lite operator metrics -format prometheus",
        .flags =
            std::vector<FlagSpec>{
                {.name = "pretty", .kind = FlagKind::Bool, .help = "Indent the JSON."},
                text_flag("format", "prometheus for its text form."),
            } +
            object_flags(),
        .arguments = {},
        .run = run_metrics,
    };
}

Command system_gc_command() {
    return {
        .path = "system gc",
        .usage = "",
        .synopsis = "Clean up what has ended",
        .help =
            "Removes jobs, evaluations, allocations and nodes that have ended. Silent on "
            "success.\n\n"
            "Example:\n\n"
            "  $ nomad-lite system gc",
        .flags = {},
        .arguments = {.surplus_ignored = true},
        .run = run_gc,
    };
}

Command system_reconcile_summaries_command() {
    return {
        .path = "system reconcile summaries",
        .usage = "",
        .synopsis = "Count the jobs' summaries again",
        .help =
            "Computes the summaries of all jobs again. Silent on success.\n\n"
            "Example:\n\n"
            "  $ nomad-lite system reconcile summaries",
        .flags = {},
        .arguments = {.surplus_ignored = true},
        .run = run_reconcile,
    };
}

Command monitor_export_command() {
    return {
        .path = "monitor export",
        .usage = "[options]",
        .synopsis = "Print what an agent has logged before",
        .help =
            "Prints an agent's whole log file (log_file in its configuration), or what the journal "
            "has of its systemd unit.\n\nExamples:\n\n"
            "  $ nomad-lite monitor export -on-disk\n"
            "  $ nomad-lite monitor export -service-name nomad -logs-since 2h",
        .flags =
            {
                text_flag("node-id", "The agent of this node."),
                text_flag("server-id", "This server, or leader."),
                text_flag("service-name", "The systemd unit; its name contains nomad."),
                {.name = "on-disk", .kind = FlagKind::Bool, .help = "The agent's log file."},
                {.name = "logs-since",
                 .kind = FlagKind::Text,
                 .help = "How far back the journal is read.",
                 .fallback = "72h"},
                {.name = "follow",
                 .kind = FlagKind::Bool,
                 .help = "Go on with what the unit writes, until Ctrl-C."},
            },
        .arguments = {},
        .run = run_monitor_export,
    };
}

Command monitor_command() {
    return {
        .path = "monitor",
        .usage = "[options]",
        .synopsis = "Follow an agent's log",
        .help =
            "Prints the log of an agent until Ctrl-C.\n\nExample:\n\n  $ nomad-lite monitor "
            "-n 100 -log-level DEBUG",
        .flags =
            {
                {.name = "log-level",
                 .kind = FlagKind::Text,
                 .help = "From this level on.",
                 .fallback = "INFO"},
                {.name = "n",
                 .kind = FlagKind::Integer,
                 .help = "First this many of the last lines, up to 500."},
                text_flag("node-id", "The agent of this node."),
                text_flag("server-id", "This server, or leader."),
                {.name = "json", .kind = FlagKind::Bool, .help = "As JSON."},
                {.name = "log-include-location",
                 .kind = FlagKind::Bool,
                 .help = "With the source's file and line."},
            },
        .arguments = {},
        .run = run_monitor,
    };
}

}  // namespace nl::cli
