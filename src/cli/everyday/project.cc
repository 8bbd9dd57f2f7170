#include "cli/everyday/project.h"

#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_job_file.h"
#include "cli/deploy/provenance.h"
#include "cli/text_file.h"
#include "detect/application.h"
#include "expr/capture_adapter.h"
#include "release/environments.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// `submission` has the values of the file's variables, or is null.
Result<Value> parse_project_file(
    const Environment& environment, const JobFile& file, Doc submission
) {
    StringMap flags = image_placeholders(file);
    for (const auto& [name, value] : submission["VariableFlags"].map()) {
        flags.emplace(name, Doc(value).text());
    }
    NL_TRY_OR(
        ParsedJob parsed,
        environment.parse_job(
            {.source = file.text,
             .filename = file.name,
             .variable_files = {{"submitted.hcl", submission["Variables"].text()}},
             .variable_flags = {flags.begin(), flags.end()},
             .strict = false}
        ),
        "Name the job in the command, because {} cannot be parsed",
        file.name
    );
    return std::move(parsed.job);
}

/// A file whose variables have no defaults takes the values with which its job was submitted.
Result<Value> read_project_job(const Environment& environment, Api& api, const JobFile& file) {
    Result<Value> job = parse_project_file(environment, file, Value());
    const std::string label = expr::first_capture(file.text, R"re(^\s*job\s+"([^"]+)")re");
    if (job || label.empty()) {
        return job;
    }
    NL_TRY(const Value registered, api.find_if_allowed({"job", label}));
    NL_TRY(const Value submission, registered_submission(api, registered));
    return parse_project_file(environment, file, submission);
}

/// Returns the file that `deploy` would write, if the directory has a container's definition.
Result<std::optional<JobFile>> generate_project_file(const Context& context, Api& api) {
    std::error_code error;
    const std::string directory = std::filesystem::current_path(error).string();
    if (error) {
        return std::nullopt;
    }
    const detect::SourceTree tree = source_tree_of(directory);
    if (!tree.has("Dockerfile") && detect::compose_file_in(tree).empty()) {
        return std::nullopt;
    }
    // The notes of the conversion are for a deployment.
    Environment silent = context.env();
    silent.out = silent.err = [](std::string_view) {};
    std::vector<std::string> words = context.general_words();
    words.emplace_back("-output");
    NL_TRY(const Context deploy, context.routed("deploy", words, &silent));
    const auto generated = generate_project(deploy, api, directory, {});
    if (!generated && is_temporary(generated.error())) {
        return std::unexpected(generated.error());
    }
    return generated ? std::optional(generated->file) : std::nullopt;
}

}  // namespace

FlagSpec project_file_flag() {
    return text_flag(
        "file", "The project's job file. Defaults to the directory's only *.nomad.hcl."
    );
}

Result<std::optional<DirectoryProject>> find_project(const Context& context, ProjectSearch search) {
    NL_TRY(const ProjectSelection selection, select_project(context, "."));
    // An environment without a job file is named after production.
    const bool lacks_own_file = !selection.environment.empty() && selection.path.empty();
    const std::string& path = lacks_own_file ? selection.production_path : selection.path;
    if (path.empty() && search == ProjectSearch::JobFileOnly) {
        return std::nullopt;
    }
    // The file may name a namespace, which must not affect the command's own requests.
    NL_TRY(const auto api, context.open_api());
    JobFile file;
    if (path.empty()) {
        NL_TRY(const auto generated, generate_project_file(context, *api));
        if (!generated) {
            return std::nullopt;
        }
        file = *generated;
    } else {
        file.name = std::filesystem::path(path).filename();
        NL_TRY(file.text, read_text(context, path));
    }
    DirectoryProject out{
        .file_name = file.name, .file_text = file.text, .environment = selection.environment
    };
    NL_TRY(const Value parsed, read_project_job(context.env(), *api, file));
    const Doc draft(parsed);
    out.facts = command_facts(context, *api, draft);
    if (lacks_own_file) {
        out.facts.job = release::environment_job(out.facts.job, out.environment);
        out.facts.file_namespace.clear();
        out.file_name = "this project";
    } else {
        out.draft = parsed;
    }
    const release::Target target = release::choose_target(out.facts);
    out.id = target.job;
    out.namespace_ = target.namespace_;
    out.region = draft["Region"].text_or(api->settings().region);
    api->use_namespace(out.namespace_);
    api->use_region(out.region);
    NL_TRY_OR(out.registered, api->find({"job", out.id}), "Error reading job \"{}\"", out.id);
    if (path.empty() && out.registered.is_null()) {
        return std::nullopt;
    }
    const auto same =
        check_same_project(*api, out.registered, draft, file.text, path.empty() && !lacks_own_file);
    if (!same && is_temporary(same.error())) {
        return std::unexpected(same.error());
    }
    if (!same) {
        return failure(
            "Job \"{0}\" was deployed from another project than this directory. If you mean that "
            "job, give its name: {1} {2} {0}",
            out.id,
            context.program(),
            context.command().path
        );
    }
    return out;
}

std::string local_job_name(const Environment& environment) {
    const std::vector<std::string> names = job_files_in(".").value_or(std::vector<std::string>());
    if (names.size() != 1) {
        return "";
    }
    const auto text = environment.read_file(names.front());
    const auto job = parse_project_file(environment, {names.front(), text.value_or("")}, Value());
    if (!job) {
        return "";
    }
    // A hint must not lead to production while another environment is selected.
    const auto chosen = release::read_environment_name(
        environment.variable(kEnvironmentVariable).value_or(std::string(release::kProduction))
    );
    return release::environment_job(Doc(*job)["ID"].text(), chosen.value_or(""));
}

}  // namespace nl::cli
