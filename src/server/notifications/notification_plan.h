#pragma once
// Which notices go to which receiver, and when: filters, repeated ones folded into one message,
// tries while a receiver is away. The leader sends; the other servers keep the last notices, so
// that the next leader knows what the last one had not sent yet. What was sent stands in a
// SentRecord, which the leader keeps in the replicated state. Pure.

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
    /// Empty: all. With namespaces or jobs, nodes and certificates are only told of if named here.
    std::vector<NoticeKind> kinds{};
    /// Names, or patterns with `*`. Empty: all.
    std::vector<std::string> namespaces{};
    std::vector<std::string> jobs{};
    /// Within so long of a message, more of the same wait and become one.
    Duration repeat = minutes(5);
    /// What could not be sent for so long is dropped.
    Duration give_up = hours(24);

    bool wants(const Notice& notice) const;
};

/// One message to one receiver.
struct Notification {
    std::string receiver;
    NoticeKind kind{};
    /// "" if it is about several, or none.
    std::string namespace_;
    std::string job_id;
    /// How many notices it stands for, and the first kShownMax of them.
    std::uint64_t count{};
    std::vector<Notice> notices;
    WallTime first;
    WallTime last;
};

/// What was sent, by receiver.
struct SentRecord {
    struct Last {
        Index index;
        WallTime at;
        friend bool operator==(const Last&, const Last&) = default;
    };
    struct Receiver {
        /// Every notice up to this index is settled; of later ones those that `last` says.
        Index through;
        std::map<std::string, Last> last;
        friend bool operator==(const Receiver&, const Receiver&) = default;
    };
    std::map<std::string, Receiver> receivers;

    /// Items of a variable: a receiver's name, and JSON. What cannot be read is left out.
    StringMap items() const;
    static SentRecord parse(const StringMap& items);
};

enum class SendEnd : unsigned char {
    Sent,
    /// The receiver does not want this message, whenever it is sent.
    Refused,
    /// Worth another try.
    Away,
};

class NotificationPlan {
public:
    /// Notices that a server keeps in case it leads next.
    static constexpr std::size_t kKeptMax = 4096;
    /// Notices that a message shows; the others are counted.
    static constexpr std::size_t kShownMax = 10;
    /// Jobs and nodes that get messages of their own within `repeat`; more share one for each kind.
    static constexpr std::size_t kOwnMax = 20;
    /// What happens together is sent together.
    static constexpr Duration kGather = seconds(1);
    static constexpr Duration kRetryFirst = seconds(2);
    static constexpr Duration kRetryMax = minutes(5);
    /// Between two messages about the same certificate.
    static constexpr Duration kCertificateRepeat = hours(24);

    explicit NotificationPlan(std::vector<NotificationRules> rules);

    void add(Notice notice, Instant now, WallTime wall);
    /// This server leads from `applied` on. A receiver that the record does not know is told of
    /// what comes after.
    void lead(const SentRecord& record, Index applied, Instant now, WallTime wall);
    void retire();

    /// At most one message for each receiver until ended() was called for it.
    std::vector<Notification> take_due(Instant now);
    /// Ignored if this server has ceased to lead meanwhile. `asked`: how long a receiver that is
    /// away wants to be left alone.
    void ended(
        const std::string& receiver, SendEnd end, Instant now, WallTime wall, Duration asked = {}
    );
    /// Instant::max(): nothing waits.
    Instant next_deadline() const;

    /// The record, if it has changed since the last call.
    std::optional<SentRecord> take_record();
    /// It could not be kept: take_record() returns it again.
    void record_lost() { record_changed_ = leads_; }

    struct Waiting {
        /// Messages, and notices that were dropped because nobody took them.
        std::size_t messages{};
        std::uint64_t dropped{};
    };
    Waiting waiting(const std::string& receiver) const;

private:
    struct Open {
        Notification message;
        /// Of the notices in it; zero if no command caused them.
        Index first_index;
        Index last_index;
        Instant since;
        Instant due;
    };
    struct Receiver {
        NotificationRules rules;
        std::map<std::string, Open> open{};
        /// What is being sent, by its key.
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
    /// The newest notice.
    Index seen_;
    bool leads_{false};
    bool record_changed_{false};
    SentRecord record_;
};

}  // namespace nl::server
