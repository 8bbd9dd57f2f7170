// `maintenance` closes a job's sites, and `job periodic suspend` its schedule.
#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/everyday/target.h"
#include "cli/requests/wait.h"
#include "cli/runs/since.h"

namespace nl::cli {
namespace {

constexpr Duration kMaintenanceAppliedTimeout = seconds(30);

/// The command changes the whole job, so a service would be a misunderstanding.
Result<CommandTarget> resolve_switched_job(
    const Context& context, Api& api, std::string_view doing
) {
    TargetResolver resolver(context, api);
    NL_TRY(CommandTarget target, resolver.resolve({.changes_job = true, .needs_whole_job = true}));
    if (!target.services.empty()) {
        return failure(
            "`{0}` affects a whole job, not one service: {1} {0} {2}",
            context.command().path,
            context.program(),
            shell_word(target.id)
        );
    }
    NL_TRY_VOID(announce_change(context, api, target, doing));
    return target;
}

/// Returns the job's status once every node that responds has applied the change.
Result<Value> await_maintenance_change(const Context& context, Api& api, const std::string& job) {
    Value status;
    for (Wait wait(context.env(), &api, {.timeout = kMaintenanceAppliedTimeout});
         wait.next_round();) {
        NL_TRY_OR(
            status, api.get({"maintenance", "job", job}), "Error reading the maintenance mode"
        );
        if (Doc(status)["PendingNodes"].list().empty()) {
            if (const auto away = texts(Doc(status)["UnreachableNodes"].list()); !away.empty()) {
                context.warn_last(fmt::format(
                    "These nodes are not ready, and get the change when they return: {}",
                    name_list(away)
                ));
            }
            return status;
        }
    }
    return failure(
        "The change is stored, but these nodes have not applied it after {}: {}\nTo see why: {} "
        "top",
        to_string(kMaintenanceAppliedTimeout),
        name_list(texts(Doc(status)["PendingNodes"].list())),
        context.program()
    );
}

Result<int> switch_maintenance(Context& context, Api& api, bool closes) {
    std::string page;
    if (closes && context.flags().given("page")) {
        NL_TRY_OR(page, context.env().read_file(context.text("page")), "Error reading the page");
        if (page.empty() || !strings::is_utf8(page)) {
            return failure(
                "The page {} must be HTML in UTF-8, and not empty", context.text("page")
            );
        }
    }
    NL_TRY(
        const CommandTarget target,
        resolve_switched_job(context, api, closes ? "Closing" : "Opening")
    );
    NL_TRY_VOID_OR(
        api.put(
            {"maintenance", "job", target.id}, {}, Value::Map{{"End", !closes}, {"Page", page}}
        ),
        "Error turning maintenance mode {}",
        closes ? "on" : "off"
    );
    NL_TRY(const Value status, await_maintenance_change(context, api, target.id));
    if (Doc(status)["Enabled"].flag() != closes) {
        return failure(
            "Someone else has switched the maintenance mode of \"{}\" meanwhile", target.id
        );
    }
    if (closes) {
        context.line("Closed for maintenance: {}", name_list(texts(Doc(status)["Sites"].list())));
        context.line(
            "To open again: {} maintenance off{}",
            context.program(),
            target.is_inferred ? "" : " " + shell_word(target.id)
        );
    } else {
        context.line("Maintenance mode is off for \"{}\"", target.id);
    }
    return 0;
}

Result<int> run_maintenance_on(Context& context, Api& api) {
    return switch_maintenance(context, api, true);
}

Result<int> run_maintenance_off(Context& context, Api& api) {
    return switch_maintenance(context, api, false);
}

Result<int> switch_schedule(Context& context, Api& api, bool suspends) {
    WallTime until;
    if (suspends && context.flags().given("until")) {
        NL_TRY(until, parse_until_flag(context));
    }
    NL_TRY(
        const CommandTarget target,
        resolve_switched_job(
            context, api, suspends ? "Suspending the schedule of" : "Resuming the schedule of"
        )
    );
    NL_TRY_OR(
        const Value response,
        api.put(
            {"suspension", "job", target.id},
            {},
            Value::Map{{"End", !suspends}, {"Until", until.is_zero() ? "" : to_rfc3339(until)}}
        ),
        "Error {} the schedule",
        suspends ? "suspending" : "resuming"
    );
    if (!suspends) {
        context.line("The schedule of \"{}\" is not suspended any more", target.id);
    } else if (until.is_zero()) {
        context.line(
            "The schedule of \"{}\" is suspended; runs that have started continue", target.id
        );
        context.line(
            "To resume it: {} job periodic resume {}", context.program(), shell_word(target.id)
        );
    } else {
        context.line(
            "The schedule of \"{}\" is suspended until {}", target.id, context.time(until)
        );
    }
    if (const WallTime next = read_time(Doc(response)["NextPeriodicLaunch"]); !next.is_zero()) {
        context.line("The next run is at {}", context.time(next));
    }
    return 0;
}

Result<int> run_suspend_schedule(Context& context, Api& api) {
    return switch_schedule(context, api, true);
}

Result<int> run_resume_schedule(Context& context, Api& api) {
    return switch_schedule(context, api, false);
}

}  // namespace

void add_job_switch_commands(Registry& registry) {
    const auto add =
        [&](std::string_view path, std::string_view synopsis, const ConnectedFunction& run) {
            CommandBuilder command = registry.add(path, synopsis, run);
            command.usage("[options] [<job>]")
                .arguments(0, 1, "one argument at most: <job>")
                .has_plain_arguments()
                .flag(environment_flag())
                .flag(project_file_flag());
            return command;
        };
    add("maintenance on", "Close a job's sites for maintenance", run_maintenance_on)
        .help(
            "Makes the load balancers respond to all requests for the job's sites with status 503 "
            "and a page, and returns once they do. Nothing is restarted. It lasts through "
            "deployments and reboots, and while the job is stopped. The job defaults to this "
            "directory's project.\n\n"
            "TCP ports, and connections that do not pass through a load balancer, stay open."
        )
        .example("maintenance on")
        .example("maintenance on -page closed.html shop")
        .text_flag("page", "An HTML file of up to 64 KiB to show instead of the plain page.");
    add("maintenance off", "Open a job's sites again", run_maintenance_off)
        .help("Ends maintenance mode, and returns once the load balancers forward requests again.")
        .example("maintenance off shop");
    add("job periodic suspend", "Suspend a job's schedule", run_suspend_schedule)
        .help(
            "Skips the runs that the schedule or another job would start, without making up for "
            "them. "
            "`job periodic force` still starts one. The suspension lasts through new versions of "
            "the job. The job defaults to this directory's project."
        )
        .example("job periodic suspend report")
        .example("job periodic suspend -until 2030-01-07 report")
        .text_flag("until", "Resume at this local date or time, or after a duration such as 14d.");
    add("job periodic resume", "Resume a suspended schedule", run_resume_schedule)
        .help("Ends a suspension. The job next runs at its next scheduled time.")
        .example("job periodic resume report");
}

}  // namespace nl::cli
