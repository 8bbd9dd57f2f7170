#include "drivers/oci/file_volumes.h"

#include "drivers/files/task_paths.h"
#include "drivers/oci/new_volumes.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <mutex>

namespace nl::drivers {
namespace {

/// The file that containers mount, and the source as it was when it was last copied.
constexpr const char* kMountedFile = "file";
constexpr const char* kOriginalFile = "original";
constexpr std::size_t kSourceFileBytesMax = 16 << 20;

/// Tasks that share a volume start at the same time.
std::mutex file_volumes_mutex;

struct RegularFile {
    io::UniqueFd handle;
    unsigned mode{};
};

Result<RegularFile> open_regular_file(const std::string& directory, const std::string& path) {
    NL_TRY(const int opened, open_beneath(directory, path, O_PATH | O_NOFOLLOW, 0));
    io::UniqueFd handle(opened);
    struct stat status{};
    if (::fstat(handle.get(), &status) != 0 || !S_ISREG(status.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "{}/{} is not a regular file", directory, path);
    }
    return RegularFile{std::move(handle), status.st_mode & 0777U};
}

Result<Bytes> read_regular_file(const std::string& directory, const std::string& path) {
    NL_TRY(const RegularFile file, open_regular_file(directory, path));
    return io::read_file(fmt::format("/proc/self/fd/{}", file.handle.get()), kSourceFileBytesMax);
}

}  // namespace

bool is_file_source(const std::string& task_dir, const std::string& source) {
    return open_regular_file(task_dir, source).has_value();
}

Result<std::string> update_file_volume(
    const std::string& volume, const std::string& task_dir, const std::string& source
) {
    NL_TRY(const RegularFile file, open_regular_file(task_dir, source));
    NL_TRY(const Bytes wanted, read_regular_file(task_dir, source));
    const std::string path = volume + "/" + kMountedFile;
    const std::scoped_lock lock(file_volumes_mutex);
    const auto stored = read_regular_file(volume, kMountedFile);
    const auto original = read_regular_file(volume, kOriginalFile);
    if (!stored && stored.error().code == ErrorCode::TooLarge) {
        return path;
    }
    if (!stored && stored.error().code != ErrorCode::NotFound) {
        return std::unexpected(stored.error());
    }
    if (stored && *stored != wanted && (!original || *stored != *original)) {
        return path;
    }
    // In this order, the next start completes an update that a crash has interrupted.
    if (!stored || *stored != wanted) {
        NL_TRY_VOID(io::write_file_atomic(path, wanted, file.mode));
    }
    if (!original || *original != wanted) {
        NL_TRY_VOID(io::write_file_atomic(volume + "/" + kOriginalFile, wanted));
    }
    return path;
}

bool file_volume_ignores_source(
    const std::string& volume, const std::string& task_dir, const std::string& source
) {
    return read_regular_file(volume, kOriginalFile).value_or("") !=
           read_regular_file(task_dir, source).value_or("");
}

void give_file_volume_to(const std::string& volume, const TaskUser& user) {
    give_volume_to(volume + "/" + kMountedFile, user);
}

}  // namespace nl::drivers
