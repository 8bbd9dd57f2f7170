#pragma once
// Asks the Docker engines of the nodes about a job's images and existing data
// (protocol/engine_calls.h).

#include "api/context.h"
#include "api/outcome.h"
#include "base/value.h"

#include <functional>
#include <string>

namespace nl::api {

/// Receives one object for each node that was asked: its answer or an `Error`, and `NodeID`,
/// `NodeName`, `AllowsVolumes` and `HandsOverVolumes`. The nodes that run the job or have its
/// volumes come first.
using AfterEngineQuery = std::function<Outcome(const Context&, const Value::List& answers)>;

/// Returns true if the caller's job may take over Docker's volumes on the node. They belong to no
/// namespace, so that takes a management token, unless every job may mount them anyway.
bool hands_over_docker_volumes(const model::Node& node, const Context& context);

/// Returns the query's NeededImages: those of every job, even a stopped one, and of the versions
/// that a revert would choose.
Value::List needed_images(const Context& context);

/// Returns the images to which the job's stored versions are pinned.
Value::List pinned_images_of(const Context& context, const model::Job& job);

/// Adds the job's name and allocations to `query`, and asks the ready nodes that support it. In a
/// large cluster, it asks only the first few. It asks no more once `is_enough` accepts the answers.
Outcome query_engines(
    const Context& context,
    const std::string& namespace_,
    const std::string& job,
    Value::Map query,
    AfterEngineQuery next,
    std::function<bool(const Value::List& answers)> is_enough = {}
);

}  // namespace nl::api
