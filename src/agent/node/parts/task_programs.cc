#include "agent/node/parts/task_programs.h"

#include "base/strings.h"
#include "drivers/files/copy_program.h"
#include "drivers/network/task_ports.h"
#include "drivers/processes/socket_relay.h"
#include "io/clock.h"
#include "protocol/port_calls.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <utility>

namespace nl::agent {
namespace {

/// Of what a script check says, as much is kept and shown.
constexpr std::size_t kMaxSaidBytes = 4096;

}  // namespace

void TaskPrograms::stop() {
    programs_.reset();
    scripts_.clear();
}

void TaskPrograms::run_program(
    const StartProgram& start, Duration timeout, const ProgramDone& done
) {
    struct Course {
        std::string said;
        std::atomic<bool> late{false};
        /// The loop's.
        bool over{false};
    };
    const std::uint64_t number = ++next_script_;
    const auto course = std::make_shared<Course>();
    const auto end = [this, number, course, timeout, done](Result<std::int64_t> code) {
        if (course->late) {
            code = fail(ErrorCode::Timeout, "the command timed out after {}", to_string(timeout));
        }
        loop_->post([this, number, course, done, c = std::move(code)]() mutable {
            course->over = true;
            scripts_.erase(number);
            done(std::move(c), std::move(course->said));
        });
    };
    client::ExecHandlers handlers;
    // Called one after another, and not after the end.
    handlers.on_output = [course](client::ExecOutput, const Bytes& data) {
        std::string& said = course->said;
        said.append(data, 0, kMaxSaidBytes - std::min(kMaxSaidBytes, said.size()));
    };
    handlers.on_end = end;
    if (!programs_) {
        programs_ = std::make_unique<io::EventLoop>(io::EventLoop::Options{.name = "programs"});
        programs_->start();
    }
    // A driver answers when the program runs: that is not for the node's loop to wait for.
    programs_->must_post([this, number, course, timeout, end, start, handlers] {
        auto process = start(handlers);
        if (!process) {
            end(std::unexpected(process.error()));
            return;
        }
        (*process)->close_stdin();
        const std::shared_ptr<client::ExecProcess> kept = std::move(*process);
        loop_->post([this, number, course, timeout, kept] {
            if (course->over) {
                return;
            }
            scripts_.emplace(number, kept);
            loop_->event_loop().run_at(io::now() + timeout, [this, number, course] {
                if (const auto found = scripts_.find(number); found != scripts_.end()) {
                    course->late = true;
                    found->second->kill();
                }
            });
        });
    });
}

void TaskPrograms::run_script(const client::ScriptCall& script) {
    client::ExecSpec spec;
    spec.command.push_back(script.command);
    spec.command.insert(spec.command.end(), script.args.begin(), script.args.end());
    const auto start = [this, id = script.id, name = script.driver, spec](
                           client::ExecHandlers handlers
                       ) -> Result<std::unique_ptr<client::ExecProcess>> {
        client::Driver* const driver = drivers_->registry().find(name);
        if (driver == nullptr) {
            return fail(ErrorCode::NotFound, "driver \"{}\" is not available on this node", name);
        }
        return driver->exec(id, spec, std::move(handlers));
    };
    run_program(
        start,
        script.timeout,
        [this,
         id = script.id,
         command = script.command,
         hard = script.fail_on_error](Result<std::int64_t> code, const std::string&) {
            Result<void> result;
            if (!code) {
                result = std::unexpected(std::move(code.error()));
            } else if (*code != 0) {
                result = fail(ErrorCode::Aborted, "exit code {}", *code);
            }
            loop_->handle(client::ScriptDone{
                .id = id, .command = command, .fail_on_error = hard, .result = std::move(result)
            });
        }
    );
}

void TaskPrograms::run_check(const client::CheckWork& check) {
    client::ExecSpec spec;
    spec.command.push_back(check.spec.command);
    spec.command.insert(spec.command.end(), check.spec.args.begin(), check.spec.args.end());
    const auto start = [this, alloc = check.alloc, task = check.spec.restart_task, spec](
                           client::ExecHandlers handlers
                       ) { return exec(alloc, task, spec, std::move(handlers)); };
    client::CheckDone answer;
    answer.alloc = check.alloc;
    answer.check_id = check.spec.id;
    answer.probe = check.probe;
    run_program(
        start,
        check.spec.timeout,
        [this, answer](Result<std::int64_t> code, std::string said) {
            client::CheckDone done = answer;
            done.success = code && *code == 0;
            done.status_code = code ? *code : 0;
            done.output = code ? std::move(said) : "nomad: " + code.error().message;
            loop_->handle(std::move(done));
        }
    );
}

Result<std::unique_ptr<client::ExecProcess>> TaskPrograms::exec(
    const Uuid& alloc,
    const std::string& task,
    const client::ExecSpec& spec,
    client::ExecHandlers handlers
) const {
    NL_TRY(const RunningTask running, find_running(alloc, task));
    return running.driver->exec(running.id, spec, std::move(handlers));
}

Result<TaskPrograms::RunningTask> TaskPrograms::find_running(
    const Uuid& alloc, const std::string& task
) const {
    // After an agent restart, a running task is unknown until its driver has reattached to it.
    constexpr Duration kRecoveryTimeout = seconds(10);
    tasks_->await_recovery(alloc, kRecoveryTimeout);
    std::optional<client::TaskId> id;
    std::string driver;
    // The newest instance, should an old one's end not have been told yet.
    for (const auto& [instance, name] : tasks_->of(alloc).running) {
        if (instance.task == task || task.empty()) {
            id = instance;
            driver = name;
        }
    }
    if (!id) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running.", task);
    }
    client::Driver* found = drivers_->registry().find(driver);
    if (found == nullptr) {
        return fail(ErrorCode::NotFound, "driver \"{}\" is not available on this node", driver);
    }
    return RunningTask{*id, found};
}

