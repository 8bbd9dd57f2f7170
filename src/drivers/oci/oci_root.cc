#include "drivers/oci/oci_root.h"

#include "drivers/files/scratch_file.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <vector>

namespace nl::drivers {

const StringMap& default_chroot() {
    static const StringMap kPaths{
        {"/bin", "/bin"},
        {"/etc", "/etc"},
        {"/lib", "/lib"},
        {"/lib32", "/lib32"},
        {"/lib64", "/lib64"},
        {"/nix/store", "/nix/store"},
        {"/run/current-system", "/run/current-system"},
        {"/run/resolvconf", "/run/resolvconf"},
        {"/run/systemd/resolve", "/run/systemd/resolve"},
        {"/sbin", "/sbin"},
        {"/usr", "/usr"}
    };
    return kPaths;
}

namespace {

/// The maximum number of task-supplied entries at the top level of the root.
constexpr std::size_t kTaskRootEntriesMax = 256;
/// The maximum number of symlinks followed in one path, as in the kernel.
constexpr int kLinksMax = 40;

/// Directories that are private to each container and never come from the node.
constexpr std::array<std::string_view, 7> kPrivateDirectories{
    "/alloc", "/local", "/secrets", "/tmp", "/dev", "/proc", "/sys"
};

/// Normalizes "a//b/" to "/a/b". ".." cannot go above the root.
std::string normalize_absolute_path(const std::string& text) {
    std::string out = std::filesystem::path("/" + text).lexically_normal().string();
    while (out.size() > 1 && out.ends_with('/')) {
        out.pop_back();
    }
    return out;
}

bool root_path_exists(const std::string& path) {
    struct stat info{};
    return ::stat(path.c_str(), &info) == 0;
}

bool is_host_directory(const std::string& path) {
    struct stat info{};
    return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

bool is_same_file(const std::string& a, const std::string& b) {
    struct stat one{};
    struct stat other{};
    return ::stat(a.c_str(), &one) == 0 && ::stat(b.c_str(), &other) == 0 &&
           one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/// Returns true if `path` is the given directory or is inside it.
bool is_within_directory(const std::string& path, const std::string& directory) {
    return path == directory || directory == "/" || path.starts_with(directory + "/");
}

/// Returns true if the task directory contains the directory `inside`. Symlinks that escape do not
/// count, because the task may have created them.
bool task_has_directory(const std::string& task_dir, const std::string& inside) {
    const auto opened = open_beneath(task_dir, inside.substr(1), O_PATH | O_DIRECTORY, 0);
    return opened && io::UniqueFd(*opened).get() >= 0;
}

/// Returns true if the path is safe to use in overlay mount options.
bool has_plain_name(const std::string& path) {
    return path.find_first_of(":,\\") == std::string::npos;
}

/// Inverts chroot_env to map container paths to node paths, which sorts parents first.
std::map<std::string, std::string> paths_inside(const StringMap& chroot_env) {
    std::map<std::string, std::string> out;
    for (const auto& [from, to] : chroot_env.empty() ? default_chroot() : chroot_env) {
        const std::string inside = normalize_absolute_path(to);
        if (inside != "/") {
            out.emplace(inside, from);
            continue;
        }
        // A mapping to "/" is expanded into one mapping per entry.
        for (const std::string& name :
             io::list_directory(from).value_or(std::vector<std::string>{})) {
            out.emplace("/" + name, (from == "/" ? "" : from) + "/" + name);
        }
    }
    std::erase_if(out, [](const auto& item) {
        return std::ranges::any_of(kPrivateDirectories, [&](std::string_view made) {
            return is_within_directory(item.first, std::string(made));
        });
    });
    return out;
}

/// Mounts the other files in the task directory at the same paths under the container's root.
void add_task_supplied_files(
    const std::string& task_dir, const std::map<std::string, std::string>& taken, OciInput& in
) {
    std::error_code error;
    std::vector<std::string> names;
    for (const auto& entry : std::filesystem::directory_iterator(task_dir, error)) {
        const std::string name = "/" + entry.path().filename().string();
        if (std::ranges::find(kPrivateDirectories, name) == kPrivateDirectories.end() &&
            !taken.contains(name) && !entry.is_symlink(error)) {
            names.push_back(name);
        }
    }
    std::ranges::sort(names);
    names.resize(std::min(names.size(), kTaskRootEntriesMax));
    for (const std::string& name : names) {
        in.mounts.push_back({.source = task_dir + name, .destination = name});
    }
}

/// An overlay covers only one file system, so submounts of its source are added separately.
void add_mounts_below(const OciMount& directory, std::vector<OciMount>& out) {
    std::vector<std::string> points = mounts_below(directory.source);
    std::ranges::reverse(points);
    for (const std::string& point : points) {
        if (point != directory.source) {
            out.push_back(
                {.source = point,
                 .destination = directory.destination + point.substr(directory.source.size()),
                 .read_only = directory.read_only}
            );
        }
    }
}

/// Returns false if the kernel has no overlayfs, or if overlays are already nested too deeply.
bool can_overlay(const std::string& source, const std::string& empty) {
    const std::string layers = fmt::format("lowerdir={}:{}", empty, source);
    return ::mount("overlay", empty.c_str(), "overlay", MS_RDONLY, layers.c_str()) == 0 &&
           ::umount2(empty.c_str(), MNT_DETACH) == 0;
}

/// Covers the `hidden` paths that the last mount would show.
void hide_in_last_mount(const std::vector<std::string>& hidden, OciInput& in) {
    std::error_code error;
    const std::string real =
        std::filesystem::weakly_canonical(in.mounts.back().source, error).string();
    const std::string destination = in.mounts.back().destination;
    std::string covered;
    for (const std::string& path : hidden) {
        if (error || path == real || !is_within_directory(path, real) || !root_path_exists(path) ||
            (!covered.empty() && is_within_directory(path, covered))) {
            continue;
        }
        covered = path;
        in.mounts.push_back(
            {.source = is_host_directory(path) ? "" : "/dev/null",
             .destination = destination + (real == "/" ? path : path.substr(real.size())),
             .read_only = true}
        );
    }
}

}  // namespace

void add_root_files(
    const StringMap& chroot_env,
    std::vector<std::string> hidden,
    const client::TaskSpec& task,
    OciInput& in
) {
    const std::map<std::string, std::string> inside = paths_inside(chroot_env);
    std::error_code error;
    const std::string allocs =
        std::filesystem::weakly_canonical(
            std::filesystem::path(task.alloc_dir).parent_path().parent_path(), error
        )
            .string();
    hidden.push_back(allocs);
    for (std::string& path : hidden) {
        path = std::filesystem::weakly_canonical(path, error).string();
    }
    // Parents come first, and hide what is below them.
    std::ranges::sort(hidden);
    for (const auto& [to, from] : inside) {
        if (!root_path_exists(from) || is_within_directory(from, allocs)) {
            continue;
        }
        // A mount of "/etc" already includes "/etc/ssl".
        const RootView view(in, "/nonexistent");
        if (view.mount_of(to) != nullptr && is_same_file(view.node_path(to), from)) {
            continue;
        }
        OciMount mount{.source = from, .destination = to, .read_only = true};
        // Overlay templates and artifacts, such as "usr/local/bin/start", on the node's files.
        const std::string own = task.task_dir + to;
        if (has_plain_name(own) && has_plain_name(from) && task_has_directory(task.task_dir, to)) {
            mount.over.push_back(own);
        }
        in.mounts.push_back(std::move(mount));
        hide_in_last_mount(hidden, in);
    }
    add_task_supplied_files(task.task_dir, inside, in);
}

void add_task_files(const client::TaskSpec& task, OciInput& in) {
    in.mounts.push_back({.source = task.alloc_dir, .destination = "/alloc"});
    in.mounts.push_back({.source = task.task_dir + "/local", .destination = "/local"});
    in.mounts.push_back({.source = task.task_dir + "/secrets", .destination = "/secrets"});
    in.mounts.push_back({.source = task.task_dir + "/tmp", .destination = "/tmp"});
    for (const client::TaskMount& mount : task.mounts) {
        in.mounts.push_back(
            {.source = mount.host_path,
             .destination = normalize_absolute_path(mount.task_path),
             .read_only = mount.read_only,
             .propagation = mount.propagation == "host-to-task"    ? "rslave"
                            : mount.propagation == "bidirectional" ? "rshared"
                                                                   : "rprivate"}
        );
    }
}

Result<void> add_mount_points(const std::string& directory, OciInput& in) {
    const std::string empty = directory + "/empty";
    NL_TRY_VOID(io::make_directories(empty, 0755));
    for (OciMount& mount : in.mounts) {
        mount.source = mount.source.empty() ? empty : mount.source;
    }
    std::vector<OciMount> out;
    for (std::size_t i = 0; i < in.mounts.size(); ++i) {
        const OciMount& mount = in.mounts[i];
        // Find the earlier mount that contains this mount point.
        std::size_t holder = i;
        for (std::size_t j = 0; j < i; ++j) {
            const std::string& at = in.mounts[j].destination;
            if (mount.destination != at && is_within_directory(mount.destination, at) &&
                (holder == i || at.size() >= in.mounts[holder].destination.size())) {
                holder = j;
            }
        }
        if (holder == i || !in.mounts[holder].read_only) {
            continue;
        }
        OciMount& parent = in.mounts[holder];
        const std::string below = mount.destination.substr(parent.destination.size());
        const bool there = root_path_exists(parent.source + below) ||
                           std::ranges::any_of(parent.over, [&](const std::string& over) {
                               return root_path_exists(over + below);
                           });
        // The kernel detaches a mount when the node replaces the file under it, as network managers
        // do with resolv.conf. The task's generated files therefore get their own mount points.
        const bool needs_own_point = parent.destination == "/etc" &&
                                     mount.source == directory + below &&
                                     (!parent.over.empty() || can_overlay(parent.source, empty));
        if ((there && !needs_own_point) || !has_plain_name(parent.source) ||
            !is_host_directory(parent.source)) {
            continue;
        }
        const std::string points = fmt::format("{}/points/{}", directory, holder);
        const std::string point = points + below;
        NL_TRY_VOID(io::make_directories(
            is_host_directory(mount.source) ? point : point.substr(0, point.rfind('/')), 0755
        ));
        if (!is_host_directory(mount.source)) {
            NL_TRY_VOID(write_scratch_file(point, "", 0644));
        }
        if (std::ranges::find(parent.over, points) == parent.over.end()) {
            // The top layer determines the directory's mode, which must not depend on the umask.
            ::chmod(points.c_str(), 0755);
            parent.over.push_back(points);
        }
    }
    for (OciMount& mount : in.mounts) {
        out.push_back(mount);
        if (!mount.over.empty()) {
            add_mounts_below(mount, out);
        }
    }
    in.mounts = std::move(out);
    return {};
}

bool has_dangling_resolver(const OciInput& in) {
    const RootView view(in, "/nonexistent");
    const OciMount* mount = view.mount_of("/etc/resolv.conf");
    return mount != nullptr && mount->source == "/etc" && root_path_exists("/etc/resolv.conf") &&
           view.node_path("/etc/resolv.conf").empty();
}

const OciMount* RootView::mount_of(const std::string& inside) const {
    const OciMount* best = nullptr;
    for (const OciMount& mount : in_.mounts) {
        // Later mounts shadow earlier ones.
        if (is_within_directory(inside, mount.destination) &&
            (best == nullptr || mount.destination.size() >= best->destination.size())) {
            best = &mount;
        }
    }
    return best;
}

std::string RootView::place_of(const std::string& inside) const {
    const OciMount* mount = mount_of(inside);
    if (mount == nullptr) {
        return root_ + inside;
    }
    const std::string below =
        inside.substr(mount->destination == "/" ? 0 : mount->destination.size());
    struct stat info{};
    for (const std::string& over : mount->over) {
        if (::lstat((over + below).c_str(), &info) == 0 && !S_ISDIR(info.st_mode)) {
            return over + below;
        }
    }
    const std::string source = mount->source + below;
    if (::lstat(source.c_str(), &info) != 0) {
        for (const std::string& over : mount->over) {
            if (::lstat((over + below).c_str(), &info) == 0) {
                return over + below;
            }
        }
    }
    return source;
}

std::string RootView::node_path(const std::string& inside) const {
    std::string rest = normalize_absolute_path(inside);
    std::string done;
    for (int links = 0; !rest.empty() && rest != "/";) {
        const std::size_t slash = std::min(rest.find('/', 1), rest.size());
        const std::string next = done + rest.substr(0, slash);
        rest.erase(0, slash);
        const std::string place = place_of(next);
        struct stat info{};
        const OciMount* mount = mount_of(next);
        // The kernel followed the source's own links when it was mounted.
        const bool is_point = mount != nullptr && mount->destination == next;
        if ((is_point ? ::stat(place.c_str(), &info) : ::lstat(place.c_str(), &info)) != 0) {
            // The directory may exist only as the parent of other mounts.
            const bool leads_on = std::ranges::any_of(in_.mounts, [&](const OciMount& one) {
                return one.destination.starts_with(next + "/");
            });
            if (!leads_on) {
                return "";
            }
            done = next;
            continue;
        }
        if (!S_ISLNK(info.st_mode)) {
            done = next;
            continue;
        }
        std::error_code error;
        const std::string target = std::filesystem::read_symlink(place, error).string();
        if (error || ++links > kLinksMax) {
            return "";
        }
        rest = normalize_absolute_path(
            (target.starts_with('/') ? target : done + "/" + target) + rest
        );
        done.clear();
    }
    return place_of(done.empty() ? "/" : done);
}

}  // namespace nl::drivers
