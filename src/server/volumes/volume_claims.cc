#include "server/volumes/volume_claims.h"

#include "base/backoff.h"
#include "model/csi_use.h"
#include "state/queries/csi.h"

#include <algorithm>

namespace nl::server {
namespace {

using model::CSIClaim;
using model::CSIClaimState;
using protocol::CsiMethod;

/// After a change of leader, nodes need a moment to connect.
constexpr Duration kClaimNodeConnectTimeout = seconds(5);
/// Agents time out calls themselves. These timeouts cover a node that does not.
constexpr Duration kControllerCallTimeout = protocol::kCsiCallTimeout + minutes(1);
constexpr Duration kUnmountCallTimeout = seconds(30);

/// Whether attaching may succeed if it is tried again.
bool may_attach_later(ErrorCode code) {
    return code == ErrorCode::Unavailable || code == ErrorCode::ResourceExhausted ||
           code == ErrorCode::Aborted || code == ErrorCode::Timeout ||
           code == ErrorCode::Cancelled || code == ErrorCode::FailedPrecondition;
}

bool has_had_volumes(const state::Snapshot& snapshot) {
    return snapshot.table_index(state::TableId::CsiVolumes) != Index{};
}

void add_nodes_of(std::set<Uuid>& to, const state::Snapshot& snapshot, const std::string& plugin) {
    for (const model::Node& node : snapshot.nodes()) {
        if (node.csi_node_plugins.contains(plugin)) {
            to.insert(node.id);
        }
    }
}

bool is_on(const std::vector<CSIClaim>& claims, const std::string& external_node) {
    return std::ranges::count(claims, external_node, &CSIClaim::external_node_id) > 0;
}

}  // namespace

Result<StringMap> volume_secrets(
    const state::Snapshot& snapshot,
    const model::CSIVolume& volume,
    const NodeStreams::OpenVariable& open
) {
    if (volume.kept.key_id.empty() || !open) {
        // An older server stored the secrets unencrypted.
        return volume.secrets;
    }
    NL_TRY(model::VariableDecrypted opened, open(snapshot, state::secrets_row(volume)));
    return std::move(opened.items);
}

// ---- scheduling work

void VolumeClaims::schedule_volume(const Key& key, Instant when) {
    Work& work = work_[key];
    if (when < work.due) {
        due_.erase({work.due, key});
        work.due = when;
        due_.emplace(when, key);
    }
}

void VolumeClaims::schedule_all(bool try_at_once) {
    for (auto& [key, work] : work_) {
        schedule_volume(key, {});
        for (auto& [alloc, progress] : work.progress) {
            progress.not_before = try_at_once ? Instant{} : progress.not_before;
        }
    }
}

void VolumeClaims::schedule_claimed(const state::Snapshot& snapshot) {
    for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
        if (!volume.kept.claims.empty()) {
            schedule_volume({volume.namespace_, volume.id}, {});
        }
    }
}

void VolumeClaims::note_alloc(const state::AllocView& alloc) {
    for (const auto& [id, request] : model::csi_requests(alloc.group(), alloc.name_index())) {
        const Key key{alloc.namespace_(), id};
        schedule_volume(key, {});
        if (!alloc.terminal()) {
            work_[key].requests_waiting.emplace(alloc.create_index(), alloc.id());
        }
    }
}

void VolumeClaims::rebuild(const state::Snapshot& snapshot) {
    if (!has_had_volumes(snapshot)) {
        return;
    }
    schedule_claimed(snapshot);
    for (const state::AllocView alloc : snapshot.allocs()) {
        if (!alloc.terminal()) {
            note_alloc(alloc);
        }
    }
}

