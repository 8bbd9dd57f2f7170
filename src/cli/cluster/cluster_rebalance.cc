// `cluster rebalance` plans and performs moves of instances to better-suited nodes.

#include "cli/context.h"
#include "cli/output/tables.h"
#include "cli/requests/wait.h"

#include <map>
#include <string>

namespace nl::cli {

namespace {

std::string seconds_text(std::int64_t ns) {
    constexpr std::int64_t kSecond = 1'000'000'000;
    return fmt::format("{}s", (ns + kSecond / 2) / kSecond);
}

std::string less_capacity(Doc move) {
    return move["StartFirst"].flag() ? "no time" : seconds_text(move["LessCapacity"].integer());
}

Result<int> show_plan(Context& context, Api& api) {
    NL_TRY_OR(
        const Value response,
        api.get({"operator", "rebalance", "plan"}),
        "Error planning the rebalancing"
    );
    if (context.wants_object()) {
        return context.print_object(response);
    }
    const Doc plan(response);
    const Value::List& moves = plan["Moves"].list();
    const std::int64_t considered = plan["Considered"].integer();
    if (moves.empty()) {
        context.line("Nothing to move: {} considered.", plural(considered, "instance"));
    } else {
        std::vector<Row> rows{{"Instance", "From", "To", "Score", "One Fewer For", "Why"}};
        std::int64_t fewer_for = 0;
        std::int64_t disk = 0;
        for (const Value& item : moves) {
            const Doc move(item);
            fewer_for += move["LessCapacity"].integer();
            disk += move["DiskMB"].integer();
            rows.push_back(
                {move["Name"].text(),
                 move["FromNodeName"].text(),
                 move["ToNodeName"].text(),
                 fmt::format(
                     "{:.2f} -> {:.2f}", move["ScoreBefore"].number(), move["ScoreAfter"].number()
                 ),
                 less_capacity(move),
                 move["Reason"].text()}
            );
        }
        context.ui().line(table(rows));
        context.line(
            "\n{} of {} would run better elsewhere.{}",
            moves.size(),
            plural(considered, "instance"),
            plan["HasMore"].flag() ? " More follow when these have moved." : ""
        );
        context.line(
            "Cost: {}, about {} with one instance fewer, {} MB of disks copied.",
            plural(static_cast<std::int64_t>(moves.size()), "restart"),
            seconds_text(fewer_for),
            disk
        );
    }
    std::string staying;
    for (const auto& [why, count] : plan["Staying"].map()) {
        staying += fmt::format("{}{} {}", staying.empty() ? "" : ", ", Doc(count).integer(), why);
    }
    if (!staying.empty()) {
        context.line("Not eligible to move: {}.", staying);
    }
    return 0;
}

/// Prints moves as they start and finish, until the run completes.
class Monitor {
public:
    Monitor(Context& context, Api& api, std::string run)
        : context_(context), api_(api), run_(std::move(run)) {}

    Result<int> watch() {
        Wait wait(context_.env(), &api_, {.subject = "the rebalancing", .interval = seconds(2)});
        while (true) {
            wait.next_round();
            NL_TRY_OR(
                const Value response,
                wait.watch({"operator", "rebalance"}),
                "Error reading the rebalancing progress"
            );
            const Doc progress(response);
            const Doc run = progress["Run"];
            if (run["ID"].text() != run_) {
                return failure("This rebalancing run was superseded by another one");
            }
            report_moves(progress["Moves"].list());
            if (run["Status"].text() != "running" && progress["Moves"].list().empty()) {
                return finish(run);
            }
        }
    }

private:
    void print_event(const std::string& text) const {
        context_.line("    {}: {}", context_.time(context_.env().now()), text);
    }

    void report_moves(const Value::List& steps) {
        std::map<std::string, std::string> now;
        for (const Value& item : steps) {
            const Doc move = Doc(item)["Move"];
            const std::string id = move["AllocID"].text();
            now[id] = move["Name"].text();
            if (!known_.contains(id)) {
                print_event(fmt::format(
                    "{} moves from {} to {}: {}",
                    move["Name"].text(),
                    move["FromNodeName"].text(),
                    move["ToNodeName"].text(),
                    move["Reason"].text()
                ));
            }
        }
        for (const auto& [id, name] : known_) {
            if (!now.contains(id)) {
                print_event(fmt::format("{} is done", name));
            }
        }
        known_ = std::move(now);
    }

    Result<int> finish(Doc run) const {
        const std::int64_t moved = run["Moved"].integer();
        const std::string why = run["StatusDescription"].text();
        if (run["Status"].text() == "failed") {
            return failure("Moved {}, then stopped: {}", plural(moved, "instance"), why);
        }
        context_.line("Moved {}: {}", plural(moved, "instance"), why);
        return 0;
    }

    Context& context_;
    Api& api_;
    std::string run_;
    std::map<std::string, std::string> known_;
};

Result<int> run_cluster_rebalance(Context& context) {
    const int wishes = (context.on("plan") ? 1 : 0) + (context.on("stop") ? 1 : 0);
    if (wishes > 1) {
        return context.usage_error("-plan and -stop cannot be used together");
    }
    if (!context.on("plan") && context.wants_object()) {
        return context.usage_error("-json and -t require -plan");
    }
    const std::int64_t most = context.flags().integer("moves");
    if (most < 0) {
        return context.usage_error("flag -moves must not be negative");
    }
    NL_TRY(const auto api, context.api());
    if (context.on("plan")) {
        return show_plan(context, *api);
    }
    if (context.on("stop")) {
        NL_TRY_VOID_OR(api->remove({"operator", "rebalance"}), "Error stopping the rebalancing");
        context.line("Stopped. Moves that are in progress will finish.");
        return 0;
    }
    NL_TRY_OR(
        const Value response,
        api->put({"operator", "rebalance"}, {}, Value::Map{{"MaxMoves", most}}),
        "Error starting the rebalancing"
    );
    const std::string run = Doc(response)["ID"].text();
    if (context.on("detach")) {
        context.line("Rebalancing started: run {}", run);
        return 0;
    }
    context.line("==> {}: Rebalancing", context.time(context.env().now()));
    return Monitor(context, *api, run).watch();
}

}  // namespace

void add_cluster_rebalance_commands(Registry& registry) {
    registry
        .add(
            "cluster rebalance",
            "Move instances to nodes where they run better",
            run_cluster_rebalance
        )
        .help(
            "Moves service instances, a few at a time, to the nodes where the scheduler would "
            "place them now, so\n"
            "that new and recovered nodes get their share. With -plan, it only shows the moves, "
            "their reasons\n"
            "and their cost. It stops when nothing is left to move, or as soon as an instance is "
            "unhealthy on\n"
            "its new node."
        )
        .example("cluster rebalance -plan")
        .example("cluster rebalance -moves 5")
        .bool_flag("plan", "Show the planned moves without performing them.")
        .integer_flag("moves", "The maximum number of instances to move; 0 is unlimited.", "0")
        .bool_flag("detach", "Do not wait for the run to finish.")
        .bool_flag("stop", "Stop the current run. Moves that are in progress will finish.")
        .flags(object_flags());
}

}  // namespace nl::cli
