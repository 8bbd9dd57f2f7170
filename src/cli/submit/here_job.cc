#include "cli/submit/here_job.h"

#include "base/strings.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/submit/here_placement.h"
#include "cli/submit/item_command.h"
#include "cli/submit/shared_directories.h"
#include "cli/submit/submitter_environment.h"
#include "io/directory_identity.h"
#include "model/runs/item_row.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <mntent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// As in Slurm. It is also the most that a node allows by default.
constexpr Duration kItemGracePeriod = seconds(30);

Value::Map here_command(const Context& context, const HereOptions& options) {
    std::vector<std::string> words = options.command;
    if (!options.script.empty()) {
        // The node replaces this word with the path of the copy.
        words.insert(words.begin(), "script");
    }
    if (options.is_literal || !options.script.empty()) {
        return {{"shell", Value::List(words.begin(), words.end())}};
    }
    const bool is_array = !options.inputs.empty();
    const InputSyntax syntax{.columns = options.columns};
    if (is_array) {
        words = with_appended_input(std::move(words), syntax);
    }
    if (words.size() == 1) {
        // Other shells drop exported functions.
        const bool uses_bash = context.env().variable("SHELL").value_or("").ends_with("/bash") ||
                               !context.env().variables_with_prefix("BASH_FUNC_").empty();
        return {
            {"shell",
             Value::List{
                 uses_bash ? "bash" : "/bin/sh",
                 "-c",
                 is_array ? with_input_references(words[0], syntax) : words[0]
             }}
        };
    }
    Value::Map out{{"args", Value::List(words.begin(), words.end())}};
    if (context.env().variable("BASH_FUNC_" + words[0] + "%%")) {
        out["shell"] = Value::List{"bash", "-c", "\"$@\"", "bash"};
    }
    return out;
}

std::string own_resource_limits() {
    std::string out;
    for (int resource = 0; resource < RLIM_NLIMITS; ++resource) {
        rlimit limit{RLIM_INFINITY, RLIM_INFINITY};
        ::getrlimit(static_cast<__rlimit_resource>(resource), &limit);
        // Unlimited is written as -1.
        out += fmt::format(
            "{} {} ",
            static_cast<std::int64_t>(limit.rlim_cur),
            static_cast<std::int64_t>(limit.rlim_max)
        );
    }
    return out;
}

/// Returns the highest directory above `directory` that is in the same mount and on the same
/// device.
std::string top_of_file_system(const std::string& directory) {
    std::error_code error;
    std::filesystem::path top = std::filesystem::canonical(directory, error);
    std::vector<std::string> mount_points;
    if (FILE* mounts = ::setmntent("/proc/self/mounts", "re")) {
        std::array<char, BUFSIZ> buffer{};
        for (mntent mount{}; ::getmntent_r(mounts, &mount, buffer.data(), BUFSIZ) != nullptr;) {
            mount_points.emplace_back(mount.mnt_dir);
        }
        ::endmntent(mounts);
    }
    const auto device_of = [](const std::filesystem::path& path) {
        struct stat file{};
        return ::stat(path.c_str(), &file) == 0 ? file.st_dev : 0;
    };
    while (top.has_relative_path() && std::ranges::count(mount_points, top.string()) == 0 &&
           device_of(top.parent_path()) == device_of(top)) {
        top = top.parent_path();
    }
    return top.string();
}

/// Options that are not used are left out, because a node rejects those that it lacks.
void add_optional_config(const HereOptions& options, Value::Map& config) {
    for (const auto& [key, text] :
         {std::pair("stdin_file", options.files.in),
          std::pair("stdout_file", options.files.out),
          std::pair("stderr_file", options.files.err),
          std::pair("file_mode", options.files.mode),
          std::pair("warning_signal", options.warning.signal)}) {
        if (!text.empty()) {
            config[key] = text;
        }
    }
    if (!options.warning.signal.empty()) {
        config["warning_ms"] = options.warning.before.ms();
    }
    if (!options.item_variables.empty()) {
        Value::Map variables;
        for (const auto& [name, text] : options.item_variables) {
            variables[name] = text;
        }
        config["variables"] = std::move(variables);
    }
    if (!options.columns.empty()) {
        config[model::kColumnsOption] = Value::List(options.columns.begin(), options.columns.end());
    }
    if (options.has_session) {
        config["has_session"] = true;
    }
    if (!options.script.empty()) {
        config["has_script"] = true;
    }
}

/// An interactive shell ignores SIGTERM.
bool is_interactive_shell(const HereOptions& options) {
    constexpr std::array<std::string_view, 8> kShells{
        "sh", "bash", "dash", "zsh", "ksh", "fish", "csh", "tcsh"
    };
    const auto is_plain_flag = [](const std::string& word) {
        return word.starts_with("--") || (word.starts_with('-') && !word.contains('c'));
    };
    if (!options.has_session || !options.script.empty()) {
        return false;
    }
    // A single argument is a line for a shell.
    std::vector<std::string> words = options.command;
    if (words.size() == 1) {
        const auto parts = strings::split(strings::trim(options.command[0]), " ");
        words.assign(parts.begin(), parts.end());
        std::erase(words, "");
    }
    return !words.empty() &&
           std::ranges::count(kShells, strings::split(words[0], "/").back()) > 0 &&
           std::all_of(words.begin() + 1, words.end(), is_plain_flag);
}