std::set<Uuid> VolumeClaims::applied(
    const state::Effects& effects, const state::Snapshot& snapshot
) {
    std::set<Uuid> more_room;
    if (!has_had_volumes(snapshot)) {
        return more_room;
    }
    bool lost_track = false;
    for (const state::AllocChange& change : effects.allocs) {
        if (!change.created && !change.deleted && !change.is_terminal &&
            change.before == change.after) {
            continue;
        }
        if (const auto alloc = snapshot.alloc(change.id)) {
            note_alloc(*alloc);
        } else {
            // An allocation that was already terminal is already being handled.
            lost_track = lost_track || !change.deleted || !model::is_terminal(change.before);
        }
    }
    const bool nodes_changed =
        std::ranges::any_of(effects.nodes, [](const state::NodeChange& change) {
            return change.deleted || change.before != change.after;
        });
    if (lost_track || nodes_changed) {
        schedule_claimed(snapshot);
        schedule_all(false);
    }
    for (const state::Change& change : effects.changes) {
        if (change.table == state::TableId::CsiPlugins) {
            schedule_all(true);
            add_nodes_of(more_room, snapshot, change.key);
        } else if (change.table == state::TableId::CsiVolumes) {
            schedule_volume({change.namespace_, change.key}, {});
            const model::CSIVolume* volume = snapshot.csi_volume(change.namespace_, change.key);
            if (volume != nullptr &&
                std::ranges::all_of(volume->kept.claims, &CSIClaim::read_only)) {
                add_nodes_of(more_room, snapshot, volume->plugin_id);
            }
        }
    }
    return more_room;
}

void VolumeClaims::proposal_ended(const Key& volume, bool applied, Instant now) {
    work_[volume].proposing = false;
    schedule_volume(volume, applied ? Instant{} : now + kClaimRetryFirst);
}

// ---- responses

void VolumeClaims::call_output(const CallOutput& output) {
    if (const auto at = pending_calls_.find(output.call); at != pending_calls_.end()) {
        at->second.answer = output.data;
    }
}

void VolumeClaims::failed(Progress& progress, const Error& error, Instant now) {
    progress.problem = error.message;
    progress.not_before = now + Backoff{kClaimRetryFirst, kClaimRetryMax}.at(progress.failures);
    progress.failures = std::min(progress.failures + 1, kAttachTriesMax);
}

void VolumeClaims::call_finished(const CallFinished& finished, Instant now) {
    const auto taken = pending_calls_.extract(finished.call);
    if (taken.empty()) {
        return;
    }
    const PendingCall& pending = taken.mapped();
    if (--calls_of_node_[pending.via] == 0) {
        calls_of_node_.erase(pending.via);
    }
    schedule_volume(pending.volume, {});
    Work& work = work_.at(pending.volume);
    work.busy_nodes.erase(pending.external_node);
    Progress& progress = work.progress.at(pending.alloc);
    progress.call = 0;
    const bool attaches = progress.state == CSIClaimState::Attaching;
    if (attaches && pending.method != CsiMethod::ControllerPublishVolume) {
        return;  // A detach_first call. The next attach shows whether it helped.
    }
    auto response = decode<protocol::CsiAnswer>(pending.answer);
    if (finished.result && response) {
        progress.confirmed = true;
        progress.publish_context = std::move(response->context);
        return;
    }
    const Error& error = finished.result ? response.error() : finished.result.error();
    failed(progress, error, now);
    progress.detaches_former_nodes = attaches && error.code == ErrorCode::FailedPrecondition;
    progress.refused =
        attaches && (!may_attach_later(error.code) || progress.failures == kAttachTriesMax);
}

void VolumeClaims::cancel_stale_calls(
    const state::Snapshot& snapshot, const Key& key, Instant now, Output& out
) {
    for (const auto& [alloc, progress] : work_.at(key).progress) {
        const std::uint64_t call = progress.call;
        if (call == 0) {
            continue;
        }
        const PendingCall& pending = pending_calls_.at(call);
        if (is_node_lost(snapshot, pending.via)) {
            out.stop.push_back(call);
            call_finished(
                {call, fail(ErrorCode::Unavailable, "node {} is lost", pending.via)}, now
            );
        } else if (pending.until <= now) {
            out.stop.push_back(call);
            const std::string_view why = pending.external_node.empty()
                                             ? "the tasks have not stopped, or unmounting is slow"
                                             : "the CSI controller's node did not respond";
            call_finished({call, fail(ErrorCode::Timeout, "{}", why)}, now);
        } else {
            schedule_volume(key, pending.until);
        }
    }
}

