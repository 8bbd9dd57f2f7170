#include "drivers/processes/supervised.h"

#include "drivers/processes/command.h"
#include "drivers/processes/supervised_exec.h"
#include "drivers/usage/counters.h"
#include "io/process_handle.h"

#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <sstream>
#include <thread>
#include <utility>

namespace nl::drivers {
namespace {

/// Marks programs beside tasks among the supervisor's names. No task can be called so: names have
/// no slash.
constexpr std::string_view kExecMark = "//";
constexpr std::chrono::seconds kExecStartMax{10};
/// How often the helpers are asked to end, and how long they may take to answer.
constexpr int kEndTries = 20;
constexpr std::chrono::milliseconds kEndPause{50};
constexpr std::chrono::seconds kEndPatience{1};

/// The whole of a file under /proc.
std::string read_proc(const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    std::ostringstream out;
    out << in.rdbuf();
    return std::move(out).str();
}

/// Returns the spec that the guardian keeps for the task. There is none for a task of an earlier
/// release, or after the guardian has died.
std::optional<supervisor::SpawnSpec> kept_spec(int guardian, int pid, const std::string& id) {
    const std::string name = fmt::format("/memfd:{}{} (deleted)", supervisor::kKeptSpecName, pid);
    std::error_code error;
    for (std::filesystem::directory_iterator at(fmt::format("/proc/{}/fd", guardian), error);
         !error && at != std::filesystem::directory_iterator();
         at.increment(error)) {
        if (std::error_code closed; std::filesystem::read_symlink(at->path(), closed) != name) {
            continue;
        }
        if (auto spec = supervisor::SpawnSpec::decode(read_proc(at->path()));
            spec && spec->id == id) {
            return spec;
        }
    }
    return std::nullopt;
}

client::ExitResult result_of(const supervisor::ExitInfo& exit) {
    client::ExitResult result;
    result.exit_code = exit.exit_code;
    result.signal = exit.signal;
    result.finished_at = {exit.at_unix_ns};
    result.cpu_time = {exit.user_ns + exit.system_ns};
    result.peak_memory_bytes = exit.max_rss_kb * 1024;
    if (exit.unknown) {
        result.error =
            "the exit status is unknown because the machine or the supervisor's guardian process was down when the task exited";
    }
    return result;
}

/// The field of a handle that has the user as whom the task was started.
constexpr std::uint16_t kHandleUserTag = 100;

void copy_user(const supervisor::SpawnSpec& from, supervisor::SpawnSpec& to) {
    to.change_user = from.change_user;
    to.uid = from.uid;
    to.gid = from.gid;
    to.groups = from.groups;
}

/// The result has only the user, and no path.
std::optional<supervisor::SpawnSpec> recorded_user(const client::TaskHandle& handle) {
    for (supervisor::FieldReader state(handle.state); state.next();) {
        if (state.tag() == kHandleUserTag) {
            return supervisor::SpawnSpec::decode(state.text());
        }
    }
    return std::nullopt;
}

client::TaskHandle handle_of(
    const std::string& driver, const client::TaskId& id, const supervisor::TaskInfo& info,
    const supervisor::SpawnSpec& user
) {
    supervisor::FieldWriter state;
    info.write(state);
    if (user.change_user) {
        state.text(kHandleUserTag, user.encode());
    }
    return {id, driver, 1, state.out()};
}

/// Whether another try may help: a missing command won't appear, a full machine may empty.
bool is_recoverable(ErrorCode code) {
    return code == ErrorCode::Unavailable || code == ErrorCode::ResourceExhausted;
}

}  // namespace

Supervised::Supervised(Options options, EventSink sink)
    : options_(std::move(options)),
      sink_(std::move(sink)),
      cgroups_(options_.use_cgroups ? find_cgroups(options_.parent_cgroup) : CgroupRoot{}),
      cores_(cgroups_, options_.directory + "/cores") {}

Result<std::unique_ptr<Supervised>> Supervised::open(Options options, EventSink sink) {
    std::unique_ptr<Supervised> self(new Supervised(std::move(options), std::move(sink)));
    NL_TRY(
        self->client_,
        supervisor::SupervisorClient::open(
            self->options_.directory,
            [raw = self.get()](const supervisor::ExitInfo& exit) { raw->on_exit(exit); }
        )
    );
    self->end_left_execs();
    return self;
}

void Supervised::end_helpers() {
    // The supervisor answers before it ends, and its guardian ends last.
    const io::ProcessHandle guardian(client_->guardian_pid());
    for (int i = 0; i < kEndTries; ++i) {
        const auto answered = std::make_shared<std::promise<bool>>();
        std::future<bool> ended = answered->get_future();
        client_->shutdown([answered](Result<void> result) {
            answered->set_value(result.has_value());
        });
        if (ended.wait_for(kEndPatience) != std::future_status::ready) {
            return;
        }
        if (ended.get()) {
            guardian.wait(kEndPatience);
            return;
        }
        std::this_thread::sleep_for(kEndPause);
    }
}

void Supervised::interrupt_tasks() {
    // By default, systemd kills the agent after 90 seconds.
    constexpr std::chrono::seconds kInterruptTimeout{80};
    const auto deadline = std::chrono::steady_clock::now() + kInterruptTimeout;
    while (std::chrono::steady_clock::now() < deadline) {
        const auto reply = std::make_shared<std::promise<bool>>();
        std::future<bool> is_busy = reply->get_future();
        client_->interrupt([reply](Result<void> result) {
            reply->set_value(!result && result.error().code == ErrorCode::FailedPrecondition);
        });
        if (is_busy.wait_until(deadline) != std::future_status::ready || !is_busy.get()) {
            return;
        }
        std::this_thread::sleep_for(kEndPause);
    }
}

void Supervised::add_exit_note(ExitNote note) {
    const std::scoped_lock lock(mutex_);
    exit_notes_.push_back(std::move(note));
}

std::vector<Supervised::ExitNote> Supervised::exit_notes() const {
    const std::scoped_lock lock(mutex_);
    return exit_notes_;
}

void Supervised::on_exit(const supervisor::ExitInfo& exit) {
    if (exit.id.find(kExecMark) != std::string::npos) {
        client_->acknowledge(exit.id);
        const std::scoped_lock lock(mutex_);
        if (const auto found = execs_.find(exit.id); found != execs_.end()) {
            constexpr std::int64_t kSignalBase = 128;
            found->second->exited(
                exit.unknown      ? Result<std::int64_t>(fail(
                                   ErrorCode::Unavailable, "the program's exit status is not known"
                               ))
                : exit.signal > 0 ? Result<std::int64_t>(kSignalBase + exit.signal)
                                  : Result<std::int64_t>(exit.exit_code)
            );
        }
        return;
    }
    const auto id = client::TaskId::parse(exit.id);
    if (!id) {
        return;
    }
    client::ExitResult result = result_of(exit);
    for (const ExitNote& note : exit_notes()) {
        note(*id, result);
    }
    {
        const std::scoped_lock lock(mutex_);
        // File cache that grew after the peak hides it from the supervisor, but not from a reading.
        MemoryPeak& peak = peaks_[exit.id];
        peak.is_of_cgroup = exit.has_cgroup_peak;
        result.peak_memory_bytes = std::max(result.peak_memory_bytes, peak.bytes);
        // The supervisor subtracts the cache at the exit from the mark. If a reading has seen much
        // more cache, the mark is that of deleted files, and the rest is only a lower bound.
        const std::int64_t known = std::max(peak.bytes, exit.largest_process_kb * 1024);
        const std::int64_t subtracted = peak.high_water_bytes - result.peak_memory_bytes;
        if (peak.cache_bytes > std::max<std::int64_t>(subtracted, 0) + known &&
            result.peak_memory_bytes <= peak.high_water_bytes + known) {
            result.peak_memory_bytes = known;
            peak.is_of_cgroup = false;
        }
        pids_.erase(exit.id);
        specs_.erase(exit.id);
        if (const auto at = unconfirmed_.find(exit.id); at != unconfirmed_.end()) {
            at->second = result;
            return;
        }
        if (!exits_.emplace(exit.id, result).second) {
            // The supervisor tells it after every reconnect; the node heard it.
            return;
        }
    }
    sampler_.forget(exit.id);
    sink_({{}, *id, client::Exited{result}});
}

void Supervised::done(const client::TaskId& id, Ticket ticket, Result<void> result) {
    sink_({ticket, id, client::CallDone{std::move(result)}});
}

void Supervised::start(
    const std::string& driver,
    const client::TaskSpec& task,
    supervisor::SpawnSpec spec,
    Ticket ticket,
    Confirm confirm
) {
    spec.id = task.id.str();
    spec.kill_timeout_ns = task.kill_timeout.ns;
    spec.kill_signal = task.kill_signal == SIGTERM ? 0 : task.kill_signal;
    if (spec.kill_signal == 0 && task.stops_with_sidecar) {
        spec.kill_signal = SIGTERM;
    }
    if (spec.owned_cgroups.empty() && !spec.borrowed_cgroups) {
        // The driver's own settings need the controllers that these enable.
        const auto own = std::exchange(spec.cgroup_settings, {});
        if (task.item_weight > 0) {
            const std::string cores = fmt::format("{}", fmt::join(task.cores, ","));
            add_cgroup(item_cgroups(cgroups_), task, cores, spec);
        } else {
            add_cgroup(cgroups_, task, cores_for(task), spec);
        }
        spec.cgroup_settings.insert(spec.cgroup_settings.end(), own.begin(), own.end());
    }
    {
        const std::scoped_lock lock(mutex_);
        specs_[spec.id] = spec;
        if (confirm) {
            unconfirmed_.try_emplace(spec.id);
        }
    }
    client_->spawn(
        spec,
        [this, driver, id = task.id, ticket, spec, confirm = std::move(confirm)](
            Result<supervisor::TaskInfo> started
        ) {
            if (!started) {
                started.error().message += explain_spawn(spec, started.error().message);
                {
                    const std::scoped_lock lock(mutex_);
                    unconfirmed_.erase(id.str());
                    specs_.erase(id.str());
                }
                free_cores(id);
                const bool recoverable = is_recoverable(started.error().code);
                sink_({ticket, id, client::StartFailed{std::move(started.error()), recoverable}});
                return;
            }
            if (confirm) {
                confirm([this, driver, id, ticket, info = *started](const Result<void>& result) {
                    confirmed(driver, id, info, ticket, result);
                });
                return;
            }
            confirmed(driver, id, *started, ticket, {});
        }
    );
}

void Supervised::confirmed(
    const std::string& driver,
    const client::TaskId& id,
    const supervisor::TaskInfo& info,
    Ticket ticket,
    const Result<void>& result
) {
    if (!result) {
        destroy(id, [this, id, ticket, result](const Result<void>&) {
            sink_(
                {ticket,
                 id,
                 client::StartFailed{result.error(), is_recoverable(result.error().code)}}
            );
        });
        return;
    }
    cores_.settle(group_name(cgroups_, id));
    std::optional<client::ExitResult> ended;
    supervisor::SpawnSpec user;
    {
        const std::scoped_lock lock(mutex_);
        if (const auto spec = specs_.find(info.id); spec != specs_.end()) {
            copy_user(spec->second, user);
        }
        if (auto node = unconfirmed_.extract(info.id); !node.empty()) {
            ended = node.mapped();
        }
        if (const auto earlier = exits_.find(info.id); earlier != exits_.end()) {
            // An earlier agent started it, and its exit was reported before anything waited for it.
            ended = earlier->second;
        } else if (ended) {
            exits_.emplace(info.id, *ended);
        } else if (info.running) {
            pids_[info.id] = static_cast<int>(info.pid);
        }
    }
    sink_({ticket, id, client::Started{handle_of(driver, id, info, user), WallTime{info.started_unix_ns}}}
    );
    if (ended) {
        sampler_.forget(info.id);
        sink_({{}, id, client::Exited{*ended}});
    }
}

void Supervised::recover(const client::TaskHandle& handle, Ticket ticket) {
    {
        const std::scoped_lock lock(mutex_);
        recovering_.emplace_back(handle, ticket);
        // They share one list, because hundreds of lists would overflow the supervisor's buffer.
        if (recovering_.size() > 1) {
            return;
        }
    }
    client_->list([this](const Result<std::vector<supervisor::TaskInfo>>& tasks) {
        std::unique_lock lock(mutex_);
        const auto waiting = std::exchange(recovering_, {});
        lock.unlock();
        for (const auto& [one, its_ticket] : waiting) {
            recover_from(tasks, one, its_ticket);
        }
    });
}

void Supervised::recover_from(
    const Result<std::vector<supervisor::TaskInfo>>& tasks,
    const client::TaskHandle& handle,
    Ticket ticket
) {
    if (!tasks) {
        sink_({ticket, handle.id, client::RecoverFailed{tasks.error()}});
        return;
    }
    const std::string id = handle.id.str();
    for (const supervisor::TaskInfo& info : *tasks) {
        if (info.id != id) {
            continue;
        }
        std::optional<client::ExitResult> ended;
        {
            const std::scoped_lock lock(mutex_);
            if (info.running) {
                pids_[id] = static_cast<int>(info.pid);
                if (const auto user = recorded_user(handle)) {
                    specs_.try_emplace(id, *user);
                }
            }
            if (const auto at = exits_.find(id); at != exits_.end()) {
                ended = at->second;
            }
        }
        if (ended && !ended->error.empty()) {
            // Nobody saw its end: it went with the machine or with what held it.
            sink_(
                {ticket,
                 handle.id,
                 client::RecoverFailed{Error{ErrorCode::NotFound, ended->error}}}
            );
        } else if (ended) {
            sink_({ticket, handle.id, client::Exited{*ended}});
        } else {
            sink_({ticket, handle.id, client::Recovered{handle}});
        }
        return;
    }
    sink_(
        {ticket,
         handle.id,
         client::RecoverFailed{Error{ErrorCode::NotFound, "the supervisor has no record of this task"}}}
    );
}

void Supervised::stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) {
    client_->stop(id.str(), signal, timeout, [this, id, ticket](Result<void> result) {
        done(id, ticket, std::move(result));
    });
}

