#include "api/volumes/job_volumes.h"

#include "api/status.h"
#include "api/volumes/engine_queries.h"
#include "api/volumes/host_volumes.h"
#include "api/volumes/volume_nodes.h"
#include "base/value_access.h"
#include "model/anonymous_volumes.h"
#include "model/docker_volumes.h"
#include "sched/feasible/docker_volume_nodes.h"
#include "server/volumes/volume_location.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

namespace nl::api {
namespace {

constexpr std::size_t kCreatedVolumesMax = 100;
constexpr std::size_t kCreatedVolumeNameMax = 200;

std::vector<const model::HostVolume*> volumes_named(
    const Context& context, const std::string& ns, const std::string& name
) {
    std::vector<const model::HostVolume*> out;
    for (const model::HostVolume& volume : context.state.host_volumes(ns)) {
        if (volume.name == name) {
            out.push_back(&volume);
        }
    }
    return out;
}

bool is_missing_volume(
    const model::Job& job, const model::VolumeRequest& request, const Context& context
) {
    return request.create && volumes_named(context, job.namespace_, request.source).empty();
}

bool creates_volume(const model::Job* job, const std::string& name) {
    return job != nullptr && std::ranges::any_of(job->task_groups, [&](const auto& group) {
               return std::ranges::any_of(group.volumes, [&](const auto& entry) {
                   return entry.second.create && entry.second.source == name;
               });
           });
}

bool runs_docker(const model::TaskGroup& group) {
    return std::ranges::count(group.tasks, "docker", &model::Task::driver) > 0;
}

/// A directory of Docker that holds a volume's data.
struct DockerData {
    std::string node_id;
    std::string path;
    /// True if the job's own container has written it.
    bool is_own{};
};

/// Returns the anonymous volumes that containers have where a task mounts the volume `label`.
std::vector<DockerData> anonymous_data(
    const model::TaskGroup& group, const std::string& label, const Value::List& engines
) {
    std::set<std::pair<std::string, std::string>> places;
    for (const model::Task& task : group.tasks) {
        for (const model::VolumeMount& mount : task.volume_mounts) {
            if (mount.volume == label) {
                places.emplace(task.name, mount.destination);
            }
        }
    }
    std::vector<DockerData> out;
    for (const Value& engine : engines) {
        for (const Value& container : list_at(engine, {"Containers"})) {
            for (const Value& mount : list_at(container, {"Mounts"})) {
                if (!flag_at(mount, {"Anonymous"}) ||
                    !places.contains({text_at(container, {"Service"}), text_at(mount, {"Target"})}
                    )) {
                    continue;
                }
                const DockerData data{
                    text_at(engine, {"NodeID"}),
                    text_at(mount, {"Source"}),
                    flag_at(container, {"InCluster"})
                };
                if (data.is_own) {
                    return {data};
                }
                if (std::ranges::count(out, data.node_id, &DockerData::node_id) == 0) {
                    out.push_back(data);
                }
            }
        }
    }
    return out;
}

/// Returns every place that may have the data. The engines' answers are newer than the attributes
/// of their nodes.
std::vector<DockerData> docker_data_candidates(
    const model::Job& job,
    const model::TaskGroup& group,
    const std::string& label,
    const Value::List& engines,
    const Context& context
) {
    std::vector<DockerData> anonymous = anonymous_data(group, label, engines);
    // What the job's own container has at that path is newer than any volume of that name.
    if (label.starts_with(model::kAnonymousVolumeLabel) ||
        (!anonymous.empty() && anonymous.front().is_own)) {
        return anonymous;
    }
    const std::string& name = group.volumes.at(label).source;
    std::vector<DockerData> out;
    for (const Uuid& id : sched::docker_volume_holders(context.state, job, name)) {
        const model::Node* node = context.state.node(id);
        out.push_back({id.str(), node == nullptr ? "" : model::docker_volume_path(*node, name)});
    }
    const bool is_known = !out.empty();
    for (const Value& engine : engines) {
        const DockerData data{text_at(engine, {"NodeID"}), text_at(engine, {"Volumes", name})};
        const auto reported = std::ranges::find(out, data.node_id, &DockerData::node_id);
        if (!data.path.empty() && reported != out.end()) {
            *reported = data;
        } else if (!data.path.empty() && !is_known) {
            out.push_back(data);
        }
    }
    return out;
}

/// Returns the directory of Docker that the group's volume `label` takes over, if there is one.
Result<std::optional<DockerData>> docker_volume_source(
    const model::Job& job,
    const model::TaskGroup& group,
    const std::string& label,
    const Value::List& engines,
    const Context& context
) {
    std::vector<DockerData> found;
    std::vector<std::string> names;
    for (const DockerData& data : docker_data_candidates(job, group, label, engines, context)) {
        const model::Node* node = node_by_id(context, data.node_id);
        if (node == nullptr) {
            return fail(
                ErrorCode::InvalidArgument,
                "its data is in Docker's volume on node {}, which has left the cluster. Restore "
                "the volume, or create an empty one with `volume create`",
                data.node_id
            );
        }
        // If a host volume has the name there, the data belongs to another namespace.
        if (!node->host_volumes.contains(group.volumes.at(label).source) &&
            unmet_constraint(*node, job.constraints) == nullptr &&
            unmet_constraint(*node, group.constraints) == nullptr) {
            found.push_back(data);
            names.push_back(node->name);
        }
    }
    if (found.size() > 1) {
        return fail(
            ErrorCode::InvalidArgument,
            "the nodes {} each have a Docker volume of this name. Choose the one with the right "
            "data by adding a constraint on ${{node.unique.name}} for this one registration",
            fmt::join(names, ", ")
        );
    }
    if (found.empty()) {
        return std::nullopt;
    }
    const DockerData& data = found.front();
    const model::Node& node = *node_by_id(context, data.node_id);
    const char* problem =
        node.status != model::NodeStatus::Ready                     ? "is not ready"
        : !node.attributes.contains(model::kDockerVolumesAttribute) ? "needs its agent upgraded"
        : data.path.empty() ? "does not report it (nodes report new volumes within a minute)"
        : !data.is_own && !hands_over_docker_volumes(node, context)
            ? "hands it over only to a job that a management token registers"
            : nullptr;
    if (problem != nullptr) {
        return fail(
            ErrorCode::InvalidArgument,
            "its data is in Docker's volume on node \"{}\", which {}. To start without that data, "
            "create the volume with `volume create`",
            node.name,
            problem
        );
    }
    return data;
}

/// Returns the group and all that are connected to it by created volumes, and so share its node.
std::vector<const model::TaskGroup*> groups_sharing_volumes(
    const model::Job& job, const model::TaskGroup& group
) {
    std::vector<const model::TaskGroup*> out{&group};
    std::set<std::string> sources;
    for (std::size_t i = 0; i < out.size(); ++i) {
        for (const auto& [label, request] : out[i]->volumes) {
            if (request.create) {
                sources.insert(request.source);
            }
        }
        for (const model::TaskGroup& other : job.task_groups) {
            const bool shares = std::ranges::any_of(other.volumes, [&](const auto& entry) {
                return entry.second.create && sources.contains(entry.second.source);
            });
            if (shares && std::ranges::count(out, &other) == 0) {
                out.push_back(&other);
            }
        }
    }
    return out;
}

/// Narrows `out`, where empty means any node, to those that have all of the group's existing data.
Result<std::vector<std::string>> nodes_with_group_data(
    const model::Job& job,
    const model::TaskGroup& group,
    std::vector<std::string> out,
    const Value::List& engines,
    const Context& context
) {
    if (const auto bound = sched::docker_volume_nodes(context.state, job, group);
        bound && out.empty()) {
        for (const Uuid& id : *bound) {
            out.push_back(id.str());
        }
    }
    for (const auto& [label, request] : group.volumes) {
        std::vector<std::string> nodes;
        for (const auto* volume : volumes_named(context, job.namespace_, request.source)) {
            nodes.push_back(volume->node_id);
        }
        if (nodes.empty() && request.create && runs_docker(group)) {
            const auto source = docker_volume_source(job, group, label, engines, context);
            if (!source) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "volume \"{}\": {}",
                    request.source,
                    source.error().message
                );
            }
            if (const std::optional<DockerData>& data = *source) {
                nodes.push_back(data->node_id);
            }
        }
        if (request.type != "host" || nodes.empty()) {
            continue;
        }
        if (!out.empty()) {
            std::erase_if(nodes, [&](const auto& id) { return std::ranges::count(out, id) == 0; });
        }
        if (nodes.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "volume \"{}\" is on a different node from the other volumes of group \"{}\"",
                request.source,
                group.name
            );
        }
        out = std::move(nodes);
    }
    return out;
}

