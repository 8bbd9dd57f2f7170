#pragma once
// Remembers the checksums of downloaded results in the user's cache directory, so that a local copy
// is recognized when its node is gone. Losing the record only makes `-resume` run more items.

#include "cli/context.h"

#include <set>
#include <string>
#include <utility>

namespace nl::cli {

/// Returns this program's directory in the user's cache, or "" if the user has none.
std::string user_cache_directory(const Environment& env);

class DownloadRecord {
public:
    DownloadRecord(const Environment& env, Doc job);

    /// Adds the files of one item: entries of the job's outputs, each with its "SHA256" and
    /// "LocalPath".
    void add(const Value::List& files);
    /// Returns the lists that were added, the oldest first.
    Value::List read() const;
    /// Returns the name and checksum of each result that release 0.3.1 downloaded, of all jobs.
    /// That release did not record where it wrote them.
    static std::set<std::pair<std::string, std::string>> read_without_paths(const Environment& env);

private:
    /// Empty if the user has no cache directory.
    std::string path_;
    bool has_pruned_{};
};

}  // namespace nl::cli
