// `restart` and `rollback` are `job restart` and `job rollback` for the directory's project.
#include "base/shell_quote.h"
#include "cli/deploy/provenance.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/target.h"
#include "cli/requests/lookup.h"
#include "cli/submit/read_submission.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// Returns the flags of each `job restart` that is needed. Its -task applies to all of its groups,
/// so parts of different groups need separate calls.
std::vector<std::vector<std::string>> restart_selections(const CommandTarget& target) {
    std::set<std::string> whole;
    for (const JobService& service : target.services) {
        if (service.is_whole_group) {
            whole.insert(service.group);
        }
    }
    if (target.services.empty() || whole.size() == Doc(target.job)["TaskGroups"].list().size()) {
        return {std::vector<std::string>()};
    }
    // The entry "" has the whole groups.
    Map<std::vector<std::string>> calls;
    for (const std::string& group : whole) {
        calls[""].push_back("-group=" + group);
    }
    for (const JobService& service : target.services) {
        if (whole.contains(service.group)) {
            continue;
        }
        calls[service.group].push_back("-group=" + service.group);
        for (const std::string& task : service.tasks) {
            calls[service.group].push_back("-task=" + task);
        }
    }
    std::vector<std::vector<std::string>> out;
    for (auto& [group, flags] : calls) {
        out.push_back(std::move(flags));
    }
    return out;
}

/// Users of other tools also restart what has ended, for which there are other commands.
Result<void> check_is_restartable(const Context& context, const CommandTarget& target) {
    const Doc job(target.job);
    const std::string id = shell_word(target.id);
    if (job["Status"].text() == "dead" && read_submission(job).is_submitted &&
        !context.on("reschedule")) {
        return failure(
            "Job \"{}\" has ended. To run the items that did not succeed: {} submit -resume {}",
            target.id,
            context.program(),
            id
        );
    }
    if (job["Stop"].flag()) {
        return failure(
            "Job \"{}\" is stopped. To start it: {} job start {}", target.id, context.program(), id
        );
    }
    for (const JobService& service : target.services) {
        const bool is_step = job["Type"].text() == "service" &&
                             job_group(job, service.group)["Type"].text() == "batch";
        if (is_step && target.services.size() == 1) {
            return failure(
                "Service \"{}\" runs once, as a step of a release. To run a command in it: {} job "
                "run-once -task {} {} COMMAND",
                service.name,
                context.program(),
                shell_word(service.tasks.empty() ? service.name : service.tasks.front()),
                id
            );
        }
        if (job_group(job, service.group)["Count"].integer() == 0) {
            return failure(
                "Service \"{}\" is scaled to 0. To start it: {} job scale {} {} 1",
                service.name,
                context.program(),
                id,
                shell_word(service.group)
            );
        }
    }
    return {};
}

/// In Compose, a restart applies an edited file that is mounted. Here it is a part of the job.
void warn_of_edited_files(const Context& context, const CommandTarget& target) {
    if (!target.project) {
        return;
    }
    std::map<std::pair<std::string, std::string>, std::string> deployed;
    for (const Doc task : tasks_of_job(target.job)) {
        for (const Doc file : task["Templates"].list()) {
            deployed[{task["Name"].text(), file["DestPath"].text()}] = file["EmbeddedTmpl"].text();
        }
    }
    for (const Doc task : tasks_of_job(target.project->draft)) {
        const std::string name = task["Name"].text();
        const auto is_edited = [&](Doc file) {
            const auto found = deployed.find({name, file["DestPath"].text()});
            return found != deployed.end() && found->second != file["EmbeddedTmpl"].text();
        };
        if (std::ranges::any_of(task["Templates"].list(), is_edited)) {
            context.warn_last(fmt::format(
                "A file of \"{}\" differs from the deployed one, which a restart keeps. To apply "
                "it: {}",
                name,
                deploy_command_for(context, target.project->environment)
            ));
        }
    }
}

