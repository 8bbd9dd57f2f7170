// `down` stops a project, and deletes its own volumes on request.
#include "base/shell_quote.h"
#include "cli/deploy/imported_values.h"
#include "cli/deploy/project_record.h"
#include "cli/deploy/project_selection.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/project_data.h"
#include "cli/everyday/target.h"
#include "cli/output/tables.h"
#include "cli/requests/wait.h"
#include "release/environments.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// It covers the instances' shutdown delays and kill timeouts.
constexpr Duration kProjectStopTimeout = minutes(10);

void print_project_data(const Context& context, const ProjectData& data) {
    const auto print = [&](std::string_view title, const std::vector<Row>& rows) {
        context.line("{}\n{}", title, table(rows, ""));
    };
    std::vector<Row> rows;
    for (const Doc volume : data.deletable) {
        rows.push_back(
            {"",
             volume["Name"].text(),
             fmt::format(
                 "{} on node {}",
                 short_id(volume["ID"].text(), IdLength::Short),
                 short_id(volume["NodeID"].text(), IdLength::Short)
             )}
        );
    }
    if (rows.empty()) {
        context.line("The project has no volume of its own to delete.");
    } else {
        print("These volumes will be deleted with all their data:", rows);
    }
    rows.clear();
    for (const auto& [name, reason] : data.kept) {
        rows.push_back({"", name, reason});
    }
    if (!rows.empty()) {
        print("These stay:", rows);
    }
    context.line("Existing backups and all other jobs stay{}.", rows.empty() ? "" : " too");
}

Result<void> await_stopped_instances(const Context& context, Api& api, const std::string& id) {
    std::int64_t running = 0;
    const WaitOptions options{.subject = "the stop", .timeout = kProjectStopTimeout};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        NL_TRY_OR(
            const Value allocs, wait.watch({"job", id, "allocations"}), "Error following the stop"
        );
        running = 0;
        std::int64_t unreachable = 0;
        for (const Doc alloc : Doc(allocs).list()) {
            const std::string status = alloc["ClientStatus"].text();
            running += status == "running" || status == "pending" ? 1 : 0;
            unreachable += status == "unknown" ? 1 : 0;
        }
        if (running > 0) {
            continue;
        }
        if (unreachable > 0) {
            context.warn_last(fmt::format(
                "{} on disconnected nodes will stop only when those reconnect.",
                plural(unreachable, "allocation")
            ));
        }
        return {};
    }
    return failure(
        "Job \"{}\" still has {} after {}. More: {} job status {}",
        id,
        plural(running, "running allocation"),
        short_duration(kProjectStopTimeout),
        context.program(),
        shell_word(id)
    );
}

Result<int> stop_project(const Context& context, Api& api, const CommandTarget& target) {
    if (target.job.is_null()) {
        context.line("Job \"{}\" is not deployed, so there is nothing to stop.", target.id);
        return 0;
    }
    if (!Doc(target.job)["Stop"].flag()) {
        // The evaluation says nothing about the instances, so only a question is shown.
        Environment quiet = context.env();
        if (Doc(target.job)["Multiregion"].is_null()) {
            quiet.out = [](std::string_view) {};
        }
        std::vector<std::string> flags = scope_flags(api);
        flags.emplace_back("-detach");
        NL_TRY(Context stop, forwarded(context, "job stop", flags, {target.id}, &quiet));
        const int code = stop.run();
        // `job stop` exits with 0 if the user declines its question about regions.
        NL_TRY_OR(const Value job, api.find({"job", target.id}), "Error checking the stop");
        if (code != 0 || (!job.is_null() && !Doc(job)["Stop"].flag())) {
            return std::max(code, 1);
        }
    }
    if (!context.on("detach")) {
        NL_TRY_VOID(await_stopped_instances(context, api, target.id));
        // The servers soon collect a stopped job, with its versions' values.
        if (has_value_set(target.job)) {
            settle_values(api, target.id);
        }
        context.line(
            "Job \"{}\" is stopped{}.",
            target.id,
            context.on("volumes") ? "" : ", and its data stays"
        );
    }
    return 0;
}

