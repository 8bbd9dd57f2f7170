#include "drivers/containerd/driver.h"

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/percent_encoding.h"
#include "drivers/containerd/api.h"
#include "drivers/containerd/exec.h"
#include "drivers/containerd/image_user.h"
#include "drivers/containerd/image_volumes.h"
#include "drivers/containerd/images.h"
#include "drivers/oci/new_volumes.h"
#include "drivers/oci/oci_files.h"
#include "drivers/oci/shim.h"
#include "drivers/usage/counters.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "wire/value_json.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr std::size_t kContainerdWorkers = 6;
constexpr Duration kContainerdFirstLook = milliseconds(100);
constexpr Duration kContainerdProbe = seconds(5);
constexpr Duration kContainerdCollect = seconds(30);
constexpr Duration kContainerdRetry = milliseconds(100);
constexpr Duration kContainerdLongestRetry = seconds(5);
/// How long a killed container may take to end.
constexpr Duration kContainerdExitTimeout = seconds(15);
constexpr const char* kSpecType = "types.containerd.io/opencontainers/runtime-spec/1/Spec";

/// containerd takes 76 letters and no two signs in a row, which a task's name may have.
std::string container_name(const client::TaskId& id) {
    return fmt::format("nomad-{}-{:08x}", id.alloc.str(), crc32c(id.str()));
}

ctr::ProcessId process_id(const std::string& container) {
    ctr::ProcessId out;
    out.set_container_id(container);
    return out;
}

std::int64_t signed_of(std::uint64_t n) {
    return static_cast<std::int64_t>(n);
}

long oom_kills_in(const std::string& path) {
    const std::string text = path.empty() ? "" : io::read_file(path, 4096).value_or("");
    const std::size_t at = text.find("oom_kill ");
    return at == std::string::npos ? 0 : std::strtol(text.c_str() + at + 9, nullptr, 10);
}

/// Gives a volume that the job created the image's files while it is empty, as Docker does.
Result<void> fill_new_volume(
    const client::TaskMount& mount, const std::vector<std::string>& layers
) {
    if (mount.created_volume.empty()) {
        return {};
    }
    // Two tasks that share a volume must not both fill it.
    static std::mutex filling;
    const std::scoped_lock lock(filling);
    if (!volume_needs_files(mount.host_path)) {
        return {};
    }
    const auto filled = fill_volume(mount.host_path, [&] {
        return copy_from_image(layers, mount.task_path, mount.host_path);
    });
    if (!filled) {
        return fail(
            filled.error().code,
            "cannot populate the volume {} from the image: {}",
            mount.created_volume,
            filled.error().message
        );
    }
    return {};
}

/// What the log program is told: one line each.
std::string log_words(const client::TaskSpec& spec) {
    return fmt::format(
        "{}\n{}\n{}/{}.stdout\n{}/{}.stderr\n",
        std::max<std::int64_t>(spec.log_max_files, 1),
        std::max<std::int64_t>(spec.log_max_file_bytes, 4096),
        spec.logs_dir,
        spec.id.task,
        spec.logs_dir,
        spec.id.task
    );
}

}  // namespace

/// What finds a container again; kept in the node's local state.
struct ContainerdTasks::Kept {
    client::TaskId id;
    std::string container;
    std::string image;
    NL_FIELDS(Kept, (1, id), (2, container), (3, image))
};

struct ContainerdTasks::Task {
    Kept kept;
    std::mutex mutex;
    bool ended{};
    client::ExitResult result;
    io::EventLoop::TimerId kill_timer{};
};

ContainerdTasks::ContainerdTasks(
    ContainerdPolicy policy,
    std::string directory,
    const CgroupRoot& cgroups,
    CorePool& cores,
    double core_mhz,
    EventSink sink
)
    : policy_(std::move(policy)),
      directory_(std::move(directory)),
      cgroups_(cgroups),
      cores_(cores),
      sink_(std::move(sink)),
      api_(std::make_shared<ContainerdApi>(policy_.socket, policy_.name_space)),
      images_(std::make_unique<ContainerdImages>(*api_, policy_)),
      cpu_(core_mhz),
      loop_({.name = "containerd"}),
      workers_("containerd", kContainerdWorkers) {
    loop_.start();
    loop_.run_at(io::now() + kContainerdCollect, [this] { collect(); });
    if (policy_.gc_dangling_period.ns > 0) {
        loop_.run_at(io::now() + policy_.gc_dangling_period, [this] { remove_dangling(); });
    }
}

