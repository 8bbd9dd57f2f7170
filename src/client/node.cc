#include "client/node.h"

#include "client/csi/csi_node.h"
#include "client/environment/task_env.h"
#include "client/one_writer.h"
#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "protocol/node_session.h"
#include "protocol/node_watches.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// A heartbeat every third of the time to live: two may be lost.
constexpr std::int64_t kHeartbeatsPerTtl = 3;
/// A session whose server answers no ping has ended within this time.
constexpr Duration kSilenceNoticed = seconds(7);
/// The first batch of services replaces all that the servers have, so it waits this long for tasks
/// that outlived the previous agent.
constexpr Duration kServiceResumeTimeout = seconds(30);
/// How often the last contact to the servers is stored while an allocation has a lease.
constexpr Duration kContactStoredEvery = seconds(5);
/// How long a restarted agent may try to reach the servers before it enforces expired leases.
constexpr Duration kReconnectBeforeLeases = seconds(5);
/// With less free space than this, an allocation that exceeds its ephemeral disk may be stopped.
constexpr std::uint64_t kShortOfDiskBytes = std::uint64_t{1} << 30;

model::AllocStatus finished_without_us(const Uuid& id, WallTime at) {
    model::AllocStatus status;
    status.alloc_id = id;
    status.client_status = model::AllocClientStatus::Complete;
    status.client_description = "The allocation was stopped before it reached the node";
    status.modify_time = at.unix_ns;
    return status;
}

}  // namespace

Node::Node(NodeOptions options, Rng rng, RestoredState restored)
    : options_(std::move(options)),
      settings_(options_.runner),
      rng_(std::move(rng)),
      restored_(std::move(restored)),
      node_(options_.node),
      csi_(std::make_unique<CsiNode>(VolumeMounts(std::move(restored_.mounts)))) {
    NL_ASSERT(!node_.id.is_nil());
    settings_.region = options_.region;
    settings_.alloc_root = options_.alloc_root;
    settings_.parent_cgroup = options_.parent_cgroup;
    settings_.max_kill_timeout = options_.max_kill_timeout;
    settings_.limits_service_kill_timeout = options_.limits_service_kill_timeout;
    lay_meta();
}

Node::~Node() = default;

void Node::use_vaults(const VaultSettings& vaults) {
    VaultSettings next = vaults;
    next.clusters.insert(settings_.vault.clusters.begin(), settings_.vault.clusters.end());
    settings_.vault = std::move(next);
}

RunnerContext Node::context(Effects& out) {
    return {
        settings_,
        node_,
        runners_.size(),
        tickets_,
        services_,
        watches_,
        rng_,
        now_,
        servers_heard_,
        out,
        csi_.get(),
        &template_steps_,
        &environments_
    };
}

AllocRunner* Node::runner(const Uuid& id) {
    const auto at = runners_.find(id);
    return at == runners_.end() ? nullptr : at->second.get();
}

Effects Node::start(Now now) {
    now_ = now;
    // After a restart of the machine, no task runs until the servers have responded.
    last_heard_ = restored_.last_contact && !settings_.rebooted
                      ? std::min(*restored_.last_contact, now.instant)
                      : now.instant;
    contact_due_ = restored_.last_contact ? now.instant : Instant::max();
    leases_enforced_from_ = now.instant + kReconnectBeforeLeases;
    services_held_until_ = now.instant + kServiceResumeTimeout;
    disk_due_ = now.instant + options_.gc_interval;
    Effects out;
    for (const std::string& driver : options_.drivers) {
        fingerprints_due_.insert(driver);
        out.drivers.push_back({tickets_.issue(Uuid{}), driver, {}, CallFingerprint{}});
    }
    for (const auto& [id, restored] : restored_.allocs) {
        if (group_of(*restored.alloc) == nullptr) {
            continue;
        }
        auto& slot = runners_[id];
        slot = std::make_unique<AllocRunner>(restored.alloc, &restored);
        waiting_.insert(id);
    }
    for (model::AllocStatus& report : restored_.reports) {
        stored_reports_.insert(report.alloc_id);
        batcher_.add(std::move(report));
    }
    restored_ = {};
    start_csi(out);
    begin_waiting(out);
    advance_csi(out);
    say_hello(out);
    return out;
}

