#include "drivers/files/uploaded_files.h"

#include "base/strings.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <ctime>
#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

/// Has the version and the path of each file, and a null byte after each of them.
constexpr const char* kUploadRecord = "/.uploaded";
/// Smaller copies are not worth the time.
constexpr std::int64_t kDeletedUploadBytesMin = 256 << 10;
constexpr std::int64_t kStatBlockBytes = 512;

/// A write, a rename and a new link all change it, and no program can set it back.
std::string uploaded_file_version(const struct stat& file) {
    return fmt::format(
        "{} {} {}.{}", file.st_ino, file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec
    );
}

}  // namespace

void make_directories_writable(const std::string& directory) {
    namespace fs = std::filesystem;
    std::error_code error;
    const fs::perms mode = fs::status(directory, error).permissions();
    for (fs::recursive_directory_iterator at(directory, error); !error && at != fs::end(at);
         at.increment(error)) {
        if (fs::is_directory(at->symlink_status(error))) {
            fs::permissions(at->path(), mode, fs::perm_options::add, error);
        }
    }
}

Result<void> record_uploaded_files(const std::string& alloc_dir, const std::string& directory) {
    std::string record;
    std::int64_t bytes = 0;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator at(directory, error);
         !error && at != std::filesystem::end(at);
         at.increment(error)) {
        struct stat file{};
        // With whole seconds, a quick write would go unnoticed.
        if (::lstat(at->path().c_str(), &file) == 0 && S_ISREG(file.st_mode) &&
            file.st_ctim.tv_nsec != 0) {
            record += uploaded_file_version(file) + '\0';
            record += at->path().native().substr(alloc_dir.size() + 1) + '\0';
            bytes += file.st_blocks * kStatBlockBytes;
        }
    }
    if (bytes < kDeletedUploadBytesMin) {
        return {};
    }
    // File times advance in ticks, and the task's first write must fall into a later one.
    timespec tick{};
    ::clock_getres(CLOCK_REALTIME_COARSE, &tick);
    tick.tv_nsec *= 2;
    ::nanosleep(&tick, nullptr);
    // It is not synced, because losing it only keeps the files.
    std::ofstream out(alloc_dir + kUploadRecord, std::ios::binary);
    if (!(out << record << std::flush)) {
        return from_errno(alloc_dir + kUploadRecord, errno);
    }
    return {};
}

void delete_uploaded_files(const std::string& alloc_dir) {
    const auto record = io::read_file(alloc_dir + kUploadRecord);
    if (!record) {
        return;
    }
    const auto fields = strings::split(*record, std::string_view("\0", 1));
    std::filesystem::path opened;
    io::UniqueFd directory;
    for (std::size_t i = 0; i + 2 < fields.size(); i += 2) {
        const std::filesystem::path path(fields[i + 1]);
        if (path.parent_path() != opened) {
            opened = path.parent_path();
            directory =
                io::UniqueFd(open_beneath(alloc_dir, opened, O_RDONLY | O_DIRECTORY, 0).value_or(-1)
                );
        }
        const std::string name = path.filename();
        struct stat file{};
        if (directory &&
            ::fstatat(directory.get(), name.c_str(), &file, AT_SYMLINK_NOFOLLOW) == 0 &&
            uploaded_file_version(file) == fields[i]) {
            ::unlinkat(directory.get(), name.c_str(), 0);
        }
    }
    ::unlink((alloc_dir + kUploadRecord).c_str());
}

void delete_temporary_files(const std::string& alloc_dir, const std::string& task) {
    const io::UniqueFd tmp(
        open_beneath(alloc_dir, task + "/tmp", O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0).value_or(-1)
    );
    if (!tmp) {
        return;
    }
    const std::string path = fmt::format("/proc/self/fd/{}/", tmp.get());
    for (const std::string& name : io::list_directory(path).value_or(std::vector<std::string>())) {
        std::error_code ignored;
        std::filesystem::remove_all(path + name, ignored);
    }
}

}  // namespace nl::drivers
