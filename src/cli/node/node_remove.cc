// `node remove` starts the removal of a machine, which the leader executes, and follows it.
#include "cli/cluster/rotate_ca.h"
#include "cli/operations/follow_operation.h"
#include "cli/operations/restored_jobs.h"
#include "cli/requests/lookup.h"
#include "cli/requests/quorum.h"
#include "cli/requests/wait.h"
#include "model/allocation/instance_data.h"
#include "model/docker_volumes.h"
#include "wire/json.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// How long a server may appear unhealthy before it blocks the removal of another one.
constexpr Duration kQuorumCheckTimeout = seconds(5);
/// A shorter argument is more likely another machine's name than the beginning of an ID.
constexpr std::size_t kRemovedIdPrefixMin = 8;

struct MachineRemoval {
    std::string name;
    /// Either ID is empty if the machine does not have that role.
    std::string node_id;
    std::string server_id;
    bool is_ready{};
};

/// Strips the region from a member's name.
std::string machine_name_of(Doc server) {
    const std::string name = server["Name"].text();
    return name.substr(0, name.rfind('.'));
}

Result<MachineRemoval> find_machine(Context& context, Api& api) {
    NL_TRY(const Value::List servers, servers_by_leader(api));
    MachineRemoval out;
    std::string typed = context.argument(0);
    for (const Doc server : servers) {
        if (server["Name"].text() == typed || machine_name_of(server) == typed) {
            if (!out.server_id.empty()) {
                return failure(
                    "several servers are named \"{}\": use the ID of the machine's node", typed
                );
            }
            out.name = machine_name_of(server);
            out.server_id = server["ID"].text();
        }
    }
    if (!out.server_id.empty()) {
        typed = out.name;
        NL_TRY(const Value nodes, api.get({"nodes"}));
        if (std::ranges::none_of(Doc(nodes).list(), [&](Doc node) {
                return node["Name"].text() == typed;
            })) {
            return out;
        }
    }
    NL_TRY(const Value response, find_node(context, api, typed));
    const Doc node(response);
    const std::string server_id = node["Meta"]["nomad_lite.server_id"].text();
    if (!out.server_id.empty() && out.server_id != server_id) {
        return failure(
            "a server and a separate node are both named \"{}\": use the node's ID", typed
        );
    }
    out.name = node["Name"].text();
    out.node_id = node["ID"].text();
    out.is_ready = node["Status"].text() == "ready";
    // A node sets its own metadata, which must not be able to cause another server's removal.
    const bool names_another = std::ranges::any_of(servers, [&](Doc server) {
        return server["ID"].text() == server_id && machine_name_of(server) != out.name;
    });
    out.server_id = names_another ? "" : server_id;
    return out;
}

Result<void> check_connected_elsewhere(Api& api, const MachineRemoval& removal) {
    NL_TRY(const Value agent, api.get({"agent", "self"}));
    if ((!removal.server_id.empty() &&
         Doc(agent)["member"]["Tags"]["id"].text() == removal.server_id) ||
        (!removal.node_id.empty() &&
         Doc(agent)["stats"]["client"]["node_id"].text() == removal.node_id)) {
        return failure(
            "this command is connected to \"{}\" itself: run it on a server that stays, or set "
            "-address to one",
            removal.name
        );
    }
    return {};
}

/// Describes the group's data that neither a drain nor -move-to takes to another node.
std::vector<std::string> unmovable_data(
    const model::Job& job, const model::TaskGroup& group, Doc node
) {
    std::vector<std::string> out;
    for (const auto& [label, request] : group.volumes) {
        for (const auto& [name, volume] : node["HostVolumes"].map()) {
            const bool is_used =
                request.per_alloc ? name.starts_with(request.source + "[") : name == request.source;
            if (is_used && Doc(volume)["ID"].text().empty() &&
                model::stores_service_data(job, group, request)) {
                out.push_back(fmt::format("the static host volume \"{}\"", name));
            }
        }
    }
    for (const std::string& name : model::docker_volume_names(group)) {
        out.push_back(fmt::format("the Docker volume \"{}\"", name));
    }
    if (model::has_sticky_disk(group) && !model::migrates_disk(group)) {
        out.emplace_back("a sticky disk");
    }
    return out;
}

Result<void> warn_of_unmovable_data(const Context& context, Api& api, const std::string& node_id) {
    NL_TRY(const Value node, api.get({"node", node_id}));
    NL_TRY(const Value allocations, api.get({"node", node_id, "allocations"}));
    std::set<std::string> warnings;
    for (const Doc allocation : Doc(allocations).list()) {
        const auto job = wire::from_value<model::Job>(allocation["Job"].value());
        if (!job || !allocation["NextAllocation"].text().empty()) {
            continue;
        }
        for (const model::TaskGroup& group : job->task_groups) {
            const auto data = unmovable_data(*job, group, node);
            if (group.name == allocation["TaskGroup"].text() && !data.empty()) {
                warnings.insert(fmt::format(
                    "The job \"{}\" has data on this machine that will not be moved: {}. Copy it "
                    "before you erase the machine.",
                    job->id,
                    join(data, ", ")
                ));
            }
        }
    }
    for (const std::string& warning : warnings) {
        context.ui().warn(warning);
    }
    return {};
}