int delete_project_volumes(const Context& context, Api& api, const Value::List& volumes) {
    int code = 0;
    for (const Doc volume : volumes) {
        const std::string name = volume["Name"].text();
        if (const auto deleted = api.remove({"volume", "host", volume["ID"].text()}); deleted) {
            context.line("Deleted volume \"{}\".", name);
        } else {
            context.error("Error deleting volume \"{}\": {}", name, deleted.error().message);
            code = 1;
        }
    }
    return code;
}

Result<int> run_down(Context& context, Api& api) {
    if (context.on("volumes") && context.on("detach")) {
        return context.usage_error("Flag -volumes waits for the stop, so it excludes -detach");
    }
    const TargetRule rule{.changes_job = true, .needs_whole_job = true, .allows_undeployed = true};
    NL_TRY(const CommandTarget target, TargetResolver(context, api).resolve(rule));
    const Doc job = target.project ? target.project->job() : Doc(target.job);
    if (!target.services.empty()) {
        return failure(
            "\"{}\" is a service, but `down` stops the whole job \"{}\".\n{}",
            target.services.front().name,
            target.id,
            advice_to_stop_service(context, job, target.services.front())
        );
    }
    if (const auto [name, environment] = release::split_environment_job(target.id);
        job.is_null() && !environment.empty()) {
        NL_TRY(const release::Project project, read_adopted_project(api, name));
        if (!project.environments.contains(environment)) {
            return failure(
                "Nothing was stopped, because there has never been a job \"{}\". Check the "
                "environment's name with `{} job status`.",
                target.id,
                context.program()
            );
        }
    }
    const release::Effect effect =
        context.on("volumes") ? release::Effect::DeletesData : release::Effect::Changes;
    NL_TRY_VOID(announce_change(context, api, target, "Stopping", effect));
    ProjectData data;
    if (context.on("volumes")) {
        NL_TRY(data, read_project_data(api, target.id, job));
        print_project_data(context, data);
    }
    if (!data.deletable.empty() && !context.on("yes")) {
        const std::string question = fmt::format(
            "Stop job \"{}\" and delete {}?",
            target.id,
            plural(std::ssize(data.deletable), "volume")
        );
        if (context.declined(question, "Nothing was stopped or deleted.")) {
            return 1;
        }
    }
    NL_TRY(const int code, stop_project(context, api, target));
    if (code != 0) {
        return code;
    }
    for (const std::string& database : for_display(running_databases(api, target.id, job))) {
        context.warn_last(fmt::format(
            "Its database is the separate job \"{0}\", which still runs. To stop it: {1} down {0}",
            database,
            context.program()
        ));
    }
    return delete_project_volumes(context, api, data.deletable);
}

}  // namespace

void add_down_command(Registry& registry) {
    registry.add("down", "Stop a project, and keep its data", run_down)
        .usage("[options] [<job>]")
        .arguments(0, 2, "at most one argument: [<job>]")
        .has_plain_arguments()
        .help(
            "Stops all services of a job, and waits until they have exited. The job defaults to "
            "this directory's project. `deploy` starts it again.\n\n"
            "With -volumes, it lists the named and anonymous volumes that the job has created, and "
            "deletes them after a confirmation. Everything else stays: external, shared and "
            "Docker's volumes, copies of the project's directories, host paths, backups, variables "
            "and other jobs. If the project has had a preview or an environment, a script must "
            "name the job or pass -environment."
        )
        .example("down")
        .example("down -volumes shop")
        .bool_flag("volumes", "Also delete the project's own volumes, with their data.")
        .bool_flag("yes", "Answer yes to every question.")
        .bool_flag("detach", "Do not wait for the instances to exit.")
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
