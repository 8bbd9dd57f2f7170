// Routes of nodes.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/shown_alloc.h"
#include "api/handling/shown_node.h"
#include "api/handling/sorted_list.h"
#include "api/handling/visible_verdicts.h"
#include "api/handling/writing.h"
#include "api/nodes/node_usage.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/saturate.h"
#include "server/nodes/node_evals.h"
#include "server/verdicts/verdicts.h"
#include "state/commands/eval.h"
#include "state/commands/node.h"
#include "state/features.h"
#include "wire/json.h"

#include <set>

namespace nl::api {
namespace {

std::expected<NodeStubOptions, Response> stub_options(const Request& request) {
    NodeStubOptions out;
    const auto resources = bool_param(request, "resources");
    const auto os = bool_param(request, "os");
    const auto usage = bool_param(request, "usage");
    if (!resources || !os || !usage) {
        const Error& wrong = !resources ? resources.error() : !os ? os.error() : usage.error();
        return std::unexpected(
            text_response(400, "Failed to parse node list fields: " + wrong.message)
        );
    }
    out.resources = resources->value_or(false);
    out.os = os->value_or(false);
    out.usage = usage->value_or(false);
    return out;
}

/// A node in a list that shows or sorts by what is reserved.
struct UsedNode {
    const model::Node* node;
    model::NodeUsage usage;
    model::Verdict verdict;
};

template <std::int64_t model::ResourceTotals::* kField>
std::uint64_t reserved_of(const UsedNode& row) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(row.usage.reserved.*kField, 0));
}

constexpr SortColumn<UsedNode> kNodeColumns[] = {
    {"id", nullptr, nullptr, false},
    {"name", nullptr, [](const UsedNode& row) { return std::string_view(row.node->name); }, false},
    {"datacenter",
     nullptr,
     [](const UsedNode& row) { return std::string_view(row.node->datacenter); },
     false},
    {"pool",
     nullptr,
     [](const UsedNode& row) { return std::string_view(row.node->node_pool); },
     false},
    {"class",
     nullptr,
     [](const UsedNode& row) { return std::string_view(row.node->node_class); },
     false},
    {"status", nullptr, [](const UsedNode& row) { return to_string(row.node->status); }, false},
    {"verdict",
     [](const UsedNode& row) { return static_cast<std::uint64_t>(row.verdict.rank); },
     nullptr,
     false},
    {"allocs",
     [](const UsedNode& row) { return static_cast<std::uint64_t>(row.usage.allocs); },
     nullptr,
     true},
    {"cpu", reserved_of<&model::ResourceTotals::cpu>, nullptr, true},
    {"memory", reserved_of<&model::ResourceTotals::memory_mb>, nullptr, true},
    {"disk", reserved_of<&model::ResourceTotals::disk_mb>, nullptr, true},
    {"modified", [](const UsedNode& row) { return row.node->modify_index.value; }, nullptr, true},
};

/// Ours: nodes with their use, in the order of a column.
Result<Look> list_used_nodes(
    const Context& c,
    const ReadOptions& options,
    NodeStubOptions stubs,
    const SortColumn<UsedNode>& column,
    bool with_own_version
) {
    const VerdictFilter written(options.filter, StatusOf::Node);
    ReadOptions asked;
    asked.filter = written.text;
    NL_TRY(const RowFilter filter, list_filter(asked));
    std::vector<UsedNode> rows;
    for (const model::Node& node :
         options.prefix.empty() ? c.state.nodes() : c.state.nodes_with_prefix(options.prefix)) {
        NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                   return filtered_node(node, written, only);
               }));
        if (takes) {
            rows.push_back({&node, node_usage(c.state, node), server::node_verdict(node)});
        }
    }
    const std::size_t total = rows.size();
    NL_TRY(auto page, sorted_page(std::move(rows), column, options, [](const UsedNode& row) {
               return row.node->id;
           }));
    std::string json = "[";
    for (const UsedNode& row : page.rows) {
        json += json.size() > 1 ? "," : "";
        model::NodeListStub stub = node_stub(*row.node, stubs);
        if (stubs.usage) {
            stub.usage = row.usage;
            stub.verdict = row.verdict;
        }
        for (const char* name : {"nomad_lite.version", "nomad_lite.revision"}) {
            if (const auto found = row.node->attributes.find(name);
                with_own_version && found != row.node->attributes.end()) {
                stub.attributes.insert(*found);
            }
        }
        wire::append_json(json, stub);
    }
    Look look;
    look.response = json_response(json + "]");
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", total)});
    look.next_token = std::move(page.next_token);
    look.index = c.state.table_index({TableId::Nodes, TableId::Allocs});
    look.keys = {state::watch_table(TableId::Nodes), state::watch_table(TableId::Allocs)};
    return look;
}

