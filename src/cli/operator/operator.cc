// operator raft and operator scheduler, system, and the log of an agent (monitor).

#include "cli/alloc/frames.h"
#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <array>

namespace nl::cli {

namespace {

Result<int> run_list_peers(Context& context, Api& api) {
    Query query;
    if (context.on("stale")) {
        query.emplace_back("stale", "");
    }
    NL_TRY_OR(
        const Value answer,
        api.get({"operator", "raft", "configuration"}, query),
        "Failed to retrieve raft configuration"
    );
    std::vector<Row> rows{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol"}};
    Value::List servers = Doc(answer)["Servers"].list();
    std::ranges::stable_sort(servers, {}, [](const Value& one) { return Doc(one)["Node"].text(); });
    for (const Value& item : servers) {
        const Doc server(item);
        rows.push_back(
            {server["Node"].text(),
             server["ID"].text(),
             server["Address"].text(),
             server["Leader"].flag() ? "leader" : "follower",
             server["Voter"].flag_text(),
             server["RaftProtocol"].text()}
        );
    }
    context.ui().line(table(rows, ""));
    return 0;
}

Result<int> run_remove_peer(Context& context) {
    if (context.text("peer-id").empty()) {
        return context.usage_error("Missing peer id required");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY_VOID_OR(
        api->remove({"operator", "raft", "peer"}, {{"id", context.text("peer-id")}}),
        "Error removing peer"
    );
    context.line("Removed peer with id \"{}\"", context.text("peer-id"));
    return 0;
}

Result<int> run_operator_transfer(Context& context) {
    const std::string id = context.text("peer-id");
    const std::string address = context.text("peer-address");
    if (id.empty() == address.empty()) {
        return failure(
            "Error transferring leadership to peer: {}",
            id.empty() ? "an address or id is required for the destination peer (-peer-address, "
                         "-peer-id)"
                       : "cannot give both an address and id"
        );
    }
    NL_TRY(const auto api, context.api());
    NL_TRY_VOID_OR(
        api->put(
            {"operator", "raft", "transfer-leadership"},
            {id.empty() ? std::pair<std::string, std::string>("address", address)
                        : std::pair<std::string, std::string>("id", id)}
        ),
        "Error transferring leadership to peer"
    );
    if (id.empty()) {
        context.line("Transferred leadership to peer with address \"{}\"", address);
    } else {
        context.line("Transferred leadership to peer with id \"{}\"", id);
    }
    return 0;
}

Result<int> run_get_scheduler(Context& context, Api& api) {
    NL_TRY_OR(
        const Value answer,
        api.get({"operator", "scheduler", "configuration"}),
        "Error querying scheduler configuration"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "SchedulerConfigurationResponse");
    }
    const Doc config = Doc(answer)["SchedulerConfig"];
    const Doc preemption = config["PreemptionConfig"];
    context.ui().line(key_values({
        {"Scheduler Algorithm", config["SchedulerAlgorithm"].text()},
        {"Memory Oversubscription", config["MemoryOversubscriptionEnabled"].flag_text()},
        {"Reject Job Registration", config["RejectJobRegistration"].flag_text()},
        {"Pause Eval Broker", config["PauseEvalBroker"].flag_text()},
        {"Preemption System Scheduler", preemption["SystemSchedulerEnabled"].flag_text()},
        {"Preemption Service Scheduler", preemption["ServiceSchedulerEnabled"].flag_text()},
        {"Preemption Batch Scheduler", preemption["BatchSchedulerEnabled"].flag_text()},
        {"Preemption SysBatch Scheduler", preemption["SysBatchSchedulerEnabled"].flag_text()},
        {"Node Limit For Feasibility Checks", config["NodeLimitForFeasibilityChecks"].integer_text()
        },
        {"Modify Index", config["ModifyIndex"].integer_text()},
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
     .help = "Whether to reject jobs that are not submitted with a management token.",
     .preemption = false},
    {.flag = "pause-eval-broker",
     .field = "PauseEvalBroker",
     .help = "Whether to pause the evaluation broker, which stops all placements.",
     .preemption = false},
    {.flag = "preempt-batch-scheduler",
     .field = "BatchSchedulerEnabled",
     .help = "Whether batch jobs may preempt lower-priority jobs."},
    {.flag = "preempt-service-scheduler",
     .field = "ServiceSchedulerEnabled",
     .help = "Whether service jobs may preempt lower-priority jobs."},
    {.flag = "preempt-sysbatch-scheduler",
     .field = "SysBatchSchedulerEnabled",
     .help = "Whether sysbatch jobs may preempt lower-priority jobs."},
    {.flag = "preempt-system-scheduler",
     .field = "SystemSchedulerEnabled",
     .help = "Whether system jobs may preempt lower-priority jobs."},
}};

Result<int> set_scheduler(Context& context, Api& api, bool is_second_attempt) {
    NL_TRY_OR(
        const Value present,
        api.get({"operator", "scheduler", "configuration"}),
        "Unable to get scheduler configuration"
    );
    Value::Map config = Doc(present)["SchedulerConfig"].map();
    Value::Map preemption = Doc(present)["SchedulerConfig"]["PreemptionConfig"].map();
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
                fmt::format("flag -{} must be true or false, not \"{}\"", item.flag, text)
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
    const std::string current = Doc(present)["SchedulerConfig"]["ModifyIndex"].text();
    if (const std::string wanted = context.text("check-index");
        !wanted.empty() && wanted != current) {
        return failure(
            "check-index {} does not match does not match current state value {}", wanted, current
        );
    }
    // A change made meanwhile by someone else is not overwritten.

    NL_TRY_OR(
        const Value answer,
        api.put({"operator", "scheduler", "configuration"}, {{"cas", current}}, Value(config)),
        "Error setting scheduler configuration"
    );
    if (!Doc(answer)["Updated"].flag()) {
        // A new cluster's leader has just stored the first configuration.
        if (current == "0" && !is_second_attempt) {
            return set_scheduler(context, api, true);
        }
        return failure("Scheduler configuration could not be atomically updated, please try again");
    }
    context.line("Scheduler configuration updated!");
    return 0;
}

Result<int> run_set_scheduler(Context& context, Api& api) {
    return set_scheduler(context, api, false);
}

Result<int> run_gc(Context& /*context*/, Api& api) {
    NL_TRY_VOID_OR(api.put({"system", "gc"}), "Error running system garbage-collection");
    return 0;
}

Result<int> run_reconcile(Context& /*context*/, Api& api) {
    NL_TRY_VOID_OR(
        api.put({"system", "reconcile", "summaries"}), "Error running system summary reconciliation"
    );
    return 0;
}

/// Prints a log of the agent that -node-id or -server-id names.
Result<int> print_log(Context& context, Api& api, const std::string& path, Query query) {
    if (!context.text("node-id").empty()) {
        NL_TRY(const Value node, find_node(context, api, context.text("node-id")));
        query.emplace_back("node_id", Doc(node)["ID"].text());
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
        return failure("Error starting monitor: {}", ended.error().message);
    }
    return 0;
}

Result<int> run_monitor_export(Context& context) {
    const std::string unit = context.text("service-name");
    const bool on_disk = context.on("on-disk");
    if (on_disk != unit.empty()) {
        return context.usage_error("Either -service-name or -on-disk must be set, and not both");
    }
    if (on_disk && context.on("follow")) {
        return context.usage_error("-follow is for journald logs and cannot be used with -on-disk");
    }
    NL_TRY(const auto api, context.api());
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

Result<int> run_monitor(Context& context, Api& api) {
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
    return print_log(context, api, api_path({"agent", "monitor"}), std::move(query));
}

Result<int> run_metrics(Context& context, Api& api) {
    const bool prometheus = context.text("format") == "prometheus";
    NL_TRY_OR(
        const auto answer,
        api.get_text({"metrics"}, prometheus ? Query{{"format", "prometheus"}} : Query{}),
        "Error getting metrics"
    );
    if (prometheus) {
        context.ui().raw(answer);
        return 0;
    }
    const auto parsed = parse_json(answer);
    if (parsed && context.wants_object()) {
        return context.print_object(*parsed, "MetricsSummary");
    }
    context.ui().line(context.on("pretty") ? indent_json(answer, 4) : answer);
    return 0;
}

std::vector<FlagSpec> scheduler_flags() {
    std::vector<FlagSpec> flags{
        text_flag("check-index", "Update only if the configuration's modify index matches this value."),
        text_flag(
            "scheduler-algorithm", "Use binpack to fill nodes, or spread to prefer the least loaded nodes."
        ),
        integer_flag(
            "node-limit-for-feasibility-checks", "The maximum number of nodes to check; 0 checks all."
        ),
    };
    for (const Switch& item : kSwitches) {
        flags.push_back(text_flag(item.flag, item.help));
    }
    return flags;
}

}  // namespace

void add_operator_commands(Registry& registry) {
    registry.add("operator raft list-peers", "List the servers of the Raft group", run_list_peers)
        .ignores_surplus_arguments()
        .help("Lists the Raft peers, and shows the voters and the leader.")
        .example("operator raft list-peers")
        .bool_flag("stale", "Allow any server to respond, even if there is no leader.");

    registry
        .add("operator raft remove-peer", "Remove a server from the Raft group", run_remove_peer)
        .usage("-peer-id=<id>")
        .help("Removes a permanently failed server from the Raft configuration.")
        .example("operator raft remove-peer -peer-id=2")
        .text_flag("peer-id", "The server's id.");

    registry
        .add(
            "operator raft transfer-leadership",
            "Transfer leadership to another server",
            run_operator_transfer
        )
        .usage("-peer-id=<id>")
        .help("Transfers leadership to the given server.")
        .example("operator raft transfer-leadership -peer-id=2")
        .text_flag("peer-id", "The server's id.")
        .text_flag("peer-address", "The server's RPC address.");

    registry
        .add("operator scheduler get-config", "Show the scheduler's settings", run_get_scheduler)
        .ignores_surplus_arguments()
        .help("Shows the scheduler's settings.")
        .example("operator scheduler get-config")
        .flags(object_flags());

    registry
        .add("operator scheduler set-config", "Change the scheduler's settings", run_set_scheduler)
        .help("Updates the scheduler's settings. Settings that you omit keep their values.")
        .example("operator scheduler set-config -scheduler-algorithm spread")
        .flags(scheduler_flags());

    registry.add("operator metrics", "Print the agent's metrics", run_metrics)
        .help("Prints the metrics as JSON or in the Prometheus text format.")
        .example("operator metrics -format prometheus")
        .bool_flag("pretty", "Indent the JSON.")
        .text_flag("format", "Use prometheus for the Prometheus text format.")
        .flags(object_flags());

    registry.add("system gc", "Run garbage collection", run_gc)
        .usage("")
        .ignores_surplus_arguments()
        .help("Removes jobs, evaluations, allocations and nodes that are in a terminal state. Prints nothing on success."
        )
        .example("system gc");

    registry.add("system reconcile summaries", "Recompute job summaries", run_reconcile)
        .usage("")
        .ignores_surplus_arguments()
        .help("Recomputes the summaries of all jobs. Prints nothing on success.")
        .example("system reconcile summaries");

    registry.add("monitor export", "Print an agent's past logs", run_monitor_export)
        .help(
            "Prints an agent's entire log file (log_file in its configuration), or the journal of its systemd unit."
        )
        .example("monitor export -on-disk")
        .example("monitor export -service-name nomad -logs-since 2h")
        .text_flag("node-id", "Read the log of this node's agent.")
        .text_flag("server-id", "Read the log of this server; use leader for the current leader.")
        .text_flag("service-name", "The systemd unit, whose name must contain nomad.")
        .bool_flag("on-disk", "Read the agent's log file.")
        .text_flag("logs-since", "How far back the journal is read.", "72h")
        .bool_flag("follow", "Keep streaming the unit's journal until Ctrl-C.");

    registry.add("monitor", "Follow an agent's log", run_monitor)
        .help("Prints the log of an agent until Ctrl-C.")
        .example("monitor -n 100 -log-level DEBUG")
        .text_flag("log-level", "The minimum log level to show.", "INFO")
        .integer_flag("n", "Start with this many recent lines, up to 500.")
        .text_flag("node-id", "Read the log of this node's agent.")
        .text_flag("server-id", "Read the log of this server; use leader for the current leader.")
        .bool_flag("json", "Use JSON format.")
        .bool_flag("log-include-location", "Include the source file and line.");
}

}  // namespace nl::cli
