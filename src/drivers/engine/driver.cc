#include "drivers/engine/driver.h"

#include "drivers/engine/advice.h"
#include "drivers/engine/connection/answer.h"
#include "drivers/engine/connection/engine_facts.h"
#include "drivers/engine/container_network.h"
#include "drivers/engine/exec.h"
#include "drivers/engine/logs.h"
#include "drivers/oci/oci_files.h"
#include "drivers/processes/cgroups.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>

namespace nl::drivers {
namespace {

constexpr std::size_t kEngineWorkers = 6;
constexpr Duration kProbeTimeout = seconds(5);
constexpr Duration kFirstLook = milliseconds(100);
constexpr Duration kDetailsTimeout = seconds(30);
constexpr int kLooksWithoutDetails = 20;
constexpr Duration kCollectInterval = seconds(30);
/// After a container's end, how long its last lines may take; and how long its end is no news for
/// want of them.
constexpr Duration kLastLinesTime = seconds(30);
constexpr std::chrono::seconds kEngineDrainPatience{35};
constexpr Duration kFirstRetry = milliseconds(100);
constexpr Duration kLongestRetry = seconds(5);
constexpr const char* kPodmanApi = "/v4.0.0/libpod";
constexpr const char* kPodmanWait = "/wait?condition=stopped&condition=exited&interval=250ms";
/// How long a container may take to end whose namespace is gone.
constexpr Duration kPartnerPatience = seconds(10);

bool may_help_to_retry(const Error& error) {
    return error.code == ErrorCode::Unavailable || error.code == ErrorCode::Timeout ||
           error.code == ErrorCode::Conflict;
}

/// The name of a reservation of cores.
std::string core_owner(const client::TaskId& id) {
    return "engine-" + instance_name(id);
}

}  // namespace

/// What finds a container again; kept in the node's local state.
struct EngineDriver::Kept {
    client::TaskId id;
    std::string container;
    std::string image;
    bool collect_logs{};
    bool tty{};
    std::string out_prefix;
    std::string err_prefix;
    std::int64_t max_files{};
    std::int64_t max_bytes{};
    std::string socket;
    std::vector<std::int64_t> cores;
    bool in_tasks_network{};
    std::vector<std::string> partners;
    NL_FIELDS(
        Kept,
        (1, id),
        (2, container),
        (3, image),
        (4, collect_logs),
        (5, tty),
        (6, out_prefix),
        (7, err_prefix),
        (8, max_files),
        (9, max_bytes),
        (10, socket),
        (11, cores),
        (12, in_tasks_network),
        (13, partners)
    )
};

struct EngineDriver::Task {
    Kept kept;
    Box<client::DriverNetwork> network;
    /// The cores left over when it was made; "" if none were reserved.
    std::string begun_on;
    std::mutex mutex;
    std::condition_variable changed;
    bool logs_done{};
    bool ended{};
    /// The task whose namespace it shared, once that one has ended.
    std::string lost_partner;
    client::ExitResult result;
    EngineCancel cancel;
    io::EventLoop::TimerId kill_timer{};
};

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

// ---- what the engine is

void EngineDriver::fingerprint(Ticket ticket) {
    workers_.post([this, ticket] {
        // A node's start waits for the first answer: whether the engine is there. The rest follows.
        if (ticket.value != 0) {
            look(ticket, kFirstLook);
        }
        look(Ticket{}, kProbeTimeout);
        look_closely();
    });
}

void EngineDriver::note_presence() {
    {
        const std::scoped_lock lock(mutex_);
        if (was_detected_) {
            return;
        }
    }
    look(Ticket{}, kProbeTimeout);
}

model::DriverInfo EngineDriver::with_details(model::DriverInfo info) {
    const std::scoped_lock lock(mutex_);
    if (info.healthy) {
        info.attributes.insert(details_.begin(), details_.end());
    }
    return info;
}

void EngineDriver::look(Ticket ticket, Duration timeout) {
    bool known = false;
    {
        const std::scoped_lock lock(mutex_);
        known = was_detected_;
    }
    model::DriverInfo info = look_at_engine(engine_, policy_, timeout, known, stop_);
    if (stop_.cancelled()) {
        return;
    }
    if (info.healthy && !known) {
        warn_of_rights();
    }
    {
        const std::scoped_lock lock(mutex_);
        was_detected_ = known || info.healthy;
        // An engine that was away may come back as another.
        looks_since_details_ = info.healthy ? looks_since_details_ : 0;
    }
    tell_fingerprint(ticket, with_details(std::move(info)));
}

void EngineDriver::look_closely() {
    {
        const std::scoped_lock lock(mutex_);
        const bool fresh = looks_since_details_ > 0 && looks_since_details_ < kLooksWithoutDetails;
        if (fresh) {
            ++looks_since_details_;
        }
        if (fresh || !was_detected_) {
            return;
        }
    }
    const auto details = engine_details(engine_, policy_, kDetailsTimeout, stop_);
    if (!details) {
        return;
    }
    rootless_ = details->rootless;
    {
        const std::scoped_lock lock(mutex_);
        details_ = details->attributes;
        looks_since_details_ = 1;
    }
    look(Ticket{}, kProbeTimeout);
}

void EngineDriver::warn_of_rights() {
    if (policy_.allow_privileged || policy_.volumes_enabled) {
        io::log_warn(
            "drivers",
            "{}: jobs may {}: whoever submits jobs has every right on this node",
            name(),
            policy_.allow_privileged ? "run privileged containers" : "mount any folder"
        );
    }
}

// ---- start

void EngineDriver::start(const client::TaskSpec& spec, Ticket ticket) {
    workers_.post([this, spec, ticket] { run_start(spec, ticket); });
}

void EngineDriver::run_start(const client::TaskSpec& spec, Ticket ticket) {
    auto task = find(spec.id);
    const bool known = task != nullptr;
    if (!known) {
        auto made = make(spec);
        if (!made) {
            if (stop_.cancelled()) {
                return;
            }
            images_.release(spec.id.str(), io::now());
            task_networks_.leave(spec.id);
            cores_.remove(core_owner(spec.id));
            static_cast<void>(remove_bundle_tree(folder(spec.id)));
            const bool again = may_help_to_retry(made.error());
            tell({ticket, spec.id, client::StartFailed{std::move(made.error()), again}});
            return;
        }
        task = std::move(*made);
    }
    client::TaskHandle handle{spec.id, std::string(name()), 1, encode(task->kept), task->network};
    tell({ticket, spec.id, client::Started{std::move(handle), io::wall_now()}});
    if (!known) {
        const std::string begun_on = task->begun_on;
        adopt(std::move(task));
        // What was reserved or given back meanwhile was not told to this container.
        const auto [left, divided] = cores_.left_over();
        if (!policy_.disable_cpuset_management && begun_on != (divided ? left : "")) {
            keep_to(left);
        }
        return;
    }
    const std::scoped_lock lock(task->mutex);
    if (task->ended) {
        tell({{}, spec.id, client::Exited{task->result}});
    }
}

Result<std::shared_ptr<EngineDriver::Task>> EngineDriver::make(const client::TaskSpec& spec) {
    open_to_image_user(spec);
    EnginePolicy policy = policy_;
    policy.api_minor = engine_.api_minor();
    policy.rootless = rootless_;
    if (!spec.cores.empty()) {
        cores_.add(core_owner(spec.id), spec.cores);
    }
    if (const auto [left, divided] = cores_.left_over();
        divided && !policy_.disable_cpuset_management) {
        policy.shared_cores = left;
    }
    NL_TRY(ContainerPlan plan, plan_container(policy, spec, folder(spec.id)));
    NL_TRY(
        const std::string image,
        images_.acquire(
            plan,
            spec.id.str(),
            [this, id = spec.id](const std::string& message) {
                tell({{}, id, client::DriverMessage{message}});
            },
            stop_
        )
    );
    if (policy_.engine == Engine::Podman) {
        // Its name may mean another image to podman's docker-like calls.
        Value::Map body = *plan.create.as_map();
        body["Image"] = image;
        plan.create = std::move(body);
    }
    const bool in_tasks_network = plan.config.network_mode == kTasksNetwork &&
                                  !joins_allocation(policy.engine, spec, plan.config);
    if (in_tasks_network) {
        NL_TRY_VOID(task_networks_.enter(spec.id));
    }
    NL_TRY(const std::string container, containers_.create(plan, spec.id, stop_));
    auto begun = start_container(container);
    if (!begun) {
        if (!stop_.cancelled()) {
            containers_.remove(container);
        }
        // One whose namespace it shares may be about to begin.
        begun.error().code = plan.partners.empty() ? begun.error().code : ErrorCode::Unavailable;
        return std::unexpected(std::move(begun.error()));
    }
    auto task = std::make_shared<Task>();
    task->begun_on = policy.shared_cores;
    task->network = network_of(*begun, plan.config);
    task->kept = {
        .id = spec.id,
        .container = container,
        .image = image,
        .collect_logs = plan.collect_logs,
        .tty = plan.tty,
        .out_prefix = fmt::format("{}/{}.stdout", spec.logs_dir, spec.id.task),
        .err_prefix = fmt::format("{}/{}.stderr", spec.logs_dir, spec.id.task),
        .max_files = spec.log_max_files,
        .max_bytes = spec.log_max_file_bytes,
        .socket = policy_.socket_name,
        .cores = spec.cores,
        .in_tasks_network = in_tasks_network,
        .partners = std::move(plan.partners)
    };
    return task;
}

/// What the engine says of the container once it runs: its addresses are known only then.
Result<Value> EngineDriver::start_container(const std::string& container) {
    const std::string path = "/containers/" + container;
    const auto begun = engine_.call("POST", path + "/start", {}, policy_.call_timeout, &stop_);
    if (!begun) {
        Error error = begun.error();
        error.message =
            fmt::format("Failed to start container {}: {}", container, with_advice(error.message));
        return std::unexpected(std::move(error));
    }
    auto running = engine_.call("GET", path + "/json", {}, policy_.call_timeout, &stop_);
    // It may be over and gone already: then it has no address to tell.
    return running ? std::move(running) : Result<Value>(Value{});
}

void EngineDriver::recover(const client::TaskHandle& handle, Ticket ticket) {
    workers_.post([this, handle, ticket] { run_recover(handle, ticket); });
}

void EngineDriver::run_recover(const client::TaskHandle& handle, Ticket ticket) {
    if (const auto known = find(handle.id)) {
        const std::scoped_lock lock(known->mutex);
        if (known->ended) {
            tell({ticket, handle.id, client::Exited{known->result}});
        } else {
            tell({ticket, handle.id, client::Recovered{handle}});
        }
        return;
    }
    auto kept = decode<Kept>(handle.state);
    if (!kept) {
        tell({ticket, handle.id, client::RecoverFailed{kept.error()}});
        return;
    }
    // An engine that is away for a moment keeps its containers: only its word that there is none
    // counts. Until then the task is taken to run.
    const auto there = engine_.call(
        "GET", "/containers/" + kept->container + "/json", {}, policy_.call_timeout, &stop_
    );
    if (!there && there.error().code == ErrorCode::NotFound) {
        tell({ticket, handle.id, client::RecoverFailed{there.error()}});
        return;
    }
    if (stop_.cancelled()) {
        return;
    }
    bool over = there && !flag_at(*there, {"State", "Running"});
    if (over && policy_.recover_stopped) {
        const auto begun = start_container(kept->container);
        over = !begun;
        if (!begun) {
            io::log_warn("drivers", "{}", begun.error().message);
        }
    }
    images_.note_use(kept->image, handle.id.str());
    if (kept->in_tasks_network) {
        task_networks_.note(handle.id);
    }
    if (!kept->cores.empty()) {
        cores_.add(core_owner(handle.id), kept->cores);
    }
    auto task = std::make_shared<Task>();
    task->kept = std::move(*kept);
    task->network = handle.network;
    if (!over) {
        tell({ticket, handle.id, client::Recovered{handle}});
    }
    // Its end is told when its last words are there.
    adopt(std::move(task));
}

void EngineDriver::adopt(std::shared_ptr<Task> task) {
    reap_threads(false);
    const std::scoped_lock lock(mutex_);
    if (stop_.cancelled()) {
        return;
    }
    tasks_[task->kept.id] = task;
    const auto run = [&](auto work) {
        auto over = std::make_shared<std::atomic<bool>>(false);
        threads_.emplace_back(over, std::thread([work, over] {
                                  work();
                                  *over = true;
                              }));
    };
    if (task->kept.collect_logs) {
        run([this, task] { follow_logs(task); });
    } else {
        task->logs_done = true;
    }
    run([this, task] { watch(task); });
}

void EngineDriver::reap_threads(bool all) {
    std::vector<std::thread> over;
    {
        const std::scoped_lock lock(mutex_);
        for (auto& [flag, thread] : threads_) {
            if (all || *flag) {
                over.push_back(std::move(thread));
            }
        }
        std::erase_if(threads_, [](const auto& one) { return !one.second.joinable(); });
    }
    for (std::thread& thread : over) {
        thread.join();
    }
}

// ---- until its end

void EngineDriver::watch(const std::shared_ptr<Task>& task) {
    Duration pause = kFirstRetry;
    const std::string base = "/containers/" + task->kept.container;
    // Where podman speaks like docker it asks itself for the state without a pause, and a core is
    // gone for each container; its own call sleeps.
    const std::string wait =
        policy_.engine == Engine::Podman ? kPodmanApi + base + kPodmanWait : base + "/wait";
    while (!task->cancel.cancelled()) {
        const auto over = engine_.call("POST", wait, {}, Duration{}, &task->cancel);
        if (const auto state =
                engine_.call("GET", base + "/json", {}, policy_.call_timeout, &task->cancel)) {
            note_presence();
            if (!flag_at(*state, {"State", "Running"}) && over) {
                end_task(task, exit_of(*state));
                return;
            }
        } else if (state.error().code == ErrorCode::NotFound) {
            end_task(
                task,
                {.exit_code = -1, .error = "the container is gone", .finished_at = io::wall_now()}
            );
            return;
        }
        // The engine was restarted, or is away: it will tell.
        std::unique_lock lock(task->mutex);
        task->changed.wait_for(lock, std::chrono::nanoseconds(pause.ns), [&] {
            return task->cancel.cancelled();
        });
        pause = std::min(pause * 2, kLongestRetry);
    }
}

client::ExitResult EngineDriver::exit_of(const Value& state) const {
    client::ExitResult out;
    out.finished_at = io::wall_now();
    out.exit_code = int_at(state, {"State", "ExitCode"});
    out.oom_killed = flag_at(state, {"State", "OOMKilled"});
    out.error = text_at(state, {"State", "Error"});
    if (out.oom_killed) {
        out.error = "OOM Killed";
    } else if (out.error.empty() && out.exit_code != 0 && policy_.engine == Engine::Docker) {
        out.error =
            fmt::format("Docker container exited with non-zero exit code: {}", out.exit_code);
    }
    const auto at_time = parse_rfc3339(text_at(state, {"State", "FinishedAt"}));
    if (at_time && at_time->unix_ns > 0) {
        out.finished_at = *at_time;
    }
    return out;
}

void EngineDriver::follow_logs(const std::shared_ptr<Task>& task) {
    const Kept& kept = task->kept;
    const std::string files = folder(kept.id);
    static_cast<void>(io::make_directories(files, 0711));
    LogSink sink(
        kept.out_prefix,
        kept.err_prefix,
        kept.max_files,
        kept.max_bytes,
        files + "/log.position",
        kept.tty
    );
    Duration pause = kFirstRetry;
    bool last = false;
    while (!task->cancel.cancelled()) {
        EngineRequest request;
        request.target = fmt::format(
            "/containers/{}/logs?stdout=1&stderr=1&timestamps=1&follow={}",
            kept.container,
            last ? 0 : 1
        );
        if (const std::string since = sink.ask_since(); !since.empty()) {
            request.target += "&since=" + since;
        }
        sink.begin();
        bool disk_full = false;
        const auto read = engine_.stream(
            request,
            last ? kLastLinesTime : Duration{},
            [&](std::string_view bytes) {
                disk_full = !sink.feed(bytes);
                return !disk_full;
            },
            &task->cancel
        );
        if (last && read && !disk_full) {
            sink.finish();
        }
        if (last || (!read && read.error().code == ErrorCode::NotFound)) {
            break;
        }
        std::unique_lock lock(task->mutex);
        if (task->ended) {
            // Once more, without waiting: what came between the last look and the end.
            last = true;
            continue;
        }
        task->changed.wait_for(lock, std::chrono::nanoseconds(pause.ns), [&] {
            return task->cancel.cancelled() || task->ended;
        });
        pause = read && !disk_full ? kFirstRetry : std::min(pause * 2, kLongestRetry);
    }
    const std::scoped_lock lock(task->mutex);
    task->logs_done = true;
    task->changed.notify_all();
}

void EngineDriver::end_task(const std::shared_ptr<Task>& task, client::ExitResult result) {
    end_sharers(task->kept.id);
    io::EventLoop::TimerId kill_timer{};
    {
        std::unique_lock lock(task->mutex);
        if (task->ended) {
            return;
        }
        if (!task->lost_partner.empty()) {
            result.error = fmt::format(
                "the container of task \"{}\", whose namespace it shared, ended", task->lost_partner
            );
        }
        task->ended = true;
        task->result = result;
        kill_timer = std::exchange(task->kill_timer, {});
        task->changed.notify_all();
        // Its end is news only when its words are there.
        task->changed.wait_for(lock, kEngineDrainPatience, [&] {
            return task->logs_done || task->cancel.cancelled();
        });
    }
    if (kill_timer != 0) {
        loop_.cancel(kill_timer);
    }
    if (!stop_.cancelled()) {
        tell({{}, task->kept.id, client::Exited{std::move(result)}});
    }
}

/// Ends those who shared a namespace with a container that is over: started again, they share the
/// next one's.
void EngineDriver::end_sharers(const client::TaskId& over) {
    std::vector<std::shared_ptr<Task>> sharers;
    {
        const std::scoped_lock lock(mutex_);
        for (const auto& [id, task] : tasks_) {
            const std::vector<std::string>& partners = task->kept.partners;
            if (id.alloc == over.alloc &&
                std::ranges::find(partners, over.task) != partners.end()) {
                sharers.push_back(task);
            }
        }
    }
    for (const auto& task : sharers) {
        const std::scoped_lock lock(task->mutex);
        if (kill_after(*task, kPartnerPatience)) {
            task->lost_partner = over.task;
            workers_.post([this, container = task->kept.container] {
                kill(container, client::kSignalOfImage);
            });
        }
    }
}

/// With the task's mutex held. False if it has ended or its time runs already.
bool EngineDriver::kill_after(Task& task, Duration timeout) {
    if (task.ended || task.kill_timer != 0) {
        return false;
    }
    task.kill_timer = loop_.run_at(io::now() + timeout, [this, container = task.kept.container] {
        workers_.post([this, container] { kill(container, SIGKILL); });
    });
    return true;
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
        tell_done(id, ticket, std::move(result));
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
        fmt::format("/containers/{}/kill?signal={}", container, query_escape(name)),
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
                "container {} cannot be kept to cores {}: {}",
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
        tell_done(id, ticket);
        return;
    }
    const std::string& container = task->kept.container;
    if (timeout.ns > 0) {
        const std::scoped_lock lock(task->mutex);
        kill_after(*task, timeout);
    }
    workers_.post([this, id, ticket, container, number = timeout.ns > 0 ? signal : SIGKILL] {
        kill(container, number);
        tell_done(id, ticket);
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
    if (task) {
        task->cancel.cancel();
        const std::scoped_lock lock(task->mutex);
        task->changed.notify_all();
    }
    workers_.post([this, id, task, ticket] {
        if (policy_.gc_container) {
            // Of a task that nothing was written down of, the label tells.
            const std::vector<std::string> found =
                task ? std::vector<std::string>{task->kept.container}
                     : containers_.of_task(id, stop_);
            for (const std::string& container : found) {
                containers_.remove(container);
            }
        }
        images_.release(id.str(), io::now());
        task_networks_.leave(id);
        cores_.remove(core_owner(id));
        static_cast<void>(remove_bundle_tree(folder(id)));
        tell_done(id, ticket);
    });
}

Result<model::TaskResourceUsage> EngineDriver::usage(const client::TaskId& id) {
    NL_TRY(const std::string container, container_of(id));
    NL_TRY(
        const Value stats,
        engine_.call(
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
        reap_threads(false);
    });
    loop_.run_at(io::now() + kCollectInterval, [this] { collect(); });
}

void EngineDriver::remove_dangling() {
    workers_.post([this] {
        containers_.remove_dangling(
            node_id_,
            {[this](const client::TaskId& id) { return find(id) != nullptr; },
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
