// The mock_driver: runs nothing and behaves as its configuration says, for tests of job files,
// schedules and restart policies. Found again after a restart of the agent: it runs for what is
// left of run_for.

#include "drivers/config.h"
#include "drivers/driver_setup.h"
#include "io/clock.h"
#include "io/loop.h"

#include <fcntl.h>
#include <unistd.h>

#include <map>
#include <mutex>
#include <utility>

namespace nl::drivers {
namespace {

using jobspec::MockConfig;
using jobspec::MockExec;

/// What finds the task again: how it was started, and when.
struct MockHandle {
    client::TaskSpec spec;
    WallTime started;
    NL_FIELDS(MockHandle, (1, spec), (2, started))
};

struct MockPlugin {
    bool enabled{true};
    bool shutdown_periodic_after{};
    Duration shutdown_periodic_duration{};
    NL_FIELDS(
        MockPlugin, (1, enabled), (2, shutdown_periodic_after), (3, shutdown_periodic_duration)
    )
};

class MockDriver final : public DriverBase {
public:
    explicit MockDriver(EventSink sink);
    ~MockDriver() override;

    void start(const client::TaskSpec& spec, Ticket ticket) override;
    void recover(const client::TaskHandle& handle, Ticket ticket) override;
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override;
    void signal(const client::TaskId& id, int signal, Ticket ticket) override;
    void destroy(const client::TaskId& id, Ticket ticket) override;
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;

private:
    struct Task;
    void begin(std::shared_ptr<Task> task, Ticket ticket, bool again);
    void write_output(const std::shared_ptr<Task>& task, bool standard_error, std::int64_t left);
    void finish(const std::shared_ptr<Task>& task, const client::ExitResult& result);
    std::shared_ptr<Task> find(const client::TaskId& id);

