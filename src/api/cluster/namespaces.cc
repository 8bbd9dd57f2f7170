// Routes of namespaces and node pools.
#include "api/access/acl.h"
#include "api/access/checked_write.h"
#include "api/handling/body.h"
#include "api/handling/named.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/value_access.h"
#include "model/runs/submitter.h"
#include "state/commands/records.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr Duration kIdentityTtl = hours(24);

/// The row without what its history adds.
Blob namespace_hash(model::Namespace row) {
    row.hash = {};
    row.create_index = Index(0);
    row.modify_index = Index(0);
    return content_hash({encode(row)});
}
Blob pool_hash(model::NodePool row) {
    row.hash = {};
    row.create_index = Index(0);
    row.modify_index = Index(0);
    return content_hash({encode(row)});
}

// ---- namespaces

/// `default` is there before anybody writes it, and is shown with a hash like the others.
model::Namespace shown_namespace(const model::Namespace& row) {
    model::Namespace shown = row;
    if (shown.hash.bytes.empty()) {
        shown.hash = namespace_hash(row);
    }
    return shown;
}

Result<Look> list_namespaces(const Context& c, const Query& query) {
    std::vector<const model::Namespace*> rows;
    for (const auto& row : c.state.namespaces(query.options.prefix)) {
        if (may_see(c, {.kind = policy::ObjectKind::Namespace, .name = row.name})) {
            rows.push_back(&row);
        }
    }
    const auto name_of = [](const auto& row) { return row.name; };
    return of_table(
        list_named(rows, query.options, name_of, shown_namespace), c, TableId::Namespaces
    );
}

Result<Look> get_namespace(const Context& c, const Query& query) {
    return named_look(
        c, TableId::Namespaces, "Namespace not found", c.state.namespace_(query.id), shown_namespace
    );
}

Outcome put_namespace(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto row, wire::from_value<model::Namespace>(body));
    if (!path.values.empty() && row.name.empty()) {
        row.name = path[0];
    }
    if (!path.values.empty() && row.name != path[0]) {
        return text_response(400, "Namespace name does not match request path");
    }
    std::vector<std::string> problems;
    const model::Namespace* old = context.state.namespace_(row.name);
    if (old != nullptr && model::is_member_namespace(row.name)) {
        // It may get a quota, but not another owner.
        row.meta[model::kMemberUidMeta] = StringMap(old->meta)[model::kMemberUidMeta];
    } else if (!is_name(row.name)) {
        problems.push_back(
            fmt::format("invalid name \"{}\". Must match regex ^[a-zA-Z0-9-]{{1,128}}$", row.name)
        );
    }
    if (row.description.size() > kDescriptionCharsMax) {
        problems.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (!problems.empty()) {
        return text_response(
            500, fmt::format("Invalid namespace \"{}\": {}", row.name, problems_text(problems))
        );
    }
    row.hash = namespace_hash(row);
    return propose_checked(
        "namespace", commands::NamespaceUpsert{{std::move(row)}}, old, request, context
    );
}

/// What keeps a namespace from being deleted, in Nomad's words.
std::vector<std::string> uses_of(const model::Namespace& ns, const Context& context) {
    const state::Snapshot& state = context.state;
    const auto any = [](const auto& range, const auto& counts) {
        for (const auto& row : range) {
            if (counts(row)) {
                return true;
            }
        }
        return false;
    };
    const auto all = [](const auto&) { return true; };
    const bool jobs = any(state.jobs(ns.name), [](const state::JobRow& row) {
        return row.job->status != "dead";
    });
    bool allocs = false;
    for (const state::AllocView alloc : state.allocs()) {
        allocs = allocs || (alloc.namespace_() == ns.name && !alloc.client_terminal());
    }
    const bool volumes =
        any(state.csi_volumes(ns.name), all) || any(state.host_volumes(ns.name), all);
    std::vector<std::string> out;
    const auto add = [&](bool held, std::string_view what) {
        if (held) {
            out.push_back(
                fmt::format("namespace \"{}\" has {}: [{}]", ns.name, what, context.agent->region)
            );
        }
    };
    add(jobs, "non-terminal jobs in regions");
    add(allocs, "non-terminal allocations in regions");
    add(volumes, "volumes associated with it in regions");
    add(any(state.variables(ns.name), all), "variables associated with it in regions");
    add(!ns.quota.empty(), "quotas associated with it");
    return out;
}

