#pragma once
// Pauses the processes of allocations on this machine. It uses ptrace instead of SIGSTOP or the
// cgroup freezer, because the kernel resumes traced processes when their tracer dies. A backup
// that is killed therefore cannot leave a database frozen.

#include "base/time.h"

#include <future>
#include <string>
#include <thread>
#include <vector>

namespace nl::backup {

class WriterPause {
public:
    /// Returns once the processes have stopped. They resume after `limit`, or when this object is
    /// destroyed.
    WriterPause(const std::vector<std::string>& alloc_ids, Duration limit);
    ~WriterPause();
    WriterPause(const WriterPause&) = delete;
    WriterPause& operator=(const WriterPause&) = delete;

    /// Returns why a process could not be paused, or "" if all were.
    const std::string& problem() const { return problem_; }

private:
    std::string problem_;
    std::promise<void> resume_;
    std::thread tracer_;
};

}  // namespace nl::backup