    std::mutex mutex_;
    std::map<client::TaskId, std::shared_ptr<Task>> tasks_;
    io::EventLoop loop_;
};

/// `driver_port_map` has the form "http:8080".
client::DriverNetwork mock_network(const MockConfig& config) {
    client::DriverNetwork out{config.driver_ip, config.driver_advertise, {}};
    const std::string& map = config.driver_port_map;
    if (const std::size_t colon = map.find(':'); colon != std::string::npos) {
        out.port_map[map.substr(0, colon)] = std::strtoll(map.c_str() + colon + 1, nullptr, 10);
    }
    return out;
}

struct MockDriver::Task {
    client::TaskSpec spec;
    MockConfig config;
    WallTime started;
    bool ended{};
    client::ExitResult result;
    std::vector<io::EventLoop::TimerId> timers;
};

MockDriver::MockDriver(EventSink sink)
    : DriverBase("mock_driver", std::move(sink)), loop_({.name = "mock-driver"}) {
    loop_.start();
}

MockDriver::~MockDriver() {
    loop_.stop();
}

std::shared_ptr<MockDriver::Task> MockDriver::find(const client::TaskId& id) {
    const std::scoped_lock lock(mutex_);
    const auto at = tasks_.find(id);
    return at == tasks_.end() ? nullptr : at->second;
}

void MockDriver::start(const client::TaskSpec& spec, Ticket ticket) {
    if (const auto known = find(spec.id)) {
        begin(known, ticket, true);
        return;
    }
    auto config = read_config<MockConfig>("driver mock_driver", spec.config);
    if (!config) {
        reject_start(spec.id, ticket, std::move(config.error()));
        return;
    }
    auto task = std::make_shared<Task>();
    task->spec = spec;
    task->config = std::move(*config);
    loop_.run_at(io::now() + task->config.start_block_for, [this, task, ticket] {
        if (!task->config.start_error.empty()) {
            tell(
                {ticket,
                 task->spec.id,
                 client::StartFailed{
                     Error{ErrorCode::Unavailable, task->config.start_error},
                     task->config.start_error_recoverable
                 }}
            );
            return;
        }
        task->started = io::wall_now();
        {
            const std::scoped_lock lock(mutex_);
            tasks_.emplace(task->spec.id, task);
        }
        begin(task, ticket, false);
    });
}

void MockDriver::begin(std::shared_ptr<Task> task, Ticket ticket, bool again) {
    client::TaskHandle handle{
        task->spec.id, "mock_driver", 1, encode(MockHandle{task->spec, task->started})
    };
    if (!task->config.driver_ip.empty()) {
        handle.network = mock_network(task->config);
    }
    tell({ticket, task->spec.id, client::Started{std::move(handle), task->started}});
    if (again) {
        if (task->ended) {
            tell({{}, task->spec.id, client::Exited{task->result}});
        }
        return;
    }
    loop_.must_post([this, task] {
        write_output(task, false, task->config.stdout_repeat);
        write_output(task, true, task->config.stderr_repeat);
    });
    const Duration passed = io::wall_now() - task->started;
    const MockConfig& c = task->config;
    // The first of the two ends it: its time is over, or the (imagined) plugin dies with it.
    const bool dies = c.plugin_exit_after.ns > 0 && c.plugin_exit_after < c.run_for;
    const Duration span = dies ? c.plugin_exit_after : c.run_for;
    const auto timer =
        loop_.run_at(io::now() + (span > passed ? span - passed : Duration{}), [this, task, dies] {
            client::ExitResult result;
            result.exit_code = task->config.exit_code;
            result.signal = task->config.exit_signal;
            result.error = dies ? "the plugin exited" : task->config.exit_err_msg;
            finish(task, result);
        });
    const std::scoped_lock lock(mutex_);
    task->timers.push_back(timer);
}

void MockDriver::write_output(
    const std::shared_ptr<Task>& task, bool standard_error, std::int64_t left
) {
    const MockConfig& c = task->config;
    const std::string& text = standard_error ? c.stderr_string : c.stdout_string;
    if (text.empty() || task->ended || task->spec.logs_disabled) {
        return;
    }
    const std::string path = fmt::format(
        "{}/{}.{}.0", task->spec.logs_dir, task->spec.id.task, standard_error ? "stderr" : "stdout"
    );
    const int fd =
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0644);
    if (fd >= 0) {
        const ssize_t ignored = ::write(fd, text.data(), text.size());
        static_cast<void>(ignored);
        ::close(fd);
    }
    if (left <= 0) {
        return;
    }
    const Duration pause = standard_error ? c.stderr_repeat_duration : c.stdout_repeat_duration;
    const auto timer = loop_.run_at(io::now() + pause, [this, task, standard_error, left] {
        write_output(task, standard_error, left - 1);
    });
    const std::scoped_lock lock(mutex_);
    task->timers.push_back(timer);
}

void MockDriver::finish(const std::shared_ptr<Task>& task, const client::ExitResult& result) {
    std::vector<io::EventLoop::TimerId> timers;
    {
        const std::scoped_lock lock(mutex_);
        if (std::exchange(task->ended, true)) {
            return;
        }
        task->result = result;
        task->result.finished_at = io::wall_now();
        timers.swap(task->timers);
    }
    for (const auto timer : timers) {
        loop_.cancel(timer);
    }
    tell({{}, task->spec.id, client::Exited{task->result}});
}

void MockDriver::recover(const client::TaskHandle& handle, Ticket ticket) {
    if (const auto known = find(handle.id)) {
        tell({ticket, handle.id, client::Recovered{handle}});
        if (known->ended) {
            tell({{}, handle.id, client::Exited{known->result}});
        }
        return;
    }
    auto state = handle.state.empty() ? fail(ErrorCode::NotFound, "the task was never started")
                                      : decode<MockHandle>(handle.state);
    auto config = state ? read_config<MockConfig>("driver mock_driver", state->spec.config)
                        : std::unexpected(state.error());
    if (!config) {
        tell({ticket, handle.id, client::RecoverFailed{config.error()}});
        return;
    }
    auto task = std::make_shared<Task>();
    task->spec = std::move(state->spec);
    task->config = std::move(*config);
    task->started = state->started;
    // What it had to say it said before.
    task->config.stdout_string.clear();
    task->config.stderr_string.clear();
    {
        const std::scoped_lock lock(mutex_);
        tasks_.emplace(task->spec.id, task);
    }
    tell({ticket, handle.id, client::Recovered{handle}});
    const Duration passed = io::wall_now() - task->started;
    const Duration span = task->config.run_for;
    const auto timer =
        loop_.run_at(io::now() + (span > passed ? span - passed : Duration{}), [this, task] {
            client::ExitResult result;
            result.exit_code = task->config.exit_code;
            result.signal = task->config.exit_signal;
            result.error = task->config.exit_err_msg;
            finish(task, result);
        });
    const std::scoped_lock lock(mutex_);
    task->timers.push_back(timer);
}

void MockDriver::stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) {
    if (const auto task = find(id)) {
        // kill_after is how long it takes to obey; whoever waits less kills it.
        const bool killed = task->config.kill_after > timeout;
        const Duration span = killed ? timeout : task->config.kill_after;
        loop_.run_at(io::now() + span, [this, task, signal, killed] {
            client::ExitResult result;
            result.signal = killed ? 9 : signal;
            result.exit_code = 128 + result.signal;
            finish(task, result);
        });
    }
    report_done(id, ticket);
}

