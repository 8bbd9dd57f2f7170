#include "release/generated_files.h"

#include "base/failure.h"
#include "detect/generated_file.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::release {
namespace {

bool has_new_flags(const RegenerationFacts& facts) {
    return detect::encode_options(facts.wanted) != detect::encode_options(facts.recorded);
}

Result<void> check_same_kind(const RegenerationFacts& facts, const Result<std::string>& kind) {
    NL_TRY_VOID(kind);
    const detect::DeployOptions& recorded = facts.recorded;
    const detect::DeployOptions& wanted = facts.wanted;
    const bool chooses_kind =
        wanted.command != recorded.command || wanted.static_root != recorded.static_root ||
        wanted.dockerfile != recorded.dockerfile || wanted.compose != recorded.compose;
    if (chooses_kind || detect::may_change_kind(recorded.known_kind, *kind)) {
        return {};
    }
    return failure(
        "the directory was deployed as a {}, but now looks like a {}; if that is intended, "
        "delete {}",
        recorded.known_kind,
        *kind,
        facts.file
    );
}

}  // namespace

bool needs_detection(const RegenerationFacts& facts) {
    // The source says nothing about an image that is not built from it.
    const bool builds = !facts.skips_build && (facts.recorded.has_image || !facts.is_image_given);
    // Another name would be another job, without this one's secrets and data.
    return facts.wanted.name == facts.recorded.name &&
           (builds || has_new_flags(facts) || facts.recorded.compose);
}

Result<GenerationPlan> plan_regeneration(
    const RegenerationFacts& facts, const DetectionFacts& detection
) {
    if (!detection.dispensable_input.empty() && !has_new_flags(facts)) {
        return GenerationPlan{.note = kept_file_note(detection.dispensable_input, facts.file)};
    }
    const Result<void> checked = check_same_kind(facts, detection.kind);
    if (checked) {
        return GenerationPlan{.is_regenerated = true};
    }
    if (has_new_flags(facts) || facts.recorded.compose) {
        return std::unexpected(checked.error());
    }
    return GenerationPlan{
        .warning = "The generated files are not updated: " + checked.error().message
    };
}

std::string kept_file_note(const std::string& input, const std::string& file) {
    return fmt::format(
        "This checkout lacks {}, so {} and the stored values are used as they are.", input, file
    );
}

bool prefers_separate_groups(const LayoutFacts& facts) {
    return !facts.is_spread_given &&
           facts.file_separates.value_or(facts.job_separates.value_or(facts.has_private_network));
}

Layout plan_layout(const LayoutFacts& facts) {
    const bool separates = prefers_separate_groups(facts);
    if (!separates || !facts.project_names_resolver) {
        return {.separates_services = separates};
    }
    if (facts.job_separates.has_value()) {
        return {.separates_services = true, .lacks_docker_resolver = !facts.job_names_resolver};
    }
    return {
        .note =
            "Docker's resolver 127.0.0.11 needs all services in one group, so an update "
            "restarts all of them"
    };
}

std::string missing_input(const InputFacts& facts) {
    const bool lacks_values = facts.has_failed || !facts.unset.empty();
    if (!facts.absent_env_files.empty() && (lacks_values || !facts.has_read_env_files)) {
        return facts.absent_env_files.front();
    }
    if (!facts.unrecorded) {
        return "";
    }
    const InputFacts::Unrecorded& earlier = *facts.unrecorded;
    if (earlier.is_other_checkout && earlier.is_default_env_file_absent && lacks_values) {
        return ".env";
    }
    const auto name = std::ranges::find_first_of(facts.unset, earlier.supplied_items);
    return name == facts.unset.end() ? "" : "the variable " + *name;
}

}  // namespace nl::release
