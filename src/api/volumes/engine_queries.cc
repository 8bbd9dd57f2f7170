#include "api/volumes/engine_queries.h"

#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/volumes/host_volumes.h"
#include "base/value_access.h"
#include "model/deploy_marks.h"
#include "model/host_volume.h"
#include "protocol/engine_calls.h"
#include "wire/value_json.h"

#include <algorithm>
#include <memory>
#include <set>

namespace nl::api {
namespace {

constexpr std::size_t kQueriedNodesMax = 16;
constexpr std::size_t kQueriedNamesMax = 1000;
constexpr std::size_t kQueriedFilesMax = 10'000;

struct PendingEngine {
    Uuid node;
    /// The members of the answer that the server supplies.
    Value::Map about;
    Value query;
};

struct EngineRound {
    std::vector<PendingEngine> engines;
    AfterEngineQuery next;
    std::function<bool(const Value::List&)> is_enough;
};

// NOLINTNEXTLINE(misc-no-recursion): each step resumes the request, at most kQueriedNodesMax times.
Outcome ask_next_engine(
    const Context& context, const std::shared_ptr<const EngineRound>& round, Value::List answers
) {
    if (answers.size() == round->engines.size() ||
        (round->is_enough && round->is_enough(answers))) {
        return round->next(context, answers);
    }
    const PendingEngine& engine = round->engines.at(answers.size());
    WaitNode call;
    call.node = engine.node;
    call.request.method = protocol::kEngineCall;
    call.request.path = wire::write_json(engine.query);
    return ask_node(
        std::move(call),
        [round, earlier = std::move(answers)](const Context& now, const NodeAnswered& answered) {
            Value::Map answer = round->engines.at(earlier.size()).about;
            const Value parsed = answered.items && !answered.items->empty()
                                     ? wire::parse_json(answered.items->front()).value_or(Value())
                                     : Value();
            if (const Value::Map* members = parsed.as_map()) {
                answer.insert(members->begin(), members->end());
            } else {
                answer["Error"] = answered.items ? "the node returned an empty response"
                                                 : answered.items.error().message;
            }
            Value::List all = earlier;
            all.emplace_back(std::move(answer));
            return ask_next_engine(now, round, std::move(all));
        }
    );
}

/// Replaces the names of volumes under `Files` with their directories on the node. Only volumes
/// that jobs of the namespace have created are read, which any job there could mount.
Value query_for_node(
    Value::Map query, const std::string& namespace_, const model::Node& node, const Context& context
) {
    Value::Map files;
    for (const model::HostVolume& volume : context.state.host_volumes(namespace_)) {
        const Value* paths = value_at(query, {"Files", volume.name});
        if (paths != nullptr && volume.node_id == node.id.str() &&
            volume.parameters.contains(kCreatedByJob)) {
            files[volume.name] = Value::Map{{"Directory", volume.host_path}, {"Paths", *paths}};
        }
    }
    query["Files"] = std::move(files);
    return query;
}

Result<Value::Map> read_engine_query(const Value& body) {
    Value::Map query{{"PullID", text_at(body, {"PullID"})}, {"NodeID", text_at(body, {"NodeID"})}};
    for (const char* key : {"Volumes", "Paths", "Images", "Pull", "Writes"}) {
        if (list_at(body, {key}).size() > kQueriedNamesMax) {
            return fail(
                ErrorCode::InvalidArgument, "{} has more than {} entries", key, kQueriedNamesMax
            );
        }
        query[key] = list_at(body, {key});
    }
    if (const Value::Map* files = value_or_null_at(body, {"Files"}).as_map()) {
        for (const auto& entry : *files) {
            if (list_at(*files, {entry.first}).size() > kQueriedFilesMax) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "Files has more than {} paths for one volume",
                    kQueriedFilesMax
                );
            }
        }
        query["Files"] = *files;
    }
    return query;
}

/// Only a pinned image gets a private tag. It is pinned by its ID, or by a digest that is its ID.
std::set<std::string> pinned_image_ids(const model::Job& job) {
    std::set<std::string> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            if (const std::string image = text_at(task.config, {"image"}); image.contains('@')) {
                out.insert(image.substr(image.find('@') + 1));
            }
            for (const Value& labels : list_at(task.config, {"labels"})) {
                if (std::string id = text_at(labels, {model::kImageIdLabel}); !id.empty()) {
                    out.insert(std::move(id));
                }
            }
        }
    }
    return out;
}

/// As for `job rollback`, a version without deployments counts as healthy.
bool is_revert_candidate(const model::Job& job) {
    const auto is_deployed = [](const model::TaskGroup& group) {
        return group.update && group.update->max_parallel > 0;
    };
    return job.stable || std::ranges::none_of(job.task_groups, is_deployed);
}

