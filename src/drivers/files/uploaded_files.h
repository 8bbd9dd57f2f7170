#pragma once
// Deletes a finished item's copy of an upload, which the scheduler no longer counts, and keeps
// whatever the item wrote.

#include "base/error.h"

#include <string>

namespace nl::drivers {

/// Gives the directories below `directory` its own mode, for a container whose user is not known.
/// Call it before the task starts.
void make_directories_writable(const std::string& directory);
/// Records the files in `directory`, which is below `alloc_dir`. Call it before the task starts.
Result<void> record_uploaded_files(const std::string& alloc_dir, const std::string& directory);
/// Deletes the recorded files that are unchanged. The others go with the allocation.
void delete_uploaded_files(const std::string& alloc_dir);
/// Empties the private /tmp of a task that has exited.
void delete_temporary_files(const std::string& alloc_dir, const std::string& task);

}  // namespace nl::drivers
