#include "drivers/overlay/resolver_repair.h"

#include "drivers/oci/oci_files.h"
#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace nl::drivers {
namespace {

void repair_resolver_file(
    const std::string& path, const std::string& outdated, const std::string& text
) {
    if (io::read_file(path).value_or("") != outdated) {
        return;
    }
    // The task has this very file mounted, so a new one under its name would not be seen.
    const io::UniqueFd file(::open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC));
    if (!file || ::write(file.get(), text.data(), text.size()) != std::ssize(text) ||
        ::ftruncate(file.get(), std::ssize(text)) != 0) {
        io::log_warn("network", "cannot correct {}: {}", path, std::strerror(errno));
    } else {
        io::log_info("network", "added the private network's resolver to {}", path);
    }
}

}  // namespace

void repair_resolver_files(
    const std::string& state_dir,
    const Uuid& alloc,
    const model::DNSConfig& outdated,
    const model::DNSConfig& dns
) {
    const std::string id = alloc.str();
    for (const char* driver :
         {"exec/bundles",
          "exec2/bundles",
          "wasm/bundles",
          "java/bundles",
          "docker",
          "podman",
          "containerd"}) {
        const std::string directory = fmt::format("{}/{}", state_dir, driver);
        for (const auto& name :
             io::list_directory(directory).value_or(std::vector<std::string>{})) {
            if (name.contains(id)) {
                repair_resolver_file(
                    fmt::format("{}/{}/resolv.conf", directory, name),
                    resolver_lines(outdated),
                    resolver_lines(dns)
                );
            }
        }
    }
}

}  // namespace nl::drivers
