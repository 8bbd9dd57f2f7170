#pragma once
// JSON records that the servers store in encrypted variables of the default namespace. Records
// under "nomad/private/" are accessible only to management tokens (policy/acl.cc).

#include "api/context.h"
#include "api/outcome.h"

#include <functional>
#include <string>

namespace nl::api {

bool has_internal_record(const state::Snapshot& state, const std::string& path);
/// Returns "{}" if there is no record. Errors: Unavailable if this server cannot decrypt it.
Result<std::string> read_internal_record(const Context& context, const std::string& path);

struct InternalRecordWrite {
    std::string path;
    /// Computes the new JSON from the current state. It is called again after a concurrent write.
    std::function<Result<std::string>(const Context&)> make;
    std::function<Outcome(const Context&)> then;
};
Outcome write_internal_record(const InternalRecordWrite& write, const Context& context);

}  // namespace nl::api
