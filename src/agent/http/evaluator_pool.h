#pragma once
// Threads for requests that evaluate what a user wrote: HCL, filter expressions and admission
// policies. Such a request can compute for seconds within its budget, and the HTTP threads have to
// stay free for everything else, such as health checks.

#include "api/request.h"
#include "io/loop.h"

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>

namespace nl::agent {

/// Returns true if handling `request` runs an evaluator, or processes a job that may be as slow.
/// `has_admission_policies` is called only for requests that such policies check.
bool runs_evaluator(
    const api::Request& request, const std::function<bool()>& has_admission_policies
);

/// A thread pool for requests that evaluate HCL, filter expressions or admission policies. All
/// functions except start() and stop() may be called on any thread.
class EvaluatorPool {
public:
    /// The most requests that may wait for one thread.
    static constexpr std::size_t kQueueMax = 4096;

    void start();
    /// Runs the tasks that are queued, and waits for them.
    void stop();

    bool is_pool_thread() const;
    /// Queues `task` on the least busy thread. Returns false if the queue is full or has stopped.
    [[nodiscard]] bool post(io::EventLoop::Task task);

private:
    struct Thread {
        /// Tasks that are queued or running.
        std::atomic<std::size_t> load{0};
        io::EventLoop loop{{.name = "api-evaluator", .queue_max = kQueueMax}};
    };

    std::array<Thread, 2> threads_;
};

}  // namespace nl::agent
