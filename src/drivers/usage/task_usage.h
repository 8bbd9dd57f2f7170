#pragma once
// What a task uses, read from /proc for each of its processes (and its control group's list of
// them). Percent is of one core since the sample before, or since the process started. Owned by the
// driver that started the tasks; any thread, under its own lock.

#include "base/error.h"
#include "client/driver.h"
#include "model/answers/client_stats.h"

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace nl::drivers {

class UsageSampler {
public:
    /// `procs` is a cgroup.procs file or ""; `pid` the first process, whose session is taken
    /// without one.
    Result<model::TaskResourceUsage> sample(
        const std::string& id, int pid, const std::string& procs, double core_mhz
    );
    void forget(const std::string& id);
    /// Sums the counters of the same processes, including the CPU time of the children that they
    /// have waited for. Pages that they share count once for each. Errors: NotFound.
    Result<client::TaskCounters> counters(int pid, const std::string& procs);

private:
    struct Before {
        std::int64_t at_ns{};
        std::int64_t user_ticks{};
        std::int64_t system_ticks{};
    };
    std::vector<int> processes(int pid, const std::string& procs);

    std::mutex mutex_;
    std::map<std::string, Before> before_;
    /// The machine's processes by their sessions, for tasks without a control group: one look at
    /// /proc is for all tasks that are sampled together.
    std::map<int, std::vector<int>> sessions_;
    std::int64_t sessions_at_ns_{};
};

}  // namespace nl::drivers
