#include "backup/tree_merge.h"

#include "backup/confined_directory.h"
#include "drivers/files/tree_walk.h"
#include "io/entropy.h"
#include "io/files.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace nl::backup {
namespace {

using io::UniqueFd;

constexpr std::size_t kMergeDepthMax = 200;
constexpr std::size_t kMergeBlockBytes = 1U << 20;
constexpr int kMergeOpenFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
/// A directory with one of these is that of PostgreSQL, MySQL or MariaDB, MongoDB, or Redis.
constexpr std::array kDatabaseMarks{
    "PG_VERSION", "pg_wal", "ibdata1", "WiredTiger", "appendonlydir", "dump.rdb"
};
constexpr std::array<std::string_view, 3> kSqliteLogSuffixes{"-wal", "-shm", "-journal"};
constexpr std::string_view kSqliteHeader = "SQLite format 3";

std::unexpected<Error> merge_error(std::string_view verb, const std::string& path) {
    return fail(ErrorCode::Unavailable, "cannot {} {}: {}", verb, path, std::strerror(errno));
}

std::optional<struct stat> status_in(const UniqueFd& directory, const std::string& name) {
    struct stat info{};
    return ::fstatat(directory.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0
               ? std::optional(info)
               : std::nullopt;
}

UniqueFd open_in(const UniqueFd& directory, const std::string& name, int flags = 0) {
    return UniqueFd(::openat(directory.get(), name.c_str(), kMergeOpenFlags | flags));
}

std::string link_target(const UniqueFd& directory, const std::string& name) {
    std::error_code ignored;
    return std::filesystem::read_symlink(drivers::descriptor_path(directory) + "/" + name, ignored);
}

bool is_data_directory(const UniqueFd& directory) {
    return std::ranges::any_of(kDatabaseMarks, [&](const char* mark) {
        return status_in(directory, mark).has_value();
    });
}

bool is_sqlite_file(const UniqueFd& directory, const std::string& name) {
    const auto info = status_in(directory, name);
    return info && S_ISREG(info->st_mode) &&
           read_file_range(open_in(directory, name), 0, kSqliteHeader.size()).value_or("") ==
               kSqliteHeader;
}

/// SQLite would apply a log to a database that it does not belong to.
bool would_damage_sqlite(
    const UniqueFd& from, const UniqueFd& to, const std::string& name, const MergeOptions& options
) {
    for (const std::string_view suffix : kSqliteLogSuffixes) {
        const bool meets_log =
            status_in(to, name + std::string(suffix)) && is_sqlite_file(from, name);
        if (meets_log || (name.ends_with(suffix) &&
                          is_sqlite_file(to, name.substr(0, name.size() - suffix.size())))) {
            return true;
        }
    }
    return options.is_in_use && options.replaces && is_sqlite_file(to, name);
}

bool has_same_contents(
    const UniqueFd& from, const UniqueFd& to, const std::string& name, const struct stat& info
) {
    if (!S_ISREG(info.st_mode)) {
        return link_target(from, name) == link_target(to, name);
    }
    const UniqueFd restored = open_in(from, name);
    const UniqueFd present = open_in(to, name);
    for (std::uint64_t at = 0; at <= static_cast<std::uint64_t>(info.st_size);
         at += kMergeBlockBytes) {
        const auto block = read_file_range(restored, at, kMergeBlockBytes);
        if (!block || block != read_file_range(present, at, kMergeBlockBytes)) {
            return false;
        }
    }
    return true;
}

Result<void> copy_attributes(
    const UniqueFd& from, const UniqueFd& to, const struct stat& info, const std::string& path
) {
    // The owner comes first, because changing it clears the setuid bit. Like restic, an agent that
    // is not root does without.
    if (::fchown(to.get(), info.st_uid, info.st_gid) != 0 && errno != EPERM) {
        return merge_error("set the owner of", path);
    }
    std::string names(XATTR_LIST_MAX, '\0');
    names.resize(static_cast<std::size_t>(
        std::max<ssize_t>(::flistxattr(from.get(), names.data(), names.size()), 0)
    ));
    std::string value(names.empty() ? 0 : XATTR_SIZE_MAX, '\0');
    for (std::size_t at = 0; at < names.size(); at = names.find('\0', at) + 1) {
        const char* const name = &names.at(at);
        const ssize_t size = ::fgetxattr(from.get(), name, value.data(), value.size());
        if (size >= 0 &&
            ::fsetxattr(to.get(), name, value.data(), static_cast<std::size_t>(size), 0) != 0 &&
            errno != ENOTSUP && errno != EPERM) {
            return merge_error("set the attributes of", path);
        }
    }
    const std::array times{info.st_atim, info.st_mtim};
    if (::fchmod(to.get(), info.st_mode & ALLPERMS) != 0 ||
        ::futimens(to.get(), times.data()) != 0) {
        return merge_error("set the mode of", path);
    }
    return {};
}

/// Copies a file or a link to another file system, as `copy`.
Result<void> copy_entry(
    const UniqueFd& from,
    const UniqueFd& to,
    const std::string& name,
    const std::string& copy,
    const struct stat& info
) {
    if (!S_ISREG(info.st_mode)) {
        const int made = S_ISLNK(info.st_mode)
                             ? ::symlinkat(link_target(from, name).c_str(), to.get(), copy.c_str())
                             : ::mknodat(to.get(), copy.c_str(), info.st_mode, info.st_rdev);
        const bool is_owned =
            made == 0 &&
            (::fchownat(to.get(), copy.c_str(), info.st_uid, info.st_gid, AT_SYMLINK_NOFOLLOW) ==
                 0 ||
             errno == EPERM);
        return is_owned ? Result<void>() : merge_error("create", name);
    }
    const UniqueFd source = open_in(from, name);
    const UniqueFd target(
        ::openat(to.get(), copy.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR)
    );
    if (!source || !target) {
        return merge_error("create", name);
    }
    for (off_t at = 0; at < info.st_size;) {
        if (::sendfile(target.get(), source.get(), &at, kMergeBlockBytes) <= 0) {
            return merge_error("write", name);
        }
    }
    NL_TRY_VOID(copy_attributes(source, target, info, name));
    return ::fsync(target.get()) == 0 ? Result<void>() : merge_error("write", name);
}

/// Returns 0, or -1 with errno, which is EEXIST if `name` exists and may not be replaced.
int rename_into(
    const UniqueFd& from,
    const std::string& old_name,
    const UniqueFd& to,
    const std::string& name,
    bool replaces
) {
    const int renamed = ::renameat2(
        from.get(), old_name.c_str(), to.get(), name.c_str(), replaces ? 0 : RENAME_NOREPLACE
    );
    // NFS lacks that flag.
    if (renamed == 0 || errno != EINVAL ||
        ::linkat(from.get(), old_name.c_str(), to.get(), name.c_str(), 0) != 0) {
        return renamed;
    }
    return ::unlinkat(from.get(), old_name.c_str(), 0);
}

class TreeMerge {
public:
    explicit TreeMerge(const MergeOptions& options) : options_(options) {}

    /// `to` is not open if the target lacks the directory. `path` is empty or ends with a slash.
    // NOLINTNEXTLINE(misc-no-recursion): it ends at kMergeDepthMax.
    Result<void> check(const UniqueFd& from, const UniqueFd& to, const std::string& path) const {
        if (static_cast<std::size_t>(std::ranges::count(path, '/')) > kMergeDepthMax) {
            return fail(
                ErrorCode::TooLarge, "directories are nested more than {} deep", kMergeDepthMax
            );
        }
        if (is_data_directory(to) || (options_.is_volume && is_data_directory(from))) {
            return refuse(
                path.empty() ? "the directory" : path, "the data directory of a database"
            );
        }
        NL_TRY(const auto names, io::list_directory(drivers::descriptor_path(from)));
        for (const std::string& name : names) {
            if (const auto info = status_in(from, name); info && S_ISDIR(info->st_mode)) {
                NL_TRY_VOID(check(
                    open_in(from, name, O_DIRECTORY),
                    open_in(to, name, O_DIRECTORY),
                    path + name + "/"
                ));
            } else if (would_damage_sqlite(from, to, name, options_)) {
                return refuse(path + name, "part of an SQLite database that may be open");
            }
        }
        return {};
    }

    // NOLINTNEXTLINE(misc-no-recursion): check() has limited the depth.
    Result<void> merge(const UniqueFd& from, const UniqueFd& to, const std::string& path) {
        // A user other than root could not move files out of a read-only directory.
        ::fchmod(from.get(), S_IRWXU);
        NL_TRY(auto names, io::list_directory(drivers::descriptor_path(from)));
        std::ranges::sort(names);
        for (const std::string& name : names) {
            const auto info = status_in(from, name);
            if (!info) {
                return merge_error("read the restored", path + name);
            }
            if (!S_ISDIR(info->st_mode)) {
                NL_TRY_VOID(merge_file(from, to, name, *info, path + name));
                continue;
            }
            const bool is_new = ::mkdirat(to.get(), name.c_str(), S_IRWXU) == 0;
            if (!is_new && errno != EEXIST) {
                return merge_error("create", path + name);
            }
            const UniqueFd source = open_in(from, name, O_DIRECTORY);
            const UniqueFd target = open_in(to, name, O_DIRECTORY);
            if (!target) {
                note_conflict(path + name);
                continue;
            }
            // The attributes are set even after a failure, so that the directory stays usable.
            const Result<void> merged = merge(source, target, path + name + "/");
            ::fchmod(source.get(), info->st_mode | S_IRWXU);
            NL_TRY_VOID(
                is_new ? copy_attributes(source, target, *info, path + name) : Result<void>()
            );
            NL_TRY_VOID(merged);
        }
        return {};
    }

    const MergeResult& result() const { return result_; }

private:
    std::unexpected<Error> refuse(const std::string& path, const char* what) const {
        return fail(
            ErrorCode::FailedPrecondition,
            "{} is {}, which single files would corrupt, so nothing was restored: {}",
            path,
            what,
            options_.is_volume ? "restore the whole volume, or get a copy with -output"
                               : "choose another directory"
        );
    }

    void note_conflict(const std::string& path) {
        result_.first_conflict = result_.conflicts++ == 0 ? path : result_.first_conflict;
    }

    Result<void> merge_file(
        const UniqueFd& from,
        const UniqueFd& to,
        const std::string& name,
        const struct stat& info,
        const std::string& path
    ) {
        if (const auto present = status_in(to, name);
            present && (!options_.replaces || S_ISDIR(present->st_mode))) {
            const bool is_alike = (present->st_mode & S_IFMT) == (info.st_mode & S_IFMT) &&
                                  present->st_size == info.st_size;
            if (is_alike && has_same_contents(from, to, name, info)) {
                ++result_.identical;
            } else {
                note_conflict(path);
            }
            return {};
        }
        Result<void> moved;
        if (rename_into(from, name, to, name, options_.replaces) != 0) {
            if (errno != EXDEV) {
                return merge_error("create", path);
            }
            const std::string copy = ".nomad-restore-" + io::random_uuid().str();
            moved = copy_entry(from, to, name, copy, info);
            if (moved && rename_into(to, copy, to, name, options_.replaces) != 0) {
                moved = merge_error("create", path);
            }
            ::unlinkat(to.get(), copy.c_str(), 0);
        }
        result_.restored += moved ? 1 : 0;
        return moved;
    }

    MergeOptions options_;
    MergeResult result_;
};

std::string count_of_files(std::int64_t count) {
    return fmt::format("{} file{}", count, count == 1 ? "" : "s");
}

}  // namespace

std::string MergeResult::summary(std::string_view place) const {
    return fmt::format(
        "Restored {} into {}.{}",
        count_of_files(restored),
        place,
        identical == 0
            ? ""
            : fmt::format(" {} had the same contents already.", count_of_files(identical))
    );
}

Result<void> MergeResult::check_complete(const MergeOptions& options) const {
    if (conflicts == 0) {
        return {};
    }
    return fail(
        ErrorCode::Conflict,
        "{}{} from the backup and stayed unchanged: {}move away a directory that has a file's "
        "place, and a file or link that has a directory's",
        first_conflict,
        conflicts == 1 ? " differs" : fmt::format(" and {} more differ", conflicts - 1),
        options.replaces ? "" : "add -replace to overwrite files, and "
    );
}

Result<MergeResult> merge_tree(
    const std::string& from, const std::string& to, const MergeOptions& options
) {
    const UniqueFd source(::open(from.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const UniqueFd target(::open(to.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!source || !target) {
        return merge_error("open", source ? to : from);
    }
    TreeMerge merge(options);
    NL_TRY_VOID(merge.check(source, target, ""));
    // The contents must be durable before their names replace others.
    if (::syncfs(source.get()) != 0) {
        return merge_error("sync", from);
    }
    NL_TRY_VOID(merge.merge(source, target, ""));
    if (::syncfs(target.get()) != 0) {
        return merge_error("sync", to);
    }
    return merge.result();
}

}  // namespace nl::backup
