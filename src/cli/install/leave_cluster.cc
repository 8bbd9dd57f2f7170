#include "cli/install/leave_cluster.h"

#include "agent/managed_tls/rejection.h"
#include "agent/stopped_agent.h"
#include "cli/install/local_server.h"
#include "cli/requests/quorum.h"
#include "cli/requests/wait.h"
#include "install/agent_files.h"
#include "install/service_user.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// How long a removal is retried, which covers an election.
constexpr Duration kRemovalTimeout = seconds(8);

struct LeavingServer {
    const Context& context;
    const install::Machine& machine;
    const agent::Config& config;
    std::string data_dir;
    std::string id;
};

/// Succeeds once the leader has committed a configuration without this server.
Result<void> try_removal(const LeavingServer& self, Api& api) {
    const Context& context = self.context;
    NL_TRY(const Value::List servers, servers_by_leader(api));
    const auto own = std::ranges::find(servers, self.id, [](const Value& server) {
        return Doc(server)["ID"].text();
    });
    if (own == servers.end() || servers.size() == 1) {
        return {};
    }
    if (Doc(*own)["Voter"].flag()) {
        NL_TRY(const std::string successor, choose_successor(servers, self.id));
        if (Doc(*own)["Leader"].flag()) {
            NL_TRY_VOID(api.put({"operator", "raft", "transfer-leadership"}, {{"id", successor}}));
            context.line("Transferred leadership to another server");
        }
    }
    NL_TRY_VOID(api.remove({"operator", "raft", "peer"}, {{"id", self.id}}));
    context.line("Removed this server from the cluster; servers left: {}", servers.size() - 1);
    return {};
}

/// Requests the removal from each address in turn. On failure, returns the most recent error from a
/// server.
Result<void> remove_through(const LeavingServer& self, const std::vector<std::string>& addresses) {
    const Environment& env = self.context.env();
    Result<void> outcome =
        failure("no other server is responding. Start the servers that are down");
    // The leader needs this long to notice that a server has just stopped.
    env.sleep(kContactWindow);
    for (Wait wait(env, nullptr, {.timeout = kRemovalTimeout, .interval = kContactWindow});
         wait.next_round();) {
        for (const std::string& address : addresses) {
            const auto api = connect_to_server(self.context.env(), self.config, address);
            if (!api || !(*api)->probe({"status", "leader"})) {
                continue;
            }
            outcome = try_removal(self, **api);
            if (outcome) {
                return {};
            }
        }
    }

    return outcome;
}

Result<void> remove_stopped_server(const LeavingServer& self) {
    const auto servers = agent::stored_servers(self.data_dir);
    // Opening the log creates files, which an agent that is not root must be able to write.
    if (install::service_user_owns_data(self.machine)) {
        NL_TRY_VOID(install::change_data_owner(self.machine, true));
    }
    if (!servers) {
        return failure("cannot read this server's list of peers: {}", servers.error().message);
    }
    std::vector<std::string> others;
    for (const agent::StoredServer& server : *servers) {
        if (server.id != self.id) {
            others.push_back(server.http_address);
        }
    }
    if (others.empty() || others.size() == servers->size()) {
        return {};
    }
    std::erase(others, "");
    if (const auto removed = remove_through(self, others); !removed) {
        return failure(
            "{}. If they need this server's vote to elect a leader, start its agent too",
            removed.error().message
        );
    }
    return {};
}

/// A removed server rejoins if it keeps running, so terminate it here if no service manager does.
Result<void> stop_removed_agent(const LeavingServer& self, const install::SystemService& service) {
    NL_TRY_VOID(service.stop());
    return terminate_agent(self.context, self.data_dir);
}

/// Returns the number of servers known to the agent at `address`, including itself; 0 if the query
/// fails.
std::size_t count_known_servers(const LeavingServer& self, const std::string& address) {
    const auto api = connect_to_server(self.context.env(), self.config, address);
    const auto peers = api ? (*api)->probe({"status", "peers"}) : Value();
    return peers ? Doc(*peers).list().size() : 0;
}

std::unexpected<Error> quorum_error(const Context& context, const Error& why) {
    return failure(
        "this server cannot leave its cluster without risking quorum, so nothing was removed: {}.\n"
        "{}",
        why.message,
        context.on("package")
            ? "To remove the package anyway, stop the nomad-lite service first."
            : "To uninstall anyway, for example because the whole cluster is being retired, add "
              "-force."
    );
}

}  // namespace

Result<void> leave_cluster_and_stop(
    const Context& context,
    const install::Machine& machine,
    const install::SystemService& service,
    const agent::Config& config
) {
    const std::string data_dir = config.data_dir.value_or(machine.at(install::kInstalledData));
    const LeavingServer self{
        context, machine, config, data_dir, install::read_first_line(data_dir + "/server/id")
    };
    // A copy of a server must not remove the original, whose ID it has.
    if (self.id.empty() || !agent::stored_rejection(config).empty()) {
        return service.stop();
    }
    const auto agent = install::running_agent(data_dir);
    const std::size_t known = agent ? count_known_servers(self, agent->http_address) : 0;
    if (known == 1) {
        return service.stop();
    }
    Result<void> left;
    if (known > 1) {
        left = remove_through(self, {agent->http_address});
        if (left) {
            NL_TRY_VOID(stop_removed_agent(self, service));
            // The agent may have rejoined, as a non-voter, while it was shutting down.
            if (const auto gone = remove_stopped_server(self); !gone) {
                context.ui().warn(
                    "No other server confirmed the removal: check `nomad-lite operator raft "
                    "list-peers` on one of them."
                );
            }
            return {};
        }
    } else {
        // Only the Raft log lists the other servers, and a running agent keeps it locked.
        NL_TRY_VOID(service.stop());
        left = remove_stopped_server(self);
        if (left) {
            return {};
        }
    }
    // A package manager cannot pass -force. It retains the data, so removing a stopped server is
    // allowed.
    if (context.on("force") || (context.on("package") && !agent)) {
        context.ui().warn(fmt::format(
            "This server is still a member of its cluster, which may lack quorum without it: {}.",
            left.error().message
        ));
        return service.stop();
    }
    if (agent && service.has_manager() && !install::running_agent(data_dir)) {
        NL_TRY_VOID(service.restart());
        context.line("Started the agent again");
    }
    return quorum_error(context, left.error());
}

}  // namespace nl::cli