ContainerdTasks::~ContainerdTasks() {
    stop_.cancel();
    loop_.stop();
    api_->raw().cancel();
    workers_.stop();
}

std::string ContainerdTasks::folder(const client::TaskId& id) const {
    return directory_ + "/" + instance_name(id);
}

void ContainerdTasks::done(const client::TaskId& id, Ticket ticket, Result<void> result) {
    sink_({ticket, id, client::CallDone{std::move(result)}});
}

std::shared_ptr<ContainerdTasks::Task> ContainerdTasks::find(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    const auto found = tasks_.find(id);
    return found == tasks_.end() ? nullptr : found->second;
}

void ContainerdTasks::fingerprint(const std::string& driver, Ticket ticket) {
    workers_.post([this, driver, ticket] {
        model::DriverInfo info;
        if (!io::exists(policy_.socket)) {
            info.health_description = fmt::format("containerd was not found: {} does not exist", policy_.socket);
            sink_({ticket, {}, client::Fingerprinted{driver, std::move(info)}});
            return;
        }
        info.detected = true;
        const auto version = api_->call<ctr::Version>(
            "Version/Version",
            ctr::Empty{},
            ticket.value != 0 ? kContainerdFirstLook : kContainerdProbe
        );
        if (stop_.cancelled()) {
            return;
        }
        if (version) {
            info.healthy = true;
            info.health_description = "Healthy";
            info.attributes["driver." + driver] = "true";
            info.attributes["driver.containerd.containerd_version"] = version->version();
            info.attributes["driver.containerd.containerd_revision"] = version->revision();
        } else {
            info.health_description = "Failed to connect to containerd: " + version.error().message;
        }
        const bool again = !info.healthy && ticket.value != 0;
        sink_({ticket, {}, client::Fingerprinted{driver, std::move(info)}});
        if (again) {
            // A node's start waits for the first answer only.
            fingerprint(driver, Ticket{});
        }
    });
}

// ---- start

void ContainerdTasks::start(
    const std::string& driver, const client::TaskSpec& spec, Ticket ticket
) {
    {
        const std::scoped_lock lock(mutex_);
        node_id_ = spec.node_id;
    }
    workers_.post([this, driver, spec, ticket, starting = starting_.add(spec.id)] {
        run_start(driver, spec, ticket);
    });
}

void ContainerdTasks::run_start(
    const std::string& driver, const client::TaskSpec& spec, Ticket ticket
) {
    auto task = find(spec.id);
    const bool known = task != nullptr;
    if (!known) {
        auto made = make(spec);
        if (!made) {
            if (stop_.cancelled()) {
                return;
            }
            images_->release(spec.id.str(), io::now());
            remove_container(container_name(spec.id));
            static_cast<void>(remove_bundle_tree(folder(spec.id)));
            const ErrorCode code = made.error().code;
            const bool again = code == ErrorCode::Unavailable || code == ErrorCode::Timeout;
            sink_({ticket, spec.id, client::StartFailed{std::move(made.error()), again}});
            return;
        }
        task = std::move(*made);
    }
    client::TaskHandle handle{spec.id, driver, 1, encode(task->kept)};
    sink_({ticket, spec.id, client::Started{std::move(handle), io::wall_now()}});
    if (!known) {
        adopt(task);
        return;
    }
    const std::scoped_lock lock(task->mutex);
    if (task->ended) {
        sink_({{}, spec.id, client::Exited{task->result}});
    }
}