Outcome put_engine_query(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    NL_TRY(Value::Map query, read_engine_query(body));
    const std::string namespace_ = namespace_of(request);
    if (flag_at(body, {"UpdateNeededImages"})) {
        query["NeededImages"] = needed_images(context);
    }
    Value::List known;
    for (const model::HostVolume& volume : context.state.host_volumes(namespace_)) {
        if (std::ranges::count(list_at(query, {"Volumes"}), Value(volume.name)) > 0) {
            known.emplace_back(volume.name);
        }
    }
    return query_engines(
        context,
        namespace_,
        text_at(body, {"Job"}),
        std::move(query),
        [known](const Context&, const Value::List& answers) -> Outcome {
            return json_response(
                wire::write_json(Value(Value::Map{{"Nodes", answers}, {"HostVolumes", known}}))
            );
        }
    );
}

constexpr Route kEngineQueryRoutes[] = {
    {{kPut, "/v1/engines/query", Where::Server, "ns:submit-job", ""},
     "Ask the nodes' Docker engines about a job's images and existing data.",
     put_engine_query,
     {.body = "{Job:string NodeID:string Volumes:[]string Paths:[]string Images:[]string "
              "Pull:[]string PullID:string Files:object UpdateNeededImages:boolean}"}},
};

}  // namespace

Value::List needed_images(const Context& context) {
    // A failed deployment returns to the first of these, and a rollback from there to the second.
    constexpr std::size_t kHealthyReleasesKept = 2;
    std::set<std::string> needed;
    for (const state::JobRow& row : context.state.jobs()) {
        needed.merge(pinned_image_ids(*row.job));
        std::vector<std::set<std::string>> releases;
        for (const state::JobVersionRow& version :
             context.state.job_versions(row.job->namespace_, row.job->id)) {
            if (version.job->version_tag) {
                needed.merge(pinned_image_ids(*version.job));
            }
            if (is_revert_candidate(*version.job)) {
                std::set<std::string> digests = pinned_image_ids(*version.job);
                std::erase(releases, digests);
                releases.insert(releases.begin(), std::move(digests));
            }
        }
        releases.resize(kHealthyReleasesKept);
        for (std::set<std::string>& digests : releases) {
            needed.merge(digests);
        }
    }
    Value::List out(needed.begin(), needed.end());
    return out;
}

Value::List pinned_images_of(const Context& context, const model::Job& job) {
    std::set<std::string> pinned = pinned_image_ids(job);
    for (const state::JobVersionRow& version : context.state.job_versions(job.namespace_, job.id)) {
        pinned.merge(pinned_image_ids(*version.job));
    }
    Value::List out(pinned.begin(), pinned.end());
    return out;
}

Outcome query_engines(
    const Context& context,
    const std::string& namespace_,
    const std::string& job,
    Value::Map query,
    AfterEngineQuery next,
    std::function<bool(const Value::List& answers)> is_enough
) {
    std::set<std::string> preferred;
    Value::List allocations;
    for (const state::AllocView alloc : context.state.allocs_of_job(namespace_, job)) {
        if (!alloc.terminal() && allocations.size() < kQueriedNamesMax) {
            preferred.insert(alloc.node_id().str());
            allocations.emplace_back(alloc.id().str());
        }
    }
    for (const model::HostVolume& volume : context.state.host_volumes(namespace_)) {
        if (std::ranges::count(list_at(query, {"Volumes"}), Value(volume.name)) > 0) {
            preferred.insert(volume.node_id);
        }
    }
    query["Project"] = job;
    query["Allocations"] = std::move(allocations);
    const std::string only = text_at(query, {"NodeID"});
    std::vector<const model::Node*> nodes;
    for (const model::Node& node : context.state.nodes()) {
        if (node.status == model::NodeStatus::Ready &&
            node.attributes.contains(protocol::kServesEngineCalls) &&
            (only.empty() || only == node.id.str())) {
            nodes.push_back(&node);
        }
    }
    std::ranges::stable_partition(nodes, [&](const model::Node* node) {
        return preferred.contains(node->id.str());
    });
    nodes.resize(std::min(nodes.size(), kQueriedNodesMax));
    EngineRound round{{}, std::move(next), std::move(is_enough)};
    for (const model::Node* node : nodes) {
        round.engines.push_back(
            {node->id,
             {{"NodeID", node->id.str()},
              {"NodeName", node->name},
              {"AllowsVolumes", node->attributes.contains("driver.docker.volumes.enabled")},
              {"HandsOverVolumes", hands_over_docker_volumes(*node, context)}},
             query_for_node(query, namespace_, *node, context)}
        );
    }
    return ask_next_engine(context, std::make_shared<const EngineRound>(std::move(round)), {});
}

bool hands_over_docker_volumes(const model::Node& node, const Context& context) {
    return may_manage(context) || node.attributes.contains("driver.docker.volumes.enabled");
}

std::span<const Route> engine_query_routes() {
    return kEngineQueryRoutes;
}

}  // namespace nl::api
