#include "cli/requests/local_agent.h"

#include "agent/config/features/managed_settings.h"

namespace nl::cli {
namespace {

std::string first_line_of(const std::string& text) {
    return text.substr(0, text.find('\n'));
}

agent::ClusterFiles installed_files(const Environment& env) {
    return {env.variable(install::kRootVariable).value_or("") + install::kInstalledClusterFiles};
}

}  // namespace

void use_local_agent(const Environment& env, Connection& to) {
    const agent::ClusterFiles files = installed_files(env);
    const auto addresses = env.read_file(files.address());
    if (!addresses || addresses->empty()) {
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

bool is_local_admin_token(const Environment& env, const std::string& token) {
    return !token.empty() &&
           token == first_line_of(env.read_file(installed_files(env).token()).value_or(""));
}

std::string local_token_hint(const Environment& env, const Connection& used) {
    const agent::ClusterFiles files = installed_files(env);
    if (!used.api.token.empty() || used.http.ca_cert != files.authority() ||
        env.read_file(files.token())) {
        return "";
    }
    return env.file_exists(files.token()) ? fmt::format(
                                                "You do not have permission to read {}: use sudo, "
                                                "or join the group nomad-lite.",
                                                files.token()
                                            )
                                          : "Client nodes do not store an admin token: run the "
                                            "command on a server, or set NOMAD_TOKEN.";
}

}  // namespace nl::cli
