#include "api/backups/backup_scrubs.h"

#include "api/backups/backup_reports.h"
#include "api/backups/backup_schedules.h"
#include "api/backups/backup_status.h"
#include "api/backups/store_identity.h"
#include "api/cluster/internal_record.h"
#include "api/handling/body.h"
#include "api/handling/writing.h"
#include "api/jobs/job_handlers.h"
#include "api/status.h"
#include "base/value_access.h"
#include "server/backups/backup_jobs.h"
#include "state/commands/job.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr const char* kScrubSettingsPath = "nomad/backups/_verification";
constexpr std::int64_t kDefaultScrubBytesPerDay = std::int64_t{1} << 30;
constexpr Duration kFirstScrubDelay = hours(24);
constexpr Duration kScrubRoundInterval = hours(7 * 24);
/// A problem is looked at again after as much time as it has lasted, within these bounds.
constexpr Duration kScrubRetryMin = seconds(10);
constexpr Duration kScrubRetryMax = hours(1);
constexpr Duration kScrubPlacementTimeout = minutes(10);

struct ScrubSettings {
    /// 0 turns scrubs off.
    std::int64_t bytes_per_day{kDefaultScrubBytesPerDay};
    std::int64_t request_time{};
    NL_FIELDS(ScrubSettings, (1, bytes_per_day), (2, request_time))
};

Result<ScrubSettings> scrub_settings(const Context& context) {
    if (!has_internal_record(context.state, kScrubSettingsPath)) {
        return ScrubSettings{};
    }
    NL_TRY(const std::string json, read_internal_record(context, kScrubSettingsPath));
    return wire::from_json<ScrubSettings>(json);
}

std::int64_t bytes_read_today(const std::vector<RecordedRepository>& all, WallTime now) {
    std::int64_t out = 0;
    for (const RecordedRepository& one : all) {
        const ScrubRecord& scrub = one.record.scrub;
        out += is_same_day(WallTime{scrub.end_time}, now) ? scrub.day_bytes : 0;
    }
    return out;
}

/// Backups that the store lacks, as after a change of the store, have their own condition.
bool has_stored_backups(const BackupRecord& record) {
    return std::ranges::any_of(record.backups, [&](const model::VolumeBackup& backup) {
        return !is_missing(record, backup.id);
    });
}

bool is_round_due(const BackupRecord& record, const ScrubSettings& settings, WallTime now) {
    const ScrubRecord& scrub = record.scrub;
    if (!has_stored_backups(record)) {
        return false;
    }
    const WallTime due = scrub.round_start_time == 0
                             ? WallTime{record.backups.front().time} + kFirstScrubDelay
                             : WallTime{scrub.round_start_time} + kScrubRoundInterval;
    // With `keep = 1`, the oldest backup may never be a day old.
    const bool has_aged =
        scrub.round_start_time == 0 && std::ranges::any_of(record.series, [&](const auto& entry) {
            return WallTime{entry.second.first_backup_time} + kFirstScrubDelay <= now &&
                   !entry.second.backup_id.empty();
        });
    return !scrub.findings.cursor.empty() || due <= now || has_aged ||
           std::max(settings.request_time, scrub.request_time) > scrub.round_start_time;
}

/// Returns how much the repository's next scrub may read, or nullopt if none is due.
std::optional<std::int64_t> due_scrub(
    const BackupRecord& record, const ScrubSettings& settings, std::int64_t budget, WallTime now
) {
    const ScrubRecord& scrub = record.scrub;
    const bool has_reported = scrub.end_time >= scrub.start_time;
    const Duration age = Duration{scrub.end_time - scrub.problem_time};
    const Duration pause =
        has_reported ? std::clamp(age, kScrubRetryMin, kScrubRetryMax) : kScrubRetryMax;
    const bool may_retry =
        WallTime{scrub.start_time} + pause <= now || settings.request_time > scrub.start_time;
    if (!has_stored_backups(record) || ((!has_reported || !scrub.error.empty()) && !may_retry)) {
        return std::nullopt;
    }
    if (budget > 0 && is_round_due(record, settings, now)) {
        return budget;
    }
    const bool is_looked_at_again = scrub.problem_time != 0 && may_retry &&
                                    WallTime{scrub.problem_time} + kScrubRetryMin <= now;
    return is_looked_at_again ? std::optional<std::int64_t>(0) : std::nullopt;
}

/// Prefers the node of a volume, which has restic's cache.
const model::Node* scrub_node(
    const RecordedRepository& repository, const OutputStoreConfig& store, const Context& context
) {
    const model::Node* out = nullptr;
    for (const model::Node& node : context.state.nodes()) {
        const bool is_fit = node.status == model::NodeStatus::Ready &&
                            node.scheduling_eligibility == model::NodeEligibility::Eligible &&
                            node.attributes.contains(model::kFileRestoresAttribute) &&
                            (store.kind != "volume" || node.host_volumes.contains(store.volume));
        if (is_fit && (out == nullptr || node.id.str() == repository.volumes.front().node_id)) {
            out = &node;
        }
    }
    return out;
}

