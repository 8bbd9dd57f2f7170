#include "agent/leader/leader_lifecycle.h"

#include "agent/consensus/level_floor.h"
#include "agent/notifications/notification_store.h"
#include "agent/state_access/workload_access.h"
#include "io/clock.h"
#include "io/log.h"
#include "overlay/records.h"
#include "state/commands/network.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <utility>

namespace nl::agent {
namespace {

/// The retry delay when a term cannot start yet.
constexpr Duration kTermStartRetryDelay = milliseconds(5);

}  // namespace

void LeaderLifecycle::open(ApiBackend& backend) {
    const ServerOptions& options = parts_.options;
    server::LeaderOptions leader = options.leader;
    leader.servers = {parts_.own.rpc_address()};
    add_workload_access(leader, parts_.keyring, parts_.contexts);
    duties_ = std::make_unique<LeaderServices>(
        std::move(leader),
        LeaderServices::Parts{
            .loop = parts_.loop,
            .applier = parts_.consensus.applier(),
            .schedulers = *parts_.scheduling.pool(),
            .propose = std::bind_front(&Consensus::propose_internal, &parts_.consensus),
            .on_term_started = std::bind_front(&LeaderLifecycle::begin_term, this)
        }
    );
    if (!options.receivers.empty()) {
        auto parts = notification_store(options.region, parts_.consensus, parts_.keyring);
        parts.context = [this] { return parts_.contexts.make(); };
        parts.report = [this](std::vector<server::Condition> conditions) {
            parts_.contexts.report("receivers", std::move(conditions));
        };
        parts.own_conditions_file = options.path("conditions.json");
        notifications_ = std::make_unique<NotificationHost>(options.receivers, std::move(parts));
        notifications_->start(parts_.consensus.applier().snapshot());
    }
    const auto report = [this](std::vector<server::Condition> conditions) {
        parts_.contexts.report("published certificates", std::move(conditions));
    };
    certificates_ = std::make_unique<CertificateHost>(
        CertificateHost::Parts{parts_.consensus, parts_.keyring, report}
    );
    autoscaler_ = std::make_unique<AutoscalerHost>(options.autoscaler, backend);
}

void LeaderLifecycle::stop() {
    if (certificates_) {
        certificates_->stop();
    }
    if (notifications_) {
        notifications_->stop();
    }
    if (autoscaler_) {
        autoscaler_->stop();
    }
}

void LeaderLifecycle::drop_sessions() {
    if (duties_) {
        duties_->nodes().clear();
    }
}

void LeaderLifecycle::change_role(const raft::RoleChange& role) {
    duties_->change_role(role);
    if (role.role != raft::Role::Leader) {
        if (notifications_) {
            notifications_->retire();
        }
        autoscaler_->retire();
        certificates_->retire();
    }
}

void LeaderLifecycle::applied(const std::shared_ptr<const ApplierHost::Batch>& batch) {
    duties_->applied(batch);
    certificates_->applied(*batch);
    if (notifications_) {
        notifications_->applied(batch);
    }
}

void LeaderLifecycle::begin_term(const state::Snapshot& snapshot, Term term) {
    Consensus& consensus = parts_.consensus;
    const auto try_later = [&] {
        parts_.loop.run_at(io::now() + kTermStartRetryDelay, [this, snapshot, term] {
            begin_term(snapshot, term);
        });
    };
    if (!consensus.is_running()) {
        // Proposals would fail now, and this setup runs only once per term.
        try_later();
        return;
    }
    if (!consensus.is_elected(term)) {
        return;
    }
    // Raise the feature level first, so a new cluster supports everything from its first request.
    if (parts_.members.autopilot().raise_feature_level(consensus.replica().status().raft.membership
        )) {
        try_later();
        return;
    }
    if (!check_level_floor(snapshot)) {
        // If the level has risen meanwhile, the services start and call this function again.
        if (const auto allowed = check_level_floor(consensus.snapshot()); !allowed) {
            io::log_warn("server", "{}", allowed.error().message);
            // The servers must be able to report their upgrade, and an operator to remove one.
            consensus.begin_term(term, [] {});
        }
        return;
    }
    // Running inside the callback orders this before retire().
    consensus.begin_term(term, [&] {
        if (notifications_) {
            notifications_->lead(snapshot);
        }
        autoscaler_->lead();
        certificates_->lead(snapshot);
    });
    // Stop jobs that have moved to another region before they are scheduled here.
    parts_.regions.jobs().wake();
    parts_.keyring_manager.run_maintenance();
    set_first_configs(snapshot);
}

void LeaderLifecycle::set_first_configs(const state::Snapshot& snapshot) {
    if (parts_.options.fixed_membership) {
        // Users of the original batch queue expect no extra log entries.
        return;
    }
    // Apply the defaults only if unset, so operators' changes and the first leader's values win.
    const auto set = [this](const auto& command) {
        parts_.consensus.propose_internal(
            state::make_command(command, io::wall_now()), [](const Result<Outcome>&) {}
        );
    };
    if (const auto& config = snapshot.scheduler_config(); config.modify_index == Index{}) {
        // Only a new cluster has no scheduler configuration.
        if (parts_.options.private_network) {
            const std::string key = overlay::key_of<overlay::Config>();
            state::commands::NetworkWrite write;
            write.expected[key] = Index{};
            write.values[key] = encode(overlay::Config{.port = overlay::kDefaultPort});
            set(write);
        }
        set(state::commands::SchedulerConfigSet{
            .config = parts_.options.scheduler_config.value_or(config),
            .check = true,
            .check_index = {}
        });
    }
    if (const auto& config = snapshot.autopilot_config(); config.modify_index == Index{}) {
        set(state::commands::AutopilotConfigSet{
            .config = parts_.options.autopilot_config.value_or(config),
            .check = true,
            .check_index = {}
        });
    }
}

void LeaderLifecycle::query_notifications(const api::AskNotifications& call, ServerReply done) {
    if (notifications_) {
        notifications_->ask(call, std::move(done));
    } else {
        done({.result = fail(ErrorCode::NotFound, "the leader's configuration has no notify block")}
        );
    }
}

server::LeaderStatus LeaderLifecycle::status() const {
    return parts_.consensus.is_running() ? duties_->status() : server::LeaderStatus();
}

void LeaderLifecycle::add_metrics(api::Metrics& metrics, const std::string& host) {
    if (parts_.consensus.is_running()) {
        duties_->add_metrics(metrics, host);
    }
}

}  // namespace nl::agent