void Supervised::signal(const client::TaskId& id, int signal, Ticket ticket) {
    client_->signal(id.str(), signal, false, [this, id, ticket](Result<void> result) {
        done(id, ticket, std::move(result));
    });
}

void Supervised::destroy(const client::TaskId& id, Ticket ticket) {
    destroy(id, [this, id, ticket](Result<void> result) { done(id, ticket, std::move(result)); });
}

void Supervised::destroy(const client::TaskId& id, std::function<void(Result<void>)> after) {
    client_->destroy(id.str(), [this, id, after = std::move(after)](Result<void> result) {
        {
            const std::scoped_lock lock(mutex_);
            exits_.erase(id.str());
            peaks_.erase(id.str());
            pids_.erase(id.str());
            specs_.erase(id.str());
            unconfirmed_.erase(id.str());
        }
        free_cores(id);
        if (after) {
            after(std::move(result));
        }
    });
}

int Supervised::pid_of(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    const auto at = pids_.find(id.str());
    return at == pids_.end() ? 0 : at->second;
}

std::string Supervised::working_directory(const client::TaskId& id) {
    const int pid = pid_of(id);
    std::error_code error;
    return pid <= 0
               ? ""
               : std::filesystem::read_symlink(fmt::format("/proc/{}/cwd", pid), error).string();
}

