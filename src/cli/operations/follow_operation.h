#pragma once
// Starts and follows the moves, restores and removals that the leader executes.

#include "cli/context.h"

#include <functional>
#include <string>

namespace nl::cli {

/// Sends the request that starts an operation of this type, and returns the operation. Errors: the
/// server's reason as it is.
Result<Value> request_operation(Api& api, const char* type, const Value& body);

/// Returns the newest operation that `matches` accepts, or null.
Result<Value> find_operation(Api& api, const std::function<bool(Doc)>& matches);
bool is_running_operation(Doc operation);

/// Prints the operation's messages until it has ended, and returns it. This outlasts a change of
/// leader and a restart of the agent. Errors: the servers cannot be reached.
Result<Value> follow_operation(Context& context, Api& api, Value operation);

/// Returns an error with the reason unless the operation is complete.
Result<void> operation_result(Doc operation);

/// Asks the leader to cancel a running operation, and follows it. Errors: it could not be
/// cancelled, for example because it had gone too far.
Result<void> cancel_operation(Context& context, Api& api, Doc operation);

}  // namespace nl::cli
