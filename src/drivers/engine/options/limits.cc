#include "drivers/engine/options/limits.h"

#include <algorithm>
#include <charconv>
#include <thread>

namespace nl::drivers {
namespace {

constexpr std::int64_t kMb = 1024 * 1024;
/// The kernel's bounds of cpu.shares.
constexpr std::int64_t kMinCpuShares = 2;
constexpr std::int64_t kMaxCpuShares = 262'144;
constexpr std::int64_t kDefaultCpuPeriod = 100'000;
constexpr std::int64_t kMinCpuPeriod = 1000;
constexpr std::int64_t kMaxCpuPeriod = 1'000'000;

/// The `memory_max` value that means unlimited.
constexpr std::int64_t kNoMemoryLimit = -1;

std::int64_t cpu_shares_of(const EnginePolicy& policy, const client::TaskSpec& task) {
    std::int64_t shares = task.cpu_shares;
    if (policy.total_compute >= kMaxCpuShares) {
        // The node has more MHz than the kernel's maximum shares, so scale proportionally.
        shares = static_cast<std::int64_t>(
            static_cast<double>(shares) / static_cast<double>(policy.total_compute) *
            static_cast<double>(kMaxCpuShares)
        );
    }
    return std::max(shares, kMinCpuShares);
}

Result<void> add_memory(const client::TaskSpec& task, const ContainerConfig& c, Value::Map& host) {
    std::int64_t wall = 0;
    std::int64_t soft = 0;
    if (task.memory_max_mb == kNoMemoryLimit) {
        soft = task.memory_mb * kMb;
    } else if (const std::int64_t high = std::max(c.memory_hard_limit, task.memory_max_mb);
               high > 0) {
        wall = high * kMb;
        soft = task.memory_mb * kMb;
    } else {
        wall = task.memory_mb * kMb;
    }
    if (wall > 0 && soft > wall) {
        return fail(
            ErrorCode::InvalidArgument,
            "task memory requirements exceed driver hard limit of {} MB",
            c.memory_hard_limit
        );
    }
    if (!c.memory_reservation.empty()) {
        NL_TRY(const std::int64_t reserved, read_size("memory_reservation", c.memory_reservation));
        soft = soft > 0 ? std::min(soft, reserved) : reserved;
    }
    if (wall > 0) {
        host["Memory"] = wall;
        // Swap would let the task exceed its memory limit.
        host["MemorySwap"] = wall;
    }
    if (!c.memory_swap.empty()) {
        NL_TRY(const std::int64_t swap, read_size("memory_swap", c.memory_swap));
        host["MemorySwap"] = swap;
    }
    if (soft > 0 && soft != wall) {
        host["MemoryReservation"] = soft;
    }
    if (c.memory_swappiness >= 0) {
        host["MemorySwappiness"] = c.memory_swappiness;
    }
    return {};
}

Result<void> add_cpu(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    Value::Map& host
) {
    host["CpuShares"] = cpu_shares_of(policy, task);
    if (!task.cores.empty()) {
        host["CpusetCpus"] = fmt::format("{}", fmt::join(task.cores, ","));
    } else if (!c.cpuset_cpus.empty()) {
        host["CpusetCpus"] = c.cpuset_cpus;
    } else if (!policy.shared_cores.empty()) {
        host["CpusetCpus"] = policy.shared_cores;
    }
    if (!c.cpu_hard_limit || policy.total_compute <= 0) {
        return {};
    }
    if (c.cpu_cfs_period < 0 || c.cpu_cfs_period > kMaxCpuPeriod) {
        return fail(
            ErrorCode::InvalidArgument,
            "config: cpu_cfs_period must be at most {}, got {}",
            kMaxCpuPeriod,
            c.cpu_cfs_period
        );
    }
    const std::int64_t period =
        c.cpu_cfs_period > 0 ? std::max(c.cpu_cfs_period, kMinCpuPeriod) : kDefaultCpuPeriod;
    const auto cores = static_cast<std::int64_t>(std::max(1U, std::thread::hardware_concurrency()));
    host["CpuPeriod"] = period;
    host["CpuQuota"] =
        std::max(kMinCpuPeriod, task.cpu_shares * period * cores / policy.total_compute);
    return {};
}

Result<Value::List> ulimits(const StringMap& wanted) {
    Value::List out;
    const auto read = [](const std::string& word, std::int64_t& into) {
        const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), into);
        return !word.empty() && error == std::errc{} && end == word.data() + word.size();
    };
    for (const auto& [name, text] : wanted) {
        const std::size_t colon = text.find(':');
        const std::string first = text.substr(0, colon);
        const std::string second = colon == std::string::npos ? first : text.substr(colon + 1);
        std::int64_t soft = 0;
        std::int64_t hard = 0;
        if (!read(first, soft) || !read(second, hard)) {
            return fail(
                ErrorCode::InvalidArgument, "Malformed ulimit specification {}: \"{}\"", name, text
            );
        }
        out.push_back(Value::Map{{"Name", name}, {"Soft", soft}, {"Hard", hard}});
    }
    return out;
}

}  // namespace

Result<void> add_limits(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    Value::Map& host
) {
    NL_TRY_VOID(add_cpu(policy, task, c, host));
    NL_TRY_VOID(add_memory(task, c, host));
    if (policy.pids_limit > 0 && c.pids_limit > policy.pids_limit) {
        return fail(
            ErrorCode::InvalidArgument,
            "pids_limit cannot be greater than nomad plugin config pids_limit: {}",
            policy.pids_limit
        );
    }
    if (const std::int64_t pids = c.pids_limit > 0 ? c.pids_limit : policy.pids_limit; pids > 0) {
        host["PidsLimit"] = pids;
    }
    if (const std::int64_t adjust = c.oom_score_adj != 0 ? c.oom_score_adj : policy.oom_score_adj;
        adjust != 0) {
        host["OomScoreAdj"] = adjust;
    }
    if (c.shm_size > 0) {
        host["ShmSize"] = c.shm_size;
    } else if (task.shm_bytes > 0 && c.ipc_mode.empty()) {
        host["ShmSize"] = task.shm_bytes;
    }
    NL_TRY(Value::List limits, ulimits(c.ulimit));
    if (!limits.empty()) {
        host["Ulimits"] = std::move(limits);
    }
    return {};
}

}  // namespace nl::drivers
