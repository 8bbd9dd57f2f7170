#pragma once
// Has the repository of every backed-up volume read in turn, within a daily limit on traffic. One
// turn is a *scrub* (backup/repository_scrub.h), and the scrubs that read all files are a *round*.

#include "api/backups/backup_records.h"
#include "api/routes.h"

#include <optional>

namespace nl::api {

/// Returns false if the user has turned scrubs off, or the cluster's feature level is too low.
bool has_scrubs(const Context& context);
/// Returns when a user last asked for a round of all repositories, or 0.
std::int64_t scrub_request_time(const Context& context);

/// Returns the next write, if one is due. It depends only on the state, so any leader continues
/// where another has stopped. Call it again only after the write has finished.
std::optional<Outcome> next_scrub(const Context& context);

/// The handlers of /v1/operator/store/verification.
Outcome get_scrubs(const Request& request, const PathValues& path, const Context& context);
Outcome put_scrubs(const Request& request, const PathValues& path, const Context& context);

}  // namespace nl::api