void Node::begin_waiting(Effects& out) {
    // A runner looks at the node's drivers when it starts a task, so none starts before they are
    // known.
    if (!fingerprints_due_.empty()) {
        return;
    }
    for (const Uuid& id : std::exchange(waiting_, {})) {
        if (AllocRunner* r = runner(id)) {
            begin(*r, out);
        }
    }
}

void Node::begin(AllocRunner& r, Effects& out) {
    RunnerContext c = context(out);
    if (auto blocker = find_blocker(r)) {
        held_[r.alloc().id] = blocker->first;
        r.wait_because(c, std::move(blocker->second));
    } else {
        held_.erase(r.alloc().id);
        const AllocRunner* previous = runner(r.alloc().previous_allocation);
        r.offer_orphaned_disk(find_orphaned_disk(r));
        r.start(c, previous != nullptr && previous->has_started());
    }
    after(r, out);
}

std::optional<std::pair<Uuid, std::string>> Node::find_blocker(const AllocRunner& r) const {
    const auto is_stopping = [](const AllocRunner& one) {
        return one.stopping() || one.is_orphan() ||
               one.alloc().desired_status != model::AllocDesiredStatus::Run;
    };
    if (r.has_started() || r.terminal() || is_stopping(r) ||
        !may_have_to_wait(r.alloc(), r.group())) {
        return std::nullopt;
    }
    const auto blocker = [&](const AllocRunner& other) -> std::optional<std::string> {
        if (&other == &r) {
            return std::nullopt;
        }
        if (other.terminal()) {
            return other.may_hold_ports() ? reason_to_wait_for_port(r.alloc(), other.alloc())
                                          : std::nullopt;
        }
        return reason_to_wait(
            r.alloc(),
            r.group(),
            {other.alloc(), other.group(), is_stopping(other), other.begun() || other.has_started()}
        );
    };
    // The usual case comes first, so that a large update does not scan the node for each one.
    if (const auto previous = runners_.find(r.alloc().previous_allocation);
        previous != runners_.end()) {
        if (auto why = blocker(*previous->second)) {
            return std::pair(previous->first, std::move(*why));
        }
    }
    for (const auto& [id, other] : runners_) {
        if (auto why = blocker(*other)) {
            return std::pair(id, std::move(*why));
        }
    }
    return std::nullopt;
}

Uuid Node::find_orphaned_disk(const AllocRunner& r) const {
    const model::Allocation& own = r.alloc();
    const bool is_canary = own.deployment_status && own.deployment_status->canary;
    if (!model::has_sticky_disk(r.group()) || r.has_started() ||
        model::runs_to_completion(*own.job, r.group()) ||
        (is_canary && own.job->type != "system")) {
        return {};
    }
    // An earlier canary's disk is no substitute for that of the allocation beside it.
    const auto recency = [](const model::Allocation& alloc) {
        const bool was_canary = alloc.deployment_status && alloc.deployment_status->canary;
        return std::pair(!was_canary, alloc.create_index);
    };
    const model::Allocation* newest = nullptr;
    for (const auto& [id, other] : runners_) {
        const model::Allocation& theirs = other->alloc();
        // A job with another create index was purged, which gives up its disks.
        if (other->is_orphan() && other->terminal() && theirs.name == own.name &&
            theirs.job_id == own.job_id && theirs.namespace_ == own.namespace_ &&
            theirs.job->create_index == own.job->create_index &&
            (newest == nullptr || recency(*newest) < recency(theirs))) {
            newest = &theirs;
        }
    }
    return newest == nullptr ? Uuid{} : newest->id;
}

