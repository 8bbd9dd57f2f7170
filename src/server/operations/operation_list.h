#pragma once
// The stored operations. They share one record, so that the write which adds an operation also
// checks that no other one uses its volumes or its machine. Pure.

#include "base/error.h"
#include "model/operation.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

/// The internal variable that holds the OperationList as JSON.
inline constexpr const char* kOperationsPath = "nomad/private/operations";
inline constexpr std::size_t kRunningOperationsMax = 32;
/// Finished operations are kept for clients that have yet to read the result.
inline constexpr std::size_t kFinishedOperationsMax = 16;
inline constexpr std::size_t kOperationMessagesMax = 100;

struct OperationList {
    /// Oldest first.
    std::vector<model::Operation> operations{};

    const model::Operation* find(std::string_view id) const;
    /// Returns the newest operation that involves the volume, or null.
    const model::Operation* last_of_volume(std::string_view volume_id) const;
    /// Adds an operation. The recovery of a lost node ends the moves that wait for that node.
    /// Errors: Conflict; ResourceExhausted.
    Result<void> add(model::Operation operation, WallTime now);
    /// Replaces an operation. Errors: Conflict if it has changed since `changed` was read.
    Result<void> update(model::Operation changed, WallTime now);

    NL_FIELDS(OperationList, (1, operations))
};

bool is_running(const model::Operation& operation);
/// Returns a noun phrase, such as `the move of "data" to node "n1"`.
std::string describe_operation(const model::Operation& operation);
/// Returns the command that cancels the operation.
std::string cancel_command(const model::Operation& operation);
void add_operation_message(model::Operation& operation, model::OperationMessage message);

}  // namespace nl::server
