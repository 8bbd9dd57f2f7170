#include "cli/deploy/file_flags.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/result.h"
#include "detect/application.h"
#include "release/environments.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// Each flag, with the job file keys that store its value. Flags that add several blocks have none.
constexpr std::pair<const char*, std::array<const char*, 3>> kJobFileFlags[] = {
    {"host", {"hosts", "publish", "service"}},
    {"name", {"job", "job", "job"}},
    {"port", {"to", "static", "port"}},
    {"health", {"path", "check", "service"}},
    {"schedule", {"crons", "cron", "job"}},
    {"command", {"command", "args", "config"}},
    {"release", {detect::kReleaseMeta, detect::kReleaseMeta, detect::kReleaseMeta}},
    {"static", {"root", "root", "root"}},
    {"with", {}},
    {"volume", {}},
    {"spread", {}},
    {"start-first", {}},
};

/// Flags and their values.
using FileSettings = std::set<std::pair<std::string, std::string>>;

void add_settings_of_services(Doc services, FileSettings& to) {
    for (const Doc service : services.list()) {
        for (const Doc publish : service["Publish"].list()) {
            for (const Doc host : publish["Hosts"].list()) {
                to.emplace("host", host.text());
            }
        }
        for (const Doc check : service["Checks"].list()) {
            to.emplace("health", check["Path"].text());
        }
    }
}

FileSettings settings_of_file(Doc job, const std::string& environment) {
    FileSettings out;
    out.emplace("name", job["ID"].text());
    if (!environment.empty()) {
        out.emplace("name", release::split_environment_job(job["ID"].text()).project);
    }
    for (const Doc schedule : job["Periodic"]["Specs"].list()) {
        out.emplace("schedule", schedule.text());
    }
    out.emplace("release", job["Meta"][detect::kReleaseMeta].text());
    for (const std::string& kind : comma_list(job["Meta"][detect::kDatabasesMeta].text())) {
        out.emplace("with", kind);
    }
    // A compose project has this network mode only if it is spread.
    out.emplace(
        "spread",
        fmt::to_string(job["TaskGroups"].at(0)["Networks"].at(0)["Mode"].text() == "bridge")
    );
    bool has_service = false;
    for (const Doc group : job["TaskGroups"].list()) {
        if (const bool has_canary = group["Update"]["Canary"].integer() > 0;
            !group["Services"].list().empty()) {
            out.emplace("start-first", fmt::to_string(has_canary));
            out.emplace(
                "start-first", fmt::to_string(has_canary && !group["Volumes"].map().empty())
            );
        }
        has_service = has_service || !group["Services"].list().empty();
        add_settings_of_services(group["Services"], out);
        for (const Doc task : group["Tasks"].list()) {
            add_settings_of_services(task["Services"], out);
            out.emplace("static", task["Config"]["root"].text());
            for (const Doc mount : task["VolumeMounts"].list()) {
                out.emplace("volume", mount["Destination"].text());
            }
        }
        for (const auto* kind : {"ReservedPorts", "DynamicPorts"}) {
            for (const Doc port : group["Networks"].at(0)[kind].list()) {
                for (const std::int64_t number : {port["To"].integer(), port["Value"].integer()}) {
                    if (number > 0) {
                        out.emplace("port", std::to_string(number));
                    }
                }
            }
        }
    }
    if (!has_service) {
        out.emplace("port", "0");
    }
    return out;
}

bool runs_command(Doc job, std::string_view dockerfile, const std::string& line) {
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            std::vector<std::string> args{task["Config"]["command"].text()};
            for (const Doc word : task["Config"]["args"].list()) {
                args.push_back(strings::replace_all(word.text(), "$${", "${"));
            }
            if (args == detect::command_argv(line, task["Driver"].text() == "exec")) {
                return true;
            }
        }
    }
    const std::string quoted = write_json(line, JsonStyle::Compact).substr(1) + "]";
    return dockerfile.contains("\"" + quoted) || dockerfile.contains("\"exec " + quoted);
}

