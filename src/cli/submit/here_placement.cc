#include "cli/submit/here_placement.h"

#include "base/strings.h"
#include "cli/requests/decode.h"
#include "cli/submit/here_limits.h"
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
        return failure("without a team, -here needs raw_exec and this release on node {}", name);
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

/// Other machines have the system's programs too, but not a virtualenv on this machine's disk.
bool needs_local_program(const HereOptions& options) {
    const auto is_local = [](const std::string& path) {
        return !path.empty() && !path.starts_with("/usr/") && !path.starts_with("/bin/") &&
               !io::is_on_network(path.c_str());
    };
    const auto variable = [&](const char* name) {
        const auto found = options.environment.find(name);
        return found == options.environment.end() ? std::string() : found->second;
    };
    std::string program = options.script.empty() ? options.command[0] : "/bin/sh";
    if (options.command.size() == 1 && !options.is_literal) {
        program = std::string(strings::split(strings::trim(program), " ").front());
    }
    const std::string path = variable("PATH");
    for (const std::string_view directory : strings::split(path, ":")) {
        const std::string file = fmt::format("{}/{}", directory, program);
        if (!program.contains('/') && ::access(file.c_str(), X_OK) == 0) {
            program = file;
        }
    }
    return (program.contains('/') && is_local(program)) || is_local(variable("VIRTUAL_ENV")) ||
           is_local(variable("CONDA_PREFIX"));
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
Result<bool> narrow_nodes(
    const Context& context, const HereOptions& options, std::vector<SubmitterNode>& nodes
) {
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
    if (options.needs_new_nodes()) {
        std::erase_if(nodes, [](const SubmitterNode& node) { return !node.has_item_options; });
    }
    if (nodes.empty()) {
        return failure(
            "output files, shells and Slurm's commands need this release on node {} and the "
            "servers, and then `{} cluster upgrade -finalize`",
            first,
            context.program()
        );
    }
    if (!options.columns.empty()) {
        std::erase_if(nodes, [](const SubmitterNode& node) { return !node.has_item_rows; });
    }
    if (nodes.empty()) {
        return failure("-each-row needs this release on node {} and the servers", first);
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

}  // namespace

Result<HerePlacement> place_here(const Context& context, Api& api, const HereOptions& options) {
    const std::string& directory = options.directory;
    const ItemLimits& given = options.limits;
    NL_TRY_OR(const Value response, api.find({"submitter"}), "Error submitting job");
    if (response.is_null()) {
        return failure("the servers are too old for -here: upgrade them");
    }
    NL_TRY(const model::SubmitterInfo info, decode_response<model::SubmitterInfo>(response));
    const bool is_member = !info.namespace_.empty();
    const std::vector<SubmitterNode>& all = info.nodes;
    NL_TRY(const SubmitterNode own, node_of_this_machine(all, is_member));
    NL_TRY(std::vector<SubmitterNode> nodes, named_nodes(options.nodes, all));
    const std::string share = share_with(own, directory);
    const bool runs_anywhere = nodes.empty() && !share.empty() &&
                               io::is_on_network(directory.c_str()) &&
                               !needs_local_program(options);
    if (runs_anywhere) {
        for (const SubmitterNode& node : all) {
            if (check_runs_as_submitter(node, is_member) && share_with(node, directory) == share) {
                nodes.push_back(node);
            }
        }
    }
    if (nodes.empty()) {
        nodes.push_back(own);
    }
    NL_TRY(const bool is_narrowed, narrow_nodes(context, options, nodes));
    HerePlacement out{.origin = own.id, .node_pool = nodes.front().node_pool};
    std::vector<std::string> ids;
    for (const SubmitterNode& node : nodes) {
        NL_TRY_VOID(check_runs_as_submitter(node, is_member));
        ids.push_back(node.id);
        out.node_pool = node.node_pool == out.node_pool ? out.node_pool : "all";
        if (!node.unenforced.empty() && !options.is_quiet) {
            context.ui().warn(fmt::format(
                "Node {} lacks root or cgroups to enforce these limits: {}.",
                node.name,
                node.unenforced
            ));
        }
    }
    if (!is_member && !options.is_quiet) {
        context.ui().warn("Without access control, local users can read this job's environment.");
    }
    out.constraints.push_back(
        runs_anywhere && !is_narrowed
            ? any_of_constraint(std::string("attr.") + model::kSharesAttribute, {share})
            : any_of_constraint("node.unique.id", ids)
    );
    if (runs_anywhere && options.needs_new_nodes()) {
        out.constraints.push_back(
            any_of_constraint(std::string("attr.") + model::kItemCoresAttribute, {"true", "false"})
        );
    }
    if (runs_anywhere && !options.columns.empty()) {
        out.constraints.push_back(
            any_of_constraint(std::string("attr.") + model::kItemRowsAttribute, {"true"})
        );
    }
    if (given.millicores && std::ranges::none_of(nodes, [](const SubmitterNode& node) {
            return node.has_item_options;
        })) {
        return failure(
            "a fraction for -cpus needs this release on the nodes and the servers, and then "
            "`{} cluster upgrade -finalize`",
            context.program()
        );
    }
    out.limits = with_default_limits(context, given, nodes, is_member);
    return out;
}

void warn_of_unreachable_parallelism(const Context& context, Api& api, const model::Job& job) {
    if (!context.flags().given("max-parallel") || job.constraints.empty()) {
        return;
    }
    const bool is_by_id = job.constraints.front().l_target == "${node.unique.id}";
    const std::string& allowed = job.constraints.front().r_target;
    const model::SubmitterInfo info =
        for_display(decode_response<model::SubmitterInfo>(api.get_for_display({"submitter"})));
    const bool is_member = !info.namespace_.empty();
    std::vector<SubmitterNode> nodes;
    for (const SubmitterNode& node : info.nodes) {
        const bool is_allowed =
            is_by_id ? allowed.contains(node.id) : share_with(node, allowed) == allowed;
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
