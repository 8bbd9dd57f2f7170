#include "cli/submit/here_placement.h"

#include "base/strings.h"
#include "cli/requests/decode.h"
#include "cli/submit/here_limits.h"
#include "cli/submit/shared_directories.h"
#include "io/directory_identity.h"
#include "model/runs/submitter.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>

namespace nl::cli {
namespace {

using model::SubmitterNode;

/// A member is known to be on the local node. Without a team, the agent may be on another machine.
Result<SubmitterNode> node_of_this_machine(
    const std::vector<SubmitterNode>& nodes, bool is_member
) {
    utsname machine{};
    ::uname(&machine);
    std::optional<SubmitterNode> found;
    for (const SubmitterNode& node : nodes) {
        const bool is_here = is_member ? node.local : node.hostname == machine.nodename;
        if (is_here && (node.local || (!found && node.ready))) {
            found = node;
        }
    }
    if (!found) {
        return failure(
            "-here needs a node on this machine, but none has the host name {}: use -upload",
            machine.nodename
        );
    }
    return *found;
}

Result<void> check_runs_as_submitter(const SubmitterNode& node, bool is_member) {
    const std::string& name = node.name;
    if (is_member) {
        if (node.runs_members()) {
            return {};
        }
        return failure(
            "node {0} runs no members' jobs: an administrator must run `install -users` on it, and "
            "`user trust {0}`",
            name
        );
    }
    const std::string& uid = node.agent_uid;
    if (uid.empty()) {
        return failure("without a team, -here needs raw_exec on node {}", name);
    }
    if (uid != std::to_string(::geteuid())) {
        return failure(
            "the agent of node {} has UID {}, but you have UID {}: start the agent as yourself, or "
            "set up a team with `install -users`",
            name,
            uid,
            ::geteuid()
        );
    }
    return {};
}

/// Returns the mount point of the node's network file system that has the directory, or "".
std::string share_with(const SubmitterNode& node, const std::string& directory) {
    for (const std::string_view share : strings::split(node.shares, ",")) {
        if ((directory + "/").starts_with(fmt::format("{}/", share))) {
            return std::string(share);
        }
    }
    return "";
}

Result<std::vector<SubmitterNode>> named_nodes(
    const std::vector<std::string>& names, const std::vector<SubmitterNode>& nodes
) {
    std::vector<SubmitterNode> out;
    for (const std::string& name : names) {
        const auto found = std::ranges::find_if(nodes, [&](const SubmitterNode& node) {
            return node.id == name || (node.name == name && node.ready);
        });
        if (found == nodes.end()) {
            return failure("-node: no ready node is named \"{}\"", name);
        }
        out.emplace_back(*found);
    }
    return out;
}

ItemLimits with_default_limits(
    const Context& context,
    ItemLimits limits,
    const std::vector<SubmitterNode>& nodes,
    bool is_member
) {
    limits = with_default_memory(limits, nodes);
    std::int64_t cores_max = 1;
    bool has_free_core = false;
    for (const SubmitterNode& node : nodes) {
        cores_max = std::max(cores_max, node.cores);
        has_free_core = has_free_core || node.free_cores > 0;
    }
    if (limits.cpus || has_free_core || is_member) {
        limits.cpus = limits.cpus.value_or(1);
    } else {
        context.ui().warn("Services leave no whole core free, so the command shares their cores.");
        limits.max_parallel = limits.max_parallel.value_or(cores_max);
    }
    return limits;
}

/// Removes the nodes that the options rule out. Returns true if the options name any.
Result<bool> narrow_nodes(const HereOptions& options, std::vector<SubmitterNode>& nodes) {
    const std::string first = nodes.front().name;
    std::erase_if(nodes, [&](const SubmitterNode& node) {
        return std::ranges::count(options.excluded_nodes, node.name) > 0 ||
               (!options.node_pool.empty() && node.node_pool != options.node_pool);
    });
    if (nodes.empty()) {
        return failure(
            "the nodes that can use this directory and environment, such as {}, are excluded or "
            "in another pool: name a node that shares the directory",
            first
        );
    }
    return !options.excluded_nodes.empty() || !options.node_pool.empty();
}

Value any_of_constraint(const std::string& attribute, const std::vector<std::string>& values) {
    return Value::Map{
        {"LTarget", "${" + attribute + "}"},
        {"Operand", "set_contains_any"},
        {"RTarget", join(values, ",")}
    };
}

/// The nodes that can use a job's directory and program, before its options narrow them.
struct NodeReach {
    std::vector<SubmitterNode> nodes{};
    /// A constraint that selects them and any that join later, or null if only their IDs do.
    Value rule{};
    std::string proof{};
    /// Why only the submitter's node remains, and the path that is to blame.
    std::string_view pinned_by{};
    std::string local_path{};
};

Result<NodeReach> find_reach(
    const Context& context,
    const HereOptions& options,
    const model::SubmitterInfo& info,
    const SubmitterNode& own
) {
    const std::string& directory = options.directory;
    const bool is_member = !info.namespace_.empty();
    const std::string declared = model::root_of_path(info.settings.shared_directories, directory);
    const std::string proof =
        declared.empty() ? "" : choose_proof(declared, directory, context.env().now());
    NodeReach out;
    NL_TRY(out.nodes, named_nodes(options.nodes, info.nodes));
    if (!out.nodes.empty()) {
        const bool names_other =
            std::ranges::count(out.nodes, own.id, &SubmitterNode::id) < std::ssize(out.nodes);
        out.proof = names_other ? proof : "";
        return out;
    }
    const std::string mount =
        io::is_on_network(directory.c_str()) ? share_with(own, directory) : "";
    const std::string program = find_local_program(options, info.settings);
    if (proof.empty() && mount.empty()) {
        out.pinned_by =
            declared.empty() ? model::kPinnedByDirectory : model::kPinnedByReadOnlyDirectory;
        out.local_path = directory;
    } else if (!program.empty()) {
        out.pinned_by = model::kPinnedByProgram;
        out.local_path = program;
    } else {
        for (const SubmitterNode& node : info.nodes) {
            const bool has_directory = !proof.empty() || share_with(node, directory) == mount;
            if (has_directory && check_runs_as_submitter(node, is_member)) {
                out.nodes.push_back(node);
            }
        }
        out.proof = proof;
        out.rule =
            proof.empty()
                ? any_of_constraint(std::string("attr.") + model::kSharesAttribute, {mount})
                : any_of_constraint(std::string("attr.") + model::kProofsAttribute, {"true"});
        // The machine that exports the directory has no such mount.
        if (proof.empty() && out.nodes.size() == 1) {
            out.pinned_by = model::kPinnedByDirectory;
            out.local_path = directory;
        }
    }
    if (out.nodes.empty()) {
        out.nodes.push_back(own);
    }
    return out;
}

/// Returns a warning if the job's own node cannot start all its items now, while another could.
std::string idle_node_warning(
    const HereOptions& options,
    const HerePlacement& placement,
    const SubmitterNode& own,
    const std::vector<SubmitterNode>& others
) {
    const ItemLimits& limits = placement.limits;
    std::int64_t items = std::max<std::int64_t>(std::ssize(options.inputs), 1);
    if (limits.max_parallel.value_or(0) > 0) {
        items = std::min(items, *limits.max_parallel);
    }
    const auto has_room = [&](const SubmitterNode& node, std::int64_t count) {
        return node.has_room_for(
            count * limits.millicores.value_or(limits.cpus.value_or(1) * model::kMillicoresPerCore),
            count * limits.reserved_memory_mb.value_or(limits.memory_mb.value_or(0)),
            count * limits.gpus.value_or(0)
        );
    };
    const auto idle =
        std::ranges::find_if(others, [&](const SubmitterNode& node) { return has_room(node, 1); });
    if (has_room(own, items) || idle == others.end()) {
        return "";
    }
    return fmt::format("{} has room, but {}", idle->name, placement.pinning);
}

}  // namespace

Result<HerePlacement> place_here(const Context& context, Api& api, const HereOptions& options) {
    const ItemLimits& given = options.limits;
    NL_TRY_OR(const Value response, api.get({"submitter"}), "Error submitting job");
    NL_TRY(const model::SubmitterInfo info, decode_response<model::SubmitterInfo>(response));
    const bool is_member = !info.namespace_.empty();
    const std::vector<SubmitterNode>& all = info.nodes;
    NL_TRY(const SubmitterNode own, node_of_this_machine(all, is_member));
    NL_TRY(const NodeReach reach, find_reach(context, options, info, own));
    std::vector<SubmitterNode> others = all;
    std::erase_if(others, [&](const SubmitterNode& node) {
        return !is_member || node.id == own.id || !node.runs_members();
    });
    const bool is_pinned = !reach.pinned_by.empty() && !others.empty();
    const std::string pinning = is_pinned ? fmt::format(
                                                "{} keeps the job on {}, because {}",
                                                reach.local_path,
                                                own.name,
                                                model::explain_pinning(reach.pinned_by)
                                            )
                                          : "";
    std::vector<SubmitterNode> nodes = reach.nodes;
    const Result<bool> is_narrowed = narrow_nodes(options, nodes);
    if (!is_narrowed) {
        return failure("{}{}{}", is_narrowed.error().message, is_pinned ? "; " : "", pinning);
    }
    const bool runs_anywhere = !reach.rule.is_null();
    HerePlacement out{
        .origin = own.id,
        .node_pool = nodes.front().node_pool,
        .proof = reach.proof,
        .pinned_by = std::string(is_pinned ? reach.pinned_by : ""),
        .pinning = pinning
    };
    for (const SubmitterNode& node : nodes) {
        NL_TRY_VOID(check_runs_as_submitter(node, is_member));
        out.node_ids.push_back(node.id);
        out.node_pool = node.node_pool == out.node_pool ? out.node_pool : "all";
        if (!node.unenforced.empty() && !options.is_quiet) {
            context.ui().warn(fmt::format(
                "Node {} lacks root or cgroups to enforce these limits: {}.",
                node.name,
                node.unenforced
            ));
        }
    }
    // With a proof, the job's own pool is enough to keep it in a partition.
    const bool follows_rule =
        runs_anywhere && (reach.proof.empty() ? !*is_narrowed : options.excluded_nodes.empty());
    out.constraints.push_back(
        follows_rule ? reach.rule : any_of_constraint("node.unique.id", out.node_ids)
    );
    out.limits = with_default_limits(context, given, nodes, is_member);
    out.warning = is_pinned ? idle_node_warning(options, out, own, others) : "";
    return out;
}

void warn_of_unreachable_parallelism(const Context& context, Api& api, const model::Job& job) {
    if (!context.flags().given("max-parallel") || job.constraints.empty()) {
        return;
    }
    const bool is_by_id = job.constraints.front().l_target == "${node.unique.id}";
    const bool is_by_proof = job.constraints.front().l_target.contains(model::kProofsAttribute);
    const std::string& allowed = job.constraints.front().r_target;
    const model::SubmitterInfo info =
        for_display(decode_response<model::SubmitterInfo>(api.get_for_display({"submitter"})));
    const bool is_member = !info.namespace_.empty();
    std::vector<SubmitterNode> nodes;
    for (const SubmitterNode& node : info.nodes) {
        const bool is_allowed = is_by_id ? allowed.contains(node.id)
                                         : is_by_proof || share_with(node, allowed) == allowed;
        if (is_allowed && check_runs_as_submitter(node, is_member)) {
            nodes.push_back(node);
        }
    }
    if (const std::string message = unreachable_parallelism(job.task_groups.at(0), nodes);
        !message.empty()) {
        context.ui().warn(message);
    }
}

}  // namespace nl::cli
