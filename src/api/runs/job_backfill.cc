// Creates the missing launches of a periodic job in a date range. Nomad does not have this route.
#include "api/handling/backlog.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "api/jobs/job_handlers.h"
#include "api/status.h"
#include "server/runs/periodic.h"
#include "state/commands/job.h"
#include "wire/value_json.h"

#include <algorithm>
#include <charconv>
#include <optional>

namespace nl::api {
namespace {

/// Maximum number of launches per backfill.
constexpr std::size_t kBackfillMax = 1000;
/// Every launch is a copy of the job, and all of them must fit into one log entry.
constexpr std::size_t kBackfillBytesMax = std::size_t{16} << 20U;

/// Parses an RFC 3339 time, or a date such as "2026-03-01" in the job's time zone.
Result<WallTime> parse_moment(std::string_view text, const expr::Zone* zone, bool ends) {
    constexpr std::string_view kDay = "2026-03-01";
    if (text.size() != kDay.size()) {
        return parse_rfc3339(text);
    }
    NL_TRY(WallTime day, parse_rfc3339(std::string(text) + "T00:00:00Z"));
    day = ends ? day + hours(24) : day;
    const auto shifted = [&](WallTime near) {
        constexpr std::int64_t kSecond = 1'000'000'000;
        return zone == nullptr ? day : day - seconds(zone->offset_at(near.unix_ns / kSecond));
    };
    // Shift twice, so that the UTC offset is the one in effect at the resulting time.
    const WallTime at = shifted(shifted(day));
    return ends ? at - nanoseconds(1) : at;
}

struct BackfillRequest {
    std::string from;
    std::string to;
    std::int64_t max_parallel = 0;
    bool dry_run = false;
    NL_FIELDS(BackfillRequest, (1, from), (2, to), (3, max_parallel), (4, dry_run))
};

struct Span {
    WallTime from;
    WallTime to;
};

Result<Span> span_of(const BackfillRequest& body, const model::Job& job, const Context& context) {
    const std::string& from = body.from;
    const std::string& to = body.to;
    if (from.empty()) {
        return fail(ErrorCode::InvalidArgument, "a backfill requires a start date (From)");
    }
    const std::string& name = job.periodic->time_zone;
    const auto zone = expr::is_utc(name) || context.agent->zones == nullptr
                          ? nullptr
                          : context.agent->zones->find(name);
    NL_TRY(const WallTime begin, parse_moment(from, zone.get(), false));
    WallTime end = context.wall;
    if (!to.empty()) {
        NL_TRY(end, parse_moment(to, zone.get(), true));
    }
    if (end < begin) {
        return fail(
            ErrorCode::InvalidArgument,
            "the end of the backfill range ({}) is before its start ({})",
            to,
            from
        );
    }
    // Future launches are left to the schedule.
    return Span{begin, std::min(end, context.wall)};
}

bool was_launched(const model::Job& job, const std::string& child, const Context& context) {
    return context.state.job(job.namespace_, child) != nullptr ||
           !context.state.runs_of_job(job.namespace_, child).empty();
}

}  // namespace

Outcome backfill(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, read_body<BackfillRequest>(request));
    const auto job = context.state.job(namespace_of(request), path[0]);
    if (job == nullptr) {
        return text_response(404, fmt::format("job \"{}\" not found", path[0]));
    }
    if (!job->periodic || job->stop ||
        (job->periodic->spec.empty() && job->periodic->specs.empty())) {
        return text_response(
            400,
            fmt::format(
                "job \"{}\" is {}: only active jobs with a cron schedule can be backfilled",
                path[0],
                job->stop ? "stopped" : "not on a cron schedule"
            )
        );
    }
    if (registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    const std::int64_t parallel = body.max_parallel;
    if (parallel < 0) {
        return text_response(400, "MaxParallel can't be negative");
    }
    const auto span = span_of(body, *job, context);
    const auto launches = server::Launches::of(*job->periodic, context.agent->zones.get());
    if (!span || !launches) {
        return text_response(400, !span ? span.error().message : launches.error().message);
    }
    state::commands::JobBatchRegister command;
    Value::List made;
    std::int64_t there = 0;
    const std::size_t runs_max =
        std::clamp<std::size_t>(kBackfillBytesMax / encode(*job).size(), 1, kBackfillMax);
    for (auto at = launches->next(span->from - nanoseconds(1)); at && *at <= span->to;
         at = launches->next(*at)) {
        model::Job child = server::periodic_child(*job, *at);
        if (was_launched(*job, child.id, context)) {
            ++there;
            continue;
        }
        if (made.size() == runs_max) {
            return text_response(
                400,
                fmt::format("more than {} runs are missing: choose a shorter date range", runs_max)
            );
        }
        // The queue starts the jobs of one request in the order of their submit times.
        child.submit_time = context.wall.unix_ns + std::ssize(made);
        child.nomad_token_id = submitter(context);
        child.backfill_parallel = parallel;
        NL_TRY_VOID(check_backlog(child, context, made.size()));
        NL_TRY_VOID(admit_job(child, nullptr, false, context));
        made.emplace_back(child.id);
        state::commands::JobRegister one{.enforce_index = true};
        if (parallel == 0) {
            // With a concurrency limit, the leader starts the runs (server/evals/parent_gates.h).
            one.eval = new_eval(child, "periodic-job", context);
            one.eval->id = new_id(context, made.size());
        }
        one.job = std::make_shared<const model::Job>(std::move(child));
        command.jobs.push_back(std::move(one));
    }
    const std::string response =
        wire::write_json(Value::Map{{"Jobs", std::move(made)}, {"There", there}});
    if (command.jobs.empty() || body.dry_run) {
        return json_response(response);
    }
    return propose(command, context, [response](const Context&, const Applied& applied) -> Outcome {
        return write_response(response, applied.index);
    });
}

}  // namespace nl::api