Result<int> run_restart(Context& context, Api& api) {
    NL_TRY(const CommandTarget target, TargetResolver(context, api).resolve({.changes_job = true}));
    if (!target.services.empty() &&
        (context.flags().given("group") || context.flags().given("task"))) {
        return context.usage_error("Name the services either as arguments or with -group and -task"
        );
    }
    NL_TRY_VOID(check_is_restartable(context, target));
    std::vector<std::string> names;
    for (const JobService& service : target.services) {
        names.push_back(service.name);
    }
    const std::string doing =
        names.empty() ? "Restarting" : "Restarting " + name_list(names) + " of";
    NL_TRY_VOID(announce_change(context, api, target, doing));
    for (const std::vector<std::string>& selection : restart_selections(target)) {
        std::vector<std::string> flags = scope_flags(api);
        flags.insert(flags.end(), selection.begin(), selection.end());
        NL_TRY(const int code, run_forwarded(context, "job restart", flags, {target.id}));
        if (code != 0) {
            return code;
        }
    }
    warn_of_edited_files(context, target);
    return 0;
}

Result<bool> is_version_or_tag(Api& api, const std::string& job, const std::string& word) {
    if (parse_integer(word)) {
        return true;
    }
    NL_TRY_OR(
        const Value history, api.get({"job", job, "versions"}), "Error retrieving job versions"
    );
    return std::ranges::any_of(Doc(history)["Versions"].list(), [&](Doc version) {
        return !word.empty() && version["VersionTag"]["Name"].text() == word;
    });
}

Result<int> run_rollback(Context& context, Api& api) {
    TargetResolver resolver(context, api);
    NL_TRY(
        const CommandTarget target,
        resolver.resolve({.changes_job = true, .needs_whole_job = true, .allows_rest = true})
    );
    if (!target.services.empty()) {
        return failure(
            "\"{0}\" is a service, but a version belongs to the whole job \"{1}\".\n"
            "To roll back all of its services: {2} rollback {3}",
            target.services.front().name,
            target.id,
            context.program(),
            shell_word(target.id)
        );
    }
    if (target.is_inferred && !target.rest.empty()) {
        NL_TRY(const bool is_version, is_version_or_tag(api, target.id, target.rest.front()));
        if (!is_version || target.rest.size() > 1) {
            return resolver.unknown_name(target.rest.front());
        }
    }
    NL_TRY_VOID(announce_change(context, api, target, "Rolling back"));
    std::vector<std::string> arguments{target.id};
    arguments.insert(arguments.end(), target.rest.begin(), target.rest.end());
    return run_forwarded(context, "job rollback", scope_flags(api), arguments);
}

}  // namespace

void add_change_commands(Registry& registry) {
    registry.add("restart", "Restart a project or some of its services", run_restart)
        .usage("[options] [<job>] [<service>...]")
        .arguments(0, kManyArguments, "any arguments: [<job>] [<service>...]")
        .has_plain_arguments()
        .help(
            "Restarts the running instances as `job restart` does, and waits until they are "
            "healthy. The job defaults to this directory's project. To apply changes to the "
            "project's files, use `deploy` instead."
        )
        .example("restart web")
        .example("restart -rolling")
        .example("restart shop worker")
        .flags(flags_of_command(registry, "job restart"))
        .flag(environment_flag())
        .flag(project_file_flag());

    registry.add("rollback", "Return a project to its last healthy version", run_rollback)
        .usage("[options] [<job>] [<version|tag>]")
        .arguments(0, 2, "at most two arguments: [<job>] [<version|tag>]")
        .has_plain_arguments()
        .help(
            "Returns all services of a job to an earlier version, as `job rollback` does. The job "
            "defaults to this directory's project. It also restores the values that `deploy` "
            "imported for that version, unless they look secret. Its data and the values from `var "
            "set` stay as they are."
        )
        .example("rollback")
        .example("rollback shop 4")
        .flags(flags_of_command(registry, "job rollback"))
        .flag(project_file_flag());
}

}  // namespace nl::cli
