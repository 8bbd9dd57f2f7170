// `volume move` starts a move, which the leader executes, and follows it.
#include "cli/volume/volume_move.h"

#include "cli/operations/follow_operation.h"
#include "cli/requests/lookup.h"
#include "model/allocation/volume_claim.h"
#include "model/docker_volumes.h"
#include "wire/json.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// A shorter argument is more likely a mistyped name than the beginning of an ID.
constexpr std::size_t kMovedIdPrefixMin = 8;

Result<int> cancel_volume_move(Context& context, Api& api, Doc volume) {
    const Value::Map body{{"VolumeID", volume["ID"].value()}, {"Cancel", true}};
    NL_TRY_OR(Value started, request_operation(api, "move", body), "Error cancelling the move");
    NL_TRY_VOID(follow_operation(context, api, std::move(started)));
    NL_TRY(const Value after, api.get({"volume", "host", volume["ID"].text()}));
    context.line(
        "No move of \"{}\" is in progress any more; the data is on node {}",
        volume["Name"].text(),
        short_id(Doc(after)["NodeID"].text(), IdLength::Short)
    );
    return 0;
}

Result<int> run_volume_move(Context& context, Api& api) {
    if (context.arguments().size() != (context.on("cancel") ? 1U : 2U)) {
        return context.usage_error("Give a volume and a node, or -cancel and a volume");
    }
    NL_TRY(const Value volume, find_host_volume(api, context.argument(0)));
    if (context.on("cancel")) {
        return cancel_volume_move(context, api, volume);
    }
    NL_TRY(const Value node, find_volume_node(api, context.argument(1)));
    const Value::Map body{
        {"VolumeID", Doc(volume)["ID"].value()},
        {"NodeID", Doc(node)["ID"].value()},
        {"Force", context.on("force")}
    };
    const std::string name = Doc(volume)["Name"].text();
    NL_TRY_OR(Value started, request_operation(api, "move", body), "Error moving \"{}\"", name);
    if (context.on("detach")) {
        context.line("Started the move; run this command without -detach to follow it");
        return 0;
    }
    NL_TRY(const Value ended, follow_operation(context, api, std::move(started)));
    NL_TRY_VOID_OR(operation_result(ended), "Error moving \"{}\"", name);
    return 0;
}

/// The Docker volume that keeps an imported compose project on its node; empty if there is none.
std::string pinning_docker_volume(Doc job, Doc group) {
    const bool is_imported =
        group["Name"].text() == job["ID"].text() &&
        std::ranges::any_of(group["Constraints"].list(), [](const Value& constraint) {
            return Doc(constraint)["LTarget"].text() == model::kImportedProjectConstraint;
        });
    for (const Doc task : group["Tasks"].list()) {
        for (const Doc mount : task["Config"]["mount"].list()) {
            if (is_imported && mount["type"].text() == "volume" &&
                !mount["source"].text().empty() &&
                mount["volume_options"].at(0)["driver_config"].is_null()) {
                return mount["source"].text();
            }
        }
    }
    return "";
}

bool waits_for_static_volume(
    Doc job, const std::string& group, const std::string& label, const std::string& name, Doc node
) {
    const auto typed = wire::from_value<model::Job>(job.value());
    return typed && node["Attributes"][model::portable_volume_attribute(name)].is_null() &&
           std::ranges::any_of(typed->task_groups, [&](const model::TaskGroup& one) {
               return one.name == group && one.volumes.contains(label) &&
                      model::claims_volume(*typed, one, one.volumes.at(label));
           });
}

}  // namespace

Result<Value> find_host_volume(Api& api, const std::string& typed) {
    NL_TRY(const Value listed, api.get({"volumes"}, {{"type", "host"}, {"prefix", typed}}));
    Value::List found = Doc(listed).list();
    const bool is_name = std::ranges::any_of(found, [&](const Value& one) {
        return Doc(one)["Name"].text() == typed;
    });
    std::erase_if(found, [&](const Value& one) {
        return is_name
                   ? Doc(one)["Name"].text() != typed
                   : typed.size() < kMovedIdPrefixMin || !Doc(one)["ID"].text().starts_with(typed);
    });
    if (found.empty()) {
        return failure(
            "There is no dynamic host volume \"{}\"; `volume status -type host` lists them", typed
        );
    }
    if (found.size() > 1) {
        std::vector<std::string> choices;
        for (const Doc one : found) {
            choices.push_back(fmt::format(
                "{} on node {}", one["ID"].text(), short_id(one["NodeID"].text(), IdLength::Short)
            ));
        }
        return failure(
            "Several volumes match \"{}\". Give the ID of one:\n{}", typed, join(choices, "\n")
        );
    }
    const Doc stub(found.front());
    api.use_namespace(stub["Namespace"].text());
    return api.get({"volume", "host", stub["ID"].text()});
}

