#include "agent/http/evaluator_pool.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// A job of this size is decoded and validated within milliseconds.
constexpr std::size_t kQuickJobBytesMax = std::size_t{256} << 10U;

}  // namespace

bool runs_evaluator(
    const api::Request& request, const std::function<bool()>& has_admission_policies
) {
    const std::string_view path = request.path;
    if (request.param("filter") || (path.starts_with("/v1/job/") && path.ends_with("/explain"))) {
        return true;
    }
    if (request.method != "PUT" && request.method != "POST") {
        return false;
    }
    if (path == "/v1/jobs/parse" || path.starts_with("/v1/acl/policy/") ||
        path.starts_with("/v1/sentinel/")) {
        return true;
    }
    if (!path.starts_with("/v1/job") && !path.starts_with("/v1/volume") &&
        !path.starts_with("/v1/validate/")) {
        return false;
    }
    // Validation compiles regular expressions, and a backfill searches cron expressions.
    return request.body.size() > kQuickJobBytesMax || request.body.contains("regexp") ||
           path.ends_with("/backfill") || has_admission_policies();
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