bool Supervised::is_running(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    const auto waits = unconfirmed_.find(id.str());
    return waits == unconfirmed_.end() ? !exits_.contains(id.str()) : !waits->second.has_value();
}

Result<model::TaskResourceUsage> Supervised::usage(const client::TaskId& id) {
    int pid = 0;
    {
        const std::scoped_lock lock(mutex_);
        const auto at = pids_.find(id.str());
        if (at == pids_.end()) {
            return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
        }
        pid = at->second;
    }
    const std::string processes = procs_file(cgroups_of_instance(cgroups_, id), id);
    return sampler_.sample(id.str(), pid, processes, options_.core_mhz);
}

void Supervised::note_cgroup_memory(const client::TaskId& id, const client::TaskCounters& memory) {
    const std::scoped_lock lock(mutex_);
    if (!pids_.contains(id.str())) {
        return;
    }
    MemoryPeak& peak = peaks_[id.str()];
    peak.is_of_cgroup = memory.high_water_bytes > 0;
    peak.bytes = std::max(peak.bytes, memory.memory_bytes);
    peak.high_water_bytes = memory.high_water_bytes;
    peak.cache_bytes = std::max(peak.cache_bytes, memory.reclaimable_bytes);
}

bool Supervised::lacks_cgroup_peak(const client::TaskId& id) const {
    const std::scoped_lock lock(mutex_);
    const auto found = peaks_.find(id.str());
    return found != peaks_.end() && !found->second.is_of_cgroup;
}