/// An empty volume would hide data that the servers have merely lost track of.
Result<void> check_no_orphan(const std::string& name, const Context& context) {
    for (const model::Node& node : context.state.nodes()) {
        const auto* orphan = server::unrecorded_volume(context.state, node.id.str(), name);
        if (orphan != nullptr && node.status == model::NodeStatus::Ready) {
            return fail(
                ErrorCode::InvalidArgument,
                "node \"{}\" has an unregistered volume \"{}\". To use its data, run `volume "
                "register` with id \"{}\", node_id \"{}\" and host_path \"{}\". To start with an "
                "empty volume, run `volume create`",
                node.name,
                name,
                orphan->id,
                node.id,
                orphan->path
            );
        }
    }
    return {};
}

model::HostVolume new_job_volume(
    const model::Job& job, const model::TaskGroup& group, const std::string& name
) {
    model::HostVolume out;
    out.namespace_ = job.namespace_;
    out.name = name;
    out.parameters = {{std::string(kCreatedByJob), job.id}, {"mode", "0755"}};
    // Containers get the owner from their image. Other tasks run as UID 65534 by default.
    if (std::ranges::all_of(group.tasks, [](const model::Task& task) {
            return (task.driver == "exec" || task.driver == "exec2" || task.driver == "java") &&
                   task.user.empty();
        })) {
        out.parameters["uid"] = "65534";
    }
    return out;
}

