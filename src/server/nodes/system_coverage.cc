#include "server/nodes/system_coverage.h"

#include "server/nodes/node_evals.h"
#include "state/commands/eval.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// By then, the change's own evaluations have usually placed what the node lacks.
constexpr Duration kCoverageCheckedAfter = seconds(2);

}  // namespace

void SystemCoverage::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const model::Node& node : snapshot.nodes()) {
        node_changed(node.id, now);
    }
}

void SystemCoverage::node_changed(const Uuid& node, Instant now) {
    changed_.insert(node);
    due_ = std::min(due_, now + kCoverageCheckedAfter);
}

std::optional<state::Command> SystemCoverage::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    if (now < due_) {
        return std::nullopt;
    }
    due_ = Instant::max();
    if (snapshot.eval(proposed_eval_) == nullptr) {
        changed_.merge(proposed_for_);
    }
    proposed_for_ = std::exchange(changed_, {});
    auto evals = missing_system_job_evaluations(snapshot, proposed_for_, wall, rng);
    if (evals.empty()) {
        proposed_for_.clear();
        return std::nullopt;
    }
    proposed_eval_ = evals.front().id;
    due_ = now + kCoverageCheckedAfter;
    return state::make_command(state::commands::EvalUpsert{std::move(evals)}, wall, rng.next());
}

}  // namespace nl::server
