#include "cli/alloc/exec_session.h"
#include "cli/requests/lookup.h"

namespace nl::cli {
namespace {

Result<int> run_alloc_exec(Context& context) {
    const auto flags = read_exec_flags(context);
    if (!flags) {
        return context.usage_error(flags.error().message);
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(const Value alloc, find_named_allocation(context, *api, context.text("task")));
    NL_TRY(const std::string task, choose_task(context, alloc, context.text("task")));
    const std::vector<std::string>& words = context.arguments();
    const Value::List command(words.begin() + 1, words.end());
    return run_exec_session(
        context,
        system_terminal(),
        api_path({"client", "allocation", Doc(alloc)["ID"].text(), "exec"}),
        {{"task", task},
         {"namespace", api->settings().namespace_},
         {"tty", flags->tty ? "true" : "false"},
         {"command", write_json(command, JsonStyle::Compact)}},
        *flags
    );
}

Result<int> run_action(Context& context) {
    const auto flags = read_exec_flags(context);
    if (!flags) {
        return context.usage_error(flags.error().message);
    }
    const std::string action = context.argument(0);
    std::string job = context.text("job");
    const std::string task = context.text("task");
    const std::string alloc_typed = context.text("alloc");
    const std::string group = context.text("group");
    if (job.empty()) {
        return context.usage_error("A job ID is required");
    }
    if (task.empty()) {
        return context.usage_error("A task name is required");
    }
    if (alloc_typed.empty() && group.empty()) {
        return context.usage_error("A group name is required if no allocation is given");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(const FoundJob found, find_job(context, *api, job));
    job = found.id;
    std::string alloc_id;
    if (!alloc_typed.empty()) {
        NL_TRY(const Value alloc, find_allocation(context, *api, alloc_typed));
        alloc_id = Doc(alloc)["ID"].text();
    }
    return run_exec_session(
        context,
        system_terminal(),
        api_path({"job", job, "action"}),
        {{"action", action},
         {"namespace", api->settings().namespace_},
         {"task", task},
         {"allocID", alloc_id},
         {"group", group},
         {"tty", flags->tty ? "true" : "false"},
         {"command", "[]"}},
        *flags
    );
}

}  // namespace

void add_alloc_exec_commands(Registry& registry) {
    registry.add("alloc exec", "Run a command or a shell in a task's environment", run_alloc_exec)
        .usage("[options] <allocation> <command> [<argument>...]")
        .arguments(2, kManyArguments, "at least two arguments: <allocation> <command>")
        .help(
            "Runs a command in the environment of a running task (same user, variables, directory "
            "and isolation) and exits with the command's exit code. The task may be left out when "
            "there is only one. On a terminal the command gets one too; type ~. at the start of a "
            "line to leave.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite alloc exec 5a1c /bin/sh\n"
            "  $ nomad-lite alloc exec -task web 5a1c ls -l local\n"
            "  $ echo hello | nomad-lite alloc exec -t=false -job web cat"
        )
        .flags(exec_flags())
        .text_flag("task", "The name of the task.")
        .bool_flag("job", "Treat the argument as a job ID and use one of its allocations.")
        .text_flag("group", "With -job, use an allocation of this group.")
        .runs_a_program();

    registry.add("job action", "Run an action that a job defines", run_action)
        .argument("action")
        .help(
            "Runs an action that a task defines, in the running task's environment, and exits with the action's\n"
            "exit code. Without -alloc, it uses any running allocation of the group."
        )
        .example("job action -job web -group app -task server flush-cache")
        .example("job action -job web -alloc 5a1c -task server flush-cache")
        .flags(exec_flags())
        .text_flag("job", "The job that defines the action.")
        .text_flag("task", "The name of the task.")
        .text_flag("group", "Use an allocation of this group.")
        .text_flag("alloc", "The allocation to run the action in.")
        .alias("action");
}

}  // namespace nl::cli
