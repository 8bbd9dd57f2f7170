#pragma once
// Reads the kernel's table of mounts, which never waits for a file server.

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

/// Returns the mount that has the absolute path, or null. It follows no links.
const MountEntry* mount_of_path(const std::vector<MountEntry>& table, const std::string& path);

}  // namespace nl::io
