// Status output for CSI plugins and the CSI-specific parts of volumes.
#include "cli/output/tables.h"
#include "cli/volume/csi.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::cli {
namespace {

/// The maximum number of pages of external volumes to list.
constexpr int kExternalPagesMax = 1000;

std::string healthy_of_expected(Doc one, const char* what) {
    return fmt::format(
        "{}/{}",
        one[fmt::format("{}Healthy", what)].integer(),
        one[fmt::format("{}Expected", what)].integer()
    );
}

std::string segments_text(Doc topology) {
    std::vector<std::string> parts;
    for (const auto& [key, value] : topology["Segments"].map()) {
        parts.push_back(fmt::format("{}={}", key, Doc(value).text()));
    }
    return join(parts, ",");
}

using AbilityNames = std::initializer_list<std::pair<const char*, const char*>>;

void show_abilities(
    const Context& context, const char* title, Doc info, Doc can, AbilityNames names
) {
    if (can.is_null()) {
        return;
    }
    context.ui().section(title);
    for (const auto& [name, field] : names) {
        if (can[field].flag() || info[field].flag()) {
            context.line("  {}", name);
        }
    }
}

Doc first_report(Doc reports) {
    return reports.map().empty() ? Doc() : Doc(reports.map().begin()->second);
}

void show_plugin_abilities(const Context& context, Doc plugin) {
    const Doc controller = first_report(plugin["Controllers"]);
    show_abilities(
        context,
        "Controller Capabilities",
        controller,
        controller["ControllerInfo"],
        {{"ATTACH_READONLY", "SupportsReadOnlyAttach"},
         {"CLONE_VOLUME", "SupportsClone"},
         {"CONTROLLER_ATTACH_DETACH", "SupportsAttachDetach"},
         {"CREATE_DELETE_SNAPSHOT", "SupportsCreateDeleteSnapshot"},
         {"CREATE_DELETE_VOLUME", "SupportsCreateDelete"},
         {"EXPAND_VOLUME", "SupportsExpand"},
         {"GET_CAPACITY", "SupportsGetCapacity"},
         {"GET_VOLUME", "SupportsGet"},
         {"LIST_SNAPSHOTS", "SupportsListSnapshots"},
         {"LIST_VOLUMES", "SupportsListVolumes"},
         {"LIST_VOLUMES_PUBLISHED_NODES", "SupportsListVolumesAttachedNodes"},
         {"VOLUME_CONDITION", "SupportsCondition"}}
    );
    const Doc node = first_report(plugin["Nodes"]);
    show_abilities(
        context,
        "Node Capabilities",
        node,
        node["NodeInfo"],
        {{"EXPAND_VOLUME", "SupportsExpand"},
         {"GET_VOLUME_STATS", "SupportsStats"},
         {"STAGE_UNSTAGE_VOLUME", "RequiresNodeStageVolume"},
         {"VOLUME_ACCESSIBILITY_CONSTRAINTS", "RequiresTopologies"},
         {"VOLUME_CONDITION", "SupportsCondition"}}
    );
    std::vector<Row> rows{{"Node ID", "Accessible Topology"}};
    for (const auto& [id, report] : plugin["Nodes"].map()) {
        const std::string segments = segments_text(Doc(report)["NodeInfo"]["AccessibleTopology"]);
        if (!segments.empty()) {
            rows.push_back({short_id(id, IdLength::Short), segments});
        }
    }
    if (rows.size() > 1) {
        context.ui().section("Accessible Topologies");
        context.ui().line(table(rows));
    }
}

void show_unhealthy_instances(const Context& context, Doc plugin) {
    std::vector<Row> rows{{"Node ID", "Role", "Reason"}};
    for (const auto& [field, role] :
         AbilityNames{{"Controllers", "controller"}, {"Nodes", "node"}}) {
        for (const auto& [id, report] : plugin[field].map()) {
            if (!Doc(report)["Healthy"].flag()) {
                const std::string why = Doc(report)["HealthDescription"].text();
                rows.push_back(
                    {short_id(id, context.id_length()),
                     role,
                     why == "healthy" ? "node is unreachable" : why}
                );
            }
        }
    }
    if (rows.size() > 1) {
        context.ui().section("Unhealthy");
        context.ui().line(table(rows));
    }
}

Result<int> show_one_plugin(const Context& context, Api& api, std::string id) {
    // An ID prefix works if the token may list plugins.
    NL_TRY(const Value found, api.find_if_allowed({"plugins"}, {{"type", "csi"}, {"prefix", id}}));
    id = Doc(found).list().size() == 1 ? Doc(found).at(0)["ID"].text() : id;
    NL_TRY_OR(const Value response, api.get({"plugin", "csi", id}), "Error querying plugin");
    if (context.wants_object()) {
        return context.print_object(response, "CSIPlugin");
    }
    const Doc one(response);
    context.ui().line(key_values({
        {"ID", one["ID"].text()},
        {"Provider", one["Provider"].text()},
        {"Version", one["Version"].text()},
        {"Controllers Healthy", one["ControllersHealthy"].integer_text()},
        {"Controllers Expected", one["ControllersExpected"].integer_text()},
        {"Nodes Healthy", one["NodesHealthy"].integer_text()},
        {"Nodes Expected", one["NodesExpected"].integer_text()},
    }));
    if (context.on("short")) {
        return 0;
    }
    if (context.on("verbose")) {
        show_plugin_abilities(context, one);
    }
    show_unhealthy_instances(context, one);
    context.ui().section("Allocations");
    context.ui().line(allocation_table(context, one["Allocations"].list()));
    return 0;
}

Result<void> add_external_rows(std::vector<Row>& rows, Api& api, const std::string& plugin) {
    std::string token;
    for (int page = 0; page < kExternalPagesMax; ++page) {
        NL_TRY(
            const Value response,
            api.get(
                {"volumes", "external"},
                {{"plugin_id", plugin}, {"per_page", "30"}, {"next_token", token}}
            )
        );
        for (const Doc one : Doc(response)["Volumes"].list()) {
            rows.push_back(
                {one["ExternalID"].text(),
                 one["IsAbnormal"].flag() ? fmt::format("Abnormal ({})", one["Status"].text())
                                          : "OK",
                 join(texts(one["PublishedExternalNodeIDs"].list()), ",")}
            );
        }
        token = Doc(response)["NextToken"].text();
        if (token.empty()) {
            break;
        }
    }
    return {};
}

}  // namespace

