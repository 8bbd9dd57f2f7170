#pragma once
// When tasks of a trace write their first line: a step of its own from the task's start to that
// moment. The kernel tells of writes to the log files; nothing is read. There is a thread once the
// first task is expected, which is never without traces.

#include "base/time.h"
#include "telemetry/traces/tracer.h"

#include <cstddef>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

namespace nl::telemetry {

class FirstOutputs {
public:
    /// Tasks that are waited for at once, and for how long.
    static constexpr std::size_t kExpectedMax = 4096;
    static constexpr Duration kPatience = minutes(10);

    FirstOutputs() = default;
    FirstOutputs(const FirstOutputs&) = delete;
    FirstOutputs& operator=(const FirstOutputs&) = delete;
    ~FirstOutputs();

    /// Before the task starts. Its logs are `<directory>/<task>.stdout.0` and so on.
    void expect(const std::string& directory, const std::string& task, Step step);

private:
    struct Expected {
        std::string task;
        Step step;
        Instant since;
    };
    void run();
    void take_events();
    void wrote(int watch, std::string_view file);
    void forget_old();

    std::mutex mutex_;
    int notify_{-1};
    int wake_{-1};
    /// By the kernel's number of the directory.
    std::unordered_map<int, std::vector<Expected>> expected_;
    std::size_t count_{0};
    std::thread thread_;
};

}  // namespace nl::telemetry
