#include "agent/node/client_metrics.h"

#include "model/enums.h"

#include <algorithm>
#include <cctype>
#include <utility>

namespace nl::agent {
namespace {

/// Statuses that have an end of their own are counted together.
std::string shown_status(model::AllocClientStatus status) {
    const std::string_view text = model::to_string(status);
    return text == "pending" || text == "running" ? std::string(text) : "terminal";
}

std::int64_t count_of(const std::map<std::string, std::int64_t>& counts, const char* name) {
    const auto at = counts.find(name);
    return at == counts.end() ? 0 : at->second;
}

}  // namespace

ClientLoad client_load(const model::Node& node, const std::vector<client::AllocSummary>& allocs) {
    ClientLoad load;
    for (const client::AllocSummary& alloc : allocs) {
        ++load.allocs[shown_status(alloc.client_status)];
        for (const auto& [state, count] : alloc.tasks) {
            load.tasks[state] += count;
        }
        if (!alloc.terminal) {
            load.cpu += alloc.cpu;
            load.memory_mb += alloc.memory_mb;
            load.memory_max_mb += alloc.memory_max_mb;
            load.disk_mb += alloc.disk_mb;
        }
    }
    if (node.node_resources) {
        const model::NodeResources& has = *node.node_resources;
        load.cpu_free = (has.cpu ? has.cpu->cpu_shares : 0) - load.cpu;
        load.memory_free_mb = (has.memory ? has.memory->memory_mb : 0) - load.memory_mb;
        load.disk_free_mb = (has.disk ? has.disk->disk_mb : 0) - load.disk_mb;
        for (const model::NetworkResource& network : has.networks) {
            load.network_free[network.device] = network.mbits;
        }
    }
    if (node.reserved_resources) {
        const model::NodeReservedResources& kept = *node.reserved_resources;
        load.cpu_free -= kept.cpu ? kept.cpu->cpu_shares : 0;
        load.memory_free_mb -= kept.memory ? kept.memory->memory_mb : 0;
        load.disk_free_mb -= kept.disk ? kept.disk->disk_mb : 0;
    }
    // Items share their cores with services, so together they can reserve more than there is.
    load.cpu_free = std::max<std::int64_t>(load.cpu_free, 0);
    if (const auto eligible = model::to_string(node.scheduling_eligibility); !eligible.empty()) {
        load.eligibility = eligible;
    }
    return load;
}

void add_client_metrics(
    api::Metrics& metrics,
    const StringMap& labels,
    const ClientLoad& load,
    const model::HostStats& host,
    CpuTicks& ticks
) {
    const auto gauge = [&](std::string name, auto value, const api::Labels& given) {
        metrics.gauges.push_back(
            {.name = "nomad.client." + std::move(name),
             .labels = given,
             .value = static_cast<double>(value)}
        );
    };
    for (const char* status : {"migrating", "blocked", "pending", "running", "terminal"}) {
        gauge(std::string("allocations.") + status, count_of(load.allocs, status), labels);
    }
    for (const char* state : {"pending", "running", "dead"}) {
        gauge(std::string("tasks.") + state, count_of(load.tasks, state), labels);
    }
    gauge("allocated.cpu", load.cpu, labels);
    gauge("allocated.memory", load.memory_mb, labels);
    gauge("allocated.max_memory", load.memory_max_mb, labels);
    gauge("allocated.disk", load.disk_mb, labels);
    gauge("unallocated.cpu", load.cpu_free, labels);
    gauge("unallocated.memory", load.memory_free_mb, labels);
    gauge("unallocated.disk", load.disk_free_mb, labels);
    for (const auto& [device, mbits] : load.network_free) {
        StringMap given = labels;
        given["device"] = device;
        gauge("unallocated.network", mbits, given);
    }
    gauge("uptime", host.uptime, labels);
    if (host.memory) {
        gauge("host.memory.total", host.memory->total, labels);
        gauge("host.memory.available", host.memory->available, labels);
        gauge("host.memory.used", host.memory->used, labels);
        gauge("host.memory.free", host.memory->free, labels);
    }
    for (const model::CPUStats& cpu : host.cpu) {
        StringMap given = labels;
        given["cpu"] = cpu.cpu;
        gauge("host.cpu.total_percent", cpu.total_percent, given);
        gauge("host.cpu.total", cpu.total_percent, given);
        gauge("host.cpu.user", cpu.user, given);
        gauge("host.cpu.system", cpu.system, given);
        gauge("host.cpu.idle", cpu.idle, given);
        gauge("host.cpu.total_ticks", cpu.total_ticks, given);
        double& sum = ticks.by_cpu[cpu.cpu];
        sum += cpu.total_ticks;
        metrics.counters.push_back(
            {.name = "nomad.client.host.cpu.total_ticks_count",
             .labels = given,
             .count = ++ticks.reads,
             .sum = sum}
        );
    }
    for (const model::DiskStats& disk : host.disk_stats) {
        StringMap given = labels;
        given["disk"] = disk.device;
        gauge("host.disk.size", disk.size, given);
        gauge("host.disk.used", disk.used, given);
        gauge("host.disk.available", disk.available, given);
        gauge("host.disk.used_percent", disk.used_percent, given);
        gauge("host.disk.inodes_percent", disk.inodes_used_percent, given);
    }
}

void add_task_metrics(
    api::Metrics& metrics,
    const client::TaskSummary& task,
    const model::TaskResourceUsage* usage,
    TaskCounts& counts,
    std::uint64_t& reads
) {
    const api::Labels& labels = counts.labels;
    const auto gauge = [&](const char* name, auto value) {
        metrics.gauges.push_back(
            {.name = std::string("nomad.client.allocs.") + name,
             .labels = labels,
             .value = static_cast<double>(value)}
        );
    };
    // Zeros too: Prometheus sees no increase in a series that begins with one.
    const auto counter = [&](const char* name, std::int64_t count) {
        metrics.counters.push_back(
            {.name = std::string("nomad.client.allocs.") + name,
             .labels = labels,
             .count = static_cast<std::uint64_t>(count),
             .sum = static_cast<double>(count)}
        );
    };
    counter("running", task.starts);
    counter("restart", task.restarts);
    counter("failed", task.failed ? 1 : 0);
    counter("complete", task.complete ? 1 : 0);
    counter("oom_killed", task.oom_kills);
    if (usage == nullptr || !usage->resource_usage) {
        return;
    }
    constexpr double kMegabyte = 1 << 20;
    if (const auto& memory = usage->resource_usage->memory_stats) {
        const auto measured = [&](const char* name, const char* as, std::int64_t value) {
            if (value != 0 || std::ranges::find(memory->measured, as) != memory->measured.end()) {
                gauge(name, value);
            }
        };
        measured("memory.rss", "RSS", memory->rss);
        measured("memory.cache", "Cache", memory->cache);
        measured("memory.swap", "Swap", memory->swap);
        measured("memory.mapped_file", "Mapped File", memory->mapped_file);
        // Dashboards divide it by what is allocated.
        gauge("memory.usage", memory->usage != 0 ? memory->usage : memory->rss);
        measured("memory.max_usage", "Max Usage", memory->max_usage);
        measured("memory.kernel_usage", "Kernel Usage", memory->kernel_usage);
        measured("memory.kernel_max_usage", "Kernel Max Usage", memory->kernel_max_usage);
        gauge("memory.allocated", static_cast<double>(task.memory_mb) * kMegabyte);
        if (task.memory_max_mb > 0) {
            gauge("memory.max_allocated", static_cast<double>(task.memory_max_mb) * kMegabyte);
        }
    }
    if (const auto& cpu = usage->resource_usage->cpu_stats) {
        gauge("cpu.total_percent", cpu->percent);
        gauge("cpu.system", cpu->system_mode);
        gauge("cpu.user", cpu->user_mode);
        gauge("cpu.throttled_time", cpu->throttled_time);
        gauge("cpu.throttled_periods", cpu->throttled_periods);
        gauge("cpu.total_ticks", cpu->total_ticks);
        gauge("cpu.allocated", task.cpu);
        counts.ticks += cpu->total_ticks;
        metrics.counters.push_back(
            {.name = "nomad.client.allocs.cpu.total_ticks_count",
             .labels = labels,
             .count = ++reads,
             .sum = counts.ticks}
        );
    }
}

void add_run_limit(
    api::Metrics& metrics, const std::string& host, const client::TaskSummary& task, WallTime now
) {
    if (task.max_run.ns <= 0) {
        return;
    }
    StringMap labels = task.labels;
    labels.erase("task");
    labels["host"] = host;
    const auto gauge = [&](const char* name, Duration time) {
        metrics.gauges.push_back(
            {.name = std::string("nomad.client.allocs.max_run_duration.") + name,
             .labels = labels,
             .value = time.seconds()}
        );
    };
    gauge("configured_seconds", task.max_run);
    const Duration ran = task.run_began.is_zero() ? Duration{} : now - task.run_began;
    gauge("remaining_seconds", std::max(task.max_run - ran, Duration{}));
}

void add_metadata(
    StringMap& labels, const StringMap& meta, const std::vector<std::string>& allowed
) {
    for (const auto& [key, value] : meta) {
        if (!allowed.empty() && std::ranges::find(allowed, key) == allowed.end()) {
            continue;
        }
        std::string name = key;
        std::ranges::replace_if(name, [](unsigned char c) { return std::isalnum(c) == 0; }, '_');
        labels.emplace(std::move(name), value);
    }
}

}  // namespace nl::agent