// ---- reconciliation

VolumeClaims::Output VolumeClaims::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall
) {
    Output out;
    while (!due_.empty() && due_.begin()->first <= now) {
        const Key key = due_.extract(due_.begin()).value().second;
        Work& work = work_.at(key);
        work.due = Instant::max();
        cancel_stale_calls(snapshot, key, now, out);
        if (work.proposing || work.due <= now) {
            continue;
        }
        const model::CSIVolume* stored = snapshot.csi_volume(key.first, key.second);
        // Keep the requests for a missing volume, because it may return before the allocations
        // fail.
        const model::CSIVolume none;
        const model::CSIVolume& volume = stored != nullptr ? *stored : none;
        VolumePass pass{snapshot, now, wall, key, volume, work, out, volume.kept.claims, {}};
        if (!reconcile_volume(pass)) {
            due_.erase({work.due, key});
            work_.erase(key);
        } else if (pass.again != Instant::max()) {
            schedule_volume(key, std::max(pass.again, now + milliseconds(1)));
        }
    }
    return out;
}

bool VolumeClaims::reconcile_volume(VolumePass& pass) {
    Work& work = pass.work;
    std::erase_if(work.progress, [&](const auto& entry) {
        const CSIClaim* claim = model::claim_of(pass.volume, entry.first);
        const Progress& progress = entry.second;
        return progress.call == 0 && (claim == nullptr || claim->create_index != progress.claim ||
                                      claim->state != progress.state);
    });
    bool unsettled = false;
    for (const CSIClaim& claim : pass.volume.kept.claims) {
        if (std::ranges::count(pass.change.remove, claim.alloc_id) == 0) {
            unsettled = follow_claim(pass, claim) || unsettled;
        }
    }
    take_claims(pass);
    if (!pass.change.put.empty() || !pass.change.remove.empty()) {
        pass.change.namespace_ = pass.key.first;
        pass.change.id = pass.key.second;
        pass.change.expected = pass.volume.modify_index;
        if (pass.volume.kept.closed_until <= pass.wall) {
            pass.change.closed_until = WallTime{};
        }
        pass.out.propose.push_back(std::move(pass.change));
        work.proposing = true;
    }
    const bool calls = std::ranges::any_of(work.progress, [](const auto& entry) {
        return entry.second.call != 0;
    });
    return unsettled || calls || work.proposing || !work.requests_waiting.empty();
}

bool VolumeClaims::follow_claim(VolumePass& pass, const CSIClaim& claim) {
    const NextClaimStep next = next_step(pass.snapshot, claim);
    if (next.step == ClaimStep::InUse || next.step == ClaimStep::Stopping) {
        // Restart the wait if the node is lost again.
        if (const auto before = pass.work.progress.find(claim.alloc_id);
            before != pass.work.progress.end()) {
            before->second.stops_at = {};
        }
        return next.step == ClaimStep::Stopping;
    }
    Progress& progress =
        pass.work.progress.try_emplace(claim.alloc_id, claim.create_index, claim.state)
            .first->second;
    if (std::exchange(progress.stops_at, next.not_before) != next.not_before) {
        // A new leader repeats the full wait.
        progress.stopped = pass.now + next.wait;
    }
    // Abandon an unmount call that is no longer needed, but always wait for the controller.
    const bool may_go =
        next.step == ClaimStep::Release ||
        (next.step == ClaimStep::AwaitStop && !next.may_return && progress.stopped <= pass.now);
    if (progress.call != 0 && !(may_go && pending_calls_.at(progress.call).external_node.empty())) {
        return true;
    }
    CSIClaim after = claim;
    if (may_go || (progress.confirmed && next.step != ClaimStep::Attach)) {
        release(pass, claim, claim.state == CSIClaimState::Held && !progress.confirmed);
    } else if (progress.confirmed) {
        after.state = CSIClaimState::Held;
        after.publish_context = progress.publish_context;
        after.problem.clear();
        after.refused = false;
    } else if (next.step == ClaimStep::AwaitStop) {
        pass.again = next.may_return ? pass.again : std::min(pass.again, progress.stopped);
    } else if (!claim.refused) {
        if (!progress.refused && progress.not_before <= pass.now) {
            start_call(pass, claim, progress, next.step);
        }
        if (progress.not_before > pass.now) {
            pass.again = std::min(pass.again, progress.not_before);
        }
        after.problem = progress.problem.empty() ? claim.problem : progress.problem;
        after.refused = progress.refused;
    }
    if (after != claim) {
        pass.change.put.push_back(std::move(after));
    }
    return true;
}