Result<std::shared_ptr<ContainerdTasks::Task>> ContainerdTasks::make(const client::TaskSpec& spec) {
    auto task = std::make_shared<Task>();
    task->kept.id = spec.id;
    task->kept.container = container_name(spec.id);
    const std::string& container = task->kept.container;
    const std::string files = folder(spec.id);
    ctr::ById by_id;
    by_id.set_id(container);
    if (const auto there = api_->call<ctr::OneContainer>("Containers/Get", by_id); there) {
        // Made by an agent that went before it could say so.
        const auto process = api_->call<ctr::OneProcess>("Tasks/Get", process_id(container));
        if (process && process->process().status() != ctr::CREATED) {
            task->kept.image = there->container().image();
            images_->note_use(task->kept.image, spec.id.str());
            return task;
        }
    } else if (there.error().code != ErrorCode::NotFound) {
        return std::unexpected(there.error());
    }
    remove_container(container);
    static_cast<void>(remove_bundle_tree(files));
    NL_TRY_VOID(io::make_directories(files, 0711));
    open_to_image_user(spec);
    NL_TRY(ContainerdPlan plan, plan_containerd(policy_, spec, files));
    plan.spec.root = "rootfs";
    plan.spec.cgroups_path = cgroups_.mode == CgroupMode::None
                                 ? "/nomad-lite/" + instance_name(spec.id)
                                 : oci_cgroups_path(cgroups_, spec.id);
    plan.spec.swap_is_counted = counts_swap(cgroups_);
    if (std::string cores = cores_.add(group_name(cgroups_, spec.id), spec.cores); !cores.empty()) {
        plan.spec.cpus = std::move(cores);
    }
    NL_TRY(
        const ContainerdImages::Ready image,
        images_->acquire(
            plan,
            spec.id.str(),
            [this, id = spec.id](const std::string& message) {
                sink_({{}, id, client::DriverMessage{message}});
            },
            stop_
        )
    );
    // Nothing refers to the snapshot until there is a container.
    NL_TRY(const auto lease, ContainerdLease::create(*api_));
    ctr::PrepareSnapshot prepare;
    prepare.set_snapshotter(policy_.snapshotter);
    prepare.set_key(container);
    prepare.set_parent(image.snapshot);
    NL_TRY(
        const auto mounts,
        api_->call<ctr::Mounts>("Snapshots/Prepare", prepare, kContainerdTimeout, lease->header())
    );
    std::vector<std::string> layers;
    for (const ctr::Mount& mount : mounts.mounts()) {
        const auto more = snapshot_folders(
            mount.type(), mount.source(), {mount.options().begin(), mount.options().end()}
        );
        layers.insert(layers.end(), more.begin(), more.end());
    }
    NL_TRY(
        const TaskUser user,
        find_image_user(layers, plan.user.empty() ? image.config.user : plan.user)
    );
    for (const client::TaskMount& mount : spec.mounts) {
        NL_TRY_VOID(fill_new_volume(mount, layers));
        if (!mount.created_volume.empty() && !mount.read_only &&
            volume_needs_owner(mount.host_path)) {
            give_volume_to(mount.host_path, user);
        }
    }
    NL_TRY(OciInput in, finish_plan(plan, image.config, user));
    NL_TRY_VOID(create_and_start(spec, container, files, image.name, std::move(in)));
    task->kept.image = image.name;
    return task;
}

Result<void> ContainerdTasks::create_and_start(
    const client::TaskSpec& spec,
    const std::string& container,
    const std::string& files,
    const std::string& image,
    OciInput in
) {
    const Value config = oci_config(in);
    const std::string text = wire::write_json(config);
    NL_TRY_VOID(io::write_file_atomic(files + "/config.json", text, 0600));
    ctr::OneContainer create;
    ctr::Container& about = *create.mutable_container();
    about.set_id(container);
    about.set_image(image);
    about.mutable_runtime()->set_name(policy_.runtime);
    about.mutable_spec()->set_type_url(kSpecType);
    about.mutable_spec()->set_value(text);
    about.set_snapshotter(policy_.snapshotter);
    about.set_snapshot_key(container);
    (*about.mutable_labels())[kAllocLabel] = spec.id.alloc.str();
    (*about.mutable_labels())[kInstanceLabel] = spec.id.str();
    (*about.mutable_labels())[kNodeLabel] = spec.node_id;
    NL_TRY_VOID(api_->tell("Containers/Create", create));

    ctr::SnapshotKey key;
    key.set_snapshotter(policy_.snapshotter);
    key.set_key(container);
    NL_TRY(const auto mounts, api_->call<ctr::Mounts>("Snapshots/Mounts", key));
    ctr::CreateTask task;
    task.set_container_id(container);
    *task.mutable_rootfs() = mounts.mounts();
    if (!spec.logs_disabled) {
        NL_TRY(const std::string program, install_shim(directory_));
        NL_TRY_VOID(io::write_file_atomic(files + "/log", log_words(spec), 0600));
        const std::string log = fmt::format("binary://{}?log={}", program, percent_encode(files));
        task.set_stdout(log);
        task.set_stderr(log);
    }
    auto begun = api_->tell("Tasks/Create", task);
    if (begun) {
        begun = api_->tell("Tasks/Start", process_id(container));
    }
    if (!begun) {
        begun.error().message = "Failed to start the container: " + begun.error().message;
    }
    return begun;
}

