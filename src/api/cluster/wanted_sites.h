#pragma once

#include "api/handling/reading.h"
#include "routing/route.h"

namespace nl::api {

/// The member of that response with the jobs in maintenance mode. No namespace has this name.
inline constexpr const char* kMaintenanceMember = "/maintenance";
/// The node attribute with the revision that its load balancer has.
inline constexpr const char* kMaintenanceAttribute = "unique.publish.maintenance";
inline constexpr const char* kNoMaintenance = "none";

/// Returns a text that changes whenever a job's maintenance mode or page does.
std::string maintenance_revision(const state::Snapshot& state);
/// Returns the job's HTTP routes, also if it is stopped.
std::vector<routing::Route> site_routes(const state::Snapshot& state, const model::Job& job);

/// Responds with the route tags of all jobs that should be running, as a list for each namespace.
/// Variables in them are not expanded.
Result<Look> list_wanted_sites(const Context& context, const Query& query);
/// Responds with the addresses of the nodes that run a load balancer.
Result<Look> list_balancer_addresses(const Context& context, const Query& query);

}  // namespace nl::api
