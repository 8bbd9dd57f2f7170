// `server recover` restores quorum by reducing the cluster to the servers that are still up.
#include "agent/config/config_file.h"
#include "cli/install/local_server.h"
#include "cli/install/machine_flags.h"
#include "cli/requests/quorum.h"
#include "cli/requests/wait.h"
#include "install/agent_files.h"
#include "install/first_config.h"
#include "install/system_service.h"
#include "io/files.h"

namespace nl::cli {
namespace {

/// A server needs a few seconds without a leader to find out which others are up.
constexpr Duration kQuorumProbeTimeout = seconds(15);

/// Returns the local server's view once it has a leader or knows that it lacks quorum.
Result<QuorumStatus> settled_quorum(const Environment& env, const agent::Config& config) {
    return retry_for(env, kQuorumProbeTimeout, [&]() -> Result<QuorumStatus> {
        const auto agent = install::running_agent(*config.data_dir);
        if (!agent) {
            return failure("the agent is not running");
        }
        NL_TRY(const auto api, connect_to_server(env, config, agent->http_address));
        NL_TRY(QuorumStatus quorum, query_quorum(*api));
        if (!quorum.has_leader && !quorum.is_lost()) {
            return failure(
                "the cluster has no leader although no majority of servers is missing: check the "
                "servers' logs"
            );
        }
        return quorum;
    });
}

Result<void> write_peers_file(const std::string& data_dir, const QuorumStatus& quorum) {
    Value::List peers;
    for (const QuorumStatus::Server& server : quorum.up) {
        peers.emplace_back(
            Value::Map{{"id", server.id}, {"name", server.name}, {"address", server.address}}
        );
    }
    // The agent may run as another user than this command.
    return io::write_file_atomic(
        data_dir + "/server/raft/peers.json", write_json(peers, JsonStyle::Indented) + "\n", 0644
    );
}

void print_steps_after_recovery(const Context& context, const QuorumStatus& quorum) {
    if (quorum.up.size() > 1) {
        context.line("Run this command on the other remaining servers too.");
    }
    context.line("\nServers that have only changed their addresses rejoin, and must not be removed."
    );
    context.line("Keep the lost servers switched off until you have removed them:");
    for (const QuorumStatus::Server& server : quorum.missing) {
        context.line(
            "    nomad-lite node remove {}", server.name.substr(0, server.name.rfind('.'))
        );
    }
    context.line(
        "If they ran no node, run `nomad-lite cluster rotate-ca` instead. Then add new servers."
    );
}

/// `service` is null if the operator has to start the agent.
Result<int> recover_server(
    const Context& context, const agent::Config& config, const install::SystemService* service
) {
    if (!install::is_server(config) || !config.data_dir) {
        return failure(
            "this machine is not configured as a server: run the command on a remaining server, or "
            "name its configuration with -config"
        );
    }
    if (!install::running_agent(*config.data_dir)) {
        return failure(
            "the agent is not running: start it on every remaining server, so that they find each "
            "other"
        );
    }
    NL_TRY(const QuorumStatus quorum, settled_quorum(context.env(), config));
    if (quorum.has_leader) {
        context.line("The cluster has a leader, so there is nothing to recover");
        return 0;
    }
    context.line(
        "Remaining: {}\nLost:      {}", format_servers(quorum.up), format_servers(quorum.missing)
    );
    context.ui().warn(
        "Writes that only the lost servers had are discarded. If those servers are still running "
        "behind a network fault, recovery splits the cluster in two."
    );
    if (!context.on("yes") &&
        context.declined("Continue without the lost servers?", "Nothing was changed")) {
        return 1;
    }
    NL_TRY(const QuorumStatus now, settled_quorum(context.env(), config));
    if (now.has_leader || format_servers(now.up) != format_servers(quorum.up)) {
        return failure("nothing was changed, because a server came up or went down meanwhile");
    }
    NL_TRY_VOID(service != nullptr ? service->stop() : terminate_agent(context, *config.data_dir));
    NL_TRY_VOID(write_peers_file(*config.data_dir, quorum));
    if (service == nullptr) {
        context.line("Start the agent again to complete the recovery.");
    } else {
        NL_TRY_VOID(service->restart());
        const auto after = settled_quorum(context.env(), config);
        context.line(
            "Restarted the agent; the cluster has {}",
            after && after->has_leader ? "a leader again" : "no leader yet"
        );
    }
    print_steps_after_recovery(context, quorum);
    return 0;
}

Result<int> recover_configured_server(const Context& context) {
    if (context.flags().given("config")) {
        NL_TRY(const agent::Config config, agent::load_config(context.flags().list("config")));
        return recover_server(context, config, nullptr);
    }
    NL_TRY(const install::Machine machine, open_machine(context));
    NL_TRY(const install::FoundConfig found, install::find_config(machine));
    const install::SystemService service(machine);
    return recover_server(context, found.merged, service.is_running() ? &service : nullptr);
}

Result<int> run_server_recover(Context& context) {
    NL_TRY_OR(const int code, recover_configured_server(context), "Error recovering");
    return code;
}

}  // namespace

void add_server_recover_commands(Registry& registry) {
    registry.add("server recover", "Restore quorum after most servers are lost", run_server_recover)
        .help(
            "Removes the servers that do not respond and restarts the agent. Run it as root on "
            "each remaining server, while all of their agents are running. Tasks keep running. "
            "It changes nothing if the cluster has quorum."
        )
        .example("server recover")
        .list_flag(
            "config",
            "The configuration of an agent that `install` did not set up. The agent is stopped, "
            "and you start it again."
        )
        .bool_flag("yes", "Do not ask for confirmation.")
        .flags(machine_flags())
        .family(Family::Local);
}

}  // namespace nl::cli
