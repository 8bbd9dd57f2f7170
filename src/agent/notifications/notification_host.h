#pragma once
// Detects notable events in applied batches and, on the leader, sends notifications
// (server/notifications/notification_plan.h). It has one planning thread and one sender thread per
// receiver. It exists only if `notify` is configured.

#include "agent/config/features/receiver_settings.h"
#include "agent/consensus/applier_host.h"
#include "agent/notifications/delivery.h"
#include "api/outcome.h"
#include "io/loop.h"
#include "server/notifications/notices.h"
#include "server/notifications/notification_plan.h"
#include "server/notifications/outage_watch.h"

#include <atomic>
#include <functional>
#include <memory>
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
        std::function<state::Snapshot()> latest_state;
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
    /// Sets the warnings about expiring agent certificates.
    void set_certificates(std::vector<std::string> problems);
    /// Reports an expiring certificate of a published name, on the leader.
    void add_published_certificate(std::string problem);
    /// Reports a failed cluster backup, on the leader.
    void add_backup_failure(std::string problem);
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

        explicit Receiver(ReceiverSettings s);
    };

    void try_to_lead();
    void watch_outages();
    void act();
    void arm(Instant due);
    void add_certificates(const std::vector<std::string>& problems);
    void send(Receiver& receiver, server::Notification message);
    void ended(Receiver& receiver, const server::Notification& message, const Delivery& delivery);
    Value::Map shown(const Receiver& receiver) const;
    void test(const std::string& name, std::function<void(api::ServerAnswered)> done);

    Parts parts_;
    std::vector<std::unique_ptr<Receiver>> receivers_;
    std::atomic<bool> stopping_{false};

    // Accessed only on the loop.
    server::NoticeFinder finder_;
    server::NotificationPlan plan_;
    server::OutageWatch outages_;
    /// Set only while this server leads.
    io::EventLoop::TimerId outage_timer_{0};
    /// The state at which this server became the leader. Set only until it has read the record of
    /// sent notifications.
    state::Snapshot leads_from_;
    std::vector<std::string> certificates_;
    /// Warnings about expiring certificates of published names, buffered until the record of sent
    /// notifications has been read.
    std::vector<std::string> published_certificates_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};

    io::EventLoop loop_;
};

}  // namespace nl::agent
