#pragma once
// A host name belongs to the namespaces whose jobs publish it.

#include <map>
#include <set>
#include <string>

namespace nl::routing {

/// The values are hosts as in Route::host.
using HostsByNamespace = std::map<std::string, std::set<std::string>>;

/// Returns true if the namespace does not publish the host yet, and would get requests for a name
/// that another namespace publishes. The empty host, which matches any name, overlaps only itself.
bool is_foreign_host(
    const HostsByNamespace& published, const std::string& ns, const std::string& host
);

}  // namespace nl::routing
