// `job rollback` reverts a job to the last version that worked.
#include "base/shell_quote.h"
#include "cli/acl/policy_override.h"
#include "cli/context.h"
#include "cli/deploy/imported_values.h"
#include "cli/deploy/project_selection.h"
#include "cli/everyday/target.h"
#include "cli/job/job_revert.h"
#include "cli/requests/lookup.h"
#include "release/rollback.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// Returns false if the user declines.
Result<bool> confirm_second_rollback(
    const Context& context, const FoundJob& job, const release::RollbackPlan& plan
) {
    const std::string further =
        plan.further_back
            ? fmt::format(
                  "To go further back: {} job rollback {}{} {}",
                  context.program(),
                  job.namespace_ == "default" ? ""
                                              : "-namespace " + shell_word(job.namespace_) + " ",
                  shell_word(job.id),
                  *plan.further_back
              )
            : "The job has no earlier healthy version.";
    context.ui().warn(fmt::format(
        "The job has already returned to version {}, so this rollback would reinstall version {}, "
        "the release that it left. {}",
        plan.returned_to.value_or(0),
        plan.target.value_or(0),
        further
    ));
    if (!context.on("yes") && !(context.env().in_is_terminal && context.env().out_is_terminal)) {
        return failure("Nothing was changed. To reinstall that release, pass -yes.");
    }
    return context.on("yes") ||
           !context.declined(
               fmt::format("Reinstall version {}?", plan.target.value_or(0)), "Nothing was changed."
           );
}

/// The last release may have changed only values that stay, so that the fault is in an earlier one.
Result<void> check_rollback_has_effect(
    const Context& context, Api& api, Doc versions, std::int64_t number, RevertedValues values
) {
    const Value& target = *std::ranges::find(versions.list(), number, [](Doc one) {
        return one["Version"].integer();
    });
    if (!release::have_same_definition(versions.list().front(), target)) {
        return {};
    }
    NL_TRY(const bool has_effect, may_change_values(api, target, values));
    if (has_effect) {
        return {};
    }
    return failure(
        "Nothing was changed, because version {} differs from the current one only in values that "
        "would stay. Pass an earlier version from `{} job history`, or -restore-secrets to return "
        "to all of its values.",
        number,
        context.program()
    );
}

Result<int> run_job_rollback(Context& context, Api& api) {
    if (context.on("keep-values") && context.on("restore-secrets")) {
        return failure("-keep-values and -restore-secrets contradict each other. Pass only one.");
    }
    const RevertedValues values = context.on("keep-values") ? RevertedValues::Kept
                                  : context.on("restore-secrets")
                                      ? RevertedValues::Restored
                                      : RevertedValues::RestoredExceptSecrets;
    NL_TRY(
        const std::string name,
        TargetResolver(context, api).job_in_environment(context.argument(0), {.changes_job = true})
    );
    NL_TRY(const FoundJob job, find_job(context, api, name));
    std::string target = context.argument(1);
    if (target.empty()) {
        NL_TRY_OR(
            const Value history,
            api.get({"job", job.id, "versions"}),
            "Error retrieving job versions"
        );
        const Doc versions = Doc(history)["Versions"];
        const release::RollbackPlan plan =
            release::plan_rollback(release::describe_versions(versions.list()));
        if (!plan.target) {
            return failure(
                "Job \"{}\" has no earlier version that was healthy and differs from the current "
                "one; pass a version from `{} job history`",
                job.id,
                context.program()
            );
        }
        NL_TRY_VOID(check_rollback_has_effect(context, api, versions, *plan.target, values));
        if (plan.returned_to) {
            NL_TRY(const bool is_confirmed, confirm_second_rollback(context, job, plan));
            if (!is_confirmed) {
                return 1;
            }
        }
        target = std::to_string(*plan.target);
        context.line(
            "Rolling back \"{}\" from version {} to version {}",
            job.id,
            versions.at(0)["Version"].integer(),
            target
        );
    }
    return revert_to_version(context, api, job.id, target, values);
}

}  // namespace

void add_job_rollback_commands(Registry& registry) {
    registry.add("job rollback", "Return a job to its previous healthy version", run_job_rollback)
        .usage("[options] <job> [<version|tag>]")
        .arguments(1, 2, "one or two arguments: <job> [<version|tag>]")
        .help(
            "Reverts a job to the given version, or else to the most recent one that was healthy "
            "and differs from the current one in more than its counts. That version's counts are "
            "restored too, and so are the values that `deploy` imported for it. Values that look "
            "secret stay, and so do those from `var set`."
        )
        .example("job rollback web")
        .bool_flag("keep-values", "Keep all current values.")
        .bool_flag(
            "restore-secrets", "Also restore the values that look secret, such as passwords."
        )
        .bool_flag("yes", "Undo an earlier rollback without asking. A script must pass this.")
        .flag(environment_flag())
        .flag(policy_override_flag())
        .flag(detach_flag())
        .flag(verbose_flag());
}

}  // namespace nl::cli