std::shared_ptr<const model::Job> unfinished_scrub(
    const RecordedRepository& repository, const Context& context
) {
    const server::BackupVolume& volume = repository.volumes.front();
    const std::string prefix =
        server::backup_job_prefix(volume.type, volume.name) + std::string(model::kScrubBackups);
    for (const state::JobRow& row : context.state.jobs(volume.namespace_, prefix)) {
        if (row.job->status != "dead" && !row.job->stop) {
            return row.job;
        }
    }
    return nullptr;
}

Outcome start_scrub(
    const RecordedRepository& repository,
    const model::Node& node,
    std::int64_t read_limit,
    const Context& context
) {
    const server::BackupVolume& volume = repository.volumes.front();
    model::BackupOrder order = backup_order_for(model::kScrubBackups, volume);
    order.node_id = node.id.str();
    order.read_limit = read_limit;
    // The start is recorded first, so that a job that dies without a report is not repeated at
    // once.
    return change_backup_record(
        context,
        repository.name,
        [now = context.wall](BackupRecord& record) { record.scrub.start_time = now.unix_ns; },
        [ns = volume.namespace_, order](const Context& c) {
            return register_unattended_backup_job(ns, new_backup_job_id(order, c), order, c);
        }
    );
}

Outcome scrub_status(const Context& context) {
    NL_TRY(const ScrubSettings settings, scrub_settings(context));
    const auto all = repositories_in_use(context);
    Value::List volumes;
    for (const RecordedRepository& one : all) {
        const ScrubRecord& scrub = one.record.scrub;
        const bool is_pending =
            settings.bytes_per_day > 0 && is_round_due(one.record, settings, context.wall);
        volumes.emplace_back(ValueMap{
            {"Namespace", one.volumes.front().namespace_},
            {"Name", one.volumes.front().name},
            {"LastVerifyTime", one.record.verify_time},
            {"Pending", is_pending},
            {"Problem",
             scrub.error.empty() ? one.record.series.at(one.volumes.front().series).damage
                                 : scrub.error}
        });
    }
    return json_response(wire::write_json(ValueMap{
        {"BytesPerDay", settings.bytes_per_day},
        {"BytesToday", bytes_read_today(all, context.wall)},
        {"Volumes", std::move(volumes)}
    }));
}

}  // namespace

bool has_scrubs(const Context& context) {
    const auto settings = scrub_settings(context);
    return settings && settings->bytes_per_day > 0;
}

std::int64_t scrub_request_time(const Context& context) {
    return scrub_settings(context).value_or(ScrubSettings{}).request_time;
}

std::optional<Outcome> next_scrub(const Context& context) {
    const auto settings = scrub_settings(context);
    const auto store = backup_store(context);
    // A store that is not there has its own condition.
    if (!settings || settings->bytes_per_day == 0 || !store ||
        !store_problem(context).text.empty()) {
        return std::nullopt;
    }
    auto all = repositories_in_use(context);
    for (const RecordedRepository& one : all) {
        const auto job = unfinished_scrub(one, context);
        if (job == nullptr) {
            continue;
        }
        if (!server::is_unplaced_backup(context.state, *job) ||
            context.wall < WallTime{job->submit_time} + kScrubPlacementTimeout) {
            return std::nullopt;
        }
        commands::JobDeregister command;
        command.namespace_ = job->namespace_;
        command.job_id = job->id;
        command.purge = true;
        command.eval = new_eval(*job, "job-deregister", context);
        return propose(command, context, answer_index);
    }
    const std::int64_t budget = settings->bytes_per_day - bytes_read_today(all, context.wall);
    std::ranges::stable_sort(all, {}, [](const auto& one) { return one.record.scrub.start_time; });
    for (const RecordedRepository& one : all) {
        const auto limit = due_scrub(one.record, *settings, budget, context.wall);
        if (const model::Node* node = limit ? scrub_node(one, *store, context) : nullptr) {
            return start_scrub(one, *node, *limit, context);
        }
    }
    return std::nullopt;
}

Outcome get_scrubs(const Request&, const PathValues&, const Context& context) {
    return scrub_status(context);
}

Outcome put_scrubs(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    const Value& limit = value_or_null_at(body, {"BytesPerDay"});
    if (!limit.is_null() && (limit.as_int() == nullptr || *limit.as_int() < 0)) {
        return text_response(
            400, "BytesPerDay must be a number of bytes, or 0 to turn verification off"
        );
    }
    const auto make = [limit,
                       starts = bool_member(body, "Now")](const Context& c) -> Result<std::string> {
        NL_TRY(ScrubSettings settings, scrub_settings(c));
        settings.bytes_per_day = limit.is_null() ? settings.bytes_per_day : *limit.as_int();
        if (starts && settings.bytes_per_day == 0) {
            return fail(
                ErrorCode::InvalidArgument, "verification is turned off: set a limit to turn it on"
            );
        }
        settings.request_time = starts ? c.wall.unix_ns : settings.request_time;
        return wire::to_json(settings);
    };
    return write_internal_record({kScrubSettingsPath, make, scrub_status}, context);
}

}  // namespace nl::api
