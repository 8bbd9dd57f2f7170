#include "install/service_user.h"

#include "agent/config/features/managed_settings.h"
#include "install/first_config.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>

namespace nl::install {
namespace {

struct SystemAccount {
    uid_t user{0};
    gid_t group{0};
};

std::optional<SystemAccount> find_account(const Machine& machine, const std::string& name) {
    std::array<char, 16'384> texts{};
    passwd entry{};
    passwd* found = nullptr;
    if (machine.is_real() && !name.empty()) {
        ::getpwnam_r(name.c_str(), &entry, texts.data(), texts.size(), &found);
    }
    return found == nullptr ? std::nullopt
                            : std::optional(SystemAccount{entry.pw_uid, entry.pw_gid});
}

Result<void> add_account(const Machine& machine) {
    const std::string found = find_system_tool(machine, "nologin");
    const std::string shell = found.empty() ? "/bin/false" : found;
    if (machine.has_tool("useradd")) {
        // The group outlives a purge if it has members.
        NL_TRY_VOID(machine.run({"groupadd", "-r", "-f", kServiceUser}));
        return machine.run(
            {"useradd",
             "-r",
             "-g",
             kServiceUser,
             "-M",
             "-d",
             kInstalledData,
             "-s",
             shell,
             kServiceUser}
        );
    }
    if (!machine.has_tool("adduser") || !machine.has_tool("addgroup")) {
        return fail(ErrorCode::Internal, "neither useradd nor adduser is installed");
    }
    // These are BusyBox's options.
    NL_TRY_VOID(machine.run({"addgroup", "-S", kServiceUser}));
    return machine.run(
        {"adduser",
         "-S",
         "-D",
         "-H",
         "-h",
         "/var/empty",
         "-s",
         shell,
         "-G",
         kServiceUser,
         kServiceUser}
    );
}

Result<void> change_owner(const std::string& path, SystemAccount to) {
    if (::lchown(path.c_str(), to.user, to.group) != 0 && errno != ENOENT) {
        return fail(
            ErrorCode::Internal, "cannot change the owner of {}: {}", path, std::strerror(errno)
        );
    }
    return {};
}

}  // namespace

void make_service_user(const Machine& machine) {
    if (!machine.is_real() || find_account(machine, kServiceUser)) {
        return;
    }
    if (const auto made = add_account(machine)) {
        machine.report("Created the user and the group {}", kServiceUser);
    } else {
        machine.report("Could not create the user {}: {}", kServiceUser, made.error().message);
    }
}

void remove_service_user(const Machine& machine) {
    if (find_account(machine, kServiceUser) &&
        machine.run({machine.has_tool("userdel") ? "userdel" : "deluser", kServiceUser})) {
        machine.report("Removed the user {}", kServiceUser);
    }
}

Result<std::string> share_admin_token(const Machine& machine) {
    const std::string path = agent::ClusterFiles{machine.at(kInstalledClusterFiles)}.token();
    const std::string& caller = machine.sudo_user();
    const auto owner = find_account(machine, caller);
    const auto service = find_account(machine, kServiceUser);
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    // The file is group-writable so that a non-root agent can fill it.
    const bool shared = file >= 0 &&
                        (!service || (::fchown(file, static_cast<uid_t>(-1), service->group) == 0 &&
                                      ::fchmod(file, 0660) == 0)) &&
                        (!owner || ::fchown(file, owner->user, static_cast<gid_t>(-1)) == 0);
    const int error = errno;
    if (file >= 0) {
        ::close(file);
    }
    if (!shared) {
        return fail(ErrorCode::Internal, "cannot write {}: {}", path, std::strerror(error));
    }
    return owner && owner->user != 0 ? caller : "";
}

bool service_user_owns_data(const Machine& machine) {
    const auto service = find_account(machine, kServiceUser);
    struct stat data{};
    return service && ::stat(kInstalledData, &data) == 0 && data.st_uid == service->user;
}

Result<bool> change_data_owner(const Machine& machine, bool to_service_user) {
    const auto to = to_service_user ? find_account(machine, kServiceUser) : SystemAccount{};
    if (!to) {
        return false;
    }
    const std::string token = agent::ClusterFiles{kInstalledClusterFiles}.token();
    NL_TRY_VOID(change_owner(kInstalledData, *to));
    for (const std::string& directory :
         {std::string(kInstalledClusterFiles), kInstalledData + std::string("/server")}) {
        NL_TRY_VOID(change_owner(directory, *to));
        std::error_code error;
        // The service user may have replaced the directory with a symlink.
        if (std::filesystem::is_symlink(directory, error)) {
            continue;
        }
        for (std::filesystem::recursive_directory_iterator at(directory, error), end;
             !error && at != end;
             at.increment(error)) {
            NL_TRY_VOID(at->path() == token ? Result<void>() : change_owner(at->path(), *to));
        }
    }
    return true;
}

Result<std::string> set_file_owners(
    const Machine& machine, const agent::Config& config, bool is_new
) {
    const agent::ClusterFiles files{machine.at(kInstalledClusterFiles)};
    if (!config.managed_tls || agent::cluster_files(config).directory != files.directory) {
        return "";
    }
    make_service_user(machine);
    if (is_new && is_server(config)) {
        NL_TRY(const std::string caller, share_admin_token(machine));
        machine.report(
            "The administrator's token is in {}, readable by root{} and the group {}",
            files.token(),
            caller.empty() ? "" : ", " + caller,
            kServiceUser
        );
    }
    const bool was_users = service_user_owns_data(machine);
    const bool is_users = !is_node(config) && (is_new || was_users);
    if (!is_users && !was_users) {
        return "";
    }
    NL_TRY(const bool given, change_data_owner(machine, is_users));
    return is_users && given ? kServiceUser : "";
}

}  // namespace nl::install
