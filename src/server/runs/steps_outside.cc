// Dependencies of runs on other jobs and services.
#include "model/runs/external_dependency.h"
#include "server/runs/predecessors.h"
#include "server/runs/steps.h"
#include "state/queries/external_dependencies.h"

#include <algorithm>
#include <iterator>

namespace nl::server {

using model::StepState;

void Steps::forget_outside(const Uuid& run) {
    for (auto at = outside_.begin(); at != outside_.end();) {
        at->second.erase(run);
        at = at->second.empty() ? outside_.erase(at) : std::next(at);
    }
}

void Steps::check_external_dependencies(Run& run, const state::Snapshot& snapshot) {
    run.needs_external_check = false;
    forget_outside(run.id);
    const std::string& ns = run.job->namespace_;
    const auto is_open = [&](const model::Dependency& dependency) {
        const auto work = model::parse_external_dependency(dependency.name);
        if (!work || state::unmet_dependency_reason(snapshot, ns, dependency).empty()) {
            return false;
        }
        const std::string_view where = work->namespace_.empty() ? ns : work->namespace_;
        outside_[{std::string(where), std::string(work->is_service ? "" : work->name)}].insert(
            run.id
        );
        return true;
    };
    // Job-level dependencies apply only until the first step starts.
    const model::Run* row = run.is_before_start ? snapshot.run(run.id) : nullptr;
    run.waits_outside = row != nullptr && !has_ever_begun(snapshot, *row) &&
                        std::ranges::count_if(run.job->after, is_open) > 0;
    if (const PredecessorWait wait =
            row != nullptr ? check_predecessors(snapshot, *run.job, *row) : PredecessorWait{};
        wait.is_hopeless) {
        run.waits_outside = true;
        run.why_hopeless = wait.reason;
        run.walk.cancel(2, wait.reason);
    } else if (!wait.reason.empty()) {
        run.waits_outside = true;
        for (const model::Dependency& dependency : run.job->after) {
            if (const std::string_view id = predecessor_id(dependency); !id.empty()) {
                outside_[{ns, std::string(id)}].insert(run.id);
            }
        }
    }
    run.walk.hold(run.held || run.waits_outside);
    for (std::uint32_t i = 0; run.has_external_steps && i < run.steps.size(); ++i) {
        const auto& outside = (*run.graph)[i].outside;
        if (!outside.empty() && run.walk.state(i) == StepState::Waiting) {
            run.walk.set_outside_open(i, std::ranges::count_if(outside, is_open) > 0);
        }
    }
}

void Steps::outside_changed(const std::string& ns, std::string_view job) {
    if (outside_.empty()) {
        return;
    }
    const auto tell = [&](std::string_view name) {
        const auto waiting = outside_.find({ns, std::string(name)});
        if (waiting == outside_.end()) {
            return;
        }
        for (const Uuid& id : waiting->second) {
            runs_.at(id).needs_external_check = true;
            due_.insert(id);
        }
    };
    tell(job);
    // A change to a child job also affects dependencies on its parent.
    for (const std::string_view mark : {"/periodic-", "/dispatch-"}) {
        if (const std::size_t at = job.rfind(mark); at != std::string_view::npos) {
            tell(job.substr(0, at));
        }
    }
}

}  // namespace nl::server
