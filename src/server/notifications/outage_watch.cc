#include "server/notifications/outage_watch.h"

#include "base/value_access.h"
#include "server/verdicts/outages.h"
#include "server/verdicts/verdicts.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <utility>

namespace nl::server {
namespace {

constexpr const char* kOpenOutagesItem = "open_outages";
/// The record is a variable, whose size is limited.
constexpr std::size_t kSavedOutagesMax = 50;

Notice outage_notice(NoticeKind kind, std::string object, std::string text, std::string help) {
    return {
        .kind = kind,
        .namespace_ = {},
        .job_id = {},
        .object = std::move(object),
        .text = std::move(text),
        .index = {},
        .time = {},
        .help = std::move(help)
    };
}

Notice resolution_of(Notice notice, const std::string& text) {
    notice.text = "resolved: " + text;
    notice.help.clear();
    notice.last_error.clear();
    notice.is_resolved = true;
    return notice;
}

}  // namespace

OutageWatch::Outage* OutageWatch::observe(
    const std::string& key, Duration reported_after, Instant now
) {
    Outage& outage = outages_.try_emplace(key, Outage{now, now}).first->second;
    outage.seen = now;
    const bool is_due = now >= outage.began + reported_after &&
                        !std::exchange(outage.is_reported_by_this_leader, true);
    return is_due ? &outage : nullptr;
}

void OutageWatch::save(StringMap& items) const {
    Value::List saved;
    for (const auto& [key, outage] : outages_) {
        if (outage.resolution && saved.size() < kSavedOutagesMax) {
            const Notice& notice = *outage.resolution;
            saved.emplace_back(Value::Map{
                {"key", key},
                {"kind", std::string(to_string(notice.kind))},
                {"namespace", notice.namespace_},
                {"job", notice.job_id},
                {"object", notice.object},
                {"text", notice.text}
            });
        }
    }
    if (!saved.empty()) {
        items.emplace(kOpenOutagesItem, wire::write_json(Value(std::move(saved))));
    }
}

void OutageWatch::load(const StringMap& items, Instant now) {
    const auto item = items.find(kOpenOutagesItem);
    const Value saved =
        item == items.end() ? Value() : wire::parse_json(item->second).value_or(Value());
    if (saved.as_list() == nullptr) {
        return;
    }
    for (const Value& one : *saved.as_list()) {
        if (const auto kind = parse_notice_kind(text_at(one, {"kind"}))) {
            Notice notice =
                outage_notice(*kind, text_at(one, {"object"}), text_at(one, {"text"}), "");
            notice.namespace_ = text_at(one, {"namespace"});
            notice.job_id = text_at(one, {"job"});
            notice.is_resolved = true;
            outages_.emplace(text_at(one, {"key"}), Outage{now, now, std::move(notice)});
        }
    }
}

void OutageWatch::check_job(
    const state::Snapshot& snapshot,
    const model::Job& job,
    Instant now,
    WallTime wall,
    std::vector<Notice>& out
) {
    if (job.type != "service" && job.type != "system") {
        return;
    }
    const std::string key = fmt::format("job/{}/{}", job.namespace_, job.id);
    const model::TaskGroup* group = group_without_instance(snapshot, job);
    // A job that has never started is not an outage. One that has stays one after its allocations
    // are garbage collected.
    const bool is_down =
        group != nullptr && (outages_.contains(key) || has_job_started(snapshot, job));
    const auto cut_off = is_down ? std::nullopt : cut_off_verdict(snapshot, job);
    Outage* outage = is_down || cut_off ? observe(key, kServiceDownAfter, now) : nullptr;
    if (outage == nullptr) {
        return;
    }
    const model::Verdict verdict = cut_off ? *cut_off : job_verdict(snapshot, job, wall);
    const std::string name =
        job.namespace_ == "default"
            ? fmt::format("job \"{}\"", job.id)
            : fmt::format("job \"{}\" in namespace \"{}\"", job.id, job.namespace_);
    Notice notice = outage_notice(
        NoticeKind::ServiceDown,
        is_down ? group->name : verdict.alloc_id.str(),
        is_down ? fmt::format(
                      "{} has no reachable instance of group \"{}\"{}{}",
                      name,
                      group->name,
                      verdict.reason.empty() ? "" : ": ",
                      verdict.reason
                  )
                : fmt::format("in {}, {}", name, verdict.reason),
        verdict.help
    );
    notice.namespace_ = job.namespace_;
    notice.job_id = job.id;
    notice.last_error = verdict.last_error;
    outage->resolution = resolution_of(notice, "the outage of " + name + " has ended");
    out.push_back(std::move(notice));
}

std::vector<Notice> OutageWatch::check(
    const state::Snapshot& snapshot, const OperationList& operations, Instant now, WallTime wall
) {
    std::vector<Notice> out;
    for (const state::JobRow& row : snapshot.jobs()) {
        check_job(snapshot, *row.job, now, wall, out);
    }
    // Nodes report a link only after it has been silent for most of a minute.
    for (const model::Subject& link : link_problems(snapshot)) {
        if (Outage* outage = observe("link/" + link.id, Duration{}, now)) {
            const std::string node = fmt::format("node \"{}\"", link.name);
            out.push_back(outage_notice(
                NoticeKind::LinkBroken,
                link.id,
                node + ": " + link.verdict.reason,
                link.verdict.help
            ));
            outage->resolution = resolution_of(out.back(), node + " has no broken link any more");
        }
    }
    for (const model::Operation& operation : operations.operations) {
        const auto stall = operation_problem(operation, wall);
        if (Outage* outage = stall && stall->verdict.problem
                                 ? observe("operation/" + operation.id, Duration{}, now)
                                 : nullptr) {
            out.push_back(outage_notice(
                NoticeKind::OperationStalled,
                operation.id,
                fmt::format("{} has stalled: {}", stall->name, operation.problem),
                stall->verdict.help
            ));
            outage->resolution =
                resolution_of(out.back(), stall->name + " has continued or was rolled back");
        }
    }
    for (auto at = outages_.begin(); at != outages_.end();) {
        const bool has_ended = now >= at->second.seen + kEndsAfter;
        if (has_ended && at->second.resolution) {
            out.push_back(*at->second.resolution);
        }
        at = has_ended ? outages_.erase(at) : std::next(at);
    }
    for (Notice& notice : out) {
        notice.time = wall;
    }
    return out;
}

}  // namespace nl::server
