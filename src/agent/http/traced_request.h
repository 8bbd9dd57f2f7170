#pragma once
// A request as a step of a trace: from when this agent has it until its answer begins.

#include "agent/requests/answer_sink.h"

#include <memory>

namespace nl::agent {

/// Who answers is to use the sink that this returns; the request carries the step on to other
/// agents. `begins`: a request without a trace may begin one. While no traces are wanted nothing
/// changes.
std::shared_ptr<AnswerSink> trace_request(
    api::Request& request, std::shared_ptr<AnswerSink> sink, bool begins
);

}  // namespace nl::agent
