#include "drivers/containerd/image_user.h"

#include "drivers/files/confined_open.h"
#include "drivers/oci/image_accounts.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sstream>

namespace nl::drivers {
namespace {

constexpr std::size_t kMaxUserFileBytes = std::size_t{1} << 20;

/// A file of the image, links followed as the task would see them; "" if there is none.
std::string read_in_image(const std::vector<std::string>& folders, const char* path) {
    for (const std::string& folder : folders) {
        const int root = ::open(folder.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (root < 0) {
            continue;
        }
        const int fd = open_confined(root, path, O_RDONLY | O_NONBLOCK, 0, Confinement::AsRoot);
        ::close(root);
        if (fd < 0) {
            continue;
        }
        struct stat info{};
        std::string out;
        if (::fstat(fd, &info) == 0 && S_ISREG(info.st_mode)) {
            char bytes[16384];
            ssize_t n = 0;
            while (out.size() < kMaxUserFileBytes && (n = ::read(fd, bytes, sizeof bytes)) > 0) {
                out.append(bytes, static_cast<std::size_t>(n));
            }
        }
        ::close(fd);
        return out;
    }
    return "";
}

}  // namespace

std::vector<std::string> snapshot_folders(
    const std::string& type, const std::string& source, const std::vector<std::string>& options
) {
    if (type != "overlay") {
        return {source};
    }
    std::vector<std::string> out;
    for (const std::string_view name : {"upperdir=", "lowerdir="}) {
        for (const std::string& option : options) {
            if (option.starts_with(name)) {
                std::istringstream folders(option.substr(name.size()));
                for (std::string one; std::getline(folders, one, ':');) {
                    out.push_back(std::move(one));
                }
            }
        }
    }
    return out;
}

Result<TaskUser> find_image_user(const std::vector<std::string>& folders, const std::string& text) {
    return resolve_image_user(
        text, read_in_image(folders, "etc/passwd"), read_in_image(folders, "etc/group")
    );
}

}  // namespace nl::drivers
