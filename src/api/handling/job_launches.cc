#include "api/handling/job_launches.h"

#include "server/runs/periodic.h"
#include "state/queries/job_switches.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace nl::api {

WallTime next_launch(const model::Job& job, const Context& context) {
    const WallTime resumes =
        context.state ? state::suspended_until(context.state, job) : WallTime{};
    if (!job.periodic || !job.periodic->enabled || job.stop ||
        resumes == state::kSuspendedIndefinitely) {
        return {};
    }
    const auto launches = server::Launches::of(*job.periodic, context.agent->zones.get());
    const WallTime after = std::max(context.wall, resumes - nanoseconds(1));
    return launches ? launches->next(after).value_or(WallTime{}) : WallTime{};
}

std::vector<std::shared_ptr<const model::Job>> launches_of(
    const state::Snapshot& state, const std::string& ns, const std::string& id
) {
    std::vector<std::shared_ptr<const model::Job>> out;
    const auto job = state.job(ns, id);
    if (job == nullptr || !(job->periodic || (job->parameterized_job && !job->dispatched))) {
        return out;
    }
    for (const state::JobRow& launch : state.jobs_of_parent(ns, id)) {
        out.push_back(launch.job);
    }
    std::ranges::sort(out, std::greater(), [](const auto& launch) {
        return std::pair(launch->create_index, std::string_view(launch->id));
    });
    return out;
}

std::string latest_launch_id(
    const state::Snapshot& state, const std::string& ns, const std::string& id
) {
    const auto launches = launches_of(state, ns, id);
    return launches.empty() ? id : launches.front()->id;
}

bool is_scheduled_launch(const model::Job& job, std::int64_t unix_seconds, const Context& context) {
    if (!job.periodic) {
        return false;
    }
    const auto launches = server::Launches::of(*job.periodic, context.agent->zones.get());
    const WallTime at{unix_seconds * 1'000'000'000};
    return launches && launches->next(WallTime{at.unix_ns - 1}) == at;
}

}  // namespace nl::api
