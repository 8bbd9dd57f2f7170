#include "io/mount_table.h"

#include "base/strings.h"
#include "io/directory_identity.h"
#include "io/files.h"

#include <mntent.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>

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

std::set<std::string> configured_mount_points(bool with_manual) {
    std::set<std::string> out;
    FILE* table = ::setmntent("/etc/fstab", "re");
    if (table == nullptr) {
        return out;
    }
    std::array<char, BUFSIZ> buffer{};
    for (mntent mount{}; ::getmntent_r(table, &mount, buffer.data(), BUFSIZ) != nullptr;) {
        if (with_manual || ::hasmntopt(&mount, "noauto") == nullptr) {
            out.insert(strings::clean_path(mount.mnt_dir));
        }
    }
    ::endmntent(table);
    return out;
}

std::string unmounted_point_of(const std::string& path) {
    const std::vector<MountEntry> table = read_mount_table();
    std::error_code absent;
    const std::string real = std::filesystem::weakly_canonical(path, absent).string() + "/";
    for (const std::string& listed : configured_mount_points(true)) {
        // Only a point that is not mounted is resolved, so that no file server is waited for.
        if (!listed.starts_with('/') || std::ranges::contains(table, listed, &MountEntry::point)) {
            continue;
        }
        const std::string point = std::filesystem::weakly_canonical(listed, absent);
        if (!absent && real.starts_with(point + "/") &&
            !std::ranges::contains(table, point, &MountEntry::point)) {
            return listed;
        }
    }
    return "";
}

std::string resolve_local_links(const std::vector<MountEntry>& table, const std::string& path) {
    constexpr int kLinksMax = 40;
    std::filesystem::path rest = path;
    for (int links = 0; links < kLinksMax; ++links) {
        std::filesystem::path next;
        bool has_followed = false;
        for (const std::filesystem::path& part : rest) {
            next /= part;
            const MountEntry* mount = mount_of_path(table, next.lexically_normal());
            if (has_followed || (mount != nullptr && mount->has_server())) {
                continue;
            }
            std::error_code no_link;
            const std::filesystem::path target = std::filesystem::read_symlink(next, no_link);
            has_followed = !no_link;
            next = has_followed ? next.parent_path() / target : next;
        }
        rest = std::move(next);
        if (!has_followed) {
            break;
        }
    }
    return rest.lexically_normal();
}

bool has_local_data(const std::string& path) {
    // Other file systems in user space, such as mergerfs, may be on local disks.
    static constexpr auto kRemoteFuse = std::to_array<std::string_view>(
        {"fuse.sshfs",
         "fuse.glusterfs",
         "fuse.ceph-fuse",
         "fuse.juicefs",
         "fuse.rclone",
         "fuse.s3fs"}
    );
    const std::vector<MountEntry> table = read_mount_table();
    const std::string real = resolve_local_links(table, path);
    const MountEntry* mount = mount_of_path(table, real);
    if (mount != nullptr && mount->has_server()) {
        return mount->type.starts_with("fuse") && !std::ranges::contains(kRemoteFuse, mount->type);
    }
    std::error_code absent;
    return (mount == nullptr || mount->point != "/run") && !std::filesystem::is_other(real, absent);
}

}  // namespace nl::io
