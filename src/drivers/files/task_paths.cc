#include "drivers/files/task_paths.h"

#include "base/error_reason.h"
#include "drivers/files/confined_open.h"
#include "drivers/users.h"
#include "env/task_files.h"
#include "io/unique_fd.h"
#include "supervisor/log_times.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <optional>
#include <utility>

namespace nl::drivers {

std::unexpected<Error> from_errno(const std::string& what, int error) {
    ErrorCode code = ErrorCode::Unavailable;
    if (error == ENOENT || error == ENOTDIR) {
        code = ErrorCode::NotFound;
    } else if (error == EACCES || error == EPERM) {
        code = ErrorCode::PermissionDenied;
    } else if (error == EXDEV || error == ELOOP) {
        return fail(ErrorCode::InvalidArgument, "Path escapes the alloc directory");
    }
    if (error == ENOENT) {
        // In Go's words: clients look for them.
        return fail(ErrorReason::NoSuchFile, code, "{}: no such file or directory", what);
    }
    const ErrorReason reason = error == ENOTDIR ? ErrorReason::NotADirectory : ErrorReason::None;
    return fail(
        reason, code, "{}: {}", what, std::strerror(error)
    );  // NOLINT(concurrency-mt-unsafe): glibc's is safe.
}

bool is_task_name(const std::string& task) {
    return !task.empty() && task != "." && task != ".." && task != "alloc" &&
           task != supervisor::kLogTimesDir && task != env::kFormerTasksDir &&
           task.find('/') == std::string::npos && task.find('\0') == std::string::npos;
}

std::unexpected<Error> bad_task(const std::string& task) {
    return fail(ErrorCode::InvalidArgument, "task name \"{}\" cannot be used as a directory name", task);
}

Result<UserIds> user_ids(const std::string& user) {
    if (user.empty()) {
        return UserIds{};
    }
    const auto number = [](std::string_view text) -> std::optional<std::int64_t> {
        std::int64_t value = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
        if (error != std::errc{} || end != text.data() + text.size() || text.empty() || value < 0) {
            return std::nullopt;
        }
        return value;
    };
    const std::size_t colon = user.find(':');
    if (const auto uid = number(std::string_view(user).substr(0, colon))) {
        const auto gid =
            colon == std::string::npos ? uid : number(std::string_view(user).substr(colon + 1));
        if (gid) {
            return UserIds{*uid, *gid};
        }
    }
    // A name that only an image knows is the image's business; a driver that needs it here says so.
    auto found = find_user(user);
    if (!found && colon != std::string::npos) {
        found = find_user(user.substr(0, colon));
    }
    return found ? UserIds{found->uid, found->gid} : UserIds{};
}

Result<TaskPath> resolve_task_path(
    const std::string& alloc_dir, const std::string& task, std::string_view path
) {
    std::string text(path);
    if (text.find('\0') != std::string::npos) {
        return fail(ErrorCode::InvalidArgument, "a path must not contain a NUL byte");
    }
    // As tasks see it, the node's own path is as good as a relative one.
    if (text.starts_with(alloc_dir + "/")) {
        text = "../" + text.substr(alloc_dir.size() + 1);
    }
    while (text.starts_with('/')) {
        text.erase(0, 1);
    }
    std::vector<std::string> parts{task};
    // In a task's own root the shared directory is /alloc.
    if (text == "alloc" || text.starts_with("alloc/")) {
        text = "../" + text;
    }
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t slash = std::min(text.find('/', at), text.size());
        const std::string part = text.substr(at, slash - at);
        at = slash + 1;
        if (part.empty() || part == ".") {
            continue;
        }
        if (part == "..") {
            if (parts.empty()) {
                parts.emplace_back("..");
                break;
            }
            parts.pop_back();
        } else {
            parts.push_back(part);
        }
    }
    if (parts.empty() || (parts.front() != task && parts.front() != "alloc")) {
        return fail(
            ErrorCode::InvalidArgument, "\"{}\" points outside the task directory", path
        );
    }
    TaskPath out{alloc_dir + "/" + parts.front(), ""};
    for (std::size_t i = 1; i < parts.size(); ++i) {
        out.relative += (i > 1 ? "/" : "") + parts[i];
    }
    return out;
}

std::string secrets_memory_of(const std::string& alloc_dir, const std::string& task) {
    const std::size_t slash = alloc_dir.rfind('/');
    return alloc_dir.substr(0, slash) + "/.secrets/" + alloc_dir.substr(slash + 1) + "." + task;
}

TaskPath follow_secrets(TaskPath at, const std::string& alloc_dir, const std::string& task) {
    const std::string memory = secrets_memory_of(alloc_dir, task);
    const bool secret = at.relative == "secrets" || at.relative.starts_with("secrets/");
    struct stat there{};
    if (!secret || at.base != alloc_dir + "/" + task || lstat(memory.c_str(), &there) != 0) {
        return at;
    }
    return {memory, at.relative.size() > 8 ? at.relative.substr(8) : ""};
}