std::vector<client::TaskProcess> TaskPrograms::processes_of(const Uuid& alloc) const {
    std::vector<client::TaskProcess> out;
    for (const auto& [id, name] : tasks_->of(alloc).running) {
        client::Driver* driver = drivers_->registry().find(name);
        const auto process = driver == nullptr ? client::TaskProcess{} : driver->task_process(id);
        if (process && process->pid > 0) {
            out.push_back(*process);
        }
    }
    return out;
}

Result<std::unique_ptr<client::ExecProcess>> TaskPrograms::open_stream(
    const protocol::CallRequest& request, client::ExecHandlers handlers
) const {
    const auto running = find_running(request.alloc_id, request.task);
    const auto process =
        running ? running->driver->task_process(running->id) : std::unexpected(running.error());
    if (!process && process.error().code != ErrorCode::NotFound) {
        return std::unexpected(process.error());
    }
    if (!process || process->pid <= 0) {
        return fail(ErrorCode::Unavailable, "task \"{}\" has no running process", request.task);
    }
    if (request.method == protocol::kPortForward) {
        const drivers::ForwardTarget port{
            .alloc = request.alloc_id,
            .pid = process->pid,
            .tasks = [&] { return processes_of(request.alloc_id); },
            .port = static_cast<std::uint16_t>(request.offset)
        };
        if (!request.follow) {
            NL_TRY_VOID(drivers::check_task_port(port));
            return nullptr;
        }
        NL_TRY(io::UniqueFd socket, drivers::connect_to_task_port(port));
        return drivers::relay_connection(std::move(socket), std::move(handlers));
    }
    std::vector<std::string> command{"nomad-lite", drivers::kCopyProcess, "0"};
    command.insert(command.end(), request.command.begin(), request.command.end());
    if (process->is_container) {
        // The image lacks this program, so it starts outside, and enters the container itself.
        command[2] = std::to_string(process->pid);
        return drivers::relay_own_program(command, std::move(handlers));
    }
    // Only the driver knows the rights of such a task, whose process may be a setuid program.
    std::error_code ignored;
    command[0] = strings::replace_all(
        std::filesystem::read_symlink("/proc/self/exe", ignored).string(), " (deleted)", ""
    );
    auto program = running->driver->exec(running->id, {.command = command}, std::move(handlers));
    if (!program && program.error().code == ErrorCode::Unimplemented) {
        return fail(ErrorCode::InvalidArgument, "the task's driver cannot copy files");
    }
    return program;
}

}  // namespace nl::agent
