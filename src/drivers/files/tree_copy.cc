#include "drivers/files/tree_copy.h"

#include "base/strings.h"
#include "drivers/files/tree_walk.h"
#include "protocol/copy_stream.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

namespace nl::drivers {
namespace {

using protocol::CopyRecord;
using CopyKind = CopyRecord::Kind;

constexpr std::size_t kCopyDataBytes = 64U << 10;
constexpr std::size_t kCopyRecordBytesMax = 2 * kCopyDataBytes;
constexpr std::size_t kCopySizeBytes = 4;
constexpr int kCopyDepthMax = 256;
constexpr mode_t kCopiedModeBits = 0777;
constexpr int kCopyDirectoryFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

std::unexpected<Error> copy_error(std::string_view action, const std::string& path) {
    const std::string reason = std::generic_category().message(errno);
    return fail(ErrorCode::FailedPrecondition, "cannot {} \"{}\": {}", action, path, reason);
}

std::unexpected<Error> copy_interrupted() {
    return fail(ErrorCode::Aborted, "the copy was interrupted");
}

std::unexpected<Error> invalid_copy_stream() {
    return fail(ErrorCode::Corruption, "the other side sent invalid data");
}

bool write_copy_bytes(int fd, std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t count = ::write(fd, bytes.data(), bytes.size());
        if (count < 0 && errno != EINTR) {
            return false;
        }
        bytes.remove_prefix(count < 0 ? 0 : static_cast<std::size_t>(count));
    }
    return true;
}

Result<Bytes> read_copy_bytes(int fd, std::size_t size) {
    Bytes out(size, '\0');
    for (std::size_t done = 0; done < size;) {
        const ssize_t count = ::read(fd, out.data() + done, size - done);
        if (count == 0 || (count < 0 && errno != EINTR)) {
            return copy_interrupted();
        }
        done += count < 0 ? 0 : static_cast<std::size_t>(count);
    }
    return out;
}

Result<void> write_copy_record(int out, const CopyRecord& record) {
    const Bytes body = encode(record);
    Bytes framed;
    for (std::size_t i = 0; i < kCopySizeBytes; ++i) {
        framed += static_cast<char>(body.size() >> (8 * i));
    }
    return write_copy_bytes(out, framed + body) ? Result<void>() : copy_interrupted();
}

/// Returns a Failure record as an error.
Result<CopyRecord> read_copy_record(int in) {
    NL_TRY(const Bytes head, read_copy_bytes(in, kCopySizeBytes));
    std::size_t size = 0;
    for (std::size_t i = 0; i < kCopySizeBytes; ++i) {
        size |= std::size_t{static_cast<unsigned char>(head[i])} << (8 * i);
    }
    if (size > kCopyRecordBytesMax) {
        return invalid_copy_stream();
    }
    NL_TRY(const Bytes body, read_copy_bytes(in, size));
    NL_TRY(CopyRecord record, decode<CopyRecord>(body));
    if (record.kind == CopyKind::Failure) {
        return fail(ErrorCode::FailedPrecondition, "{}", record.data);
    }
    return record;
}

/// The kernel's files are settings, which a container's security profile may hide from its task.
Result<void> check_ordinary_file_system(int fd, const std::string& path) {
    struct statfs info{};
    if (::fstatfs(fd, &info) != 0) {
        return copy_error("inspect", path);
    }
    if (info.f_type == PROC_SUPER_MAGIC || info.f_type == SYSFS_MAGIC) {
        return fail(
            ErrorCode::InvalidArgument, "cannot copy \"{}\", which is in /proc or /sys", path
        );
    }
    return {};
}

class TreeSender {
public:
    TreeSender(int out, const SendOptions& options) : out_(out), options_(options) {}

