// Implements the EngineDriver threads that stream a container's logs and wait for its exit.

#include "base/backoff.h"
#include "base/value_access.h"
#include "drivers/engine/driver_task.h"
#include "drivers/engine/log_audit.h"
#include "drivers/engine/logs.h"
#include "drivers/engine/stop_record.h"
#include "drivers/processes/cgroup_controllers.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>

namespace nl::drivers {
namespace {

/// How long the final logs may be silent, and how long silent logs may delay the exit report.
constexpr Duration kFinalLogsTimeout = seconds(30);
constexpr std::chrono::seconds kEngineDrainTimeout{35};
constexpr std::chrono::seconds kHeldOutputTimeout{10};
constexpr std::chrono::milliseconds kOomPollInterval{500};
constexpr Duration kFirstRetry = milliseconds(100);
constexpr Duration kLongestRetry = seconds(5);
constexpr const char* kPodmanApi = "/v4.0.0/libpod";
constexpr const char* kPodmanWait = "/wait?condition=stopped&condition=exited&interval=250ms";
/// The kill timeout for a container whose shared namespace has lost its owner.
constexpr Duration kPartnerKillTimeout = seconds(10);

}  // namespace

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
    if (!task->kept.oom_file.empty()) {
        run([this, task] { watch_memory(*task); });
    }
}

/// Podman has no event for an OOM kill, and older versions of Docker report one only at the exit.
void EngineDriver::watch_memory(Task& task) {
    const auto is_over = [&] { return task.ended || task.cancel.cancelled(); };
    std::unique_lock lock(task.mutex);
    while (!task.changed.wait_for(lock, kOomPollInterval, is_over)) {
        if (has_oom_kill(task.kept.oom_file)) {
            task.is_out_of_memory = true;
            lock.unlock();
            kill(task.kept.container, SIGKILL);
            lock.lock();
        }
    }
}

void EngineDriver::record_stop_signals(const Task& task) const {
    const Kept& kept = task.kept;
    if (kept.stop_signal == 0) {
        return;
    }
    const auto started =
        StopRecord(folder(kept.id)).follow(engine_, kept.container, kept.stop_signal);
    if (!started && !task.cancel.cancelled()) {
        io::log_warn(
            "drivers",
            "cannot record whether the engine stops task {}: {}",
            kept.id.str(),
            started.error().message
        );
    }
}

