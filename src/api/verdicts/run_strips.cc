#include "api/verdicts/run_strips.h"

#include "api/handling/listing.h"
#include "api/runs/job_runs.h"
#include "server/backups/backup_jobs.h"
#include "server/evals/queue_answers.h"
#include "server/verdicts/status_names.h"
#include "server/verdicts/verdicts.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace nl::api {
namespace {

constexpr std::size_t kStripsMax = 30;
/// Two days of a job that runs every hour.
constexpr std::size_t kStripRunsMax = 48;

struct Gathered {
    std::string_view ns;
    std::string_view id;
    std::vector<const model::Job*> runs{};
    std::int64_t failed = 0;
    std::int64_t newest = 0;
};

bool is_a_run(const model::Job& job) {
    const bool launches = job.periodic || (job.parameterized_job && !job.dispatched);
    return !launches && (job.type == "batch" || job.type == "sysbatch");
}

model::RunStrip strip_of(const Context& c, Gathered& gathered) {
    model::RunStrip out;
    out.namespace_ = gathered.ns;
    out.id = gathered.id;
    const auto job = c.state.job(gathered.ns, gathered.id);
    out.name = job != nullptr ? job->name : out.id;
    out.total = std::ssize(gathered.runs);
    out.failed = gathered.failed;
    std::ranges::sort(gathered.runs, {}, &model::Job::create_index);
    const std::size_t count = gathered.runs.size();
    for (std::size_t i = count - std::min(count, kStripRunsMax); i < count; ++i) {
        const model::JobRun run = newest_run(c, *gathered.runs[i]);
        out.runs.push_back(
            {.id = run.id,
             .word = run.verdict.word,
             .tone = run.verdict.tone,
             .submit_time = run.submit_time,
             .start_time = run.start_time,
             .end_time = run.end_time,
             .reason = run.verdict.reason}
        );
    }
    return out;
}

}  // namespace

std::vector<model::RunStrip> run_strips(const Context& c, std::string_view ns, WallTime since) {
    std::map<std::pair<std::string_view, std::string_view>, Gathered> by_job;
    server::QueueAnswers queue;
    for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns)) {
        const model::Job& job = *row.job;
        if (!is_a_run(job) || !visible(c, ns, {policy::ObjectKind::Job, job.namespace_})) {
            continue;
        }
        const model::Verdict verdict = server::job_verdict(c.state, job, c.wall, &queue);
        if (job.status == "dead" && std::max(job.submit_time, verdict.since) < since.unix_ns) {
            continue;
        }
        // Each manual backup has its own ID, and would get a strip of its own.
        if (job.parent_id.empty() && job.status == "dead" && server::is_backup_job(job) &&
            verdict.word != server::verdicts::Word::Failed) {
            continue;
        }
        const std::string_view id = job.parent_id.empty() ? job.id : job.parent_id;
        Gathered& strip =
            by_job.try_emplace({job.namespace_, id}, Gathered{job.namespace_, id}).first->second;
        strip.runs.push_back(&job);
        strip.failed += verdict.word == server::verdicts::Word::Failed ? 1 : 0;
        strip.newest = std::max(strip.newest, job.submit_time);
    }
    std::vector<Gathered*> order;
    for (auto& [name, strip] : by_job) {
        order.push_back(&strip);
    }
    const auto end = order.begin() + std::min<std::ptrdiff_t>(std::ssize(order), kStripsMax);
    std::ranges::partial_sort(order, end, {}, [](const Gathered* strip) {
        return std::tuple(strip->failed == 0, -strip->newest, strip->id);
    });
    std::vector<model::RunStrip> out;
    for (auto strip = order.begin(); strip != end; ++strip) {
        out.push_back(strip_of(c, **strip));
    }
    return out;
}

}  // namespace nl::api