Outcome list_nodes_route(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& stubs, stub_options(request));
    const std::string sort = text_param(request, "sort");
    NL_TRY(const auto own_version, bool_param(request, "own_version"));
    if (stubs.usage || !sort.empty() || own_version == true) {
        NL_TRY(const auto& column, sort_column(kNodeColumns, sort));
        return read(
            request,
            context,
            [=](const Context& c, const ReadOptions& options) -> Result<Look> {
                NL_TRY_VOID(check_uuid_prefix(options.prefix, "node"));
                return list_used_nodes(c, options, stubs, *column, own_version == true);
            }
        );
    }
    return read(
        request,
        context,
        [stubs](const Context& c, const ReadOptions& given) -> Result<Look> {
            NL_TRY_VOID(check_uuid_prefix(given.prefix, "node"));
            ReadOptions options = given;
            options.reverse = false;
            std::vector<const model::Node*> rows;
            for (const auto& node : options.prefix.empty()
                                        ? c.state.nodes()
                                        : c.state.nodes_with_prefix(options.prefix)) {
                rows.push_back(&node);
            }
            NL_TRY(Look look, list_nodes(std::move(rows), options, stubs));
            look.index = c.state.table_index(TableId::Nodes);
            look.keys = {state::watch_table(TableId::Nodes)};
            return look;
        }
    );
}

Result<Look> get_node(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "node"));
    const auto* node = c.state.node(id);
    if (node == nullptr) {
        return missing(c, TableId::Nodes, "node not found");
    }
    return Look{
        json_response(shown_node_json(*node)),
        node->modify_index,
        {state::watch_row(TableId::Nodes, id)},
        {}
    };
}

/// Each item of an array would otherwise repeat the inputs of all.
std::shared_ptr<const model::Job> without_inputs(model::Job job) {
    for (model::TaskGroup& group : job.task_groups) {
        group.each = group.each.as_list() != nullptr ? Value() : group.each;
    }
    return std::make_shared<const model::Job>(std::move(job));
}

template <bool kOnlyRunning>
Result<Look> node_allocations(const Context& c, const Query& query) {
    // Any text is a node's id to this list; nothing runs on one that is none.
    const Uuid id = Uuid::parse(query.id).value_or(Uuid{});
    std::string json = "[";
    std::map<const model::Job*, std::shared_ptr<const model::Job>> brief_jobs;
    for (const state::AllocView alloc : c.state.allocs_of_node(id)) {
        if ((kOnlyRunning && alloc.client_status() != model::AllocClientStatus::Running) ||
            !may_see(c, {policy::ObjectKind::Allocation, alloc.namespace_()})) {
            continue;
        }
        if (json.size() > 1) {
            json += ',';
        }
        model::Allocation shown = shown_alloc(alloc, c.state);
        auto& brief = brief_jobs[&alloc.job()];
        shown.job = brief = brief != nullptr ? brief : without_inputs(alloc.job());
        wire::append_json(json, shown);
    }
    return Look{
        json_response(json + "]"),
        c.state.table_index(TableId::Allocs),
        {state::watch_of_node(TableId::Allocs, id)},
        {}
    };
}

Outcome list_node_allocations(const Request& request, const PathValues& path, const Context& c) {
    NL_TRY(const auto running, bool_param(request, "running"));
    return read(
        request, path, c, running.value_or(false) ? node_allocations<true> : node_allocations<false>
    );
}

/// For the jobs that a change of the node concerns; `node` as it will be.
std::vector<model::Evaluation> node_evals(const Context& context, const model::Node& node) {
    Rng rng = context.rng();
    return server::node_evaluations(context.state, node, "node-update", context.wall, rng);
}

std::vector<Uuid> ids_of(const std::vector<model::Evaluation>& evals) {
    std::vector<Uuid> out;
    for (const auto& eval : evals) {
        out.push_back(eval.id);
    }
    return out;
}

/// The node of a write, or the answer that there is none.
std::expected<const model::Node*, Response> target(const PathValues& path, const Context& context) {
    const auto id = path_uuid(path[0], "node");
    if (!id) {
        return std::unexpected(error_response(id.error()));
    }
    const auto* node = context.state.node(*id);
    if (node == nullptr) {
        return std::unexpected(text_response(500, "node not found"));
    }
    return node;
}

Outcome evaluate(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const auto& node, target(path, context));
    commands::EvalUpsert command{node_evals(context, *node)};
    model::NodeUpdateResponse out;
    out.eval_ids = ids_of(command.evals);
    out.node_modify_index = node->modify_index;
    out.scheduling_eligibility = model::to_string(node->scheduling_eligibility);
    out.num_nodes = static_cast<std::int64_t>(context.state.nodes().count());
    if (const Peer* leader = context.cluster.leader_peer()) {
        out.leader_rpc_addr = leader->address;
    }
    for (const Peer& peer : context.cluster.peers) {
        out.servers.push_back({.rpc_advertise_addr = peer.address, .datacenter = peer.datacenter});
    }
    if (command.evals.empty()) {
        return write_envelope(wire::to_json(out), context.state.index());
    }
    return propose(command, context, [out](const Context&, const Applied& applied) -> Outcome {
        model::NodeUpdateResponse answer = out;
        answer.eval_create_index = applied.index;
        return write_envelope(wire::to_json(answer), applied.index);
    });
}