void ContainerdTasks::recover(const client::TaskHandle& handle, Ticket ticket) {
    workers_.post([this, handle, ticket, starting = starting_.add(handle.id)] {
        auto task = find(handle.id);
        if (!task) {
            auto kept = decode<Kept>(handle.state);
            if (!kept) {
                sink_({ticket, handle.id, client::RecoverFailed{kept.error()}});
                return;
            }
            task = std::make_shared<Task>();
            task->kept =
                handle.state.empty() ? Kept{handle.id, container_name(handle.id), ""} : std::move(*kept);
            std::istringstream words(io::read_file(folder(handle.id) + "/exit").value_or(""));
            task->ended = static_cast<bool>(
                words >> task->result.exit_code >> task->result.finished_at.unix_ns >>
                task->result.oom_killed
            );
            if (!task->ended) {
                // containerd may be away for a moment: only its word that there is none counts.
                const auto there =
                    api_->call<ctr::OneProcess>("Tasks/Get", process_id(task->kept.container));
                if (!there && there.error().code == ErrorCode::NotFound) {
                    sink_({ticket, handle.id, client::RecoverFailed{there.error()}});
                    return;
                }
                if (stop_.cancelled()) {
                    return;
                }
            }
            images_->note_use(task->kept.image, handle.id.str());
            end_left_containerd_execs(*api_, task->kept.container, folder(handle.id));
            adopt(task);
        }
        const std::scoped_lock lock(task->mutex);
        if (task->ended) {
            sink_({ticket, handle.id, client::Exited{task->result}});
        } else {
            sink_({ticket, handle.id, client::Recovered{handle}});
        }
    });
}

// ---- until its end

void ContainerdTasks::adopt(const std::shared_ptr<Task>& task) {
    {
        const std::scoped_lock lock(mutex_);
        tasks_[task->kept.id] = task;
    }
    const std::scoped_lock lock(task->mutex);
    if (!task->ended) {
        watch(task, kContainerdRetry);
    }
}

void ContainerdTasks::watch(const std::shared_ptr<Task>& task, Duration pause) {
    api_->raw().start(
        containerd_method("Tasks/Wait"),
        process_id(task->kept.container).SerializeAsString(),
        [this, task, pause](const Result<Bytes>& answer) {
            workers_.post([this, task, pause, answer] { take_end(task, answer, pause); });
        }
    );
}

void ContainerdTasks::take_end(
    const std::shared_ptr<Task>& task, const Result<Bytes>& answer, Duration pause
) {
    if (stop_.cancelled() || find(task->kept.id) != task) {
        return;
    }
    client::ExitResult result;
    result.finished_at = io::wall_now();
    if (answer) {
        ctr::Exit exit;
        exit.ParseFromString(*answer);
        result.exit_code = exit.exit_status();
        if (exit.exited_at().seconds() > 0) {
            result.finished_at.unix_ns =
                exit.exited_at().seconds() * 1'000'000'000 + exit.exited_at().nanos();
        }
        result.oom_killed = oom_kills_in(oom_file(cgroups_, task->kept.id)) > 0;
        tell_end(task, std::move(result));
        return;
    }
    if (answer.error().code == ErrorCode::NotFound) {
        result.exit_code = -1;
        result.error = "the container no longer exists";
        tell_end(task, std::move(result));
        return;
    }
    // containerd was restarted, or is away: it will tell.
    loop_.run_at(io::now() + pause, [this, task, pause] {
        watch(task, Backoff{kContainerdRetry, kContainerdLongestRetry}.after(pause));
    });
}

void ContainerdTasks::tell_end(const std::shared_ptr<Task>& task, client::ExitResult result) {
    // Known before containerd forgets it. Its last words are in the log files once it has.
    if (result.error.empty()) {
        const std::string text = fmt::format(
            "{} {} {}\n", result.exit_code, result.finished_at.unix_ns, result.oom_killed ? 1 : 0
        );
        if (const auto kept = io::write_file_atomic(folder(task->kept.id) + "/exit", text, 0600);
            !kept) {
            io::log_warn("drivers", "{}", kept.error().message);
        }
        ctr::ById by_id;
        by_id.set_id(task->kept.container);
        static_cast<void>(api_->tell("Tasks/Delete", by_id));
    }
    {
        const std::scoped_lock lock(task->mutex);
        if (std::exchange(task->ended, true)) {
            return;
        }
        task->result = result;
        if (task->kill_timer != 0) {
            loop_.cancel(task->kill_timer);
        }
    }
    if (!stop_.cancelled()) {
        sink_({{}, task->kept.id, client::Exited{std::move(result)}});
    }
}

