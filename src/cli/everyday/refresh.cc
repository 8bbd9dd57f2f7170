// `refresh` replaces an environment's data with production's latest backups.
#include "release/refresh.h"

#include "cli/deploy/data_facts.h"
#include "cli/deploy/database_password.h"
#include "cli/deploy/project_record.h"
#include "cli/deploy/run_once.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/target.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "model/allocation/deployment.h"
#include "release/environments.h"
#include "release/job_parts.h"

#include <algorithm>
#include <ranges>

namespace nl::cli {
namespace {

using release::RefreshedVolume;

constexpr Duration kRefreshedStartTimeout = minutes(20);

Result<model::Job> read_refreshed_job(Api& api, const std::string& id) {
    NL_TRY(const Value found, api.find({"job", id}));
    NL_TRY(auto job, typed_registered_job(found));
    return job ? Result<model::Job>(std::move(*job)) : failure("Job \"{}\" is not deployed.", id);
}

/// The volumes of databases come first.
Result<std::vector<RefreshedVolume>> find_refreshed_volumes(
    const Context& context, Api& api, const std::string& id
) {
    const std::string name = release::split_environment_job(id).project;
    NL_TRY(const release::Project project, read_project(api, name));
    NL_TRY(const model::Job copy, read_refreshed_job(api, id));
    NL_TRY(const model::Job production, read_refreshed_job(api, name));
    NL_TRY(std::vector<RefreshedVolume> out, release::plan_refresh(copy, production, project));
    for (const std::string& kind : release::database_kinds(copy)) {
        if (std::ranges::contains(release::database_kinds(production), kind)) {
            NL_TRY(const model::Job own, read_refreshed_job(api, id + "-" + kind));
            NL_TRY(const model::Job theirs, read_refreshed_job(api, name + "-" + kind));
            NL_TRY(const auto volumes, release::plan_refresh(own, theirs, project));
            out.insert_range(out.begin(), volumes);
        }
    }
    const std::vector<std::string> chosen = context.flags().list("volume");
    for (const std::string& volume : chosen) {
        if (!std::ranges::contains(out, volume, &RefreshedVolume::from)) {
            return failure("Job \"{}\" has no counterpart of production's volume {}.", id, volume);
        }
    }
    std::erase_if(out, [&](const RefreshedVolume& one) {
        return !chosen.empty() && !std::ranges::contains(chosen, one.from);
    });
    for (const RefreshedVolume& volume : out) {
        NL_TRY(const Value status, api.get({"volume", "backup", volume.from}));
        if (Doc(status)["LastBackupTime"].integer() == 0) {
            return failure(
                "Nothing was changed, because the volume {0} has no backup. Run `{1} volume backup "
                "{0}`, or name only production's other volumes with -volume.",
                volume.from,
                context.program()
            );
        }
    }
    if (out.empty()) {
        return failure("Job \"{}\" has no volume that production has too.", id);
    }
    return out;
}

Result<void> run_refresh_step(
    const Context& context,
    Api& api,
    const char* command,
    std::vector<std::string> flags,
    const std::string& name
) {
    flags.append_range(scope_flags(api));
    NL_TRY(const int code, run_forwarded(context, command, flags, {name}));
    return code == 0 ? Result<void>() : failure("`{} {}` has failed", command, name);
}

/// The application may crash until its database has the password, so only the end counts.
Result<void> await_refreshed_job(const Context& context, Api& api, const std::string& id) {
    NL_TRY(const model::Job job, read_refreshed_job(api, id));
    const auto has_deployments = [](const model::TaskGroup& group) {
        return group.count > 0 && group.update && group.update->max_parallel > 0;
    };
    if (job.type != "service" || std::ranges::none_of(job.task_groups, has_deployments)) {
        return {};
    }
    for (Wait wait(
             context.env(), &api, {.subject = "the start", .timeout = kRefreshedStartTimeout}
         );
         wait.next_round();) {
        NL_TRY(
            const auto deployment,
            decode_response<model::Deployment>(wait.watch({"job", id, "deployment"}))
        );
        if (deployment.job_version == job.version &&
            deployment.status == model::DeploymentStatus::Successful) {
            return {};
        }
        if (deployment.job_version >= job.version &&
            deployment.status == model::DeploymentStatus::Failed) {
            break;
        }
    }
    return failure("job {0} has not become healthy. More: {1} explain {0}", id, context.program());
}

Result<void> refresh_volumes(
    const Context& context,
    Api& api,
    const CommandTarget& target,
    const std::vector<RefreshedVolume>& volumes
) {
    std::vector<std::string> jobs;
    for (const RefreshedVolume& volume : volumes) {
        if (volume.job != target.id && !std::ranges::contains(jobs, volume.job)) {
            jobs.push_back(volume.job);
        }
    }
    jobs.push_back(target.id);
    for (const std::string& job : jobs | std::views::reverse) {
        NL_TRY_VOID(api.remove({"job", job}));
    }
    for (const RefreshedVolume& volume : volumes) {
        NL_TRY_VOID(run_refresh_step(
            context, api, "volume restore", {"-replace", "-from=" + volume.from}, volume.to
        ));
    }
    for (const std::string& job : jobs) {
        // The environment's code may be newer than production's schema.
        NL_TRY_VOID(
            job == target.id ? run_release_command(context, api, target.job, {}) : Result<void>()
        );
        NL_TRY_VOID(run_refresh_step(context, api, "job start", {"-detach"}, job));
        for (const RefreshedVolume& volume : volumes) {
            if (volume.job == job && !volume.postgres_task.empty()) {
                NL_TRY_VOID(set_postgres_password(context, api, job, volume.postgres_task, ""));
            }
        }
        NL_TRY_VOID(await_refreshed_job(context, api, job));
    }
    return {};
}

Result<int> run_refresh(Context& context, Api& api) {
    NL_TRY(
        const CommandTarget target,
        TargetResolver(context, api).resolve({.changes_job = true, .needs_whole_job = true})
    );
    if (release::split_environment_job(target.id).environment.empty() || !target.services.empty()) {
        return failure(
            "`refresh` replaces the data of an environment, so name one with -environment."
        );
    }
    NL_TRY(const auto volumes, find_refreshed_volumes(context, api, target.id));
    for (const RefreshedVolume& volume : volumes) {
        context.line("The latest backup of {} replaces the data in {}.", volume.from, volume.to);
    }
    if (!context.on("yes") &&
        context.declined(
            fmt::format("Stop job \"{}\" and replace its data?", target.id), "Nothing was changed."
        )) {
        return 1;
    }
    NL_TRY_VOID_OR(
        refresh_volumes(context, api, target, volumes),
        "Job \"{}\" may be stopped; repeat this command once the cause is repaired",
        target.id
    );
    context.line("Job \"{}\" runs with production's data.", target.id);
    return 0;
}

}  // namespace

void add_refresh_command(Registry& registry) {
    registry.add("refresh", "Give an environment a copy of production's data", run_refresh)
        .usage("[options] [<job>]")
        .arguments(0, 1, "at most one argument: [<job>]")
        .has_plain_arguments()
        .help(
            "Stops an environment, restores production's latest backups into its volumes, and "
            "starts it again. Its PostgreSQL keeps its own password."
        )
        .example("refresh -environment staging")
        .list_flag("volume", "Restore only this volume of production.")
        .bool_flag("yes", "Answer yes to every question.")
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