/// Returns a flag's values in the form in which the job file stores them.
std::vector<std::string> file_flag_values(const Context& context, const std::string& flag) {
    if (flag == "port") {
        return {std::to_string(context.flags().integer(flag))};
    }
    if (flag == "spread" || flag == "start-first") {
        return {fmt::to_string(context.on(flag))};
    }
    if (context.flags().kind(flag) != FlagKind::List) {
        return {
            flag == "static" ? strings::clean_path("local/" + context.text(flag))
                             : context.text(flag)
        };
    }
    std::vector<std::string> out;
    for (const std::string& value : context.flags().list(flag)) {
        std::ranges::copy(
            flag == "volume" ? std::vector{strings::clean_path(value)} : comma_list(value),
            std::back_inserter(out)
        );
    }
    return out;
}

}  // namespace

std::vector<std::string> given_file_flags(const Context& context) {
    std::vector<std::string> out;
    for (const auto& [flag, keys] : kJobFileFlags) {
        if (context.flags().given(flag)) {
            out.emplace_back(flag);
        }
    }
    return out;
}

Result<void> check_file_flags(
    const Context& context,
    const JobFile& file,
    Doc job,
    std::string_view dockerfile,
    const std::string& environment
) {
    const FileSettings settings = settings_of_file(job, environment);
    for (const auto& [name, keys] : kJobFileFlags) {
        const std::string flag = name;
        if (!context.flags().given(flag)) {
            continue;
        }
        if (std::ranges::all_of(file_flag_values(context, flag), [&](const std::string& value) {
                return flag == "command" ? runs_command(job, dockerfile, value)
                                         : settings.contains({flag, value});
            })) {
            continue;
        }
        if (flag == "name") {
            return failure(
                "-name differs from the job file {0}, whose job is {1}, so nothing was changed.\n"
                "For a lasting copy of the project: {2} deploy -environment NAME\n"
                "For a separate job: {2} deploy -file {3}.nomad.hcl -name {3}",
                file.name,
                job["ID"].text(),
                context.program(),
                shell_word(context.text("name"))
            );
        }
        if (keys.front() == nullptr || (flag == "release" && settings.contains({flag, ""}))) {
            return failure(
                "-{0} cannot be added to {1}, which was edited or generated elsewhere: delete it "
                "and deploy with "
                "all flags again, or copy the new lines from the same command with -output -file "
                "new",
                flag,
                file.name
            );
        }
        const auto* key = std::ranges::find_if(keys, [&](const char* one) {
            return file.location_of(one) != file.name;
        });
        const char* shown = key == keys.end() ? keys.front() : *key;
        return failure(
            "-{} differs from the job file, which is not regenerated: change \"{}\" in {}",
            flag,
            shown,
            file.location_of(shown)
        );
    }
    return {};
}

std::vector<std::string> procfile_warnings(
    const JobFile& file, Doc job, const detect::SourceTree& tree
) {
    std::vector<std::string> out;
    if (!file.text.contains("nomad-lite deploy") || !job["Periodic"].is_null()) {
        return out;
    }
    const std::string dockerfile = tree.text(detect::dockerfile_in(tree));
    for (const auto& [name, command] : detect::read_procfile(tree).value_or(StringMap())) {
        // The first deployment has reported these.
        const bool is_unused =
            name == "console" || name == "rake" || command.contains("heroku-php-") ||
            (name == "web" && !dockerfile.empty() && !dockerfile.contains("nomad-lite deploy"));
        if (!is_unused && command != job["Meta"][detect::kReleaseMeta].text() &&
            !runs_command(job, dockerfile, command)) {
            out.push_back(fmt::format(
                "The Procfile's {} command is ignored, because an edited file is not regenerated: "
                "add it to {}.",
                name,
                name == "web" && !dockerfile.empty() ? "the Dockerfile" : file.name
            ));
        }
    }
    return out;
}

}  // namespace nl::cli