Result<client::CounterReader> Supervised::counter_reader(const client::TaskId& id) {
    const int pid = pid_of(id);
    if (pid == 0) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    const CgroupRoot root = cgroups_of_instance(cgroups_, id);
    return client::CounterReader(
        [this,
         id,
         pid,
         procs = procs_file(root, id),
         directories = counter_directories(oci_cgroups_path(root, id), root.mode == CgroupMode::V2)](
        ) -> Result<client::TaskCounters> {
            // With cgroups v1 a task may lack either controller, and without root it has none.
            const auto cpu_time = read_cgroup_cpu(directories);
            const auto memory = read_cgroup_memory(directories);
            client::TaskCounters processes;
            if (!cpu_time || !memory) {
                NL_TRY(processes, sampler_.counters(pid, procs));
            }
            note_cgroup_memory(id, memory.value_or(client::TaskCounters{}));
            client::TaskCounters out = memory.value_or(processes);
            out.cpu_time = cpu_time.value_or(processes.cpu_time);
            return out;
        }
    );
}

void Supervised::destroy_all_but(std::set<std::string> known) {
    client_->list([this,
                   known = std::move(known)](Result<std::vector<supervisor::TaskInfo>> tasks) {
        if (!tasks) {
            return;
        }
        for (const supervisor::TaskInfo& info : *tasks) {
            if (!known.contains(info.id) && info.id.find(kExecMark) == std::string::npos) {
                client_->destroy(info.id, {});
            }
        }
    });
}

