#include "drivers/processes/command.h"

#include "drivers/processes/program_file.h"
#include "drivers/processes/supervisor_messages.h"
#include "drivers/users.h"
#include "io/program_lookup.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

namespace nl::drivers {
namespace {

bool is_file(const std::string& path) {
    struct stat info{};
    return ::stat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode);
}

}  // namespace

Result<std::string> find_command(
    const std::string& command, const std::string& task_dir, const std::string& path
) {
    // As Nomad looks: what the job brought comes first, however it is written ("/local/tool").
    for (const char* folder : {"local/", ""}) {
        const std::string relative =
            folder + command.substr(std::min(command.find_first_not_of('/'), command.size()));
        const std::string place = task_dir + "/" + relative;
        if (!relative.ends_with('/') && is_file(place)) {
            // One that a link leads to elsewhere is somebody else's to change.
            if (const auto made = make_executable_below(task_dir, relative);
                !made && made.error().code == ErrorCode::PermissionDenied) {
                return std::unexpected(made.error());
            }
            NL_TRY_VOID(check_program(place, same_path));
            return place;
        }
    }
    if (command.starts_with('/') && is_file(command)) {
        NL_TRY_VOID(make_executable(command));
        NL_TRY_VOID(check_program(command, same_path));
        return command;
    }
    std::string refused;
    std::string_view rest = path.empty() ? io::kSystemProgramPath : std::string_view(path);
    while (!rest.empty() && command.find('/') == std::string::npos) {
        const std::size_t colon = rest.find(':');
        const std::string place = fmt::format("{}/{}", rest.substr(0, colon), command);
        rest = colon == std::string_view::npos ? std::string_view() : rest.substr(colon + 1);
        if (!place.starts_with('/') || !is_file(place)) {
            continue;
        }
        if (const auto good = check_program(place, same_path); good) {
            return place;
        } else if (refused.empty()) {
            refused = good.error().message;
        }
    }
    if (!refused.empty()) {
        return fail(ErrorCode::FailedPrecondition, "failed to launch command: {}", refused);
    }
    const bool absolute = command.starts_with('/');
    return fail(
        FailureCause::CommandMissing,
        ErrorCode::NotFound,
        "failed to launch command: exec: \"{}\": {}",
        command,
        absolute ? "executable file not found on this node"
                 : "executable file not found in the task's directory or $PATH"
    );
}

std::vector<std::string> make_env(
    const StringMap& host, const std::vector<std::string>& denied, const StringMap& task
) {
    std::vector<std::string> out;
    for (const auto& [name, value] : host) {
        if (!task.contains(name) && std::ranges::find(denied, name) == denied.end()) {
            out.push_back(name + "=" + value);
        }
    }
    for (const auto& [name, value] : task) {
        out.push_back(name + "=" + value);
    }
    return out;
}

std::string env_value(const supervisor::SpawnSpec& spec, std::string_view name) {
    for (const std::string& entry : spec.env) {
        if (entry.size() > name.size() && entry[name.size()] == '=' && entry.starts_with(name)) {
            return entry.substr(name.size() + 1);
        }
    }
    return "";
}

Result<void> set_user(const std::string& user, supervisor::SpawnSpec& spec) {
    if (user.empty()) {
        return {};
    }
    NL_TRY(const TaskUser found, find_user(user));
    if (found.uid == ::geteuid()) {
        return {};
    }
    if (::geteuid() != 0) {
        return fail(
            ErrorCode::PermissionDenied,
            "the agent does not run as root and cannot start tasks as user \"{}\"",
            user
        );
    }
    spec.change_user = true;
    spec.uid = found.uid;
    spec.gid = found.gid;
    spec.groups.push_back(std::to_string(found.gid));
    for (const std::uint32_t group : found.groups) {
        spec.groups.push_back(std::to_string(group));
    }
    return {};
}

void set_log_files(const client::TaskSpec& task, supervisor::SpawnSpec& spec) {
    if (!task.logs_disabled) {
        spec.stdout_prefix = fmt::format("{}/{}.stdout", task.logs_dir, task.id.task);
        spec.stderr_prefix = fmt::format("{}/{}.stderr", task.logs_dir, task.id.task);
        spec.log_max_files = task.log_max_files;
        spec.log_max_bytes = task.log_max_file_bytes;
    }
}

std::string explain_spawn(const supervisor::SpawnSpec& spec, std::string_view message) {
    const ErrorReason reason = reason_of_spawn_error(message);
    const std::string* path = reason == ErrorReason::DirectoryNotEntered ? &spec.cwd
                              : reason == ErrorReason::CommandNotStarted ? &spec.path
                                                                         : nullptr;
    if (path == nullptr || !path->starts_with('/')) {
        return "";
    }
    const auto uid = spec.change_user ? static_cast<uid_t>(spec.uid) : ::geteuid();
    for (std::size_t slash = 0; slash != std::string::npos;) {
        slash = path->find('/', slash + 1);
        const std::string part = path->substr(0, slash);
        struct stat info{};
        if (::stat(part.c_str(), &info) != 0) {
            return fmt::format(" ({}: {})", part, std::strerror(errno));
        }
        const bool member =
            spec.gid == static_cast<std::int64_t>(info.st_gid) ||
            std::ranges::find(spec.groups, std::to_string(info.st_gid)) != spec.groups.end();
        const unsigned bit = info.st_uid == uid ? 0100U : member ? 0010U : 0001U;
        if (uid != 0 && (info.st_mode & bit) == 0) {
            return fmt::format(
                " ({} is not accessible to uid {}, mode {:04o})", part, uid, info.st_mode & 07777U
            );
        }
    }
    return "";
}

}  // namespace nl::drivers
