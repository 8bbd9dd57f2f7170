#pragma once
// Keeps connections from using up the descriptors that the log and snapshots need.

#include <cstdint>

namespace nl::io {

enum class FileRoom : unsigned char {
    Enough,
    /// What is left is for servers, the API and files: no further node.
    Scarce,
    /// What is left is for files.
    None,
};

/// For a process that may have `limit` files open and was just given the descriptor `fd`. The
/// system gives the lowest free number, so at least as many are open.
FileRoom file_room(int fd, std::uint64_t limit);
/// The same for this process, whose soft limit is raised to the hard one when it gets near. Not
/// sooner: programs that it starts inherit the limit, and some fail with a high one.
FileRoom make_file_room(int fd);
std::uint64_t open_files_limit();

}  // namespace nl::io
