#pragma once
// Reading and writing the variables that hold keys and sessions (model/consul_kv.h). Nothing here
// checks rights. Internal to api/consul.

#include "api/handling/writing.h"
#include "model/consul_kv.h"
#include "state/commands/settings.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api::consul {

namespace kv = model::consul_kv;

/// How often a write begins again because another one came between its look and its command.
inline constexpr int kWriteTries = 16;

/// Errors: Unavailable while this server does not hold the key; Corruption.
Result<StringMap> stored_items(const Context& c, const state::VariableRow& row);
/// The session that holds the variable; "" for none.
std::string_view holder_of(const state::VariableRow* row);
/// With the row's lock if that is a session's: such locks keep no writer out.
commands::VariableApply variable_command(
    commands::VariableOp op, std::string path, const state::VariableRow* row
);
/// Proposes the command with these items, encrypted.
Outcome store_items(
    const Context& c,
    commands::VariableApply command,
    const StringMap& items,
    Answering done,
    Answering refused
);

/// Deletes variables one after another, from the last, and answers `true`.
struct Removal {
    std::vector<std::string> paths;
    int tries = kWriteTries;
};
Outcome remove_variables(const Context& c, Removal removal);

/// The lock that a session takes on keys. Errors: Internal for one that has ended, as in Consul.
Result<model::VariableLock> session_lock(const Context& c, std::string_view session);

Response truth_response(bool value);
/// For a command that the state has refused.
Response refusal_response(const Applied& applied);
/// 403. `permission` is "key:read" and its like; `path` the variable that a policy has to name.
Response lacks_permission(std::string_view permission, std::string_view path);

}  // namespace nl::api::consul
