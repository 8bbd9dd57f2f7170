// Volumes, their claims, and CSI plugins.
#include "cli/context.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace nl::cli {
namespace {

std::string ratio(Doc one, const char* what) {
    return fmt::format(
        "{}/{}",
        one[fmt::format("{}Healthy", what)].integer(),
        one[fmt::format("{}Expected", what)].integer()
    );
}

Query type_query(const Context& context, const char* type) {
    Query query{{"type", type}};
    for (const auto& [flag, name] :
         {std::pair("node", "node_id"), std::pair("node-pool", "node_pool")}) {
        if (!context.text(flag).empty()) {
            query.emplace_back(name, context.text(flag));
        }
    }
    return query;
}

std::string host_volume_table(const Context& context, const Value::List& volumes) {
    std::vector<Row> rows{{"ID", "Name", "Namespace", "Plugin ID", "Node ID", "Node Pool", "State"}
    };
    for (const Value& item : volumes) {
        const Doc one(item);
        rows.push_back(
            {short_id(one["ID"].text(), context.id_length()),
             one["Name"].text(),
             one["Namespace"].text(),
             one["PluginID"].text(),
             short_id(one["NodeID"].text(), context.id_length()),
             one["NodePool"].text(),
             one["State"].text()}
        );
    }
    return table(rows);
}

void show_host_volumes(const Context& context, const Value::List& volumes) {
    context.ui().line(host_volume_table(context, volumes));
}

std::string csi_volume_table(const Value::List& volumes) {
    std::vector<Row> rows{{"ID", "Name", "Namespace", "Plugin ID", "Schedulable", "Access Mode"}};
    for (const Value& item : volumes) {
        const Doc one(item);
        rows.push_back(
            {one["ID"].text(),
             one["Name"].text(),
             one["Namespace"].text(),
             one["PluginID"].text(),
             one["Schedulable"].flag() ? "true" : "false",
             one["AccessMode"].text()}
        );
    }
    return table(rows);
}

void show_csi_volumes(const Context& context, const Value::List& volumes) {
    context.ui().line(csi_volume_table(volumes));
}

/// The volumes of one kind; the failure is printed.
std::optional<Value> volumes_of(
    Context& context, Api& api, const char* kind, const std::string& prefix = ""
) {
    Query query = type_query(context, kind);
    if (!prefix.empty()) {
        query.emplace_back("prefix", prefix);
    }
    auto answer = api.get(api_path({"volumes"}), std::move(query));
    if (!answer) {
        context.fail("Error querying {} volumes: {}", kind, answer.error().message);
        return std::nullopt;
    }
    if (Value::List* list = answer->as_list()) {
        std::ranges::sort(*list, {}, [](const Value& item) { return Doc(item)["ID"].text(); });
    }
    return std::move(*answer);
}

int list_kind(Context& context, Api& api, const char* kind) {
    const bool host = std::string_view(kind) == "host";
    if (!context.wants_object()) {
        context.ui().line(
            context.ui().bold(host ? "Dynamic Host Volumes" : "Container Storage Interface")
        );
    }
    const auto found = volumes_of(context, api, kind);
    if (!found) {
        return 1;
    }
    const Value::List& volumes = Doc(*found).list();
    if (volumes.empty()) {
        context.fail("No {} volumes", host ? "dynamic host" : "CSI");
        return 0;
    }
    if (context.wants_object()) {
        return context.print_object(*found, host ? "[]HostVolumeStub" : "[]CSIVolumeListStub");
    }
    if (host) {
        show_host_volumes(context, volumes);
    } else {
        show_csi_volumes(context, volumes);
    }
    return 0;
}

std::string yes_no(Doc value) {
    return value.flag() ? "true" : "false";
}

void show_volume_details(const Context& context, Doc one, bool host) {
    const auto number = [&](const char* key) { return fmt::format("{}", one[key].integer()); };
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
    } else {
        add("External ID", one["ExternalID"].text());
        add("Plugin ID", one["PluginID"].text());
        add("Provider", one["Provider"].text());
        add("Version", one["ProviderVersion"].text());
        add("Capacity", size("Capacity"));
        add("Schedulable", yes_no(one["Schedulable"]));
        add("Controllers Healthy", number("ControllersHealthy"));
        add("Controllers Expected", number("ControllersExpected"));
        add("Nodes Healthy", number("NodesHealthy"));
        add("Nodes Expected", number("NodesExpected"));
        add("Access Mode", one["AccessMode"].text());
        add("Attachment Mode", one["AttachmentMode"].text());
        add("Mount Options", one["MountOptions"]["FSType"].text());
    }
    context.ui().line(key_values(pairs));
    if (context.on("short")) {
        return;
    }
    std::vector<Row> rows{{"Access Mode", "Attachment Mode"}};
    for (const Value& item : one["RequestedCapabilities"].list()) {
        rows.push_back({Doc(item)["AccessMode"].text(), Doc(item)["AttachmentMode"].text()});
    }
    context.ui().section("Capabilities");
    context.ui().line(table(rows));
    context.ui().section("Allocations");
    context.ui().line(allocation_table(context, one["Allocations"].list()));
}

