// `node remove` takes a machine out of the cluster for good. All checks come before the first
// change, and the node's record is deleted late, so that an interrupted command can be repeated.
#include "cli/backup/lost_volumes.h"
#include "cli/cluster/rotate_ca.h"
#include "cli/requests/lookup.h"
#include "cli/requests/quorum.h"
#include "cli/requests/retry.h"
#include "model/allocation/instance_data.h"
#include "model/docker_volumes.h"
#include "wire/json.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// How long a server may appear unhealthy before it blocks the removal of another one.
constexpr Duration kQuorumCheckTimeout = seconds(5);

struct MachineRemoval {
    std::string name;
    /// Either ID is empty if the machine does not have that role.
    std::string node_id;
    std::string server_id;
    bool drains{};
    Value::List volumes;
    /// The ID of the node that receives the volumes, if any.
    std::string target;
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
    out.drains = node["Status"].text() == "ready";
    // A node sets its own metadata, which must not be able to cause another server's removal.
    const bool names_another = std::ranges::any_of(servers, [&](Doc server) {
        return server["ID"].text() == server_id && machine_name_of(server) != out.name;
    });
    out.server_id = names_another ? "" : server_id;
    return out;
}

/// Returns the server that must take over leadership first, or "" if none has to. Fails if the
/// other servers would lack quorum.
Result<std::string> plan_vote_removal(const Value::List& servers, const std::string& id) {
    for (const Doc server : servers) {
        if (server["ID"].text() == id && server["Voter"].flag()) {
            NL_TRY(const std::string successor, choose_successor(servers, id));
            return server["Leader"].flag() ? successor : "";
        }
    }
    return "";
}

Result<void> check_cluster_survives(
    const Context& context, Api& api, const MachineRemoval& removal
) {
    NL_TRY(const Value agent, api.get({"agent", "self"}));
    const bool is_server = !removal.server_id.empty();
    if ((is_server && Doc(agent)["member"]["Tags"]["id"].text() == removal.server_id) ||
        (!removal.node_id.empty() &&
         Doc(agent)["stats"]["client"]["node_id"].text() == removal.node_id)) {
        return failure(
            "this command is connected to \"{}\" itself: run it on a server that stays, or set "
            "-address to one",
            removal.name
        );
    }
    if (!is_server) {
        return {};
    }
    context.env().sleep(kContactWindow);
    return retry_for(context.env(), kQuorumCheckTimeout, [&]() -> Result<void> {
        NL_TRY(const Value::List servers, servers_by_leader(api));
        NL_TRY_VOID(plan_vote_removal(servers, removal.server_id));
        return {};
    });
}