/// The candidates in order of preference: the node on which the group runs now, a node with free
/// capacity, and a node on which the group can wait for capacity.
std::vector<model::Job> trials_for_new_volume(
    const model::Job& job,
    const model::TaskGroup& group,
    const std::string& name,
    const std::vector<std::string>& allowed,
    const Context& context
) {
    std::vector<std::string> free_nodes;
    for (const model::Node& node : context.state.nodes()) {
        if (!node.host_volumes.contains(name) &&
            (allowed.empty() || std::ranges::count(allowed, node.id.str()) > 0)) {
            free_nodes.push_back(node.id.str());
        }
    }
    if (free_nodes.empty()) {
        return {};
    }
    model::TaskGroup wanted = group;
    // The groups that share the volume must be able to run on its node too.
    const auto add_constraints = [&](const auto& constraints) {
        for (const model::Constraint& one : constraints) {
            if (!one.operand.starts_with("distinct_")) {
                wanted.constraints.push_back(one);
            }
        }
    };
    for (const model::TaskGroup* other : groups_sharing_volumes(job, group) | std::views::drop(1)) {
        add_constraints(other->constraints);
        for (const model::Task& task : other->tasks) {
            add_constraints(task.constraints);
        }
    }
    if (runs_docker(group)) {
        model::Constraint& fills = wanted.constraints.emplace_back();
        fills.l_target = fmt::format("${{attr.{}}}", model::kDockerVolumesAttribute);
        fills.operand = "is_set";
    }
    model::TaskGroup small = wanted;
    small.networks.clear();
    for (model::Task& task : small.tasks) {
        if (task.resources) {
            task.resources->cpu = task.resources->memory_mb = 1;
            task.resources->cores = task.resources->memory_max_mb = 0;
            task.resources->networks.clear();
        }
    }
    std::vector<std::string> current;
    for (const state::AllocView alloc : context.state.allocs_of_job(job.namespace_, job.id)) {
        if (!alloc.terminal() && alloc.task_group() == group.name &&
            std::ranges::count(free_nodes, alloc.node_id().str()) > 0) {
            current.push_back(alloc.node_id().str());
        }
    }
    std::vector<model::Job> out;
    if (!current.empty()) {
        out.push_back(placement_trial(context, job, small, current));
    }
    out.push_back(placement_trial(context, job, wanted, free_nodes));
    out.push_back(placement_trial(context, job, small, free_nodes));
    return out;
}