void Node::release_held(const Uuid& ended, Effects& out) {
    std::vector<Uuid> ready;
    for (const auto& [id, blocker] : held_) {
        if (blocker == ended || id == ended) {
            ready.push_back(id);
        }
    }
    for (const Uuid& id : ready) {
        if (AllocRunner* r = held_.contains(id) ? runner(id) : nullptr) {
            begin(*r, out);
        }
    }
}

Effects Node::on(Event event, Now now) {
    now_ = now;
    Effects out;
    std::visit([&](auto& e) { handle(e, out); }, event);
    serve_deferred(out);
    advance_csi(out);
    store_contact(out);
    out.item_weight_scale = item_weights_.take_change(node_);
    // Any event sends it, because a tick can wait behind a long queue of them.
    if (session_ && now.instant >= heartbeat_due_) {
        heartbeat_due_ = now.instant + heartbeat_ttl_ / kHeartbeatsPerTtl;
        protocol::NodeToServer frame;
        frame.heartbeat.ensure().sequence = ++heartbeat_sequence_;
        out.send.push_back(std::move(frame));
    }
    if (session_ && registered_) {
        if (auto batch = batcher_.take(now.instant)) {
            protocol::NodeToServer frame;
            frame.statuses = std::move(*batch);
            out.send.push_back(std::move(frame));
        }
        if (now.instant >= services_held_until_ ||
            std::ranges::none_of(runners_, [](const auto& one) {
                return one.second->is_resuming();
            })) {
            services_held_until_ = {};
        }
        if (auto batch = services_held_until_ == Instant{} ? services_.take() : std::nullopt) {
            protocol::NodeMore frame;
            frame.services = std::move(*batch);
            out.send_more.push_back(std::move(frame));
        }
        for (protocol::WatchRequest& request : watches_.take()) {
            protocol::NodeMore frame;
            frame.watch = std::move(request);
            out.send_more.push_back(std::move(frame));
        }
        if (auto request = catalogue_.take_request()) {
            protocol::NodeMore frame;
            frame.catalogue = std::move(*request);
            out.send_more.push_back(std::move(frame));
        }
    }
    return out;
}

Instant Node::next_deadline() const {
    Instant at = session_ ? heartbeat_due_ : Instant::max();
    at = std::min({at, disk_due_, disconnect_deadline(), csi_deadline()});
    if (session_ && registered_) {
        at = std::min({at, contact_due_, batcher_.deadline()});
    }
    if (!deferred_calls_.empty()) {
        at = std::min(at, deferred_calls_.front().until);
    }
    return by_due_.empty() ? at : std::min(at, by_due_.begin()->first);
}

void Node::note_due(const Uuid& id, Instant at) {
    const auto known = due_.find(id);
    if (known != due_.end()) {
        if (known->second == at) {
            return;
        }
        by_due_.erase({known->second, id});
        due_.erase(known);
    }
    if (at != Instant::max()) {
        due_.emplace(id, at);
        by_due_.emplace(at, id);
    }
}

// ---- session

std::string Node::words() const {
    return fmt::format("node {} ({})", node_.id, node_.name);
}

void Node::handle(const SessionUp&, Effects& out) {
    session_ = true;
    registered_ = false;
    full_set_.reset();
    say_hello(out);
}

void Node::handle(const SessionDown&, Effects& out) {
    if (registered_) {
        out.log.push_back(fmt::format("{} has lost its connection to the servers", words()));
        // In a large cluster the last heartbeat may be minutes old; the servers were there since.
        last_heard_ = std::max(last_heard_, now_.instant - kSilenceNoticed);
    }
    session_ = false;
    registered_ = false;
    full_set_.reset();
    open_calls_.clear();
    deferred_calls_.clear();
    restart_calls_.clear();
    batcher_.session_lost();
    services_.session_lost();
    watches_.session_lost();
    csi_->calls.session_lost();
    csi_->mounts.session_lost();
    catalogue_.session_lost(now_.instant);
    heartbeat_due_ = Instant::max();
}

