// alloc stop, restart, signal and pause.

#include "cli/context.h"
#include "cli/follow/monitor.h"
#include "cli/requests/lookup.h"

namespace nl::cli {

namespace {

Result<int> run_stop(Context& context, Api& api) {
    NL_TRY(const Value alloc, find_by_id(context, api, IdNoun::Allocation, context.argument(0)));
    Query query = context.query(
        {{"no-shutdown-delay", "no_shutdown_delay"}, {"abandon-disk", "abandon_disk"}}
    );
    // A batch job has what was stopped run once more.
    if (Doc(alloc)["JobType"].text() == "batch") {
        query.emplace(query.begin(), "reschedule", "true");
    }
    if (context.on("no-replacement")) {
        query.emplace_back("replace", "false");
    }
    NL_TRY_OR(
        const Value answer,
        api.put({"allocation", Doc(alloc)["ID"].text(), "stop"}, query),
        "Error stopping allocation"
    );
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (context.on("detach")) {
        context.line("{}", evaluation);
        return 0;
    }
    return monitor_evaluation(context, api, evaluation);
}

// The task from the flag, else from the second argument, else "" for the whole allocation.
std::string named_task(const Context& context) {
    return context.text("task").empty() ? context.argument(1) : context.text("task");
}

Result<int> run_alloc_change_restart(Context& context, Api& api) {
    std::string task = named_task(context);
    if (context.on("all-tasks") && !task.empty()) {
        return context.usage_error(
            "The -all-tasks option is not allowed when restarting a specific task"
        );
    }
    NL_TRY(const Value alloc, find_allocation(context, api, context.argument(0)));
    if (!task.empty()) {
        NL_TRY(task, choose_task(context, alloc, task));
    }
    api.allow_long_calls();
    const auto answer = api.put(
        {"client", "allocation", Doc(alloc)["ID"].text(), "restart"},
        {},
        Value::Map{{"TaskName", task}, {"AllTasks", context.on("all-tasks")}}
    );
    if (!answer) {
        return failure("Failed to restart allocation:\n\n{}", answer.error().message);
    }
    return 0;
}

Result<int> run_signal(Context& context, Api& api) {
    NL_TRY(const Value alloc, find_allocation(context, api, context.argument(0)));
    std::string task = named_task(context);
    if (!task.empty()) {
        NL_TRY(task, choose_task(context, alloc, task));
    }
    NL_TRY_VOID_OR(
        api.put(
            {"client", "allocation", Doc(alloc)["ID"].text(), "signal"},
            {},
            Value::Map{{"Signal", context.text("s")}, {"Task", task}}
        ),
        "Error signalling allocation"
    );
    return 0;
}

FlagSpec task_flag() {
    return text_flag("task", "The name of the task. Defaults to all applicable tasks.");
}

Result<int> run_pause(Context& context) {
    const std::string state = context.text("state");
    if (state != "pause" && state != "run" && state != "scheduled") {
        return context.usage_error("Flag -state must be one of: pause, run, scheduled");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(const Value alloc, find_allocation(context, *api, context.argument(0)));

    NL_TRY(const std::string task, choose_task(context, alloc, named_task(context)));
    const std::string path = api_path({"client", "allocation", Doc(alloc)["ID"].text(), "pause"});
    if (context.on("status")) {
        NL_TRY_OR(
            const Value answer,
            api->get(path, {{"task", task}}),
            "Error getting task schedule state"
        );
        context.line("Pause state: \"{}\"", Doc(answer)["ScheduleState"].text());
        return 0;
    }
    NL_TRY_VOID_OR(
        api->put(path, {}, Value::Map{{"Task", task}, {"ScheduleState", state}}),
        "Error pausing task"
    );
    return 0;
}

}  // namespace

void add_alloc_change_commands(Registry& registry) {
    registry.add("alloc stop", "Stop and replace an allocation", run_stop)
        .argument("allocation")
        .help("Stops the allocation and follows the evaluation that places its replacement.")
        .example("alloc stop 5a1c")
        .flag(detach_flag())
        .bool_flag("no-shutdown-delay", "Do not wait for shutdown_delay.")
        .bool_flag("abandon-disk", "Let the replacement start elsewhere, without the sticky disk.")
        .bool_flag("no-replacement", "Do not replace the allocation until the job changes.")
        .flag(verbose_flag());

    registry
        .add("alloc restart", "Restart an allocation's tasks in place", run_alloc_change_restart)
        .usage("[options] <allocation> [<task>]")
        .arguments(1, 2, "one or two arguments: <allocation> [<task>]")
        .help("Restarts one task, or all running tasks, in place. With -all-tasks, it restarts every task."
        )
        .example("alloc restart 5a1c web")
        .flag(task_flag())
        .bool_flag("all-tasks", "Also restart tasks that have exited.")
        .flag(verbose_flag());

    registry.add("alloc signal", "Send a signal to an allocation's tasks", run_signal)
        .usage("[options] <allocation> [<task>]")
        .arguments(1, 2, "up to two arguments: <allocation> [<task>]")
        .help("Sends a signal to one task or to all of them.")
        .example("alloc signal -s SIGHUP 5a1c web")
        .text_flag("s", "The signal to send.", "SIGKILL")
        .flag(task_flag())
        .flag(verbose_flag());

    registry.add("alloc pause", "Pause or run a task, overriding its schedule", run_pause)
        .usage("[options] <allocation> [<task>]")
        .arguments(1, 2, "one or two arguments: <allocation> [<task>]")
        .help("Overrides the schedule of a task that has one.")
        .example("alloc pause 5a1c web")
        .example("alloc pause -state scheduled 5a1c web")
        .example("alloc pause -status 5a1c web")
        .text_flag("state", "The state to set: pause, run or scheduled.", "pause")
        .bool_flag("status", "Only show the state.")
        .text_flag("task", "The name of the task.")
        .flag(verbose_flag());
}

}  // namespace nl::cli
