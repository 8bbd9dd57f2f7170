#include "client/status_batcher.h"

#include <algorithm>
#include <utility>

namespace nl::client {

void StatusBatcher::add(model::AllocStatus status, Instant due) {
    const Uuid id = status.alloc_id;
    // A runner reports after every change of its own records. What is on its way already would be
    // another write to the servers' log, and hold up the report after it.
    if (const auto sent = in_flight_.find(id); sent != in_flight_.end() && !pending_.contains(id)) {
        const std::int64_t time = std::exchange(status.modify_time, sent->second.modify_time);
        if (status == sent->second) {
            return;
        }
        status.modify_time = time;
    }
    due_ = pending_.empty() ? due : std::min(due_, due);
    pending_.insert_or_assign(id, std::move(status));
}

std::optional<protocol::StatusBatch> StatusBatcher::take(Instant now) {
    if (!in_flight_.empty() || pending_.empty() || now < due_) {
        return std::nullopt;
    }
    protocol::StatusBatch batch;
    batch.sequence = ++sequence_;
    while (!pending_.empty() && batch.statuses.size() < protocol::kMaxStatusesPerBatch) {
        auto node = pending_.extract(pending_.begin());
        batch.statuses.push_back(node.mapped());
        in_flight_.insert(std::move(node));
    }
    return batch;
}

void StatusBatcher::acknowledged(std::uint64_t sequence) {
    if (sequence == sequence_) {
        in_flight_.clear();
    }
}

void StatusBatcher::session_lost() {
    // merge() keeps what is pending already: it is newer.
    pending_.merge(in_flight_);
    due_ = {};
    in_flight_.clear();
}

bool StatusBatcher::holds(const Uuid& alloc) const {
    return pending_.contains(alloc) || in_flight_.contains(alloc);
}

}  // namespace nl::client
