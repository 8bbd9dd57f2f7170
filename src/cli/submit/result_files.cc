#include "cli/submit/result_files.h"

#include "cli/submit/download_record.h"
#include "cli/submit/submitted_files.h"
#include "crypto/hash.h"
#include "drivers/files/file_times.h"
#include "drivers/outputs/output_files.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>

namespace nl::cli {
namespace {

namespace fs = std::filesystem;

/// The record is rotated once at this size, so it remembers at least 250,000 files.
constexpr std::uintmax_t kWrittenRecordBytesMax = 8 << 20;
constexpr std::size_t kWrittenKeyLength = 32;
/// Unlike the record, it is there for other users, in CI, and after the directory has moved. Not
/// every file system has such attributes.
constexpr const char* kResultAttribute = "user.nomad-lite.result";
constexpr const char* kRotatedRecordSuffix = ".1";
/// This leaves room for the suffix within the length of a file name.
constexpr std::size_t kSavedNameBytesMax = 230;
constexpr std::int64_t kSavedNameAttemptsMax = 100;

std::string written_key(const fs::path& path, const std::string& checksum) {
    std::error_code ignored;
    const fs::path parent = fs::canonical(path.parent_path(), ignored);
    return hex_encode(crypto::sha256(checksum + (parent / path.filename()).string()))
        .substr(0, kWrittenKeyLength);
}

/// Returns "" for anything but a readable regular file. Opening a FIFO would block.
std::string checksum_of_local_file(const std::string& path) {
    std::error_code ignored;
    return fs::is_regular_file(path, ignored) ? drivers::sha256_of_file(path).value_or("") : "";
}

/// Moves `file` to a new name in `directory`, and returns that path.
Result<std::string> move_to_new_name(
    const fs::path& file, const fs::path& directory, std::int64_t first_suffix
) {
    std::error_code error;
    fs::create_directory(directory, error);
    const std::string name = file.filename().string().substr(0, kSavedNameBytesMax);
    for (std::int64_t attempt = 0; !error && attempt < kSavedNameAttemptsMax; ++attempt) {
        // With its own extension, the file would match the user's patterns.
        const fs::path to = directory / fmt::format("{}.{}", name, first_suffix + attempt);
        // This reserves the name, also on file systems that lack RENAME_NOREPLACE.
        if (!io::UniqueFd(::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600))) {
            error.assign(errno == EEXIST ? 0 : errno, std::generic_category());
            continue;
        }
        fs::rename(file, to, error);
        if (!error) {
            return to.string();
        }
        ::unlink(to.c_str());
    }
    ::rmdir(directory.c_str());
    return failure("{}", error ? error.message() : std::strerror(EEXIST));
}

}  // namespace

ResultFiles::ResultFiles(const Context& context, std::string directory)
    : context_(context), directory_(std::move(directory)), started_(context.env().now()) {
    if (const std::string cache = user_cache_directory(context.env()); !cache.empty()) {
        record_path_ = cache + "/downloads";
    }
}

std::string ResultFiles::mark_of(const std::string& path, const std::string& checksum) const {
    const std::string name = fs::path(path).lexically_relative(directory_);
    return hex_encode(crypto::sha256(checksum + name)).substr(0, kWrittenKeyLength);
}

bool ResultFiles::was_downloaded(const std::string& path, const std::string& checksum) {
    std::string mark(kWrittenKeyLength, '\0');
    if (::lgetxattr(path.c_str(), kResultAttribute, mark.data(), mark.size()) > 0 &&
        mark == mark_of(path, checksum)) {
        return true;
    }
    if (!without_paths_) {
        without_paths_ = DownloadRecord::read_without_paths(context_.env());
        for (const char* suffix : {"", kRotatedRecordSuffix}) {
            std::ifstream in(record_path_.empty() ? "" : record_path_ + suffix);
            for (std::string line; std::getline(in, line);) {
                downloaded_.insert(line);
            }
        }
    }
    const std::string name = fs::path(path).lexically_relative(directory_);
    return !checksum.empty() && (downloaded_.contains(written_key(path, checksum)) ||
                                 without_paths_->contains({name, checksum}));
}

void ResultFiles::record(const std::string& path, const std::string& checksum) {
    const std::string key = written_key(path, checksum);
    if (!downloaded_.insert(key).second || record_path_.empty()) {
        return;
    }
    std::error_code error;
    if (const std::uintmax_t size = fs::file_size(record_path_, error); error) {
        static_cast<void>(io::make_directories(fs::path(record_path_).parent_path(), 0700));
    } else if (size > kWrittenRecordBytesMax) {
        fs::rename(record_path_, record_path_ + kRotatedRecordSuffix, error);
    }
    // The leading newline ends a line that an interrupted command left incomplete.
    std::ofstream(record_path_, std::ios::app) << "\n" + key;
}

Result<void> ResultFiles::save(const fs::path& path) {
    const std::int64_t now = context_.env().now().unix_ns;
    auto saved = move_to_new_name(path, fs::path(directory_) / kEditedResultsDirectory, now);
    if (!saved) {
        // The results may be on another file system, or in the only writable directory.
        saved = move_to_new_name(path, path.parent_path() / kEditedResultsDirectory, now);
    }
    if (!saved) {
        return failure(
            "cannot save your {} before a result replaces it: {}; move it, or pass -to DIR",
            path.string(),
            saved.error().message
        );
    }
    context_.ui().warn(
        fmt::format("A result replaces {}. Your version is now {}.", path.string(), *saved)
    );
    saved_[path] = *saved;
    return {};
}

Result<void> ResultFiles::prepare(
    const std::string& result, const std::string& path, const std::string& checksum
) {
    std::error_code ignored;
    const fs::file_status status = fs::symlink_status(path, ignored);
    // Renaming a file never replaces a directory.
    if (status.type() != fs::file_type::not_found && !fs::is_directory(status)) {
        const std::string present = checksum_of_local_file(path);
        if (!was_downloaded(path, present)) {
            if (present == checksum) {
                // It stays the user's file, so a later result that differs saves it.
                return {};
            }
            NL_TRY_VOID(save(path));
        }
        struct stat file{};
        const bool is_backdated =
            ::stat(result.c_str(), &file) == 0 && drivers::modification_time(file) < started_;
        if (present != checksum && is_backdated) {
            // Since that time, `make` may have built something from the replaced file.
            ::utimensat(AT_FDCWD, result.c_str(), nullptr, 0);
        }
    }
    const std::string mark = mark_of(path, checksum);
    ::setxattr(result.c_str(), kResultAttribute, mark.data(), mark.size(), 0);
    record(path, checksum);
    return {};
}

Result<void> ResultFiles::rename(const std::string& from, const std::string& to) {
    const std::string checksum = checksum_of_local_file(from);
    if (!was_downloaded(from, checksum)) {
        return failure("{} is not a downloaded result", from);
    }
    NL_TRY_VOID(prepare(from, to, checksum));
    if (::rename(from.c_str(), to.c_str()) != 0) {
        return failure("cannot rename {}: {}", from, std::strerror(errno));
    }
    if (const auto saved = saved_.extract(from);
        !saved.empty() && ::rename(saved.mapped().c_str(), from.c_str()) == 0) {
        ::rmdir(fs::path(saved.mapped()).parent_path().c_str());
        context_.ui().warn(
            fmt::format("Your {} is back in its place, because the result is now {}.", from, to)
        );
    }
    return {};
}

}  // namespace nl::cli
