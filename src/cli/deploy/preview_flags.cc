#include "cli/deploy/preview_flags.h"

#include "cli/deploy/compose_project.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/secrets.h"
#include "detect/generated_file.h"

#include <vector>

namespace nl::cli {
namespace {

constexpr const char* kFlagsVariable = "/deploy~flags";

}  // namespace

bool starts_preview(const Context& context) {
    return context.flags().given("preview") && context.flags().duration("ttl") > Duration{};
}

void store_preview_flags(Api& api, const std::string& id, const std::string& flags) {
    static_cast<void>(update_variable(
        api,
        "nomad/jobs/" + id + kFlagsVariable,
        [&](const StringMap& items) {
            return items.empty() && flags.empty() ? items : StringMap{{"flags", flags}};
        }
    ));
}

Result<std::string> stored_preview_flags(
    const Context& context, Api& api, const std::string& directory, const std::string& job
) {
    if (!context.flags().given("preview")) {
        return "";
    }
    const std::string id = preview_id(job, preview_name(context, directory));
    NL_TRY(const Value preview, unless_printing(context, api.find({"job", id})));
    if (const std::string flags = Doc(preview)["Meta"][kPreviewFlags].text(); !flags.empty()) {
        return flags;
    }
    NL_TRY(
        StringMap items,
        unless_printing(context, or_empty_if_rejected(read_job_secrets(api, id + kFlagsVariable)))
    );
    return items["flags"];
}

Result<std::string> recall_preview_flags(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& job,
    detect::DeployOptions& options
) {
    using Options = detect::DeployOptions;
    if (!context.flags().given("preview")) {
        return "";
    }
    NL_TRY(const std::string stored, stored_preview_flags(context, api, directory, job));
    Options kept = detect::decode_options(stored);
    const Options none;
    std::vector<std::string> recalled;
    const auto keep = [&](const char* flag, auto field) {
        if (context.flags().given(flag)) {
            kept.*field = options.*field;
        } else if (kept.*field != none.*field && kept.*field != options.*field) {
            options.*field = kept.*field;
            recalled.push_back(std::string("-") + flag);
        }
    };
    // These flags add to the earlier values, and to those of the job file.
    const auto accumulate = [&](const char* flag, std::vector<std::string> Options::* field) {
        const std::size_t before = (options.*field).size();
        detect::append_missing(options.*field, kept.*field);
        if (context.flags().given(flag)) {
            kept.*field = options.*field;
        } else if ((options.*field).size() != before) {
            recalled.push_back(std::string("-") + flag);
        }
    };
    keep("f", &Options::compose_files);
    keep("profile", &Options::profiles);
    // Those that the job file records are production's.
    if (starts_preview(context) && !context.flags().given("env-file")) {
        options.env_files.clear();
    }
    keep("env-file", &Options::env_files);
    keep("compose", &Options::compose);
    keep("spread", &Options::spread);
    keep("start-first", &Options::starts_first);
    keep("host", &Options::hosts);
    keep("port", &Options::port);
    keep("health", &Options::health);
    keep("schedule", &Options::schedule);
    keep("command", &Options::command);
    keep("release", &Options::release);
    keep("dockerfile", &Options::dockerfile);
    keep("static", &Options::static_root);
    accumulate("volume", &Options::volumes);
    accumulate("with", &Options::databases);
    const bool has_compose_flag =
        !kept.compose_files.empty() || !kept.profiles.empty() || !kept.env_files.empty();
    if (has_compose_flag && !context.flags().given("compose")) {
        options.compose = true;
    }
    if (!recalled.empty()) {
        print_progress(context, fmt::format("The preview keeps its {}.", join(recalled, ", ")));
    }
    const std::string encoded = detect::encode_options(kept);
    return encoded == detect::encode_options(none) ? "" : encoded;
}

}  // namespace nl::cli
