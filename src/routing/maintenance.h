#pragma once
// Applies maintenance mode to a routing table.

#include "routing/table.h"

namespace nl::routing {

struct ClosedJob {
    std::string namespace_{};
    std::string job{};
    /// Its routes, as service tags, whether or not it runs.
    std::vector<std::string> tags{};
    std::string page{};
    NL_FIELDS(ClosedJob, (1, namespace_), (2, job), (3, tags), (4, page))
};

/// Gives the job's HTTP routes its page, and adds those that have no entry. A route that another
/// job holds stays open.
void close_sites(const ClosedJob& closed, std::vector<Entry>& entries);

}  // namespace nl::routing