// ---- programs beside tasks

/// What a caller holds: ends the program and forgets it when let go.
class Supervised::Exec final : public client::ExecProcess {
public:
    Exec(Supervised& owner, std::string name, std::unique_ptr<SupervisedExec> process)
        : owner_(owner), name_(std::move(name)), process_(std::move(process)) {}
    ~Exec() override {
        // First: nobody finds it any more, then its thread ends.
        owner_.forget_exec(name_);
        process_.reset();
    }
    bool write(Bytes data) override { return process_->write(std::move(data)); }
    void close_stdin() override { process_->close_stdin(); }
    void resize(std::int64_t rows, std::int64_t columns) override {
        process_->resize(rows, columns);
    }
    void kill() override { process_->kill(); }

private:
    Supervised& owner_;
    std::string name_;
    std::unique_ptr<SupervisedExec> process_;
};

void Supervised::forget_exec(const std::string& name) {
    const std::scoped_lock lock(mutex_);
    execs_.erase(name);
}

void Supervised::end_left_execs() {
    // An agent that ended took the listeners of these with it.
    client_->list([this](Result<std::vector<supervisor::TaskInfo>> tasks) {
        if (!tasks) {
            return;
        }
        for (const supervisor::TaskInfo& info : *tasks) {
            const std::scoped_lock lock(mutex_);
            if (info.id.find(kExecMark) != std::string::npos && !execs_.contains(info.id)) {
                client_->destroy(info.id, {});
            }
        }
    });
}