void VolumeClaims::release(VolumePass& pass, CSIClaim claim, bool may_be_mounted) {
    if (may_be_mounted && claim.attaches && model::claims_conflict(claim, claim)) {
        // Only detaching prevents two concurrent writers, and it also removes the volume from the
        // readers on that node.
        const auto is_beside = [&](const CSIClaim& other) {
            return other.external_node_id == claim.external_node_id &&
                   other.alloc_id != claim.alloc_id;
        };
        for (const CSIClaim& other : pass.claims) {
            if (is_beside(other)) {
                pass.change.remove.push_back(other.alloc_id);
            }
        }
        std::erase_if(pass.claims, is_beside);
        std::erase_if(pass.change.put, is_beside);
    }
    const auto own = std::ranges::find(pass.claims, claim.alloc_id, &CSIClaim::alloc_id);
    const bool is_last =
        std::ranges::count(pass.claims, claim.external_node_id, &CSIClaim::external_node_id) == 1;
    if (claim.state == CSIClaimState::Detaching || !claim.attaches || !is_last) {
        pass.change.remove.push_back(claim.alloc_id);
        pass.claims.erase(own);
        return;
    }
    claim.state = CSIClaimState::Detaching;
    claim.problem.clear();
    claim.refused = false;
    *own = claim;
    pass.change.put.push_back(std::move(claim));
}

void VolumeClaims::take_claims(VolumePass& pass) {
    const model::CSIVolume& volume = pass.volume;
    const bool is_closed = volume.kept.closed_until > pass.wall;
    const bool can_take = !volume.id.empty() && !is_closed;
    if (!can_take && !pass.work.requests_waiting.empty()) {
        pass.again = std::min(pass.again, pass.now + kClaimRetryMax);
    }
    // A request never overtakes an older conflicting one. Otherwise two allocations that need the
    // same two volumes could get one each and deadlock.
    std::vector<CSIClaim> passed;
    std::erase_if(pass.work.requests_waiting, [&](const std::pair<Index, Uuid>& entry) {
        const auto alloc = pass.snapshot.alloc(entry.second);
        if (!alloc || alloc->terminal()) {
            return true;
        }
        if (const CSIClaim* own = model::claim_of(volume, entry.second)) {
            // If the claim was being released when the allocation reconnected, it needs a new one.
            return own->state == CSIClaimState::Held;
        }
        if (!can_take || pass.change.put.size() >= kMaxNewClaims ||
            is_node_lost(pass.snapshot, alloc->node_id())) {
            return false;
        }
        CSIClaim pending = requested_claim(
            *alloc, model::csi_requests(alloc->group(), alloc->name_index())[volume.id]
        );
        if (model::conflicting_claim(pass.claims, pending) != nullptr ||
            model::conflicting_claim(passed, pending) != nullptr) {
            passed.push_back(std::move(pending));
        } else if (auto claim = completed_claim(pass.snapshot, volume, std::move(pending))) {
            pass.claims.push_back(*claim);
            pass.change.put.push_back(std::move(*claim));
        }
        return false;
    });
}