void EngineDriver::note_own_signal(const client::TaskId& id, int signal) {
    const auto task = find(id);
    const std::int64_t recorded = task ? task->kept.stop_signal : 0;
    if (recorded != 0 && (signal == recorded || signal == client::kSignalOfImage)) {
        StopRecord(folder(id)).note_own_signal();
    }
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

void EngineDriver::watch(const std::shared_ptr<Task>& task) {
    {
        // A short command would otherwise be reported dead before its session could begin.
        std::unique_lock lock(task->mutex);
        task->changed.wait_for(lock, kHeldOutputTimeout, [&] {
            return !task->held_output || task->cancel.cancelled();
        });
        if (const auto output = std::exchange(task->held_output, std::nullopt)) {
            ::close(output->fd);
        }
    }
    Duration pause = kFirstRetry;
    const std::string base = "/containers/" + task->kept.container;
    // Podman's Docker-compatible wait call busy-polls, using one core per container. Its native
    // call sleeps.
    const std::string wait =
        policy_.engine == Engine::Podman ? kPodmanApi + base + kPodmanWait : base + "/wait";
    while (!task->cancel.cancelled()) {
        // With live restore, the container outlasts its engine's events.
        record_stop_signals(*task);
        const auto over = engine_.call("POST", wait, {}, Duration{}, &task->cancel);
        if (const auto state =
                engine_.call("GET", base + "/json", {}, policy_.call_timeout, &task->cancel)) {
            note_presence();
            if (!flag_at(*state, {"State", "Running"}) && over) {
                end_task(task, exit_of(*task, *state));
                return;
            }
        } else if (state.error().code == ErrorCode::NotFound) {
            end_task(
                task,
                {.exit_code = -1,
                 .error = "the container no longer exists",
                 .finished_at = io::wall_now()}
            );
            return;
        }
        // The engine is restarting or unreachable, so retry later.
        std::unique_lock lock(task->mutex);
        task->changed.wait_for(lock, std::chrono::nanoseconds(pause.ns), [&] {
            return task->cancel.cancelled();
        });
        pause = Backoff{kFirstRetry, kLongestRetry}.after(pause);
    }
}

client::ExitResult EngineDriver::exit_of(const Task& task, const Value& state) const {
    client::ExitResult out;
    out.finished_at = io::wall_now();
    out.exit_code = int_at(state, {"State", "ExitCode"});
    out.oom_killed = task.is_out_of_memory || flag_at(state, {"State", "OOMKilled"});
    // Docker receives the OOM kill and the exit as separate events. If the exit arrives first, as
    // it may on a busy machine, the flag is missing.
    if (!out.oom_killed && out.exit_code == 128 + SIGKILL && policy_.engine == Engine::Docker) {
        out.oom_killed = containers_.has_oom_event(task.kept.container, task.cancel);
    }
    out.error = text_at(state, {"State", "Error"});
    if (out.oom_killed) {
        out.error = "OOM Killed";
    } else if (out.error.empty() && out.exit_code != 0 && policy_.engine == Engine::Docker) {
        out.error =
            fmt::format("Docker container exited with non-zero exit code: {}", out.exit_code);
    }
    if (out.succeeded() && task.kept.stop_signal != 0 &&
        StopRecord(folder(task.kept.id)).was_stopped_by_engine()) {
        out.interrupted = true;
        out.error = "interrupted: Docker stopped the container, so its work may be incomplete";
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
    LogAudit audit(
        engine_,
        policy_.engine,
        {kept.container, kept.tty, kept.max_files * kept.max_bytes},
        sink,
        task->cancel
    );
    const auto report = [&](const std::string& loss) {
        if (!loss.empty()) {
            sink.note(loss);
            tell({{}, kept.id, client::DriverMessage{loss}});
        }
    };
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
            last ? kFinalLogsTimeout : Duration{},
            [&](std::string_view bytes) {
                disk_full = !sink.feed(bytes);
                report(disk_full ? "" : audit.after_batch());
                const std::scoped_lock lock(task->mutex);
                task->logs_advanced_at = std::chrono::steady_clock::now();
                return !disk_full;
            },
            &task->cancel
        );
        if (last && read && !disk_full) {
            sink.finish();
            report(audit.at_end());
        }
        if (last || (!read && read.error().code == ErrorCode::NotFound)) {
            break;
        }
        std::unique_lock lock(task->mutex);
        if (task->ended) {
            // Read once more without waiting, to get the output written just before the exit.
            last = true;
            continue;
        }
        task->changed.wait_for(lock, std::chrono::nanoseconds(pause.ns), [&] {
            return task->cancel.cancelled() || task->ended;
        });
        pause = read && !disk_full ? kFirstRetry : Backoff{kFirstRetry, kLongestRetry}.after(pause);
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
                "the container shared a namespace with task \"{}\", which has exited",
                task->lost_partner
            );
        }
        task->ended = true;
        task->result = result;
        kill_timer = std::exchange(task->kill_timer, {});
        task->changed.notify_all();
        // Report the exit only after the container's logs are drained, or have stopped advancing.
        // A container that has exited adds nothing to them, so this ends.
        task->logs_advanced_at = std::chrono::steady_clock::now();
        const auto deadline = [&] { return task->logs_advanced_at + kEngineDrainTimeout; };
        while (!task->logs_done && !task->cancel.cancelled() &&
               std::chrono::steady_clock::now() < deadline()) {
            task->changed.wait_until(lock, deadline());
        }
    }
    if (kill_timer != 0) {
        loop_.cancel(kill_timer);
    }
    if (!stop_.cancelled()) {
        tell({{}, task->kept.id, client::Exited{std::move(result)}});
    }
}

/// Stops the tasks that shared a namespace with an exited container, so that they restart and join
/// its replacement.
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
        if (kill_after(*task, kPartnerKillTimeout)) {
            task->lost_partner = over.task;
            workers_.post([this, container = task->kept.container] {
                kill(container, client::kSignalOfImage);
            });
        }
    }
}

/// Requires the task's mutex. Returns false if the task has exited or its kill timer is already
/// set.
bool EngineDriver::kill_after(Task& task, Duration timeout) {
    if (task.ended || task.kill_timer != 0) {
        return false;
    }
    task.kill_timer = loop_.run_at(io::now() + timeout, [this, container = task.kept.container] {
        workers_.post([this, container] { kill(container, SIGKILL); });
    });
    return true;
}

}  // namespace nl::drivers
