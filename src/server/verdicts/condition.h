#pragma once
// A condition is a problem that lasts until something changes. The overview, `doctor`, metrics and
// notifications all read one list of them (api/verdicts/conditions.h). Pure.

#include "base/time.h"
#include "model/answers/cluster_overview.h"
#include "server/notifications/notices.h"
#include "server/verdicts/status_names.h"

#include <span>
#include <string>
#include <string_view>

namespace nl::server {

enum class ConditionKind : unsigned char {
    /// The health status of a job or node is a problem.
    Job,
    Node,
    /// A service has no instance that its callers can reach.
    ServiceDown,
    /// A node has found a problem on its machine (model/node_problems.h).
    Machine,
    LinkBroken,
    OperationStalled,
    ServerDown,
    NoQuorum,
    ServerDiskFull,
    CertificateExpires,
    /// The leader cannot deliver notifications to a receiver.
    ReceiverFails,
    /// Receivers that select the jobs "backup.*" get the notifications of these two.
    BackupFailed,
    NotArchived,
};

/// What all conditions of a kind have in common.
struct ConditionRule {
    ConditionKind kind;
    /// The label of the metric, and the default Verdict::cause.
    std::string_view name;
    /// Subject::kind, and the default Verdict::word.
    std::string_view subject;
    verdicts::Word word;
    NoticeKind notice;
    /// How long the condition lasts before it is notified.
    Duration delay;
    /// Follows the subject's title in the message that reports the condition's end.
    std::string_view resolution;
};
std::span<const ConditionRule> condition_rules();
const ConditionRule& condition_rule(ConditionKind kind);

struct Condition {
    ConditionKind kind{};
    /// What the overview shows. While its verdict is not a problem yet, the overview omits it.
    model::Subject subject{};
    /// Names the subject in a sentence, as in `server "s1"`.
    std::string title{};
    /// The notification that reports it, without a time.
    Notice notice{};
    Duration delay{};
    /// An event has already been notified (notices.h), so only reminders and the end follow.
    bool is_announced{};
    /// It keeps a condition with the same key open, but does not open one.
    bool only_continues{};

    /// Identifies the condition across readings of the list and across leaders.
    std::string key() const;
};

struct ConditionFacts {
    /// Users who may read this namespace's volumes see a condition of the subject kind "volume".
    std::string namespace_{};
    /// Unique within the kind and the namespace.
    std::string id{};
    /// The name in the overview. Defaults to the ID.
    std::string name{};
    /// Defaults to the subject kind and the quoted name.
    std::string title{};
    /// One line without a final period.
    std::string reason{};
    /// What to do, in complete sentences. Must not be empty.
    std::string help{};
    /// Zero if unknown.
    WallTime since{};
};

Condition make_condition(ConditionKind kind, const ConditionFacts& facts);
/// Makes a condition of a subject that has a health status already.
Condition condition_of_subject(ConditionKind kind, model::Subject subject, std::string title = {});

}  // namespace nl::server
