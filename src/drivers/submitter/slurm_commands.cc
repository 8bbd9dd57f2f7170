#include "drivers/submitter/slurm_commands.h"

#include "base/strings.h"
#include "drivers/programs/launcher.h"
#include "slurm/options.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

namespace nl::drivers {

Result<void> SlurmCommands::link_commands() {
    constexpr mode_t kPublicDirectoryMode = 0755;
    const std::scoped_lock lock(mutex_);
    if (is_linked_) {
        return {};
    }
    std::error_code error;
    // An upgrade may already have replaced the file.
    const std::string program = strings::replace_all(
        std::filesystem::read_symlink("/proc/self/exe", error).string(), " (deleted)", ""
    );
    ::mkdir(directory_.c_str(), kPublicDirectoryMode);
    ::chmod(directory_.c_str(), kPublicDirectoryMode);
    for (const std::string_view name : slurm::kCommands) {
        // Running jobs may be using the link of an earlier agent.
        const std::string link = fmt::format("{}/{}", directory_, name);
        if (std::filesystem::read_symlink(link, error) == program) {
            continue;
        }
        std::filesystem::remove(link + ".new", error);
        std::filesystem::create_symlink(program, link + ".new", error);
        if (!error) {
            std::filesystem::rename(link + ".new", link, error);
        }
        if (error) {
            return fail(ErrorCode::Unavailable, "cannot create {}: {}", link, error.message());
        }
    }
    is_linked_ = true;
    return {};
}

Result<void> SlurmCommands::add_to_path(supervisor::SpawnSpec& spec) {
    const auto find = [&](std::string_view name) {
        const std::string prefix = fmt::format("{}{}=", launcher::kUserVariable, name);
        return std::ranges::find_if(spec.env, [&](const std::string& entry) {
            return entry.starts_with(prefix);
        });
    };
    if (!directory_.starts_with('/') || directory_.contains(':') ||
        find("SLURM_JOB_ID") == spec.env.end()) {
        return {};
    }
    NL_TRY_VOID(link_commands());
    if (const auto path = find("PATH"); path != spec.env.end()) {
        *path += ":" + directory_;
    } else {
        spec.env.push_back(fmt::format(
            "{}PATH=/usr/local/bin:/usr/bin:/bin:{}", launcher::kUserVariable, directory_
        ));
    }
    return {};
}

}  // namespace nl::drivers
