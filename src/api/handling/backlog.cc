#include "api/handling/backlog.h"

#include "api/handling/writing.h"
#include "state/queries/quotas.h"

namespace nl::api {

Result<void> check_backlog(const model::Job& job, const Context& context, std::size_t earlier) {
    const std::int64_t most = context.agent->limits.job_queued_max;
    if (most <= 0 || job.type != "batch" || job.stop || !is_scheduled(job) || !context.state) {
        return {};
    }
    const std::int64_t waiting = state::pending_batch_jobs(context.state, job.namespace_);
    if (waiting + static_cast<std::int64_t>(earlier) < most) {
        return {};
    }
    if (const auto old = context.state.job(job.namespace_, job.id); old && old->status != "dead") {
        return {};
    }
    return fail(
        ErrorCode::ResourceExhausted,
        "the job was not submitted, because namespace \"{}\" has reached the limit of {} waiting "
        "batch jobs; submit it again later, or raise job_max_queued on the servers",
        job.namespace_,
        most
    );
}

}  // namespace nl::api