Result<Value> find_volume_node(Api& api, const std::string& typed) {
    NL_TRY(const Value nodes, api.get({"nodes"}));
    Value::List named;
    Value::List prefixed;
    for (const Value& node : Doc(nodes).list()) {
        if (Doc(node)["Name"].text() == typed) {
            named.push_back(node);
        } else if (!typed.empty() && Doc(node)["ID"].text().starts_with(typed)) {
            prefixed.push_back(node);
        }
    }
    if (named.size() > 1) {
        // A replaced machine often has the name of its predecessor.
        std::erase_if(named, [](const Value& node) {
            return Doc(node)["Status"].text() == "down";
        });
    }
    const Value::List& found = named.empty() ? prefixed : named;
    if (found.size() != 1) {
        return found.empty() ? failure("there is no node \"{}\"", typed)
                             : failure("several nodes match \"{}\": give the ID of one", typed);
    }
    return found.front();
}

void warn_of_pinned_jobs(const Context& context, Api& api, Doc node) {
    if (node["HostVolumes"].map().empty() &&
        node["Attributes"]["driver.docker.volumes.enabled"].is_null()) {
        return;
    }
    const Value allocations = api.get_for_display({"node", node["ID"].text(), "allocations"});
    std::set<std::string> warnings;
    for (const Doc alloc : Doc(allocations).list()) {
        const Doc job = alloc["Job"];
        const std::string status = alloc["ClientStatus"].text();
        if ((status != "running" && status != "pending") || job["Type"].text() != "service") {
            continue;
        }
        const Doc group = job_group(job, alloc["TaskGroup"].text());
        const std::string instance = alloc["Name"].text();
        const std::string index = instance.substr(std::min(instance.rfind('['), instance.size()));
        const std::string ns = alloc["Namespace"].text();
        for (const auto& [label, value] : group["Volumes"].map()) {
            const Doc request(value);
            const std::string name =
                request["Source"].text() + (request["PerAlloc"].flag() ? index : "");
            if (request["Type"].text() == "host" &&
                !node["HostVolumes"][name]["ID"].text().empty()) {
                warnings.insert(fmt::format(
                    "Job \"{}\" has its data in the volume \"{}\" on this node, so the drain stops "
                    "it last. To move both, which stops it briefly: {} volume move {}{} NODE",
                    job["ID"].text(),
                    name,
                    context.program(),
                    ns == "default" ? "" : "-namespace " + ns + " ",
                    name
                ));
            } else if (waits_for_static_volume(job, group["Name"].text(), label, name, node)) {
                warnings.insert(fmt::format(
                    "Instance \"{}\" has its data in the static volume \"{}\" on this node, so the "
                    "drain stops it last, and it waits until the node is eligible again. To let "
                    "it start on another node's volume, find its claim with `{} volume claim "
                    "list`, and delete it.",
                    instance,
                    name,
                    context.program()
                ));
            } else if (request["Type"].text() == "host" && !request["ReadOnly"].flag()) {
                warnings.insert(fmt::format(
                    "Job \"{}\" uses this node's volume \"{}\". Unless another node has one of "
                    "that name, the drain stops it last.",
                    job["ID"].text(),
                    name
                ));
            }
        }
        if (const std::string name = pinning_docker_volume(job, group); !name.empty()) {
            warnings.insert(fmt::format(
                "Job \"{}\" has its data in the Docker volume \"{}\" on this node, and cannot "
                "leave, so the drain stops it last. Generate its job file again and run it; "
                "`volume move` can then move it.",
                job["ID"].text(),
                name
            ));
        }
    }
    for (const std::string& warning : warnings) {
        context.ui().warn(warning);
    }
}

void add_volume_move_commands(Registry& registry) {
    registry.add("volume move", "Move a host volume to another node", run_volume_move)
        .usage("[options] <volume> <node>")
        .arguments(1, 2, "two arguments: <volume> <node>")
        .help(
            "Copies a dynamic host volume to the node while its jobs run. Then it stops them, "
            "copies the last changes, verifies the copy, and starts them there. Volumes that one "
            "group uses move together. The cluster continues if the command is interrupted; run it "
            "again to follow the move."
        )
        .example("volume move db node2")
        .example("volume move -cancel db")
        .bool_flag("cancel", "Cancel an unfinished move, and keep the volume where it is.")
        .bool_flag("detach", "Do not wait for the move to finish.")
        .bool_flag("force", "Move it even if its jobs cannot run on that node now.");
}

}  // namespace nl::cli
