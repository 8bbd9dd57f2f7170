#pragma once
// The route tags of a job's sites.

#include "model/job/job.h"
#include "routing/route.h"
#include "state/snapshot.h"

#include <set>
#include <string>
#include <vector>

namespace nl::api {

/// Adds the services' route tags, and the equivalents of their `publish` blocks.
void add_site_tags(const std::vector<model::Service>& services, std::set<std::string>& tags);
/// Returns the tags of the job's registered instances. These have their variables expanded, and
/// may be of an earlier version.
std::set<std::string> registered_tags(const state::Snapshot& state, const model::Job& job);
/// Returns the HTTP routes that the job spells out, and those among `tags`.
std::vector<routing::Route> routes_with(const model::Job& job, std::set<std::string> tags);

}  // namespace nl::api
