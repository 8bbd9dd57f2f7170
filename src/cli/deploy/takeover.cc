#include "cli/deploy/takeover.h"

#include "base/shell_quote.h"
#include "cli/deploy/engine_query.h"
#include "drivers/engine/container_data.h"
#include "model/anonymous_volumes.h"

#include <algorithm>
#include <map>
#include <set>

namespace nl::cli {
namespace {

/// The data that a job writes to.
struct JobData {
    std::string job;
    /// The names of created volumes and of Docker's volumes.
    std::set<std::string> volumes{};
    /// The created volumes that stand for anonymous ones, by task and mount point.
    std::map<std::pair<std::string, std::string>, std::string> anonymous{};
    /// The mounted paths of the node.
    std::vector<std::string> paths{};
    /// The local paths that are about to be copied.
    std::vector<std::string> copies{};
};

JobData data_of_job(Doc job) {
    JobData out{job["ID"].text()};
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc mount : task["VolumeMounts"].list()) {
                const std::string label = mount["Volume"].text();
                const Doc volume = group["Volumes"][label];
                if (!volume["Create"].flag() || mount["ReadOnly"].flag()) {
                    continue;
                }
                out.volumes.insert(volume["Source"].text());
                if (label.starts_with(model::kAnonymousVolumeLabel)) {
                    out.anonymous[{task["Name"].text(), mount["Destination"].text()}] =
                        volume["Source"].text();
                }
            }
        }
    }
    for (const ConfiguredMount& mount : configured_mounts(job)) {
        if (mount.is_writable && !mount.source.starts_with('/')) {
            out.volumes.insert(mount.source);
        } else if (mount.is_writable && !mount.source.ends_with(".sock")) {
            out.paths.push_back(mount.source);
        }
    }
    return out;
}

/// Returns the job's volume that would take over a container's mount; empty if there is none.
std::string adopting_volume(const JobData& data, Doc container, Doc mount) {
    const auto anonymous =
        data.anonymous.find({container["Service"].text(), mount["Target"].text()});
    if (mount["Anonymous"].flag() && anonymous != data.anonymous.end()) {
        return anonymous->second;
    }
    return data.volumes.contains(mount["Volume"].text()) ? mount["Volume"].text() : "";
}

/// The conflicts with the containers on one node.
struct Obstacles {
    std::set<std::string> containers;
    std::set<std::string> data;
    /// True if a container must not be removed, or does not belong to the Compose project.
    bool needs_stop{};
    /// True if a volume of the cluster would take over one of Docker's.
    bool needs_permission{};
};

void add_obstacles(
    const JobData& data, Doc container, const Value::List& existing, Obstacles& out
) {
    const bool is_of_project = container["Project"].text() == data.job;
    for (const Doc mount : container["Mounts"].list()) {
        const std::string volume = adopting_volume(data, container, mount);
        const auto has_source = [&](const std::string& path) {
            return drivers::is_path_within(mount["Source"].text(), path);
        };
        const bool stays_shared =
            !volume.empty() || (is_of_project && std::ranges::any_of(data.paths, has_source));
        const bool writes = container["Running"].flag()
                                ? stays_shared || std::ranges::any_of(data.copies, has_source)
                                : stays_shared && container["StartsAtBoot"].flag();
        if (!mount["Writable"].flag() || !writes) {
            continue;
        }
        const bool is_new = !volume.empty() && std::ranges::count(existing, Value(volume)) == 0;
        out.containers.insert(container["Name"].text());
        out.data.insert(volume.empty() ? mount["Source"].text() : "the volume " + volume);
        // Only its container shows which service an anonymous volume belongs to.
        out.needs_stop = out.needs_stop || !is_of_project || (is_new && mount["Anonymous"].flag());
        out.needs_permission = out.needs_permission || is_new;
    }
}

std::string stop_command(const std::string& job, const std::set<std::string>& names, bool stops) {
    return stops ? fmt::format(
                       "docker update --restart=no {0} && docker stop {0}", fmt::join(names, " ")
                   )
                 : fmt::format("docker compose -p {} down", shell_word(job));
}

Result<void> check_node(
    const Context& context, const JobData& data, Doc node, const Value::List& existing
) {
    Obstacles obstacles;
    std::set<std::string> running;
    for (const Doc container : node["Containers"].list()) {
        if (container["InCluster"].flag()) {
            continue;
        }
        add_obstacles(data, container, existing, obstacles);
        if (container["Project"].text() == data.job && container["Running"].flag()) {
            running.insert(container["Name"].text());
        }
    }
    if (obstacles.containers.empty()) {
        if (!running.empty()) {
            context.ui().warn(fmt::format(
                "Compose still runs {} on node {}. To stop that, run there: {}",
                fmt::join(running, ", "),
                node["NodeName"].text(),
                stop_command(data.job, running, false)
            ));
        }
        return {};
    }
    running.insert(obstacles.containers.begin(), obstacles.containers.end());
    return failure(
        "containers outside the cluster use the job's data, and a second writer would corrupt it: "
        "{} ({}). {}Stop them on node {}, and deploy again:\n    {}",
        fmt::join(obstacles.containers, ", "),
        fmt::join(obstacles.data, ", "),
        obstacles.needs_permission && !node["HandsOverVolumes"].flag()
            ? "Taking over Docker's volumes requires a management token, so get one first. "
            : "",
        node["NodeName"].text(),
        stop_command(data.job, running, obstacles.needs_stop)
    );
}

}  // namespace

Result<void> check_takeover(
    const Context& context, Api& api, const std::string& directory, Doc job, const StringMap& copied
) {
    JobData data = data_of_job(job);
    Value::List paths(data.paths.begin(), data.paths.end());
    for (const auto& [volume, path] : copied) {
        paths.emplace_back(directory + "/" + path);
    }
    NL_TRY(
        const Value answers,
        ask_engines(
            api,
            data.job,
            {{"Volumes", Value::List(data.volumes.begin(), data.volumes.end())}, {"Paths", paths}}
        )
    );
    const Value::List& existing = Doc(answers)["HostVolumes"].list();
    for (const auto& [volume, path] : copied) {
        if (std::ranges::count(existing, Value(volume)) == 0) {
            data.copies.push_back(directory + "/" + path);
        }
    }
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        if (!node["Error"].is_null() && !data.copies.empty()) {
            return failure(
                "cannot find out whether a container on node {} writes to {}: {}",
                node["NodeName"].text(),
                data.copies.front(),
                node["Error"].text()
            );
        }
        NL_TRY_VOID(check_node(context, data, node, existing));
    }
    return {};
}

}  // namespace nl::cli
