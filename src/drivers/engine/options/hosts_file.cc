#include "drivers/engine/options/hosts_file.h"

#include "drivers/oci/oci_files.h"
#include "io/files.h"

#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <mutex>

namespace nl::drivers {

Result<std::string> write_allocation_hosts(
    const client::TaskSpec& task, const std::vector<std::string>& extra_hosts
) {
    constexpr std::size_t kHostsBytesMax = 1 << 20;
    static std::mutex mutex;
    const std::lock_guard lock(mutex);
    // No task can replace a file beside the shared directory with a link.
    const std::string path = std::filesystem::path(task.alloc_dir).parent_path() / ".hosts";
    const client::TaskNetwork& network = task.network;
    const std::string own = host_lines(
        network.ip, network.hostname.empty() ? task.id.alloc.str().substr(0, 8) : network.hostname
    );
    const std::string before = io::read_file(path, kHostsBytesMax).value_or("");
    // After a reboot, the allocation may have another address.
    std::string hosts = before.contains(own) ? before : own;
    for (const std::string& extra : extra_hosts) {
        const std::size_t colon = extra.find(':');
        if (colon == std::string::npos) {
            continue;
        }
        const std::string line = extra.substr(colon + 1) + " " + extra.substr(0, colon) + "\n";
        if (!("\n" + hosts).contains("\n" + line)) {
            // As in Docker, an entry for the host name comes before the allocation's address.
            hosts.insert(extra.substr(0, colon) == network.hostname ? 0 : hosts.size(), line);
        }
    }
    if (hosts != before) {
        // Running containers have mounted this inode, so it is not replaced.
        const bool appends = !before.empty() && hosts.starts_with(before);
        std::ofstream file(path, appends ? std::ios::app : std::ios::trunc);
        file << hosts.substr(appends ? before.size() : 0) << std::flush;
        if (!file || ::chmod(path.c_str(), 0644) != 0) {
            return fail(ErrorCode::Unavailable, "cannot write {}", path);
        }
    }
    return path;
}

}  // namespace nl::drivers
