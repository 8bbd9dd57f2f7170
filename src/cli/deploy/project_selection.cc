#include "cli/deploy/project_selection.h"

#include "base/shell_quote.h"
#include "cli/deploy/compose_choice.h"
#include "cli/deploy/compose_project.h"
#include "cli/deploy/databases.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_record.h"
#include "cli/deploy/provenance.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/services.h"
#include "compose/reading/env_file.h"
#include "detect/generated_file.h"
#include "expr/capture_adapter.h"
#include "io/files.h"
#include "release/environments.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr const char* kComposeProjectVariable = "COMPOSE_PROJECT_NAME";

bool has_given_flag(const Context& context, const char* flag) {
    return find_flag(context.command().flags, flag) != nullptr && context.flags().given(flag);
}

std::string job_label_in(const std::string& path) {
    return expr::first_capture(io::read_user_text(path).value_or(""), R"re(^\s*job\s+"([^"]+)")re");
}

/// A file that the user wrote belongs to an environment if it is named after it, and lies next to
/// production's.
std::string environment_of_file(const std::filesystem::path& path) {
    const auto record = detect::read_generation_record(io::read_user_text(path).value_or(""));
    if (record && !record->options.environment.empty()) {
        return record->options.environment;
    }
    const std::string name = path.filename();
    const auto [project, environment] =
        release::split_environment_job(name.substr(0, name.rfind(kJobFileSuffix)));
    const bool has_production =
        io::exists((path.parent_path() / (project + std::string(kJobFileSuffix))).string());
    return has_production ? environment : "";
}

/// Returns the names of the job files by their environments.
Result<Map<std::vector<std::string>>> job_files_by_environment(const std::string& directory) {
    NL_TRY(const std::vector<std::string> names, io::list_directory(directory));
    Map<std::vector<std::string>> out;
    for (const std::string& name : names) {
        const std::string path = directory + "/" + name;
        if (name.ends_with(kJobFileSuffix) &&
            !is_database_job_file(io::read_user_text(path).value_or(""))) {
            out[environment_of_file(path)].push_back(name);
        }
    }
    return out;
}

/// Returns the path of the only one of `names`, or of the one for `job`; empty if there is none.
Result<std::string> choose_among_files(
    const Context& context,
    const std::string& directory,
    std::vector<std::string> names,
    const std::string& job
) {
    const auto is_for_job = [&](const std::string& name) {
        return !job.empty() && job_label_in(directory + "/" + name) == job;
    };
    if (std::ranges::count_if(names, is_for_job) == 1) {
        std::erase_if(names, std::not_fn(is_for_job));
    }
    if (names.size() > 1) {
        return context.command().path == "deploy"
                   ? failure(
                         "the directory has several job files ({}): choose one with -file",
                         fmt::join(names, ", ")
                     )
                   : failure(
                         "This directory has several job files ({}). Name the job, or choose a "
                         "file with -file.",
                         fmt::join(names, ", ")
                     );
    }
    if (names.empty()) {
        return "";
    }
    return directory == "." ? names.front() : directory + "/" + names.front();
}

/// Returns COMPOSE_PROJECT_NAME as the last of these env files sets it; empty if none does.
std::string project_name_in(const Context& context, const std::vector<std::string>& texts) {
    const auto lookup = [&](std::string_view name) {
        return context.env().variable(std::string(name));
    };
    std::string name;
    for (const std::string& text : texts) {
        const auto entries = compose::read_env_file(text, "", lookup, [](int, std::string_view) {});
        for (const auto& entry : entries.value_or(std::vector<compose::EnvEntry>())) {
            name = entry.name == kComposeProjectVariable ? entry.value.value_or("") : name;
        }
    }
    return name;
}

Result<void> add_compose_name_facts(
    const Context& context, Api& api, const TargetQuery& query, release::TargetFacts& facts
) {
    const auto record = detect::read_generation_record(query.file_text);
    std::vector<std::string> paths = has_given_flag(context, "env-file")
                                         ? context.flags().list("env-file")
                                     : record ? record->options.env_files
                                              : std::vector<std::string>();
    std::erase(paths, "");
    std::vector<std::string> texts;
    for (const std::string& path : paths.empty() ? std::vector<std::string>{".env"} : paths) {
        const bool is_as_typed = has_given_flag(context, "env-file") && io::exists(path);
        texts.push_back(io::read_user_text(
                            is_as_typed ? path
                                        : (std::filesystem::path(query.directory) / path).string()
        )
                            .value_or(""));
    }
    facts.shell_project = context.env().variable(kComposeProjectVariable).value_or("");
    facts.env_file_project = project_name_in(context, texts);
    if (facts.env_file_project.empty() || facts.env_file_project == facts.job ||
        query.registered.is_null()) {
        return {};
    }
    NL_TRY(const ProjectInputs stored, read_stored_inputs(api, facts.job));
    NL_TRY(const std::string source, registered_source(api, query.registered));
    const auto deployed = detect::read_generation_record(source);
    const bool had_no_env_file = deployed && deployed->options.compose &&
                                 deployed->options.read_env_files.empty() &&
                                 deployed->options.directory_checksum.empty();
    if (stored.is_stored || had_no_env_file) {
        const bool was_same = std::ranges::any_of(stored.files, [&](const auto& file) {
            return project_name_in(context, {file.second}) == facts.env_file_project;
        });
        facts.deployed_env_file_project = was_same ? facts.env_file_project : "";
    }
    return {};
}

/// Compose starts a second stack from an override file that has its own `name`.
Result<std::string> name_in_added_files(
    const Context& context, Api& api, const TargetQuery& query
) {
    NL_TRY(const std::string source, registered_source(api, query.registered));
    const auto deployed = detect::read_generation_record(source);
    const detect::SourceTree tree = source_tree_of(query.directory);
    std::string name;
    if (!deployed) {
        return name;
    }
    for (const std::string& file : context.flags().list("f")) {
        std::error_code error;
        const std::string path =
            io::exists(file) ? std::filesystem::proximate(file, query.directory, error).string()
                             : file;
        const std::vector<std::string>& known = deployed->options.compose_files;
        if (!std::ranges::contains(known, path) && path != detect::compose_file_in(tree)) {
            name = detect::first_nonempty({tree.find(path, R"(^name:\s*["']?([\w-]+))"), name});
        }
    }
    return name;
}

Result<std::string> preview_of_branch(
    Api& api, const std::string& directory, const std::string& job
) {
    const std::string branch = git_output(directory, {"symbolic-ref", "--short", "HEAD"});
    if (branch.empty()) {
        return "";
    }
    const std::string id = preview_id(job, branch);
    NL_TRY(const Value found, api.find_if_allowed({"job", id}));
    const bool is_preview = Doc(found)["Meta"][kPreviewOf].text() == job;
    return is_preview && !Doc(found)["Stop"].flag() ? id : "";
}

Result<std::vector<std::string>> other_namespaces_of(
    const Context& context, Api& api, const std::string& job, const std::string& file_text
) {
    NL_TRY(const Value jobs, api.find_if_allowed({"jobs"}, {{"namespace", "*"}, {"prefix", job}}));
    std::vector<std::string> out;
    for (const Doc entry : Doc(jobs).list()) {
        if (entry["ID"].text() != job || entry["Stop"].flag()) {
            continue;
        }
        NL_TRY(const auto other, context.open_api());
        other->use_namespace(entry["Namespace"].text());
        NL_TRY(const Value found, other->find_if_allowed({"job", job}));
        if (check_same_project(*other, found, found, file_text, false)) {
            out.push_back(entry["Namespace"].text());
        }
    }
    return out;
}

}  // namespace

FlagSpec environment_flag() {
    return text_flag(
        "environment",
        "A lasting copy of the project, such as staging. Defaults to NOMAD_LITE_ENVIRONMENT, or "
        "else to production, which is the plain project."
    );
}

Result<std::optional<std::string>> given_environment(const Context& context) {
    const bool is_flag = has_given_flag(context, "environment");
    const std::string name = is_flag ? context.text("environment")
                                     : context.env().variable(kEnvironmentVariable).value_or("");
    if (!is_flag && name.empty()) {
        return std::nullopt;
    }
    NL_TRY_OR(
        std::string environment,
        release::read_environment_name(name),
        "{}",
        is_flag ? "-environment" : kEnvironmentVariable
    );
    return std::optional(std::move(environment));
}

Result<std::vector<std::string>> job_files_in(const std::string& directory) {
    NL_TRY(auto files, job_files_by_environment(directory));
    return std::move(files[""]);
}

Result<ProjectSelection> select_project(const Context& context, const std::string& directory) {
    NL_TRY(const std::optional<std::string> given, given_environment(context));
    ProjectSelection out{
        .environment = given.value_or(""),
        .project = has_given_flag(context, "name") ? context.text("name") : ""
    };
    if (const auto named = release::split_environment_job(out.project);
        given && named.environment == *given) {
        out.project = named.project;
    }
    // A directory that cannot be listed has no job file.
    auto files = job_files_by_environment(directory).value_or(Map<std::vector<std::string>>());
    if (has_given_flag(context, "file")) {
        const std::string file = context.text("file");
        out.path = io::exists(file) || directory == "."
                       ? file
                       : (std::filesystem::path(directory) / file).string();
        const std::string own =
            io::exists(out.path) ? environment_of_file(out.path) : out.environment;
        if (given && !own.empty() && own != *given) {
            return failure(
                "{} is the job file of the environment {}, and not of {}: leave out -file or "
                "-environment",
                file,
                own,
                given->empty() ? std::string(release::kProduction) : *given
            );
        }
        if (own.empty() && !out.environment.empty()) {
            out.production_path = std::exchange(out.path, "");
        } else {
            out.environment = own;
        }
    } else if (out.environment.empty()) {
        NL_TRY(out.path, choose_among_files(context, directory, files[""], out.project));
    } else {
        NL_TRY(out.production_path, choose_among_files(context, directory, files[""], out.project));
    }
    if (out.environment.empty()) {
        return out;
    }
    if (out.project.empty()) {
        out.project = io::exists(out.path)
                          ? release::split_environment_job(job_label_in(out.path)).project
                          : job_label_in(out.production_path);
    }
    for (const std::string& name :
         out.production_path.empty() ? files[""] : std::vector<std::string>()) {
        if (job_label_in(directory + "/" + name) == out.project) {
            out.production_path = directory + "/" + name;
        }
    }
    if (!out.path.empty()) {
        return out;
    }
    const std::string job =
        out.project.empty() ? "" : release::environment_job(out.project, out.environment);
    std::vector<std::string> own = files[out.environment];
    std::erase_if(own, [&](const std::string& name) {
        return !job.empty() && name != job + std::string(kJobFileSuffix) &&
               job_label_in(directory + "/" + name) != job;
    });
    NL_TRY(out.path, choose_among_files(context, directory, own, job));
    if (out.project.empty()) {
        out.project = release::split_environment_job(job_label_in(out.path)).project;
    }
    return out;
}

release::TargetFacts command_facts(const Context& context, const Api& api, Doc draft) {
    const std::string& connected = api.settings().namespace_;
    const bool is_given = context.flags().given("namespace") && context.text("namespace") != "*";
    return {
        .has_terminal = context.env().in_is_terminal,
        .is_named = has_given_flag(context, "name"),
        .is_file_given = has_given_flag(context, "file"),
        .is_environment_given = given_environment(context).value_or(std::nullopt).has_value(),
        .given_namespace = is_given ? context.text("namespace") : "",
        .default_namespace = connected == "*" ? "default" : connected,
        .is_kind_given = has_given_flag(context, "compose") || has_given_flag(context, "replace"),
        .job = draft["ID"].text(),
        .file_namespace = draft["Namespace"].text()
    };
}

Result<release::Target> decide_target(
    const Context& context, Api& api, release::TargetFacts facts, const TargetQuery& query
) {
    const bool deploys = facts.effect == release::Effect::Deploys;
    const bool is_chosen = facts.is_named || facts.is_environment_given;
    if (!is_chosen) {
        NL_TRY_VOID(add_compose_name_facts(context, api, query, facts));
    }
    if (deploys && !is_chosen && has_given_flag(context, "f")) {
        NL_TRY(facts.added_file_project, name_in_added_files(context, api, query));
    }
    if (deploys && facts.is_new_file) {
        NL_TRY(const std::string source, registered_source(api, query.registered));
        const auto record = detect::read_generation_record(source);
        facts.is_deployed_as_compose = record && record->options.compose;
    }
    if (!deploys && !is_chosen) {
        NL_TRY(facts.branch_preview, preview_of_branch(api, query.directory, facts.job));
    }
    const bool deletes = facts.effect == release::Effect::DeletesData && !is_chosen;
    if (deletes || (!deploys && !(facts.shell_project + facts.env_file_project).empty())) {
        NL_TRY(facts.copies, copies_of_project(api, facts.job));
    }
    if (deletes) {
        NL_TRY(const release::Project project, read_adopted_project(api, facts.job));
        const auto files = for_display(job_files_by_environment(query.directory));
        facts.had_copies = project.has_had_copies() || files.size() > files.count("");
    }
    const bool has_no_namespace = facts.given_namespace.empty() && facts.file_namespace.empty() &&
                                  facts.default_namespace.empty();
    if (!deploys && query.registered.is_null() && has_no_namespace) {
        NL_TRY(
            facts.other_namespaces, other_namespaces_of(context, api, facts.job, query.file_text)
        );
    }
    return release::choose_target(facts);
}

std::unexpected<Error> doubt_error(const Context& context, const release::Target& target, Doc job) {
    std::string text = target.doubt;
    for (const release::Meaning& meaning : target.meanings) {
        std::string command = command_naming_job(context, meaning.job, meaning.flags);
        // The job's name alone would select its service of that name.
        if (context.command().path == "restart" && context.arguments().empty() &&
            meaning.job == target.job &&
            std::ranges::count(list_services(job), target.job, &JobService::name) > 0) {
            command.insert(context.program().size(), " job");
        }
        text += fmt::format("\nFor {}: {}", meaning.label, command);
    }
    return failure("{}", text);
}

std::string address_without_password(std::string address) {
    if (const std::size_t at = address.find('@');
        at != std::string::npos && address.contains("://")) {
        const std::size_t host = address.find("://") + 3;
        address.erase(host, at < host ? 0 : at + 1 - host);
    }
    return address;
}

/// The other flags stay, because without them it could change another cluster, another namespace
/// or more tasks.
std::string command_naming_job(
    const Context& context, const std::string& job, const std::string& flags
) {
    const Command& command = context.command();
    std::string out = fmt::format("{} {}", context.program(), command.path);
    for (const FlagSpec& flag : command.flags + general_flags(command.family)) {
        if (!context.flags().given(flag.name) || flag.name.ends_with("token")) {
            continue;
        }
        for (const std::string& value : given_values(context, flag)) {
            const bool is_switched_on = flag.kind == FlagKind::Bool && context.on(flag.name);
            const bool is_secret = flag.name == "build-arg" && !detect::is_public_assignment(value);
            const std::string shown =
                is_secret ? value.substr(0, value.find('=')) : address_without_password(value);
            out += " -" + flag.name;
            out += is_switched_on ? "" : "=" + shell_word(shown);
        }
    }
    out += flags.empty() ? "" : " " + flags;
    out += job.empty() ? "" : " " + shell_word(job);
    for (const std::string& argument : context.arguments()) {
        out += " " + shell_word(argument);
    }
    return out;
}

std::string deploy_command_for(const Context& context, const std::string& environment) {
    std::string out = context.program() + " deploy";
    if (context.flags().given("namespace")) {
        out += " -namespace " + shell_word(context.text("namespace"));
    }
    if (has_given_flag(context, "file")) {
        out += " -file " + shell_word(context.text("file"));
    }
    return environment.empty() ? out : out + " -environment " + environment;
}

}  // namespace nl::cli