std::string mount_options_text(Doc options) {
    std::vector<std::string> parts;
    if (const std::string type = options["FSType"].text(); !type.empty()) {
        parts.push_back("fs_type: " + type);
    }
    if (const Value::List& flags = options["MountFlags"].list(); !flags.empty()) {
        parts.push_back("flags: " + join(texts(flags), ", "));
    }
    return join(parts, " ");
}

void show_topologies(const Context& context, Doc volume) {
    std::vector<Row> rows{{"Topology", "Segments"}};
    for (const Doc topology : volume["Topologies"].list()) {
        if (!topology.is_null()) {
            rows.push_back({fmt::format("{:02}", rows.size()), segments_text(topology)});
        }
    }
    if (rows.size() > 1) {
        context.ui().section("Topologies");
        context.ui().line(table(rows));
    }
}

void show_claims(const Context& context, Doc volume) {
    const Value::List& claims = volume["Claims"].list();
    if (claims.empty()) {
        return;
    }
    context.ui().section("Claims");
    context.ui().line(table_of(
        claims,
        {{"Alloc ID", "AllocID", context.id_cell()},
         {"Job ID", "JobID"},
         {"Node", "NodeName"},
         {"Mode", "Mode"},
         {"State", "State"},
         {"Claimed",
          "Since",
          [&](Doc since) {
              return context.on("verbose") ? context.time(since) : context.ago(since);
          }}}
    ));
    for (const Doc claim : claims) {
        if (claim["Doing"].text().empty()) {
            continue;
        }
        const std::string id = short_id(claim["AllocID"].text(), context.id_length());
        context.line("\nAllocation {}: {}", id, claim["Doing"].text());
        if (const std::string problem = claim["Problem"].text(); !problem.empty()) {
            context.line("  The last attempt failed: {}", problem);
        }
        if (const std::string advice = claim["Advice"].text(); !advice.empty()) {
            context.line("  {}", advice);
        }
    }
}

Result<int> show_external_volumes(const Context& context, Api& api) {
    NL_TRY_OR(
        const Value plugins, api.get({"plugins"}, {{"type", "csi"}}), "Error querying CSI plugins"
    );
    int code = 0;
    for (const Doc plugin : Doc(plugins).list()) {
        if (plugin["ControllersHealthy"].integer() == 0) {
            continue;
        }
        std::vector<Row> rows{{"External ID", "Condition", "Nodes"}};
        const auto listed = add_external_rows(rows, api, plugin["ID"].text());
        if (!listed && listed.error().reason != ErrorReason::Unsupported) {
            context.error(
                "Error querying CSI external volumes for plugin \"{}\": {}",
                plugin["ID"].text(),
                listed.error().message
            );
            code = 1;
        } else if (rows.size() > 1) {
            context.line("\n{}", table(rows));
        }
    }
    return code;
}

Result<int> show_csi_plugins(Context& context) {
    if (!context.text("type").empty() && context.text("type") != "csi") {
        return context.usage_error(fmt::format("Unsupported plugin type: {}", context.text("type"))
        );
    }
    NL_TRY(const auto api, context.api());
    if (!context.argument(0).empty()) {
        return show_one_plugin(context, *api, context.argument(0));
    }
    NL_TRY_OR(
        const Value response, api->get({"plugins"}, {{"type", "csi"}}), "Error querying CSI plugins"
    );
    if (context.wants_object()) {
        return context.print_object(response, "[]CSIPluginListStub");
    }
    context.line("{}", context.ui().bold("Container Storage Interface"));
    if (Doc(response).list().empty()) {
        context.ui().error("No CSI plugins");
        return 0;
    }
    std::vector<Row> rows{
        {"ID", "Provider", "Controllers Healthy/Expected", "Nodes Healthy/Expected"}
    };
    for (const Doc one : Doc(response).list()) {
        rows.push_back(
            {one["ID"].text(),
             one["Provider"].text(),
             healthy_of_expected(one, "Controllers"),
             healthy_of_expected(one, "Nodes")}
        );
    }
    context.ui().line(table(rows));
    return 0;
}

}  // namespace nl::cli
