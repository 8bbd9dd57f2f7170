// job restart: asks the leader for a restart (server/updates/restarts.h), and follows it.

#include "cli/context.h"
#include "cli/follow/observe.h"
#include "cli/job/restart_follow.h"
#include "cli/requests/decode.h"
#include "cli/requests/lookup.h"
#include "outcome/changed_version.h"

#include <algorithm>

namespace nl::cli {

namespace {

/// Errors: wrong usage.
Result<model::RestartOptions> read_restart_options(const Context& context) {
    model::RestartOptions out{
        .method = context.on("reschedule") ? model::RestartMethod::Reschedule
                                           : model::RestartMethod::InPlace,
        .groups = context.flags().list("group"),
        .tasks = context.flags().list("task"),
        .all_tasks = context.on("all-tasks"),
        .no_shutdown_delay = context.on("no-shutdown-delay"),
        .no_min_healthy_time = context.on("no-min-healthy-time")
    };
    std::string size = context.text("batch-size");
    const bool percent = size.ends_with('%');
    const auto number =
        parse_integer(percent ? std::string_view(size).substr(0, size.size() - 1) : size);
    if (!number || *number < 0) {
        return failure(
            "Invalid -batch-size value \"{}\": batch size must be an integer or a percentage", size
        );
    }
    if (*number == 0) {
        return failure(
            "Invalid -batch-size value \"{}\": number value must be greater than zero", size
        );
    }
    out.batch_size = context.flags().given("batch-size") ? *number : 0;
    out.is_percentage = percent;
    const bool can_ask = context.env().in_is_terminal || context.on("yes");
    const std::string wait = context.text("batch-wait");
    if (wait == "ask") {
        if (!can_ask) {
            return failure(
                "Invalid -batch-wait value \"ask\": \"ask\" cannot be used when terminal is not "
                "interactive"
            );
        }
        out.pause_after_batch = !context.on("yes");
    } else if (const auto duration = parse_duration(wait)) {
        out.batch_wait = std::max(*duration, Duration{});
    } else {
        return failure("Invalid -batch-wait value \"{}\": {}", wait, duration.error().message);
    }
    if (context.flags().given("batch-wait")) {
        out.batch_size = *number;
    }
    // Who can't be asked and has not said otherwise wants it to end at the first failure.
    const std::string on_error = can_ask || context.flags().given("on-error")
                                     ? context.text("on-error")
                                     : std::string("fail");
    if (on_error != "ask" && on_error != "fail") {
        return failure(
            "Invalid -on-error value \"{}\": valid options are \"ask\" and \"fail\"", on_error
        );
    }
    if (on_error == "ask" && !can_ask) {
        return failure(
            "Invalid -on-error value \"ask\": \"ask\" cannot be used when terminal is not "
            "interactive"
        );
    }
    out.pause_on_error = on_error == "ask" && !context.on("yes");
    if (context.on("all-tasks") && !out.tasks.empty()) {
        return failure("The -all-tasks option cannot be used with -task");
    }
    if (context.on("reschedule") && !out.tasks.empty()) {
        return failure("The -reschedule option cannot be used with -task");
    }
    if (!context.on("rolling")) {
        return out;
    }
    for (const char* flag :
         {"all-tasks",
          "batch-size",
          "batch-wait",
          "group",
          "task",
          "no-shutdown-delay",
          "no-min-healthy-time",
          "reschedule"}) {
        if (context.flags().given(flag)) {
            return failure("The -rolling option cannot be used with -{}", flag);
        }
    }
    return model::RestartOptions{};
}

/// Returns why the restart leaves the allocation out, or "".
std::string why_skipped(const Context& context, const model::RestartOptions& options, Doc alloc) {
    const std::string client = alloc["ClientStatus"].text();
    const std::string desired = alloc["DesiredStatus"].text();
    const bool has_finished = client == "complete" || client == "failed" || client == "lost";
    const auto has = [&](const std::string& task) {
        return alloc["TaskStates"].map().contains(task);
    };
    if (desired != "run" || (has_finished && !context.on("reschedule"))) {
        return fmt::format("desired status is \"{}\" and client status is \"{}\"", desired, client);
    }
    if (const std::string next = alloc["NextAllocation"].text(); !next.empty()) {
        return fmt::format("it has already been replaced by \"{}\"", next);
    }
    if (!options.groups.empty() &&
        !std::ranges::contains(options.groups, alloc["TaskGroup"].text())) {
        return "it doesn't have any of requested groups";
    }
    return options.tasks.empty() || std::ranges::any_of(options.tasks, has)
               ? ""
               : "it doesn't have any of requested tasks";
}

Result<int> restart_in_batches(
    const Context& context,
    Api& api,
    const std::string& job,
    const model::RestartOptions& options,
    Doc allocs
) {
    RestartFollower follower(context, api, job, allocs);
    for (const Doc alloc : allocs.list()) {
        if (const std::string why = why_skipped(context, options, alloc);
            context.on("verbose") && !why.empty()) {
            follower.say(
                fmt::format("Skipping allocation \"{}\" because {}", alloc["ID"].text(), why)
            );
        }
    }
    const auto started = decode_response<model::JobRestart>(
        api.put({"job", job, "restart", "start"}, {}, wire::to_value(options))
    );
    if (!started && (started.error().http_status == 400 || started.error().http_status == 405)) {
        // An older leader takes the path for the ID of a job that is being registered.
        return failure(
            "Error restarting job \"{}\": {}\nIf the leader still runs release 0.7.0, upgrade it "
            "first, or use -rolling or `{} alloc restart`.",
            job,
            started.error().message,
            context.program()
        );
    }
    NL_TRY_VOID_OR(started, "Error restarting job \"{}\"", job);
    return follower.follow(*started);
}

Result<int> restart_rolling(const Context& context, Api& api, const std::string& job, Doc allocs) {
    for (int tries = 1;; ++tries) {
        {
            RestartFollower follower(context, api, job, allocs);
            const auto started =
                decode_response<model::JobRestart>(api.put({"job", job, "restart"}));
            if (started || started.error().code != ErrorCode::Conflict || tries == kMergeTries) {
                NL_TRY_VOID_OR(started, "Error restarting job \"{}\"", job);
                return follower.follow(*started);
            }
        }
        // What that restart has replaced may predate the change for which this one is wanted.
        context.ui().warn("A restart is already running. This one begins when it has ended.");
        NL_TRY_VOID(await_other_restart(context, api, job));
    }
}

/// Prints the command's last line, on the stream that has its result.
void name_changed_version(const Context& context, Api& api, Doc job, Doc before, int code) {
    const auto after = api.get({"job", job["ID"].text(), "allocations"});
    const outcome::RestartedJob restarted{
        std::string(context.program()),
        job["ID"].text(),
        job["Version"].integer(),
        job["Type"].text().starts_with("sys")
    };
    const std::string text =
        after ? outcome::describe_changed_version(
                    restarted, observe_allocations(before), observe_allocations(*after)
                )
              : "Cannot tell which version the replacements run: " + after.error().message;
    if (!text.empty() && code == 0) {
        context.line("{}", text);
    } else if (!text.empty()) {
        context.ui().warn(text);
    }
}

Result<int> run_job_restart(Context& context) {
    const auto options = read_restart_options(context);
    if (!options) {
        return context.usage_error(options.error().message);
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(FoundJob job, find_job(context, *api, context.argument(0)));
    if (!Doc(job.stub)["Multiregion"].is_null() && !context.on("yes")) {
        const auto code = context.declined(
            fmt::format(
                "Are you sure you want to restart multi-region job \"{}\" in a single region?",
                job.id
            ),
            "\nJob restart canceled."
        );
        if (code) {
            return *code;
        }
    }
    NL_TRY_VOID(choose_run(context, *api, job));
    NL_TRY_OR(const Value whole, api->get({"job", job.id}), "Error retrieving job \"{}\"", job.id);
    const std::string type = Doc(whole)["Type"].text();
    if (context.on("reschedule") && type != "batch" && type != "service" && type != "system") {
        return failure("Jobs of type \"{}\" are not allowed to be rescheduled.", type);
    }
    const auto has_canaries = [&](Doc group) {
        return group["Update"]["Canary"].integer() > 0 &&
               (options->groups.empty() ||
                std::ranges::contains(options->groups, group["Name"].text()));
    };
    if (!context.on("rolling") && type == "service" &&
        std::ranges::any_of(Doc(whole)["TaskGroups"].list(), has_canaries)) {
        context.ui().warn("Each allocation stops before it starts again. -rolling avoids that.");
    }
    NL_TRY_OR(
        const Value before,
        api->get({"job", job.id, "allocations"}),
        "Error retrieving allocations for job \"{}\"",
        job.id
    );
    const int code = context.exit_code(
        context.on("rolling") ? restart_rolling(context, *api, job.id, before)
                              : restart_in_batches(context, *api, job.id, *options, before)
    );
    if (options->method != model::RestartMethod::InPlace) {
        name_changed_version(context, *api, whole, before, code);
    }
    return code;
}

}  // namespace

void add_job_restart_commands(Registry& registry) {
    registry.add("job restart", "Restart or replace a job's allocations", run_job_restart)
        .argument("job")
        .help(
            "Restarts the running tasks of every allocation of the job, a batch at a time. With "
            "-reschedule, the allocations are replaced instead. Each batch must stay healthy for "
            "min_healthy_time, or else the restart stops. It also stops if there is a deployment. "
            "The leader runs the restart, and Ctrl-C cancels it.\n\n"
            "Unhealthy allocations go first, and unreachable ones last. No allocation that serves "
            "is restarted while a restart has left another of its group or service broken, and a "
            "group's last one only once another serves.\n\n"
            "With -rolling, the allocations are replaced as the job's migrate block allows. In a "
            "group with canaries, each successor starts first, and the old allocation stays if it "
            "fails."
        )
        .example("job restart web")
        .example("job restart -rolling web")
        .example("job restart -batch-size=20% -batch-wait=30s -on-error=fail web")
        .example("job restart -reschedule -group api -yes web")
        .bool_flag(
            "all-tasks", "Restart all tasks in lifecycle order, including those that have finished."
        )
        .text_flag("batch-size", "The number or percentage (20%) of allocations per batch.", "1")
        .text_flag("batch-wait", "The time to wait between batches, or \"ask\" to prompt.", "0s")
        .list_flag("group", "Restart only this group.")
        .list_flag("task", "Restart only this task.")
        .text_flag(
            "on-error",
            "The action after an error: \"ask\" prompts, and \"fail\" stops immediately.",
            "ask"
        )
        .bool_flag("no-min-healthy-time", "Go on as soon as a batch is healthy.")
        .bool_flag("no-shutdown-delay", "Do not wait for shutdown_delay.")
        .bool_flag("reschedule", "Stop allocations and have the scheduler replace them.")
        .bool_flag("rolling", "Replace the allocations without taking the service down.")
        .bool_flag("yes", "Answer yes to every question.")
        .bool_flag("verbose", "Show full IDs and skipped allocations.");
}

}  // namespace nl::cli
