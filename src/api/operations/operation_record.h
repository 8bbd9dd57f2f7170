#pragma once
// Reads and changes the stored operations (server/operations/operation_list.h).

#include "api/context.h"
#include "api/outcome.h"
#include "server/operations/operation_list.h"

#include <functional>
#include <string>

namespace nl::api {

/// Errors: Unavailable if this server cannot decrypt the record.
Result<server::OperationList> stored_operations(const Context& context);
state::WatchKey watch_operations();
/// Returns the index of the record's last change, which is at least 1.
Index operations_index(const Context& context);

/// Removals are visible only to management tokens.
bool may_see_operation(const Context& context, const model::Operation& operation);

using AfterOperationWrite = std::function<Outcome(const Context&)>;
/// Applies `change` to the latest list, stores the result, and calls `then`.
Outcome change_operations(
    const Context& context,
    std::function<Result<void>(server::OperationList&, const Context&)> change,
    AfterOperationWrite then
);
/// Applies `change` to an operation. Errors: NotFound.
Outcome change_operation(
    const std::string& id,
    const Context& context,
    std::function<void(model::Operation&)> change,
    AfterOperationWrite then
);

/// Returns an operation with a new ID.
Result<model::Operation> new_operation(
    std::string_view type, std::string_view phase, const model::Node* target, const Context& context
);
/// Stores a new operation, which the leader then executes. Errors: those of OperationList::add.
Outcome add_operation(
    const model::Operation& operation, const Context& context, AfterOperationWrite then
);
/// Returns a continuation that responds with the operation as it is stored.
AfterOperationWrite respond_with_operation(std::string id);

}  // namespace nl::api
