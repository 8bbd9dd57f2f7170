#include "cli/slurm/command_path.h"

#include "base/failure.h"
#include "base/strings.h"
#include "cli/submit/shared_directories.h"
#include "io/program_lookup.h"
#include "slurm/options.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>

namespace nl::cli {
namespace {

/// A user who can replace a directory in the job's PATH chooses what the job runs.
bool can_others_replace(std::filesystem::path directory) {
    for (; directory.has_relative_path(); directory = directory.parent_path()) {
        struct stat found{};
        const bool is_trusted = ::lstat(directory.c_str(), &found) == 0 &&
                                (found.st_uid == 0 || found.st_uid == ::geteuid());
        const bool is_open =
            (found.st_mode & (S_IWGRP | S_IWOTH)) != 0 && (found.st_mode & S_ISVTX) == 0;
        if (!is_trusted || is_open) {
            return true;
        }
    }
    return false;
}

Result<std::string> directory_for_links(const StringMap& environment, const std::string& proof) {
    const passwd* account = ::getpwuid(::geteuid());  // NOLINT(concurrency-mt-unsafe)
    const std::string home = environment.contains("HOME") ? environment.at("HOME")
                             : account != nullptr         ? account->pw_dir
                                                          : "";
    // Other nodes are known to see only the file system that has the proof.
    if (!proof.empty() && !proof.starts_with(home + "/")) {
        const std::string shared = directory_of_proofs(proof);
        if (make_private_directories(shared) && !can_others_replace(shared)) {
            return shared;
        }
    }
    if (!home.starts_with('/') || home.contains(':')) {
        return failure("HOME is not an absolute path without a colon");
    }
    return home + "/.cache/nomad-lite";
}

}  // namespace

Result<std::string> own_program_path() {
    std::error_code error;
    const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
    if (error) {
        return failure("cannot find this program: {}", error.message());
    }
    return self.string();
}

Result<void> put_slurm_commands_on_path(StringMap& environment, const std::string& proof) {
    NL_TRY(const std::string self, own_program_path());
    const std::string path =
        environment.contains("PATH") ? environment.at("PATH") : "/usr/local/bin:/usr/bin:/bin";
    const auto leads_here = [&](const std::string& file) {
        std::error_code missing;
        return std::filesystem::equivalent(file, self, missing);
    };
    // A user who submits through a link in PATH has chosen what precedes it, such as a wrapper.
    const std::string_view called = program_invocation_short_name;
    const bool keeps_order = std::ranges::count(slurm::kCommands, called) > 0 &&
                             std::ranges::any_of(strings::split(path, ":"), [&](auto directory) {
                                 return leads_here(fmt::format("{}/{}", directory, called));
                             });
    if (std::ranges::all_of(slurm::kCommands, [&](std::string_view name) {
            const std::string found = io::find_program(name, path);
            return keeps_order ? !found.empty() : leads_here(found);
        })) {
        return {};
    }
    NL_TRY(const std::string parent, directory_for_links(environment, proof));
    // Each copy of the program has its own links, so none changes under a running job.
    const std::string directory =
        fmt::format("{}/slurm-{:x}", parent, std::hash<std::string>()(self));
    NL_TRY_VOID(make_private_directories(directory));
    for (const std::string_view name : slurm::kCommands) {
        const std::string link = fmt::format("{}/{}", directory, name);
        std::error_code error;
        std::filesystem::create_symlink(self, link, error);
        if (error && !leads_here(link)) {
            return failure("cannot create {}: {}", link, error.message());
        }
    }
    environment["PATH"] = keeps_order ? path + ":" + directory : directory + ":" + path;
    return {};
}

}  // namespace nl::cli
