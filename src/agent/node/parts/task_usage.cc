// What runs on the node, as far as others ask: which tasks are there and which are over, what they
// use, and the node's load for its metrics. Told by the loop, read by any thread.
#include "agent/node/client_host_impl.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Between two counts of the node's load, at least, and how many times longer than a count took.
constexpr Duration kCountEvery = milliseconds(250);
constexpr std::int64_t kCountShare = 50;
/// What a task has of each, about, to make room once for all.
constexpr std::size_t kTaskGauges = 18;
constexpr std::size_t kTaskCounters = 6;

void add_up(std::vector<std::string>& measured, const std::vector<std::string>& more) {
    for (const std::string& name : more) {
        if (std::ranges::find(measured, name) == measured.end()) {
            measured.push_back(name);
        }
    }
}

/// An allocation uses what its tasks use together.
void add_up(model::ResourceUsage& sum, const model::ResourceUsage& task) {
    model::MemoryStats& memory = *sum.memory_stats;
    memory.rss += task.memory_stats->rss;
    memory.cache += task.memory_stats->cache;
    memory.swap += task.memory_stats->swap;
    memory.mapped_file += task.memory_stats->mapped_file;
    memory.usage += task.memory_stats->usage;
    memory.max_usage += task.memory_stats->max_usage;
    memory.kernel_usage += task.memory_stats->kernel_usage;
    memory.kernel_max_usage += task.memory_stats->kernel_max_usage;
    add_up(memory.measured, task.memory_stats->measured);
    model::CpuStats& cpu = *sum.cpu_stats;
    cpu.system_mode += task.cpu_stats->system_mode;
    cpu.user_mode += task.cpu_stats->user_mode;
    cpu.total_ticks += task.cpu_stats->total_ticks;
    cpu.throttled_periods += task.cpu_stats->throttled_periods;
    cpu.throttled_time += task.cpu_stats->throttled_time;
    cpu.percent += task.cpu_stats->percent;
    add_up(cpu.measured, task.cpu_stats->measured);
    sum.device_stats.insert(
        sum.device_stats.end(), task.device_stats.begin(), task.device_stats.end()
    );
}

}  // namespace

void ClientHostImpl::note_running(const client::DriverEvent& event) {
    const std::lock_guard lock(mutex_);
    if (const auto* started = std::get_if<client::Started>(&event.what)) {
        running_[event.id.alloc][event.id] = started->handle.driver;
    } else if (const auto* recovered = std::get_if<client::Recovered>(&event.what)) {
        running_[event.id.alloc][event.id] = recovered->handle.driver;
    } else if (std::holds_alternative<client::Exited>(event.what)) {
        if (const auto found = running_.find(event.id.alloc); found != running_.end()) {
            found->second.erase(event.id);
            if (found->second.empty()) {
                running_.erase(found);
            }
        }
    }
}

void ClientHostImpl::remember_states(const protocol::StatusBatch& batch) {
    const std::lock_guard lock(mutex_);
    for (const model::AllocStatus& status : batch.statuses) {
        auto& tasks = dead_tasks_[status.alloc_id];
        for (const auto& [name, state] : status.task_states) {
            tasks[name] = state.state == "dead";
        }
    }
    // The whole is looked at once for many batches.
    if (!counting_) {
        counting_ = true;
        loop_.run_at(io::now() + std::max(kCountEvery, count_pause_), [this] { count_load(); });
    }
}

void ClientHostImpl::count_load() {
    const Instant begun = io::now();
    const std::vector<client::AllocSummary> allocs = node_->allocs();
    auto tasks = std::make_shared<const std::vector<client::TaskSummary>>(
        options_.publish_allocation_metrics ? node_->tasks() : std::vector<client::TaskSummary>()
    );
    // With many allocations a count takes long: then it is made less often.
    count_pause_ = (io::now() - begun) * kCountShare;
    const std::lock_guard lock(mutex_);
    tasks_ = std::move(tasks);
    counting_ = false;
    load_ = client_load(node_->node(), allocs);
    // What the node holds no more is forgotten.
    std::map<Uuid, std::map<std::string, bool>> kept;
    for (const client::AllocSummary& alloc : allocs) {
        if (auto found = dead_tasks_.extract(alloc.id); !found.empty()) {
            kept.insert(std::move(found));
        }
    }
    dead_tasks_ = std::move(kept);
}

Result<model::AllocResourceUsage> ClientHostImpl::alloc_usage(
    const Uuid& alloc, const std::string& task
) const {
    model::AllocResourceUsage out;
    const WallTime at = io::wall_now();
    out.timestamp = at.unix_ns;
    auto& total = out.resource_usage.ensure();
    total.memory_stats.ensure();
    total.cpu_stats.ensure();
    std::map<client::TaskId, std::string> running;
    {
        const std::lock_guard lock(mutex_);
        // Those that have ended use nothing, and are told.
        if (const auto known = dead_tasks_.find(alloc); known != dead_tasks_.end()) {
            for (const auto& [name, dead] : known->second) {
                if (dead && (task.empty() || name == task)) {
                    model::TaskResourceUsage& nothing = out.tasks[name];
                    nothing.timestamp = at.unix_ns;
                    nothing.resource_usage.ensure().memory_stats.ensure().measured = {
                        "RSS", "Swap"
                    };
                    nothing.resource_usage->cpu_stats.ensure().measured = {
                        "System Mode", "User Mode", "Percent"
                    };
                }
            }
        }
        if (const auto found = running_.find(alloc); found != running_.end()) {
            running = found->second;
        }
    }
    for (const auto& [id, driver_name] : running) {
        const std::string& name = id.task;
        if (!task.empty() && name != task) {
            continue;
        }
        client::Driver* driver = drivers_->find(driver_name);
        auto usage = driver != nullptr ? driver->usage(id)
                                       : Result<model::TaskResourceUsage>(
                                             fail(ErrorCode::NotFound, "no driver {}", driver_name)
                                         );
        if (!usage || !usage->resource_usage || !usage->resource_usage->memory_stats ||
            !usage->resource_usage->cpu_stats) {
            continue;
        }
        add_up(total, *usage->resource_usage);
        out.tasks[name] = std::move(*usage);
    }
    return out;
}