    // NOLINTNEXTLINE(misc-no-recursion): bounded by kCopyDepthMax.
    Result<void> send_entry(
        int parent, const std::string& name, const std::string& path, int depth
    ) {
        if (depth > kCopyDepthMax) {
            return fail(
                ErrorCode::TooLarge, "\"{}\" is more than {} levels deep", path, kCopyDepthMax
            );
        }
        const bool is_root = depth == 0;
        struct stat info{};
        if (::fstatat(parent, name.c_str(), &info, is_root ? 0 : AT_SYMLINK_NOFOLLOW) != 0) {
            // The running task may have deleted it since its directory was read.
            return !is_root && errno == ENOENT ? Result<void>() : copy_error("read", path);
        }
        CopyRecord record{
            .kind = S_ISDIR(info.st_mode) ? CopyKind::Directory : CopyKind::File,
            .name = is_root ? "" : name,
            .mode = info.st_mode & kCopiedModeBits,
            .modified_seconds = info.st_mtim.tv_sec
        };
        const mode_t type = info.st_mode & S_IFMT;
        if (type == S_IFLNK) {
            return send_link(parent, name, path);
        }
        if (type != S_IFDIR && type != S_IFREG) {
            if (is_root) {
                return fail(
                    ErrorCode::InvalidArgument, "\"{}\" is not a file or a directory", path
                );
            }
            if (options_.on_skipped) {
                options_.on_skipped(path, false);
            }
            record.kind = CopyKind::Special;
            return send(record);
        }
        // Without O_NONBLOCK, a FIFO that has just taken the file's place would block forever.
        const int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | (is_root ? 0 : O_NOFOLLOW);
        io::UniqueFd file(::openat(parent, name.c_str(), flags));
        if (!file || ::fstat(file.get(), &info) != 0) {
            return !is_root && errno == ENOENT ? Result<void>() : copy_error("read", path);
        }
        if ((info.st_mode & S_IFMT) != type) {
            return fail(ErrorCode::Conflict, "\"{}\" was replaced during the copy", path);
        }
        NL_TRY_VOID(check_ordinary_file_system(file.get(), path));
        NL_TRY_VOID(send(record));
        NL_TRY_VOID(
            type == S_IFDIR ? send_entries(std::move(file), path, depth) : send_data(file, path)
        );
        return send({.kind = CopyKind::Close});
    }

private:
    Result<void> send(const CopyRecord& record) const {
        pollfd response{options_.responses, POLLIN, 0};
        return ::poll(&response, 1, 0) > 0 ? copy_interrupted() : write_copy_record(out_, record);
    }

    Result<void> send_link(int parent, const std::string& name, const std::string& path) const {
        Bytes target(PATH_MAX, '\0');
        const ssize_t size = ::readlinkat(parent, name.c_str(), target.data(), target.size());
        if (size < 0) {
            return copy_error("read", path);
        }
        target.resize(static_cast<std::size_t>(size));
        return send({.kind = CopyKind::Link, .name = name, .data = std::move(target)});
    }

    Result<void> send_data(const io::UniqueFd& file, const std::string& path) const {
        for (CopyRecord record{.kind = CopyKind::Data};;) {
            record.data.resize(kCopyDataBytes);
            const ssize_t count = ::read(file.get(), record.data.data(), record.data.size());
            if (count <= 0) {
                return count == 0 ? Result<void>() : copy_error("read", path);
            }
            record.data.resize(static_cast<std::size_t>(count));
            NL_TRY_VOID(send(record));
        }
    }

    // NOLINTNEXTLINE(misc-no-recursion): bounded by kCopyDepthMax.
    Result<void> send_entries(io::UniqueFd directory, const std::string& path, int depth) {
        const std::unique_ptr<DIR, int (*)(DIR*)> entries(::fdopendir(directory.get()), ::closedir);
        if (!entries) {
            return copy_error("list", path);
        }
        const int fd = directory.release();
        const std::string prefix = path.ends_with('/') ? path : path + "/";
        while (true) {
            errno = 0;
            // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread has this stream.
            const dirent* entry = ::readdir(entries.get());
            if (entry == nullptr) {
                return errno == 0 ? Result<void>() : copy_error("list", path);
            }
            if (const std::string name = &entry->d_name[0]; name != "." && name != "..") {
                NL_TRY_VOID(send_entry(fd, name, prefix + name, depth + 1));
            }
        }
    }

    int out_;
    const SendOptions& options_;
};

/// An entry that is not yet under its final name. It is deleted unless it gets there.
class PendingEntry {
public:
    explicit PendingEntry(int directory) : directory_(directory) {
        std::uint64_t number = 0;
        // A collision only makes the creation fail.
        static_cast<void>(::getrandom(&number, sizeof number, 0) == sizeof number);
        name_ = fmt::format(".nomad-lite-cp-{:016x}", number);
    }
    PendingEntry(const PendingEntry&) = delete;
    PendingEntry& operator=(const PendingEntry&) = delete;
    ~PendingEntry() {
        if (has_name_) {
            ::unlinkat(directory_, name_.c_str(), 0);
        }
    }

    /// Returns a descriptor or -1. A file without a name leaves nothing if this process is killed.
    int create_file() {
        if (::access("/proc/self/fd", X_OK) == 0) {
            file_.reset(::openat(directory_, ".", O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600));
        }
        if (!file_) {
            const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
            file_.reset(::openat(directory_, name_.c_str(), flags, 0600));
            has_name_ = static_cast<bool>(file_);
        }
        return file_.get();
    }