void Node::handle(FromServer& event, Effects& out) {
    if (!session_) {
        return;
    }
    last_heard_ = now_.instant;
    protocol::ServerToNode& frame = event.frame;
    if (frame.registered) {
        if (!registered_) {
            services_.session_started();
            watches_.session_started();
            catalogue_.session_started(now_.instant);
            out.log.push_back(fmt::format("{} is connected to the servers", words()));
        }
        registered_ = true;
        heartbeat_ttl_ = frame.registered->heartbeat_ttl.ns > 0 ? frame.registered->heartbeat_ttl
                                                                : heartbeat_ttl_;
        heartbeat_due_ = now_.instant + heartbeat_ttl_ / kHeartbeatsPerTtl;
    }
    if (frame.heartbeat_ack && frame.heartbeat_ack->heartbeat_ttl.ns > 0) {
        heartbeat_ttl_ = frame.heartbeat_ack->heartbeat_ttl;
        // The time to live shrinks with the cluster.
        heartbeat_due_ =
            std::min(heartbeat_due_, now_.instant + heartbeat_ttl_ / kHeartbeatsPerTtl);
    }
    if (frame.heartbeat_ack && frame.heartbeat_ack->probe_interval.ns > 0) {
        heartbeat_due_ =
            std::min(heartbeat_due_, now_.instant + frame.heartbeat_ack->probe_interval);
    }
    if (frame.allocs) {
        apply_changes(*frame.allocs, out);
    }
    if (frame.status_ack) {
        batcher_.acknowledged(frame.status_ack->sequence);
        erase_acknowledged_reports(out);
    }
    if (frame.call) {
        serve_or_defer(*frame.call, out);
    }
    if (frame.credit && open_calls_.contains(frame.credit->call)) {
        out.credits.push_back(*frame.credit);
    }
    if (frame.cancel) {
        csi_->calls.cancel(frame.cancel->call);
        // The restart itself goes on.
        std::erase_if(restart_calls_, [&](const auto& one) {
            return one.second == frame.cancel->call;
        });
        std::erase_if(deferred_calls_, [&](const DeferredCall& one) {
            return one.call.call == frame.cancel->call;
        });
    }
    if (frame.cancel && open_calls_.erase(frame.cancel->call) > 0) {
        out.cancelled.push_back(*frame.cancel);
    }
    if (frame.input && open_calls_.contains(frame.input->call)) {
        out.inputs.push_back(std::move(*frame.input));
    }
}

void Node::handle(const FromServerMore& event, Effects& out) {
    if (!session_) {
        return;
    }
    last_heard_ = now_.instant;
    const protocol::ServerMore& frame = event.frame;
    if (frame.service_ack) {
        services_.acknowledged(frame.service_ack->sequence);
        // Who waited for its services to be taken back may end now; who waited for them to be known
        // is healthy.
        std::vector<Uuid> waiting;
        for (const auto& [id, r] : runners_) {
            if (r->waits_for_catalogue()) {
                waiting.push_back(id);
            }
        }
        for (const Uuid& id : waiting) {
            RunnerContext c = context(out);
            AllocRunner& r = *runners_.at(id);
            r.tick(c);
            after(r, out);
        }
    }
    if (frame.catalogue) {
        if (const auto applied = catalogue_.apply(*frame.catalogue, now_.instant); !applied) {
            out.log.push_back(
                "cannot apply a service catalog update from the servers: " + applied.error().message
            );
        }
    }
    if (frame.watch) {
        if (const protocol::WatchRequest* request = watches_.find(frame.watch->watch)) {
            if (request->kind == protocol::kVolumeWatch) {
                CsiContext c = csi_input(out);
                csi_->mounts.on_watch(c, *frame.watch);
            } else if (AllocRunner* r = runner(request->alloc_id)) {
                RunnerContext c = context(out);
                // The runner may let go of the watch, and of its request with it.
                const std::string task = request->task;
                r->on_watch(c, task, *frame.watch);
                after(*r, out);
            }
        }
    }
}

void Node::handle(const Leave&, Effects& out) {
    leaving_ = true;
    std::vector<Uuid> all;
    for (const auto& [id, r] : runners_) {
        if (!r->terminal() && !r->stopping() && !must_outlast_mounts(*r)) {
            all.push_back(id);
        }
    }
    stop_runners(all, out);
}

