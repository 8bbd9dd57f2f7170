#include "drivers/engine/driver.h"

#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/driver_task.h"
#include "drivers/engine/exec.h"
#include "drivers/oci/oci_files.h"
#include "drivers/usage/counters.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/task_input.h"

#include <algorithm>
#include <csignal>

namespace nl::drivers {
namespace {

constexpr std::size_t kEngineWorkers = 6;
constexpr Duration kCollectInterval = seconds(30);

/// The engine's statistics cost a hundred times more than reading the cgroup, and with Docker 20.10
/// a second of waiting.
std::optional<CounterDirectories> readable_cgroup(
    std::int64_t process, const std::string& container
) {
    auto directories = container_directories(
        io::read_file(fmt::format("/proc/{}/cgroup", process)).value_or(""),
        container,
        io::exists("/sys/fs/cgroup/cgroup.controllers")
    );
    return directories && read_cgroup_counters(*directories) ? directories : std::nullopt;
}

}  // namespace

EngineDriver::EngineDriver(
    EnginePolicy policy,
    std::string directory,
    std::string node_id,
    double core_mhz,
    CorePool& cores,
    EventSink sink
)
    : DriverBase(policy.engine == Engine::Docker ? "docker" : "podman", std::move(sink)),
      policy_(std::move(policy)),
      directory_(std::move(directory)),
      node_id_(std::move(node_id)),
      engine_(
          policy_.endpoint,
          // Podman keeps what older versions had, and takes seconds to tell its own.
          policy_.engine == Engine::Docker ? EngineClient::Versions::Negotiated
                                           : EngineClient::Versions::None,
          policy_.tls
      ),
      images_(engine_, policy_, directory_ + "/pulled_images"),
      containers_(engine_, policy_, directory_),
      sandboxes_(engine_, policy_, images_, containers_, directory_, stop_),
      task_networks_(engine_, policy_, directory_, stop_),
      cpu_(core_mhz),
      cores_(cores),
      loop_({.name = "engine"}),
      workers_(std::string(name()), kEngineWorkers) {
    loop_.start();
    if (!policy_.disable_cpuset_management) {
        cores_.watch(this, [this](const std::string& left) {
            workers_.post([this, left] { keep_to(left); });
        });
    }
    loop_.run_at(io::now() + kCollectInterval, [this] { collect(); });
    if (policy_.gc_dangling) {
        // Tasks of an agent before this one have to be found again first.
        loop_.run_at(
            io::now() + std::max(policy_.gc_dangling_period, policy_.gc_dangling_grace),
            [this] { remove_dangling(); }
        );
    }
}

EngineDriver::~EngineDriver() {
    cores_.unwatch(this);
    stop_.cancel();
    loop_.stop();
    {
        const std::scoped_lock lock(mutex_);
        for (const auto& [id, task] : tasks_) {
            task->cancel.cancel();
        }
    }
    workers_.stop();
    {
        // What began while the workers were stopping.
        const std::scoped_lock lock(mutex_);
        for (const auto& [id, task] : tasks_) {
            task->cancel.cancel();
        }
    }
    reap_threads(true);
}

void EngineDriver::set_network_owner(std::function<bool(const Uuid& alloc)> is_wanted) {
    network_wanted_ = std::move(is_wanted);
}

std::string EngineDriver::folder(const client::TaskId& id) const {
    return directory_ + "/" + instance_name(id);
}

std::shared_ptr<EngineDriver::Task> EngineDriver::find(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    const auto found = tasks_.find(id);
    return found == tasks_.end() ? nullptr : found->second;
}

std::string EngineDriver::socket_of(const client::TaskHandle& handle) {
    const auto kept = decode<Kept>(handle.state);
    return kept && !kept->socket.empty() ? kept->socket : "default";
}

// ---- calls

Result<std::string> EngineDriver::container_of(const client::TaskId& id) {
    const auto task = find(id);
    if (!task) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    return task->kept.container;
}

void EngineDriver::signal(const client::TaskId& id, int signal, Ticket ticket) {
    workers_.post([this, id, signal, ticket] {
        note_own_signal(id, signal);
        const auto container = container_of(id);
        Result<void> result;
        if (!container) {
            result = std::unexpected(container.error());
        } else if (const auto sent = engine_.call(
                       "POST",
                       fmt::format("/containers/{}/kill?signal={}", *container, signal),
                       {},
                       policy_.call_timeout,
                       &stop_
                   );
                   !sent) {
            result = std::unexpected(sent.error());
        }
        report_done(id, ticket, std::move(result));
    });
}

void EngineDriver::kill(const std::string& container, int signal) {
    std::string name = fmt::format("{}", signal);
    if (signal == client::kSignalOfImage) {
        const auto made = engine_.call(
            "GET", "/containers/" + container + "/json", {}, policy_.call_timeout, &stop_
        );
        const std::string wanted = made ? text_at(*made, {"Config", "StopSignal"}) : "";
        name = wanted.empty() ? "SIGTERM" : wanted;
    }
    static_cast<void>(engine_.call(
        "POST",
        fmt::format("/containers/{}/kill?signal={}", container, percent_encode(name)),
        {},
        policy_.call_timeout,
        &stop_
    ));
}

/// Other tasks reserved cores, or gave them back.
void EngineDriver::keep_to(const std::string& cores) {
    std::vector<std::string> containers;
    {
        const std::scoped_lock lock(mutex_);
        for (const auto& [id, task] : tasks_) {
            if (task->kept.cores.empty()) {
                containers.push_back(task->kept.container);
            }
        }
    }
    for (const std::string& container : containers) {
        const auto done = engine_.call(
            "POST",
            "/containers/" + container + "/update",
            Value::Map{{"CpusetCpus", cores}},
            policy_.call_timeout,
            &stop_
        );
        if (!done && done.error().code != ErrorCode::NotFound && !stop_.cancelled()) {
            io::log_warn(
                "drivers",
                "cannot restrict container {} to cores {}: {}",
                container,
                cores,
                done.error().message
            );
        }
    }
}

void EngineDriver::stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) {
    const auto task = find(id);
    if (!task) {
        report_done(id, ticket);
        return;
    }
    const std::string& container = task->kept.container;
    if (timeout.ns > 0) {
        const std::scoped_lock lock(task->mutex);
        kill_after(*task, timeout);
    }
    workers_.post([this, id, ticket, container, number = timeout.ns > 0 ? signal : SIGKILL] {
        note_own_signal(id, number);
        kill(container, number);
        report_done(id, ticket);
    });
}

