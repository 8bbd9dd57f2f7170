// An allocation starts when its predecessors have ended on all nodes, and takes over their sticky
// disk. After its own end it keeps that disk until a successor has it.
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/allocation/deleted_disk.h"
#include "model/allocation/instance_data.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// Most predecessors end within this time. Such a wait is not worth an event.
constexpr Duration kWaitReportedAfter = seconds(2);
/// Together these outlast a restart of the other node's agent, or an election.
constexpr Duration kBetweenDiskFetches = seconds(5);
constexpr int kDiskFetchesMax = 24;

std::uint64_t watch_alloc(RunnerContext& c, const model::Allocation& own, const Uuid& named) {
    protocol::WatchRequest request;
    request.kind = protocol::WatchKind::Alloc;
    request.namespace_ = own.namespace_;
    request.name = named.str();
    request.alloc_id = own.id;
    return c.watches.open(std::move(request));
}

void close_watch(RunnerContext& c, std::uint64_t& watch) {
    if (watch != 0) {
        c.watches.close(std::exchange(watch, 0));
    }
}

protocol::AllocAnswer decode_alloc_update(const protocol::WatchUpdate& update) {
    auto response = decode<protocol::AllocAnswer>(update.data);
    return update.error == 0 && response ? std::move(*response) : protocol::AllocAnswer{};
}

}  // namespace

bool AllocRunner::has_started() const {
    return std::ranges::any_of(tasks_, [](const auto& runner) {
        return runner->attempt() > 0 || model::has_started(runner->state());
    });
}

void AllocRunner::wait_because(RunnerContext& c, std::string reason) {
    if (reason != handover_.reason) {
        handover_.reason = std::move(reason);
        handover_.reason_due = std::min(handover_.reason_due, c.now.instant + kWaitReportedAfter);
    }
}

model::HandoverFacts& AllocRunner::report_handover(
    RunnerContext& c, std::string_view type, std::string message
) {
    // Only the task that starts first: any other would still seem to wait after the handover.
    const auto order = [](const auto& runner) {
        return std::pair(role_of(runner->task()), !runner->task().after.empty());
    };
    TaskRunner& first = **std::ranges::min_element(tasks_, {}, order);
    if (first.state().events.empty()) {
        first.say(c, events::received());
    }
    first.say(c, events::said(std::string(type), std::move(message)));
    return first.edit_handover_facts();
}

void AllocRunner::report_replaced_data(RunnerContext& c, const std::string& message) {
    auto& reports = report_handover(c, model::kDataReplacedEvent, message).unused_data_reports;
    if (std::ranges::find(reports, message) == reports.end() && reports.size() < kMaxTaskEvents) {
        reports.push_back(message);
    }
}

void AllocRunner::follow_previous(RunnerContext& c, bool previous_ran_here) {
    const Uuid& previous = alloc_->previous_allocation;
    // A local predecessor has waited for all earlier allocations, and the node has waited for it.
    // The members of a gang also wait for each other, and for their reschedule delay.
    const bool needs_servers = model::has_instance_data(*alloc_->job, *group_) ||
                               model::lease_of(*group_).ns > 0 || alloc_->job->gang;
    if (has_started() || (!needs_servers && (previous.is_nil() || previous_ran_here))) {
        finish_handover(c);
        return;
    }
    handover_.stage = Handover::Stage::Watching;
    handover_.watch = watch_alloc(c, *alloc_, previous.is_nil() ? alloc_->id : previous);
}

void AllocRunner::on_previous(RunnerContext& c, const protocol::WatchUpdate& update) {
    protocol::AllocAnswer response = decode_alloc_update(update);
    if (response.found && !response.gone) {
        const std::string other =
            response.waits_for.empty() ? "the previous allocation" : response.waits_for;
        wait_because(c, fmt::format("Waiting for {} to stop", other));
        return;
    }
    close_watch(c, handover_.watch);
    const bool is_local = response.node_id == c.node.id;
    if (!response.locates_data && model::has_sticky_disk(*group_) &&
        !alloc_->previous_allocation.is_nil()) {
        // The servers could not look at this allocation, so only its predecessor is known.
        if (response.found && (is_local || model::migrates_disk(*group_))) {
            response.disk_from = alloc_->previous_allocation;
        } else {
            response.replaced_data = {
                "Starting without the sticky disk's data: it is not on this node"
            };
        }
    }
    handover_.replaced_data = std::move(response.replaced_data);
    if (!response.disk_from.is_nil()) {
        transfer_disk(c, response.disk_from, is_local);
    } else if (!handover_.replaced_data.empty() || !adopt_orphaned_disk(c)) {
        finish_handover(c);
    }
}

