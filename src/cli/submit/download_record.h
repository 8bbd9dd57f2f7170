#pragma once
// Remembers the checksums of downloaded results in the user's cache directory, so that a local copy
// is recognized when its node is gone. Losing the record only makes `-resume` run more items.

#include "cli/context.h"

#include <string>

namespace nl::cli {

class DownloadRecord {
public:
    DownloadRecord(const Environment& env, Doc job);

    /// Adds the files of one item: entries of the job's outputs, each with its "SHA256".
    void add(const Value::List& files);
    /// Returns the lists that were added, the oldest first.
    Value::List read() const;

private:
    /// Empty if the user has no cache directory.
    std::string path_;
    bool has_pruned_{};
};

}  // namespace nl::cli
