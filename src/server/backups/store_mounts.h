#pragma once
// Finds the mounts that reach a store which is a directory. Pure.

#include "model/job/job.h"
#include "model/node.h"

#include <set>
#include <string>

namespace nl::server {

/// Returns the node's host volumes that contain the store, which is its host volume `store`.
std::set<std::string> volumes_with_store(const model::Node& node, const std::string& store);
/// Returns one of these host volumes that the job requests, or "". The cluster's own backup jobs
/// count as requesting none.
std::string mounted_store_volume(const model::Job& job, const std::set<std::string>& volumes);

}  // namespace nl::server