bool Node::all_ended() const {
    return std::ranges::all_of(runners_, [](const auto& entry) {
        return entry.second->terminal();
    });
}

// ---- allocations

void Node::apply_changes(protocol::AllocChanges& changes, Effects& out) {
    if (changes.full) {
        full_set_.emplace();
    }
    for (protocol::PushedAlloc& pushed : changes.changed) {
        if (full_set_) {
            full_set_->insert(pushed.alloc.id);
        }
        if (pushed.job > 0 && pushed.job <= changes.jobs.size()) {
            pushed.alloc.job = changes.jobs[pushed.job - 1];
        }
        upsert(std::make_shared<const model::Allocation>(std::move(pushed.alloc)), out);
    }
    for (const Uuid& id : changes.removed) {
        forget(id, out);
    }
    if (full_set_ && changes.end) {
        std::vector<Uuid> gone;
        for (const auto& [id, r] : runners_) {
            if (!full_set_->contains(id)) {
                gone.push_back(id);
            }
        }
        full_set_.reset();
        for (const Uuid& id : gone) {
            // Unlike a removal, absence from the set does not release a sticky disk.
            if (AllocRunner* r = runner(id)) {
                RunnerContext c = context(out);
                r->orphan(c);
                after(*r, out);
            }
        }
        drop_orphans(out);
        if (!std::exchange(servers_heard_, true)) {
            go_on_after_restore(out);
        }
        // The servers may have missed what changed while there was no session.
        for (const auto& [id, r] : runners_) {
            report(*r);
        }
    }
    // New allocations start only now: the order to stop a predecessor may have come after them.
    if (!full_set_) {
        begin_waiting(out);
    }
}

void Node::upsert(std::shared_ptr<const model::Allocation> alloc, Effects& out) {
    RunnerContext c = context(out);
    if (AllocRunner* known = runner(alloc->id)) {
        known->update(c, std::move(alloc));
        after(*known, out);
        return;
    }
    // A report without a runner is of an allocation that has ended and was collected. The servers
    // send it as running until they have that report, and it must not run a second time.
    if (model::is_terminal(alloc->client_status) || batcher_.holds(alloc->id) || leaving_) {
        return;
    }
    if (alloc->desired_status != model::AllocDesiredStatus::Run || group_of(*alloc) == nullptr ||
        runners_.size() >= kMaxAllocs) {
        model::AllocStatus status = finished_without_us(alloc->id, now_.wall);
        if (alloc->desired_status == model::AllocDesiredStatus::Run) {
            status.client_status = model::AllocClientStatus::Failed;
            status.client_description =
                group_of(*alloc) == nullptr
                    ? fmt::format("the job has no group \"{}\"", alloc->task_group)
                    : fmt::format("the node has reached its limit of {} allocations", kMaxAllocs);
        }
        batcher_.add(std::move(status));
        return;
    }
    const Uuid id = alloc->id;
    out.log.push_back(
        fmt::format("allocation {}: received as {} of job \"{}\"", id, alloc->name, alloc->job_id)
    );
    auto& slot = runners_[id];
    slot = std::make_unique<AllocRunner>(std::move(alloc), nullptr);
    waiting_.insert(id);
}

void Node::drop_orphans(Effects& out) {
    std::set<std::string>& keep = out.keep_only.emplace();
    for (const auto& [id, r] : runners_) {
        r->add_instances(keep);
        out.keep_allocs.insert(id);
    }
}

/// Tasks that were lost with their machine are wanted still: they begin anew.
void Node::go_on_after_restore(Effects& out) {
    std::vector<Uuid> restored;
    for (const auto& [id, r] : runners_) {
        if (r->restored() && !r->terminal() && !waiting_.contains(id)) {
            restored.push_back(id);
        }
    }
    for (const Uuid& id : restored) {
        RunnerContext c = context(out);
        AllocRunner& r = *runners_.at(id);
        r.tick(c);
        after(r, out);
    }
}