Outcome create_group_volume(
    const model::Job& job,
    const model::TaskGroup& group,
    const std::string& label,
    const Value::List& engines,
    const Context& context,
    const AfterVolumeCreation& resume
) {
    NextVolumeStep next = [resume](const Context& c) { return resume(c, ""); };
    const std::string& name = group.volumes.at(label).source;
    if (!volumes_named(context, job.namespace_, name).empty()) {
        return next(context);
    }
    NL_TRY_VOID(check_no_orphan(name, context));
    std::vector<std::string> allowed;
    for (const model::TaskGroup* one : groups_sharing_volumes(job, group)) {
        NL_TRY(allowed, nodes_with_group_data(job, *one, allowed, engines, context));
    }
    model::HostVolume volume = new_job_volume(job, group, name);
    if (allowed.size() == 1) {
        volume.node_id = allowed.front();
        if (runs_docker(group)) {
            NL_TRY(const auto source, docker_volume_source(job, group, label, engines, context));
            volume.host_path = source ? source->path : "";
        }
        return create_volume_of_job(std::move(volume), context, std::move(next));
    }
    return run_placement_trials(
        context,
        trials_for_new_volume(job, group, name, allowed, context),
        [volume, group_name = group.name, resume, next = std::move(next)](
            const Context& c, const std::vector<Result<Uuid>>& nodes
        ) -> Outcome {
            const auto found =
                std::ranges::find_if(nodes, [](const auto& one) { return one.has_value(); });
            if (!volumes_named(c, volume.namespace_, volume.name).empty()) {
                return next(c);
            }
            if (found == nodes.end()) {
                const std::string warning = fmt::format(
                    "Volume \"{}\" was not created, because no node can run group \"{}\": {}. Run "
                    "the "
                    "job again when one can.",
                    volume.name,
                    group_name,
                    nodes.empty() ? "there is no node without a volume of this name"
                                  : nodes.back().error().message
                );
                return resume(c, warning);
            }
            model::HostVolume placed = volume;
            placed.node_id = (*found)->str();
            return create_volume_of_job(std::move(placed), c, next);
        }
    );
}

/// Asks the engines first, because an empty volume would hide data that they have.
Outcome take_over_or_create(
    const model::Job& job,
    std::size_t group,
    const std::string& label,
    const Context& context,
    const AfterVolumeCreation& next
) {
    const model::TaskGroup& wanted = job.task_groups.at(group);
    if (!runs_docker(wanted)) {
        return create_group_volume(job, wanted, label, {}, context, next);
    }
    Value::List names;
    for (const model::TaskGroup* one : groups_sharing_volumes(job, wanted)) {
        for (const auto& entry : one->volumes) {
            names.emplace_back(entry.second.source);
        }
    }
    Value::List kept;
    for (const model::Task& task : wanted.tasks) {
        for (const model::VolumeMount& mount : task.volume_mounts) {
            if (mount.volume == label) {
                kept.emplace_back(mount.destination);
            }
        }
    }
    return query_engines(
        context,
        job.namespace_,
        job.id,
        {{"Volumes", std::move(names)}, {"Keep", std::move(kept)}},
        [job, group, label, next](const Context& now, const Value::List& engines) -> Outcome {
            for (const Value& engine : engines) {
                // Only named volumes are also known from the nodes' attributes.
                if (const std::string error = text_at(engine, {"Error"});
                    !error.empty() && label.starts_with(model::kAnonymousVolumeLabel)) {
                    return text_response(
                        503,
                        fmt::format(
                            "cannot find out whether node \"{}\" has data for the volume \"{}\": "
                            "{}",
                            text_at(engine, {"NodeName"}),
                            label,
                            error
                        )
                    );
                }
            }
            return create_group_volume(job, job.task_groups.at(group), label, engines, now, next);
        }
    );
}

