#include "release/target.h"

#include "base/letters.h"
#include "base/shell_quote.h"
#include "detect/label.h"
#include "release/environments.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::release {
namespace {

constexpr std::size_t kCopiesShownMax = 10;

/// Compose spells a directory's name differently from `deploy`.
bool is_same_name(std::string one, std::string other) {
    for (std::string* name : {&one, &other}) {
        std::erase_if(*name, [](char c) { return c == '-' || c == '_' || c == '.'; });
    }
    return lower_case(one) == lower_case(other);
}

std::string quoted(const std::string& name) {
    return "\"" + name + "\"";
}

/// Returns the name under which Compose would run the project, if that is news; otherwise "".
std::string other_compose_project(const TargetFacts& facts) {
    const bool deploys = facts.effect == Effect::Deploys;
    // A new file takes that name, and only a Compose project has ever followed it.
    if (deploys && (facts.is_new_file || !facts.is_compose)) {
        return "";
    }
    std::string name = facts.shell_project;
    if (name.empty()) {
        // A token that cannot read the stored env files must still be able to deploy.
        const bool is_unchanged = facts.deployed_env_file_project
                                      ? *facts.deployed_env_file_project == facts.env_file_project
                                      : deploys;
        name = is_unchanged ? "" : facts.env_file_project;
    }
    name = name.empty() && facts.env_file_project.empty() ? facts.added_file_project : name;
    return is_same_name(name, facts.job) ? "" : name;
}

void doubt_compose_project(const TargetFacts& facts, const std::string& other, Target& out) {
    std::string environment = detect::as_label(other);
    if (environment.starts_with(facts.job + "-")) {
        environment.erase(0, facts.job.size() + 1);
    }
    out.source = (facts.shell_project + facts.env_file_project).empty() ? "The Compose file's name"
                                                                        : "COMPOSE_PROJECT_NAME";
    out.doubt = fmt::format(
        "{} is \"{}\", but this directory's job is \"{}\", so name the job.",
        out.source,
        other,
        facts.job
    );
    if (facts.effect == Effect::Deploys) {
        out.meanings = {
            {.label = quoted(other), .flags = "-environment " + shell_word(environment)},
            {.label = quoted(facts.job), .flags = "-name " + shell_word(facts.job)}
        };
        return;
    }
    const std::string copy = environment_job(facts.job, environment);
    out.meanings = {
        {.label = quoted(other), .job = std::ranges::count(facts.copies, copy) > 0 ? copy : other},
        {.label = quoted(facts.job), .job = facts.job}
    };
}

void doubt_deletion(const TargetFacts& facts, Target& out) {
    out.doubt =
        "This project has had a preview or an environment, so name the job whose data is "
        "to be deleted.";
    for (const std::string& copy : facts.copies) {
        if (out.meanings.size() < kCopiesShownMax) {
            out.meanings.push_back({.label = quoted(copy), .job = copy});
        }
    }
    out.meanings.push_back({.label = "production", .job = facts.job});
}

void doubt_namespace(const TargetFacts& facts, Target& out) {
    out.doubt = fmt::format(
        "Job \"{}\" is not in the namespace \"{}\", so name its namespace.",
        facts.job,
        out.namespace_.empty() ? "default" : out.namespace_
    );
    for (const std::string& space : facts.other_namespaces) {
        out.meanings.push_back({.label = quoted(space), .flags = "-namespace " + shell_word(space)}
        );
    }
}

void doubt_kind(const TargetFacts& facts, Target& out) {
    out.doubt = fmt::format(
        "Job \"{}\" is a Compose project, which this command would replace with one application.",
        facts.job
    );
    out.meanings = {
        {.label = "the Compose project", .flags = "-compose"},
        {.label = "only that application", .flags = "-compose=false"}
    };
}

}  // namespace

Target choose_target(const TargetFacts& facts) {
    Target out{
        .job = facts.job,
        .namespace_ = detect::first_nonempty(
            {facts.given_namespace, facts.file_namespace, facts.default_namespace}
        ),
        .is_compose = facts.is_compose
    };
    const bool is_chosen = facts.is_named || facts.is_environment_given;
    const bool is_settled = is_chosen || facts.is_file_given;
    const bool deploys = facts.effect == Effect::Deploys;
    const std::string other = is_settled ? "" : other_compose_project(facts);
    const bool changes_kind = deploys && facts.is_new_file && facts.is_deployed_as_compose &&
                              !facts.is_compose && !facts.is_kind_given;
    const bool deletes_unasked = facts.effect == Effect::DeletesData && !facts.has_terminal &&
                                 !is_chosen && (facts.had_copies || !facts.copies.empty());
    const bool may_mean_preview = !deploys && facts.effect != Effect::RunsCommand && !is_settled &&
                                  !facts.branch_preview.empty();
    if (!other.empty()) {
        doubt_compose_project(facts, other, out);
    } else if (changes_kind) {
        doubt_kind(facts, out);
    } else if (!deploys && facts.given_namespace.empty() && !facts.other_namespaces.empty()) {
        doubt_namespace(facts, out);
    } else if (may_mean_preview) {
        out.source = "this branch's preview";
        out.doubt = fmt::format(
            "This branch has the preview \"{}\", so name the job.", facts.branch_preview
        );
        out.meanings = {
            {.label = "the preview", .job = facts.branch_preview},
            {.label = "the main job", .job = facts.job}
        };
    } else if (deletes_unasked) {
        doubt_deletion(facts, out);
    }
    return out;
}

}  // namespace nl::release