// ---- calls

Result<void> ContainerdTasks::kill(const std::string& container, int signal, bool all) {
    ctr::Kill request;
    request.set_container_id(container);
    request.set_signal(static_cast<std::uint32_t>(signal));
    request.set_all(all);
    return api_->tell("Tasks/Kill", request);
}

void ContainerdTasks::signal(const client::TaskId& id, int signal, Ticket ticket) {
    workers_.post([this, id, signal, ticket] {
        const auto task = find(id);
        done(
            id,
            ticket,
            task ? kill(task->kept.container, signal, false)
                 : fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task)
        );
    });
}

void ContainerdTasks::stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) {
    const auto task = find(id);
    if (!task) {
        done(id, ticket, {});
        return;
    }
    if (timeout.ns > 0) {
        const std::scoped_lock lock(task->mutex);
        task->kill_timer = loop_.run_at(io::now() + timeout, [this, task] {
            workers_.post([this, task] {
                static_cast<void>(kill(task->kept.container, SIGKILL, true));
            });
        });
    }
    if (signal == client::kSignalOfImage) {
        signal = SIGTERM;
    }
    workers_.post([this, task, id, ticket, signal, timeout] {
        static_cast<void>(
            kill(task->kept.container, timeout.ns > 0 ? signal : SIGKILL, timeout.ns <= 0)
        );
        done(id, ticket, {});
    });
}

bool ContainerdTasks::remove_container(const std::string& container) {
    if (kill(container, SIGKILL, true)) {
        static_cast<void>(
            api_->call<ctr::Exit>("Tasks/Wait", process_id(container), kContainerdExitTimeout)
        );
    }
    static_cast<void>(api_->tell("Tasks/Delete", process_id(container)));
    ctr::ById by_id;
    by_id.set_id(container);
    const auto removed = api_->tell("Containers/Delete", by_id);
    const bool is_gone = removed || removed.error().code == ErrorCode::NotFound;
    if (!is_gone) {
        io::log_warn("drivers", "cannot remove container {}: {}", container, removed.error().message);
    }
    ctr::SnapshotKey key;
    key.set_snapshotter(policy_.snapshotter);
    key.set_key(container);
    static_cast<void>(api_->tell("Snapshots/Remove", key));
    return is_gone;
}

void ContainerdTasks::destroy(const client::TaskId& id, Ticket ticket) {
    {
        const std::scoped_lock lock(mutex_);
        tasks_.erase(id);
    }
    cpu_.forget(id);
    workers_.post([this, id, ticket] {
        Result<void> result;
        if (!remove_container(container_name(id))) {
            result = fail(ErrorCode::Unavailable, "the container was not removed");
        }
        cores_.remove(group_name(cgroups_, id));
        images_->release(id.str(), io::now());
        static_cast<void>(remove_bundle_tree(folder(id)));
        done(id, ticket, std::move(result));
    });
}

void ContainerdTasks::stats(const client::TaskId& id, Ticket ticket) {
    workers_.post([this, id, ticket] { sink_({ticket, id, client::StatsAnswer{usage(id)}}); });
}

client::CounterReader ContainerdTasks::counter_reader(const client::TaskId& id) const {
    const bool is_v2 = cgroups_.mode == CgroupMode::V2;
    return [directories = counter_directories(oci_cgroups_path(cgroups_, id), is_v2)] {
        return read_cgroup_counters(directories);
    };
}

Result<std::int64_t> ContainerdTasks::container_process(const client::TaskId& id) {
    const auto task = find(id);
    if (!task) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    NL_TRY(const auto found, api_->call<ctr::OneProcess>("Tasks/Get", process_id(task->kept.container)));
    return found.process().status() == ctr::RUNNING ? std::int64_t{found.process().pid()} : 0;
}

