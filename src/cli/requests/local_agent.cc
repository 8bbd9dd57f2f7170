#include "cli/requests/local_agent.h"

#include "agent/config/features/managed_settings.h"
#include "drivers/submitter/team.h"
#include "install/first_config.h"
#include "model/runs/submitter.h"

#include <unistd.h>

namespace nl::cli {
namespace {

std::string first_line_of(const std::string& text) {
    return text.substr(0, text.find('\n'));
}

agent::ClusterFiles installed_files(const Environment& env) {
    return {env.variable(install::kRootVariable).value_or("") + install::kInstalledClusterFiles};
}

/// Returns a space and the group's quoted name if `install -users` has set the team up, or "".
std::string quoted_team_group(const Environment& env) {
    constexpr std::string_view kKey = "group =";
    const std::string root = env.variable(install::kRootVariable).value_or("");
    const std::string config = env.read_file(root + install::kTeamConfig).value_or("");
    const std::size_t at = config.find(kKey);
    return at == std::string::npos ? "" : first_line_of(config.substr(at + kKey.size()));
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

void use_member_socket(const Environment& env, Connection& to, bool is_required) {
    const agent::ClusterFiles files = installed_files(env);
    const std::string socket = files.directory + model::kMemberSocket;
    if (::geteuid() == 0 || ::access(socket.c_str(), W_OK) != 0) {
        return;
    }
    const std::string addresses = "\n" + env.read_file(files.address()).value_or("");
    const bool is_local =
        to.http.address.empty() || addresses.contains("\n" + to.http.address + "\n");
    const std::string own =
        model::member_namespace(drivers::find_user_name(::geteuid()).value_or(""));
    if (is_local && (is_required || to.api.token.empty() || to.api.namespace_ == own)) {
        to.http = HttpOptions{};
        to.http.address = "unix://" + socket;
        to.api.token.clear();
        to.api.namespace_ = is_required || to.api.namespace_.empty() ? own : to.api.namespace_;
    }
}

std::string own_member_namespace(const Environment& env, const ApiSettings& used) {
    const agent::ClusterFiles files = installed_files(env);
    const std::string socket = files.directory + model::kMemberSocket;
    const std::string addresses = "\n" + env.read_file(files.address()).value_or("");
    const bool is_local =
        used.address == "unix://" + socket || addresses.contains("\n" + used.address + "\n");
    const std::string user = ::geteuid() == 0 ? env.variable("SUDO_USER").value_or("")
                                              : drivers::find_user_name(::geteuid()).value_or("");
    return is_local && !user.empty() && env.file_exists(socket) ? model::member_namespace(user)
                                                                : "";
}

bool is_local_admin_token(const Environment& env, const std::string& token) {
    return !token.empty() &&
           token == first_line_of(env.read_file(installed_files(env).token()).value_or(""));
}

std::string local_token_hint(const Environment& env, const Connection& used) {
    const agent::ClusterFiles files = installed_files(env);
    if (used.http.address == "unix://" + files.directory + model::kMemberSocket) {
        return "Without a token, a team's members can run `job submit -here` and manage those "
               "jobs.";
    }
    if (!used.api.token.empty() || used.http.ca_cert != files.authority() ||
        env.read_file(files.token())) {
        return "";
    }
    // The group nomad-lite can act as every member, so a team's machine does not advertise it.
    if (env.file_exists(files.directory + model::kMemberSocket)) {
        return fmt::format(
            "To run jobs as yourself, you must be in the team's group{}. If you were just added, "
            "log in again. Administrators use sudo.",
            quoted_team_group(env)
        );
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
