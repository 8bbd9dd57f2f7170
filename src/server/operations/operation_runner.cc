#include "server/operations/operation_runner.h"

#include <algorithm>

namespace nl::server {

std::vector<std::pair<std::string, OperationStep>> OperationRunner::tick(
    const OperationList& list, const state::Snapshot& snapshot, Instant now, WallTime wall, Rng rng
) {
    std::erase_if(running_, [&](const auto& entry) {
        const model::Operation* operation = list.find(entry.first);
        return operation == nullptr || !is_running(*operation);
    });
    std::vector<std::pair<std::string, OperationStep>> out;
    for (const model::Operation& operation : list.operations) {
        if (!is_running(operation)) {
            continue;
        }
        Running& running = running_[operation.id];
        if (now < running.due) {
            continue;
        }
        OperationStep next = running.machine.next(operation, snapshot, wall, rng.fork());
        if (const auto* wait = std::get_if<step::Wait>(&next)) {
            running.due = now + wait->duration;
        } else {
            running.due = Instant::max();
            out.emplace_back(operation.id, std::move(next));
        }
    }
    return out;
}

void OperationRunner::finish_step(const std::string& id, Result<Bytes> result) {
    if (const auto found = running_.find(id); found != running_.end()) {
        found->second.machine.finish_step(std::move(result));
        found->second.due = {};
    }
}

Instant OperationRunner::next_deadline() const {
    Instant out = Instant::max();
    for (const auto& [id, running] : running_) {
        out = std::min(out, running.due);
    }
    return out;
}

}  // namespace nl::server
