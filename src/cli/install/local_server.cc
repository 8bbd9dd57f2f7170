#include "cli/install/local_server.h"

#include "agent/config/features/managed_settings.h"
#include "cli/requests/wait.h"
#include "install/agent_files.h"

#include <csignal>

namespace nl::cli {
namespace {

constexpr Duration kAgentExitTimeout = seconds(60);
constexpr Duration kAgentExitPoll = milliseconds(50);

}  // namespace

Result<std::unique_ptr<Api>> connect_to_server(
    const Environment& env, const agent::Config& config, const std::string& address
) {
    HttpOptions http;
    ApiSettings settings;
    http.address = "http://" + address;
    settings.token = env.variable("NOMAD_TOKEN").value_or("");
    if (config.managed_tls) {
        const agent::ClusterFiles files = agent::cluster_files(config);
        http.address = "https://" + address;
        http.ca_cert = files.authority();
        settings.token =
            settings.token.empty() ? install::read_first_line(files.token()) : settings.token;
    } else if (config.tls && config.tls->http.value_or(false)) {
        http.address = "https://" + address;
        http.ca_cert = config.tls->ca_file.value_or("");
        http.client_cert = config.tls->cert_file.value_or("");
        http.client_key = config.tls->key_file.value_or("");
        http.tls_server_name =
            env.variable("NOMAD_TLS_SERVER_NAME")
                .value_or("server." + config.region.value_or("global") + ".nomad");
    }
    if (address.starts_with("unix://")) {
        http = HttpOptions{};
        http.address = address;
    }
    settings.address = http.address;
    NL_TRY(auto connection, env.connect_http(http));
    return std::make_unique<Api>(std::move(connection), settings);
}

Result<void> terminate_agent(const Context& context, const std::string& data_dir) {
    const auto agent = install::running_agent(data_dir);
    if (!agent) {
        return {};
    }
    ::kill(agent->pid, SIGTERM);
    Wait wait(context.env(), nullptr, {.timeout = kAgentExitTimeout, .interval = kAgentExitPoll});
    while (install::is_agent_process(agent->pid)) {
        if (!wait.next_round()) {
            return failure(
                "the agent (process {}) did not exit in time: stop it, and run this command again",
                agent->pid
            );
        }
    }
    context.line("Stopped the agent");
    return {};
}

}  // namespace nl::cli