const char* created_volume_problem(const model::Job& job, const model::VolumeRequest& request) {
    const auto is_name_character = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_' || c == '-' || c == '.';
    };
    if (request.type != "host" || request.per_alloc) {
        return "create needs type = \"host\" and does not work with per_alloc";
    }
    if (job.type == "system" || job.type == "sysbatch" || job.multiregion) {
        return "create does not work in system, sysbatch and multiregion jobs: use `volume create`";
    }
    if (request.source.size() > kCreatedVolumeNameMax ||
        !std::ranges::all_of(request.source, is_name_character)) {
        return "with create, source may have at most 200 letters, digits, \"_\", \"-\" and \".\"";
    }
    return nullptr;
}

}  // namespace

Result<void> check_created_volumes(const model::Job& job) {
    std::size_t count = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const auto& [label, request] : group.volumes) {
            const char* problem = request.create ? created_volume_problem(job, request) : nullptr;
            if (problem != nullptr) {
                return fail(ErrorCode::InvalidArgument, "volume \"{}\": {}", label, problem);
            }
            if (request.create && ++count > kCreatedVolumesMax) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "a job can create at most {} volumes",
                    kCreatedVolumesMax
                );
            }
        }
    }
    return {};
}

bool is_volume_of_job(
    const model::Job& job, const model::VolumeRequest& request, const Context& context
) {
    const auto is_created = [](const model::HostVolume* volume) {
        return volume->parameters.contains(kCreatedByJob);
    };
    // The scheduler gives a sticky request no static volume.
    return request.create && request.sticky &&
           (std::ranges::all_of(
                volumes_named(context, job.namespace_, request.source), is_created
            ) ||
            creates_volume(context.state.job(job.namespace_, job.id).get(), request.source));
}

bool has_missing_volumes(const model::Job& job, const Context& context) {
    return !job.stop && std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
        return std::ranges::any_of(group.volumes, [&](const auto& entry) {
            return is_missing_volume(job, entry.second, context);
        });
    });
}

Outcome create_missing_volume(
    const model::Job& job, const Context& context, const AfterVolumeCreation& next
) {
    for (std::size_t group = 0; group < job.task_groups.size(); ++group) {
        for (const auto& [label, request] : job.task_groups[group].volumes) {
            if (is_missing_volume(job, request, context)) {
                return take_over_or_create(job, group, label, context, next);
            }
        }
    }
    return next(context, "");
}

void assume_missing_volumes(model::Job& job, const Context& context) {
    for (model::TaskGroup& group : job.task_groups) {
        std::erase_if(group.volumes, [&](const auto& entry) {
            return is_missing_volume(job, entry.second, context);
        });
    }
}

std::vector<std::string> created_volume_warnings(
    const model::Job& job, const model::Job* old, const Context& context
) {
    std::vector<std::string> out;
    const auto is_creating = [](const model::TaskGroup& group) {
        return std::ranges::any_of(group.volumes, [](const auto& one) {
            return one.second.create;
        });
    };
    if (std::ranges::none_of(job.task_groups, is_creating)) {
        return out;
    }
    for (const model::HostVolume& volume : context.state.host_volumes(job.namespace_)) {
        const model::Node* node = node_by_id(context, volume.node_id);
        if (node == nullptr || !volume.parameters.contains(kCreatedByJob) ||
            !creates_volume(&job, volume.name) ||
            (old != nullptr && volume.create_index < old->job_modify_index)) {
            continue;
        }
        if (volume.plugin_id.empty()) {
            out.push_back(fmt::format(
                "Volume \"{}\" uses the data of {} on node \"{}\".",
                volume.name,
                volume.host_path.contains("/" + volume.name + "/") ? "Docker's volume of that name"
                                                                   : "an anonymous Docker volume",
                node->name
            ));
        } else if (creates_volume(old, volume.name)) {
            out.push_back(fmt::format(
                "Volume \"{}\" had been deleted, and was created again, empty, on node \"{}\".",
                volume.name,
                node->name
            ));
        }
    }
    return out;
}

}  // namespace nl::api
