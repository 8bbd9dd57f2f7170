#pragma once
// Runs the administrator's health check of the machine, on a thread of its own.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "io/loop.h"
#include "model/node_problems.h"

#include <sys/types.h>

#include <atomic>
#include <functional>
#include <optional>
#include <string>

namespace nl::agent {

class HealthCheck {
public:
    struct Options {
        std::string program{};
        Duration interval{minutes(1)};
        Duration timeout{seconds(30)};
    };
    /// It gets the result of each run on the check's thread, and nothing for a success.
    using Report = std::function<void(std::optional<model::NodeProblem>)>;

    /// Reads the client's options. `program` is "" if there is no check. Errors: InvalidArgument.
    static Result<Options> read_options(const StringMap& client_options);
    /// The node has this warning until the first run has ended.
    static model::NodeProblem pending();

    HealthCheck(Options options, Report report)
        : options_(std::move(options)), report_(std::move(report)) {}

    void start();
    /// Kills a run that is in progress.
    void stop();

private:
    void check();
    /// Returns why the check has failed, or "".
    std::string run_program();

    Options options_;
    Report report_;
    std::atomic<bool> is_stopping_{false};
    /// A killed process that has not exited, as on a dead file server. No other starts meanwhile.
    pid_t unreaped_{};
    io::EventLoop loop_{{.name = "health-check"}};
};

}  // namespace nl::agent
