#include "drivers/usage/task_usage.h"

#include "base/time.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <ctime>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>

namespace nl::drivers {
namespace {

/// How long a look at the machine's processes holds.
constexpr Duration kSessionsFor = milliseconds(250);

struct ProcessUse {
    std::int64_t user_ticks{};
    std::int64_t system_ticks{};
    std::int64_t start_ticks{};
    std::int64_t rss_pages{};
    std::int64_t children_ticks{};
};

/// As much of a file of /proc as there is room for; "" if the process is gone. Without a stream,
/// whose making takes longer than the reading.
std::string_view read_start(const char* path, std::span<char> room) {
    const io::UniqueFd file(::open(path, O_RDONLY | O_CLOEXEC));
    const ssize_t got = file ? ::read(file.get(), room.data(), room.size()) : 0;
    return {room.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0))};
}

bool read_stat(int pid, ProcessUse& use) {
    std::array<char, 1024> room{};
    std::string_view text = read_start(fmt::format("/proc/{}/stat", pid).c_str(), room);
    // The name before it may hold anything.
    const std::size_t end = text.rfind(')');
    if (end == std::string_view::npos) {
        return false;
    }
    text.remove_prefix(end + 1);
    // proc(5): state ppid pgrp session, then fields 14, 15 (times), 22 (start), 24 (resident
    // pages).
    for (int field = 3; field <= 24 && !text.empty(); ++field) {
        text.remove_prefix(1);
        std::int64_t n = 0;
        std::from_chars(text.data(), text.data() + text.size(), n);
        use.user_ticks = field == 14 ? n : use.user_ticks;
        use.system_ticks = field == 15 ? n : use.system_ticks;
        use.children_ticks += field == 16 || field == 17 ? n : 0;
        use.start_ticks = field == 22 ? n : use.start_ticks;
        use.rss_pages = field == 24 ? n : use.rss_pages;
        text.remove_prefix(std::min(text.find(' '), text.size()));
    }
    return true;
}

/// Whether anything on this machine is swapped out: to ask for a process takes the kernel longer
/// than all its other figures.
bool is_swap_used() {
    struct sysinfo info{};
    return ::sysinfo(&info) != 0 || info.freeswap < info.totalswap;
}

/// Returns the size in the line of /proc/PID/status that `key` begins, in bytes.
std::int64_t status_bytes(int pid, std::string_view key) {
    std::array<char, 8192> room{};
    const std::string_view text = read_start(fmt::format("/proc/{}/status", pid).c_str(), room);
    const std::size_t at = text.find(key);
    if (at == std::string_view::npos) {
        return 0;
    }
    std::string_view rest = text.substr(at + key.size());
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t"), rest.size()));
    std::int64_t kilobytes = 0;
    std::from_chars(rest.data(), rest.data() + rest.size(), kilobytes);
    return kilobytes * 1024;
}

std::vector<int> listed(const std::string& procs) {
    std::vector<int> pids;
    const auto text = io::read_file(procs);
    std::string_view rest = text ? std::string_view(*text) : std::string_view();
    int one = 0;
    while (std::from_chars(rest.data(), rest.data() + rest.size(), one).ec == std::errc()) {
        pids.push_back(one);
        rest.remove_prefix(std::min(rest.find('\n'), rest.size() - 1) + 1);
    }
    return pids;
}

std::map<int, std::vector<int>> all_sessions() {
    std::map<int, std::vector<int>> out;
    DIR* dir = ::opendir("/proc");
    if (dir == nullptr) {
        return out;
    }
    while (const dirent* entry = ::readdir(dir)) {  // NOLINT(concurrency-mt-unsafe): ours alone.
        if (const int one = std::atoi(entry->d_name); one > 0) {
            out[::getsid(one)].push_back(one);
        }
    }
    ::closedir(dir);
    return out;
}

std::int64_t clock_ns(clockid_t clock) {
    timespec t{};
    ::clock_gettime(clock, &t);
    return t.tv_sec * 1'000'000'000LL + t.tv_nsec;
}

model::ResourceUsage usage_of(
    std::int64_t rss, std::int64_t swap, double user, double system, double mhz
) {
    model::ResourceUsage usage;
    usage.memory_stats.ensure().rss = rss;
    usage.memory_stats->usage = rss;
    usage.memory_stats->swap = swap;
    usage.memory_stats->measured = {"RSS", "Swap"};
    usage.cpu_stats.ensure().user_mode = user;
    usage.cpu_stats->system_mode = system;
    usage.cpu_stats->percent = user + system;
    usage.cpu_stats->total_ticks = (user + system) / 100.0 * mhz;
    usage.cpu_stats->measured = {"System Mode", "User Mode", "Percent"};
    return usage;
}

}  // namespace

