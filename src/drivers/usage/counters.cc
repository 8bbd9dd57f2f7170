#include "drivers/usage/counters.h"

#include "base/strings.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>

namespace nl::drivers {
namespace {

constexpr std::string_view kCounterMount = "/sys/fs/cgroup";
/// Every counter that is needed is near the start of its file.
constexpr std::size_t kCounterFileBytes = 4096;

/// Returns "" if the file cannot be read.
std::string counter_file(const std::string& path) {
    const io::UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    std::string text(kCounterFileBytes, '\0');
    const ssize_t size = file ? ::read(file.get(), text.data(), text.size()) : 0;
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
    return text;
}

/// Parses the number after any spaces, and removes both from the text.
std::optional<std::int64_t> take_counter(std::string_view& text) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return error == std::errc() ? std::optional(number) : std::nullopt;
}

std::optional<std::int64_t> single_counter(const std::string& path) {
    const std::string text = counter_file(path);
    std::string_view rest = text;
    return take_counter(rest);
}

/// Returns the number in the line "KEY NUMBER".
std::optional<std::int64_t> keyed_counter(std::string_view text, std::string_view key) {
    for (std::size_t at = text.find(key); at != std::string_view::npos;
         at = text.find(key, at + 1)) {
        std::string_view rest = text.substr(at + key.size());
        if ((at == 0 || text.at(at - 1) == '\n') && rest.starts_with(' ')) {
            return take_counter(rest);
        }
    }
    return std::nullopt;
}

}  // namespace

CounterDirectories counter_directories(const std::string& path, bool is_v2) {
    return {
        .is_v2 = is_v2,
        .cpu = fmt::format("{}{}{}", kCounterMount, is_v2 ? "" : "/cpuacct", path),
        .memory = fmt::format("{}{}{}", kCounterMount, is_v2 ? "" : "/memory", path)
    };
}

std::optional<CounterDirectories> container_directories(
    std::string_view cgroups, std::string_view container, bool is_v2
) {
    for (const std::string_view line : strings::split(cgroups, "\n")) {
        // A line is "NUMBER:CONTROLLERS:PATH".
        const auto parts = strings::split(line, ":", 3);
        if (parts.size() != 3 || parts.at(1) != (is_v2 ? "" : "memory")) {
            continue;
        }
        const std::string_view path = parts.at(2);
        const std::size_t named = container.empty() ? std::string_view::npos : path.find(container);
        if (named != std::string_view::npos) {
            // A container's own service manager may have moved the process further down.
            return counter_directories(std::string(path.substr(0, path.find('/', named))), is_v2);
        }
    }
    return std::nullopt;
}

std::optional<Duration> read_cgroup_cpu(const CounterDirectories& directories) {
    if (!directories.is_v2) {
        const auto used_ns = single_counter(directories.cpu + "/cpuacct.usage");
        return used_ns ? std::optional(nanoseconds(*used_ns)) : std::nullopt;
    }
    const auto used_us = keyed_counter(counter_file(directories.cpu + "/cpu.stat"), "usage_usec");
    return used_us ? std::optional(microseconds(*used_us)) : std::nullopt;
}

std::optional<client::TaskCounters> read_cgroup_memory(const CounterDirectories& directories) {
    const bool is_v2 = directories.is_v2;
    const std::string prefix = directories.memory + "/memory.";
    const std::string statistics = counter_file(prefix + "stat");
    const auto anonymous = keyed_counter(statistics, is_v2 ? "anon" : "total_rss");
    if (!anonymous) {
        return std::nullopt;
    }
    client::TaskCounters out;
    // A task needs its program and its mapped files in memory. Mapped shared memory is in both of
    // these counters, so they cannot be added.
    const auto shared = keyed_counter(statistics, is_v2 ? "shmem" : "total_shmem");
    const auto mapped = keyed_counter(statistics, is_v2 ? "file_mapped" : "total_mapped_file");
    out.memory_bytes = *anonymous + std::max(shared.value_or(0), mapped.value_or(0));
    // Linux has memory.peak since 5.19.
    out.high_water_bytes =
        single_counter(prefix + (is_v2 ? "peak" : "max_usage_in_bytes")).value_or(0);
    const std::int64_t charged =
        single_counter(prefix + (is_v2 ? "current" : "usage_in_bytes")).value_or(0);
    out.reclaimable_bytes = std::max<std::int64_t>(charged - out.memory_bytes, 0);
    const std::string events = counter_file(prefix + (is_v2 ? "events" : "oom_control"));
    out.memory_kills = keyed_counter(events, "oom_kill").value_or(0);
    return out;
}

