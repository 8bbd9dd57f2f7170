#pragma once
// Validates the options of `publish` blocks, and converts them for the load balancer.

#include "base/error.h"
#include "model/job/job.h"
#include "routing/options.h"

#include <string_view>
#include <vector>

namespace nl::jobspec {

/// Marks the nodes that support these options. Jobs that use them have a constraint on it, so every
/// node reports it.
inline constexpr std::string_view kPublishOptionsAttribute = "nomad.service_options";

/// Returns the `publish` blocks of the group's services and of its tasks' services.
std::vector<const model::ServicePublish*> publish_blocks(const model::TaskGroup& group);

/// Returns true if any block sets more than its hosts, path or port.
bool has_publish_options(const model::TaskGroup& group);

/// Validates a `publish` block and converts it to load balancer options. Errors: InvalidArgument.
/// The message names the option, and never contains a password.
Result<routing::Options> publish_options(const model::ServicePublish& publish);

/// Returns true if another node takes over after a fixed time when this group's node is
/// disconnected. Such a group cannot wait for requests to finish.
bool has_stop_deadline(const model::Job& job, const model::TaskGroup& group);

/// Returns the longest time for which a stopping instance waits for its requests.
Duration drain_timeout(
    const model::Job& job, const model::TaskGroup& group, const model::ServicePublish& publish
);

}  // namespace nl::jobspec
