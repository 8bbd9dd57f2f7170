#include "supervisor/programs/peak_memory.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>

namespace nl::supervisor {
namespace {

struct MemoryFiles {
    const char* peak;
    const char* current;
    /// The lines of memory.stat that count what is not file cache.
    std::array<const char*, 2> own;
};

/// Cgroups v2 has its peak since Linux 5.19.
constexpr std::array<MemoryFiles, 2> kMemoryFiles{{
    {"/memory.peak", "/memory.current", {"\nanon ", "\nshmem "}},
    {"/memory.max_usage_in_bytes", "/memory.usage_in_bytes", {"\ntotal_rss ", "\ntotal_shmem "}},
}};

/// The text begins with a line break, so that every key follows one.
std::string read_counters(const std::string& path) {
    constexpr std::size_t kCounterBytesMax = 8192;
    std::string text(kCounterBytesMax, '\n');
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const ssize_t size = fd < 0 ? 0 : read(fd, &text[1], text.size() - 1);
    if (fd >= 0) {
        close(fd);
    }
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)) + 1);
    return text;
}

std::int64_t number_after(const std::string& text, const std::string& key) {
    const std::size_t at = text.find(key);
    return at == std::string::npos ? 0 : std::strtoll(text.c_str() + at + key.size(), nullptr, 10);
}

}  // namespace

std::optional<std::int64_t> peak_memory_kb(const std::vector<std::string>& cgroups) {
    constexpr std::int64_t kKib = 1024;
    for (const std::string& cgroup : cgroups) {
        for (const MemoryFiles& files : kMemoryFiles) {
            const std::int64_t peak = number_after(read_counters(cgroup + files.peak), "\n");
            if (peak == 0) {
                continue;
            }
            std::int64_t cache = number_after(read_counters(cgroup + files.current), "\n");
            const std::string statistics = read_counters(cgroup + "/memory.stat");
            for (const char* key : files.own) {
                cache -= number_after(statistics, key);
            }
            return (peak - std::clamp<std::int64_t>(cache, 0, peak)) / kKib;
        }
    }
    return std::nullopt;
}

}  // namespace nl::supervisor
