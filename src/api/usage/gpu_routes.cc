// Lists the GPUs with their holders and their load. Nomad does not have this route.
#include "api/handling/access.h"
#include "api/handling/params.h"
#include "api/routes.h"
#include "api/runs/queue_rows.h"
#include "api/status.h"
#include "api/usage/node_replies.h"
#include "model/allocation/device_share.h"
#include "model/runs/submitter.h"
#include "state/queries/job_allocs.h"
#include "wire/json.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace nl::api {
namespace {

/// A held card is marked after this time without load.
constexpr Duration kIdleCardTime = hours(1);

/// Maps a namespace and a job ID to the job's claim on one card.
using CardHolders = std::map<std::pair<std::string, std::string>, model::CardHolder>;

void add_card_holder(const state::AllocView& alloc, const Context& context, CardHolders& holders) {
    const model::Job& job = alloc.job();
    const std::int64_t deadline = deadline_of_alloc(alloc);
    const model::ACLToken* token = context.state.acl_token(job.nomad_token_id);
    const model::CardHolder first{
        .namespace_ = job.namespace_,
        .job_id = job.id,
        .submitter_name = token != nullptr ? token->name : model::namespace_owner(job.namespace_),
        .deadline = deadline
    };
    model::CardHolder& holder = holders.try_emplace({job.namespace_, job.id}, first).first->second;
    holder.deadline =
        holder.deadline == 0 || deadline == 0 ? 0 : std::max(holder.deadline, deadline);
}

/// A declared card's ID is unique only within its vendor and model.
std::string full_card_id(const std::string& vendor, const std::string& name, std::string_view id) {
    return fmt::format("{}/{}/{}", vendor, name, id);
}

std::map<std::string, CardHolders> holders_of_cards(
    const Context& context, const model::Node& node
) {
    std::map<std::string, CardHolders> out;
    for (const state::AllocView alloc : state::assigned_allocs(context.state, node.id)) {
        for (const auto& [name, task] : alloc.own_resources()->tasks) {
            for (const model::AllocatedDeviceResource& device : task.devices) {
                for (const std::string& id : device.device_ids) {
                    const std::string card =
                        full_card_id(device.vendor, device.name, model::device_share(id).name);
                    if (device.type == "gpu") {
                        add_card_holder(alloc, context, out[card]);
                    }
                }
            }
        }
    }
    return out;
}

/// Adds the holders that the caller may see. Returns true if it may read the jobs of all of them.
bool name_card_holders(const CardHolders& holders, const Context& context, model::CardUsage& card) {
    bool reads_all = !holders.empty();
    for (const auto& [key, holder] : holders) {
        reads_all = reads_all && may(context, holder.namespace_, policy::Capability::ReadJob);
        if (may_see_queue(context, holder.namespace_)) {
            card.holders.push_back(holder);
        } else {
            ++card.other_holders;
        }
    }
    return reads_all;
}

void add_card_status(const NodeUsageReply& node, const Context& context, model::CardUsage& card) {
    if (!node.reply) {
        return;
    }
    const auto status = std::ranges::find(node.reply->cards, card.id, &protocol::CardStatus::id);
    if (status == node.reply->cards.end()) {
        return;
    }
    card.load_percent = status->load_percent;
    card.memory_bytes = status->memory_bytes;
    card.memory_total_bytes = status->memory_total_bytes;
    const bool is_held = !card.holders.empty() || card.other_holders > 0;
    if (is_held && status->idle >= kIdleCardTime) {
        card.idle_since = (context.wall - status->idle).unix_ns;
    }
}

/// Without access to nodes, a caller sees the cards that the queue shows it, and the load only of
/// those that its own jobs hold. A member, who can count the cards anyway, also sees the others.
void add_cards_of_node(
    const NodeUsageReply& reply, const Context& context, std::vector<model::CardUsage>& out
) {
    const model::Node* node = context.state.node(reply.node);
    if (node == nullptr || !node->node_resources) {
        return;
    }
    const bool reads_nodes = caller_of(context).acl->allows_node(policy::Level::Read);
    std::map<std::string, CardHolders> holders = holders_of_cards(context, *node);
    for (const model::NodeDeviceResource& device : node->node_resources->devices) {
        if (device.type != "gpu") {
            continue;
        }
        for (const model::NodeDevice& instance : device.instances) {
            model::CardUsage card{
                .node_id = node->id,
                .node_name = node->name,
                .id = instance.id,
                .name = device.name,
                .is_available = instance.healthy && node->status == model::NodeStatus::Ready,
                .load_percent = model::kUnmeasured,
                .memory_bytes = model::kUnmeasured,
                .memory_total_bytes = model::kUnmeasured
            };
            const bool reads_holders = name_card_holders(
                holders[full_card_id(device.vendor, device.name, instance.id)], context, card
            );
            if (reads_nodes || reads_holders) {
                add_card_status(reply, context, card);
            }
            if (reads_nodes || caller_of(context).member || !card.holders.empty()) {
                out.push_back(std::move(card));
            }
        }
    }
}

bool has_gpu_devices(const model::Node& node) {
    return node.node_resources &&
           std::ranges::any_of(
               node.node_resources->devices,
               [](const model::NodeDeviceResource& device) { return device.type == "gpu"; }
           );
}

Outcome list_gpu_usage(const Request& request, const PathValues& /*path*/, const Context& context) {
    const std::string only = text_param(request, "node");
    std::vector<const model::Node*> nodes;
    for (const model::Node& node : context.state.nodes()) {
        if (has_gpu_devices(node) && (only.empty() || only == node.id.str())) {
            nodes.push_back(&node);
        }
    }
    std::ranges::sort(nodes, {}, [](const model::Node* node) {
        return std::tie(node->name, node->id);
    });
    const auto respond = [](const Context& now, const std::vector<NodeUsageReply>& replies) {
        std::vector<model::CardUsage> cards;
        for (const NodeUsageReply& reply : replies) {
            add_cards_of_node(reply, now, cards);
        }
        return json_response(wire::to_json(cards));
    };
    return query_usage(
        nodes, usage_query(protocol::UsageView::Cards, minutes(1), 1, context), respond
    );
}

constexpr Route kGpuUsageRoutes[] = {
    {{kGet, "/v1/usage/gpus", Where::Leader, "ns:read-job|node:read", "node"},
     "List the GPUs with their holders and their load.",
     list_gpu_usage},
};

}  // namespace

std::span<const Route> gpu_usage_routes() {
    return kGpuUsageRoutes;
}

}  // namespace nl::api
