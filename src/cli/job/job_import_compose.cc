// `job import compose`: compose files to a job file (src/compose), printed, written or run at once.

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

compose::World world_of(const Environment& environment) {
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

/// Text of the job file that `job run` reads under its name, though it was never written.
int run_job(const Context& context, const compose::Import& made) {
    const std::string name = made.name + ".nomad.hcl";
    Environment environment = context.env();
    environment.read_file = [&context, &made, name](const std::string& path) {
        return path == name ? Result<std::string>(made.job) : context.env().read_file(path);
    };
    const Command* run = context.registry().find("job run");
    ParsedLine line;
    std::vector<std::string> words;
    for (const FlagSpec& flag : general_flags(Family::Http)) {
        if (context.flags().given(flag.name)) {
            words.push_back(fmt::format(
                "-{}={}",
                flag.name,
                flag.kind == FlagKind::Bool ? (context.on(flag.name) ? "true" : "false")
                                            : context.text(flag.name)
            ));
        }
    }
    if (context.on("detach")) {
        words.emplace_back("-detach");
    }
    words.push_back(name);
    auto parsed = parse_flags(run->flags + general_flags(Family::Http), words, FlagOrder::First);
    if (!parsed) {
        return context.fail("{}", parsed.error().message);
    }
    Context inner(environment, context.registry(), *run, std::move(*parsed), context.program());
    return run->run(inner);
}

/// Passwords go into the job's variable, beside what is there.
bool keep_secrets(Context& context, const compose::Import& made) {
    Value::Map items;
    for (const compose::Secret& secret : made.secrets) {
        if (secret.value) {
            items[secret.item] = *secret.value;
        } else if (!secret.file.empty()) {
            auto text = context.env().read_file(secret.file);
            if (!text) {
                context.fail("Error reading the secret {}: {}", secret.file, text.error().message);
                return false;
            }
            items[secret.item] = std::move(*text);
        }
    }
    if (items.empty()) {
        return true;
    }
    Api* api = context.api();
    if (api == nullptr) {
        return false;
    }
    const std::string path = "nomad/jobs/" + made.name;
    const auto before = api->get("/v1/var/" + path);
    if (before) {
        for (const auto& [name, value] : Doc(*before)["Items"].map()) {
            items.emplace(name, value);
        }
    } else if (before.error().code != ErrorCode::NotFound) {
        context.fail("Error reading the variable {}: {}", path, before.error().message);
        return false;
    }
    const auto kept =
        api->put("/v1/var/" + path, {}, Value::Map{{"Path", path}, {"Items", std::move(items)}});
    if (!kept) {
        context.fail("Error writing the variable {}: {}", path, kept.error().message);
    }
    return kept.has_value();
}

int run_import(Context& context) {
    std::vector<std::string> files = context.flags().list("f");
    files.insert(files.end(), context.arguments().begin(), context.arguments().end());
    const compose::Request request{
        .files = std::move(files),
        .name = context.text("name"),
        .profiles = context.flags().list("profile"),
        .env_files = context.flags().list("env-file"),
        .once = context.flags().list("once")
    };
    const auto made = compose::import_project(request, world_of(context.env()));
    if (!made) {
        return context.fail("{}", made.error().message);
    }
    for (const std::string& note : made->notes) {
        context.ui().warn(note);
    }
    std::string text = made->job;
    if (context.on("json")) {
        const auto job = context.env().parse_job({.source = text, .filename = made->name});
        if (!job) {
            return context.fail("{}", job.error().message);
        }
        text = write_json(Value(Value::Map{{"Job", job->job}}), JsonStyle::Indented) + "\n";
    }
    if (const std::string path = context.text("output"); !path.empty()) {
        if (const auto written = context.env().write_file(path, text); !written) {
            return context.fail("Failed to write '{}': {}", path, written.error().message);
        }
    } else if (!context.on("run")) {
        context.env().out(text);
    }
    return !context.on("run") ? 0 : !keep_secrets(context, *made) ? 1 : run_job(context, *made);
}

}  // namespace

Command job_import_compose_command() {
    return {
        .path = "job import compose",
        .usage = "[options] [<file> ...]",
        .synopsis = "Turn a compose file into a job file",
        .help =
            "Prints a job that runs the containers of a docker compose file here: they find each "
            "other\nby the names of their services. What could not be carried over is said on "
            "standard error,\nwith its place and what to write instead. Without a file, those of "
            "COMPOSE_FILE are taken,\nelse compose's usual names in this folder or above it; later "
            "files change earlier ones.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite job import compose docker-compose.yml > shop.nomad.hcl\n"
            "  $ nomad-lite job import compose -profile debug -output shop.nomad.hcl\n"
            "  $ nomad-lite job import compose -run compose.yaml",
        .flags =
            {{.name = "f", .kind = FlagKind::List, .help = "A compose file, as an argument is."},
             {.name = "output",
              .kind = FlagKind::Text,
              .help = "Write the job into this file instead of printing it."},
             {.name = "json", .kind = FlagKind::Bool, .help = "As the API takes it, in JSON."},
             {.name = "run",
              .kind = FlagKind::Bool,
              .help = "Submit the job at once, as job run does, and put its secrets into its "
                      "variable."},
             {.name = "detach",
              .kind = FlagKind::Bool,
              .help = "With -run, return at once and print the evaluation's id."},
             {.name = "name",
              .kind = FlagKind::Text,
              .help = "The job's name, instead of the project's: COMPOSE_PROJECT_NAME, the "
                      "file's name or the folder."},
             {.name = "profile",
              .kind = FlagKind::List,
              .help = "Take in services of this profile, instead of those of COMPOSE_PROFILES; may "
                      "be given several times."},
             {.name = "env-file",
              .kind = FlagKind::List,
              .help =
                  "Variables for the file, instead of those of COMPOSE_ENV_FILES or .env beside "
                  "it."},
             {.name = "once",
              .kind = FlagKind::List,
              .help = "A service that runs to its end, such as a migration, where the file does "
                      "not show it."}},
        .arguments = {.least = 0, .most = kManyArguments, .words = "any arguments: <file> ..."},
        .run = run_import,
    };
}

}  // namespace nl::cli
