#pragma once
// Writes a tar archive piece by piece. All functions block.

#include "base/bytes.h"
#include "base/error.h"
#include "io/unique_fd.h"
#include "protocol/volume_calls.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

struct archive;

namespace nl::drivers {

class TarWriter {
public:
    /// `give` takes the next bytes, and returns whether more are wanted. If not, every call fails
    /// with Cancelled.
    explicit TarWriter(std::function<bool(Bytes)> give);
    /// Without end(), the archive does not get the trailer that would make it look complete.
    ~TarWriter() { has_left_ = true; }
    TarWriter(const TarWriter&) = delete;
    TarWriter& operator=(const TarWriter&) = delete;

    /// Adds `path` of a tree (tree_walk.h) with its contents. Sockets, pipes, devices and files
    /// that vanish meanwhile are left out. Errors: TooLarge if it is nested too deeply.
    Result<void> add_tree(const io::UniqueFd& root, const std::string& path);
    /// Adds `path` alone.
    Result<void> add_tree_entry(const io::UniqueFd& root, const std::string& path);

    /// Starts an entry, whose contents the next calls of write() provide. Zeros fill up the rest.
    Result<void> add(const protocol::VolumeFile& file);
    Result<void> write(BytesView data);
    Result<void> end();

private:
    Result<void> add_file(const protocol::VolumeFile& file, const io::UniqueFd& content);
    Result<void> copy(const io::UniqueFd& file, std::int64_t at, std::int64_t end);
    Result<void> skip(std::int64_t size);
    Result<void> check(int status) const;

    std::function<bool(Bytes)> give_;
    bool has_left_{false};
    /// The first name of each file that has several.
    StringMap linked_;
    std::unique_ptr<::archive, int (*)(::archive*)> archive_;
};

}  // namespace nl::drivers
