#pragma once
// Puts downloaded results into the user's directory without destroying a file. A file that no
// download wrote is saved first. The user's cache directory has the record of what downloads wrote,
// and losing it only saves more files.

#include "cli/context.h"

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace nl::cli {

class ResultFiles {
public:
    /// Files are saved below `directory`.
    ResultFiles(const Context& context, std::string directory);

    /// Makes way for the file `result` with this SHA-256, which the caller then renames to `path`.
    Result<void> prepare(
        const std::string& result, const std::string& path, const std::string& checksum
    );
    /// Gives a result another name, and puts back the file that it had displaced. Errors: `from` is
    /// not, or is no longer, only a download.
    Result<void> rename(const std::string& from, const std::string& to);

private:
    std::string mark_of(const std::string& path, const std::string& checksum) const;
    bool was_downloaded(const std::string& path, const std::string& checksum);
    void record(const std::string& path, const std::string& checksum);
    Result<void> save(const std::filesystem::path& path);

    const Context& context_;
    const std::string directory_;
    const WallTime started_;
    /// Empty if the user has no cache directory.
    std::string record_path_;
    /// A hash of each path and checksum that a download wrote.
    std::set<std::string> downloaded_;
    /// See DownloadRecord::read_without_paths(). Unset until the records have been read.
    std::optional<std::set<std::pair<std::string, std::string>>> without_paths_;
    /// Where this command has saved each file.
    std::map<std::string, std::string> saved_;
};

}  // namespace nl::cli
