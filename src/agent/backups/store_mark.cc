#include "agent/backups/store_mark.h"

#include "drivers/outputs/output_store.h"
#include "io/file_system.h"
#include "io/files.h"
#include "io/mount_table.h"

#include <algorithm>

namespace nl::agent {
namespace {

enum class Presence : unsigned char { Absent, Unknown, Present };

/// `pattern` is as in api::StoreIdentity::known_backups.
Presence find_known_backup(const std::string& directory, std::string_view pattern) {
    const auto names = io::list_directory(directory);
    if (!names) {
        // A server that does not run as root cannot read restic's directories.
        return names.error().code == ErrorCode::PermissionDenied ? Presence::Unknown
                                                                 : Presence::Absent;
    }
    const std::string_view first = pattern.substr(0, pattern.find('/'));
    Presence out = Presence::Absent;
    for (const std::string& name : *names) {
        const bool matches = first.ends_with('*')
                                 ? name.starts_with(first.substr(0, first.size() - 1))
                                 : name == first;
        if (matches && first == pattern) {
            return Presence::Present;
        }
        if (matches) {
            out = std::max(
                out, find_known_backup(directory + "/" + name, pattern.substr(first.size() + 1))
            );
        }
    }
    return out;
}

/// Releases before 0.4.0 set no marks, and the cluster may have forgotten the backups on a disk
/// that was rotated out. They also wrote into a mount point whose share was missing, and those
/// leftovers are on the machine's own disk.
bool is_store_of_earlier_release(const std::string& path, const std::string& data_dir) {
    if (io::is_on_one_file_system(path, "/") || io::is_on_one_file_system(path, data_dir)) {
        return false;
    }
    const auto has = [&](std::string_view name) {
        return find_known_backup(path, name) == Presence::Present;
    };
    return (has("_backups") || has("_cluster")) && !has("_store-*");
}

}  // namespace

api::StoreObservation observe_store(
    const std::string& path,
    const std::string& data_dir,
    const api::StoreIdentity& identity,
    StoreUse use
) {
    if (path.empty() || identity.new_mark.empty()) {
        return {};
    }
    api::StoreObservation out{.configuration = identity.new_mark};
    for (const std::string& mark : {identity.mark, identity.new_mark}) {
        if (!mark.empty() && io::exists(path + "/" + mark)) {
            out.mark = mark;
            return out;
        }
    }
    Presence backups =
        is_store_of_earlier_release(path, data_dir) ? Presence::Present : Presence::Absent;
    for (const std::string& pattern : identity.known_backups) {
        if (backups != Presence::Present) {
            backups = std::max(backups, find_known_backup(path, pattern));
        }
    }
    if (backups == Presence::Absent &&
        (!identity.accepts_any || !io::unmounted_point_of(path).empty())) {
        out.wrong_path = path;
        return out;
    }
    const bool marks = backups == Presence::Present
                           ? use != StoreUse::Read
                           : identity.accepts_any && use == StoreUse::BackUp;
    // A store that cannot take the mark is still recognized by its backups.
    if (marks && drivers::open_output_directory(path, {})->put(identity.new_mark, "")) {
        out.mark = identity.new_mark;
    }
    return out;
}

std::string disk_identity(const std::string& path, const api::StoreIdentity& identity) {
    // Every disk gets the current mark, but only those that were in use before have earlier ones.
    std::vector<std::string> names = io::list_directory(path).value_or(std::vector<std::string>());
    std::ranges::sort(names);
    std::string out = identity.new_mark;
    for (const std::string& name : names) {
        out += name.starts_with("_store-") && name != identity.new_mark ? " " + name : "";
    }
    return out;
}

Result<void> require_own_store(
    const api::StoreObservation& seen, const api::StoreIdentity& identity
) {
    if (seen.wrong_path.empty()) {
        return {};
    }
    if (const std::string point = io::unmounted_point_of(seen.wrong_path); !point.empty()) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the directory {0} is not the store, because {1} is in /etc/fstab but is not mounted. "
            "Run `mount {1}`, or remove its line",
            seen.wrong_path,
            point
        );
    }
    return fail(
        ErrorCode::FailedPrecondition,
        "the directory {} is empty, or is not the store that this cluster has used. {}",
        seen.wrong_path,
        identity.advice
    );
}

}  // namespace nl::agent
