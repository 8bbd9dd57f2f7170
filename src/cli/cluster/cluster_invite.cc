// cluster invite: the line with which one more machine joins.
#include "agent/config/addresses/addresses.h"
#include "agent/managed_tls/managed_settings.h"
#include "cli/context.h"

namespace nl::cli {
namespace {

Result<int> run_cluster_invite(Context& context, Api& api) {
    const bool server = context.on("server");
    const std::string host = context.text("host");
    if (!host.empty() && !agent::is_certifiable(agent::host_of(host))) {
        return context.usage_error("flag -host takes a host name or an address, with a port or not"
        );
    }
    const Value::Map body{{"Server", server}, {"TTL", context.flags().duration("ttl").ns}};
    NL_TRY_OR(
        const Value made, api.put({"cluster", "invitation"}, {}, body), "Error making an invitation"
    );
    const Doc invitation(made);
    std::string address = invitation["Address"].text();
    if (!host.empty()) {
        address = agent::with_default_port(host, agent::port_in(address));
    }
    context.ui().warn(fmt::format(
        "Run this line as root on the new {} (as ./nomad-lite where it is not installed yet).\n"
        "It works once, until {}; keep it secret until then.\n",
        server ? "server" : "node",
        context.time(invitation["ExpirationTime"])
    ));
    context.line(
        "nomad-lite install -join {1}{0}{1} -pin {2} -token {3}",
        address,
        address.starts_with('[') ? "'" : "",
        invitation["Pin"].text(),
        invitation["Token"].text()
    );
    if (agent::is_loopback_ip(agent::host_of(address))) {
        context.ui().warn(
            "\nNo other machine reaches this address: set `advertise` in the server's "
            "configuration."
        );
    }
    return 0;
}

}  // namespace

void add_cluster_invite_commands(Registry& registry) {
    registry.add("cluster invite", "Print the line with which a machine joins", run_cluster_invite)
        .help(
            "Prints the command that makes one more machine a node of this cluster, or a server. "
            "It "
            "holds a server's\n"
            "address, the pin of the cluster's certificate authority and a token that works once "
            "and expires.\n"
            "It needs a management token, and a cluster that `install` has set up."
        )
        .example("cluster invite")
        .example("cluster invite -server -ttl 10m")
        .bool_flag("server", "Invite a server. Three servers outlast the loss of one.")
        .duration_flag("ttl", "How long the invitation can be used.", "1h")
        .text_flag("host", "Name or address of a server, in the place of the leader's address.");
}

}  // namespace nl::cli