void Node::store_contact(Effects& out) {
    const bool is_stored = contact_due_ != Instant::max();
    if (!session_ || !registered_ || (is_stored ? now_.instant < contact_due_ : leased_.empty())) {
        return;
    }
    contact_due_ = leased_.empty() ? Instant::max() : now_.instant + kContactStoredEvery;
    const Instant heard = std::max(last_heard_, now_.instant - kSilenceNoticed);
    out.state.push_back(save_contact(leased_.empty() ? std::nullopt : std::optional(heard)));
}

Instant Node::lease_deadline(const AllocRunner& r) const {
    if (r.has_lease_ended()) {
        return Instant::max();
    }
    const Duration limit =
        r.stopping() ? model::lease_of(r.group()) : model::stop_on_client_after(r.group());
    return std::max(last_heard_ + limit, leases_enforced_from_);
}

Instant Node::disconnect_deadline() const {
    Instant at = Instant::max();
    if (!session_ || !registered_) {
        for (const Uuid& id : leased_) {
            at = std::min(at, lease_deadline(*runners_.at(id)));
        }
    }
    return at;
}

void Node::stop_disconnected(Effects& out) {
    if (now_.instant < disconnect_deadline()) {
        return;
    }
    for (const Uuid& id : std::set(leased_)) {
        AllocRunner* r = leased_.contains(id) ? runner(id) : nullptr;
        if (r == nullptr || now_.instant < lease_deadline(*r)) {
            continue;
        }
        RunnerContext c = context(out);
        if (r->stopping()) {
            r->end_lease(c);
        } else {
            r->stop_disconnected(c);
        }
        after(*r, out);
    }
}

void Node::stop_runners(const std::vector<Uuid>& ids, Effects& out) {
    for (const Uuid& id : ids) {
        RunnerContext c = context(out);
        AllocRunner& r = *runners_.at(id);
        r.stop(c);
        after(r, out);
    }
}

void Node::forget(const Uuid& id, Effects& out) {
    if (AllocRunner* r = runner(id)) {
        RunnerContext c = context(out);
        r->destroy(c);
        after(*r, out);
    }
}

void Node::report(const AllocRunner& r) {
    // A short item then takes one entry of the servers' log instead of three.
    constexpr Duration kItemProgressDelay = milliseconds(200);
    model::AllocStatus status = r.status();
    status.modify_time = now_.wall.unix_ns;
    const model::TaskGroup* group = group_of(r.alloc());
    const bool is_submitted_item =
        !r.alloc().run_item.is_null() && group != nullptr && model::runs_as_submitter(*group);
    const bool can_wait = is_submitted_item && !model::is_terminal(status.client_status);
    batcher_.add(std::move(status), can_wait ? now_.instant + kItemProgressDelay : Instant{});
}

void Node::after(AllocRunner& r, Effects& out) {
    RunnerContext c = context(out);
    const Uuid id = r.alloc().id;
    if (r.flush(c)) {
        report(r);
    }
    note_due(id, r.deadline());
    answer_restarts(r, out);
    if (model::stop_on_client_after(r.group()).ns > 0 && !r.terminal()) {
        leased_.insert(id);
    } else {
        leased_.erase(id);
    }
    if (r.uses_csi()) {
        follow_csi(r, out);
    }
    if (r.terminal()) {
        services_.remove_all(id);
        item_weights_.remove(id);
    } else {
        item_weights_.add(r.alloc());
    }
    if (r.to_be_removed()) {
        remove_now(id, out);
        release_held(id, out);
        return;
    }
    if (r.settled() && std::ranges::find(finished_, id) == finished_.end()) {
        if (!r.ended_before()) {
            const model::AllocStatus status = r.status();
            out.log.push_back(fmt::format(
                "allocation {}: {} ({})",
                id,
                model::to_string(status.client_status),
                status.client_description
            ));
        }
        finished_.push_back(id);
        collect_garbage(options_.gc_max_allocs, out);
        release_held(id, out);
    }
}

