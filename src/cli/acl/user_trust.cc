// `user trust` and `user distrust` decide which nodes serve the members of a team.

#include "cli/context.h"
#include "cli/output/tables.h"

namespace nl::cli {
namespace {

/// A node chooses its own name, so a name that two nodes have must select neither.
Result<Doc> only_node_named(const Value::List& nodes, const std::string& name) {
    constexpr std::size_t kShortIdLength = 8;
    std::vector<Doc> found;
    for (const Doc node : nodes) {
        if (node["Name"].text() == name ||
            (name.size() >= kShortIdLength && node["ID"].text().starts_with(name))) {
            found.push_back(node);
        }
    }
    if (found.size() != 1) {
        return failure(
            "{} nodes match \"{}\": give an ID that `user trust` lists", found.size(), name
        );
    }
    return found.front();
}

Result<int> change_node_trust(Context& context, Api& api, bool trusts) {
    NL_TRY_OR(const Value nodes, api.get({"submitter", "trust"}), "Error listing the nodes");
    // A mistyped name must not leave the command half done.
    for (const std::string& name : context.arguments()) {
        NL_TRY_VOID(only_node_named(Doc(nodes).list(), name));
    }
    for (const std::string& name : context.arguments()) {
        NL_TRY(const Doc node, only_node_named(Doc(nodes).list(), name));
        const ApiPath path{"submitter", "trust", node["ID"].text()};
        NL_TRY_VOID_OR(trusts ? api.put(path) : api.remove(path), "Error changing node {}", name);
        context.line(
            "Node {} {}",
            node["Name"].text(),
            trusts ? "is trusted. Its root can now act as any member."
                   : "is no longer trusted. Its running jobs continue."
        );
    }
    if (context.arguments().empty()) {
        std::vector<Row> rows{{"ID", "Name", "Group", "Trusted"}};
        for (const Doc node : Doc(nodes).list()) {
            rows.push_back(
                {node["ID"].text(),
                 node["Name"].text(),
                 node["Group"].text(),
                 node["Trusted"].flag_text()}
            );
        }
        context.ui().line(table(rows));
    }
    return 0;
}

Result<int> run_user_trust(Context& context, Api& api) {
    return change_node_trust(context, api, true);
}

Result<int> run_user_distrust(Context& context, Api& api) {
    return change_node_trust(context, api, false);
}

}  // namespace

void add_user_trust_commands(Registry& registry) {
    registry.add("user trust", "Let nodes run the jobs of a team's members", run_user_trust)
        .usage("[options] [<node>...]")
        .arguments(0, kManyArguments, "nodes")
        .help(
            "Lets the members of a team submit jobs from these nodes, and run jobs on them. First "
            "run "
            "`install -users` on each. Requires a management token. Without arguments, it lists "
            "the nodes."
        )
        .example("user trust gpu2 gpu3");

    registry.add("user distrust", "Stop trusting nodes with members' jobs", run_user_distrust)
        .usage("[options] <node>...")
        .arguments(1, kManyArguments, "at least one node")
        .help("Undoes `user trust`. A server trusts its own node again when a member uses it.")
        .example("user distrust gpu3");
}

}  // namespace nl::cli