/// The volume of that kind whose id (of host volumes also whose name) begins so; nothing after
/// having said why in `trouble`.
std::optional<Value> find_volume(
    Context& context, Api& api, const char* kind, const std::string& typed, std::string& trouble
) {
    const auto answer = api.get(api_path({"volumes"}), {{"type", kind}, {"prefix", typed}});
    if (!answer) {
        trouble = fmt::format("Error listing {} volumes: {}", kind, answer.error().message);
        return std::nullopt;
    }
    const Value::List& found = Doc(*answer).list();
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
        trouble = fmt::format(
            "Error listing {} volumes: no volumes with prefix or ID \"{}\" found", kind, typed
        );
        return std::nullopt;
    }
    trouble = fmt::format(
        "Prefix matched multiple {} volumes\n\n{}",
        kind,
        std::string_view(kind) == "host" ? host_volume_table(context, found)
                                         : csi_volume_table(found)
    );
    return std::nullopt;
}

int show_volume(Context& context) {
    const std::string typed = context.argument(0);
    const std::string type = context.text("type");
    const bool narrowed = !context.text("node").empty() || !context.text("node-pool").empty();
    if (!type.empty() && type != "host" && type != "csi") {
        return context.fail("No such volume type \"{}\"", type);
    }
    if (type == "csi" && narrowed) {
        return context.fail("-node and -node-pool can only be used with -type host");
    }
    if (!typed.empty() && narrowed) {
        return context.fail("-node or -node-pool options can only be used when no ID is provided");
    }
    Api* api = context.api();
    if (api == nullptr || context.refuses_two_forms()) {
        return 1;
    }
    if (typed.empty() && !type.empty()) {
        return list_kind(context, *api, type.c_str());
    }
    if (typed.empty()) {
        const int host = list_kind(context, *api, "host");
        context.line("");
        return std::max(host, list_kind(context, *api, "csi"));
    }
    std::vector<std::string> troubles;
    for (const char* kind : {"host", "csi"}) {
        if (!type.empty() && type != kind) {
            continue;
        }
        std::string trouble;
        const auto stub = find_volume(context, *api, kind, typed, trouble);
        if (!stub) {
            troubles.push_back(std::move(trouble));
            continue;
        }
        const std::string id = Doc(*stub)["ID"].text();
        const auto answer = api->get(
            api_path({"volume", kind, id}), {{"namespace", Doc(*stub)["Namespace"].text()}}
        );
        if (!answer) {
            return context.fail("Error querying {} volume: {}", kind, answer.error().message);
        }
        if (context.wants_object()) {
            return context.print_object(
                *answer, std::string_view(kind) == "host" ? "HostVolume" : "CSIVolume"
            );
        }
        show_volume_details(context, *answer, std::string_view(kind) == "host");
        return 0;
    }
    return context.fail("{}", join(troubles, "\n"));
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

int remove(Context& context, const std::string& path, Query query, const std::string& done) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto reply = api->exchange("DELETE", path, std::move(query), {}, secrets_header(context));
    if (!reply) {
        return context.fail("Error deleting volume: {}", reply.error().message);
    }
    if (reply->status != 200) {
        return context.fail(
            "Error deleting volume: Unexpected response code: {} ({})", reply->status, reply->body
        );
    }
    context.ui().line(done);
    return 0;
}

/// The whole id for the beginning of one, as lists show it. Nothing after saying why not.
std::optional<std::string> whole_id(
    Context& context, const std::string& path, const char* type, const char* nouns
) {
    constexpr std::size_t kIdChars = 36;
    const std::string typed = context.argument(0);
    Api* api = context.api();
    if (api == nullptr || typed.size() >= kIdChars) {
        return api == nullptr ? std::nullopt : std::optional(typed);
    }
    const auto answer = api->get(path, {{"type", type}, {"prefix", typed}});
    if (!answer) {
        context.fail("Error querying {}: {}", nouns, answer.error().message);
        return std::nullopt;
    }
    std::vector<std::string> found;
    for (const Value& item : Doc(*answer).list()) {
        if (const std::string id = Doc(item)["ID"].text(); id.starts_with(typed)) {
            found.push_back(id);
        }
    }
    if (found.size() == 1) {
        return found.front();
    }
    if (found.empty()) {
        context.fail("no {} with prefix or ID \"{}\" found", nouns, typed);
    } else {
        context.fail("Prefix \"{}\" matched multiple {}:\n{}", typed, nouns, join(found, "\n"));
    }
    return std::nullopt;
}