    bool create_link(const std::string& target) {
        has_name_ = ::symlinkat(target.c_str(), directory_, name_.c_str()) == 0;
        return has_name_;
    }

    bool rename_to(const std::string& name) {
        if (!has_name_) {
            const std::string from = descriptor_path(file_);
            has_name_ =
                ::linkat(AT_FDCWD, from.c_str(), directory_, name_.c_str(), AT_SYMLINK_FOLLOW) == 0;
        }
        if (!has_name_ || ::renameat(directory_, name_.c_str(), directory_, name.c_str()) != 0) {
            return false;
        }
        has_name_ = false;
        return true;
    }

private:
    int directory_;
    std::string name_;
    io::UniqueFd file_;
    bool has_name_{};
};

bool is_copyable_name(std::string_view name) {
    return !name.empty() && name != "." && name != ".." && !name.contains('/') &&
           !name.contains('\0');
}

/// `levels` is the number of directories between the link and the top of the copy. After a name,
/// which may be another link, ".." could lead anywhere.
bool link_stays_inside(std::string_view target, int levels) {
    bool has_name = false;
    for (const std::string_view part : strings::split(target, "/")) {
        if (part == ".." && (has_name || --levels < 0)) {
            return false;
        }
        has_name = has_name || is_copyable_name(part);
    }
    return !target.starts_with('/') && !target.contains('\0');
}

bool set_copied_attributes(int fd, const CopyRecord& record) {
    struct stat info{};
    if (::fstat(fd, &info) != 0) {
        return false;
    }
    // A new directory inherits this bit, with which a team shares its files.
    const mode_t inherited = S_ISDIR(info.st_mode) ? info.st_mode & S_ISGID : 0;
    const std::array<timespec, 2> times{{{0, UTIME_OMIT}, {record.modified_seconds, 0}}};
    return ::fchmod(fd, (record.mode & kCopiedModeBits) | inherited) == 0 &&
           ::futimens(fd, times.data()) == 0;
}

/// Some file systems cannot synchronize a directory.
bool sync_copied(int fd) {
    return ::fsync(fd) == 0 || errno == EINVAL;
}

class TreeReceiver {
public:
    TreeReceiver(int in, const ReceiveOptions& options) : in_(in), options_(options) {}

    Result<void> receive() {
        NL_TRY(const CopyRecord root, read_copy_record(in_));
        const bool is_directory = root.kind == CopyKind::Directory;
        if (!is_directory && root.kind != CopyKind::File) {
            return invalid_copy_stream();
        }
        std::string path = options_.destination;
        std::string name = options_.name;
        io::UniqueFd parent(::open(path.c_str(), kCopyDirectoryFlags));
        if (parent) {
            path += name == "." ? "" : (path.ends_with('/') ? "" : "/") + name;
        } else if ((errno != ENOENT && errno != ENOTDIR) ||
                   (!is_directory && path.ends_with('/'))) {
            return copy_error("write to", path);
        } else {
            path = std::string(strings::trim_right(path, "/"));
            const std::size_t start = path.rfind('/') + 1;
            name = path.substr(start);
            parent.reset(
                ::open(start == 0 ? "." : path.substr(0, start).c_str(), kCopyDirectoryFlags)
            );
            if (!parent) {
                return copy_error("create", path);
            }
        }
        if (!is_copyable_name(name) && !(is_directory && name == ".")) {
            return fail(ErrorCode::InvalidArgument, "cannot name the copy \"{}\"", name);
        }
        NL_TRY_VOID(check_ordinary_file_system(parent.get(), path));
        NL_TRY_VOID(
            is_directory ? receive_directory(parent.get(), name, root, path, 0)
                         : receive_file(parent.get(), name, root, path)
        );
        return sync_copied(parent.get()) ? receive_copy_result(in_) : copy_error("write", path);
    }

private:
    /// A device such as /dev/null, or a task's socket, must not become a file.
    static Result<void> check_replaceable(
        int parent, const std::string& name, const std::string& path
    ) {
        struct stat old{};
        if (::fstatat(parent, name.c_str(), &old, 0) == 0 && !S_ISREG(old.st_mode)) {
            return fail(ErrorCode::AlreadyExists, "\"{}\" exists, and is not a regular file", path);
        }
        return {};
    }

