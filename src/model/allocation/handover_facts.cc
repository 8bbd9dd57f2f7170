#include "model/allocation/handover_facts.h"

#include "model/allocation/instance_data.h"

#include <string_view>
#include <utility>

namespace nl::model {
namespace {

/// The events of released nodes cannot change any more. Nothing else may depend on their wording.
HandoverFacts handover_of_released_node(const Map<TaskState>& tasks) {
    HandoverFacts facts;
    for (const auto& [name, task] : tasks) {
        std::vector<std::string> reports;
        for (const TaskEvent& event : task.events) {
            if (event.type == "Waiting") {
                facts.has_waited = true;
            } else if (event.type == kDiskEvent) {
                const std::string_view message = event.message;
                const auto id = Uuid::parse(message.substr(message.rfind(' ') + 1));
                facts.disk_from = id ? *id : Uuid{};
            } else if (event.type == kDataReplacedEvent) {
                reports.push_back(event.message);
            } else if (event.type == "Started") {
                reports.clear();
            }
        }
        facts.unused_data_reports.insert(
            facts.unused_data_reports.end(), reports.begin(), reports.end()
        );
    }
    return facts;
}

}  // namespace

HandoverFacts handover_of(const Map<TaskState>& tasks) {
    for (const auto& [name, task] : tasks) {
        if (task.handover) {
            return *task.handover;
        }
    }
    return handover_of_released_node(tasks);
}

}  // namespace nl::model
