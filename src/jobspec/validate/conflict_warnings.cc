#include "jobspec/validate/setting_warnings.h"

#include <algorithm>
#include <map>

namespace nl::jobspec {
namespace {

/// The default of a node's max_kill_timeout.
constexpr Duration kUsualKillTimeoutMax = seconds(30);

bool admits_one_writer(const model::VolumeRequest& volume) {
    return volume.type == "csi" && !volume.read_only && !volume.per_alloc &&
           one_of(
               volume.access_mode,
               {"single-node-writer", "single-node-single-writer", "multi-node-single-writer"}
           );
}

void find_volume_conflicts(const model::TaskGroup& group, Mistakes& out) {
    const bool has_canaries = group.update && group.update->canary > 0;
    for (const auto& [name, volume] : group.volumes) {
        const auto warn = [&, &label = name, &mode = volume.access_mode](std::string_view result) {
            out.add(
                "Group {}: volume {} allows only one writer ({}), so {}",
                jobspec::quoted(group.name),
                jobspec::quoted(label),
                mode,
                result
            );
        };
        if (volume.source.contains("${")) {
            out.add(
                "Group {} cannot be placed: source {} of volume {} is not interpolated; per_alloc "
                "gives each instance its own volume",
                jobspec::quoted(group.name),
                jobspec::quoted(volume.source),
                jobspec::quoted(name)
            );
        }
        const bool single_writer = volume.access_mode == "single-node-single-writer";
        if (has_canaries && admits_one_writer(volume)) {
            warn("a canary cannot start while the old allocation runs; remove canary");
        }
        // With the other access modes, a count above 1 is an error.
        const bool has_copies =
            (single_writer && group.count > 1) || (group.scaling && group.scaling->max > 1);
        if (has_copies && admits_one_writer(volume)) {
            warn("only one allocation can run; use per_alloc");
        }
    }
    for (const model::Task& task : group.tasks) {
        if (!task.volume_mounts.empty() && one_of(task.driver, {"raw_exec", "qemu"})) {
            out.add(
                "Task {} cannot start: driver {} does not support volume_mount",
                jobspec::quoted(group.name + "." + task.name),
                jobspec::quoted(task.driver)
            );
        }
    }
}

void find_shared_volumes(const model::Job& job, Mistakes& out) {
    std::map<std::string, std::string> writers;
    for (const model::TaskGroup& group : job.task_groups) {
        // Groups that run to completion can use the volume one after another.
        if (job.type != "service" || group.type == "batch" || group.count == 0) {
            continue;
        }
        for (const auto& [name, volume] : group.volumes) {
            if (!admits_one_writer(volume)) {
                continue;
            }
            const std::string& first = writers.emplace(volume.source, group.name).first->second;
            if (first != group.name) {
                out.add(
                    "Groups {} and {} cannot both run: volume {} allows only one writer",
                    jobspec::quoted(first),
                    jobspec::quoted(group.name),
                    jobspec::quoted(volume.source)
                );
            }
        }
    }
}

void find_network_conflicts(const model::TaskGroup& group, Mistakes& out) {
    const std::string mode = group.networks.empty() ? "" : group.networks.front().mode;
    if (!one_of(mode, {"", "host", "bridge", "none"}) && !mode.starts_with("cni/")) {
        out.add(
            "Group {} cannot be placed: network mode {} is not host, bridge, none or cni/NAME",
            jobspec::quoted(group.name),
            jobspec::quoted(mode)
        );
    }
    for (const model::Service& service : group.services) {
        if (service.address_mode.starts_with("alloc") && one_of(mode, {"", "host", "none"})) {
            out.add(
                "Service {} cannot be registered: address_mode {} needs network mode bridge or "
                "cni/NAME",
                jobspec::quoted(service.name),
                jobspec::quoted(service.address_mode)
            );
        }
    }
}

void find_slow_checks(
    const model::TaskGroup& group, const std::vector<model::Service>& services, Mistakes& out
) {
    if (!group.update || group.update->max_parallel == 0 ||
        group.update->health_check != "checks") {
        return;
    }
    const Duration available = group.update->healthy_deadline - group.update->min_healthy_time;
    for (const model::Service& service : services) {
        for (const model::ServiceCheck& check : service.checks) {
            // The first probe runs at once. Dividing avoids an overflow.
            const std::int64_t waits = check.success_before_passing - 1;
            if (waits > 0 && check.interval.ns >= available.ns / waits &&
                check.initial_status != "passing" && check.on_update != "ignore") {
                out.add(
                    "Service {} cannot become healthy within healthy_deadline ({}): "
                    "success_before_passing needs {} probes at intervals of {}",
                    jobspec::quoted(service.name),
                    to_string(group.update->healthy_deadline),
                    check.success_before_passing,
                    to_string(check.interval)
                );
            }
        }
    }
}

/// Returns true if a container mounts exactly this file of its task directory.
bool mounts_single_file(const model::Task& task, std::string_view destination) {
    const auto is_file = [&](std::string_view source) {
        return source == destination ||
               (source.starts_with("./") && source.substr(2) == destination);
    };
    const auto is_mount = [&](const Value& entry) {
        if (const std::string* text = entry.as_string()) {
            return is_file(std::string_view(*text).substr(0, text->find(':')));
        }
        const ValueMap* block = entry.as_map();
        const auto source = block != nullptr ? block->find("source") : ValueMap::const_iterator();
        return block != nullptr && source != block->end() &&
               source->second.as_string() != nullptr && is_file(*source->second.as_string());
    };
    return std::ranges::any_of(task.config, [&](const auto& option) {
        const Value::List* entries = option.second.as_list();
        return one_of(option.first, {"volumes", "mount", "mounts"}) && entries != nullptr &&
               std::ranges::any_of(*entries, is_mount);
    });
}

void find_task_conflicts(
    const model::Job& job, const model::TaskGroup& group, const model::Task& task, Mistakes& out
) {
    const std::string name = jobspec::quoted(group.name + "." + task.name);
    if (task.kill_timeout > kUsualKillTimeoutMax && job.type.ends_with("batch")) {
        out.add(
            "Task {}: kill_timeout ({}) is cut to {} unless the node's max_kill_timeout is higher",
            name,
            to_string(task.kill_timeout),
            to_string(kUsualKillTimeoutMax)
        );
    }
    for (const model::Template& file : task.templates) {
        if (one_of(file.change_mode, {"signal", "script"}) &&
            mounts_single_file(task, file.dest_path)) {
            out.add(
                "Task {} cannot see changes of template {}, because it is mounted as a single "
                "file; "
                "mount its directory",
                name,
                jobspec::quoted(file.dest_path)
            );
        }
    }
}

}  // namespace

void conflict_warnings(const model::Job& job, Mistakes& out) {
    find_shared_volumes(job, out);
    for (const model::TaskGroup& group : job.task_groups) {
        find_volume_conflicts(group, out);
        find_network_conflicts(group, out);
        find_slow_checks(group, group.services, out);
        for (const model::Task& task : group.tasks) {
            find_slow_checks(group, task.services, out);
            find_task_conflicts(job, group, task, out);
        }
    }
}

}  // namespace nl::jobspec