template <class Answer>
Answering node_answer(const std::vector<model::Evaluation>& evals) {
    return [ids = ids_of(evals)](const Context&, const Applied& applied) -> Outcome {
        Answer out;
        out.node_modify_index = applied.index;
        out.eval_ids = ids;
        out.eval_create_index = ids.empty() ? Index(0) : applied.index;
        // Purging a node answers as a node's own registration does, as a read.
        return std::is_same_v<Answer, model::NodeUpdateResponse>
                   ? write_envelope(wire::to_json(out), applied.index)
                   : write_response(wire::to_json(out), applied.index);
    };
}

model::NodeEvent node_event(std::string message, std::string subsystem, const Context& context) {
    model::NodeEvent event;
    event.message = std::move(message);
    event.subsystem = std::move(subsystem);
    event.timestamp = context.wall;
    return event;
}

struct DrainSpec {
    /// In nanoseconds.
    std::int64_t deadline = 0;
    bool ignore_system_jobs = false;
    NL_FIELDS(DrainSpec, (1, deadline), (2, ignore_system_jobs))
};
struct DrainRequest {
    /// Without one the drain ends.
    std::optional<DrainSpec> drain_spec;
    bool mark_eligible = false;
    StringMap meta;
    NL_FIELDS(DrainRequest, (1, drain_spec), (2, mark_eligible), (3, meta))
};
struct DrainPlanRequest {
    std::optional<DrainSpec> drain_spec;
    StringMap meta;
    /// In RFC 3339 format.
    std::string start_at;
    NL_FIELDS(DrainPlanRequest, (1, drain_spec), (2, meta), (3, start_at))
};

/// It has its own route, because a server that ignored the time would drain the node at once.
Outcome plan_drain(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, read_body<DrainPlanRequest>(request));
    NL_TRY(const auto& node, target(path, context));
    if (!state::has_planned_drains(context.state)) {
        return text_response(400, fmt::format("to plan a drain, {}", state::kRaiseLevelAdvice));
    }
    const auto time = parse_rfc3339(body.start_at);
    if (!body.drain_spec || !time || *time <= context.wall) {
        return text_response(400, "a planned drain needs a DrainSpec, and a time in the future");
    }
    commands::NodeDrain command{.node_id = node->id, .is_plan = true};
    command.strategy = model::DrainStrategy{
        .deadline = clamp_duration(Duration{body.drain_spec->deadline}),
        .ignore_system_jobs = body.drain_spec->ignore_system_jobs,
        .started_at = *time
    };
    command.event = node_event("Node drain planned for " + to_rfc3339(*time), "Drain", context);
    command.event->details = body.meta;
    return propose(command, context, node_answer<model::NodeDrainUpdateResponse>(command.evals));
}

Outcome drain(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, read_body<DrainRequest>(request));
    NL_TRY(const auto& node, target(path, context));
    commands::NodeDrain command;
    command.node_id = node->id;
    command.mark_eligible = body.mark_eligible;
    command.meta = body.meta;
    const Caller& caller = caller_of(context);
    if (caller.token) {
        command.accessor_id = "token:" + caller.token->accessor_id;
    } else if (caller.everyone) {
        command.accessor_id = "token:acls-disabled";
    } else if (!caller.node.is_nil()) {
        command.accessor_id = "client:" + caller.node.str();
    }
    if (body.drain_spec) {
        model::DrainStrategy strategy;
        strategy.deadline = clamp_duration(Duration{body.drain_spec->deadline});
        strategy.ignore_system_jobs = body.drain_spec->ignore_system_jobs;
        strategy.started_at =
            node->drain_strategy ? node->drain_strategy->started_at : context.wall;
        if (strategy.deadline.ns > 0) {
            strategy.force_deadline = context.wall + strategy.deadline;
        }
        command.strategy = strategy;
        command.event = node_event(
            node->drain_strategy ? "Node drain strategy updated" : "Node drain strategy set",
            "Drain",
            context
        );
    } else if (!node->drain_strategy && node->planned_drain &&
               (!body.mark_eligible ||
                node->scheduling_eligibility == model::NodeEligibility::Eligible)) {
        command.is_plan = true;
        command.event = node_event("Planned node drain canceled", "Drain", context);
    } else {
        if (node->drain_strategy) {
            command.event = node_event("Node drain disabled", "Drain", context);
        }
        // Only a node that takes work again changes what can be placed.
        if (command.mark_eligible &&
            node->scheduling_eligibility == model::NodeEligibility::Ineligible) {
            model::Node after = *node;
            after.drain_strategy.reset();
            after.scheduling_eligibility = model::NodeEligibility::Eligible;
            command.evals = node_evals(context, after);
        }
    }
    return propose(command, context, node_answer<model::NodeDrainUpdateResponse>(command.evals));
}

