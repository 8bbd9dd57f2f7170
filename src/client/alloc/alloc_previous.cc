// An allocation begins when the one that it replaces has ended, and takes over its data if the job
// wants that.
#include "client/alloc/alloc_runner.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

constexpr std::int64_t kMegabyte = 1 << 20;

}  // namespace

void AllocRunner::follow_previous(RunnerContext& c, bool previous_is_here) {
    const auto never_ran = [](const auto& runner) { return runner->attempt() == 0; };
    if (alloc_->previous_allocation.is_nil() || !std::ranges::all_of(tasks_, never_ran)) {
        return;
    }
    if (!previous_is_here) {
        protocol::WatchRequest request;
        request.kind = protocol::WatchKind::Alloc;
        request.namespace_ = alloc_->namespace_;
        request.name = alloc_->previous_allocation.str();
        request.alloc_id = alloc_->id;
        previous_watch_ = c.watches.open(std::move(request));
    } else if (const auto& disk = group_->ephemeral_disk; disk && (disk->sticky || disk->migrate)) {
        moving_ticket_ = c.tickets.issue(alloc_->id);
        env::MoveAllocData move{alloc_->previous_allocation, alloc_->id, {}};
        for (const model::Task& task : group_->tasks) {
            move.tasks.push_back(task.name);
        }
        c.out.files.push_back({*moving_ticket_, std::move(move)});
    }
}

void AllocRunner::stop_waiting_for_previous(RunnerContext& c) {
    if (previous_watch_ != 0) {
        c.watches.close(std::exchange(previous_watch_, 0));
    }
}

void AllocRunner::on_previous(RunnerContext& c, const protocol::WatchUpdate& update) {
    const auto answer = decode<protocol::AllocAnswer>(update.data);
    const bool known = update.error == 0 && answer && answer->found;
    if (known && !answer->gone) {
        return;
    }
    stop_waiting_for_previous(c);
    if (!known || !group_->ephemeral_disk || !group_->ephemeral_disk->migrate) {
        return;
    }
    moving_ticket_ = c.tickets.issue(alloc_->id);
    env::FetchAllocData fetch;
    fetch.from = alloc_->previous_allocation;
    fetch.to = alloc_->id;
    for (const model::Task& task : group_->tasks) {
        fetch.tasks.push_back(task.name);
    }
    fetch.max_bytes = static_cast<std::uint64_t>(
        std::max<std::int64_t>(0, group_->ephemeral_disk->size_mb) * kMegabyte
    );
    c.out.files.push_back({*moving_ticket_, std::move(fetch)});
}

}  // namespace nl::client
