#pragma once
// Selects the files of a directory to upload: all except local secrets, .git, job files and those
// matched by .dockerignore. Source: Docker's manual, "Build context".

#include "base/error.h"
#include "detect/source_tree.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

inline constexpr std::string_view kJobFileSuffix = ".nomad.hcl";
/// Follows the name of an edited job file, for the copy from before a merge.
inline constexpr std::string_view kJobFileCopySuffix = ".orig";

class IgnoreRules {
public:
    /// Parses the contents of a .dockerignore file.
    explicit IgnoreRules(std::string_view text = "");

    /// Returns true if `path` (relative, without "./") is ignored. The last rule that matches it or
    /// a parent directory wins.
    bool ignores(std::string_view path) const;
    /// Returns true if a `!` rule could re-include files in an ignored directory.
    bool has_exceptions() const;
    /// Returns true if a `!` rule matches the path, or a directory above it, and does not just
    /// undo an earlier rule, as in an allowlist.
    bool has_exception_for(std::string_view path) const;
    /// Returns true if a `!` rule names exactly this path.
    bool includes_by_name(std::string_view path) const;
    /// Appends the rules of a .gitignore file in the directory `prefix`, which is empty or ends in
    /// "/".
    void add_gitignore(std::string_view text, const std::string& prefix);

private:
    struct Rule {
        std::string pattern;
        bool is_exception{};
    };
    std::vector<Rule> rules_;
};

/// Reads the rules from the first of `paths` that exists. An unreadable file is an error, because
/// the files that it excludes would end up in the image.
Result<IgnoreRules> read_ignore_rules(const std::vector<std::string>& paths);

struct ProjectEntry {
    enum class Kind : unsigned char { File, Directory, Link };
    /// The path relative to the application's directory.
    std::string path;
    Kind kind{};
    std::int64_t size{};
    bool is_program{};
    /// The symlink target; empty for other files.
    std::string target{};
};

struct ProjectListing {
    /// Sorted, with directories before their contents.
    std::vector<ProjectEntry> entries;
    /// Warnings about files that were excluded, or included although git ignores them.
    std::vector<std::string> notes;
    /// True if files were excluded because they may be secret.
    bool has_secrets{};
};

/// Recursively lists the subdirectory `below`. Fails if it finds a private key, an unreadable file,
/// content that git has not fetched, or too many files. `is_site` means that anyone can read them.
Result<ProjectListing> list_project_files(
    const std::string& directory,
    const std::string& below,
    const IgnoreRules& rules,
    bool is_site = false
);
detect::SourceTree source_tree_of(const std::string& directory);
/// Copies `entries` into the existing directory `to`.
Result<void> copy_entries(
    const std::string& directory, const std::vector<ProjectEntry>& entries, const std::string& to
);

/// A private directory in TMPDIR, or else in /var/tmp, that is deleted when this object is
/// destroyed.
class ScratchDirectory {
public:
    static Result<ScratchDirectory> make();
    ScratchDirectory(ScratchDirectory&& other) noexcept;
    ScratchDirectory(const ScratchDirectory&) = delete;
    ScratchDirectory& operator=(const ScratchDirectory&) = delete;
    ~ScratchDirectory();

    const std::string& path() const { return path_; }

private:
    explicit ScratchDirectory(std::string path) : path_(std::move(path)) {}
    std::string path_;
};

/// Changes the working directory for this object's lifetime, because job and compose files contain
/// relative paths.
class ScopedWorkingDirectory {
public:
    explicit ScopedWorkingDirectory(const std::string& directory);
    ScopedWorkingDirectory(const ScopedWorkingDirectory&) = delete;
    ScopedWorkingDirectory& operator=(const ScopedWorkingDirectory&) = delete;
    ~ScopedWorkingDirectory();

private:
    std::string before_;
};

}  // namespace nl::cli
