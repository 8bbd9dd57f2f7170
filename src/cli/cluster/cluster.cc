#include "cli/batch_queue/batch_queue.h"
#include "cli/context.h"

namespace nl::cli {

namespace {

Result<int> run_cluster_status(Context& context) {
    NL_TRY(const auto batch_queue, context.batch_queue());
    NL_TRY_OR(const auto cluster, batch_queue->get_cluster_status(), "Error");
    if (wants_json(context)) {
        Value::List nodes;
        for (const auto& node : cluster.nodes) {
            nodes.push_back(Value::Map{
                {"node_id", static_cast<std::int64_t>(node.node_id)},
                {"address", node.address},
                {"is_alive", node.is_alive},
            });
        }
        print_batch_queue_json(
            context,
            Value::Map{
                {"current_term", static_cast<std::int64_t>(cluster.current_term)},
                {"leader_id", static_cast<std::int64_t>(cluster.leader_id)},
                {"nodes", std::move(nodes)},
            }
        );
        return cluster.leader_id == 0 ? 1 : 0;
    }
    context.line("Term:   {}", cluster.current_term);
    context.line(
        "Leader: {}",
        cluster.leader_id == 0 ? std::string("none") : fmt::format("{}", cluster.leader_id)
    );
    std::vector<Row> rows{{"NODE", "ADDRESS", "STATUS"}};
    for (const auto& node : cluster.nodes) {
        std::string status = node.is_alive ? "alive" : "dead";
        if (node.node_id == cluster.leader_id) {
            status += " (leader)";
        }
        rows.push_back({fmt::format("{}", node.node_id), node.address, std::move(status)});
    }
    context.line("");
    context.ui().line(table(rows));
    if (cluster.leader_id == 0) {
        return failure("Error: the cluster has no leader: more than half of its nodes must be up");
    }
    return 0;
}

Result<int> run_cluster_transfer(Context& context) {
    const std::int64_t target = context.flags().integer("to");
    if (target < 0) {
        return context.usage_error("flag -to must be a node ID, which cannot be negative");
    }
    NL_TRY(const auto batch_queue, context.batch_queue());
    NL_TRY_OR(
        const auto answer,
        batch_queue->transfer_leadership({.target_node_id = static_cast<std::uint64_t>(target)}),
        "Error"
    );
    if (wants_json(context)) {
        print_batch_queue_json(
            context,
            Value::Map{
                {"success", answer.success},
                {"message", answer.message},
                {"new_leader_id", static_cast<std::int64_t>(answer.new_leader_id)},
            }
        );
        return answer.success ? 0 : 1;
    }
    if (!answer.success) {
        return failure("Error: {}", answer.message);
    }
    context.line("{}", answer.message.empty() ? "Leadership transferred" : answer.message);
    context.line("New leader: {}", answer.new_leader_id);
    return 0;
}

Result<int> run_cluster_drain(Context& context) {
    NL_TRY(const auto batch_queue, context.batch_queue());
    NL_TRY_OR(const auto answer, batch_queue->drain_node(), "Error");
    return print_outcome(
        context,
        answer.success,
        answer.message,
        answer.message.empty() ? "The node is drained" : answer.message
    );
}

}  // namespace

void add_cluster_commands(Registry& registry) {
    registry
        .add(
            "cluster status",
            "Show the status of the servers and nodes",
            run_cluster_status
        )
        .usage("[-a URL] [-o table|json]")
        .help(
            "Lists the servers and nodes with their status and version, and fails if there is no\n"
            "leader. It accepts -json, -t and the usual connection flags, such as -address.\n\n"
            "With any of the flags below, or if a batch queue runs at the default address, it\n"
            "shows the batch queue's servers instead."
        )
        .example("cluster status")
        .example("cluster -a http://127.0.0.1:50051 status")
        .family(Family::BatchQueue);

    registry.add("cluster transfer-leader", "Transfer leadership to another node", run_cluster_transfer)
        .usage("[-a URL] [-o table|json] [--to NODE]")
        .help(
            "Transfers leadership to the given node or, by default, to the most up-to-date node."
        )
        .example("cluster transfer-leader --to 2")
        .integer_flag("to", "The ID of the new leader.")
        .family(Family::BatchQueue);

    registry.add("cluster drain", "Drain a node of the batch queue; for agents, use `node drain`", run_cluster_drain)
        .usage("[-a URL] [-o table|json]")
        .help(
            "Drains the node at the given address. The node finishes its running jobs, accepts no new ones, transfers leadership and continues to serve reads."
        )
        .example("cluster -a http://127.0.0.1:50052 drain")
        .family(Family::BatchQueue);
}

}  // namespace nl::cli
