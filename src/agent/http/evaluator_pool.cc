#include "agent/http/evaluator_pool.h"

#include <algorithm>
#include <utility>

namespace nl::agent {

bool runs_evaluator(
    const api::Request& request, const std::function<bool()>& has_admission_policies
) {
    if (request.param("filter")) {
        return true;
    }
    if (request.method != "PUT" && request.method != "POST") {
        return false;
    }
    const std::string_view path = request.path;
    if (path == "/v1/jobs/parse" || path.starts_with("/v1/acl/policy/") ||
        path.starts_with("/v1/sentinel/")) {
        return true;
    }
    return (path.starts_with("/v1/job") || path.starts_with("/v1/volume") ||
            path.starts_with("/v1/validate/")) &&
           has_admission_policies();
}

void EvaluatorPool::start() {
    for (Thread& thread : threads_) {
        thread.loop.start();
    }
}

void EvaluatorPool::stop() {
    for (Thread& thread : threads_) {
        thread.loop.stop();
    }
}

bool EvaluatorPool::is_pool_thread() const {
    return std::ranges::any_of(threads_, [](const Thread& one) {
        return one.loop.is_loop_thread();
    });
}

bool EvaluatorPool::post(io::EventLoop::Task task) {
    Thread& thread =
        *std::ranges::min_element(threads_, {}, [](const Thread& one) { return one.load.load(); });
    ++thread.load;
    const bool is_queued = thread.loop.post([&thread, task = std::move(task)]() mutable {
        task();
        --thread.load;
    });
    if (!is_queued) {
        --thread.load;
    }
    return is_queued;
}

}  // namespace nl::agent
