#include "cli/deploy/compose_choice.h"

#include "base/strings.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/project_selection.h"
#include "cli/deploy/provenance.h"
#include "detect/generated_file.h"
#include "expr/capture_adapter.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr int kComposeQuestionsMax = 5;
/// A pipeline may have a terminal at which nobody answers, as with `ssh -tt`.
constexpr Duration kComposeAnswerTimeout = seconds(30);

bool has_chosen_kind(const Context& context, const detect::DeployOptions& options) {
    return options.compose || context.flags().given("compose") || !options.dockerfile.empty() ||
           !options.static_root.empty() || !options.command.empty() || !options.schedule.empty() ||
           options.has_image || !options.volumes.empty() || !options.databases.empty() ||
           options.release;
}

bool builds_dockerfile(
    const compose::Import& project, const std::string& directory, const std::string& dockerfile
) {
    const std::filesystem::path base(directory);
    return std::ranges::any_of(project.builds, [&](const compose::Build& build) {
        return !build.is_remote && build.inline_dockerfile.empty() &&
               strings::clean_path((base / build.dockerfile).string()) ==
                   strings::clean_path((base / dockerfile).string());
    });
}

bool has_input_within(Duration timeout) {
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    return ::poll(&input, 1, static_cast<int>(timeout.ms())) != 0;
}

/// Input that arrives before the question is meant for a later command, and a read would stop a
/// process that is in the terminal's background.
bool can_ask_at_terminal(const Environment& environment) {
    const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);
    const bool is_in_background = foreground > 0 && foreground != ::getpgrp();
    return environment.in_is_terminal && environment.err_is_terminal && !is_in_background &&
           !has_input_within({});
}

/// Returns nullopt if nobody answers.
std::optional<bool> ask_for_compose(
    const Context& context, const std::string& file, const std::string& dockerfile
) {
    context.ui().warn(fmt::format(
        "{0} builds this directory's {1}. Without an answer in {2}, nothing is deployed.",
        file,
        dockerfile,
        to_string(kComposeAnswerTimeout)
    ));
    for (int i = 0; i < kComposeQuestionsMax; ++i) {
        context.env().err(fmt::format(
            "Deploy the whole Compose project (y), or only the {} (n)? [Y/n] ", dockerfile
        ));
        const auto line =
            has_input_within(kComposeAnswerTimeout) ? context.env().read_line() : std::nullopt;
        if (!line) {
            context.env().err("\n");
            return std::nullopt;
        }
        if (strings::trim(*line).empty() ||
            expr::contains_match(*line, R"((?i)\A\s*(y|yes|c|compose)\s*\z)")) {
            return true;
        }
        if (expr::contains_match(*line, R"((?i)\A\s*(n|no|d|dockerfile)\s*\z)")) {
            return false;
        }
    }
    return std::nullopt;
}

}  // namespace

bool may_be_compose_job_file(const std::string& text) {
    const auto record = detect::read_generation_record(text);
    return !record || record->options.compose || record->options.known_kind.empty() ||
           record->options.known_kind ==
               detect::kind_of({.kind = detect::Application::Kind::Compose});
}

Result<void> choose_compose_or_dockerfile(
    const Context& context, Api& api, const std::string& directory, detect::DeployOptions& options
) {
    const detect::SourceTree tree = source_tree_of(directory);
    const std::string file = detect::compose_file_in(tree);
    const std::string dockerfile = detect::dockerfile_in(tree);
    if (file.empty() || dockerfile.empty() || has_chosen_kind(context, options)) {
        return {};
    }
    // A project may not convert before it has its env file, or -port.
    const auto project = import_for_deploy(context, directory, {.name = context.text("name")});
    if (project ? !builds_dockerfile(*project, directory, dockerfile)
                : !expr::contains_match(
                      tree.text(file),
                      R"(^[^#\n]*\b(build|context)["']?\s*:\s*["']?\./?["']?\s*([,}#]|$))"
                  )) {
        return {};
    }
    // Compose spells the directory's name differently. A `name` in its file is the same in every
    // checkout, so it does not show that this one is meant to replace that job.
    const auto letters_of = [](const std::string& name) {
        return expr::all_captures(name, "([a-z0-9])");
    };
    const bool is_named_alike = project && letters_of(project->name) == letters_of(options.name);
    for (const std::string& name : {options.name, is_named_alike ? project->name : options.name}) {
        NL_TRY(const Value job, unless_printing(context, api.find({"job", name})));
        if (!job.is_null()) {
            NL_TRY(const std::string source, registered_source(api, job));
            options.compose =
                detect::read_generation_record(source) && may_be_compose_job_file(source);
            return {};
        }
    }
    const std::optional<bool> answer = context.on("output") ? false
                                       : can_ask_at_terminal(context.env())
                                           ? ask_for_compose(context, file, dockerfile)
                                           : std::nullopt;
    if (!answer) {
        return failure(
            "nothing was deployed, because {0} builds this directory's {1}. For the whole project, "
            "run `{2} -compose`. For only the {1}, pass -compose=false{3}",
            file,
            dockerfile,
            deploy_command_for(context, options.environment),
            is_git_push(context) ? ". Add -output, and commit the job file that it prints" : ""
        );
    }
    options.compose = *answer;
    return {};
}

}  // namespace nl::cli