Result<supervisor::SpawnSpec> Supervised::surroundings(const client::TaskId& id) {
    std::optional<supervisor::SpawnSpec> user;
    int pid = 0;
    {
        const std::scoped_lock lock(mutex_);
        const auto running = pids_.find(id.str());
        if (running == pids_.end()) {
            return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
        }
        pid = running->second;
        if (const auto known = specs_.find(id.str()); known != specs_.end()) {
            if (!known->second.path.empty()) {
                return known->second;
            }
            user = known->second;
        }
    }
    if (auto kept = kept_spec(client_->guardian_pid(), pid, id.str())) {
        const std::scoped_lock lock(mutex_);
        if (pids_.contains(id.str())) {
            specs_.insert_or_assign(id.str(), *kept);
        }
        return std::move(*kept);
    }
    // A program that sets its process title has overwritten this environment.
    supervisor::SpawnSpec spec;
    const std::string proc = fmt::format("/proc/{}", pid);
    std::istringstream environment(read_proc(proc + "/environ"));
    for (std::string entry; std::getline(environment, entry, '\0');) {
        spec.env.push_back(entry);
    }
    char cwd[4096];
    const ssize_t length = ::readlink((proc + "/cwd").c_str(), cwd, sizeof cwd);
    if (length <= 0) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    spec.cwd.assign(cwd, static_cast<std::size_t>(length));
    std::istringstream status(read_proc(proc + "/status"));
    for (std::string line; std::getline(status, line);) {
        std::istringstream words(line);
        std::string name;
        words >> name;
        if (name == "Uid:") {
            words >> spec.uid;
        } else if (name == "Gid:") {
            words >> spec.gid;
        } else if (name == "Groups:") {
            for (std::string group; words >> group;) {
                spec.groups.push_back(group);
            }
        }
    }
    spec.change_user = spec.uid != static_cast<std::int64_t>(::geteuid());
    if (user) {
        // The process may have become another user since, even root.
        copy_user(*user, spec);
    }
    // Only where it has one of its own: entering any takes rights that a small agent lacks.
    std::error_code error;
    if (std::filesystem::read_symlink(proc + "/ns/net", error) !=
        std::filesystem::read_symlink("/proc/self/ns/net", error)) {
        spec.net_ns = proc + "/ns/net";
    }
    client::TaskSpec named;
    named.id = id;
    add_cgroup(cgroups_of_instance(cgroups_, id), named, cgroups_.cores, spec);
    // One that an earlier version started may have fewer groups.
    std::erase_if(spec.cgroups, [&](const std::string& folder) {
        return !std::filesystem::exists(folder, error);
    });
    return spec;
}

Result<std::unique_ptr<client::ExecProcess>> Supervised::exec(
    const client::TaskId& id,
    supervisor::SpawnSpec program,
    const client::ExecSpec& asked,
    client::ExecHandlers handlers
) {
    {
        const std::scoped_lock lock(mutex_);
        program.id = fmt::format("{}{}{}-{}", id.str(), kExecMark, ::getpid(), next_exec_++);
    }
    program.borrowed_cgroups = true;
    program.kill_signal = 0;
    program.is_kept = false;
    program.cgroup_settings.clear();
    program.stdout_prefix.clear();
    program.stderr_prefix.clear();
    NL_TRY(auto process, SupervisedExec::make(asked, std::move(handlers), program));
    {
        const std::scoped_lock lock(mutex_);
        execs_[program.id] = process.get();
    }
    auto started = std::make_shared<std::promise<Result<void>>>();
    auto answer = started->get_future();
    client_->spawn(program, [started](Result<supervisor::TaskInfo> info) {
        started->set_value(info ? Result<void>() : std::unexpected(info.error()));
    });
    Result<void> result =
        answer.wait_for(kExecStartMax) == std::future_status::ready
            ? answer.get()
            : fail(ErrorCode::Timeout, "the program was not started within {} s", 10);
    if (!result) {
        forget_exec(program.id);
        client_->destroy(program.id, {});
        return std::unexpected(std::move(result.error()));
    }
    // Stopped, not destroyed: its end is told, and its output read, like any other's.
    process->begin([this, name = program.id] { client_->stop(name, SIGKILL, Duration{}, {}); });
    return std::make_unique<Exec>(*this, program.id, std::move(process));
}

}  // namespace nl::drivers
