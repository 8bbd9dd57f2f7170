#include "server/runs/step_plans.h"

#include "server/evals/queue_shape.h"

#include <utility>

namespace nl::server {

bool StepPlans::take(
    Changes& changes, const state::Snapshot& snapshot, Broker& broker, Instant now, WallTime wall
) {
    if (changes.evals.size() != 1 || changes.steps.size() > kStepsMax ||
        changes.state != model::RunState::Running) {
        return false;
    }
    const model::Evaluation& eval = changes.evals.front();
    if (!broker.is_idle({eval.namespace_, eval.job_id})) {
        return false;
    }
    auto rows = std::make_shared<std::vector<model::RunStep>>();
    for (const state::commands::StepChange& change : changes.steps) {
        const model::RunStep* known = snapshot.run_step(changes.run, change.step);
        if (known == nullptr || known->modify_index != change.seen) {
            return false;
        }
        rows->push_back(state::commands::changed_step(*known, change, wall));
    }
    auto ranked = std::make_shared<model::Evaluation>(eval);
    // A service's step goes behind existing evaluations of the same priority.
    ranked->create_index = snapshot.index().next();
    const Uuid id = eval.id;
    kept_.insert_or_assign(id, Kept{std::move(changes), std::move(rows)});
    broker.enqueue(ranked, now, wall, broker_rank(snapshot, *ranked));
    return true;
}

StepPlans::StepRows StepPlans::steps_of(const Uuid& eval) const {
    const auto kept = kept_.find(eval);
    return kept == kept_.end() ? nullptr : kept->second.steps;
}

const StepPlans::Changes* StepPlans::changes_of(const Uuid& eval) const {
    const auto kept = kept_.find(eval);
    return kept == kept_.end() ? nullptr : &kept->second.changes;
}

std::vector<StepPlans::Changes> StepPlans::take_left(Broker& broker) {
    std::vector<Changes> left;
    for (auto at = kept_.begin(); at != kept_.end();) {
        if (broker.is_out(at->first)) {
            ++at;
            continue;
        }
        broker.forget(at->first);
        left.push_back(std::move(at->second.changes));
        at = kept_.erase(at);
    }
    return left;
}

}  // namespace nl::server
