// Volumes and their claims, and the list of the commands of CSI plugins.
#include "cli/backup/backup.h"
#include "cli/context.h"
#include "cli/objects.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"
#include "cli/volume/csi.h"

#include <algorithm>
#include <utility>

namespace nl::cli {
namespace {

std::string volume_table(const Context& context, const Value::List& volumes, bool host) {
    if (host) {
        return table_of(
            volumes,
            {{"ID", "ID", context.id_cell()},
             {"Name", "Name"},
             {"Namespace", "Namespace"},
             {"Plugin ID", "PluginID"},
             {"Node ID", "NodeID", context.id_cell()},
             {"Node Pool", "NodePool"},
             {"State", "State"}}
        );
    }
    return table_of(
        volumes,
        {{"ID", "ID"},
         {"Name", "Name"},
         {"Namespace", "Namespace"},
         {"Plugin ID", "PluginID"},
         {"Schedulable", "Schedulable", &Doc::flag_text},
         {"Access Mode", "AccessMode"}}
    );
}

Result<int> list_kind(Context& context, Api& api, const char* kind) {
    const bool host = std::string_view(kind) == "host";
    if (!context.wants_object()) {
        context.ui().line(
            context.ui().bold(host ? "Dynamic Host Volumes" : "Container Storage Interface")
        );
    }
    Query query = context.query({{"node", "node_id"}, {"node-pool", "node_pool"}});
    query.emplace(query.begin(), "type", kind);
    NL_TRY_OR(Value found, api.get({"volumes"}, query), "Error querying {} volumes", kind);
    if (Value::List* list = found.as_list()) {
        std::ranges::sort(*list, {}, [](const Value& item) { return Doc(item)["ID"].text(); });
    }
    const Value::List& volumes = Doc(found).list();
    if (volumes.empty()) {
        context.error("No {} volumes", host ? "dynamic host" : "CSI");
        return 0;
    }
    if (context.wants_object()) {
        return context.print_object(found, host ? "[]HostVolumeStub" : "[]CSIVolumeListStub");
    }
    context.ui().line(volume_table(context, volumes, host));
    return !host && context.on("verbose") ? show_external_volumes(context, api) : 0;
}

void show_volume_details(const Context& context, Doc one, bool host) {
    const auto number = [&](const char* key) { return one[key].integer_text(); };
    const auto size = [&](const char* key) {
        return binary_size(static_cast<std::uint64_t>(one[key].integer()));
    };
    Pairs pairs{
        {"ID", one["ID"].text()},
        {"Name", one["Name"].text()},
        {"Namespace", one["Namespace"].text()},
    };
    const auto add = [&](const char* title, std::string value) {
        pairs.emplace_back(title, std::move(value));
    };
    if (host) {
        add("Plugin ID", one["PluginID"].text());
        add("Node ID", one["NodeID"].text());
        add("Node Pool", one["NodePool"].text());
        add("Capacity", size("CapacityBytes"));
        add("State", one["State"].text());
        add("Host Path", one["HostPath"].text());
        if (!one["MoveNodeID"].text().empty()) {
            add("Moving To", one["MoveNodeID"].text());
        }
        if (!one["StaleNodeID"].text().empty()) {
            add("Obsolete Copy On", one["StaleNodeID"].text());
        }
    } else {
        add("External ID", one["ExternalID"].text());
        add("Plugin ID", one["PluginID"].text());
        add("Provider", one["Provider"].text());
        add("Version", one["ProviderVersion"].text());
        add("Capacity", size("Capacity"));
        add("Schedulable", one["Schedulable"].flag_text());
        add("Controllers Healthy", number("ControllersHealthy"));
        add("Controllers Expected", number("ControllersExpected"));
        add("Nodes Healthy", number("NodesHealthy"));
        add("Nodes Expected", number("NodesExpected"));
        add("Access Mode", one["AccessMode"].text());
        add("Attachment Mode", one["AttachmentMode"].text());
        add("Mount Options", mount_options_text(one["MountOptions"]));
    }
    context.ui().line(key_values(pairs));
    if (context.on("short")) {
        return;
    }
    show_topologies(context, one);
    context.ui().section("Capabilities");
    context.ui().line(table_of(
        one["RequestedCapabilities"].list(),
        {{"Access Mode", "AccessMode"}, {"Attachment Mode", "AttachmentMode"}}
    ));
    context.ui().section("Allocations");
    context.ui().line(allocation_table(context, one["Allocations"].list()));
    show_claims(context, one);
}

/// The volume of that kind whose id (of host volumes also whose name) begins so.
Result<Value> find_volume(Context& context, Api& api, const char* kind, const std::string& typed) {
    NL_TRY_OR(
        const Value answer,
        api.get({"volumes"}, {{"type", kind}, {"prefix", typed}}),
        "Error listing {} volumes",
        kind
    );
    const Value::List& found = Doc(answer).list();
    std::vector<const Value*> exact;
    for (const Value& item : found) {
        if (Doc(item)["ID"].text() == typed || Doc(item)["Name"].text() == typed) {
            exact.push_back(&item);
        }
    }
    if (found.size() == 1 || exact.size() == 1) {
        return found.size() == 1 ? found.front() : *exact.front();
    }
    if (found.empty()) {
        return failure(
            "Error listing {} volumes: no volumes with prefix or ID \"{}\" found", kind, typed
        );
    }
    return failure(
        "Prefix matched multiple {} volumes\n\n{}",
        kind,
        volume_table(context, found, std::string_view(kind) == "host")
    );
}

Result<int> show_volume(Context& context) {
    const std::string typed = context.argument(0);
    const std::string type = context.text("type");
    const bool narrowed = !context.text("node").empty() || !context.text("node-pool").empty();
    if (!type.empty() && type != "host" && type != "csi") {
        return failure("No such volume type \"{}\"", type);
    }
    if (type == "csi" && narrowed) {
        return failure("-node and -node-pool can only be used with -type host");
    }
    if (!typed.empty() && narrowed) {
        return failure("-node or -node-pool options can only be used when no ID is provided");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY_VOID(context.check_one_form());
    if (typed.empty() && !type.empty()) {
        return list_kind(context, *api, type.c_str());
    }
    if (typed.empty()) {
        const int host = context.exit_code(list_kind(context, *api, "host"));
        context.line("");
        return std::max(host, context.exit_code(list_kind(context, *api, "csi")));
    }
    std::vector<std::string> troubles;
    for (const char* kind : {"host", "csi"}) {
        if (!type.empty() && type != kind) {
            continue;
        }
        const auto stub = find_volume(context, *api, kind, typed);
        if (!stub) {
            troubles.push_back(stub.error().message);
            continue;
        }
        const std::string id = Doc(*stub)["ID"].text();
        NL_TRY_OR(
            const Value answer,
            api->get({"volume", kind, id}, {{"namespace", Doc(*stub)["Namespace"].text()}}),
            "Error querying {} volume",
            kind
        );
        if (context.wants_object()) {
            return context.print_object(
                answer, std::string_view(kind) == "host" ? "HostVolume" : "CSIVolume"
            );
        }
        show_volume_details(context, answer, std::string_view(kind) == "host");
        if (!context.on("short")) {
            show_volume_backups(context, *api, kind, answer);
        }
        return 0;
    }
    if (type != "csi" && show_static_volume_backups(context, *api, typed)) {
        return 0;
    }
    return failure("{}", join(troubles, "\n"));
}

std::string kind_of(const Context& context) {
    return context.text("type").empty() ? "csi" : context.text("type");
}

Headers secrets_header(const Context& context) {
    std::string joined;
    for (const std::string& secret : context.flags().list("secret")) {
        joined += (joined.empty() ? "" : ",") + secret;
    }
    return joined.empty() ? Headers{} : Headers{{"X-Nomad-CSI-Secrets", joined}};
}

Result<int> remove(
    Context& context,
    const std::string& path,
    Query query,
    const std::string& done,
    const char* doing = "deleting"
) {
    NL_TRY(const auto api, context.api());
    NL_TRY_VOID_OR(
        expect_ok(api->exchange("DELETE", path, std::move(query), {}, secrets_header(context))),
        "Error {} volume",
        doing
    );
    context.ui().line(done);
    return 0;
}

/// The whole id for the beginning of one, as lists show it.
Result<std::string> whole_id(
    Context& context, const std::string& path, const char* type, const char* nouns
) {
    constexpr std::size_t kIdChars = 36;
    constexpr std::size_t kPrefixCharsMin = 4;
    const std::string typed = context.argument(0);
    NL_TRY(const auto api, context.api());
    if (typed.size() >= kIdChars) {
        return typed;
    }
    NL_TRY_OR(
        const Value answer,
        api->get(path, {{"type", type}, {"prefix", typed}}),
        "Error querying {}",
        nouns
    );
    std::vector<std::string> found;
    std::vector<std::string> named;
    for (const Value& item : Doc(answer).list()) {
        const std::string id = Doc(item)["ID"].text();
        if (Doc(item)["Name"].text() == typed) {
            named.push_back(id);
        } else if (id.starts_with(typed)) {
            found.push_back(id);
        }
    }
    // A name such as "db" may also be the beginning of another volume's ID.
    if (!named.empty()) {
        return failure(
            "\"{}\" is a name, but this command requires an ID:\n{}", typed, join(named, "\n")
        );
    }
    if (found.size() == 1 && typed.size() < kPrefixCharsMin) {
        return failure(
            "Give at least {} characters of the ID; \"{}\" matches {}",
            kPrefixCharsMin,
            typed,
            found.front()
        );
    }
    if (found.size() == 1) {
        return found.front();
    }
    if (found.empty()) {
        return failure("no {} with prefix or ID \"{}\" found", nouns, typed);
    }
    return failure("Prefix \"{}\" matched multiple {}:\n{}", typed, nouns, join(found, "\n"));
}

/// The CSI volume that the first argument names. Users choose these IDs, so a prefix is not enough:
/// "data-1" may be gone and "data-10" be another volume.
Result<std::string> csi_id(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    NL_TRY(const Value answer, api.get({"volumes"}, {{"type", "csi"}, {"prefix", typed}}));
    std::vector<std::string> found;
    for (const Doc item : Doc(answer).list()) {
        found.push_back(item["ID"].text());
    }
    if (std::ranges::count(found, typed) > 0) {
        return typed;
    }
    if (found.empty()) {
        return failure("no volumes with prefix or ID \"{}\" found", typed);
    }
    return failure(
        "there is no volume \"{}\". If you mean one of these, give its full ID:\n{}",
        typed,
        join(found, "\n")
    );
}

/// Returns the volumes that have the argument as their name, each with its "Type". There are none
/// if it is a volume's whole ID.
Result<Value::List> volumes_with_name(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    Value::List out;
    for (const char* kind : {"csi", "host"}) {
        if (context.flags().given("type") && kind_of(context) != kind) {
            continue;
        }
        NL_TRY(const Value volumes, api.find_if_allowed({"volumes"}, {{"type", kind}}));
        for (const Doc volume : Doc(volumes).list()) {
            if (volume["ID"].text() == typed) {
                return Value::List();
            }
            if (volume["Name"].text() == typed && !typed.empty()) {
                Value::Map fields = volume.map();
                fields["Type"] = kind;
                out.emplace_back(std::move(fields));
            }
        }
    }
    return out;
}

Result<int> delete_named_volume(Context& context, Api& api, const Value::List& named) {
    if (named.size() > 1) {
        std::string ids;
        for (const Doc one : named) {
            ids += fmt::format("\n-type {} {}", one["Type"].text(), one["ID"].text());
        }
        return failure(
            "Several volumes are named \"{}\", so give one's ID:{}", context.argument(0), ids
        );
    }
    const Doc volume(named.front());
    const std::string id = volume["ID"].text();
    const std::string question =
        fmt::format("Delete volume \"{}\" ({}) and its data?", context.argument(0), id);
    if (!context.on("yes") && context.declined(question, "Nothing was deleted.")) {
        return 1;
    }
    api.use_namespace(volume["Namespace"].text());
    const std::string path = volume["Type"].text() == "host"
                                 ? api_path({"volume", "host", id})
                                 : api_path({"volume", "csi", id, "delete"});
    return remove(
        context,
        path,
        context.query({{"force", "force"}}),
        fmt::format("Successfully deleted volume \"{}\"!", id)
    );
}

Result<int> delete_volume(Context& context, Api& api) {
    NL_TRY_OR(const Value::List named, volumes_with_name(context, api), "Error querying volumes");
    if (!named.empty()) {
        return delete_named_volume(context, api, named);
    }
    std::string id = context.argument(0);
    if (kind_of(context) == "host") {
        NL_TRY(id, whole_id(context, api_path({"volumes"}), "host", "volumes"));
    } else {
        NL_TRY_OR(id, csi_id(context, api), "Could not find existing CSI volume to delete");
    }
    const Query query = context.query({{"force", "force"}});
    const std::string path = kind_of(context) == "host" ? api_path({"volume", "host", id})
                                                        : api_path({"volume", "csi", id, "delete"});
    return remove(context, path, query, fmt::format("Successfully deleted volume \"{}\"!", id));
}

Result<int> deregister_volume(Context& context, Api& api) {
    NL_TRY_OR(
        const std::string id, csi_id(context, api), "Could not find existing volume to deregister"
    );
    const Query query = context.query({{"force", "force"}});
    return remove(
        context,
        api_path({"volume", "csi", id}),
        query,
        fmt::format("Successfully deregistered volume \"{}\"!", id),
        "deregistering"
    );
}

Result<int> detach_volume(Context& context, Api& api) {
    NL_TRY(const Value node, find_by_id(context, api, IdNoun::Node, context.argument(1)));
    NL_TRY_OR(
        const std::string id, csi_id(context, api), "Could not find existing volume to detach"
    );
    return remove(
        context,
        api_path({"volume", "csi", id, "detach"}),
        {{"node", Doc(node)["ID"].text()}},
        fmt::format("Successfully detached volume \"{}\"!", id),
        "detaching"
    );
}

Result<int> list_claims(Context& context, Api& api) {
    Query query =
        context.query({{"job", "job_id"}, {"group", "task_group"}, {"volume-name", "volume_name"}});
    if (!context.argument(0).empty()) {
        query.emplace_back("prefix", context.argument(0));
    }
    const Listing listing{
        .path = {"volumes", "claims"},
        .query = std::move(query),
        .error_prefix = "Error querying task group host volume claims",
        .shape = "[]TaskGroupHostVolumeClaim",
        .none = "No task group host volume claims found",
        .columns =
            {{"ID", "ID", context.id_cell()},
             {"Namespace", "Namespace"},
             {"Job ID", "JobID"},
             {"Volume ID", "VolumeID", context.id_cell()},
             {"Volume Name", "VolumeName"},
             {"Node", "NodeName"}},
    };
    return list_objects(context, api, listing);
}

Result<int> delete_claim(Context& context) {
    NL_TRY(
        const std::string id, whole_id(context, api_path({"volumes", "claims"}), "host", "claims")
    );

    if (!context.on("y")) {
        if (!context.env().in_is_terminal) {
            return failure("This command requires -y option when running in non-interactive mode");
        }
        context.ui().warn(
            "The allocation that holds this claim may get another volume when it is placed again."
        );
        const auto code = context.declined(
            fmt::format("Are you sure you want to delete task group host volume claim {}?", id),
            "Cancelling claim deletion"
        );
        if (code) {
            return *code;
        }
    }
    return remove(
        context,
        api_path({"volumes", "claim", id}),
        {},
        fmt::format("Task group host volume claim {} successfully deleted", id)
    );
}

FlagSpec secret_flag() {
    return list_flag("secret", "A secret for the plugin: key=value.");
}

}  // namespace

void add_volume_commands(Registry& registry) {
    registry.add("volume status", "List volumes or show one", show_volume)
        .usage("[options] [<id>]")
        .arguments(0, 1, "either no arguments or one: <id>")
        .help("Lists volumes, or shows the one whose id begins with the argument.")
        .example("volume status -type host")
        .example("volume status 5a1c")
        .flags(object_flags())
        .text_flag("type", "The volume type: host or csi. Defaults to both.")
        .text_flag("node", "Show only the host volumes of this node.")
        .text_flag("node-pool", "Show only the host volumes of this node pool.")
        .bool_flag("short", "Show only basic volume information.")
        .flag(verbose_flag());

    registry.add("volume delete", "Delete a volume and its data", delete_volume)
        .argument("vol id")
        .help(
            "Deletes a volume and its data permanently. Instead of an ID, you can give a name that "
            "only one volume has. The command then asks for confirmation."
        )
        .example("volume delete shop_data")
        .example("volume delete -type host 5a1c")
        .text_flag("type", "The volume type: host or csi.", "csi")
        .bool_flag("force", "Delete the volume even if its node is lost.")
        .bool_flag("yes", "Delete a volume by its name without asking.")
        .flag(secret_flag());

    registry.add("volume deregister", "Deregister a CSI volume", deregister_volume)
        .argument("vol id")
        .usage("[options] <id>")
        .help("Removes a CSI volume from the cluster without deleting its data.")
        .example("volume deregister database")
        .bool_flag("force", "Deregister the volume even if terminal allocations still have claims.")
        .flag(secret_flag());

    registry.add("volume detach", "Detach a CSI volume from a node", detach_volume)
        .usage("[options] <vol id> <node id>")
        .arguments(2, 2, "two arguments: <vol id> <node id>")
        .help(
            "Detaches a CSI volume from a node on which its allocations have stopped. It does not "
            "wait for a node that is lost or cannot unmount the volume."
        )
        .example("volume detach database 46f1")
        .flag(secret_flag());

    registry.add("volume claim list", "List claims to sticky host volumes", list_claims)
        .usage("[options] [<claim id>]")
        .arguments(0, 1, "either no arguments or one: <claim id>")
        .help("Lists the claims of task groups on sticky host volumes.")
        .example("volume claim list -job db")
        .flags(object_flags())
        .text_flag("job", "Filter by job.")
        .text_flag("group", "Filter by group.")
        .text_flag("volume-name", "Filter by volume name.")
        .flag(verbose_flag());

    registry.add("volume claim delete", "Delete a claim on a host volume", delete_claim)
        .argument("id")
        .help("Deletes a claim, which allows the group to be placed elsewhere.")
        .example("volume claim delete 5a1c")
        .bool_flag("y", "Do not prompt for confirmation.")
        .flag(secret_flag());

    registry.add("plugin status", "List CSI plugins or show one", show_csi_plugins)
        .usage("[options] [<plugin>]")
        .arguments(0, 1, "either no arguments or one: <plugin>")
        .help("Lists CSI plugins, or shows one.")
        .example("plugin status ebs")
        .flags(object_flags())
        .text_flag("type", "The plugin type. Only csi is supported.")
        .bool_flag("short", "Omit the allocations.")
        .flag(verbose_flag());
}

}  // namespace nl::cli
