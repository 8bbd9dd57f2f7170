// node eligibility and node drain, with the drain's monitor.

#include "cli/context.h"
#include "cli/requests/lookup.h"
#include "cli/requests/wait.h"
#include "cli/runs/since.h"
#include "cli/volume/volume_move.h"

#include <map>
#include <utility>

namespace nl::cli {

namespace {

constexpr Duration kDefaultDeadline = hours(1);
constexpr Duration kDrainPoll = milliseconds(200);

Result<Value> chosen_node(Context& context, Api& api, std::string_view trouble) {
    std::string typed = context.argument(0);
    if (context.on("self")) {
        NL_TRY(typed, own_node_id(api));
    }
    return find_node(context, api, typed, trouble);
}

bool wrong_target(const Context& context) {
    const std::size_t count = context.arguments().size();
    return context.on("self") ? count != 0 : count != 1;
}

Result<int> run_eligibility(Context& context) {
    if (context.on("enable") == context.on("disable")) {
        return context.usage_error("Either the '-enable' or '-disable' flag must be set");
    }
    if (wrong_target(context)) {
        return context.usage_error("Node ID must be specified if -self isn't being used");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(
        const Value node, chosen_node(context, *api, "Error updating scheduling eligibility of")
    );
    const std::string id = Doc(node)["ID"].text();
    const char* word = context.on("enable") ? "eligible" : "ineligible";
    NL_TRY_VOID_OR(
        api->put(
            {"node", id, "eligibility"}, {}, Value::Map{{"NodeID", id}, {"Eligibility", word}}
        ),
        "Error updating scheduling eligibility"
    );
    context.line("Node \"{}\" scheduling eligibility set: {} for scheduling", id, word);
    return 0;
}

class DrainMonitor {
public:
    DrainMonitor(Context& context, Api& api, std::string node)
        : context_(context), api_(api), node_(std::move(node)) {}

    Result<int> follow() {
        Wait wait(context_.env(), &api_, {.subject = "the drain", .interval = kDrainPoll});
        while (true) {
            wait.next_round();
            NL_TRY_OR(const Value node, api_.get({"node", node_}), "Error monitoring node");
            NL_TRY_OR(
                const Value allocations,
                wait.watch({"node", node_, "allocations"}),
                "Error monitoring allocations"
            );
            const bool running = show(Doc(allocations).list());
            const bool draining = !Doc(node)["DrainStrategy"].is_null();
            if (draining) {
                warn_of_wait(node);
            }
            if (!draining && !told_) {
                told_ = true;
                const std::string status = Doc(node)["LastDrain"]["Status"].text();
                say(status == "canceled" ? fmt::format("Drain canceled for node {}", node_)
                                         : fmt::format("Drain complete for node {}", node_));
                if (status == "canceled") {
                    return 0;
                }
                warn_of_remaining_disks(Doc(node)["Events"].list());
            }
            if (!draining && !running) {
                say(fmt::format("All allocations on node \"{}\" have stopped", node_));
                return 0;
            }
        }
    }

private:
    void say(const std::string& text) const {
        context_.line("{}: {}", context_.time(context_.env().now()), text);
    }

    void warn_of_wait(Doc node) {
        std::string waits_for;
        for (const Value& event : node["Events"].list()) {
            if (Doc(event)["Subsystem"].text() == "Drain") {
                waits_for = Doc(event)["Details"]["waits_for"].text();
            }
        }
        if (std::exchange(waits_for_, waits_for) == waits_for || waits_for.empty()) {
            return;
        }
        const Doc strategy = node["DrainStrategy"];
        context_.ui().warn(fmt::format(
            "The drain waits{} for {}.\nTo stop what is left now: {} node drain -enable -force {}{}",
            strategy["Deadline"].integer() > 0 ? " until its deadline" : "",
            waits_for,
            context_.program(),
            strategy["IgnoreSystemJobs"].flag() ? "-ignore-system " : "",
            node_
        ));
    }

    void warn_of_remaining_disks(const Value::List& events) const {
        std::string disks;
        for (const Value& event : events) {
            if (Doc(event)["Subsystem"].text() == "Drain") {
                disks = Doc(event)["Details"]["sticky_disks"].text();
            }
        }
        if (!disks.empty()) {
            context_.ui().warn(fmt::format(
                "Warning: the sticky disks of {} are still on this node. Removing it loses their data.",
                disks
            ));
        }
    }

    // True while one that the drain stops still runs.
    bool show(const Value::List& allocations) {
        bool running = false;
        for (const Value& item : allocations) {
            const Doc alloc(item);
            const std::string id = alloc["ID"].text();
            const std::string status = alloc["ClientStatus"].text();
            const bool ended = status == "complete" || status == "failed" || status == "lost";
            const bool system = alloc["Job"]["Type"].text() == "system" ||
                                alloc["Job"]["Type"].text() == "sysbatch";
            running = running || (!ended && !(system && context_.on("ignore-system")));
            const Seen now{
                .client = status,
                .migrates = alloc["DesiredTransition"]["Migrate"].flag(),
                .stops = alloc["DesiredStatus"].text() == "stop"
            };
            const auto [known, is_new] = allocations_.emplace(id, now);
            if (is_new) {
                continue;
            }
            const Seen before = std::exchange(known->second, now);
            if (before.client != now.client) {
                say(fmt::format("Alloc \"{}\" status {} -> {}", id, before.client, now.client));
            } else if (now.migrates && !before.migrates) {
                say(fmt::format("Alloc \"{}\" marked for migration", id));
            } else if (now.migrates && now.stops && !before.stops) {
                say(fmt::format("Alloc \"{}\" draining", id));
            }
        }
        return running;
    }

    Context& context_;
    Api& api_;
    std::string node_;
    bool told_{false};
    std::string waits_for_;
    struct Seen {
        std::string client;
        bool migrates{false};
        bool stops{false};
    };
    std::map<std::string, Seen> allocations_;
};

std::string drain_mistake(const Context& context) {
    const int kinds = (context.on("enable") ? 1 : 0) + (context.on("disable") ? 1 : 0);
    if (kinds > 0 && context.on("monitor")) {
        return "The -monitor flag cannot be used with the '-enable' or '-disable' flags";
    }
    if (kinds > 1 || (kinds == 0 && !context.on("monitor"))) {
        return "Either the '-enable' or '-disable' flag must be set, unless using '-monitor'";
    }
    const int deadlines = (context.on("force") ? 1 : 0) + (context.on("no-deadline") ? 1 : 0) +
                          (context.flags().given("deadline") ? 1 : 0);
    if (context.on("force") && context.on("no-deadline")) {
        return "-force and -no-deadline are mutually exclusive";
    }
    if (deadlines > 1) {
        return "-deadline can't be combined with -force or -no-deadline";
    }
    if (context.flags().given("at") && !context.on("enable")) {
        return "-at needs -enable. To cancel a planned drain, pass only -disable";
    }
    if (context.on("disable") && deadlines > 0) {
        return "-disable can't be combined with flags configuring drain strategy";
    }
    if (wrong_target(context)) {
        return "Node ID must be specified if -self isn't being used";
    }
    return "";
}

/// -m and -meta; the end of a drain keeps what its beginning said.
Value::Map drain_meta(const Context& context, Doc node) {
    const bool enable = context.on("enable");
    Value::Map meta = enable ? Value::Map{} : node["LastDrain"]["Meta"].map();
    if (const std::string why = context.text("m"); !why.empty()) {
        meta.insert_or_assign(enable ? "message" : "cancel_message", why);
    }
    for (const std::string& pair : context.flags().list("meta")) {
        const auto equals = pair.find('=');
        meta.insert_or_assign(
            pair.substr(0, equals), equals == std::string::npos ? "" : pair.substr(equals + 1)
        );
    }
    return meta;
}

Result<int> run_node_change_drain(Context& context) {
    if (const std::string mistake = drain_mistake(context); !mistake.empty()) {
        return context.usage_error(mistake);
    }
    Duration deadline = kDefaultDeadline;
    if (context.flags().given("deadline")) {
        const auto parsed = parse_duration(context.text("deadline"));
        if (!parsed || parsed->ns <= 0) {
            return context.usage_error(fmt::format(
                "A positive drain duration must be given, such as 30m, not \"{}\"",
                context.text("deadline")
            ));
        }
        deadline = *parsed;
    } else if (context.on("force")) {
        deadline = seconds(-1);
    } else if (context.on("no-deadline")) {
        deadline = Duration{};
    }
    const bool is_planned = context.flags().given("at");
    NL_TRY(const WallTime start, is_planned ? parse_until_flag(context, "at") : WallTime{});
    NL_TRY(const auto api, context.api());
    NL_TRY(const Value node, chosen_node(context, *api, "Error toggling drain mode of"));
    const std::string id = Doc(node)["ID"].text();
    const auto now = [&] { return context.time(context.env().now()); };
    if (context.on("monitor")) {
        if (Doc(node)["DrainStrategy"].is_null()) {
            context.ui().warn("No drain strategy set");
            return 0;
        }
        context.line("{}: Monitoring node \"{}\": Ctrl-C to detach monitoring", now(), id);
        warn_of_pinned_jobs(context, *api, node);
        return DrainMonitor(context, *api, id).follow();
    }
    const bool enable = context.on("enable");
    if (enable) {
        warn_of_pinned_jobs(context, *api, node);
    }
    if (!context.on("self") && context.argument(0) != id && !context.on("yes")) {
        const auto code = context.declined(
            fmt::format(
                "Are you sure you want to {} drain mode for node \"{}\"?",
                enable ? "enable" : "disable",
                id
            ),
            "Canceling drain toggle"
        );
        if (code) {
            return *code;
        }
    }
    Value::Map meta = drain_meta(context, node);
    Value::Map body{
        {"NodeID", id},
        {"DrainSpec",
         enable ? Value(Value::Map{
                      {"Deadline", deadline.ns}, {"IgnoreSystemJobs", context.on("ignore-system")}
                  })
                : Value()},
        {"MarkEligible", !enable && !context.on("keep-ineligible")},
        {"Meta", meta.empty() ? Value() : Value(std::move(meta))},
    };
    if (is_planned) {
        body.emplace("StartAt", to_rfc3339(start));
        NL_TRY_VOID_OR(api->put({"node", id, "drain", "plan"}, {}, body), "Error planning the drain");
        context.line(
            "Node \"{}\" drains at {}. Until then, batch work starts there only if its time limit ends earlier.",
            id,
            context.time(start)
        );
        return 0;
    }
    NL_TRY_VOID_OR(api->put({"node", id, "drain"}, {}, body), "Error updating drain specification");
    // The first request has ended the drain or the ineligibility, so this one ends the plan.
    if (!enable && !Doc(node)["PlannedDrain"].is_null()) {
        NL_TRY_VOID_OR(
            api->put({"node", id, "drain"}, {}, Value::Map{{"NodeID", id}}),
            "Error canceling the planned drain"
        );
    }
    if (!enable || context.on("detach")) {
        context.line("Node \"{}\" drain strategy {}", id, enable ? "set" : "unset");
        return 0;
    }
    context.line("{}: Ctrl-C to stop monitoring: will not cancel the node drain", now());
    context.line("{}: Node \"{}\" drain strategy set", now(), id);
    return DrainMonitor(context, *api, id).follow();
}

}  // namespace

void add_node_change_commands(Registry& registry) {
    registry.add("node eligibility", "Set a node's scheduling eligibility", run_eligibility)
        .usage("[options] <node>")
        .arguments(0, 1, "one argument: <node>")
        .help(
            "Sets whether a node is eligible for new allocations. An ineligible node keeps running its existing allocations."
        )
        .example("node eligibility -disable 46f1")
        .example("node eligibility -enable -self")
        .bool_flag("enable", "Mark the node as eligible.")
        .bool_flag("disable", "Mark the node as ineligible.")
        .bool_flag("self", "Use the node of the queried agent.");

    registry.add("node drain", "Move a node's allocations elsewhere", run_node_change_drain)
        .usage("[options] <node>")
        .arguments(0, 1, "one argument: <node>")
        .help(
            "Starts or cancels a drain. A drain marks the node as ineligible and migrates its allocations.\n"
            "Allocations that are still running at the deadline are stopped."
        )
        .example("node drain -enable -deadline 30m -m 'new disk' 46f1")
        .example("node drain -disable 46f1")
        .bool_flag("enable", "Start a drain.")
        .bool_flag("disable", "Cancel the drain.")
        .bool_flag("monitor", "Monitor a drain that is in progress.")
        .text_flag("at", "Start the drain at this time, such as 2027-03-01T08:00, or after a duration.")
        .text_flag("deadline", "The time limit for the drain. Defaults to 1h.")
        .bool_flag("force", "Stop all allocations immediately.")
        .bool_flag("no-deadline", "Drain without a time limit.")
        .bool_flag("ignore-system", "Leave system jobs running.")
        .bool_flag("keep-ineligible", "With -disable, leave the node ineligible.")
        .text_flag("m", "A message to record with the drain.")
        .list_flag("meta", "Metadata to record with the drain, as key=value.")
        .bool_flag("self", "Use the node of the queried agent.")
        .bool_flag("detach", "Return immediately.")
        .bool_flag("yes", "Answer yes to every question.")
        .alias("node-drain");
}

}  // namespace nl::cli