void EngineDriver::destroy(const client::TaskId& id, Ticket ticket) {
    std::shared_ptr<Task> task;
    {
        const std::scoped_lock lock(mutex_);
        if (auto node = tasks_.extract(id); !node.empty()) {
            task = std::move(node.mapped());
        }
    }
    cpu_.forget(id);
    bool has_ended = false;
    if (task) {
        task->cancel.cancel();
        const std::scoped_lock lock(task->mutex);
        has_ended = task->ended;
        task->changed.notify_all();
    }
    workers_.post([this, id, task, ticket, has_ended] {
        Result<void> result;
        if (!task) {
            result = containers_.remove_of_task(id, stop_);
        } else if (policy_.gc_container) {
            containers_.remove(task->kept.container);
        }
        if (task && !has_ended) {
            // The node gives the container's ports to another task only once it is certainly gone.
            result = containers_.remove_of_task(id, stop_);
        }
        images_.release(id.str(), io::now());
        if (task) {
            images_.keep_if_unused(task->kept.image, stop_);
        }
        task_networks_.leave(id);
        cores_.remove(core_owner(id));
        static_cast<void>(remove_bundle_tree(folder(id)));
        report_done(id, ticket, std::move(result));
    });
}

Result<std::int64_t> EngineDriver::container_process(const client::TaskId& id) {
    NL_TRY(const std::string container, container_of(id));
    NL_TRY(
        const Value found,
        engine_.call("GET", "/containers/" + container + "/json", {}, seconds(10), &stop_)
    );
    return int_at(found, {"State", "Pid"});
}

Result<client::CounterReader> EngineDriver::counter_reader(const client::TaskId& id) {
    NL_TRY(const std::string container, container_of(id));
    NL_TRY(const std::int64_t process, container_process(id));
    if (const auto directories = readable_cgroup(process, container)) {
        return client::CounterReader([found = *directories] { return read_cgroup_counters(found); }
        );
    }
    return client::CounterReader([this, container]() -> Result<client::TaskCounters> {
        const std::string path =
            fmt::format("/containers/{}/stats?stream=false&one-shot=true", container);
        NL_TRY(const Value stats, engine_.call("GET", path, {}, seconds(10), &stop_));
        const auto memory = [&stats](const char* name) {
            return int_at(stats, {"memory_stats", "stats", name});
        };
        const std::int64_t cache = std::max(memory("cache"), memory("file")) - memory("shmem");
        return client::TaskCounters{
            .cpu_time = {int_at(stats, {"cpu_stats", "cpu_usage", "total_usage"})},
            .memory_bytes =
                std::max<std::int64_t>(int_at(stats, {"memory_stats", "usage"}) - cache, 0)
        };
    });
}

