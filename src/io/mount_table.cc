#include "io/mount_table.h"

#include "base/strings.h"
#include "io/directory_identity.h"
#include "io/files.h"

#include <algorithm>

namespace nl::io {

bool MountEntry::has_server() const {
    return type == "fuse" || type.starts_with("fuse.") || type == "9p" ||
           std::ranges::any_of(kNetworkFileSystems, [&](const NetworkFileSystem& one) {
               return type != "nfsd" && type.starts_with(one.name);
           });
}

std::vector<MountEntry> parse_mount_table(std::string_view text) {
    constexpr std::size_t kPointColumn = 4;
    std::vector<MountEntry> out;
    for (const std::string_view line : strings::split(text, "\n")) {
        const auto halves = strings::split(line, " - ", 2);
        const auto mount = strings::split(halves.front(), " ");
        const auto system = strings::split(halves.back(), " ");
        if (halves.size() != 2 || mount.size() <= kPointColumn) {
            continue;
        }
        std::string point(mount.at(kPointColumn));
        for (const auto& [escape, letter] :
             {std::pair("\\040", " "),
              std::pair("\\011", "\t"),
              std::pair("\\012", "\n"),
              std::pair("\\134", "\\")}) {
            point = strings::replace_all(point, escape, letter);
        }
        out.push_back(
            {std::string(mount.front()),
             std::move(point),
             std::string(system.front()),
             fmt::format(",{},", system.back())}
        );
    }
    return out;
}

std::vector<MountEntry> read_mount_table() {
    return parse_mount_table(read_file("/proc/self/mountinfo").value_or(""));
}

const MountEntry* mount_of_path(const std::vector<MountEntry>& table, const std::string& path) {
    const MountEntry* out = nullptr;
    for (const MountEntry& mount : table) {
        const bool has_path = mount.point == "/" || (path + "/").starts_with(mount.point + "/");
        if (has_path && (out == nullptr || mount.point.size() >= out->point.size())) {
            out = &mount;
        }
    }
    return out;
}

}  // namespace nl::io
