#include "telemetry/traces/run_trace.h"

#include "telemetry/traces/tracer.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::telemetry {

void RunTraces::applied(const std::vector<state::Effects>& batch, const state::Snapshot& snapshot) {
    if (Tracer::active() == nullptr) {
        return;
    }
    for (const state::Effects& effects : batch) {
        for (const state::Change& change : effects.changes) {
            if (change.table != state::TableId::Runs) {
                continue;
            }
            if (const model::Run* run = snapshot.run(change.id)) {
                tell(*run, snapshot);
            } else {
                told_.erase(change.id);
            }
        }
    }
}

void RunTraces::tell(const model::Run& run, const state::Snapshot& snapshot) {
    Tracer& tracer = *Tracer::active();
    const TraceTable::Entry known = tracer.evaluations().find(run.id);
    if (!known.context) {
        return;
    }
    std::set<std::string>& told = told_[run.id];
    for (const model::RunStep& step : snapshot.run_steps(run.id)) {
        if (!model::is_over(step.state) || step.began.is_zero() ||
            !told.insert(fmt::format("{} {}", step.name, step.began.unix_ns)).second) {
            continue;
        }
        Span span{
            .context = known.context,
            .parent = known.context.span,
            .name = "step " + step.name,
            .begun = step.began,
            .ended = std::max(step.began, step.ended),
            .attributes =
                {{"nomad.namespace", run.namespace_},
                 {"nomad.job_id", run.job_id},
                 {"nomad.run_id", run.id.str()},
                 {"nomad.step.state", std::string(model::to_string(step.state))}},
            .error = model::is_broken(step.state) ? step.why : ""
        };
        span.context.span = new_span_id();
        tracer.add(std::move(span));
    }
    if (run.state == model::RunState::Running) {
        return;
    }
    told_.erase(run.id);
    tracer.add(
        {.context = known.context,
         .parent = known.parent,
         .name = "workflow run",
         .begun = run.began,
         .ended = std::max(run.began, run.ended),
         .attributes =
             {{"nomad.namespace", run.namespace_},
              {"nomad.job_id", run.job_id},
              {"nomad.run_id", run.id.str()},
              {"nomad.run.state", std::string(model::to_string(run.state))}},
         .error = run.state == model::RunState::Succeeded ? "" : run.why}
    );
}

}  // namespace nl::telemetry
