#pragma once
// Tells whether a path names the same directory on two machines. It needs only the C library,
// because the launcher of tasks uses it too.

#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

namespace nl::io {

struct NetworkFileSystem {
    /// The start of its type in /proc/mounts.
    std::string_view name;
    std::uint32_t magic;
};
/// Those whose inode numbers are the same for all clients.
inline constexpr std::array<NetworkFileSystem, 7> kNetworkFileSystems{{
    {"nfs", 0x6969},
    {"cifs", 0xFF534D42},
    {"smb3", 0xFE534D42},
    {"ceph", 0x00C36400},
    {"lustre", 0x0BD00BD0},
    {"gpfs", 0x47504653},
    {"beegfs", 0x19830326},
}};

inline bool is_on_network(const char* path) {
    struct statfs system{};
    return ::statfs(path, &system) == 0 && std::ranges::count(
                                               kNetworkFileSystems,
                                               static_cast<std::uint32_t>(system.f_type),
                                               &NetworkFileSystem::magic
                                           ) > 0;
}

struct DirectoryIdentity {
    std::uint64_t inode{};
    /// Zero on a network file system. Otherwise it differs between machines, even cloned ones.
    std::uint64_t disk{};

    static DirectoryIdentity of(const char* path) {
        struct stat directory{};
        if (::stat(path, &directory) != 0 || is_on_network(path)) {
            return {directory.st_ino, 0};
        }
        std::array<char, 36> boot{};
        std::size_t size = 0;
        if (std::FILE* file = std::fopen("/proc/sys/kernel/random/boot_id", "re")) {
            size = std::fread(boot.data(), 1, boot.size(), file);
            std::fclose(file);
        }
        return {
            directory.st_ino, std::hash<std::string_view>()({boot.data(), size}) ^ directory.st_dev
        };
    }

    /// A file server has the directory on a disk of its own.
    bool matches(const DirectoryIdentity& other) const {
        return inode == other.inode && (disk == other.disk || disk == 0 || other.disk == 0);
    }
};

/// Tells a missing file system from a deleted directory. Device numbers may change with each boot,
/// so a file system is known by its type and its top directory.
struct FileSystemIdentity {
    /// The mount point, or a subvolume below it.
    std::string top{};
    DirectoryIdentity identity{};
    std::uint64_t type{};

    static FileSystemIdentity at(const std::string& top) {
        struct statfs system{};
        ::statfs(top.c_str(), &system);
        return {top, DirectoryIdentity::of(top.c_str()), static_cast<std::uint32_t>(system.f_type)};
    }

    std::string str() const {
        return std::to_string(identity.inode) + " " + std::to_string(identity.disk) + " " +
               std::to_string(type) + " " + top;
    }

    /// The result for an invalid text holds no directory.
    static FileSystemIdentity parse(const char* text) {
        FileSystemIdentity out;
        int size = 0;
        constexpr const char* kFormat = "%" SCNu64 " %" SCNu64 " %" SCNu64 " %n";
        if (std::sscanf(text, kFormat, &out.identity.inode, &out.identity.disk, &out.type, &size) ==
            3) {
            out.top = text + size;
        }
        return out;
    }

    /// Returns true if this file system is mounted, and is where the directory is or would be.
    bool holds(std::string directory, bool is_same_machine) const {
        struct stat mounted{};
        const FileSystemIdentity found = at(top);
        if (::stat(top.c_str(), &mounted) != 0 || found.type != type ||
            found.identity.inode != identity.inode ||
            (!is_same_machine && found.identity.disk != identity.disk)) {
            return false;
        }
        struct stat nearest{};
        while (::stat((directory + "/").c_str(), &nearest) != 0 && directory.contains('/')) {
            directory.resize(directory.rfind('/'));
        }
        return nearest.st_dev == mounted.st_dev;
    }
};

}  // namespace nl::io