bool AllocRunner::adopt_orphaned_disk(RunnerContext& c) {
    if (handover_.orphan.is_nil() || std::exchange(handover_.is_adopting, true)) {
        return false;
    }
    transfer_disk(c, handover_.orphan, true);
    return true;
}

void AllocRunner::transfer_disk(RunnerContext& c, const Uuid& from, bool is_local) {
    handover_.disk_from = from;
    std::vector<std::string> tasks;
    for (const model::Task& task : group_->tasks) {
        tasks.push_back(task.name);
    }
    const Ticket ticket = c.tickets.issue(alloc_->id);
    handover_.transfer = ticket;
    handover_.stage = is_local ? Handover::Stage::Moving : Handover::Stage::Fetching;
    if (is_local) {
        c.out.files.push_back({ticket, env::MoveAllocData{from, alloc_->id, std::move(tasks)}});
        return;
    }
    if (handover_.failed_fetches == 0) {
        wait_because(c, "Waiting for the sticky disk to be copied from its previous node");
    }
    // A disk may exceed its size, and must be able to move all the same.
    c.out.files.push_back({ticket, env::FetchAllocData{from, alloc_->id, std::move(tasks)}});
}

void AllocRunner::on_disk_transferred(RunnerContext& c, const env::FileDone& done) {
    const Result<void>& result = done.result;
    handover_.transfer.reset();
    const bool was_fetched = handover_.stage == Handover::Stage::Fetching;
    if (terminal()) {
        // The copy is of no use, and the predecessor still has the disk.
        return;
    }
    if (result) {
        const std::string message =
            fmt::format("Took over the sticky disk of allocation {}", handover_.disk_from);
        report_handover(c, model::kDiskEvent, message).disk_from = handover_.disk_from;
        // Only a system job's instance cannot have run on another node in the meantime.
        // The servers have also not heard whether the node still had that allocation's files.
        if (handover_.disk_from == handover_.orphan && alloc_->job->type != "system") {
            handover_.replaced_data.push_back(fmt::format(
                "Starting on data that may be out of date: the sticky disk comes from allocation "
                "{}, which the servers no longer know",
                handover_.disk_from
            ));
        }
        if (!done.data.empty()) {
            handover_.replaced_data.push_back(fmt::format(
                "Starting with an empty local directory for {}: the sticky disk has one only for "
                "a task that was renamed or removed, and keeps it in {}",
                done.data,
                env::kFormerTasksDir
            ));
        }
        finish_handover(c);
        return;
    }
    const Error& error = result.error();
    const bool is_transient = error.code != ErrorCode::TooLarge &&
                              error.code != ErrorCode::InvalidArgument && was_fetched;
    if (error.code == ErrorCode::NotFound) {
        if (adopt_orphaned_disk(c)) {
            return;
        }
        handover_.replaced_data.push_back(
            "Starting without the sticky disk's data: its node no longer has it: " + error.message
        );
        finish_handover(c);
    } else if (is_transient && ++handover_.failed_fetches < kDiskFetchesMax) {
        // The servers are asked again before the retry: the other node may be down by then.
        handover_.stage = Handover::Stage::BackingOff;
        handover_.retry_due = c.now.instant + kBetweenDiskFetches;
        wait_because(c, "Waiting for the sticky disk, which could not be copied: " + error.message);
    } else {
        // The data still exists. Failing leaves it to the next allocation; starting would not.
        handover_.stage = Handover::Stage::BackingOff;
        fail_all(
            c,
            fmt::format(
                "the sticky disk of allocation {} could not be taken over: {}",
                handover_.disk_from,
                error.message
            )
        );
    }
}