Outcome remove_namespace(const Request&, const PathValues& path, const Context& context) {
    const std::string& name = path[0];
    if (name == "default") {
        return text_response(500, "can not delete default namespace");
    }
    const model::Namespace* row = context.state.namespace_(name);
    if (row == nullptr) {
        return text_response(500, "namespace not found");
    }
    if (const auto problems = uses_of(*row, context); !problems.empty()) {
        return text_response(500, problems_text(problems));
    }
    commands::NamespaceDelete command{{name}};
    return propose(command, context, answer_index);
}

// ---- node pools

bool is_built_in(std::string_view pool) {
    return pool == "all" || pool == "default";
}

Result<Look> list_pools(const Context& c, const Query& query) {
    std::vector<const model::NodePool*> rows;
    for (const auto& row : c.state.node_pools(query.options.prefix)) {
        if (may_see(c, {.kind = policy::ObjectKind::NodePool, .name = row.name})) {
            rows.push_back(&row);
        }
    }
    if (query.options.reverse) {
        std::ranges::reverse(rows);
    }
    return of_table(
        list_named(rows, query.options, [](const auto& row) { return row.name; }),
        c,
        TableId::NodePools
    );
}

Result<Look> get_pool(const Context& c, const Query& query) {
    return named_look(c, TableId::NodePools, "node pool not found", c.state.node_pool(query.id));
}

Outcome put_pool(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto row, wire::from_value<model::NodePool>(body));
    if (!path.values.empty() && row.name.empty()) {
        row.name = path[0];
    }
    if (!path.values.empty() && row.name != path[0]) {
        return text_response(400, "Node pool name does not match request path");
    }
    if (!may_pool(context, row.name, policy::PoolCapability::Write)) {
        return denied();
    }
    std::vector<std::string> problems;
    if (!is_name(row.name, "_")) {
        problems.push_back(
            fmt::format("invalid name \"{}\", must match regex ^[a-zA-Z0-9-_]{{1,128}}$", row.name)
        );
    }
    if (row.description.size() > kDescriptionCharsMax) {
        problems.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (const Value* queue = value_at(body, {"BatchQueueConfig"}); queue && !queue->is_null()) {
        problems.emplace_back(
            "batch_queue is not supported: leave it out, because all batch jobs have a fair queue"
        );
    }
    if (row.scheduler_configuration) {
        const std::string& algorithm = row.scheduler_configuration->scheduler_algorithm;
        if (!algorithm.empty() && algorithm != "binpack" && algorithm != "spread") {
            problems.push_back(fmt::format("invalid scheduler algorithm: {}", algorithm));
        }
    }
    if (row.node_identity_ttl < Duration{}) {
        problems.emplace_back("node identity TTL must be greater than 0");
    }
    if (row.node_identity_ttl == Duration{}) {
        row.node_identity_ttl = kIdentityTtl;
    }
    if (!problems.empty()) {
        return text_response(
            400, fmt::format("invalid node pool \"{}\": {}", row.name, problems_text(problems))
        );
    }
    if (is_built_in(row.name)) {
        return text_response(
            400, fmt::format("modifying node pool \"{}\" is not allowed", row.name)
        );
    }
    row.hash = pool_hash(row);
    const model::NodePool* old = context.state.node_pool(row.name);
    return propose_checked(
        "node pool", commands::NodePoolUpsert{{std::move(row)}}, old, request, context
    );
}

Outcome remove_pool(const Request&, const PathValues& path, const Context& context) {
    const std::string& name = path[0];
    if (context.state.node_pool(name) == nullptr) {
        return text_response(500, fmt::format("node pool {} not found", name));
    }
    std::vector<std::string> problems;
    for (const auto& row : context.state.jobs()) {
        if (row.job->node_pool == name && row.job->status != "dead") {
            problems.push_back(fmt::format(
                "node pool \"{}\" has non-terminal jobs in regions: [{}]",
                name,
                context.agent->region
            ));
            break;
        }
    }
    for (const auto& node : context.state.nodes()) {
        if (node.node_pool == name) {
            problems.push_back(fmt::format(
                "node pool \"{}\" has nodes in regions: [{}]", name, context.agent->region
            ));
            break;
        }
    }
    if (!problems.empty()) {
        return text_response(500, problems_text(problems));
    }
    if (is_built_in(name)) {
        return text_response(500, fmt::format("deleting node pool \"{}\" is not allowed", name));
    }
    commands::NodePoolDelete command{{name}};
    return propose(command, context, answer_index);
}

