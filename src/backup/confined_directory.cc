#include "backup/confined_directory.h"

#include "drivers/files/task_paths.h"
#include "io/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace nl::backup {
namespace {

constexpr std::size_t kConfinedFileBytesMax = 4U << 20;

std::unexpected<Error> confined_error(std::string_view what, const std::string& name) {
    return fail(ErrorCode::Unavailable, "cannot {} {}: {}", what, name, std::strerror(errno));
}

}  // namespace

Result<ConfinedDirectory> ConfinedDirectory::open(
    const std::string& base, const std::string& relative
) {
    NL_TRY(const int fd, drivers::open_beneath(base, relative, O_RDONLY | O_DIRECTORY, 0));
    return ConfinedDirectory(fd);
}

Result<ConfinedDirectory> ConfinedDirectory::subdirectory(const std::string& relative) const {
    return open(path(), relative);
}

std::string ConfinedDirectory::path() const {
    return fmt::format("/proc/{}/fd/{}", ::getpid(), fd_.get());
}

Result<FileOwner> ConfinedDirectory::owner() const {
    struct stat info{};
    if (::fstat(fd_.get(), &info) != 0) {
        return confined_error("read the owner of", "a directory");
    }
    return FileOwner{info.st_uid, info.st_gid};
}

bool ConfinedDirectory::has(const std::string& relative) const {
    return modify_time(relative).has_value();
}

std::optional<WallTime> ConfinedDirectory::modify_time(const std::string& relative) const {
    const io::UniqueFd file(
        drivers::open_beneath(path(), relative, O_RDONLY | O_NONBLOCK, 0).value_or(-1)
    );
    struct stat info{};
    if (!file || ::fstat(file.get(), &info) != 0) {
        return std::nullopt;
    }
    return WallTime{seconds(info.st_mtim.tv_sec).ns};
}

Result<std::vector<std::string>> ConfinedDirectory::list() const {
    return io::list_directory(path());
}

Result<io::UniqueFd> ConfinedDirectory::open_file(const std::string& relative) const {
    // Opening a pipe would otherwise block.
    NL_TRY(const int fd, drivers::open_beneath(path(), relative, O_RDONLY | O_NONBLOCK, 0));
    io::UniqueFd file(fd);
    if (struct stat info{}; ::fstat(fd, &info) != 0 || !S_ISREG(info.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "{} is not a regular file", relative);
    }
    return file;
}

Result<Bytes> ConfinedDirectory::read(const std::string& relative) const {
    NL_TRY(const io::UniqueFd file, open_file(relative));
    return io::read_file(fmt::format("/proc/self/fd/{}", file.get()), kConfinedFileBytesMax);
}

Result<void> ConfinedDirectory::give_to_owner(int fd, const std::string& name) const {
    struct stat info{};
    // An agent that is not root can run only tasks of its own user.
    if (::fstat(fd_.get(), &info) != 0 ||
        (::fchown(fd, info.st_uid, info.st_gid) != 0 && errno != EPERM)) {
        return confined_error("set the owner of", name);
    }
    return {};
}

Result<void> ConfinedDirectory::write(
    const std::string& name, BytesView content, std::uint64_t size, bool is_durable
) const {
    // PostgreSQL's base backups skip this prefix.
    const std::string temporary = "pgsql_tmp." + name;
    ::unlinkat(fd_.get(), temporary.c_str(), 0);
    const io::UniqueFd file(::openat(
        fd_.get(), temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR
    ));
    if (!file) {
        return confined_error("create", name);
    }
    NL_TRY_VOID(give_to_owner(file.get(), name));
    for (BytesView rest = content; !rest.empty();) {
        const ssize_t count = ::write(file.get(), rest.data(), rest.size());
        if (count < 0 && errno != EINTR) {
            return confined_error("write", name);
        }
        rest.remove_prefix(count < 0 ? 0 : static_cast<std::size_t>(count));
    }
    if ((size > content.size() && ::ftruncate(file.get(), static_cast<off_t>(size)) != 0) ||
        (is_durable && ::fsync(file.get()) != 0) ||
        ::renameat(fd_.get(), temporary.c_str(), fd_.get(), name.c_str()) != 0 ||
        (is_durable && ::fsync(fd_.get()) != 0)) {
        return confined_error("write", name);
    }
    return {};
}

Result<ConfinedDirectory> ConfinedDirectory::make_subdirectory(const std::string& name) const {
    if (::mkdirat(fd_.get(), name.c_str(), S_IRWXU) != 0) {
        return confined_error("create", name);
    }
    NL_TRY(ConfinedDirectory made, subdirectory(name));
    NL_TRY_VOID(give_to_owner(made.fd_.get(), name));
    return made;
}

Result<io::UniqueFd> ConfinedDirectory::make_pipe(const std::string& name, FileOwner writer) const {
    NL_TRY_VOID(remove(name));
    if (::mkfifoat(fd_.get(), name.c_str(), S_IRUSR | S_IWUSR) != 0) {
        return confined_error("create", name);
    }
    io::UniqueFd pipe(
        ::openat(fd_.get(), name.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC)
    );
    struct stat info{};
    if (!pipe || ::fstat(pipe.get(), &info) != 0 || !S_ISFIFO(info.st_mode) ||
        (::fchown(pipe.get(), writer.uid, writer.gid) != 0 && errno != EPERM)) {
        return confined_error("open", name);
    }
    return pipe;
}

Result<void> ConfinedDirectory::remove(const std::string& name) const {
    std::error_code error;
    std::filesystem::remove_all(path() + "/" + name, error);
    if (error) {
        return fail(ErrorCode::Unavailable, "cannot remove {}: {}", name, error.message());
    }
    return {};
}

Result<Bytes> read_file_range(const io::UniqueFd& file, std::uint64_t offset, std::size_t size) {
    Bytes out(size, '\0');
    std::size_t filled = 0;
    while (filled < size) {
        const ssize_t count =
            ::pread(file.get(), &out[filled], size - filled, static_cast<off_t>(offset + filled));
        if (count < 0 && errno != EINTR) {
            return confined_error("read", "a file of the volume");
        }
        if (count == 0) {
            break;
        }
        filled += count < 0 ? 0 : static_cast<std::size_t>(count);
    }
    out.resize(filled);
    return out;
}

std::int64_t free_disk_bytes(const std::string& path) {
    struct statvfs info{};
    return ::statvfs(path.c_str(), &info) == 0
               ? static_cast<std::int64_t>(info.f_bavail * info.f_frsize)
               : 0;
}

}  // namespace nl::backup
