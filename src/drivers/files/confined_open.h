#pragma once
// Opening a path that somebody else controls without leaving a directory: openat2, and the same
// walked name by name where an emulator or a seccomp filter refuses that call (systemd's
// RestrictSUIDSGID does).

#include <string>

namespace nl::drivers {

/// What a path may do. None follows the links of /proc that lead to open files.
enum class Confinement {
    /// Links and ".." that stay below the directory; others fail with EXDEV.
    Beneath,
    /// Likewise, and any link fails with ELOOP.
    BeneathWithoutLinks,
    /// The directory is "/", as after chroot.
    AsRoot,
};

/// As openat with O_CLOEXEC: a descriptor, or -1 and errno.
int open_confined(int root, const std::string& path, int flags, unsigned mode, Confinement rule);

/// What open_confined does without openat2.
int open_by_walking(int root, const std::string& path, int flags, unsigned mode, Confinement rule);

}  // namespace nl::drivers
