#include "server/verdicts/condition.h"

#include "base/check.h"
#include "server/verdicts/evidence.h"
#include "server/verdicts/outages.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::server {
namespace {

// A job's failures are notified as events, so its first notice from here is the daily reminder.
// The delays of servers are longer than a restart or an election takes.
// clang-format off
constexpr auto kConditionRules = std::to_array<ConditionRule>({
    {ConditionKind::Job, "job", "job", verdicts::Word::Unhealthy, NoticeKind::JobUnhealthy, hours(24), "no longer needs attention"},
    {ConditionKind::Node, "node", "node", verdicts::Word::Unhealthy, NoticeKind::NodeProblem, hours(24), "no longer needs attention"},
    {ConditionKind::ServiceDown, "service-down", "job", verdicts::Word::Down, NoticeKind::ServiceDown, kServiceDownAfter, "has ended"},
    {ConditionKind::Machine, "machine", "machine", verdicts::Word::Degraded, NoticeKind::NodeProblem, seconds(30), "is gone"},
    {ConditionKind::LinkBroken, "link-broken", "link", verdicts::Word::Disconnected, NoticeKind::LinkBroken, {}, "has no broken link any more"},
    {ConditionKind::OperationStalled, "operation-stalled", "operation", verdicts::Word::Waiting, NoticeKind::OperationStalled, {}, "has continued or was rolled back"},
    {ConditionKind::ServerDown, "server-down", "server", verdicts::Word::Down, NoticeKind::ServerDown, seconds(20), "responds again, or was removed"},
    {ConditionKind::NoQuorum, "no-quorum", "cluster", verdicts::Word::Down, NoticeKind::NoQuorum, seconds(20), "has a leader again"},
    {ConditionKind::ServerDiskFull, "server-disk-full", "server", verdicts::Word::Unhealthy, NoticeKind::ServerDiskFull, {}, "accepts writes again"},
    {ConditionKind::ReceiverFails, "receiver-fails", "server", verdicts::Word::Degraded, NoticeKind::NodeProblem, minutes(10), "accepts notifications again"},
    {ConditionKind::CertificateExpires, "certificate-expires", "certificate", verdicts::Word::Degraded, NoticeKind::CertificateExpires, {}, "was renewed, or is no longer used"},
    {ConditionKind::BackupFailed, "backup-failed", "backup", verdicts::Word::Failed, NoticeKind::JobFailed, {}, "no longer fails"},
    {ConditionKind::NotArchived, "not-archived", "volume", verdicts::Word::Degraded, NoticeKind::JobFailed, seconds(30), "no longer has this problem with its backups"},
});
// clang-format on

}  // namespace

std::span<const ConditionRule> condition_rules() {
    return kConditionRules;
}

const ConditionRule& condition_rule(ConditionKind kind) {
    const auto* const found = std::ranges::find(kConditionRules, kind, &ConditionRule::kind);
    NL_ASSERT(found != kConditionRules.end());
    return *found;
}

// Version 0.2.0 saved these three kinds under the first part of their subject's key.
std::string Condition::key() const {
    if (kind == ConditionKind::ServiceDown) {
        return fmt::format("job/{}/{}", subject.namespace_, subject.id);
    }
    if (kind == ConditionKind::LinkBroken || kind == ConditionKind::OperationStalled) {
        return fmt::format("{}/{}", subject.kind, subject.id);
    }
    return fmt::format("{}:{}/{}", condition_rule(kind).name, subject.namespace_, subject.id);
}

Condition condition_of_subject(ConditionKind kind, model::Subject subject, std::string title) {
    const ConditionRule& rule = condition_rule(kind);
    if (title.empty()) {
        title = fmt::format("{} \"{}\"", subject.kind, subject.name);
        if (!subject.namespace_.empty() && subject.namespace_ != "default") {
            title += fmt::format(" in namespace \"{}\"", subject.namespace_);
        }
    }
    Condition out;
    out.kind = kind;
    out.delay = rule.delay;
    out.notice.kind = rule.notice;
    out.notice.object = subject.id;
    out.notice.text = fmt::format("{}: {}", title, subject.verdict.reason);
    out.notice.last_error = subject.verdict.last_error;
    out.notice.help = subject.verdict.help;
    if (subject.kind == "job") {
        out.notice.namespace_ = subject.namespace_;
        out.notice.job_id = subject.id;
    } else if (rule.notice == NoticeKind::JobFailed) {
        out.notice.namespace_ = "default";
        out.notice.job_id = "backup.cluster";
    }
    out.subject = std::move(subject);
    out.title = std::move(title);
    return out;
}

Condition make_condition(ConditionKind kind, const ConditionFacts& facts) {
    NL_ASSERT(!facts.help.empty());
    const ConditionRule& rule = condition_rule(kind);
    verdicts::Evidence evidence{.what = facts.reason, .since = facts.since};
    evidence.hint.argument = facts.help;
    const verdicts::StatusRule status{.word = rule.word, .reason = "{what}", .help = "{argument}"};
    model::Verdict verdict = verdicts::verdict_of(status, evidence, {"", ""});
    verdict.cause = rule.name;
    return condition_of_subject(
        kind,
        {std::string(rule.subject),
         facts.namespace_,
         facts.id,
         facts.name.empty() ? facts.id : facts.name,
         std::move(verdict)},
        facts.title
    );
}

}  // namespace nl::server