Result<client::TaskCounters> read_cgroup_counters(const CounterDirectories& directories) {
    const auto cpu_time = read_cgroup_cpu(directories);
    auto counters = read_cgroup_memory(directories);
    if (!cpu_time || !counters) {
        return fail(ErrorCode::NotFound, "the cgroup {} has no counters", directories.memory);
    }
    counters->cpu_time = *cpu_time;
    return *counters;
}

Value read_container_statistics(const CounterDirectories& directories) {
    const bool is_v2 = directories.is_v2;
    const std::string prefix = directories.memory + "/memory.";
    const std::string memory = counter_file(prefix + "stat");
    Value::Map details;
    for (const char* key : {"rss", "anon", "cache", "file", "swap", "mapped_file"}) {
        details[key] = keyed_counter(memory, is_v2 ? key : std::string("total_") + key).value_or(0);
    }
    // With v1, the controllers cpu and cpuacct need not share a hierarchy.
    const std::string limits =
        counter_file(strings::replace_all(directories.cpu, "/cpuacct/", "/cpu/") + "/cpu.stat");
    const std::string times = is_v2 ? limits : counter_file(directories.cpu + "/cpuacct.stat");
    const auto time_in = [&](const std::string& mode) {
        return is_v2
                   ? microseconds(keyed_counter(times, mode + "_usec").value_or(0)).ns
                   : (seconds(1) / ::sysconf(_SC_CLK_TCK) * keyed_counter(times, mode).value_or(0))
                         .ns;
    };
    const Value::Map usage{
        {"total_usage", read_cgroup_cpu(directories).value_or(Duration()).ns},
        {"usage_in_usermode", time_in("user")},
        {"usage_in_kernelmode", time_in("system")}
    };
    const Value::Map throttling{
        {"throttled_periods", keyed_counter(limits, "nr_throttled").value_or(0)},
        {"throttled_time",
         is_v2 ? microseconds(keyed_counter(limits, "throttled_usec").value_or(0)).ns
               : keyed_counter(limits, "throttled_time").value_or(0)}
    };
    return Value::Map{
        {"cpu_stats", Value::Map{{"cpu_usage", usage}, {"throttling_data", throttling}}},
        {"memory_stats",
         Value::Map{
             {"stats", std::move(details)},
             {"usage", single_counter(prefix + (is_v2 ? "current" : "usage_in_bytes")).value_or(0)},
             {"max_usage",
              single_counter(prefix + (is_v2 ? "peak" : "max_usage_in_bytes")).value_or(0)}
         }}
    };
}

client::TaskCounters read_host_counters() {
    // The first line has user, nice, system, idle, iowait, irq and softirq, in clock ticks.
    constexpr std::array kIsBusyColumn{true, true, true, false, false, true, true};
    constexpr std::string_view kAllCpus = "cpu ";
    const std::string times = counter_file("/proc/stat");
    std::string_view rest = times;
    rest.remove_prefix(std::min(kAllCpus.size(), rest.size()));
    std::int64_t ticks = 0;
    for (const bool is_busy : kIsBusyColumn) {
        const std::int64_t column = take_counter(rest).value_or(0);
        ticks += is_busy ? column : 0;
    }
    const std::string memory = counter_file("/proc/meminfo");
    const std::int64_t used_kib = keyed_counter(memory, "MemTotal:").value_or(0) -
                                  keyed_counter(memory, "MemAvailable:").value_or(0);
    return {
        .cpu_time = seconds(1) / ::sysconf(_SC_CLK_TCK) * ticks, .memory_bytes = used_kib * 1024
    };
}

}  // namespace nl::drivers
