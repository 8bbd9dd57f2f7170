#pragma once
// Access to a directory whose contents a task controls. No path leads outside of it, whatever links
// the task has planted. All functions block.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "io/unique_fd.h"

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

namespace nl::backup {

struct FileOwner {
    uid_t uid{};
    gid_t gid{};
};

class ConfinedDirectory {
public:
    /// Opens `relative` below the trusted path `base`.
    static Result<ConfinedDirectory> open(
        const std::string& base, const std::string& relative = ""
    );
    Result<ConfinedDirectory> subdirectory(const std::string& relative) const;

    /// Returns a path of the open directory, which child processes can use too.
    std::string path() const;
    Result<FileOwner> owner() const;
    bool has(const std::string& relative) const;
    std::optional<WallTime> modify_time(const std::string& relative) const;
    Result<std::vector<std::string>> list() const;
    /// Opens a regular file for reading. Errors: NotFound, InvalidArgument.
    Result<io::UniqueFd> open_file(const std::string& relative) const;
    /// Reads a regular file of at most a few MiB.
    Result<Bytes> read(const std::string& relative) const;

    /// The following take the name of a direct child. New files get this directory's owner.
    /// `size` extends the file with a hole. Only if `is_durable` is it synced to the disk.
    Result<void> write(
        const std::string& name, BytesView content, std::uint64_t size = 0, bool is_durable = false
    ) const;
    Result<ConfinedDirectory> make_subdirectory(const std::string& name) const;
    /// Replaces `name` with a named pipe of `writer`, and opens it for reading without blocking.
    Result<io::UniqueFd> make_pipe(const std::string& name, FileOwner writer) const;
    /// Removes a file or a tree. Succeeds if there is none.
    Result<void> remove(const std::string& name) const;

private:
    explicit ConfinedDirectory(int fd) : fd_(fd) {}
    Result<void> give_to_owner(int fd, const std::string& name) const;

    io::UniqueFd fd_;
};

/// Reads up to `size` bytes at `offset`; fewer only at the end of the file.
Result<Bytes> read_file_range(const io::UniqueFd& file, std::uint64_t offset, std::size_t size);

/// Returns the bytes that unprivileged users can still write to the file system of `path`.
std::int64_t free_disk_bytes(const std::string& path);

}  // namespace nl::backup
