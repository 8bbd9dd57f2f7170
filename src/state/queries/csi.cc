#include "state/queries/csi.h"

#include <algorithm>

namespace nl::state {
namespace {

void note_indexes(model::CSIPlugin& plugin, Index created, Index modified) {
    plugin.create_index =
        plugin.create_index == Index{} ? created : std::min(plugin.create_index, created);
    plugin.modify_index = std::max(plugin.modify_index, modified);
}

void add_plugin_report(
    model::CSIPlugin& plugin, const model::Node& node, model::CSIInfo info, bool controller
) {
    info.healthy = info.healthy && node.status == model::NodeStatus::Ready;
    if (info.healthy || plugin.provider.empty()) {
        plugin.provider = info.provider;
        plugin.version = info.provider_version;
    }
    plugin.controller_required =
        plugin.controller_required || (controller && info.requires_controller_plugin);
    note_indexes(plugin, node.create_index, node.modify_index);
    (controller ? plugin.controllers_healthy : plugin.nodes_healthy) += info.healthy ? 1 : 0;
    (controller ? plugin.controllers : plugin.nodes)[node.id.str()] = std::move(info);
}

std::int64_t instances_expected(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    if (job.type != "system" && job.type != "sysbatch") {
        return group.count;
    }
    std::int64_t count = 0;
    for (const AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        count += !alloc.terminal() && alloc.task_group() == group.name ? 1 : 0;
    }
    return count;
}

/// `jobs` is by namespace and id.
void expect_of_job(Value& jobs, const model::Job& job, std::int64_t count) {
    const auto map_of = [](Value& value) -> Value::Map& {
        value = value.as_map() == nullptr ? Value(Value::Map{}) : value;
        return *value.as_map();
    };
    Value::Map& one = map_of(map_of(map_of(jobs)[job.namespace_])[job.id]);
    const std::int64_t* before = one["Expected"].as_int();
    one["Expected"] = count + (before != nullptr ? *before : 0);
    one["ID"] = job.id;
    one["Namespace"] = job.namespace_;
}

void add_plugin_job(
    Map<model::CSIPlugin>& all,
    const Snapshot& snapshot,
    const model::Job& job,
    std::string_view only
) {
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            const auto& config = task.csi_plugin_config;
            if (!config || (!only.empty() && config->id != only)) {
                continue;
            }
            model::CSIPlugin& plugin = all[config->id];
            const std::int64_t count = instances_expected(snapshot, job, group);
            if (config->type != "node") {
                plugin.controllers_expected += count;
                expect_of_job(plugin.controller_jobs, job, count);
            }
            if (config->type != "controller") {
                plugin.nodes_expected += count;
                expect_of_job(plugin.node_jobs, job, count);
            }
            note_indexes(plugin, job.create_index, job.modify_index);
        }
    }
}

}  // namespace

Map<model::CSIPlugin> csi_plugins(const Snapshot& snapshot, std::string_view only) {
    Map<model::CSIPlugin> all;
    for (const model::Node& node : snapshot.nodes()) {
        for (const bool controller : {true, false}) {
            for (const auto& [id, info] :
                 controller ? node.csi_controller_plugins : node.csi_node_plugins) {
                if (node.status != model::NodeStatus::Down && (only.empty() || id == only)) {
                    add_plugin_report(all[id], node, info, controller);
                }
            }
        }
    }
    for (const JobRow& row : snapshot.jobs()) {
        if (!row.job->stop) {
            add_plugin_job(all, snapshot, *row.job, only);
        }
    }
    for (auto& [id, plugin] : all) {
        plugin.id = id;
        for (const auto& [node, info] : plugin.nodes) {
            plugin.controller_required =
                plugin.controller_required ||
                (info.requires_controller_plugin && plugin.controllers_expected > 0);
        }
        plugin.controllers_expected =
            std::max(plugin.controllers_expected, plugin.controllers_healthy);
        plugin.nodes_expected = std::max(plugin.nodes_expected, plugin.nodes_healthy);
    }
    return all;
}

std::optional<model::CSIPlugin> csi_plugin(const Snapshot& snapshot, std::string_view id) {
    Map<model::CSIPlugin> all = csi_plugins(snapshot, id);
    const auto found = all.find(id);
    return found == all.end() ? std::nullopt : std::optional(std::move(found->second));
}

std::vector<CsiController> csi_controllers(const Snapshot& snapshot, std::string_view plugin_id) {
    std::vector<CsiController> out;
    for (const model::Node& node : snapshot.nodes()) {
        const auto found = node.csi_controller_plugins.find(plugin_id);
        if (found != node.csi_controller_plugins.end() && found->second.healthy &&
            found->second.controller_info && node.status == model::NodeStatus::Ready) {
            out.push_back({node.id, found->second.controller_info.get()});
        }
    }
    return out;
}

bool needs_controller(const Snapshot& snapshot, const model::CSIVolume& volume) {
    if (volume.controller_required || !volume.kept.former_nodes.empty()) {
        return true;
    }
    for (const model::Node& node : snapshot.nodes()) {
        const auto found = node.csi_controller_plugins.find(volume.plugin_id);
        if (found != node.csi_controller_plugins.end() &&
            found->second.requires_controller_plugin) {
            return true;
        }
    }
    return false;
}

VariableRow secrets_row(const model::CSIVolume& volume) {
    VariableRow row;
    row.meta.namespace_ = volume.namespace_;
    row.meta.path = "csi volume " + volume.id;
    row.key_id = volume.kept.key_id;
    row.data = volume.kept.secrets;
    return row;
}

std::size_t csi_volumes_of_key(const Snapshot& snapshot, std::string_view key_id) {
    std::size_t count = 0;
    for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
        count += volume.kept.key_id == key_id ? 1U : 0U;
    }
    return count;
}

}  // namespace nl::state
