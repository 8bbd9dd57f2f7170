#pragma once
// The outputs in the shared store whose jobs are gone. Only a job's next run deletes its old
// outputs, so nothing else ever would.

#include "api/context.h"
#include "api/outcome.h"
#include "api/routes.h"
#include "api/runs/output_store.h"

namespace nl::api {

/// Like grant_outputs(), but the node may also delete under the prefix.
protocol::OutputGrant grant_output_removal(
    const OutputStoreConfig& store, std::string prefix, WallTime now
);

/// The handlers of /v1/operator/store/outputs.
Outcome get_orphaned_outputs(
    const Request& request, const PathValues& path, const Context& context
);
Outcome delete_orphaned_outputs(
    const Request& request, const PathValues& path, const Context& context
);
Outcome put_output_expiry(const Request& request, const PathValues& path, const Context& context);

/// Returns the index at which the time after which such outputs expire was last set, or 0.
Index output_expiry_index(const state::Snapshot& state);
/// Deletes those that have expired.
Outcome expire_orphaned_outputs(const Context& context);

}  // namespace nl::api