void AllocRunner::finish_handover(RunnerContext& c) {
    handover_.stage = Handover::Stage::Done;
    handover_.reason_due = Instant::max();
    if (handover_.has_lost_files && handover_.replaced_data.empty() && !handover_.is_adopting) {
        handover_.replaced_data.emplace_back(
            "Starting on data that may be missing or out of date: this allocation has run before, "
            "but its node no longer has a record of it"
        );
    }
    for (const std::string& message : std::exchange(handover_.replaced_data, {})) {
        c.out.log.push_back(fmt::format("allocation {}: {}", alloc_->id, message));
        report_replaced_data(c, message);
    }
}

void AllocRunner::orphan(RunnerContext& c) {
    if (!model::has_sticky_disk(*group_) || !has_started() || !keeps_disk() || destroyed_) {
        destroy(c);
        return;
    }
    if (!is_orphan()) {
        orphaned_at_ = c.now.wall;
        record_changed_ = true;
        c.out.log.push_back(fmt::format(
            "allocation {}: unknown to the servers; keeping its sticky disk for {}",
            alloc_->id,
            to_string(kOrphanedDiskKept)
        ));
    }
    const Duration left = orphaned_at_ + kOrphanedDiskKept - c.now.wall;
    orphan_due_ = c.now.instant + std::clamp(left, Duration{}, kOrphanedDiskKept);
    stop(c);
}

void AllocRunner::coordinate_handover(RunnerContext& c) {
    if (c.now.instant >= orphan_due_) {
        // The servers may still have a record of the disk, so their response decides.
        orphan_due_ = Instant::max();
        close_watch(c, handover_.disk_watch);
        handover_.disk_watch = watch_alloc(c, *alloc_, alloc_->id);
        handover_.disk = Handover::Disk::Needed;
    }
    if (stopping_ || terminal()) {
        close_watch(c, handover_.watch);
        handover_.retry_due = Instant::max();
        handover_.reason_due = Instant::max();
    }
    if (c.now.instant >= handover_.reason_due) {
        handover_.reason_due = Instant::max();
        report_handover(c, "Waiting", handover_.reason).has_waited = true;
    }
    if (c.now.instant >= handover_.retry_due) {
        handover_.retry_due = Instant::max();
        follow_previous(c, false);
    }
    if (!terminal()) {
        return;
    }
    if (destroyed_ || !model::has_sticky_disk(*group_) || !has_started()) {
        release_disk(c);
    } else if (handover_.disk == Handover::Disk::InUse) {
        // Until the servers say otherwise.
        handover_.disk = Handover::Disk::Awaited;
        handover_.disk_watch = watch_alloc(c, *alloc_, alloc_->id);
    }
}

void AllocRunner::on_disk_demand(RunnerContext& c, const protocol::WatchUpdate& update) {
    const protocol::AllocAnswer response = decode_alloc_update(update);
    if (response.disk_generation > handover_.disk_generation) {
        handover_.disk_generation = response.disk_generation;
        record_changed_ = true;
    }
    if (is_orphan() && c.servers_heard) {
        if (response.disk_needed) {
            orphaned_at_ = c.now.wall;
            record_changed_ = true;
        }
        handover_.disk = Handover::Disk::Needed;
        if (orphaned_at_ + kOrphanedDiskKept <= c.now.wall) {
            destroy(c);
        } else {
            orphan(c);
        }
        return;
    }
    // If the servers cannot tell, the disk stays until they forget the allocation.
    if (response.locates_data && !response.disk_needed) {
        release_disk(c);
    } else if (response.disk_superseded) {
        if (!has_superseded_disk()) {
            measure(c);
        }
        handover_.disk = Handover::Disk::Superseded;
    } else {
        handover_.disk = response.disk_awaited ? Handover::Disk::Awaited : Handover::Disk::Needed;
    }
}

void AllocRunner::report_deleted_disk(RunnerContext& c) {
    const std::string message =
        "The sticky disk that this allocation left behind was deleted, because the node had less "
        "than 1 GiB of free space";
    c.out.log.push_back(fmt::format("allocation {}: {}", alloc_->id, message));
    report_handover(c, model::kDiskDeletedEvent, message);
}

void AllocRunner::release_disk(RunnerContext& c) {
    handover_.disk = Handover::Disk::Released;
    close_watch(c, handover_.disk_watch);
}

bool AllocRunner::is_disk_to_be_fetched() const {
    return handover_.disk == Handover::Disk::Awaited && model::migrates_disk(*group_);
}

}  // namespace nl::client
