#pragma once
// Determines the URL of a deployed job: its published host name (waiting up to a minute for a
// certificate), or else the address of an instance.

#include "cli/context.h"
#include "cli/deploy/deploy_output.h"

#include <string>

namespace nl::cli {

/// Returns the services of all groups and tasks.
std::vector<Doc> services_of_job(Doc job);
std::vector<std::string> published_hosts(Doc job);

/// Returns the domain under which jobs without their own host name are published; empty if none is
/// configured.
Result<std::string> publishing_domain(Api& api);
/// Returns the HTTP and HTTPS ports of the nodes' load balancers.
Result<std::vector<std::int64_t>> balancer_ports(Api& api);
/// Returns true if the job's first published host name already has a certificate.
bool has_certificate(const Context& context, Api& api, Doc job);

/// Returns the URL that the job has now, without waiting; empty if it has none.
Result<std::string> current_address(const Context& context, Api& api, Doc job);

/// Prints any notices and then the job's URL. Prints nothing for a job without a port.
/// `had_certificate` suppresses the notice about a new certificate. With `waits`, it returns only
/// once the replaced instances no longer receive requests. It then fails if the URL does not work.
Result<void> print_deployed_address(
    const Context& context, Api& api, const JobFile& file, Doc job, bool had_certificate, bool waits
);

}  // namespace nl::cli