Result<model::TaskResourceUsage> EngineDriver::usage(const client::TaskId& id) {
    NL_TRY(const std::string container, container_of(id));
    NL_TRY(const std::int64_t process, container_process(id));
    const auto directories = readable_cgroup(process, container);
    NL_TRY(
        const Value stats,
        directories ? read_container_statistics(*directories)
                    : engine_.call(
                          "GET",
                          fmt::format("/containers/{}/stats?stream=false&one-shot=true", container),
                          {},
                          seconds(10),
                          &stop_
                      )
    );
    const CpuMeter::Reading now{
        io::wall_now().unix_ns,
        int_at(stats, {"cpu_stats", "cpu_usage", "total_usage"}),
        int_at(stats, {"cpu_stats", "cpu_usage", "usage_in_usermode"}),
        int_at(stats, {"cpu_stats", "cpu_usage", "usage_in_kernelmode"})
    };
    model::TaskResourceUsage out;
    out.timestamp = now.at;
    auto& cpu = out.resource_usage.ensure().cpu_stats.ensure();
    cpu_.tell(id, now, cpu);
    cpu.throttled_periods = int_at(stats, {"cpu_stats", "throttling_data", "throttled_periods"});
    cpu.throttled_time = int_at(stats, {"cpu_stats", "throttling_data", "throttled_time"});
    auto& memory = out.resource_usage->memory_stats.ensure();
    const std::int64_t rss = int_at(stats, {"memory_stats", "stats", "rss"});
    memory.rss = rss > 0 ? rss : int_at(stats, {"memory_stats", "stats", "anon"});
    memory.cache = std::max(
        int_at(stats, {"memory_stats", "stats", "cache"}),
        int_at(stats, {"memory_stats", "stats", "file"})
    );
    memory.swap = int_at(stats, {"memory_stats", "stats", "swap"});
    memory.mapped_file = int_at(stats, {"memory_stats", "stats", "mapped_file"});
    memory.usage = int_at(stats, {"memory_stats", "usage"});
    memory.max_usage = int_at(stats, {"memory_stats", "max_usage"});
    if (memory.rss == 0) {
        memory.rss = std::max<std::int64_t>(memory.usage - memory.cache, 0);
    }
    memory.measured = {"RSS", "Cache", "Swap", "Usage"};
    return out;
}

Result<std::unique_ptr<client::ExecProcess>> EngineDriver::exec(
    const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
) {
    if (const auto task = find(id);
        task && spec.command == std::vector<std::string>{model::kTaskOutputCommand}) {
        const std::scoped_lock lock(task->mutex);
        auto output = std::exchange(task->held_output, std::nullopt);
        if (!output) {
            return fail(ErrorCode::Conflict, "the task's output is only in its log");
        }
        task->changed.notify_all();
        return relay_engine_stream(engine_, std::move(*output), std::move(handlers));
    }
    NL_TRY(const std::string container, container_of(id));
    return start_engine_exec(engine_, container, spec, std::move(handlers));
}

void EngineDriver::stats(const client::TaskId& id, Ticket ticket) {
    workers_.post([this, id, ticket] { DriverBase::stats(id, ticket); });
}

// ---- cleaning up

void EngineDriver::collect() {
    workers_.post([this] {
        images_.collect(io::now());
        images_.remove_spare(Images::Occasion::Timer, stop_);
        reap_threads(false);
    });
    loop_.run_at(io::now() + kCollectInterval, [this] { collect(); });
}

void EngineDriver::remove_dangling() {
    workers_.post([this] {
        containers_.remove_dangling(
            node_id_,
            {[this](const client::TaskId& id) { return starting_.contains(id) || knows(id); },
             [this](const Uuid& alloc) { return !network_wanted_ || network_wanted_(alloc); }},
            stop_
        );
        if (!policy_.gc_dangling_dry_run) {
            task_networks_.remove_dangling();
        }
    });
    loop_.run_at(io::now() + policy_.gc_dangling_period, [this] { remove_dangling(); });
}

}  // namespace nl::drivers
