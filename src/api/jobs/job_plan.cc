// The dry run of a registration: what the scheduler would do.
#include "api/handling/sentinel_admission.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/jobs/disk_warnings.h"
#include "api/jobs/job_intake.h"
#include "api/jobs/resume_plan.h"
#include "api/routes.h"
#include "api/handling/job_launches.h"
#include "api/status.h"
#include "api/volumes/job_volumes.h"
#include "jobspec/diff/diff.h"
#include "model/answers/job_answers.h"
#include "sched/turn.h"
#include "server/evals/queue_report.h"
#include "state/commands/array_changes.h"
#include "state/commands/job.h"
#include "state/commands/job_amendment.h"
#include "wire/json.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

/// The job as it would be stored over `old`, without storing it; null if nothing would change.
std::shared_ptr<const model::Job> proposed(
    model::Job job, const model::Job* old, const Context& context
) {
    if (old != nullptr && !state::commands::spec_changed(*old, job)) {
        return nullptr;
    }
    const Index next = context.state.index().next();
    job.create_index = old != nullptr ? old->create_index : next;
    const auto allocs = context.state.allocs_of_job(job.namespace_, job.id);
    const bool amends =
        old != nullptr &&
        (state::commands::only_steers(*old, allocs, job) ||
         state::commands::resizes_open_steps(context.state.tables(), *old, allocs, job));
    job.version = old != nullptr ? old->version + (amends ? 0 : 1) : 0;
    job.modify_index = next;
    job.job_modify_index = next;
    return std::make_shared<const model::Job>(std::move(job));
}

/// What is tried out for a job that is never placed itself: one child of it.
std::shared_ptr<const model::Job> as_child(std::shared_ptr<const model::Job> job) {
    if (!job->periodic && !job->parameterized_job) {
        return job;
    }
    auto child = std::make_shared<model::Job>(*job);
    child->periodic.reset();
    child->parameterized_job.reset();
    return child;
}

/// The answer, made of what the scheduler would do.
Response planned(
    const model::Plan& made,
    const model::Job* old,
    const model::Job& job,
    bool wants_diff,
    const Value& resume,
    model::JobPlanResponse out
) {
    out.annotations = made.annotations;
    out.created_evals = made.follow_ups;
    for (model::Evaluation& follow_up : out.created_evals) {
        // Of a state that will not be.
        follow_up.job_modify_index = Index(0);
        follow_up.snapshot_index = Index(0);
    }
    if (made.eval) {
        out.failed_tg_allocs = made.eval->failed_tg_allocs;
    }
    if (wants_diff) {
        model::JobDiff found = jobspec::diff(old, &job, jobspec::DiffContext::WholeObjects);
        if (out.annotations) {
            jobspec::annotate(found, *out.annotations);
        }
        out.diff = std::move(found);
    }
    std::string json = wire::to_json(out);
    if (!resume.is_null()) {
        json.insert(json.size() - 1, ",\"Resume\":" + wire::write_json(resume));
    }
    return write_response(std::move(json), out.job_modify_index);
}

/// What the scheduler is asked, and what it says: shared with the thread that does the work.
struct DryRun {
    model::Evaluation eval;
    state::Snapshot snapshot;
    WallTime now;
    Rng rng;
    std::shared_ptr<const model::Job> proposed;
    model::Plan made;
    /// What the queue requires of a batch job. May be null.
    std::shared_ptr<const sched::Turn> turn{};

    void work() {
        made = sched::schedule(
            {.eval = eval, .snapshot = snapshot, .now = now, .rng = rng, .proposed = proposed, .turn = turn.get()}
        );
    }
};

/// Names the job whose reservation has made the plan fail.
std::vector<std::string> reservation_warnings(const model::Plan& made, const server::QueueReport* queue) {
    if (queue == nullptr || queue->jobs.empty() || queue->jobs.front().held_by.empty() || !made.eval) {
        return {};
    }
    const server::QueuedJob& job = queue->jobs.front();
    for (const auto& [group, reason] : made.eval->failed_tg_allocs) {
        if (reason.dimension_exhausted.contains(sched::kReservedDimension)) {
            return {fmt::format(
                "the free capacity is reserved for the waiting job \"{}\" in namespace \"{}\"",
                job.held_by,
                job.held_by_namespace
            )};
        }
    }
    return {};
}

