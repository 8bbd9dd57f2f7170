#pragma once
// Walks a tree that a running task may change at any moment, so no path is resolved through a
// symbolic link. It also defines which attributes a copy keeps. Paths are relative to the tree's
// root, which is "". All functions block.

#include "base/error.h"
#include "io/unique_fd.h"
#include "protocol/volume_calls.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::drivers {

/// Returns a path to an open file, for functions that have no variant with a descriptor.
std::string descriptor_path(const io::UniqueFd& file);

/// Describes errno. NotFound means that the path no longer leads to a file of the expected type.
std::unexpected<Error> tree_error(std::string_view action, const std::string& path);

template <class T>
bool has_vanished(const Result<T>& result) {
    return !result && result.error().code == ErrorCode::NotFound;
}

Result<io::UniqueFd> open_tree_root(const std::string& root);
/// Opens a directory if `flags` has O_DIRECTORY, and a regular file otherwise.
Result<io::UniqueFd> open_in_tree(const io::UniqueFd& root, const std::string& path, int flags);

/// A file, named through a descriptor of its directory.
struct TreeEntry {
    io::UniqueFd directory;
    std::string name;

    std::string path() const { return descriptor_path(directory) + "/" + name; }
};
Result<TreeEntry> find_in_tree(const io::UniqueFd& root, const std::string& path);

/// The order of the walk: by name, and a directory's contents directly after the directory.
bool is_walked_before(std::string_view a, std::string_view b);

/// Returns false to end the walk.
using TreeVisitor = std::function<Result<bool>(const std::string& path)>;
/// Visits `path` and what it contains, as far as they are not before `from`.
Result<bool> walk_tree(
    const io::UniqueFd& root,
    const std::string& path,
    const std::string& from,
    const TreeVisitor& visit
);

/// Returns a file's type, owner, mode, time, links and extended attributes, without block hashes.
/// `location` is as from TreeEntry::path().
Result<protocol::VolumeFile> describe_tree_entry(
    const std::string& location, const std::string& path
);
/// Applies them to an entry of the same type, in a tree that no task can change.
Result<void> set_tree_metadata(const std::string& location, const protocol::VolumeFile& file);

}  // namespace nl::drivers
