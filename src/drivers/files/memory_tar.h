#pragma once

#include "base/time.h"

#include <memory>
#include <string>
#include <string_view>

struct archive;

namespace nl::drivers {

/// Builds a POSIX ustar archive of small files in memory. The files belong to root.
class MemoryTar {
public:
    /// `modified` is the modification time of every file.
    explicit MemoryTar(WallTime modified = {});
    MemoryTar(const MemoryTar&) = delete;
    MemoryTar& operator=(const MemoryTar&) = delete;

    /// Adds a file. Returns false, and adds nothing, if the name does not fit the format: 100
    /// bytes, plus 155 for leading directories.
    bool add(const std::string& name, std::string_view content, unsigned mode = 0644);
    /// Finishes and returns the archive. Nothing may be added afterwards.
    std::string take();

private:
    WallTime modified_;
    /// The archive's bytes so far. Must outlive `writer_`, which appends to it when it is freed.
    std::string out_;
    std::unique_ptr<::archive, int (*)(::archive*)> writer_;
};

/// Returns the contents of the archive's first entry; empty unless that is a regular file.
std::string first_file_in_tar(std::string_view tar);

}  // namespace nl::drivers
