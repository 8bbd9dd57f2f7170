#pragma once
// Notifications of a server: finds what is worth telling in applied batches, and while this server
// leads, sends it (server/notifications/notification_plan.h). One thread decides; each receiver has
// one that sends. There is none of this without `notify` in the configuration.

#include "agent/consensus/applier_host.h"
#include "agent/notifications/delivery.h"
#include "agent/notifications/receiver_settings.h"
#include "api/outcome.h"
#include "io/loop.h"
#include "server/notifications/notices.h"
#include "server/notifications/notification_plan.h"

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
        /// The record of what was sent, in the replicated state. Errors: Unavailable: later.
        std::function<Result<StringMap>(const state::Snapshot& snapshot)> read_record;
        /// `done` may be called on any thread, with whether it is kept.
        std::function<void(StringMap items, std::function<void(bool)> done)> keep_record;
        ReadVariable read_variable;
    };

    NotificationHost(std::vector<ReceiverSettings> receivers, Parts parts);
    NotificationHost(const NotificationHost&) = delete;
    NotificationHost& operator=(const NotificationHost&) = delete;
    ~NotificationHost() { stop(); }

    // Any thread.
    /// What this state holds is known.
    void start(const state::Snapshot& snapshot);
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);
    /// This server leads, and has this state.
    void lead(const state::Snapshot& snapshot);
    void retire();
    /// One sentence for each certificate that ends soon.
    void set_certificates(std::vector<std::string> problems);
    /// A sentence about a published name's certificate that ends soon, while this server leads.
    void add_published_certificate(std::string problem);
    void ask(const api::AskNotifications& call, std::function<void(api::ServerAnswered)> done);
    void stop();

private:
    struct Receiver {
        ReceiverSettings settings;
        io::EventLoop sender;
        // The deciding loop's.
        std::string problem{};
        WallTime problem_since{};
        WallTime sent_at{};
        std::uint64_t sent{0};

        explicit Receiver(ReceiverSettings s);
    };

    void try_to_lead();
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

    // The loop's own.
    server::NoticeFinder finder_;
    server::NotificationPlan plan_;
    /// Leads, but could not read the record yet.
    state::Snapshot leads_from_;
    std::vector<std::string> certificates_;
    /// Until the record has been read.
    std::vector<std::string> published_certificates_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};

    io::EventLoop loop_;
};

}  // namespace nl::agent