// ---- calls

void VolumeClaims::start_call(
    VolumePass& pass, const CSIClaim& claim, Progress& progress, ClaimStep step
) {
    protocol::CsiRequest request = claim_request(pass.snapshot, pass.volume, claim);
    request.method = step == ClaimStep::AwaitUnmount ? CsiMethod::AwaitUnmounted
                     : step == ClaimStep::Attach     ? CsiMethod::ControllerPublishVolume
                                                     : CsiMethod::ControllerUnpublishVolume;
    if (std::exchange(progress.detaches_former_nodes, false)) {
        progress.detach_first = pass.volume.kept.former_nodes;
    }
    std::erase_if(progress.detach_first, [&](const std::string& node) {
        return is_on(pass.volume.kept.claims, node) || is_on(pass.claims, node);
    });
    if (!progress.detach_first.empty()) {
        request.method = CsiMethod::ControllerUnpublishVolume;
        request.external_node_id = progress.detach_first.back();
    }
    const bool of_node = step == ClaimStep::AwaitUnmount;
    const auto is_leaving = [&](const CSIClaim& other) {
        return other.state == CSIClaimState::Detaching &&
               other.external_node_id == claim.external_node_id;
    };
    if (!of_node &&
        (pass.work.busy_nodes.contains(request.external_node_id) ||
         (step == ClaimStep::Attach && std::ranges::any_of(pass.volume.kept.claims, is_leaving)))) {
        return;
    }
    const Result<Uuid> via = of_node ? claim.node_id : address_controller(pass, request);
    if (!via) {
        // This is not a plugin failure, so it does not count toward the retry limit.
        progress.problem = via.error().message;
        progress.not_before = pass.now + kClaimRetryMax;
        return;
    }
    std::size_t& open = calls_of_node_[*via];
    if (open >= kMaxClaimCallsOfNode) {
        progress.not_before = pass.now + kClaimRetryFirst;
        return;
    }
    ++open;
    if (!progress.detach_first.empty()) {
        progress.detach_first.pop_back();
    }
    if (!of_node) {
        pass.work.busy_nodes.insert(request.external_node_id);
    }
    progress.call = next_call_++;
    const Instant until = pass.now + (of_node ? kUnmountCallTimeout : kControllerCallTimeout);
    pending_calls_[progress.call] = {
        pass.key,
        claim.alloc_id,
        request.method,
        *via,
        of_node ? "" : request.external_node_id,
        until
    };
    pass.again = std::min(pass.again, until);
    CallOpen call{.call = progress.call, .node = *via, .patience = kClaimNodeConnectTimeout};
    call.request.method = protocol::kCsiCall;
    call.request.path = encode(request);
    pass.out.open.push_back(std::move(call));
}

Result<Uuid> VolumeClaims::address_controller(
    const VolumePass& pass, protocol::CsiRequest& request
) {
    const auto controllers = state::csi_controllers(pass.snapshot, request.plugin_id);
    if (controllers.empty()) {
        return fail(
            ErrorCode::Unavailable, "no healthy controllers for CSI plugin: {}", request.plugin_id
        );
    }
    // Always use the same healthy controller, so that its node orders the calls across leader
    // changes.
    const state::CsiController& controller = controllers.front();
    NL_TRY(request.volume.secrets, volume_secrets(pass.snapshot, pass.volume, open_));
    // A volume is attached once per node, and a later allocation there may need to write.
    const std::string& mode = request.volume.access_mode;
    request.read_only = request.read_only && controller.can->supports_read_only_attach &&
                        (mode.starts_with("single-node-") || model::is_csi_read_only(mode));
    return controller.node_id;
}

}  // namespace nl::server
