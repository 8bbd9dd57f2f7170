// The flags of `deploy`, and the combinations of them that are rejected.

#include "base/strings.h"
#include "cli/deploy/data_facts.h"
#include "cli/deploy/deploy.h"
#include "cli/deploy/file_flags.h"
#include "cli/deploy/hook.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_selection.h"
#include "detect/application.h"
#include "detect/label.h"
#include "expr/capture_adapter.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

bool is_service_of_working_directory(const Context& context, const std::string& name) {
    const detect::SourceTree tree = source_tree_of(".");
    const std::string file = detect::compose_file_in(tree);
    if (file.empty()) {
        return false;
    }
    // A project may not convert before it has its env file, or -port.
    const auto project = import_for_deploy(context, ".", {});
    return project ? project->service_names.contains(name)
                   : std::ranges::count(
                         expr::all_captures(tree.text(file), R"(^[ \t]{1,4}([\w.-]+):)"), name
                     ) > 0;
}

/// With Compose, `up web` updates a service. Here it would publish that service's `directory` as a
/// new application. `directory` is empty if there is none.
Result<void> check_is_not_a_service(
    Context& context, const std::string& argument, const std::string& directory
) {
    const std::string name(strings::trim_right(strings::clean_path(argument), "/"));
    const bool is_asked_for =
        context.flags().given("name") || context.flags().given("file") || context.on("output");
    if (name == "." || is_asked_for || !is_service_of_working_directory(context, name)) {
        return {};
    }
    NL_TRY(const auto environment, given_environment(context));
    const std::string whole = deploy_command_for(context, environment.value_or(""));
    if (directory.empty()) {
        return failure(
            "{} is a service. This deploys the project, and updates the services that have "
            "changed: {}",
            name,
            whole
        );
    }
    NL_TRY(const auto api, context.api());
    NL_TRY(const Value job, api->find({"job", detect::as_label(name)}));
    if (!job.is_null() || !job_files_in(directory).value_or(std::vector<std::string>()).empty()) {
        return {};
    }
    return failure(
        "{0} is a service of this directory's project, and also a directory, so nothing was "
        "deployed.\n"
        "For the project, with its changed services: {1}\nFor a separate application: {2}",
        name,
        whole,
        command_naming_job(context, "", "-name " + detect::as_label(name))
    );
}

Result<int> run_deploy(Context& context) {
    if (context.flags().given("hook")) {
        for (const std::string& flag : given_file_flags(context)) {
            if (flag != "name") {
                return failure(
                    "-{} cannot be used with -hook; generate the job file with nomad-lite deploy "
                    "and commit it",
                    flag
                );
            }
        }
        for (const char* flag :
             {"dockerfile",
              "build-arg",
              "build-secret",
              "replace",
              "f",
              "profile",
              "env-file",
              "environment",
              "from",
              "keep-edits",
              "discard",
              "dry-run",
              "local-image"}) {
            if (context.flags().given(flag)) {
                return failure(
                    "-{} cannot be used with -hook; add it to the deploy function in the hook", flag
                );
            }
        }
        NL_TRY_VOID(write_hook(context, context.text("hook")));
        return 0;
    }
    if (context.flags().given("ttl") && !context.flags().given("preview")) {
        return context.usage_error("-ttl requires -preview; for other jobs, set ttl in the job file"
        );
    }
    if (context.on("no-build") && context.flags().given("image")) {
        return context.usage_error("-no-build and -image cannot be used together");
    }
    if (context.flags().given("local-image") &&
        (context.on("no-build") || context.flags().given("image"))) {
        return context.usage_error("-local-image cannot be used with -no-build or -image");
    }
    if (context.flags().given("from") && (context.on("no-build") || is_image_given(context))) {
        return context.usage_error("-from cannot be used with -no-build, -image or -local-image");
    }
    const bool stops_preview =
        context.flags().given("ttl") && context.flags().duration("ttl") <= Duration{};
    if (context.on("dry-run") && (context.on("output") || stops_preview)) {
        return context.usage_error("-dry-run cannot be used with -output or -ttl 0");
    }
    for (const std::string& path : context.flags().list("discard")) {
        if (!path.starts_with('/')) {
            return failure("-discard must be an absolute path in the container, not \"{}\"", path);
        }
    }
    const std::string named = context.arguments().empty() ? "." : context.argument(0);
    std::error_code error;
    const std::filesystem::path directory = std::filesystem::canonical(named, error);
    NL_TRY_VOID(check_is_not_a_service(context, named, error ? "" : directory.string()));
    if (error || !std::filesystem::is_directory(directory, error)) {
        return failure("{} is not a directory; use -file to specify a job file", named);
    }
    NL_TRY(const auto api, context.api());
    return deploy_directory(context, *api, directory.string());
}

}  // namespace