std::vector<Uuid> Node::collectable() const {
    std::vector<Uuid> out;
    for (const Uuid& id : finished_) {
        const AllocRunner& r = *runners_.at(id);
        if (!r.keeps_disk() && !r.may_hold_ports()) {
            out.push_back(id);
        }
    }
    return out;
}

AllocRunner* Node::disk_to_delete(const DiskRoom& room) {
    // A superseded disk may be the only copy of its data, so a percentage is no reason to lose it.
    if (room.free_bytes >= kShortOfDiskBytes) {
        return nullptr;
    }
    AllocRunner* largest = nullptr;
    std::uint64_t attainable = room.free_bytes;
    for (const Uuid& id : finished_) {
        AllocRunner& r = *runners_.at(id);
        if (!r.has_superseded_disk()) {
            continue;
        }
        attainable += r.superseded_disk_bytes();
        if (largest == nullptr || r.superseded_disk_bytes() > largest->superseded_disk_bytes()) {
            largest = &r;
        }
    }
    return attainable >= kShortOfDiskBytes ? largest : nullptr;
}

void Node::collect_garbage(std::size_t keep, Effects& out) {
    if (finished_.size() <= keep) {
        return;
    }
    const std::vector<Uuid> ids = collectable();
    for (std::size_t i = 0; i + keep < ids.size(); ++i) {
        remove_now(ids[i], out);
    }
}

void Node::remove_now(const Uuid& id, Effects& out) {
    const auto at = runners_.find(id);
    if (at == runners_.end()) {
        return;
    }
    // Whether the servers heard of an end before the agent's restart is not known.
    const bool unreported = batcher_.holds(id) || (at->second->restored() && !servers_heard_);
    if (unreported && !at->second->to_be_removed()) {
        store_last_report(*at->second, out);
    }
    RunnerContext c = context(out);
    at->second->release_disk(c);
    if (at->second->uses_csi()) {
        forget_csi(id, out);
    }
    // In the opposite order, a crash could leave an allocation whose tasks appear not to have run.
    out.state.push_back(erase_alloc(id));
    for (const model::Task& task : group_of(at->second->alloc())->tasks) {
        out.state.push_back(erase_task(id, task.name));
    }
    out.files.push_back({tickets_.issue(Uuid{}), env::RemoveAllocDir{id}});
    out.log.push_back(fmt::format("allocation {}: garbage collected", id));
    std::erase(finished_, id);
    note_due(id, Instant::max());
    services_.remove_all(id);
    waiting_.erase(id);
    held_.erase(id);
    leased_.erase(id);
    item_weights_.remove(id);
    runners_.erase(at);
}

/// The files cannot wait for the servers: the disk may be full. The report has to, also over a
/// restart, or the allocation would be sent again and run a second time.
void Node::store_last_report(const AllocRunner& r, Effects& out) {
    model::AllocStatus status = r.status();
    status.modify_time = now_.wall.unix_ns;
    out.state.push_back(save_report(status));
    stored_reports_.insert(status.alloc_id);
    batcher_.add(std::move(status));
}

void Node::erase_acknowledged_reports(Effects& out) {
    for (auto at = stored_reports_.begin(); at != stored_reports_.end();) {
        if (batcher_.holds(*at)) {
            ++at;
        } else {
            out.state.push_back(erase_report(*at));
            at = stored_reports_.erase(at);
        }
    }
}

// ---- answers