Outcome pool_nodes(const Request& request, const PathValues& path, const Context& context) {
    if (!text_param(request, "prefix").empty()) {
        return text_response(400, "prefix argument not allowed");
    }
    const auto resources = bool_param(request, "resources");
    const auto os = bool_param(request, "os");
    if (!resources || !os) {
        return error_response(resources ? os.error() : resources.error());
    }
    const NodeStubOptions stubs{resources->value_or(false), os->value_or(false)};
    return read(
        request,
        context,
        [name = path[0], stubs](const Context& c, const ReadOptions& options) -> Result<Look> {
            std::vector<const model::Node*> rows;
            for (const auto& node : c.state.nodes()) {
                if (name == "all" || node.node_pool == name) {
                    rows.push_back(&node);
                }
            }
            NL_TRY(Look look, list_nodes(std::move(rows), options, stubs));
            look.index = c.state.table_index(TableId::Nodes);
            look.keys = {state::watch_table(TableId::Nodes)};
            return look;
        }
    );
}

Outcome pool_jobs(const Request& request, const PathValues& path, const Context& context) {
    if (!text_param(request, "prefix").empty()) {
        return text_response(400, "prefix argument not allowed");
    }
    NL_TRY(const auto& meta, flag(request, "meta"));
    return read(
        request,
        context,
        [name = path[0],
         ns = namespace_of(request),
         meta](const Context& c, const ReadOptions& options) -> Result<Look> {
            std::vector<const model::Job*> jobs;
            for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns)) {
                if (row.job->node_pool == name &&
                    visible(c, ns, {policy::ObjectKind::ListedJob, row.job->namespace_})) {
                    jobs.push_back(row.job.get());
                }
            }
            NL_TRY(Look look, list_jobs(c, jobs, options, meta));
            look.index = c.state.table_index({TableId::Jobs, TableId::JobSummaries});
            look.keys = {watch_list(TableId::Jobs, ns), watch_list(TableId::JobSummaries, ns)};
            return look;
        }
    );
}

constexpr Route kNamespacesRoutes[] = {
    {{kGet, "/v1/namespaces", Where::Server, "seen", ""},
     "List namespaces.",
     reads<list_namespaces>,
     {.answer = "[]Namespace", .timer = "namespace.list_namespace"}},
    {{kPut, "/v1/namespace", Where::Leader, "management", "cas"},
     "Write a namespace.",
     put_namespace,
     {.body = "Namespace", .timer = "namespace.upsert_namespaces", .global = Global::Always}},
    {{kGet, "/v1/namespace/{name}", Where::Server, "name:any", ""},
     "Read a namespace.",
     reads<get_namespace>,
     {.answer = "Namespace", .timer = "namespace.get_namespace"}},
    {{kPut, "/v1/namespace/{name}", Where::Leader, "management", "cas"},
     "Write a namespace.",
     put_namespace,
     {.body = "Namespace", .timer = "namespace.upsert_namespaces", .global = Global::Always}},
    {{kDelete, "/v1/namespace/{name}", Where::Leader, "management", ""},
     "Delete a namespace.",
     remove_namespace,
     {.timer = "namespace.delete_namespaces", .global = Global::Always}},

    {{kGet, "/v1/node/pools", Where::Server, "seen", ""},
     "List node pools.",
     reads<list_pools>,
     {.answer = "[]NodePool", .timer = "node_pool.list"}},
    {{kPut, "/v1/node/pools", Where::Leader, "some-pool:write", "cas"},
     "Write a node pool.",
     put_pool,
     {.body = "NodePool", .timer = "node_pool.upsert_node_pools", .global = Global::Always}},
    {{kGet, "/v1/node/pool/{name*}/nodes", Where::Server, "node:read&pool:read", "resources os"},
     "List a pool's nodes.",
     pool_nodes,
     {.answer = "[]NodeListStub", .timer = "node_pool.list_nodes", .reserves_end = true}},
    {{kGet, "/v1/node/pool/{name*}/jobs", Where::Server, "pool:read&ns:list-jobs", "meta"},
     "List a pool's jobs.",
     pool_jobs,
     {.answer = "[]JobListStub", .timer = "node_pool.list_jobs", .reserves_end = true}},
    {{kGet, "/v1/node/pool/{name*}", Where::Server, "pool:read", ""},
     "Read a node pool.",
     reads<get_pool>,
     {.answer = "NodePool", .timer = "node_pool.get_node_pool"}},
    {{kPut, "/v1/node/pool/{name*}", Where::Leader, "pool:write", "cas"},
     "Write a node pool.",
     put_pool,
     {.body = "NodePool", .timer = "node_pool.upsert_node_pools", .global = Global::Always}},
    {{kDelete, "/v1/node/pool/{name*}", Where::Leader, "pool:delete", ""},
     "Delete a node pool.",
     remove_pool,
     {.timer = "node_pool.delete_node_pools", .global = Global::Always}},
};

}  // namespace

std::span<const Route> namespace_routes() {
    return kNamespacesRoutes;
}

}  // namespace nl::api
