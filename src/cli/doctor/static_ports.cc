#include "cli/doctor/static_ports.h"

#include "drivers/diagnosis/machine_checks.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// A port that is forwarded to a bridge or to an engine's container bypasses the input rules.
bool is_forwarded_port(Doc group, const std::string& label) {
    const std::string mode = group["Networks"].at(0)["Mode"].text();
    return (!mode.empty() && mode != "host") ||
           std::ranges::any_of(group["Tasks"].list(), [&](Doc task) {
               return task["Config"]["network_mode"].text() != "host" &&
                      std::ranges::count(task["Config"]["ports"].list(), Value(label)) > 0;
           });
}

void add_static_ports(Doc alloc, Doc group, std::vector<drivers::RequiredPorts>& out) {
    for (const Doc port : alloc["AllocatedResources"]["Shared"]["Ports"].list()) {
        const std::string label = port["Label"].text();
        const std::int64_t number = port["Value"].integer();
        const bool is_static =
            std::ranges::any_of(group["Networks"].at(0)["ReservedPorts"].list(), [&](Doc reserved) {
                return reserved["Label"].text() == label;
            });
        const bool is_local =
            port["HostIP"].text().starts_with("127.") || port["HostIP"].text() == "::1";
        if (is_static && !is_local && !is_forwarded_port(group, label) &&
            std::ranges::count(out, number, &drivers::RequiredPorts::first) == 0) {
            out.push_back({number, number, "tcp", "the job " + alloc["JobID"].text()});
        }
    }
}

}  // namespace

std::optional<model::NodeProblem> check_static_ports(Doc allocations) {
    std::vector<drivers::RequiredPorts> ports;
    for (const Doc alloc : allocations.list()) {
        for (const Doc group : alloc["Job"]["TaskGroups"].list()) {
            if (alloc["ClientStatus"].text() == "running" &&
                group["Name"].text() == alloc["TaskGroup"].text()) {
                add_static_ports(alloc, group, ports);
            }
        }
    }
    auto found = ports.empty() ? std::vector<model::NodeProblem>()
                               : drivers::firewall_problems(drivers::list_firewall(), ports, "");
    if (found.empty()) {
        return std::nullopt;
    }
    found.front().name = "firewall-static-ports";
    return found.front();
}

}  // namespace nl::cli
