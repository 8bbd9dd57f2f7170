#pragma once
// Detects notable events in applied batches and, on the leader, sends notifications
// (server/notifications/notification_plan.h) of them and of conditions. Every server sends those
// conditions that keep it from writing. It has one planning thread and one sender thread per
// receiver. It exists only if `notify` is configured.

#include "agent/config/features/receiver_settings.h"
#include "agent/consensus/applier_host.h"
#include "agent/notifications/delivery.h"
#include "api/context.h"
#include "api/outcome.h"
#include "io/loop.h"
#include "server/notifications/condition_watch.h"
#include "server/notifications/notices.h"
#include "server/notifications/notification_plan.h"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

class NotificationHost {
public:
    struct Parts {
        std::string region;
        /// Reads the replicated record of sent notifications. Errors: Unavailable (retry later).
        std::function<Result<StringMap>(const state::Snapshot& snapshot)> read_record;
        /// Stores the record. Calls `done` on any thread with true on success.
        std::function<void(StringMap items, std::function<void(bool)> done)> store_sent_record;
        ReadVariable read_variable;
        std::function<api::Context()> context;
        /// Replaces the conditions of the receivers that fail.
        std::function<void(std::vector<server::Condition>)> report;
        /// Keeps this server's own reported conditions across a restart. Empty in memory mode.
        std::string own_conditions_file{};
    };

    NotificationHost(std::vector<ReceiverSettings> receivers, Parts parts);
    NotificationHost(const NotificationHost&) = delete;
    NotificationHost& operator=(const NotificationHost&) = delete;
    ~NotificationHost() { stop(); }

    // The following methods are thread-safe.
    /// Starts with this state as the baseline.
    void start(const state::Snapshot& snapshot);
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);
    /// Called with the current state when this server becomes the leader.
    void lead(const state::Snapshot& snapshot);
    void retire();
    void ask(const api::AskNotifications& call, std::function<void(api::ServerAnswered)> done);
    void stop();

private:
    struct Receiver {
        ReceiverSettings settings;
        io::EventLoop sender;
        // Accessed only on the planning loop.
        std::string problem{};
        WallTime problem_since{};
        WallTime sent_at{};
        std::uint64_t sent{0};
        /// When the next heartbeat is due, or Instant::max() while one is in flight.
        Instant heartbeat_due{};

        explicit Receiver(ReceiverSettings s);
    };

    void try_to_lead();
    void watch_conditions();
    void save_own_conditions();
    void report_failing_receivers();
    void send_heartbeats();
    void act();
    void arm(Instant due);
    void send_due(server::NotificationPlan& plan);
    /// Calls `done` on the planning loop.
    void send(
        Receiver& receiver, server::Notification message, std::function<void(const Delivery&)> done
    );
    void ended(
        server::NotificationPlan& plan,
        Receiver& receiver,
        const server::Notification& message,
        const Delivery& delivery
    );
    Value::Map shown(const Receiver& receiver) const;
    void test(const std::string& name, std::function<void(api::ServerAnswered)> done);

    Parts parts_;
    std::vector<std::unique_ptr<Receiver>> receivers_;
    std::atomic<bool> stopping_{false};

    // Accessed only on the loop.
    server::NoticeFinder finder_;
    server::NotificationPlan plan_;
    /// Set only while this server leads.
    std::optional<server::ConditionWatch> conditions_;
    /// These two handle api::own_conditions() in any role, without the cluster's state.
    server::NotificationPlan own_plan_;
    server::ConditionWatch own_conditions_;
    /// What Parts::own_conditions_file has.
    StringMap saved_own_conditions_;
    /// The state at which this server became the leader. Set only until it has read the record of
    /// sent notifications.
    state::Snapshot leads_from_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};

    io::EventLoop loop_;
};

}  // namespace nl::agent
