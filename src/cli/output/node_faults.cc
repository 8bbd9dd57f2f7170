#include "cli/output/node_faults.h"

#include "cli/output/format.h"
#include "cli/output/one_line.h"
#include "model/runs/node_faults.h"

namespace nl::cli {

std::vector<std::string> describe_node_faults(Doc summary, WallTime now) {
    // Covers the time until the next attempt fails. After that, the node has probably recovered.
    constexpr Duration kFaultShownAfterDelay = seconds(15);
    constexpr std::size_t kFaultReasonWidth = 400;
    std::vector<std::string> out;
    for (const Doc fault : summary["NodeFaults"].list()) {
        if (now <= read_time(fault["RetryTime"]) + kFaultShownAfterDelay) {
            out.push_back(fmt::format(
                "The command cannot start, because {}. It stays in the queue, and fails if no node "
                "can start it for {} minutes.",
                one_line(fault["Reason"].text(), kFaultReasonWidth),
                model::kNodeFaultPatience.ns / minutes(1).ns
            ));
        }
    }
    return out;
}

}  // namespace nl::cli