Value here_task(
    const Context& context, const HereOptions& options, const HerePlacement& placement
) {
    const mode_t mask = ::umask(S_IRWXG | S_IRWXO);
    ::umask(mask);
    const auto identity = io::DirectoryIdentity::of(options.directory.c_str());
    Value::Map config = here_command(context, options);
    add_optional_config(options, config);
    config["uid"] = std::to_string(::geteuid());
    config["directory"] = options.directory;
    config["origin"] = placement.origin;
    if (!placement.proof.empty()) {
        config["proof"] = placement.proof;
    }
    if (options.runs_once) {
        config["runs_once"] = true;
    }
    if (options.outlasts_session) {
        config["outlasts_session"] = true;
    }
    config["directory_identity"] = fmt::format(
        "{} {} on {}",
        identity.inode,
        identity.disk,
        io::FileSystemIdentity::at(top_of_file_system(options.directory)).str()
    );
    config["umask"] = std::to_string(mask);
    config["rlimits"] = own_resource_limits();
    return Value::Map{
        {"Name", "run"},
        {"Driver", model::kUserDriver},
        {"KillSignal", is_interactive_shell(options) ? "SIGHUP" : "SIGTERM"},
        {"KillTimeout", kItemGracePeriod.ns},
        {"Config", std::move(config)}
    };
}

Value here_job(const Context& context, const HereOptions& options, const HerePlacement& placement) {
    Value::Map group{
        {"Name", "run"},
        {"RestartPolicy", Value::Map{{"Attempts", 0}, {"Mode", "fail"}}},
        {"ReschedulePolicy", Value::Map{{"Attempts", 0}}},
        // An item on an unreachable node may still be writing to the directory.
        {"Disconnect", Value::Map{{"Replace", false}}},
        {"Tasks", Value::List{here_task(context, options, placement)}},
    };
    if (!options.inputs.empty()) {
        group["Each"] = Value::List(options.inputs.begin(), options.inputs.end());
    }
    Value job = Value::Map{
        {"ID",
         new_submission_id(
             options.script.empty() ? options.command : std::vector<std::string>(), options.name
         )},
        {"Type", "batch"},
        {"NodePool", placement.node_pool},
        {"Constraints", placement.constraints},
        {"Meta",
         Value::Map{
             {model::kSubmittedMeta,
              options.waits ? model::kSubmittedToWait : model::kSubmittedDetached}
         }},
        {"TaskGroups", Value::List{Value(std::move(group))}},
    };
    // A command that is waited for has shown its output, and its environment need not stay.
    if (!options.inputs.empty() || !options.waits) {
        job.as_map()->emplace("Retain", Value::Map{{"Age", kSubmissionRetention.ns}});
    }
    if (!placement.pinned_by.empty()) {
        job.as_map()->at("Meta").as_map()->emplace(
            fmt::format("{}{}", model::kLabelMetaPrefix, model::kPinnedLabel), placement.pinned_by
        );
    }
    change_item_limits(job, placement.limits);
    return job;
}

Result<void> check_here_options(const HereOptions& options) {
    if (options.command.empty() && options.script.empty()) {
        return failure("the job has no command");
    }
    if (options.script.contains('\0')) {
        return failure(
            "the script contains a zero byte, so it is not text: submit a script that runs it"
        );
    }
    if (!std::ranges::all_of(options.command, strings::is_utf8)) {
        return failure("the command is not valid UTF-8");
    }
    return {};
}

}  // namespace

Result<HereRequest> prepare_here_job(const Context& context, Api& api, const HereOptions& options) {
    NL_TRY_VOID(check_here_options(options));
    if (options.script.size() > model::kEnvironmentBytesMax / 2 &&
        encoded_environment(options.environment, options.directory, options.script).size() / 4 * 3 >
            model::kEnvironmentBytesMax + 2) {
        return failure(
            "the script has {} bytes, but it may have at most {} together with the environment: "
            "move its data to a file",
            options.script.size(),
            model::kEnvironmentBytesMax
        );
    }
    NL_TRY(const HerePlacement placement, place_here(context, api, options));
    if (!placement.warning.empty() && !options.is_quiet) {
        context.ui().warn("Node " + placement.warning + ".");
    }
    return HereRequest{
        .job = here_job(context, options, placement),
        .request =
            {{"Environment",
              encoded_environment(options.environment, options.directory, options.script)},
             {"EnforceIndex", true},
             {"JobModifyIndex", 0}},
        .proof = placement.proof,
        .warning = placement.warning,
        .outlasts_session = options.outlasts_session
    };
}

Result<model::JobRegisterResponse> register_here_job(Api& api, HereRequest request) {
    NL_TRY_VOID(move_large_inputs(request.job, request.request));
    NL_TRY_VOID(write_proof(request.proof));
    request.request["Job"] = std::move(request.job);
    return decode_response<model::JobRegisterResponse>(
        api.put({"jobs"}, {}, std::move(request.request))
    );
}

}  // namespace nl::cli
