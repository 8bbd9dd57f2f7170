#pragma once
// Executes the steps that operations request, on the leader and without a caller.

#include "api/context.h"
#include "api/outcome.h"
#include "server/operations/operation_step.h"

namespace nl::api {

/// The outcome ends in a response, which result_of_operation_step() interprets.
Outcome perform_operation_step(const server::OperationStep& step, const Context& context);
Result<Bytes> result_of_operation_step(Response response);

}  // namespace nl::api
