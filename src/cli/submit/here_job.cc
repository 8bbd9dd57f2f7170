#include "cli/submit/here_job.h"

#include "base/strings.h"
#include "io/directory_identity.h"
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

bool mentions_input(const std::string& word) {
    return std::ranges::any_of(model::kPlaceholders, [&](const model::Placeholder& one) {
        return word.contains(one.mark) || word.contains(one.variable);
    });
}

Value::Map here_command(const Context& context, bool is_array) {
    std::vector<std::string> words = context.arguments();
    const bool appends_input = is_array && std::ranges::none_of(words, mentions_input);
    if (words.size() == 1) {
        // Other shells drop exported functions.
        const bool uses_bash = context.env().variable("SHELL").value_or("").ends_with("/bash") ||
                               !context.env().variables_with_prefix("BASH_FUNC_").empty();
        const std::string line =
            appends_input ? std::string(strings::trim_right(words[0])) + " {}" : words[0];
        return {
            {"shell",
             Value::List{
                 uses_bash ? "bash" : "/bin/sh",
                 "-c",
                 is_array ? with_input_references(line, model::kPlaceholders) : line
             }}
        };
    }
    if (appends_input) {
        words.emplace_back("{}");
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

Value here_task(const Context& context, const SubmittedFiles& files, const std::string& origin) {
    const mode_t mask = ::umask(S_IRWXG | S_IRWXO);
    ::umask(mask);
    const auto identity = io::DirectoryIdentity::of(files.directory.c_str());
    Value::Map config = here_command(context, !files.inputs.empty());
    config["uid"] = std::to_string(::geteuid());
    config["directory"] = files.directory;
    config["origin"] = origin;
    config["directory_identity"] = fmt::format(
        "{} {} on {}",
        identity.inode,
        identity.disk,
        io::FileSystemIdentity::at(top_of_file_system(files.directory)).str()
    );
    config["umask"] = std::to_string(mask);
    config["rlimits"] = own_resource_limits();
    return Value::Map{
        {"Name", "run"},
        {"Driver", model::kUserDriver},
        {"KillSignal", "SIGTERM"},
        {"KillTimeout", kItemGracePeriod.ns},
        {"Config", std::move(config)}
    };
}

}  // namespace

Value here_job(
    const Context& context,
    const std::string& id,
    const SubmittedFiles& files,
    const HerePlacement& placement
) {
    Value::Map group{
        {"Name", "run"},
        {"RestartPolicy", Value::Map{{"Attempts", 0}, {"Mode", "fail"}}},
        {"ReschedulePolicy", Value::Map{{"Attempts", 0}}},
        // An item on an unreachable node may still be writing to the directory.
        {"Disconnect", Value::Map{{"Replace", false}}},
        {"Tasks", Value::List{here_task(context, files, placement.origin)}},
    };
    if (!files.inputs.empty()) {
        group["Each"] = Value::List(files.inputs.begin(), files.inputs.end());
    }
    Value job = Value::Map{
        {"ID", id},
        {"Type", "batch"},
        {"NodePool", placement.node_pool},
        {"Constraints", Value::List{placement.constraint}},
        {"Meta",
         Value::Map{
             {model::kSubmittedMeta,
              context.on("wait") ? model::kSubmittedToWait : model::kSubmittedDetached}
         }},
        {"TaskGroups", Value::List{Value(std::move(group))}},
    };
    // A command that is waited for has shown its output, and its environment need not stay.
    if (!files.inputs.empty() || !context.on("wait")) {
        job.as_map()->emplace("Retain", Value::Map{{"Age", kSubmissionRetention.ns}});
    }
    change_item_limits(job, placement.limits);
    return job;
}

bool runs_as_submitter(Doc job) {
    return job["TaskGroups"].at(0)["Tasks"].at(0)["Driver"].text() == model::kUserDriver;
}

}  // namespace nl::cli