    Result<void> receive_file(
        int parent, const std::string& name, const CopyRecord& entry, const std::string& path
    ) const {
        NL_TRY_VOID(check_replaceable(parent, name, path));
        PendingEntry pending(parent);
        const int file = pending.create_file();
        if (file < 0) {
            return copy_error("create", path);
        }
        while (true) {
            NL_TRY(const CopyRecord record, read_copy_record(in_));
            if (record.kind == CopyKind::Close) {
                break;
            }
            if (record.kind != CopyKind::Data) {
                return invalid_copy_stream();
            }
            if (!write_copy_bytes(file, record.data)) {
                return copy_error("write", path);
            }
        }
        if (!set_copied_attributes(file, entry) || !sync_copied(file) || !pending.rename_to(name)) {
            return copy_error("write", path);
        }
        return {};
    }

    Result<void> receive_link(
        int parent, const CopyRecord& link, const std::string& path, int depth
    ) const {
        if (options_.confines_links && !link_stays_inside(link.data, depth)) {
            skip(path, true);
            return {};
        }
        PendingEntry pending(parent);
        return pending.create_link(link.data) && pending.rename_to(link.name)
                   ? Result<void>()
                   : copy_error("create", path);
    }

    // NOLINTNEXTLINE(misc-no-recursion): bounded by kCopyDepthMax.
    Result<void> receive_directory(
        int parent,
        const std::string& name,
        const CopyRecord& entry,
        const std::string& path,
        int depth
    ) const {
        const bool is_new = ::mkdirat(parent, name.c_str(), 0700) == 0;
        if (!is_new && errno != EEXIST) {
            return copy_error("create", path);
        }
        const io::UniqueFd directory(
            ::openat(parent, name.c_str(), kCopyDirectoryFlags | O_NOFOLLOW)
        );
        if (!directory) {
            return copy_error("write to", path);
        }
        NL_TRY_VOID(check_ordinary_file_system(directory.get(), path));
        const Result<void> filled = receive_entries(directory.get(), path, depth);
        // A repeated copy would leave the mode of an existing directory as it is.
        const bool has_attributes = !is_new || set_copied_attributes(directory.get(), entry);
        NL_TRY_VOID(filled);
        return has_attributes && sync_copied(directory.get()) ? Result<void>()
                                                              : copy_error("write", path);
    }

    // NOLINTNEXTLINE(misc-no-recursion): bounded by kCopyDepthMax.
    Result<void> receive_entries(int directory, const std::string& path, int depth) const {
        while (true) {
            NL_TRY(const CopyRecord record, read_copy_record(in_));
            if (record.kind == CopyKind::Close) {
                return {};
            }
            if (!is_copyable_name(record.name) || depth >= kCopyDepthMax) {
                return invalid_copy_stream();
            }
            const std::string inner = path + (path.ends_with('/') ? "" : "/") + record.name;
            if (record.kind == CopyKind::Directory) {
                NL_TRY_VOID(receive_directory(directory, record.name, record, inner, depth + 1));
            } else if (record.kind == CopyKind::File) {
                NL_TRY_VOID(receive_file(directory, record.name, record, inner));
            } else if (record.kind == CopyKind::Link) {
                NL_TRY_VOID(receive_link(directory, record, inner, depth));
            } else if (record.kind == CopyKind::Special) {
                skip(inner, false);
            } else {
                return invalid_copy_stream();
            }
        }
    }

    void skip(const std::string& path, bool is_link) const {
        if (options_.on_skipped) {
            options_.on_skipped(path, is_link);
        }
    }

    int in_;
    const ReceiveOptions& options_;
};

}  // namespace

std::string copied_name(const std::string& source) {
    const std::string_view path = strings::trim_right(source, "/");
    const std::string_view name = path.substr(path.rfind('/') + 1);
    return is_copyable_name(name) ? std::string(name) : ".";
}

Result<void> send_tree(const std::string& source, int out, const SendOptions& options) {
    const Result<void> result = TreeSender(out, options).send_entry(AT_FDCWD, source, source, 0);
    send_copy_result(out, result);
    return result;
}

Result<void> receive_tree(int in, const ReceiveOptions& options) {
    return TreeReceiver(in, options).receive();
}

void send_copy_result(int out, const Result<void>& result) {
    static_cast<void>(write_copy_record(
        out, result ? CopyRecord{.kind = CopyKind::End} : CopyRecord{.data = result.error().message}
    ));
}

Result<void> receive_copy_result(int in) {
    NL_TRY(const CopyRecord record, read_copy_record(in));
    return record.kind == CopyKind::End ? Result<void>() : invalid_copy_stream();
}

}  // namespace nl::drivers