void add_deploy_commands(Registry& registry) {
    registry.add("deploy", "Deploy the application in a directory and print its URL", run_deploy)
        .usage("[options] [<directory>]")
        .arguments(0, 1, "at most one argument: <directory>")
        .help(
            "Deploys a directory that contains a Dockerfile, a compose file or a static site. For "
            "source code,\n"
            "it first writes a starter Dockerfile.\n"
            "The first run writes a job file. Later runs keep it up to date and add their flags to "
            "it.\n"
            "If you have edited it, they merge their changes with yours. Each run builds or packs "
            "an image, uploads "
            "the missing layers and "
            "waits\n"
            "until the new version is healthy. Progress goes to standard error, and the URL "
            "to\nstandard output.\n\n"
            "You need a cluster; `install` creates one on this machine. A host name works once it "
            "resolves\n"
            "to a node that publishes services: `cluster settings set publish.http=:80`. Until "
            "then, the\n"
            "instance's "
            "address is printed.\n\n"
            "The exit code is 0 on success, 1 on failure, and 2 if some instances could not be "
            "placed."
        )
        .example("deploy -host www.example.org")
        .example("deploy -f compose.yaml -f compose.production.yaml")
        .example("deploy -schedule \"30 3 * * *\" -command \"python3 report.py\"")
        .example("deploy -with postgres -release \"npm run migrate\"")
        .example("deploy -environment staging")
        .example("deploy -from staging")
        .example("deploy -preview")
        .example("deploy -hook shop.git")
        .list_flag("host", "A host name. Defaults to NAME under the cluster's domain.")
        .text_flag("name", "The job name for a new job file. Defaults to the directory's name.")
        .integer_flag(
            "port", "The application's port, instead of EXPOSE or $PORT; 0 means no port."
        )
        .text_flag("health", "The health check path.", "/")
        .text_flag("schedule", "The cron schedule, in UTC.")
        .text_flag("command", "The command that starts the application.")
        .text_flag("release", "The command to run once before each new version.")
        .list_flag("with", "A database to add: postgres or redis.")
        .list_flag("volume", "A directory whose data outlives each version.")
        .list_flag("discard", "A directory whose data may be lost with each version.")
        .bool_flag(
            "start-first", "Let two versions share the web service's volumes, so that it stays up."
        )
        .text_flag("static", "The subdirectory to serve without building it.")
        .text_flag("dockerfile", "The Dockerfile's path, relative to the directory.")
        .list_flag(
            "build-arg",
            "A build argument, as NAME=VALUE or as the NAME of an environment variable."
        )
        .list_flag(
            "build-secret", "A secret for RUN --mount, as id=NAME,src=FILE or id=NAME,env=VARIABLE."
        )
        .bool_flag(
            "replace",
            "Replace a job that another project deployed, or that was edited in the web interface."
        )
        .text_flag("file", "The job file. Defaults to the directory's only *.nomad.hcl.")
        .bool_flag("keep-edits", "Resolve conflicts in an edited job file in favor of your edits.")
        .flag(environment_flag())
        .text_flag("from", "Deploy the images that this environment runs, without a build.")
        .bool_flag("compose", "Use the compose file even if there is also a Dockerfile.")
        .list_flag("f", "A compose file. Later files override earlier ones.")
        .list_flag("profile", "A profile of the compose project.")
        .list_flag("env-file", "A file of variables to use instead of .env.")
        .bool_flag("spread", "Let each compose service run on any node.")
        .flag(
            {.name = "preview",
             .kind = FlagKind::Text,
             .help =
                 "Deploy a separate, temporary job, named after the git branch or -preview=NAME.",
             .value_optional = true}
        )
        .duration_flag("ttl", "How long a preview runs; 0 stops it now.", "72h")
        .bool_flag("no-build", "Reuse the image that is currently running.")
        .bool_flag(
            kUpgradePostgresFlag,
            "Skip the checks of PostgreSQL's data, as for an image that upgrades it by itself."
        )
        .text_flag("image", "Use this image, from any registry.")
        .text_flag(
            "local-image", "Upload this image from the local engine instead of building one."
        )
        .bool_flag("dry-run", "Print the plan, and change nothing.")
        .bool_flag("output", "Print the job file without deploying.")
        .bool_flag("detach", "Do not wait for the job to become healthy.")
        .text_flag("hook", "Install a hook in this bare git repository that deploys every push.");
}

}  // namespace nl::cli
