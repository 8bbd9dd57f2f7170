#include "api/runs/output_locations.h"

#include "api/allocations/byte_stream.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "state/commands/run.h"

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

namespace nl::api {
namespace {

/// Includes the runs of the job's children, even garbage-collected ones.
std::set<Uuid> nodes_with_outputs(std::string_view prefix, const Context& c) {
    const std::size_t slash = std::min(prefix.find('/'), prefix.size());
    const std::string_view ns = prefix.substr(0, slash);
    std::string_view part = prefix.substr(std::min(slash + 1, prefix.size()));
    part = part.substr(0, part.find('/'));
    const std::string job = model::output_text(part);
    std::set<Uuid> out;
    for (const model::Run& run : c.state.runs()) {
        if (run.output_nodes.empty() || run.namespace_ != ns || !run.job_id.starts_with(job)) {
            continue;
        }
        const std::string_view rest = std::string_view(run.job_id).substr(job.size());
        if (rest.empty() || rest.starts_with("/periodic-") || rest.starts_with("/dispatch-")) {
            out.insert(run.output_nodes.begin(), run.output_nodes.end());
        }
    }
    return out;
}

/// Builds a call that is limited to the node's local outputs.
WaitNode call_there(const Uuid& node, protocol::CallMethod method, protocol::OutputQuery query) {
    query.here = true;
    WaitNode call;
    call.node = node;
    call.patience = kNodePatience;
    call.request.method = method;
    call.request.path = encode(query);
    return call;
}

Result<std::vector<model::OutputEntry>> entries_of(const NodeAnswered& reply) {
    NL_TRY(const auto& items, reply.items);
    std::vector<model::OutputEntry> out;
    for (const Bytes& item : items) {
        NL_TRY(auto entry, decode<model::OutputEntry>(item));
        out.push_back(std::move(entry));
    }
    return out;
}

/// The state of a search across several nodes.
struct Search {
    std::string prefix;
    std::string location;
    std::vector<std::pair<Uuid, std::string>> left;
    FoundOutputs found;
    WithOutputs then;
};

Outcome search_on(const std::shared_ptr<Search>& search, const Context& context) {
    if (search->left.empty()) {
        FoundOutputs& found = search->found;
        // If a step ran on several nodes, use the latest attempt.
        found.entries = model::readable_outputs(std::move(found.entries), false);
        return search->then(context, std::move(found));
    }
    auto [node, name] = std::move(search->left.back());
    search->left.pop_back();
    protocol::OutputQuery query;
    query.grant.prefix = search->prefix;
    query.run = search->location;
    return ask_node(
        call_there(node, protocol::kOutputList, std::move(query)),
        [search,
         id = node,
         name = std::move(name)](const Context& c, const NodeAnswered& reply) -> Outcome {
            auto entries = entries_of(reply);
            if (!entries) {
                search->found.away.push_back(name);
                return search_on(search, c);
            }
            for (model::OutputEntry& one : *entries) {
                one.node = id;
                search->found.entries.push_back(std::move(one));
            }
            return search_on(search, c);
        }
    );
}

Outcome search_nodes(
    std::string prefix, std::string location, const Context& context, WithOutputs then
) {
    auto search = std::make_shared<Search>();
    for (const Uuid& id : nodes_with_outputs(prefix, context)) {
        const model::Node* node = context.state.node(id);
        if (node == nullptr) {
            // It was removed, and its files with it.
            continue;
        }
        if (node->status == model::NodeStatus::Ready) {
            search->left.emplace_back(id, node->name);
        } else {
            search->found.away.push_back(node->name);
        }
    }
    search->prefix = std::move(prefix);
    search->location = std::move(location);
    search->then = std::move(then);
    return search_on(search, context);
}

/// The parsed name of an object or run under NAMESPACE/JOB/.
struct PlacedName {
    std::string prefix;
    model::OutputEntry entry;
};
std::optional<PlacedName> placed_name(const std::string& object, bool is_run) {
    const std::size_t job = object.find('/', std::min(object.find('/'), object.size() - 1) + 1);
    if (job == std::string::npos) {
        return std::nullopt;
    }
    PlacedName out{object.substr(0, job + 1), {}};
    const std::string_view rest = std::string_view(object).substr(job + 1);
    if (is_run) {
        out.entry.run = rest.substr(0, rest.find('/'));
        return out.entry.run.empty() ? std::nullopt : std::optional(std::move(out));
    }
    return model::read_output_name(rest, out.entry) ? std::optional(std::move(out)) : std::nullopt;
}

Response permit_response(const protocol::OutputPermit& permit) {
    return {200, {{"Content-Type", "application/octet-stream"}}, encode(permit)};
}

}  // namespace

Result<Uuid> node_for_store(const OutputStoreConfig& store, const Context& c) {
    Uuid found;
    for (const model::Node& node : c.state.nodes()) {
        const bool reaches = node.status == model::NodeStatus::Ready &&
                             (store.kind != "volume" || node.host_volumes.contains(store.volume));
        if (reaches && (found.is_nil() || node.id == c.agent->node_id)) {
            found = node.id;
        }
    }
    if (found.is_nil()) {
        return fail(
            ErrorCode::Unavailable,
            "no ready node can reach the output store{}",
            store.kind == "volume" ? fmt::format(": none has the host volume \"{}\"", store.volume)
                                   : ""
        );
    }
    return found;
}

Outcome find_outputs(
    std::string prefix, const Context& context, WithOutputs then, std::string location
) {
    const auto store = output_store(context);
    if (!store) {
        return then(context, std::unexpected(store.error()));
    }
    if (store->kind == protocol::kStoreOfNodes) {
        return search_nodes(std::move(prefix), std::move(location), context, std::move(then));
    }
    const auto node = node_for_store(*store, context);
    if (!node) {
        return then(context, std::unexpected(node.error()));
    }
    protocol::OutputQuery query;
    query.grant = grant_outputs(*store, std::move(prefix), context.wall);
    query.run = std::move(location);
    WaitNode call;
    call.node = *node;
    call.request.method = protocol::kOutputList;
    call.request.path = encode(query);
    return ask_node(
        std::move(call),
        [then = std::move(then)](const Context& c, const NodeAnswered& reply) -> Outcome {
            auto entries = entries_of(reply);
            return then(
                c,
                entries ? Result<FoundOutputs>(FoundOutputs{std::move(*entries), {}})
                        : std::unexpected(entries.error())
            );
        }
    );
}

Result<WaitNode> output_read_call(
    const std::string& prefix, const model::OutputEntry& file, const Context& context
) {
    protocol::OutputQuery query;
    query.run = file.run;
    query.step = file.step;
    query.copy = file.copy;
    query.attempt = file.attempt;
    query.name = file.name;
    if (!file.node.is_nil()) {
        query.grant.prefix = prefix;
        return call_there(file.node, protocol::kOutputRead, std::move(query));
    }
    NL_TRY(const OutputStoreConfig store, output_store(context));
    WaitNode call;
    NL_TRY(call.node, node_for_store(store, context));
    call.patience = kNodePatience;
    query.grant = grant_outputs(store, prefix, context.wall);
    call.request.method = protocol::kOutputRead;
    call.request.path = encode(query);
    return call;
}

Outcome access_remote_outputs(const protocol::OutputAccess& access, const Context& context) {
    if (access.method == protocol::kListOutputs) {
        return find_outputs(
            access.object,
            context,
            [](const Context&, Result<FoundOutputs>&& found) -> Outcome {
                if (!found) {
                    return error_response(found.error());
                }
                protocol::OutputPermit out;
                out.kind = protocol::kStoreOfNodes;
                out.entries = std::move(found->entries);
                out.away = std::move(found->away);
                return permit_response(out);
            }
        );
    }
    const bool removes = access.method == protocol::kRemoveRun;
    auto name = placed_name(access.object, removes);
    if (!name || (!removes && access.method != protocol::kReadOutput)) {
        return text_response(400, fmt::format("\"{}\" is not a stored output", access.object));
    }
    name->entry.node = access.node;
    if (removes) {
        protocol::OutputQuery query;
        query.grant.prefix = name->prefix;
        query.run = name->entry.run;
        return ask_node(
            call_there(access.node, protocol::kOutputRemove, std::move(query)),
            [](const Context&, const NodeAnswered& reply) -> Outcome {
                return reply.items ? Outcome(permit_response({}))
                                   : error_response(reply.items.error());
            }
        );
    }
    NL_TRY(auto call, output_read_call(name->prefix, name->entry, context));
    Stream stream;
    stream.headers = {{"Content-Type", "application/octet-stream"}};
    stream.source = std::move(call);
    stream.machine = byte_stream();
    return stream;
}

Outcome record_output_node(const Uuid& node, const Uuid& alloc, const Context& context) {
    const auto known = context.state.alloc(alloc);
    const model::Run* run = known ? context.state.run_of_version(known->job()) : nullptr;
    if (run == nullptr || known->node_id() != node) {
        return text_response(
            404, fmt::format("allocation \"{}\" is not part of a run on this node", alloc)
        );
    }
    protocol::OutputPermit permit;
    permit.kind = protocol::kStoreOfNodes;
    if (std::ranges::find(run->output_nodes, node) != run->output_nodes.end()) {
        return permit_response(permit);
    }
    // Record the node before it writes a file, so that every file can be found.
    return propose(
        state::commands::RunOutputsAt{.run = run->id, .node = node},
        context,
        [permit](const Context&, const Applied&) -> Outcome { return permit_response(permit); }
    );
}

}  // namespace nl::api