void Node::handle(const DriverEvent& event, Effects& out) {
    if (event.ticket.value != 0) {
        tickets_.take(event.ticket);
    }
    if (const auto* print = std::get_if<Fingerprinted>(&event.what)) {
        model::DriverInfo info = print->info;
        info.update_time = now_.wall;
        const bool known = node_.drivers.contains(print->driver);
        node_.drivers.insert_or_assign(print->driver, std::move(info));
        merge_driver_attributes();
        const bool awaited = fingerprints_due_.erase(print->driver) > 0;
        if (fingerprints_due_.empty() && (awaited || known)) {
            begin_waiting(out);
            say_hello(out);
        }
        return;
    }
    if (AllocRunner* r = runner(event.id.alloc)) {
        RunnerContext c = context(out);
        const bool held_ports = r->may_hold_ports();
        r->on_driver(c, event);
        const bool has_freed_ports = held_ports && !r->may_hold_ports();
        after(*r, out);
        if (has_freed_ports) {
            release_held(event.id.alloc, out);
            collect_garbage(options_.gc_max_allocs, out);
        }
    }
}

void Node::handle(const FilesDone& event, Effects& out) {
    const auto owner = tickets_.take(event.done.ticket);
    if (AllocRunner* r = owner ? runner(*owner) : nullptr) {
        RunnerContext c = context(out);
        r->on_files(c, event.done);
        after(*r, out);
    }
}

void Node::handle(const CheckDone& event, Effects& out) {
    if (AllocRunner* r = runner(event.alloc)) {
        RunnerContext c = context(out);
        r->on_check(c, event);
        after(*r, out);
    }
}

void Node::handle(const NetworkDone& event, Effects& out) {
    tickets_.take(event.ticket);
    if (AllocRunner* r = runner(event.alloc)) {
        RunnerContext c = context(out);
        r->on_network(c, event);
        after(*r, out);
    }
}

void Node::handle(const ScriptDone& event, Effects& out) {
    if (AllocRunner* r = runner(event.id.alloc)) {
        RunnerContext c = context(out);
        r->on_script(c, event);
        after(*r, out);
    }
}

void Node::handle(const VaultDone& event, Effects& out) {
    const auto owner = tickets_.take(event.ticket);
    if (AllocRunner* r = owner ? runner(*owner) : nullptr) {
        RunnerContext c = context(out);
        r->on_vault(c, event);
        after(*r, out);
    }
}

void Node::handle(const DiskRoom& event, Effects& out) {
    const bool full = event.used > options_.gc_disk_usage_threshold ||
                      event.inodes_used > options_.gc_inode_usage_threshold;
    if (!full) {
        return;
    }
    if (const std::size_t count = collectable().size(); count > 0) {
        collect_garbage(count - std::min(count, options_.gc_parallel_destroys), out);
    } else if (AllocRunner* owner = disk_to_delete(event)) {
        RunnerContext c = context(out);
        owner->report_deleted_disk(c);
        report(*owner);
        remove_now(Uuid(owner->alloc().id), out);
    } else {
        relieve_disk(event, out);
        return;
    }
    // What they left may be enough; if not, the next reading says so.
    disk_due_ = now_.instant + seconds(1);
}

void Node::relieve_disk(const DiskRoom& room, Effects& out) {
    const auto excess = [](const auto& entry) { return entry.second->disk_excess(); };
    const auto worst = std::ranges::max_element(runners_, {}, excess);
    // An allocation whose excess is smaller than what is left is not why the disk is full.
    if (room.free_bytes < kShortOfDiskBytes && worst != runners_.end() &&
        excess(*worst) > room.free_bytes) {
        RunnerContext c = context(out);
        worst->second->fail_for_disk(c);
        after(*worst->second, out);
    }
}

void Node::handle(const Tick&, Effects& out) {
    // A due heartbeat leaves when this tick ends, so postponed templates wait for the next one.
    if (!session_ || now_.instant < heartbeat_due_) {
        template_steps_ = 0;
    }
    if (now_.instant >= disk_due_) {
        disk_due_ = now_.instant + options_.gc_interval;
        out.look_at_disk = true;
    }
    stop_disconnected(out);
    std::vector<Uuid> due;
    for (auto at = by_due_.begin(); at != by_due_.end() && at->first <= now_.instant; ++at) {
        due.push_back(at->second);
    }
    for (const Uuid& id : due) {
        RunnerContext c = context(out);
        AllocRunner& r = *runners_.at(id);
        r.tick(c);
        after(r, out);
    }
}

}  // namespace nl::client
