#include "cli/deploy/project_files.h"

#include "agent/images/layer_files.h"
#include "base/strings.h"
#include "cli/deploy/python_packages.h"
#include "cli/result.h"
#include "detect/application.h"
#include "expr/capture_adapter.h"
#include "io/files.h"

#include <fmt/ranges.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <span>
#include <utility>

namespace nl::cli {
namespace {

constexpr std::size_t kProjectEntriesMax = 200'000;
constexpr std::int64_t kInspectedBytes = 8192;

using PathParts = std::span<const std::string_view>;

/// Returns true if the pattern matches the path or a parent directory. "**" matches any number of
/// directories.
bool matches_ignore_pattern(PathParts pattern, PathParts path) {
    if (pattern.empty() || path.empty()) {
        return pattern.empty();
    }
    if (pattern[0] == "**") {
        return matches_ignore_pattern(pattern.subspan(1), path) ||
               matches_ignore_pattern(pattern, path.subspan(1));
    }
    const bool fits =
        ::fnmatch(std::string(pattern[0]).c_str(), std::string(path[0]).c_str(), 0) == 0;
    // "**.log" also matches at any depth.
    return (fits && matches_ignore_pattern(pattern.subspan(1), path.subspan(1))) ||
           (pattern[0].starts_with("**") && matches_ignore_pattern(pattern, path.subspan(1)));
}

/// Returns true for names that suggest credentials or local data.
bool is_sensitive_name(std::string_view name) {
    return expr::contains_match(
        name,
        R"((?i)^\.env|^local_settings\.py$|^\.(npmrc|pypirc|htpasswd|dev\.vars)$|^auth\.json$)"
        R"(|\.(env|key|p12|pfx|jks|tfstate|tfvars|dump|(sqlite3?|db)(-wal|-shm|-journal)?)$)"
        R"(|(secret|credential|password|service.?account)[^.]*(\.(json|ya?ml|toml|ini|txt|cfg))?$)"
    );
}

/// Returns true for files that are private even if git does not ignore them.
bool is_local_secret(std::string_view name, std::string_view head) {
    if (name.starts_with(".env.") && !expr::contains_match(name, "example|sample|template|dist")) {
        return name.ends_with(".local") ||
               std::ranges::any_of(
                   expr::all_captures(head, R"(^(?:\xEF\xBB\xBF|export )?(\w+=\S+))"),
                   [](const std::string& line) { return !detect::is_public_assignment(line); }
               );
    }
    return name == ".env" || name == ".netrc" || name == ".git-credentials" ||
           name == "master.key" ||
           (name == ".npmrc" &&
            expr::contains_match(head, R"(_(auth|authToken|password)\s*=\s*"?[^\s$"])"));
}

bool is_private_key(std::string_view head) {
    // The set includes the bytes of a byte order mark.
    const std::string_view line =
        strings::split(strings::trim_left(head, " \t\n\v\f\r\xEF\xBB\xBF"), "\n", 2).front();
    return (line.starts_with("-----BEGIN ") && line.contains("PRIVATE KEY")) ||
           line.starts_with("PuTTY-User-Key-File-") ||
           (line.starts_with('{') && head.contains("\"private_key\"") &&
            head.contains("-----BEGIN "));
}

bool is_built_site_file(const std::string& name) {
    return expr::contains_match(
        name, R"((?i)\.(html?|css|m?js|wasm|woff2?|[ot]tf|eot|a?png|jpe?g|gif|svg|webp|avif|ico)\z)"
    );
}

std::string abbreviated_paths(const std::vector<std::string>& paths) {
    constexpr std::size_t kPathsListedMax = 8;
    const std::size_t count = std::min(paths.size(), kPathsListedMax);
    return fmt::format(
        "{}{}",
        fmt::join(std::span(paths).first(count), ", "),
        count < paths.size() ? fmt::format(" and {} more", paths.size() - count) : ""
    );
}

class ProjectLister {
public:
    ProjectLister(const std::string& directory, const IgnoreRules& rules, bool is_site)
        : directory_(directory), rules_(rules), is_source_site_(is_site) {}

    Result<ProjectListing> list(const std::string& below) {
        read_outer_git_files(below);
        // A build directory is served whole.
        is_source_site_ = is_source_site_ && below.empty() && !git_.ignores(git_path(below));
        NL_TRY_VOID(add_directory(below));
        if (!unpublished_.empty()) {
            out_.notes.push_back(fmt::format(
                "Not published, because git ignores them: {}. To include a file, add !PATH to "
                ".dockerignore.",
                abbreviated_paths(unpublished_)
            ));
        }
        if (!excluded_.empty()) {
            out_.has_secrets = true;
            out_.notes.push_back(fmt::format(
                "Not uploaded, because they may be secret: {}. Pass secrets with nomad-lite var "
                "set, or include a file with !PATH in .dockerignore.",
                abbreviated_paths(excluded_)
            ));
        }
        if (!untracked_.empty()) {
            out_.notes.push_back(fmt::format(
                "Uploaded although git ignores them: {}. To exclude a file, add it to "
                ".dockerignore.",
                abbreviated_paths(untracked_)
            ));
        }
        return std::move(out_);
    }

private:
    /// The rules of git use absolute paths without the first slash, since they may come from above.
    std::string git_path(const std::string& path) const {
        return strings::clean_path(directory_ + "/" + path).substr(1);
    }

    void read_git_files(const std::string& absolute) {
        const std::string prefix = absolute == "/" ? "" : absolute.substr(1) + "/";
        git_.add_gitignore(io::read_user_text(absolute + "/.gitignore").value_or(""), prefix);
        if (const auto modules = io::read_user_text(absolute + "/.gitmodules")) {
            for (const std::string& path :
                 expr::all_captures(*modules, R"(^\s*path\s*=\s*(.*\S))")) {
                submodules_.push_back(prefix + path);
            }
        }
    }

    /// Reads the files of the directories above `below`, up to the top of the repository.
    void read_outer_git_files(const std::string& below) {
        std::vector<std::string> parents;
        std::filesystem::path at = "/" + git_path(below);
        while (at.has_relative_path() && !io::exists(at / ".git")) {
            at = at.parent_path();
            parents.insert(parents.begin(), at);
        }
        for (const std::string& parent : parents) {
            if (at.has_relative_path() || parent.size() >= directory_.size()) {
                read_git_files(parent);
            }
        }
    }

    Result<void> add_directory(const std::string& below
    ) {  // NOLINT(misc-no-recursion): bounded by the length of a path
        namespace fs = std::filesystem;
        NL_TRY(const auto names, io::list_directory(directory_ + "/" + below));
        if (names.empty() && std::ranges::count(submodules_, git_path(below)) > 0) {
            return failure(
                "the git submodule {} is empty: run git submodule update --init and deploy from "
                "that checkout, or add it to .dockerignore",
                below
            );
        }
        if (!is_dependency(below + "/")) {
            read_git_files("/" + git_path(below));
        }
        std::vector<ProjectEntry>& entries = out_.entries;
        for (const std::string& name : names) {
            const std::string path = below.empty() ? name : below + "/" + name;
            const std::string file = directory_ + "/" + path;
            const bool is_taken = !rules_.ignores(path);
            if (name == ".git" || name.ends_with(kJobFileSuffix) ||
                name.ends_with(std::string(kJobFileSuffix).append(kJobFileCopySuffix)) ||
                (!is_taken && !rules_.has_exceptions())) {
                continue;
            }
            std::error_code error;
            const fs::file_status status = fs::symlink_status(file, error);
            if (!fs::is_regular_file(status) &&
                (name == ".env" || name == ".ssh" || name == ".aws") &&
                !rules_.includes_by_name(path)) {
                excluded_.insert(excluded_.end(), is_taken ? 1U : 0U, path);
            } else if (fs::is_directory(status)) {
                entries.push_back({path, ProjectEntry::Kind::Directory});
                const std::size_t count = entries.size();
                const auto added = add_directory(path);
                if (!is_taken && entries.size() == count) {
                    entries.pop_back();
                } else if (!added) {
                    return added;
                }
            } else if (is_taken && fs::is_symlink(status)) {
                entries.push_back(
                    {path, ProjectEntry::Kind::Link, 0, false, fs::read_symlink(file, error)}
                );
            } else if (is_taken && fs::is_regular_file(status)) {
                NL_TRY_VOID(add_file(
                    path, name, (status.permissions() & fs::perms::owner_exec) != fs::perms::none
                ));
            }
            if (entries.size() > kProjectEntriesMax) {
                return failure(
                    "the directory has more than {} files: add unneeded files to .dockerignore",
                    kProjectEntriesMax
                );
            }
        }
        return {};
    }

    static bool is_dependency(const std::string& path) {
        return path.contains("node_modules/") || path.contains("vendor/") ||
               path.contains("site-packages/");
    }

    Result<void> add_file(const std::string& path, const std::string& name, bool is_program) {
        const std::string file = directory_ + "/" + path;
        NL_TRY(const Bytes head, agent::read_file_part(file, 0, kInspectedBytes));
        const bool is_requested = rules_.includes_by_name(path);
        const bool is_untracked =
            !is_requested && !is_dependency(path) && git_.ignores(git_path(path));
        if ((!is_requested && is_local_secret(name, head)) ||
            (is_untracked && (is_private_key(head) || is_sensitive_name(name)))) {
            excluded_.push_back(path);
            return {};
        }
        if (is_source_site_ && is_untracked && !is_built_site_file(name) &&
            !rules_.has_exception_for(path)) {
            unpublished_.insert(unpublished_.end(), name == ".DS_Store" ? 0U : 1U, path);
            return {};
        }
        // Packages such as Tornado publish keys for their tests.
        if (is_private_key(head) && !is_in_python_package(directory_, path)) {
            return failure(
                "{} is a private key, and anyone with access to the image could read it: add it to "
                ".dockerignore, and pass it to the job with nomad-lite var put",
                path
            );
        }
        if (head.starts_with("version https://git-lfs.github.com/spec/")) {
            return failure(
                "{} is a Git LFS pointer instead of the file: run git lfs pull and deploy from "
                "that checkout, or add it to .dockerignore",
                path
            );
        }
        // An ignored directory usually holds build output.
        if (is_untracked && name != ".DS_Store" && !git_.ignores(git_path(path + "/.."))) {
            untracked_.push_back(path);
        }
        NL_TRY(const std::int64_t size, agent::size_of_file(file));
        out_.entries.push_back({path, ProjectEntry::Kind::File, size, is_program});
        return {};
    }

    const std::string& directory_;
    const IgnoreRules& rules_;
    /// True if the directory is published, and is also where its author keeps other files.
    bool is_source_site_;
    IgnoreRules git_;
    std::vector<std::string> submodules_;
    std::vector<std::string> excluded_;
    std::vector<std::string> untracked_;
    std::vector<std::string> unpublished_;
    ProjectListing out_;
};

}  // namespace

Result<IgnoreRules> read_ignore_rules(const std::vector<std::string>& paths) {
    const auto path = std::ranges::find_if(paths, io::exists);
    if (path == paths.end()) {
        return IgnoreRules();
    }
    NL_TRY(const std::string text, io::read_user_text(*path));
    return IgnoreRules(text);
}

IgnoreRules::IgnoreRules(std::string_view text) {
    for (std::string_view line : strings::split(text, "\n")) {
        line = strings::trim(line);
        const bool is_exception = line.starts_with('!');
        if (line.empty() || line.starts_with('#')) {
            continue;
        }
        const std::string clean =
            strings::clean_path(strings::trim(line.substr(is_exception ? 1 : 0)));
        rules_.push_back({std::string(strings::trim_left(clean, "/")), is_exception});
    }
}

bool IgnoreRules::ignores(std::string_view path) const {
    const auto parts = strings::split(path, "/");
    bool is_ignored = false;
    for (const Rule& rule : rules_) {
        if (matches_ignore_pattern(strings::split(rule.pattern, "/"), parts)) {
            is_ignored = !rule.is_exception;
        }
    }
    return is_ignored;
}

bool IgnoreRules::has_exceptions() const {
    return std::ranges::any_of(rules_, &Rule::is_exception);
}

bool IgnoreRules::has_exception_for(std::string_view path) const {
    bool is_ignored = false;
    for (const Rule& rule : rules_) {
        if (matches_ignore_pattern(strings::split(rule.pattern, "/"), strings::split(path, "/"))) {
            if (rule.is_exception && !is_ignored) {
                return true;
            }
            is_ignored = !rule.is_exception;
        }
    }
    return false;
}

bool IgnoreRules::includes_by_name(std::string_view path) const {
    return std::ranges::any_of(rules_, [&](const Rule& rule) {
        return rule.is_exception && rule.pattern == path;
    });
}

void IgnoreRules::add_gitignore(std::string_view text, const std::string& prefix) {
    const std::string literal = strings::replace_all(prefix, "[", "\\[");
    for (std::string_view line : strings::split(text, "\n")) {
        const bool is_exception = line.starts_with('!');
        line = strings::trim_right(line.substr(is_exception ? 1 : 0), " \t\r/");
        if (!line.empty() && !line.starts_with('#')) {
            // Unlike in Docker, a name without a slash matches at any depth.
            rules_.push_back(
                {fmt::format(
                     "{}{}{}",
                     literal,
                     line.contains('/') ? "" : "**/",
                     strings::trim_left(line, "/")
                 ),
                 is_exception}
            );
        }
    }
}

Result<ProjectListing> list_project_files(
    const std::string& directory, const std::string& below, const IgnoreRules& rules, bool is_site
) {
    return ProjectLister(directory, rules, is_site).list(below);
}

detect::SourceTree source_tree_of(const std::string& directory) {
    const auto at = [directory](const std::string& path) {
        return (std::filesystem::path(directory) / path).string();
    };
    return {
        .read = [at](const std::string& path) { return io::read_user_text(at(path)); },
        .list = [at](const std::string& path
                ) { return io::list_directory(at(path)).value_or(std::vector<std::string>()); },
        .has = [at](const std::string& path) { return io::exists(at(path)); },
        .is_binary =
            [at](const std::string& path) {
                return ::access(at(path).c_str(), X_OK) == 0 &&
                       agent::read_file_part(at(path), 0, 4).value_or("") == "\177ELF";
            },
    };
}

Result<void> copy_entries(
    const std::string& directory, const std::vector<ProjectEntry>& entries, const std::string& to
) {
    namespace fs = std::filesystem;
    for (const ProjectEntry& entry : entries) {
        const std::string from = directory + "/" + entry.path;
        const std::string copy = to + "/" + entry.path;
        std::error_code error;
        if (entry.kind == ProjectEntry::Kind::Directory) {
            if (fs::create_directory(copy, error)) {
                fs::permissions(
                    copy, fs::status(from, error).permissions() | fs::perms::owner_all, error
                );
            }
        } else if (entry.kind == ProjectEntry::Kind::Link) {
            fs::create_symlink(entry.target, copy, error);
        } else if (fs::create_hard_link(from, copy, error); error) {
            fs::copy_file(from, copy, error);
        }
        if (error) {
            return failure(
                "cannot copy {} to {}: {}; if that file system is full, set TMPDIR to a directory "
                "with more space",
                entry.path,
                to,
                error.message()
            );
        }
    }
    return {};
}

Result<ScratchDirectory> ScratchDirectory::make() {
    // /tmp is often in memory, and too small for a build context and its layers.
    const char* const chosen = std::getenv("TMPDIR");  // NOLINT(concurrency-mt-unsafe): only read
    std::string path = "/tmp";
    for (const char* base : {chosen, "/var/tmp"}) {
        if (base != nullptr && ::access(base, W_OK | X_OK) == 0) {
            path = base;
            break;
        }
    }
    path += "/nomad-lite-deploy.XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) {
        return failure("cannot create the temporary directory {}: {}", path, std::strerror(errno));
    }
    return ScratchDirectory(std::move(path));
}

ScratchDirectory::ScratchDirectory(ScratchDirectory&& other) noexcept
    : path_(std::exchange(other.path_, {})) {}

ScratchDirectory::~ScratchDirectory() {
    std::error_code ignored;
    if (!path_.empty()) {
        std::filesystem::remove_all(path_, ignored);
    }
}

ScopedWorkingDirectory::ScopedWorkingDirectory(const std::string& directory) {
    std::error_code ignored;
    before_ = std::filesystem::current_path(ignored);
    std::filesystem::current_path(directory, ignored);
}

ScopedWorkingDirectory::~ScopedWorkingDirectory() {
    std::error_code ignored;
    std::filesystem::current_path(before_, ignored);
}

}  // namespace nl::cli
