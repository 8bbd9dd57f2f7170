// `rotate-password` gives a database of `deploy -with` a new password.
#include "base/strings.h"
#include "cli/deploy/data_facts.h"
#include "cli/deploy/database_password.h"
#include "cli/deploy/secrets.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/target.h"
#include "detect/database_url.h"
#include "release/job_parts.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// Runs `var set`, which waits until the job's tasks have the values.
Result<void> set_job_items(
    const Context& context, Api& api, const std::string& job, const StringMap& items
) {
    std::vector<std::string> arguments{"nomad/jobs/" + job};
    for (const auto& [name, value] : items) {
        arguments.push_back(name + "=" + value);
    }
    NL_TRY(const int code, run_forwarded(context, "var set", scope_flags(api), arguments));
    return code == 0 ? Result<void>() : failure("job {} has not confirmed its new password", job);
}

/// The database's variable changes first, and the application's last. If the two differ, an earlier
/// command was interrupted, and this one finishes its work.
Result<void> rotate_password(
    const Context& context, Api& api, const std::string& job, const std::string& kind
) {
    const std::string database = job + "-" + kind;
    const std::string item = detect::database_url(kind).password_item;
    NL_TRY(StringMap own, read_job_secrets(api, database));
    NL_TRY(StringMap application, read_job_secrets(api, job));
    const std::string old = application[item];
    const bool is_begun = own["password"] != old && !own["password"].empty();
    const std::string password = is_begun ? own["password"] : generate_secret();
    // Redis restarts by itself once its variable changes.
    NL_TRY_VOID(update_variable(api, "nomad/jobs/" + database, [&](StringMap items) {
        items["password"] = password;
        return items;
    }));
    if (kind == "postgres") {
        NL_TRY_VOID(set_postgres_password(context, api, database, "db", password));
    }
    StringMap changes{{item, password}};
    for (const auto& [name, value] : application) {
        if (!old.empty() && value.contains(":" + old + "@")) {
            changes[name] = strings::replace_all(value, ":" + old + "@", ":" + password + "@");
        }
    }
    NL_TRY_VOID(set_job_items(context, api, job, changes));
    context.line("The database {} has a new password, and job {} uses it.", database, job);
    return {};
}

Result<int> run_rotate_password(Context& context, Api& api) {
    NL_TRY(
        const CommandTarget target,
        TargetResolver(context, api).resolve({.changes_job = true, .needs_whole_job = true})
    );
    NL_TRY(const auto job, typed_registered_job(target.job));
    std::vector<std::string> kinds = release::database_kinds(job.value_or(model::Job()));
    if (context.flags().given("database")) {
        std::erase_if(kinds, [&](const std::string& kind) {
            return kind != context.text("database");
        });
    }
    if (kinds.empty() || !target.services.empty()) {
        return failure(
            "Job \"{}\" has no such database from `deploy -with`. For another database, change the "
            "password in it, and then with `var set`.",
            target.id
        );
    }
    for (const std::string& kind : kinds) {
        NL_TRY(const Value database, api.find({"job", target.id + "-" + kind}));
        NL_TRY(const auto found, typed_registered_job(database));
        if (!found || found->stop || found->task_groups[0].count == 0) {
            return failure(
                "The database {}-{} does not run, so nothing was changed.", target.id, kind
            );
        }
    }
    NL_TRY_VOID(announce_change(context, api, target, "Changing the database password of"));
    for (const std::string& kind : kinds) {
        NL_TRY_VOID_OR(
            rotate_password(context, api, target.id, kind),
            "The change is not complete, so run this command again"
        );
    }
    return 0;
}

}  // namespace

void add_rotate_password_command(Registry& registry) {
    registry.add("rotate-password", "Give a project's databases new passwords", run_rotate_password)
        .usage("[options] [<job>]")
        .arguments(0, 1, "at most one argument: [<job>]")
        .has_plain_arguments()
        .help(
            "Changes the password of each database from `deploy -with`, and restarts the "
            "application with it. After an interruption, run it again."
        )
        .example("rotate-password")
        .text_flag("database", "Change only that of postgres or of redis.")
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