void MockDriver::signal(const client::TaskId& id, int signal, Ticket ticket) {
    static_cast<void>(signal);
    const auto task = find(id);
    Result<void> result;
    if (!task || task->ended) {
        result = fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    } else if (!task->config.signal_error.empty()) {
        result = fail(ErrorCode::FailedPrecondition, "{}", task->config.signal_error);
    }
    report_done(id, ticket, std::move(result));
}

Result<model::TaskResourceUsage> MockDriver::usage(const client::TaskId& id) {
    const auto task = find(id);
    if (!task || task->ended) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    model::TaskResourceUsage usage;
    usage.timestamp = io::wall_now().unix_ns;
    usage.resource_usage.ensure().memory_stats.ensure().measured = {"RSS"};
    usage.resource_usage->cpu_stats.ensure().measured = {"Percent"};
    return usage;
}

/// Says what exec_command says and ends as it ends; takes input and drops it.
class MockExecProcess final : public client::ExecProcess {
public:
    struct State {
        std::mutex mutex;
        bool over{};
        client::ExecHandlers handlers;
        void end(Result<std::int64_t> code) {
            const std::scoped_lock lock(mutex);
            if (!std::exchange(over, true)) {
                handlers.on_end(std::move(code));
            }
        }
    };
    explicit MockExecProcess(std::shared_ptr<State> state) : state_(std::move(state)) {}
    ~MockExecProcess() override {
        const std::scoped_lock lock(state_->mutex);
        state_->over = true;
    }
    bool write(Bytes) override { return true; }
    void close_stdin() override {}
    void resize(std::int64_t, std::int64_t) override {}
    void kill() override { state_->end(std::int64_t{128 + 9}); }

private:
    std::shared_ptr<State> state_;
};

Result<std::unique_ptr<client::ExecProcess>> MockDriver::exec(
    const client::TaskId& id, const client::ExecSpec&, client::ExecHandlers handlers
) {
    const auto task = find(id);
    if (!task || task->ended) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    if (!task->config.exec_command) {
        return fail(ErrorCode::FailedPrecondition, "the task's configuration has no exec_command");
    }
    const MockExec& mock = *task->config.exec_command;
    auto state = std::make_shared<MockExecProcess::State>();
    state->handlers = std::move(handlers);
    for (std::int64_t i = 0; i <= mock.stdout_repeat && !mock.stdout_string.empty(); ++i) {
        state->handlers.on_output(client::ExecOutput::Stdout, mock.stdout_string);
    }
    for (std::int64_t i = 0; i <= mock.stderr_repeat && !mock.stderr_string.empty(); ++i) {
        state->handlers.on_output(client::ExecOutput::Stderr, mock.stderr_string);
    }
    loop_.run_at(io::now() + mock.run_for, [state, mock] {
        if (!mock.exit_err_msg.empty()) {
            state->end(fail(ErrorCode::Unavailable, "{}", mock.exit_err_msg));
        } else {
            state->end(mock.exit_signal > 0 ? 128 + mock.exit_signal : mock.exit_code);
        }
    });
    return std::make_unique<MockExecProcess>(std::move(state));
}

void MockDriver::destroy(const client::TaskId& id, Ticket ticket) {
    std::shared_ptr<Task> task;
    {
        const std::scoped_lock lock(mutex_);
        if (auto node = tasks_.extract(id); !node.empty()) {
            task = std::move(node.mapped());
            task->ended = true;
            for (const auto timer : task->timers) {
                loop_.cancel(timer);
            }
        }
    }
    report_done(id, ticket);
}

}  // namespace

Result<void> add_mock(DriverSetup& setup) {
    NL_TRY(
        const MockPlugin plugin,
        read_config<MockPlugin>("plugin \"mock_driver\"", setup.plugin("mock_driver"))
    );
    if (plugin.enabled && setup.allows("mock_driver")) {
        setup.add(std::make_unique<MockDriver>(setup.supervised().sink()));
    }
    return {};
}

}  // namespace nl::drivers
