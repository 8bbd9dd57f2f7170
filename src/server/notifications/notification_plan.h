#pragma once
// Schedules notifications: filters notices per receiver, merges repeated ones, and retries while a
// receiver is unavailable. Only the leader sends, and it stores its progress as a SentRecord in the
// replicated state. Followers retain recent notices, so a new leader can send the rest. Pure.

#include "base/value.h"
#include "server/notifications/notices.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace nl::server {

struct NotificationRules {
    std::string receiver;
    /// The kinds of notices to send; empty matches all kinds. If namespaces or jobs are set, node
    /// and certificate notices are sent only if listed here.
    std::vector<NoticeKind> kinds{};
    /// The namespaces and jobs whose notices are sent, as names or `*` patterns. Empty matches all.
    std::vector<std::string> namespaces{};
    std::vector<std::string> jobs{};
    /// Similar notices within this time after a message are merged into one later message.
    Duration repeat = minutes(5);
    /// A message that cannot be sent within this time is dropped.
    Duration give_up = hours(24);

    bool wants(const Notice& notice) const;
};

/// One message to one receiver.
struct Notification {
    std::string receiver;
    NoticeKind kind{};
    /// The namespace and ID of the job; empty unless the message is about exactly one job.
    std::string namespace_;
    std::string job_id;
    /// The total number of notices, and the first kShownMax of them.
    std::uint64_t count{};
    std::vector<Notice> notices;
    WallTime first;
    WallTime last;
};

/// Delivery progress, by receiver.
struct SentRecord {
    struct Last {
        Index index;
        WallTime at;
        friend bool operator==(const Last&, const Last&) = default;
    };
    struct Receiver {
        /// All notices up to this index were handled. `last` lists the later ones that were sent.
        Index through;
        std::map<std::string, Last> last;
        friend bool operator==(const Receiver&, const Receiver&) = default;
    };
    std::map<std::string, Receiver> receivers;

    /// Converts to and from variable items (receiver name to JSON). parse() skips invalid items.
    StringMap items() const;
    static SentRecord parse(const StringMap& items);
};

enum class DeliveryResult : unsigned char {
    Sent,
    /// The receiver rejected the message permanently.
    Refused,
    /// A temporary failure; the message is retried.
    Away,
};

class NotificationPlan {
public:
    /// Maximum number of notices that a server retains in case it becomes the leader.
    static constexpr std::size_t kKeptMax = 4096;
    /// Maximum number of notices listed in a message. The rest are only counted.
    static constexpr std::size_t kShownMax = 10;
    /// Maximum number of jobs and nodes with separate messages within `repeat`. The rest share one
    /// message per kind.
    static constexpr std::size_t kOwnMax = 20;
    /// Notices within this window are batched.
    static constexpr Duration kGather = seconds(1);
    static constexpr Duration kRetryFirst = seconds(2);
    static constexpr Duration kRetryMax = minutes(5);

    explicit NotificationPlan(std::vector<NotificationRules> rules);

    void add(Notice notice, Instant now, WallTime wall);
    /// Call when this server becomes the leader at index `applied`. A receiver that is not in
    /// `record` gets only later notices.
    void lead(const SentRecord& record, Index applied, Instant now, WallTime wall);
    void retire();

    /// Returns the messages to send. Each receiver has at most one in flight, until ended() is
    /// called.
    std::vector<Notification> take_due(Instant now);
    /// Records the result of a send; ignored after leadership is lost. The last argument is the
    /// retry delay that the receiver requested.
    void ended(
        const std::string& receiver,
        DeliveryResult end,
        Instant now,
        WallTime wall,
        Duration asked = {}
    );
    /// Returns when the next message is due, or Instant::max() if no message is pending.
    Instant next_deadline() const;

    /// Returns the delivery progress to store, or nullopt if it has not changed since the last
    /// call.
    std::optional<SentRecord> take_record();
    /// Call if storing the record failed, so that take_record() returns it again.
    void record_lost() { record_changed_ = leads_; }

    struct Waiting {
        /// The number of pending messages, and of notices dropped as undeliverable.
        std::size_t messages{};
        std::uint64_t dropped{};
    };
    Waiting waiting(const std::string& receiver) const;

private:
    struct Open {
        Notification message;
        /// The index range of the message's notices; zero if no command caused them.
        Index first_index;
        Index last_index;
        Instant since;
        Instant due;
    };
    struct Receiver {
        NotificationRules rules;
        std::map<std::string, Open> open{};
        /// The message in flight and its key.
        std::optional<std::pair<std::string, Open>> sending{};
        Instant retry_at{};
        Duration retry_wait = kRetryFirst;
        std::uint64_t dropped{0};
    };

    void fold(Receiver& to, const Notice& notice, Instant now, WallTime wall);
    static void merge(Open& into, Open other);
    void settle(Receiver& receiver, WallTime wall);

    std::vector<Receiver> receivers_;
    std::deque<Notice> kept_;
    /// The index of the newest notice.
    Index seen_;
    bool leads_{false};
    bool record_changed_{false};
    SentRecord record_;
};

}  // namespace nl::server