Outcome plan(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, read_body<JobRequest>(request));
    if (!body.job.is_null() && member(body.job, "ID") == nullptr) {
        return text_response(400, "Job must have a valid ID");
    }
    NL_TRY(auto intake, take_job(request, body, context));
    model::Job& job = intake.job;
    if (job.id != path[0]) {
        return text_response(400, "Job ID does not match");
    }
    if (!intake.errors.empty()) {
        return text_response(500, errors_text(intake.errors));
    }
    NL_TRY_VOID(check_job_access(
        job,
        policy::bit(policy::Capability::SubmitJob) | policy::bit(policy::Capability::PlanJob),
        context
    ));
    const auto old = context.state.job(job.namespace_, job.id);
    NL_TRY_VOID(check_registration(job, old.get(), context));
    keep_stored_form(job, old.get(), context);
    NL_TRY(const auto& admitted, admit_job(job, old.get(), body.policy_override, context));
    model::JobPlanResponse out;
    out.warnings = with_warnings(
        with_warnings(intake.warnings, admitted), sticky_disk_warnings(job, old.get())
    );
    out.job_modify_index = old != nullptr ? old->job_modify_index : Index(0);

    job.submit_time = context.wall.unix_ns;
    model::Evaluation eval = new_eval(job, "job-register", context);
    eval.annotate_plan = true;
    model::Job assumed = job;
    assume_missing_volumes(assumed, context);
    const auto fresh = proposed(std::move(assumed), old.get(), context);
    eval.job_modify_index = fresh != nullptr ? fresh->job_modify_index : old->job_modify_index;
    out.next_periodic_launch = next_launch(job, context);
    auto run = std::make_shared<DryRun>(DryRun{
        .eval = std::move(eval),
        .snapshot = context.state,
        .now = context.wall,
        .rng = context.rng(),
        .proposed = as_child(fresh != nullptr ? fresh : old),
        .made = {}
    });
    const Value resume = body.resume ? plan_resume(job, old.get(), context) : Value();
    auto schedule = [run, old, resume, job = std::move(job), wants_diff = body.diff, out = std::move(out)](
                        const std::shared_ptr<const server::QueueReport>& queue
                    ) {
        run->turn = queue != nullptr ? queue->turn : nullptr;
        return ask_servers(
            {RunAside{[run] { run->work(); }}},
            [run, old, job, wants_diff, resume, out, queue](const Context&, const ServerAnswered& answered) -> Outcome {
                if (!answered.result) {
                    return error_response(500, answered.result.error());
                }
                model::JobPlanResponse response = out;
                response.warnings =
                    with_warnings(response.warnings, reservation_warnings(run->made, queue.get()));
                return planned(run->made, old.get(), job, wants_diff, resume, std::move(response));
            }
        );
    };
    // Only the leader has the queue.
    if (run->proposed->type != "batch" || run->proposed->stop || !context.cluster.is_leader()) {
        return schedule(nullptr);
    }
    auto query = std::make_shared<server::QueueQuery>();
    query->proposed = server::ProposedJob{run->proposed, run->eval, context.now, context.wall};
    for (const model::Namespace& ns : context.state.namespaces()) {
        if (may(context, ns.name, policy::Capability::ReadJob)) {
            query->readable.insert(ns.name);
        }
    }
    return ask_servers(
        {ReadQueue{std::move(query)}},
        [schedule = std::move(schedule)](const Context&, const ServerAnswered& answered) {
            return schedule(answered.queue);
        }
    );
}

constexpr Route kJobPlanRoutes[] = {
    {{kPut, "/v1/job/{id*}/plan", Where::Server, "some-ns:submit-job|some-ns:plan-job", ""},
     "Preview the effects of registering a job.",
     plan,
     {.body = "{Job}", .answer = "JobPlanResponse", .timer = "job.plan", .reserves_end = true}},
};

}  // namespace

std::span<const Route> job_plan_routes() {
    return kJobPlanRoutes;
}

}  // namespace nl::api
