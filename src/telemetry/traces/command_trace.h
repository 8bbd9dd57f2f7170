#pragma once
// A command of the log carries the trace that caused it, so that every server can go on with it.
// The mark is a field of its own at the end of the encoded command, which who does not know it
// skips (docs/formats/codec.md).

#include "base/bytes.h"
#include "base/error.h"
#include "state/command.h"
#include "state/effects.h"
#include "telemetry/traces/tracer.h"

#include <functional>
#include <memory>
#include <utility>

namespace nl::telemetry {

void mark_command(Bytes& command, const TraceContext& trace);
/// Nothing for a command without a mark.
TraceContext trace_of_command(BytesView command);

/// Records how long the command takes to be committed, if this thread works for a trace.
template <class Answer>
void trace_command(Bytes& command, std::function<void(Result<Answer>)>& done) {
    if (Tracer::active() == nullptr || !current_trace().sampled) {
        return;
    }
    auto step = std::make_shared<Step>(current_trace(), "raft commit");
    mark_command(command, step->context());
    done = [step, done = std::move(done)](Result<Answer> answer) {
        step->end(answer ? "" : answer.error().message);
        done(std::move(answer));
    };
}

/// Records on each server that the command was applied, and which evaluations belong to its trace.
void trace_applied(BytesView command, const state::Effects& effects, Duration took);
/// The trace of the first evaluation whose plan is in the command, or of the run whose steps it
/// changes.
TraceContext trace_of_cause(const state::Command& command);
/// That of an evaluation; nothing for one that belongs to none.
TraceContext trace_of_evaluation(const Uuid& eval);
/// Records an evaluation that has ended: `since` when it was ready.
void trace_evaluation(const model::Evaluation& eval, Duration since);

}  // namespace nl::telemetry
