// `job rollback` reverts a job to the last version that worked.
#include "cli/acl/policy_override.h"
#include "cli/context.h"
#include "cli/job/release_content.h"
#include "cli/requests/lookup.h"

namespace nl::cli {
namespace {

/// `versions` starts with the current one. Returns null if there is no candidate.
Doc rollback_target(Doc versions) {
    const Value::Map current = release_content(versions.at(0));
    for (const Doc version : versions.list()) {
        // Only a deployment can mark a version as stable.
        bool has_deployment = false;
        for (const Doc group : version["TaskGroups"].list()) {
            has_deployment = has_deployment || group["Update"]["MaxParallel"].integer() > 0;
        }
        if ((version["Stable"].flag() || !has_deployment) && !version["Stop"].flag() &&
            release_content(version) != current) {
            return version;
        }
    }
    return {};
}

Result<int> run_job_rollback(Context& context, Api& api) {
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    std::string target = context.argument(1);
    if (target.empty()) {
        NL_TRY_OR(
            const Value history,
            api.get({"job", job.id, "versions"}),
            "Error retrieving job versions"
        );
        const Doc versions = Doc(history)["Versions"];
        const Doc chosen = rollback_target(versions);
        if (chosen.is_null()) {
            return failure(
                "Job \"{}\" has no earlier version that was healthy and differs from the current "
                "one; pass a version from `{} job history`",
                job.id,
                context.program()
            );
        }
        target = chosen["Version"].integer_text();
        context.line(
            "Rolling back \"{}\" from version {} to version {}",
            job.id,
            versions.at(0)["Version"].integer(),
            target
        );
    }
    std::vector<std::string> words = context.general_words();
    for (const FlagSpec& flag : context.command().flags) {
        words.push_back(fmt::format("-{}={}", flag.name, context.on(flag.name)));
    }
    words.insert(words.end(), {"-namespace=" + job.namespace_, "--", job.id, target});
    NL_TRY(Context revert, context.routed("job revert", words));
    return revert.run();
}

}  // namespace

void add_job_rollback_commands(Registry& registry) {
    registry.add("job rollback", "Return a job to its previous healthy version", run_job_rollback)
        .usage("[options] <job> [<version|tag>]")
        .arguments(1, 2, "one or two arguments: <job> [<version|tag>]")
        .help(
            "Reverts a job to the most recent version that was healthy and differs from the "
            "current one in more than its counts. That version's counts are restored too. Given a "
            "version, it works like `job revert`."
        )
        .example("job rollback web")
        .flag(policy_override_flag())
        .flag(detach_flag())
        .flag(verbose_flag());
}

}  // namespace nl::cli