int delete_volume(Context& context) {
    std::string id = context.argument(0);
    if (kind_of(context) == "host") {
        const auto whole = whole_id(context, api_path({"volumes"}), "host", "volumes");
        if (!whole) {
            return 1;
        }
        id = *whole;
    }
    Query query;
    if (context.on("force")) {
        query.emplace_back("force", "true");
    }
    const std::string path = kind_of(context) == "host" ? api_path({"volume", "host", id})
                                                        : api_path({"volume", "csi", id, "delete"});
    return remove(context, path, query, fmt::format("Successfully deleted volume \"{}\"!", id));
}

int deregister_volume(Context& context) {
    const std::string id = context.argument(0);
    Query query;
    if (context.on("force")) {
        query.emplace_back("force", "true");
    }
    return remove(
        context,
        api_path({"volume", "csi", id}),
        query,
        fmt::format("Successfully deregistered volume \"{}\"!", id)
    );
}

int detach_volume(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto node = find_by_id(context, *api, IdNoun::Node, context.argument(1));
    if (!node) {
        return 1;
    }
    return remove(
        context,
        api_path({"volume", "csi", context.argument(0), "detach"}),
        {{"node", Doc(*node)["ID"].text()}},
        fmt::format("Successfully detached volume \"{}\"!", context.argument(0))
    );
}

int list_claims(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    for (const auto& [flag, name] :
         {std::pair("job", "job_id"),
          std::pair("group", "task_group"),
          std::pair("volume-name", "volume_name")}) {
        if (!context.text(flag).empty()) {
            query.emplace_back(name, context.text(flag));
        }
    }
    if (!context.argument(0).empty()) {
        query.emplace_back("prefix", context.argument(0));
    }
    const auto answer = api->get(api_path({"volumes", "claims"}), query);
    if (!answer) {
        return context.fail(
            "Error querying task group host volume claims: {}", answer.error().message
        );
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "[]TaskGroupHostVolumeClaim");
    }
    if (Doc(*answer).list().empty()) {
        context.line("No task group host volume claims found");
        return 0;
    }
    std::vector<Row> rows{{"ID", "Namespace", "Job ID", "Volume ID", "Volume Name"}};
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        rows.push_back(
            {short_id(one["ID"].text(), context.id_length()),
             one["Namespace"].text(),
             one["JobID"].text(),
             short_id(one["VolumeID"].text(), context.id_length()),
             one["VolumeName"].text()}
        );
    }
    context.ui().line(table(rows));
    return 0;
}

