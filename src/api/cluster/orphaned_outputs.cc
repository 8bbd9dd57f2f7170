#include "api/cluster/orphaned_outputs.h"

#include "api/cluster/internal_record.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/runs/output_locations.h"
#include "api/runs/output_store.h"
#include "api/status.h"
#include "base/value_access.h"
#include "protocol/stored_jobs.h"
#include "wire/value_json.h"

#include <algorithm>
#include <memory>

namespace nl::api {
namespace {

constexpr const char* kOutputExpiryPath = "nomad/private/output-expiry";
/// The rest expires in the next round.
constexpr std::size_t kExpiredJobsPerRoundMax = 1000;

struct OrphanedOutputs {
    std::string namespace_;
    protocol::StoredJob job;
};

struct OrphanSearch {
    std::vector<std::string> namespaces;
    std::vector<OrphanedOutputs> found;
    std::function<Outcome(const Context&, std::vector<OrphanedOutputs>)> then;
};

/// Returns 0 if outputs never expire.
Result<Duration> output_expiry(const Context& context) {
    NL_TRY(const std::string json, read_internal_record(context, kOutputExpiryPath));
    NL_TRY(const Value record, wire::parse_json(json));
    return Duration{int_at(record, {"ExpireAfter"})};
}

/// The outputs of a job's children are stored under its ID.
bool is_job_gone(const state::Snapshot& state, const std::string& ns, const std::string& id) {
    const auto children = state.jobs_of_parent(ns, id);
    return state.job(ns, id) == nullptr && children.begin() == children.end();
}

Result<WaitNode> store_call(
    protocol::CallMethod method, std::string prefix, std::string run, const Context& context
) {
    NL_TRY(const OutputStoreConfig store, output_store(context));
    if (store.kind == protocol::kStoreOfNodes) {
        return fail(
            ErrorCode::InvalidArgument,
            "the cluster has no store, and its nodes delete outputs when they need the space"
        );
    }
    protocol::OutputQuery query;
    query.grant =
        (method == protocol::kOutputRemove ? grant_output_removal
                                           : grant_outputs)(store, std::move(prefix), context.wall);
    query.run = std::move(run);
    WaitNode call;
    NL_TRY(call.node, node_for_store(store, context));
    call.request.method = method;
    call.request.path = encode(query);
    return call;
}

// NOLINTNEXTLINE(misc-no-recursion): each step resumes the request, once for each namespace.
Outcome search_next_namespace(const std::shared_ptr<OrphanSearch>& search, const Context& context) {
    if (search->namespaces.empty()) {
        return search->then(context, std::move(search->found));
    }
    const std::string ns = search->namespaces.back();
    search->namespaces.pop_back();
    NL_TRY(WaitNode call, store_call(protocol::kOutputRead, ns + "/", "", context));
    return ask_node(
        std::move(call),
        [search, ns](const Context& now, const NodeAnswered& reply) -> Outcome {
            NL_TRY(const auto& items, reply.items);
            for (const Bytes& item : items) {
                NL_TRY(auto job, decode<protocol::StoredJob>(item));
                if (is_job_gone(now.state, ns, job.id)) {
                    search->found.push_back({ns, std::move(job)});
                }
            }
            return search_next_namespace(search, now);
        }
    );
}

Outcome find_orphaned_outputs(const Context& context, decltype(OrphanSearch::then) then) {
    const auto search = std::make_shared<OrphanSearch>();
    for (const model::Namespace& one : context.state.namespaces()) {
        search->namespaces.push_back(one.name);
    }
    std::ranges::reverse(search->namespaces);
    search->then = std::move(then);
    return search_next_namespace(search, context);
}

// NOLINTNEXTLINE(misc-no-recursion): each step resumes the request, once for each job.
Outcome remove_orphaned_outputs(std::vector<OrphanedOutputs> all, const Context& context) {
    std::erase_if(all, [&](const OrphanedOutputs& one) {
        return !is_job_gone(context.state, one.namespace_, one.job.id);
    });
    if (all.empty()) {
        return json_response("{}");
    }
    const OrphanedOutputs next = std::move(all.back());
    all.pop_back();
    const std::string prefix =
        fmt::format("{}/{}/", next.namespace_, model::output_part(next.job.id));
    NL_TRY(WaitNode call, store_call(protocol::kOutputRemove, prefix, next.job.last_run, context));
    return ask_node(
        std::move(call),
        [rest = std::move(all)](const Context& now, const NodeAnswered& reply) -> Outcome {
            return reply.items ? remove_orphaned_outputs(rest, now)
                               : error_response(reply.items.error());
        }
    );
}

Outcome get_orphaned_outputs(const Request&, const PathValues&, const Context& context) {
    NL_TRY(const Duration expiry, output_expiry(context));
    return find_orphaned_outputs(
        context,
        [expiry](const Context&, const std::vector<OrphanedOutputs>& found) -> Outcome {
            Value::List jobs;
            for (const OrphanedOutputs& one : found) {
                jobs.emplace_back(Value::Map{
                    {"Namespace", one.namespace_},
                    {"ID", one.job.id},
                    {"Files", one.job.files},
                    {"Bytes", one.job.bytes},
                    {"LastRun", one.job.last_run},
                    {"LastTime", one.job.last_time}
                });
            }
            const Value out = Value::Map{{"ExpireAfter", expiry.ns}, {"Jobs", std::move(jobs)}};
            return json_response(wire::write_json(out));
        }
    );
}

Outcome delete_orphaned_outputs(const Request& request, const PathValues&, const Context& context) {
    const OrphanedOutputs wanted{
        namespace_of(request),
        {.id = text_param(request, "job"), .last_run = text_param(request, "run")}
    };
    const bool is_path = wanted.namespace_.contains('/') ||
                         model::has_dot_component(wanted.namespace_) ||
                         model::has_dot_component(model::output_part(wanted.job.id));
    if (wanted.job.id.empty() || wanted.job.last_run.empty() || is_path) {
        return text_response(400, "job and run must be the ID and the LastRun of a listed job");
    }
    if (!is_job_gone(context.state, wanted.namespace_, wanted.job.id)) {
        return text_response(
            400, fmt::format("job \"{}\" exists, so its outputs stay", wanted.job.id)
        );
    }
    return remove_orphaned_outputs({wanted}, context);
}

Outcome put_output_expiry(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    const std::int64_t* time = value_or_null_at(body, {"ExpireAfter"}).as_int();
    if (time == nullptr || *time < 0) {
        return text_response(400, "ExpireAfter must be a number of nanoseconds, or 0 for never");
    }
    const std::string json = wire::write_json(Value(Value::Map{{"ExpireAfter", *time}}));
    return write_internal_record(
        {.path = kOutputExpiryPath,
         .make = [json](const Context&) -> Result<std::string> { return json; },
         .then = [](const Context& now) -> Outcome { return write_empty(now.state.index()); }},
        context
    );
}

constexpr Route kOrphanedOutputRoutes[] = {
    {{kGet, "/v1/operator/store/outputs", Where::Leader, "management", ""},
     "List the stored outputs of jobs that are gone.",
     get_orphaned_outputs},
    {{kPut, "/v1/operator/store/outputs", Where::Leader, "management", ""},
     "Set after how long those outputs expire.",
     put_output_expiry,
     {.body = "{ExpireAfter:integer}"}},
    {{kDelete, "/v1/operator/store/outputs", Where::Leader, "management", "job run"},
     "Delete the stored outputs of one such job.",
     delete_orphaned_outputs},
};

}  // namespace

std::span<const Route> orphaned_output_routes() {
    return kOrphanedOutputRoutes;
}

Index output_expiry_index(const state::Snapshot& state) {
    const state::VariableRow* row = state.variable(kStoreNamespace, kOutputExpiryPath);
    return row == nullptr ? Index{} : row->meta.modify_index;
}

Outcome expire_orphaned_outputs(const Context& context) {
    NL_TRY(const Duration expiry, output_expiry(context));
    if (expiry <= Duration{}) {
        return json_response("{}");
    }
    return find_orphaned_outputs(
        context,
        [expiry](const Context& now, std::vector<OrphanedOutputs> found) -> Outcome {
            std::erase_if(found, [&](const OrphanedOutputs& one) {
                return now.wall - WallTime{one.job.last_time} < expiry;
            });
            found.resize(std::min(found.size(), kExpiredJobsPerRoundMax));
            return remove_orphaned_outputs(std::move(found), now);
        }
    );
}

}  // namespace nl::api