/// Errors: the request did not get as far as the node, which therefore may be alive.
Result<bool> is_node_unreachable(Api& api, const std::string& node) {
    const auto stats = api.get({"client", "stats"}, {{"node_id", node}});
    if (stats) {
        return false;
    }
    const Error& error = stats.error();
    if (error.code == ErrorCode::Unavailable || error.code == ErrorCode::PermissionDenied ||
        error.reason == ErrorReason::NoLeader) {
        return failure_of(error, "cannot find out whether the node responds");
    }
    return true;
}

/// Returns the body of the request that starts the removal.
Result<Value::Map> removal_request(Context& context, Api& api) {
    NL_TRY_VOID(api.put({"cluster", "revoke"}, {}, Value::Map{{"DryRun", true}}));
    NL_TRY(const MachineRemoval removal, find_machine(context, api));
    NL_TRY_VOID(check_connected_elsewhere(api, removal));
    // A lost node is listed as ready until its heartbeat expires.
    const bool may_be_lost =
        removal.is_ready && (!context.text("restore-to").empty() || context.on("force"));
    NL_TRY(const bool is_lost, may_be_lost ? is_node_unreachable(api, removal.node_id) : false);
    Value::Map body{
        {"NodeID", removal.node_id},
        {"ServerID", removal.server_id},
        {"Force", context.on("force")},
        {"Lost", is_lost},
        {"Deadline", context.flags().duration("deadline").ns}
    };
    for (const auto& [flag, field] :
         {std::pair("move-to", "MoveTo"), std::pair("restore-to", "RestoreTo")}) {
        if (!context.text(flag).empty()) {
            NL_TRY(const Value target, find_node(context, api, context.text(flag)));
            body[field] = Doc(target)["ID"].value();
        }
    }
    return body;
}

/// Returns the operation that the request would start.
Result<Value> plan_removal(const Context& context, Api& api, Value::Map body) {
    body["DryRun"] = true;
    if (!Doc(body["ServerID"]).text().empty()) {
        context.env().sleep(kContactWindow);
    }
    Result<Value> plan;
    static_cast<void>(retry_for(context.env(), kQuorumCheckTimeout, [&] {
        plan = request_operation(api, "remove", body);
        return plan || plan.error().code != ErrorCode::Unavailable;
    }));
    if (plan && !Doc(*plan)["NodeID"].text().empty()) {
        NL_TRY_VOID(warn_of_unmovable_data(context, api, Doc(*plan)["NodeID"].text()));
    }
    return plan;
}

std::string removal_question(Doc plan) {
    return fmt::format(
        "Permanently remove the {} \"{}\"{}?",
        plan["ServerID"].text().empty() ? "node" : "server",
        plan["MachineName"].text(),
        plan["Force"].flag() ? ", and leave any volumes behind"
        : plan["Volumes"].list().empty() || plan["Drain"].flag()
            ? ""
            : ", and lose what was written to its volumes since their last backup"
    );
}

/// Returns the newest removal of the machine that the argument names, or null.
Result<Value> earlier_removal(const Context& context, Api& api) {
    const std::string typed = context.argument(0);
    return find_operation(api, [&](Doc operation) {
        const std::string name = operation["MachineName"].text();
        return operation["Type"].text() == "remove" &&
               (name == typed || typed.starts_with(name + ".") ||
                (typed.size() >= kRemovedIdPrefixMin &&
                 operation["NodeID"].text().starts_with(typed)));
    });
}

/// A machine that was lost during its removal is removed again with other flags.
bool follows_removal(const Context& context, Doc operation) {
    const bool treats_as_lost =
        !context.text("restore-to").empty() || (context.on("force") && !operation["Force"].flag());
    return is_running_operation(operation) && !(treats_as_lost && operation["Drain"].flag());
}

Result<int> follow_removal(Context& context, Api& api, Value operation) {
    if (context.on("detach")) {
        context.line("The removal is in progress; run this command without -detach to follow it");
        return 0;
    }
    NL_TRY(const Value ended, follow_operation(context, api, std::move(operation)));
    if (Doc(ended)["RotationStarted"].flag()) {
        NL_TRY_VOID(follow_ca_rotation(context, api, false));
    }
    NL_TRY_VOID_OR(
        operation_result(ended), "Error removing \"{}\"", Doc(ended)["MachineName"].text()
    );
    NL_TRY_VOID_OR(await_unchecked_databases(context, ended), "Error");
    return 0;
}

Result<int> cancel_removal(Context& context, Api& api) {
    NL_TRY(const Value earlier, earlier_removal(context, api));
    if (!is_running_operation(earlier)) {
        return failure("\"{}\" is not being removed", context.argument(0));
    }
    NL_TRY_VOID_OR(cancel_operation(context, api, earlier), "Error cancelling the removal");
    context.line("The removal has stopped. The steps above remain in effect.");
    return 0;
}