int delete_claim(Context& context) {
    const auto whole = whole_id(context, api_path({"volumes", "claims"}), "host", "claims");
    if (!whole) {
        return 1;
    }
    const std::string& id = *whole;
    if (!context.on("y")) {
        if (!context.env().in_is_terminal) {
            return context.fail(
                "This command requires -y option when running in non-interactive mode"
            );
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

int show_plugins(Context& context) {
    if (!context.text("type").empty() && context.text("type") != "csi") {
        return context.usage_error(fmt::format("Unsupported plugin type: {}", context.text("type"))
        );
    }
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string id = context.argument(0);
    if (!id.empty()) {
        const auto answer = api->get(api_path({"plugin", "csi", id}));
        if (!answer) {
            return context.fail("Error querying plugin: {}", answer.error().message);
        }
        if (context.wants_object()) {
            return context.print_object(*answer, "CSIPlugin");
        }
        const Doc one(*answer);
        context.ui().line(key_values({
            {"ID", one["ID"].text()},
            {"Provider", one["Provider"].text()},
            {"Version", one["Version"].text()},
            {"Controllers Healthy/Expected", ratio(one, "Controllers")},
            {"Nodes Healthy/Expected", ratio(one, "Nodes")},
        }));
        if (!context.on("short")) {
            context.ui().section("Allocations");
            const Value::List& allocs = one["Allocations"].list();
            context.ui().line(
                allocs.empty() ? std::string("No allocations placed")
                               : allocation_table(context, allocs)
            );
        }
        return 0;
    }
    const auto answer = api->get(api_path({"plugins"}), {{"type", "csi"}});
    if (!answer) {
        return context.fail("Error querying CSI plugins: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer, "[]CSIPluginListStub");
    }
    context.line("{}", context.ui().bold("Container Storage Interface"));
    if (Doc(*answer).list().empty()) {
        context.ui().error("No CSI plugins");
        return 0;
    }
    std::vector<Row> rows{
        {"ID", "Provider", "Controllers Healthy/Expected", "Nodes Healthy/Expected"}
    };
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        rows.push_back(
            {one["ID"].text(),
             one["Provider"].text(),
             ratio(one, "Controllers"),
             ratio(one, "Nodes")}
        );
    }
    context.ui().line(table(rows));
    return 0;
}

FlagSpec text_flag(const char* name, const char* help, const char* fallback = "") {
    return {.name = name, .kind = FlagKind::Text, .help = help, .fallback = fallback};
}
FlagSpec bool_flag(const char* name, const char* help) {
    return {.name = name, .kind = FlagKind::Bool, .help = help};
}

}  // namespace

std::vector<Command> volume_commands() {
    const FlagSpec secret{
        .name = "secret", .kind = FlagKind::List, .help = "A secret for the plugin: key=value."
    };
    const ArgumentRule one{.least = 1, .most = 1, .words = "one argument: <vol id>"};
    std::vector<Command> out;
    out.push_back({
        .path = "volume status",
        .usage = "[options] [<id>]",
        .synopsis = "List volumes or show one",
        .help = "Lists volumes, or shows the one whose id begins with the argument.\n\n"
                "Examples:\n\n"
                "  $ nomad-lite volume status -type host\n"
                "  $ nomad-lite volume status 5a1c",
        .flags = object_flags() +
                 std::vector<FlagSpec>{
                     text_flag("type", "host or csi; both unless given."),
                     text_flag("node", "Host volumes of this node."),
                     text_flag("node-pool", "Host volumes of this pool."),
                     bool_flag("short", "Only the volume."),
                     bool_flag("verbose", "Show whole ids."),
                 },
        .arguments = {.least = 0, .most = 1, .words = "either no arguments or one: <id>"},
        .run = show_volume,
    });
    out.push_back({
        .path = "volume delete",
        .usage = "[options] <vol id>",
        .synopsis = "Delete a volume and what it holds",
        .help = "Deletes a volume. What it holds is gone.\n\n"
                "Example:\n\n  $ nomad-lite volume delete -type host 5a1c",
        .flags =
            {text_flag("type", "host or csi.", "csi"),
             bool_flag("force", "Even if its node is lost."),
             secret},
        .arguments = one,
        .run = delete_volume,
    });
    out.push_back({
        .path = "volume deregister",
        .usage = "[options] <id>",
        .synopsis = "Forget a CSI volume",
        .help = "Forgets a CSI volume without deleting it.\n\n"
                "Example:\n\n  $ nomad-lite volume deregister database",
        .flags = {bool_flag("force", "Even if it is claimed."), secret},
        .arguments = one,
        .run = deregister_volume,
    });
    out.push_back({
        .path = "volume detach",
        .usage = "[options] <vol id> <node id>",
        .synopsis = "Detach a CSI volume from a node",
        .help = "Detaches a CSI volume from a node that does not use it any more.\n\n"
                "Example:\n\n  $ nomad-lite volume detach database 46f1",
        .flags = {secret},
        .arguments = {.least = 2, .most = 2, .words = "two arguments: <vol id> <node id>"},
        .run = detach_volume,
    });
    out.push_back({
        .path = "volume claim list",
        .usage = "[options] [<claim id>]",
        .synopsis = "List claims to sticky host volumes",
        .help = "Lists which groups hold on to which host volumes.\n\n"
                "Example:\n\n  $ nomad-lite volume claim list -job db",
        .flags = object_flags() +
                 std::vector<FlagSpec>{
                     text_flag("job", "Of this job."),
                     text_flag("group", "Of this group."),
                     text_flag("volume-name", "To this volume."),
                     bool_flag("verbose", "Show whole ids."),
                 },
        .arguments = {.least = 0, .most = 1, .words = "either no arguments or one: <claim id>"},
        .run = list_claims,
    });
    out.push_back({
        .path = "volume claim delete",
        .usage = "[options] <id>",
        .synopsis = "Let go of a host volume",
        .help = "Deletes a claim; the group may be placed elsewhere then.\n\n"
                "Example:\n\n  $ nomad-lite volume claim delete 5a1c",
        .flags = {bool_flag("y", "Do not ask."), secret},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <id>"},
        .run = delete_claim,
    });
    out.push_back({
        .path = "plugin status",
        .usage = "[options] [<plugin>]",
        .synopsis = "List CSI plugins or show one",
        .help = "Lists CSI plugins, or shows one.\n\n"
                "Example:\n\n  $ nomad-lite plugin status ebs",
        .flags = object_flags() +
                 std::vector<FlagSpec>{
                     text_flag("type", "csi."),
                     bool_flag("short", "Without allocations."),
                     bool_flag("verbose", "Show whole ids."),
                 },
        .arguments = {.least = 0, .most = 1, .words = "either no arguments or one: <plugin>"},
        .run = show_plugins,
    });
    return out;
}

}  // namespace nl::cli
