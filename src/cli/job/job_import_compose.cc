// `job import compose`: compose files to a job file (src/compose), printed, written or run at once.

#include "cli/job/job_import_compose.h"

#include "cli/command.h"
#include "cli/context.h"
#include "cli/environment.h"
#include "compose/import.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

namespace nl::cli {
namespace {

namespace fs = std::filesystem;

compose::PathKind kind_of(const Environment& environment, const std::string& path) {
    const std::string there = path.empty() ? "." : path;
    std::error_code error;
    const fs::file_status status = fs::status(there, error);
    if (fs::is_directory(status)) {
        return compose::PathKind::Folder;
    }
    if (fs::is_regular_file(status)) {
        const bool runs = (status.permissions() & fs::perms::owner_exec) != fs::perms::none;
        return runs ? compose::PathKind::Program : compose::PathKind::File;
    }
    if (fs::exists(status)) {
        return compose::PathKind::Other;
    }
    return environment.file_exists(there) ? compose::PathKind::File : compose::PathKind::Nothing;
}

std::optional<std::vector<std::string>> files_below(const std::string& folder, std::size_t most) {
    std::vector<std::string> out;
    std::error_code error;
    fs::recursive_directory_iterator at(folder, error);
    for (; !error && at != fs::recursive_directory_iterator(); at.increment(error)) {
        std::error_code ignored;
        if (at->is_directory(ignored)) {
            continue;
        }
        if (!at->is_regular_file(ignored) || out.size() == most) {
            return std::nullopt;
        }
        out.push_back(at->path().lexically_relative(folder).generic_string());
    }
    std::ranges::sort(out);
    return error ? std::nullopt : std::optional(std::move(out));
}

/// Text of the job file that `job run` reads under its name, though it was never written.
Result<int> run_job(const Context& context, const compose::Import& made) {
    const std::string name = made.name + ".nomad.hcl";
    Environment environment = context.env();
    environment.read_file = [&context, &made, name](const std::string& path) {
        return path == name ? Result<std::string>(made.job) : context.env().read_file(path);
    };
    std::vector<std::string> words = context.general_words();
    if (context.on("detach")) {
        words.emplace_back("-detach");
    }
    words.push_back(name);
    NL_TRY(Context inner, context.routed("job run", words, &environment));
    return inner.run();
}

Result<int> run_import(Context& context) {
    std::vector<std::string> files = context.flags().list("f");
    files.insert(files.end(), context.arguments().begin(), context.arguments().end());
    const compose::Request request{
        .files = std::move(files),
        .name = context.text("name"),
        .profiles = context.flags().list("profile"),
        .env_files = context.flags().list("env-file"),
        .once = context.flags().list("once")
    };
    NL_TRY(const auto made, compose::import_project(request, compose_world(context.env())));
    for (const std::string& note : made.notes) {
        context.ui().warn(note);
    }
    std::string text = made.job;
    if (context.on("json")) {
        NL_TRY(const auto job, context.env().parse_job({.source = text, .filename = made.name}));
        text = write_json(Value(Value::Map{{"Job", job.job}}), JsonStyle::Indented) + "\n";
    }
    if (const std::string path = context.text("output"); !path.empty()) {
        NL_TRY_VOID_OR(context.env().write_file(path, text), "Failed to write '{}'", path);
    } else if (!context.on("run")) {
        context.env().out(text);
    }
    if (!context.on("run")) {
        return 0;
    }
    NL_TRY_VOID(keep_compose_secrets(context, made));
    return run_job(context, made);
}

}  // namespace

compose::World compose_world(const Environment& environment) {
    std::error_code error;
    return {
        .read = environment.read_file,
        .look = [&environment](const std::string& path) { return kind_of(environment, path); },
        .files_below = files_below,
        .variable = [&environment](std::string_view name
                    ) { return environment.variable(std::string(name)); },
        .working_directory = fs::current_path(error).string(),
        .home_directory = environment.variable("HOME").value_or("/root")
    };
}

Result<void> keep_compose_secrets(Context& context, const compose::Import& made) {
    Value::Map items;
    for (const compose::Secret& secret : made.secrets) {
        if (secret.value) {
            items[secret.item] = *secret.value;
        } else if (!secret.file.empty()) {
            NL_TRY_OR(
                items[secret.item],
                context.env().read_file(secret.file),
                "Error reading the secret {}",
                secret.file
            );
        }
    }
    if (items.empty()) {
        return {};
    }
    NL_TRY(const auto api, context.api());
    const std::string path = "nomad/jobs/" + made.name;
    const auto before = api->get("/v1/var/" + path);
    if (before) {
        for (const auto& [name, value] : Doc(*before)["Items"].map()) {
            items.emplace(name, value);
        }
    } else if (before.error().code != ErrorCode::NotFound) {
        return failure_of(before.error(), "Error reading the variable " + path);
    }
    NL_TRY_VOID_OR(
        api->put("/v1/var/" + path, {}, Value::Map{{"Path", path}, {"Items", std::move(items)}}),
        "Error writing the variable {}",
        path
    );
    return {};
}

void add_job_import_compose_commands(Registry& registry) {
    registry.add("job import compose", "Turn a compose file into a job file", run_import)
        .usage("[options] [<file> ...]")
        .arguments(0, kManyArguments, "any arguments: <file> ...")
        .help(
            "Prints a job that runs the containers of a docker compose file here: they find each "
            "other\n"
            "by the names of their services. What could not be carried over is said on standard "
            "error,\n"
            "with its place and what to write instead. Without a file, those of COMPOSE_FILE are "
            "taken,\n"
            "else compose's usual names in this folder or above it; later files change earlier "
            "ones."
        )
        .example("job import compose docker-compose.yml > shop.nomad.hcl")
        .example("job import compose -profile debug -output shop.nomad.hcl")
        .example("job import compose -run compose.yaml")
        .list_flag("f", "A compose file, as an argument is.")
        .text_flag("output", "Write the job into this file instead of printing it.")
        .bool_flag("json", "As the API takes it, in JSON.")
        .bool_flag(
            "run", "Submit the job at once, as job run does, and put its secrets into its variable."
        )
        .bool_flag("detach", "With -run, return at once and print the evaluation's id.")
        .text_flag(
            "name",
            "The job's name, instead of the project's: COMPOSE_PROJECT_NAME, the file's name or "
            "the folder."
        )
        .list_flag(
            "profile",
            "Take in services of this profile, instead of those of COMPOSE_PROFILES; may be given "
            "several times."
        )
        .list_flag(
            "env-file",
            "Variables for the file, instead of those of COMPOSE_ENV_FILES or .env beside it."
        )
        .list_flag(
            "once",
            "A service that runs to its end, such as a migration, where the file does not show it."
        );
}

}  // namespace nl::cli