Outcome eligibility(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const std::string wanted = text_member(body, "Eligibility");
    const auto parsed = model::parse_enum<model::NodeEligibility>(wanted);
    if (!parsed || wanted.empty()) {
        return text_response(500, fmt::format("invalid scheduling eligibility \"{}\"", wanted));
    }
    const std::string named = text_member(body, "NodeID");
    NL_TRY(const auto& node, target(named.empty() ? path : PathValues{{named}}, context));
    const bool eligible = *parsed == model::NodeEligibility::Eligible;
    if (eligible && node->drain_strategy) {
        return text_response(
            500, "can not set node's scheduling eligibility to eligible while it is draining"
        );
    }
    commands::NodeEligibilityUpdate command;
    command.node_id = node->id;
    command.eligibility = *parsed;
    constexpr std::size_t kReasonBytesMax = 1024;
    const std::string reason = eligible ? "" : text_member(body, "Reason");
    const auto is_control = [](unsigned char c) { return c < ' '; };
    if (reason.size() > kReasonBytesMax || std::ranges::any_of(reason, is_control)) {
        return text_response(
            400, fmt::format("Reason must be one line of at most {} bytes", kReasonBytesMax)
        );
    }
    if (node->scheduling_eligibility == *parsed && reason.empty()) {
        return write_response(wire::to_json(model::NodeEligibilityUpdateResponse{}), Index(0));
    }
    command.event = node_event(
        eligible ? "Node marked as eligible for scheduling"
                 : "Node marked as ineligible for scheduling",
        "Cluster",
        context
    );
    if (!reason.empty()) {
        const auto& token = caller_of(context).token;
        command.event->details = {{"reason", reason}, {"user", token ? token->name : ""}};
    }
    if (eligible) {
        model::Node after = *node;
        after.scheduling_eligibility = *parsed;
        command.evals = node_evals(context, after);
    }
    return propose(
        command, context, node_answer<model::NodeEligibilityUpdateResponse>(command.evals)
    );
}

Outcome purge(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const auto& node, target(path, context));
    commands::NodeDeregister command;
    command.nodes = {node->id};
    model::Node after = *node;
    after.status = model::NodeStatus::Down;
    command.evals = node_evals(context, after);
    return propose(command, context, node_answer<model::NodeUpdateResponse>(command.evals));
}

constexpr Route kNodesRoutes[] = {
    {{kGet, "/v1/nodes", Where::Server, "node:read", "resources os usage sort own_version"},
     "List nodes.",
     list_nodes_route,
     {.answer = "[]NodeListStub", .timer = "client.list"}},
    {{kGet, "/v1/node/{id}/allocations", Where::Server, "node:read", "running"},
     "List a node's allocations.",
     list_node_allocations,
     {.answer = "[]Allocation", .timer = "client.get_allocs"}},
    {{kPut, "/v1/node/{id}/evaluate", Where::Leader, "node:write", ""},
     "Evaluate a node's jobs.",
     evaluate,
     {.answer = "NodeUpdateResponse", .timer = "client.evaluate"}},
    {{kPut, "/v1/node/{id}/drain/plan", Where::Leader, "node:write", ""},
     "Plan a drain that begins at a later time.",
     plan_drain,
     {.answer = "NodeDrainUpdateResponse"}},
    {{kPut, "/v1/node/{id}/drain", Where::Leader, "node:write|own-node", ""},
     "Start or cancel a drain.",
     drain,
     {.answer = "NodeDrainUpdateResponse", .timer = "client.update_drain"}},
    {{kPut, "/v1/node/{id}/eligibility", Where::Leader, "node:write", ""},
     "Set a node's scheduling eligibility.",
     eligibility,
     {.answer = "NodeEligibilityUpdateResponse", .timer = "client.update_eligibility"}},
    {{kPut, "/v1/node/{id}/purge", Where::Leader, "node:write", ""},
     "Purge a node.",
     purge,
     {.answer = "NodeUpdateResponse", .timer = "client.deregister"}},
    {{kGet, "/v1/node/{id}", Where::Server, "node:read|own-node", ""},
     "Read a node.",
     reads<get_node>,
     {.answer = "Node", .timer = "client.get_node"}},
};

}  // namespace

std::span<const Route> node_routes() {
    return kNodesRoutes;
}

}  // namespace nl::api
