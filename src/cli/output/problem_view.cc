#include "cli/output/problem_view.h"

#include "base/strings.h"
#include "model/node_mounts.h"

#include <algorithm>
#include <set>

namespace nl::cli {

bool has_faulty_mounts(Doc node) {
    return !node["Attributes"][model::kLostMountsAttribute].is_null() ||
           !node["Attributes"][model::kDeadMountsAttribute].is_null();
}

std::vector<model::NodeProblem> problems_of_node(Doc node, Doc allocations, Doc team) {
    StringMap attributes;
    for (const auto& [key, value] : node["Attributes"].map()) {
        attributes.emplace(key, Doc(value).text());
    }
    std::vector<model::NodeProblem> out = model::problems_from_attributes(attributes);
    model::TeamSettings declared;
    for (const Doc paths : {team["SharedDirectories"], team["InstalledPaths"]}) {
        for (const Doc path : paths.list()) {
            declared.shared_directories.push_back(path.text());
        }
    }
    if (auto mounts = model::mount_problem(node["ID"].text(), attributes, &declared)) {
        out.push_back(std::move(*mounts));
    }
    std::set<std::string> addresses;
    for (const Doc network : node["NodeResources"]["NodeNetworks"].list()) {
        for (const Doc address : network["Addresses"].list()) {
            addresses.insert(address["Address"].text());
        }
    }
    const auto is_stale = [&](Doc port) {
        const std::string address = port["HostIP"].text();
        return !addresses.empty() && !address.empty() && !addresses.contains(address);
    };
    std::vector<std::string> commands;
    for (const Doc alloc : allocations.list()) {
        if (alloc["DesiredStatus"].text() == "run" && alloc["ClientStatus"].text() == "running" &&
            std::ranges::any_of(alloc["AllocatedResources"]["Shared"]["Ports"].list(), is_stale)) {
            commands.push_back(fmt::format(
                "nomad-lite alloc stop -namespace {} {}",
                alloc["Namespace"].text(),
                alloc["ID"].text()
            ));
        }
    }
    if (!commands.empty()) {
        out.push_back(
            {"old-address",
             "Allocations have ports on an address that the node no longer has. A restart keeps "
             "that address, so replace them.",
             fmt::format("{}", fmt::join(commands, "\n")),
             true}
        );
    }
    return out;
}

void print_problems(const Ui& ui, const std::vector<model::NodeProblem>& problems) {
    for (const model::NodeProblem& problem : problems) {
        ui.line(fmt::format(
            "{} ({}): {}",
            problem.is_error ? ui.red("Error") : ui.yellow("Warning"),
            problem.name,
            problem.message
        ));
        if (!problem.fix.empty()) {
            ui.line("    " + strings::replace_all(problem.fix, "\n", "\n    "));
        }
    }
}

}  // namespace nl::cli