/// Returns the administrator tokens that a server of this name got when it joined.
Result<std::vector<std::string>> tokens_of_server(Api& api, const std::string& name) {
    NL_TRY(const Value tokens, api.find_if_allowed({"acl", "tokens"}));
    NL_TRY(const Value own, api.find_if_allowed({"acl", "token", "self"}));
    std::vector<std::string> out;
    for (const Doc token : Doc(tokens).list()) {
        if (token["Name"].text() == "Administrator of " + name &&
            token["AccessorID"].text() != Doc(own)["AccessorID"].text()) {
            out.push_back(token["AccessorID"].text());
        }
    }
    return out;
}

/// A purged node is known only by its ID, and a lost server without a node only by its token.
Result<int> remove_unlisted(Context& context, Api& api, const Error& not_found) {
    const std::string typed = context.argument(0);
    const bool is_id = Uuid::parse(typed).has_value();
    NL_TRY_OR(const auto tokens, tokens_of_server(api, typed), "Nothing was removed");
    if (!is_id && tokens.empty()) {
        return failure_of(
            not_found,
            "Nothing was removed. To lock out a machine that is not listed, pass its node's "
            "complete ID, or run `nomad-lite cluster rotate-ca`"
        );
    }
    const std::string question =
        fmt::format("\"{}\" is not listed. Permanently lock it out of the cluster?", typed);
    if (!context.on("yes") && context.declined(question, "Nothing was removed")) {
        return 1;
    }
    if (is_id) {
        NL_TRY_VOID(api.put({"cluster", "revoke"}, {}, Value::Map{{"ID", typed}}));
        context.line("Removed the node {}, which cannot rejoin", typed);
        return 0;
    }
    // The token goes last, so that an interrupted command can be repeated.
    NL_TRY_VOID_OR(api.put({"cluster", "ca", "rotate"}), "Error rotating the CA");
    for (const std::string& accessor : tokens) {
        NL_TRY_VOID(api.remove({"acl", "token", accessor}));
    }
    context.line("Deleted its administrator token, and started a CA rotation to lock it out");
    NL_TRY(const bool is_complete, follow_ca_rotation(context, api, false));
    return is_complete ? 0 : 1;
}

Result<int> run_node_remove(Context& context, Api& api) {
    const bool moves = !context.text("move-to").empty();
    const bool restores = !context.text("restore-to").empty();
    if ((moves && restores) || (context.on("force") && (moves || restores))) {
        return context.usage_error("-move-to, -restore-to and -force cannot be combined");
    }
    if (context.flags().duration("deadline") <= Duration{}) {
        return context.usage_error("-deadline must be positive");
    }
    if (context.argument(0).empty()) {
        return context.usage_error("The machine's name must not be empty");
    }
    if (context.on("cancel")) {
        return cancel_removal(context, api);
    }
    NL_TRY_OR(
        const Value earlier,
        or_empty_if_rejected(earlier_removal(context, api)),
        "Nothing was removed"
    );
    if (follows_removal(context, earlier)) {
        return follow_removal(context, api, earlier);
    }
    if (const auto machine = find_machine(context, api);
        !machine && machine.error().code == ErrorCode::NotFound) {
        // An earlier removal may have ended since the command was interrupted.
        return earlier.is_null() ? remove_unlisted(context, api, machine.error())
                                 : follow_removal(context, api, earlier);
    }
    NL_TRY_OR(const Value::Map body, removal_request(context, api), "Nothing was removed");
    NL_TRY_OR(const Value plan, plan_removal(context, api, body), "Nothing was removed");
    if (!context.on("yes") && context.declined(removal_question(plan), "Nothing was removed")) {
        return 1;
    }
    auto started = request_operation(api, "remove", body);
    if (!started) {
        return failure_of(
            started.error(),
            is_temporary(started.error()) ? "The removal may have started; run this command again"
                                          : "Nothing was removed"
        );
    }
    return follow_removal(context, api, std::move(*started));
}

}  // namespace

void add_node_remove_commands(Registry& registry) {
    registry.add("node remove", "Remove a machine from the cluster for good", run_node_remove)
        .argument("name")
        .help(
            "Drains the machine, removes it from the cluster and revokes its certificate. A server "
            "also loses its vote and its administrator token, and the CA is rotated. The machine "
            "may be down. The command fails if the other servers would lack quorum. The cluster "
            "continues if the command is interrupted; run it again to follow the removal. Requires "
            "a management token."
        )
        .example("node remove web3")
        .example("node remove -move-to db2 db1")
        .text_flag("move-to", "Move the machine's volumes to this node first.")
        .text_flag(
            "restore-to", "Restore a lost machine's volumes from their backups on this node."
        )
        .bool_flag(
            "force", "Leave the machine's volumes behind, and skip the drain if it is unreachable."
        )
        .duration_flag("deadline", "The time limit for the drain.", "1h")
        .bool_flag("detach", "Do not wait for the removal to finish.")
        .bool_flag("cancel", "Cancel a removal that is in progress.")
        .bool_flag("yes", "Do not ask for confirmation.");
}

}  // namespace nl::cli