std::set<Uuid> ClientHostImpl::running_allocs() const {
    std::set<Uuid> out;
    const std::lock_guard lock(mutex_);
    for (const auto& [alloc, tasks] : running_) {
        out.insert(alloc);
    }
    return out;
}

void ClientHostImpl::measure_usage() {
    const std::set<Uuid> running = running_allocs();
    for (const Uuid& alloc : running) {
        if (const auto usage = alloc_usage(alloc, "")) {
            usage_history_.add(alloc, *usage);
        }
    }
    usage_history_.keep_only(running);
    measuring_->run_at(io::now() + kUsageEvery, [this] { measure_usage(); });
}

void ClientHostImpl::tell_usage(
    const std::vector<std::string>& ids, const std::function<bool(model::AllocUsage)>& each
) const {
    std::set<Uuid> wanted;
    for (const std::string& id : ids) {
        wanted.insert(Uuid::parse(id).value_or(Uuid{}));
    }
    for (const Uuid& alloc : running_allocs()) {
        if (!ids.empty() && !wanted.contains(alloc)) {
            continue;
        }
        const auto usage = alloc_usage(alloc, "");
        if (usage && !each(usage_history_.of(alloc, *usage))) {
            return;
        }
    }
}

StringMap ClientHostImpl::figures() const {
    const std::lock_guard lock(mutex_);
    std::int64_t allocs = 0;
    for (const auto& [status, count] : load_.allocs) {
        allocs += count;
    }
    const bool heard = heartbeat_at_ != Instant{};
    return {
        {"node_id", identity_.id.str()},
        {"known_servers", session_server_},
        {"num_allocations", std::to_string(allocs)},
        {"heartbeat_ttl", to_string(heartbeat_ttl_)},
        {"last_heartbeat", heard ? to_string(io::now() - heartbeat_at_) : "never"}
    };
}

void ClientHostImpl::follow_tasks(std::shared_ptr<const std::vector<client::TaskSummary>> tasks
) const {
    if (tasks == measured_tasks_) {
        return;
    }
    // Those of tasks that are gone are forgotten.
    std::map<client::TaskId, TaskCounts> known;
    for (std::size_t i = 0; i < task_counts_.size(); ++i) {
        known.emplace((*measured_tasks_)[i].id, std::move(task_counts_[i]));
    }
    task_counts_.clear();
    for (const client::TaskSummary& task : *tasks) {
        const auto before = known.find(task.id);
        TaskCounts counts = before == known.end() ? TaskCounts{} : std::move(before->second);
        StringMap labels = task.labels;
        if (options_.metadata_labels) {
            add_metadata(labels, task.meta, *options_.metadata_labels);
        }
        labels["host"] = options_.name;
        counts.labels = std::move(labels);
        task_counts_.push_back(std::move(counts));
    }
    measured_tasks_ = std::move(tasks);
}

void ClientHostImpl::add_task_figures(api::Metrics& metrics) const {
    std::shared_ptr<const std::vector<client::TaskSummary>> tasks;
    {
        const std::lock_guard lock(mutex_);
        tasks = tasks_;
    }
    follow_tasks(tasks);
    metrics.gauges.reserve(metrics.gauges.size() + tasks->size() * kTaskGauges);
    metrics.counters.reserve(metrics.counters.size() + tasks->size() * kTaskCounters);
    Uuid last;
    for (std::size_t i = 0; i < tasks->size(); ++i) {
        const client::TaskSummary& task = (*tasks)[i];
        if (std::exchange(last, task.id.alloc) != task.id.alloc) {
            add_run_limit(metrics, options_.name, task, io::wall_now());
        }
        client::Driver* driver = task.running ? drivers_->find(task.driver) : nullptr;
        const auto usage =
            driver != nullptr
                ? driver->usage(task.id)
                : Result<model::TaskResourceUsage>(fail(ErrorCode::NotFound, "it does not run"));
        add_task_metrics(metrics, task, usage ? &*usage : nullptr, task_counts_[i], tick_reads_);
    }
}

void ClientHostImpl::add_metrics(api::Metrics& metrics) const {
    add_task_figures(metrics);
    logs_->add_metrics(metrics, options_.name);
    if (publisher_) {
        publisher_->add_metrics(metrics, options_.name);
    }
    const std::lock_guard lock(mutex_);
    const StringMap labels{
        {"host", options_.name},
        {"node_id", identity_.id.str()},
        {"datacenter", options_.datacenter},
        {"node_class", options_.config.node_class.value_or("none")},
        {"node_pool", options_.config.node_pool.value_or("default")},
        {"node_status", session_server_.empty() ? "initializing" : "ready"},
        {"node_scheduling_eligibility", load_.eligibility}
    };
    const model::HostStats host = host_stats_.read(alloc_dir_, io::wall_now());
    add_client_metrics(metrics, labels, load_, host, ticks_);
    if (names_) {
        names_->add_metrics(metrics, labels);
    }
}

}  // namespace nl::agent
