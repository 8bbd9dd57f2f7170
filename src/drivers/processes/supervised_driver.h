#pragma once
// The base class of drivers whose tasks run under the node's supervisor. A subclass builds the
// process specification in `start`, and the supervisor manages the rest of the lifecycle.

#include "drivers/driver_base.h"
#include "drivers/processes/supervised.h"

namespace nl::drivers {

class SupervisedDriver : public DriverBase {
public:
    void recover(const client::TaskHandle& handle, Ticket ticket) override {
        tasks_.recover(handle, ticket);
    }
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override {
        tasks_.stop(id, signal, timeout, ticket);
    }
    void signal(const client::TaskId& id, int signal, Ticket ticket) override {
        tasks_.signal(id, signal, ticket);
    }
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override {
        return tasks_.usage(id);
    }
    Result<client::CounterReader> counter_reader(const client::TaskId& id) override {
        return tasks_.counter_reader(id);
    }
    Result<client::TaskProcess> task_process(const client::TaskId& id) override {
        const int pid = tasks_.pid_of(id);
        if (pid == 0 || !tasks_.is_running(id)) {
            return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
        }
        return client::TaskProcess{pid, false};
    }
    void destroy(const client::TaskId& id, Ticket ticket) override { tasks_.destroy(id, ticket); }

protected:
    SupervisedDriver(std::string name, Supervised& tasks)
        : DriverBase(std::move(name), tasks.sink()), tasks_(tasks) {}

    /// Starts `process` for the task, or reports its error as a start failure.
    void start_process(
        const client::TaskSpec& task, Result<supervisor::SpawnSpec> process, Ticket ticket
    ) {
        if (process) {
            tasks_.start(std::string(name()), task, std::move(*process), ticket);
        } else {
            reject_start(task.id, ticket, std::move(process.error()));
        }
    }

    Supervised& tasks() const { return tasks_; }

private:
    Supervised& tasks_;
};

}  // namespace nl::drivers
