#pragma once
// Reads the kernel's table of mounts, which never waits for a file server.

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io {

struct MountEntry {
    /// It differs from that of an earlier mount at the same point while that one is in use.
    std::string id{};
    std::string point{};
    std::string type{};
    /// Those of the file system, between commas and with one at each end.
    std::string options{};

    /// Returns true if another machine or process serves it, so that any access can block.
    bool has_server() const;
};

/// Parses the text of /proc/PID/mountinfo.
std::vector<MountEntry> parse_mount_table(std::string_view text);
/// Returns this process's mounts, or none if it cannot read them.
std::vector<MountEntry> read_mount_table();

/// Returns the mount points in /etc/fstab. Those with `noauto` count only `with_manual`.
std::set<std::string> configured_mount_points(bool with_manual);
/// Returns a mount point in /etc/fstab that has the path but is not mounted, or "".
std::string unmounted_point_of(const std::string& path);

/// Returns the mount that has the absolute path, or null. It follows no links.
const MountEntry* mount_of_path(const std::vector<MountEntry>& table, const std::string& path);

/// Resolves the links in an absolute path, except those on a mount whose server might not answer.
std::string resolve_local_links(const std::vector<MountEntry>& table, const std::string& path);

/// Returns false for a path that has no data on this machine's disks: a socket, a device, the
/// runtime state in /run, or a directory on a file server. It does not wait for such a server.
bool has_local_data(const std::string& path);

}  // namespace nl::io