std::vector<int> UsageSampler::processes(int pid, const std::string& procs) {
    if (std::vector<int> pids = procs.empty() ? std::vector<int>() : listed(procs); !pids.empty()) {
        return pids;
    }
    const std::int64_t now = clock_ns(CLOCK_BOOTTIME);
    const std::scoped_lock lock(mutex_);
    if (now - sessions_at_ns_ > kSessionsFor.ns || !sessions_.contains(pid)) {
        sessions_ = all_sessions();
        sessions_at_ns_ = now;
    }
    const auto found = sessions_.find(pid);
    if (sessions_.empty()) {
        return {pid};
    }
    return found == sessions_.end() ? std::vector<int>() : found->second;
}

Result<model::TaskResourceUsage> UsageSampler::sample(
    const std::string& id, int pid, const std::string& procs, double core_mhz
) {
    const auto ticks_per_second = static_cast<double>(::sysconf(_SC_CLK_TCK));
    const std::int64_t page = ::sysconf(_SC_PAGESIZE);
    const std::int64_t now = clock_ns(CLOCK_BOOTTIME);
    Before sum{now, 0, 0};
    std::int64_t rss = 0;
    std::int64_t swap = 0;
    std::int64_t first_start = -1;
    const bool may_be_swapped = is_swap_used();
    model::TaskResourceUsage out;
    for (const int one : processes(pid, procs)) {
        ProcessUse use;
        if (!read_stat(one, use)) {
            continue;
        }
        sum.user_ticks += use.user_ticks;
        sum.system_ticks += use.system_ticks;
        rss += use.rss_pages * page;
        const std::int64_t swapped_out = may_be_swapped ? status_bytes(one, "\nVmSwap:") : 0;
        swap += swapped_out;
        first_start =
            first_start < 0 || use.start_ticks < first_start ? use.start_ticks : first_start;
        const double alive = static_cast<double>(now) / 1e9 -
                             static_cast<double>(use.start_ticks) / ticks_per_second;
        const double scale = alive > 0 ? 100.0 / ticks_per_second / alive : 0;
        out.pids.emplace(
            std::to_string(one),
            usage_of(
                use.rss_pages * page,
                swapped_out,
                static_cast<double>(use.user_ticks) * scale,
                static_cast<double>(use.system_ticks) * scale,
                core_mhz
            )
        );
    }
    if (first_start < 0) {
        return fail(ErrorCode::NotFound, "task \"{}\" has no process", id);
    }
    Before before{
        static_cast<std::int64_t>(static_cast<double>(first_start) / ticks_per_second * 1e9), 0, 0
    };
    {
        const std::scoped_lock lock(mutex_);
        const auto [at, fresh] = before_.try_emplace(id, sum);
        if (!fresh) {
            before = std::exchange(at->second, sum);
        }
    }
    const double seconds = static_cast<double>(now - before.at_ns) / 1e9;
    const double scale = seconds > 0 ? 100.0 / ticks_per_second / seconds : 0;
    // A process that ended took its time with it; less than before means just that.
    const auto since = [&](std::int64_t a, std::int64_t b) {
        return a > b ? static_cast<double>(a - b) * scale : 0.0;
    };
    out.resource_usage = usage_of(
        rss,
        swap,
        since(sum.user_ticks, before.user_ticks),
        since(sum.system_ticks, before.system_ticks),
        core_mhz
    );
    out.timestamp = clock_ns(CLOCK_REALTIME);
    return out;
}

Result<client::TaskCounters> UsageSampler::counters(int pid, const std::string& procs) {
    const Duration tick = seconds(1) / ::sysconf(_SC_CLK_TCK);
    const std::int64_t page = ::sysconf(_SC_PAGESIZE);
    client::TaskCounters out;
    bool is_running = false;
    for (const int one : processes(pid, procs)) {
        ProcessUse use;
        if (!read_stat(one, use)) {
            continue;
        }
        is_running = true;
        out.cpu_time =
            out.cpu_time + tick * (use.user_ticks + use.system_ticks + use.children_ticks);
        out.memory_bytes += use.rss_pages * page;
        out.high_water_bytes = std::max(out.high_water_bytes, status_bytes(one, "\nVmHWM:"));
    }
    if (!is_running) {
        return fail(ErrorCode::NotFound, "process {} has exited", pid);
    }
    return out;
}

void UsageSampler::forget(const std::string& id) {
    const std::scoped_lock lock(mutex_);
    before_.erase(id);
}

}  // namespace nl::drivers
