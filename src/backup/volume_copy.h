#pragma once
// Detects changes in a volume that is in use, and maintains a local copy of it. A task may change
// the volume at any moment, so no path is resolved through a symbolic link. All functions block.

#include "base/error.h"
#include "base/time.h"
#include "io/unique_fd.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace nl::backup {

struct VolumeSurvey {
    /// Covers the names, sizes and change times of all files.
    std::uint64_t digest{};
    std::int64_t disk_bytes{};
    WallTime last_change;
};

Result<VolumeSurvey> survey_volume(const std::string& path);
/// Ensures that every write from now on changes the digest of a survey that was just made. Without
/// this, writes in the same clock tick or through a memory mapping could go unnoticed.
Result<void> expose_later_writes(const std::string& path, const VolumeSurvey& survey);

/// Moves a directory that no task can change to the path `to`, which must not exist. Across file
/// systems, it is copied with its owners, modes, links and holes, and then deleted.
Result<void> move_tree(const std::string& from, const std::string& to);

class VolumeCopy {
public:
    /// Called between files and blocks. Returning an error interrupts the update.
    using CheckCanContinue = std::function<Result<void>()>;

    /// Prepares an empty copy in a new directory below `parent`, and deletes the copies that killed
    /// processes have left there. `disk_bytes` is the size of `source`.
    static Result<std::unique_ptr<VolumeCopy>> create(
        const std::string& source, const std::string& parent, std::int64_t disk_bytes
    );
    /// Deletes the copy.
    ~VolumeCopy();
    VolumeCopy(const VolumeCopy&) = delete;
    VolumeCopy& operator=(const VolumeCopy&) = delete;

    /// Copies what has changed since the last update, and returns whether there was anything. If
    /// there was not, the copy equals the source as it was when this call began. Set `is_paused`
    /// if no writer runs. Errors: ResourceExhausted if the copy would take more than half of the
    /// free space.
    Result<bool> update(bool is_paused, const CheckCanContinue& check);
    std::string path() const { return directory_ + "/volume"; }

private:
    friend Result<void> move_tree(const std::string& from, const std::string& to);
    struct Entry;
    class Pass;
    VolumeCopy();

    std::string source_;
    std::string directory_;
    /// Locked for as long as the copy is in use.
    io::UniqueFd lock_;
    /// The error if the file system cannot share blocks with the source and has too little space.
    Result<void> has_room_;
    std::unique_ptr<Entry> root_;
};

}  // namespace nl::backup