Result<model::TaskResourceUsage> ContainerdTasks::usage(const client::TaskId& id) {
    const auto task = find(id);
    if (!task) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    ctr::Filters which;
    which.add_filters("id==" + task->kept.container);
    NL_TRY(const auto all, api_->call<ctr::Metrics>("Tasks/Metrics", which, seconds(10)));
    if (all.metrics().empty()) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    const ctr::Any& data = all.metrics(0).data();
    model::TaskResourceUsage out;
    auto& cpu = out.resource_usage.ensure().cpu_stats.ensure();
    auto& memory = out.resource_usage->memory_stats.ensure();
    CpuMeter::Reading now{.at = io::wall_now().unix_ns};
    if (data.type_url().find("cgroups.v2") != std::string::npos) {
        ctr::MetricsV2 m;
        m.ParseFromString(data.value());
        now.total = signed_of(m.cpu().usage_usec()) * 1000;
        now.user = signed_of(m.cpu().user_usec()) * 1000;
        now.system = signed_of(m.cpu().system_usec()) * 1000;
        cpu.throttled_periods = signed_of(m.cpu().nr_throttled());
        cpu.throttled_time = signed_of(m.cpu().throttled_usec()) * 1000;
        memory.rss = signed_of(m.memory().anon());
        memory.cache = signed_of(m.memory().file());
        memory.mapped_file = signed_of(m.memory().file_mapped());
        memory.swap = signed_of(m.memory().swap_usage());
        memory.usage = signed_of(m.memory().usage());
    } else {
        ctr::MetricsV1 m;
        m.ParseFromString(data.value());
        now.total = signed_of(m.cpu().usage().total());
        now.user = signed_of(m.cpu().usage().user());
        now.system = signed_of(m.cpu().usage().kernel());
        cpu.throttled_periods = signed_of(m.cpu().throttling().throttled_periods());
        cpu.throttled_time = signed_of(m.cpu().throttling().throttled_time());
        memory.rss = signed_of(m.memory().total_rss());
        memory.cache = signed_of(m.memory().total_cache());
        memory.mapped_file = signed_of(m.memory().total_mapped_file());
        memory.usage = signed_of(m.memory().usage().usage());
        memory.max_usage = signed_of(m.memory().usage().max());
        memory.swap =
            std::max<std::int64_t>(signed_of(m.memory().swap().usage()) - memory.usage, 0);
        memory.kernel_usage = signed_of(m.memory().kernel().usage());
    }
    out.timestamp = now.at;
    cpu_.tell(id, now, cpu);
    memory.measured = {"RSS", "Cache", "Swap", "Usage"};
    return out;
}

Result<std::unique_ptr<client::ExecProcess>> ContainerdTasks::exec(
    const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
) {
    const auto task = find(id);
    if (!task) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    return start_containerd_exec(api_, task->kept.container, folder(id), spec, std::move(handlers));
}

// ---- cleaning up

void ContainerdTasks::collect() {
    workers_.post([this] {
        if (io::exists(policy_.socket)) {
            images_->collect(io::now());
        }
    });
    loop_.run_at(io::now() + kContainerdCollect, [this] { collect(); });
}

void ContainerdTasks::remove_dangling() {
    workers_.post([this] {
        std::string node;
        {
            const std::scoped_lock lock(mutex_);
            node = node_id_;
        }
        if (node.empty()) {
            return;
        }
        ctr::Filters which;
        which.add_filters(fmt::format("labels.\"{}\"==\"{}\"", kNodeLabel, node));
        const auto all = api_->call<ctr::Containers>("Containers/List", which);
        const std::int64_t now_s = io::wall_now().unix_ns / 1'000'000'000;
        for (const ctr::Container& one :
             all ? all->containers() : ctr::Containers::default_instance().containers()) {
            const auto instance = one.labels().find(kInstanceLabel);
            const auto id = client::TaskId::parse(
                instance == one.labels().end() ? std::string() : instance->second
            );
            if (!id || starting_.contains(*id) || find(*id) ||
                now_s - one.created_at().seconds() < policy_.gc_dangling_grace.ns / 1'000'000'000) {
                continue;
            }
            io::log_warn(
                "drivers",
                "removing orphaned container {} of task {}",
                one.id(),
                id->str()
            );
            remove_container(one.id());
            static_cast<void>(remove_bundle_tree(folder(*id)));
        }
    });
    loop_.run_at(io::now() + policy_.gc_dangling_period, [this] { remove_dangling(); });
}

}  // namespace nl::drivers