bool lies_on_disk(const std::string& secrets) {
    struct stat there{};
    struct stat socket{};
    return lstat(secrets.c_str(), &there) == 0 && S_ISDIR(there.st_mode) &&
           lstat((secrets + "/api.sock").c_str(), &socket) == 0 && S_ISSOCK(socket.st_mode);
}

Result<int> open_beneath(
    const std::string& directory, const std::string& relative, int flags, unsigned mode
) {
    const int root = open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root < 0) {
        return from_errno(directory, errno);
    }
    std::string path = relative;
    while (path.starts_with('/')) {
        path.erase(0, 1);
    }
    if (path.empty()) {
        path = ".";
    }
    const int fd = open_confined(root, path, flags, mode, Confinement::Beneath);
    const int error = errno;
    close(root);
    if (fd < 0) {
        return from_errno(relative, error);
    }
    return fd;
}

Result<void> make_parents(
    const std::string& base, const std::string& relative, std::int64_t uid, std::int64_t gid
) {
    std::string prefix;
    std::string_view rest = relative;
    for (std::size_t slash = rest.find('/'); slash != std::string_view::npos;
         slash = rest.find('/')) {
        const std::string parent = prefix.empty() ? "." : prefix;
        const std::string name(rest.substr(0, slash));
        prefix += (prefix.empty() ? "" : "/") + name;
        rest.remove_prefix(slash + 1);
        NL_TRY(const int opened, open_beneath(base, parent, O_RDONLY | O_DIRECTORY, 0));
        const io::UniqueFd folder(opened);
        if (name == "..") {
            return from_errno(relative, EXDEV);
        }
        if (mkdirat(folder.get(), name.c_str(), 0777) == 0) {
            const io::UniqueFd made(
                openat(folder.get(), name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            );
            if (made && uid >= 0 && geteuid() == 0 &&
                fchown(made.get(), static_cast<uid_t>(uid), static_cast<gid_t>(gid)) != 0) {
                return from_errno(relative, errno);
            }
            if (made) {
                fchmod(made.get(), 0755);
            }
        } else if (errno != EEXIST) {
            return from_errno(relative, errno);
        }
    }
    return {};
}

Result<void> make_dir(const std::string& path, mode_t mode, UserIds owner) {
    if (mkdir(path.c_str(), mode) == 0) {
        // Nobody else knows it yet. The process's umask takes away what tasks of other users need.
        const bool masked = (mode & 07077U) != 0;
        const bool given = owner.uid >= 0 && geteuid() == 0;
        if ((masked && chmod(path.c_str(), mode) != 0) ||
            (given &&
             lchown(path.c_str(), static_cast<uid_t>(owner.uid), static_cast<gid_t>(owner.gid)) != 0
            )) {
            return from_errno(path, errno);
        }
        return {};
    }
    if (errno != EEXIST) {
        return from_errno(path, errno);
    }
    const io::UniqueFd fd(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!fd) {
        return from_errno(path, errno);
    }
    struct stat at{};
    if (fstat(fd.get(), &at) != 0) {
        return from_errno(path, errno);
    }
    const bool give = owner.uid >= 0 && geteuid() == 0;
    if (give && (at.st_uid != static_cast<uid_t>(owner.uid) ||
                 at.st_gid != static_cast<gid_t>(owner.gid))) {
        if (fchown(fd.get(), static_cast<uid_t>(owner.uid), static_cast<gid_t>(owner.gid)) != 0) {
            return from_errno(path, errno);
        }
    }
    // The process's umask must not take away what tasks of other users need.
    if ((at.st_mode & 07777U) != mode && fchmod(fd.get(), mode) != 0) {
        return from_errno(path, errno);
    }
    return {};
}

std::vector<std::string> mounts_below(const std::string& directory) {
    std::vector<std::string> out;
    std::ifstream in("/proc/self/mountinfo");
    std::string line;
    while (std::getline(in, line)) {
        // Fields: id, parent, device, root, mount point; blanks in names are \040.
        std::size_t start = 0;
        for (int field = 0; field < 4 && start != std::string::npos; ++field) {
            start = line.find(' ', start);
            start = start == std::string::npos ? start : start + 1;
        }
        if (start == std::string::npos) {
            continue;
        }
        std::string raw = line.substr(start, line.find(' ', start) - start);
        std::string path;
        for (std::size_t i = 0; i < raw.size(); ++i) {
            if (raw[i] == '\\' && i + 3 < raw.size()) {
                path.push_back(static_cast<char>(std::stoi(raw.substr(i + 1, 3), nullptr, 8)));
                i += 3;
            } else {
                path.push_back(raw[i]);
            }
        }
        if (path == directory || path.starts_with(directory + "/")) {
            out.push_back(std::move(path));
        }
    }
    std::ranges::sort(out, [](const auto& a, const auto& b) { return a.size() > b.size(); });
    return out;
}

}  // namespace nl::drivers