Result<void> plan_volumes(Context& context, Api& api, MachineRemoval& removal) {
    const bool restores = !context.text("restore-to").empty();
    if (removal.drains && (restores || context.on("force"))) {
        // A lost node is listed as ready until its heartbeat expires.
        removal.drains = api.get({"client", "stats"}, {{"node_id", removal.node_id}}).has_value();
    }
    NL_TRY(removal.volumes, volumes_of_node(api, removal.node_id));
    const std::string target = context.text(restores ? "restore-to" : "move-to");
    if (removal.volumes.empty() || context.on("force")) {
        return {};
    }
    if (target.empty() || restores == removal.drains) {
        std::vector<std::string> names;
        for (const Doc volume : removal.volumes) {
            names.push_back(volume["Name"].text());
        }
        return failure(
            "\"{}\" is {} and has volumes ({}). Use {}, or -force to leave them behind",
            removal.name,
            removal.drains ? "up" : "down",
            join(names, ", "),
            removal.drains ? "-move-to NODE to move them"
                           : "-restore-to NODE to restore their backups"
        );
    }
    NL_TRY(const Value node, find_node(context, api, target));
    removal.target = Doc(node)["ID"].text();
    if (removal.target == removal.node_id) {
        return failure("the volumes must go to a different node");
    }
    if (restores) {
        NL_TRY_VOID(check_restore_node(api, removal.target));
        for (const Doc volume : removal.volumes) {
            NL_TRY_VOID(check_replaceable(context, api, volume, removal.target));
        }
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

Result<MachineRemoval> plan_removal(Context& context, Api& api) {
    NL_TRY_VOID(api.put({"cluster", "revoke"}, {}, Value::Map{{"DryRun", true}}));
    NL_TRY(MachineRemoval removal, find_machine(context, api));
    NL_TRY_VOID(check_cluster_survives(context, api, removal));
    if (!removal.node_id.empty()) {
        NL_TRY_VOID(plan_volumes(context, api, removal));
        NL_TRY_VOID(warn_of_unmovable_data(context, api, removal.node_id));
    }
    return removal;
}

/// Runs another command with this one's connection flags. That command prints its own errors.
Result<void> run_subcommand(
    const Context& context, std::string_view path, const std::vector<std::string>& args
) {
    std::vector<std::string> all = context.general_words();
    all.insert(all.end(), args.begin(), args.end());
    NL_TRY(Context routed, context.routed(path, all));
    if (routed.run() != 0) {
        return failure("`{}` failed", path);
    }
    return {};
}

Result<void> evacuate_node(const Context& context, Api& api, const MachineRemoval& removal) {
    // A group's volumes move together, so the list is read again after each move.
    for (std::size_t moves = 0; !removal.target.empty() && moves < removal.volumes.size();
         ++moves) {
        NL_TRY(const Value::List left, volumes_of_node(api, removal.node_id));
        if (left.empty()) {
            break;
        }
        const Doc volume(left.front());
        NL_TRY_VOID(run_subcommand(
            context,
            "volume move",
            {"-namespace", volume["Namespace"].text(), volume["ID"].text(), removal.target}
        ));
    }
    const std::string deadline = to_string(context.flags().duration("deadline"));
    NL_TRY_VOID(run_subcommand(
        context,
        "node drain",
        {"-enable", "-yes", "-m", "node remove", "-deadline", deadline, removal.node_id}
    ));
    NL_TRY(const Value node, api.get({"node", removal.node_id}));
    if (Doc(node)["LastDrain"]["Status"].text() == "canceled") {
        return failure("the drain was canceled");
    }
    NL_TRY(const Value::List left, volumes_of_node(api, removal.node_id));
    if (!left.empty() && !context.on("force")) {
        return failure(
            "the volume \"{}\" was created on the node meanwhile", Doc(left.front())["Name"].text()
        );
    }
    return {};
}

/// Returns the number of remaining servers.
Result<std::size_t> remove_vote(Api& api, const std::string& id) {
    NL_TRY(const Value::List servers, servers_by_leader(api));
    NL_TRY(const std::string successor, plan_vote_removal(servers, id));
    if (!successor.empty()) {
        NL_TRY_VOID(api.put({"operator", "raft", "transfer-leadership"}, {{"id", successor}}));
    }
    // A running server would rejoin at once unless it is barred first.
    NL_TRY_VOID(api.put({"cluster", "revoke"}, {}, Value::Map{{"ID", id}}));
    if (std::ranges::none_of(servers, [&](Doc server) { return server["ID"].text() == id; })) {
        return servers.size();
    }
    NL_TRY_VOID(api.remove({"operator", "raft", "peer"}, {{"id", id}}));
    return servers.size() - 1;
}

/// Deletes the token that the server received when it joined, if that is certain to be its own.
Result<void> delete_server_token(const Context& context, Api& api, const std::string& name) {
    NL_TRY(const Value::List servers, servers_by_leader(api));
    NL_TRY(const Value tokens, api.get({"acl", "tokens"}));
    NL_TRY(const Value own, api.get({"acl", "token", "self"}));
    const bool is_name_reused =
        std::ranges::any_of(servers, [&](Doc server) { return machine_name_of(server) == name; });
    bool has_deleted = false;
    for (const Doc token : Doc(tokens).list()) {
        const std::string accessor = token["AccessorID"].text();
        if (!is_name_reused && token["Name"].text() == "Administrator of " + name &&
            accessor != Doc(own)["AccessorID"].text()) {
            NL_TRY_VOID(api.remove({"acl", "token", accessor}));
            has_deleted = true;
        }
    }
    if (has_deleted) {
        context.line("Deleted its administrator token");
    } else {
        context.ui().warn(
            "Its administrator token was not deleted, because it may be in use elsewhere. Find it "
            "with `acl token list` (the first server has the bootstrap token), and run `acl token "
            "delete`."
        );
    }
    return {};
}

/// Returns true if a CA rotation was started.
Result<bool> expel_server(const Context& context, Api& api, const MachineRemoval& removal) {
    const auto attempt = [&] { return remove_vote(api, removal.server_id); };
    NL_TRY(const std::size_t left, retry_for(context.env(), kFailoverTimeout, attempt));
    context.line("Removed its vote; servers left: {}", left);
    if (left == 2) {
        context.ui().warn("Two servers cannot tolerate a failure: add a third.");
    }
    const auto started = api.put({"cluster", "ca", "rotate"});
    if (!started && started.error().code == ErrorCode::InvalidArgument) {
        context.ui().warn(
            "Its certificate, if it has one, remains valid: " + started.error().message
        );
        return false;
    }
    NL_TRY_VOID(started);
    context.line("Started a CA rotation, because every server has the CA's key");
    NL_TRY_VOID(delete_server_token(context, api, removal.name));
    return true;
}

/// Returns false if a volume could not be restored.
bool restore_volumes_of(Context& context, Api& api, const MachineRemoval& removal) {
    bool is_complete = true;
    for (const Doc volume : removal.volumes) {
        if (const auto done =
                replace_lost_volume(context, api, volume, removal.target, BackupChoice::Newest);
            !done) {
            context.error(
                "Error restoring the volume \"{}\": {}\nRestore it with `volume restore`, and then "
                "run `volume delete -type host -force {}`.",
                volume["Name"].text(),
                done.error().message,
                volume["ID"].text()
            );
            is_complete = false;
        }
    }
    return is_complete;
}

Result<int> remove_machine(Context& context, Api& api, const MachineRemoval& removal) {
    if (removal.drains) {
        NL_TRY_VOID(evacuate_node(context, api, removal));
    }
    bool rotates = false;
    if (!removal.server_id.empty()) {
        NL_TRY(rotates, expel_server(context, api, removal));
    }
    if (!removal.node_id.empty()) {
        NL_TRY_VOID(api.put({"cluster", "revoke"}, {}, Value::Map{{"ID", removal.node_id}}));
        NL_TRY_VOID(api.put({"node", removal.node_id, "purge"}));
    }
    const bool is_complete =
        removal.drains || removal.target.empty() || restore_volumes_of(context, api, removal);
    if (rotates) {
        NL_TRY_VOID(follow_ca_rotation(context, api, false));
    }
    context.line(
        "Removed \"{}\", which cannot rejoin. To erase it, run `nomad-lite uninstall -purge "
        "-force` on it.",
        removal.name
    );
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
    NL_TRY_OR(const MachineRemoval removal, plan_removal(context, api), "Nothing was removed");
    if (!context.on("yes")) {
        const std::string question = fmt::format(
            "Permanently remove the {} \"{}\"{}?",
            removal.server_id.empty() ? "node" : "server",
            removal.name,
            removal.volumes.empty() || moves ? ""
            : restores ? ", and lose what was written to its volumes since their last backup"
                       : ", and leave its volumes behind"
        );
        if (context.declined(question, "Nothing was removed")) {
            return 1;
        }
    }
    NL_TRY_OR(
        const int code, remove_machine(context, api, removal), "Error removing \"{}\"", removal.name
    );
    return code;
}

}  // namespace

void add_node_remove_commands(Registry& registry) {
    registry.add("node remove", "Remove a machine from the cluster for good", run_node_remove)
        .argument("name")
        .help(
            "Drains the machine, removes it from the cluster and revokes its certificate. A server "
            "also loses its vote and its administrator token, and the CA is rotated. The machine "
            "may be down. The command fails if the other servers would lack quorum. Requires a "
            "management token."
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
        .bool_flag("yes", "Do not ask for confirmation.");
}

}  // namespace nl::cli
