// What this server does when its place in the cluster changes, and with each applied batch. Roles
// come from the replica's loop, batches from the applier's.
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/log.h"
#include "state/commands/settings.h"

#include <utility>

namespace nl::agent {
namespace {

/// A term that cannot begin yet is looked at again after this.
constexpr Duration kBeginAgain = milliseconds(5);

}  // namespace

void ServerHost::on_role(raft::RoleChange role) {
    {
        const std::lock_guard lock(mutex_);
        if (role.role != role_.role) {
            became_leader_ += role.role == raft::Role::Leader ? 1U : 0U;
            became_follower_ += role.role == raft::Role::Follower ? 1U : 0U;
            became_candidate_ += role.role == raft::Role::Candidate ? 1U : 0U;
        }
        role_ = role;
        if (role.role != raft::Role::Leader) {
            ready_to_lead_ = false;
        }
    }
    if (role.role == raft::Role::Leader) {
        io::log_info("server", "this server leads in term {}", role.term);
    } else if (role.leader != raft::kNobody) {
        io::log_info("server", "{} leads in term {}", member_log_.words(role.leader), role.term);
        leader_loop_.must_post([this] { proposals_->ask_new_leader(); });
    } else if (leader_logged_ != raft::kNobody) {
        io::log_warn(
            "server", "the cluster has no leader: an election is under way (term {})", role.term
        );
    }
    leader_logged_ = role.role == raft::Role::Leader ? self_ : role.leader;
    // The duties hear of every evaluation after the first entry of their term, which is not
    // committed yet.
    if (role.role == raft::Role::Leader) {
        applier_->tell_evals(true);
    }
    duties_->change_role(role);
    if (role.role != raft::Role::Leader) {
        if (notifications_) {
            notifications_->retire();
        }
        autoscaler_->retire();
        applier_->tell_evals(false);
    }
}

void ServerHost::on_batch(const std::shared_ptr<const ApplierHost::Batch>& batch) {
    events_.publish(*batch);
    duties_->applied(batch);
    if (notifications_) {
        notifications_->applied(batch);
    }
}

void ServerHost::begin_term(const state::Snapshot& snapshot, Term term) {
    if (!running_) {
        // Nothing could be proposed yet, and what is set here is set once a term.
        leader_loop_.run_at(io::now() + kBeginAgain, [this, snapshot, term] {
            begin_term(snapshot, term);
        });
        return;
    }
    const auto still_leads = [&] { return role_.role == raft::Role::Leader && role_.term == term; };
    {
        const std::lock_guard lock(mutex_);
        if (!still_leads()) {
            return;
        }
    }
    // A new cluster can do everything from its first request on.
    if (autopilot_->raise_feature_level(replica_->status().raft.membership)) {
        leader_loop_.run_at(io::now() + kBeginAgain, [this, snapshot, term] {
            begin_term(snapshot, term);
        });
        return;
    }
    {
        const std::lock_guard lock(mutex_);
        ready_to_lead_ = still_leads();
        if (notifications_ && ready_to_lead_) {
            // Under the lock, so that retire() comes after it when the term is over.
            notifications_->lead(snapshot);
        }
        if (ready_to_lead_) {
            autoscaler_->lead();
        }
    }
    // What another region runs by now is to be stopped before it is scheduled here.
    region_jobs_->wake();
    look_after_keyring();
    set_first_configs(snapshot);
}

void ServerHost::set_first_configs(const state::Snapshot& snapshot) {
    if (options_.fixed_founding) {
        // The original's users know what is in its log.
        return;
    }
    // Once somebody has set them they are the operators'; of two leaders the first one counts.
    const auto set = [this](const auto& command) {
        propose_internal(state::make_command(command, io::wall_now()), [](const Result<Outcome>&) {
        });
    };
    if (const auto& config = snapshot.scheduler_config(); config.modify_index == Index{}) {
        set(state::commands::SchedulerConfigSet{
            .config = options_.scheduler_config.value_or(config), .check = true, .check_index = {}
        });
    }
    if (const auto& config = snapshot.autopilot_config(); config.modify_index == Index{}) {
        set(state::commands::AutopilotConfigSet{
            .config = options_.autopilot_config.value_or(config), .check = true, .check_index = {}
        });
    }
}

}  // namespace nl::agent
