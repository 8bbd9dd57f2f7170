#include "cli/requests/local_agent.h"

#include "agent/managed_tls/managed_settings.h"

namespace nl::cli {
namespace {

std::string first_line_of(const std::string& text) {
    return text.substr(0, text.find('\n'));
}

}  // namespace

void use_local_agent(const Environment& env, Connection& to) {
    const agent::ClusterFiles files{
        env.variable(kRootVariable).value_or("") + kInstalledClusterFiles
    };
    const auto addresses = env.read_file(files.address());
    if (!addresses) {
        return;
    }
    HttpOptions& http = to.http;
    if (http.address.empty()) {
        http.address = first_line_of(*addresses);
    } else if (!("\n" + *addresses).contains("\n" + http.address + "\n")) {
        return;
    }
    if (http.ca_cert.empty() && http.ca_path.empty()) {
        http.ca_cert = files.authority();
    }
    if (to.api.token.empty() && !http.tls_skip_verify) {
        to.api.token = first_line_of(env.read_file(files.token()).value_or(""));
    }
}

}  // namespace nl::cli
