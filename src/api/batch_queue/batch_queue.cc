#include "api/batch_queue/batch_queue.h"

#include "api/handling/backlog.h"
#include "api/handling/sentinel_admission.h"
#include "api/batch_queue/batch_queue_payload.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "base/letters.h"
#include "client/task/http_status_event.h"
#include "jobspec/canonicalize.h"
#include "model/allocation/event_cause.h"
#include "state/commands/alloc.h"
#include "state/commands/job.h"
#include "state/commands/node.h"
#include "state/commands/plan_results.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <type_traits>

namespace nl::api::batch_queue {
namespace {

namespace commands = state::commands;

constexpr std::string_view kNamespace = "default";
constexpr std::string_view kGroup = "job";
/// The original's sandbox: 256 MiB and half a core.
constexpr std::int64_t kMemoryMb = 256;
constexpr std::int64_t kCpuMhz = 100;
constexpr std::int64_t kPriority = 50;

std::int64_t to_ms(std::int64_t ns) {
    return ns / 1'000'000;
}

bool is_batch_queue_job(const model::Job& job) {
    return job.meta.find(kMetaCommand) != job.meta.end();
}

std::string meta_of(const model::Job& job, std::string_view key) {
    const auto found = job.meta.find(key);
    return found == job.meta.end() ? "" : found->second;
}

/// The server beside a node; 0 when the node has none.
std::uint64_t server_of(const state::Snapshot& state, const Uuid& node_id) {
    const auto* node = state.node(node_id);
    if (node == nullptr) {
        return 0;
    }
    const auto found = node->meta.find(kMetaServerId);
    std::uint64_t id = 0;
    if (found != node->meta.end()) {
        const std::string& text = found->second;
        std::from_chars(text.data(), text.data() + text.size(), id);
    }
    return id;
}

/// The newest attempt.
std::optional<state::AllocView> last_alloc(const state::Snapshot& state, const model::Job& job) {
    std::optional<state::AllocView> out;
    for (const state::AllocView alloc : state.allocs_of_job(job.namespace_, job.id)) {
        if (!out || std::pair(alloc.create_index(), alloc.id()) >
                        std::pair(out->create_index(), out->id())) {
            out = alloc;
        }
    }
    return out;
}

/// Fills in what the task reported: exit code, times and what went wrong.
void take_task(const model::TaskState& task, JobView& out) {
    for (const auto& event : task.events) {
        if (event.type == "Terminated") {
            std::int64_t code = event.exit_code;
            if (const auto found = event.details.find("exit_code"); found != event.details.end()) {
                const std::string& text = found->second;
                std::from_chars(text.data(), text.data() + text.size(), code);
            }
            out.exit_code = static_cast<std::int32_t>(code);
            if (!event.message.empty()) {
                out.error = event.message;
            }
        } else if (event.type == "Driver") {
            if (const auto status = client::parse_http_status_event(event.driver_message)) {
                out.http_status = status;
            }
        } else if (model::recorded_failure_cause(event) == FailureCause::RunDuration) {
            out.error = event.message;
        } else if (event.type == "Driver Failure" || event.type == "Setup Failure" ||
                   event.type == "Failed Validation") {
            out.error = event.display_message.empty() ? event.message : event.display_message;
        }
    }
    if (!task.finished_at.is_zero()) {
        out.completed_at_ms = to_ms(task.finished_at.unix_ns);
    }
}

JobStatus status_of(const model::Job& job, const std::optional<state::AllocView>& alloc) {
    if (alloc && alloc->client_status() == model::AllocClientStatus::Complete &&
        !(job.stop && alloc->server_terminal())) {
        return JobStatus::Completed;
    }
    if (job.stop) {
        return JobStatus::Cancelled;
    }
    if (!alloc) {
        return JobStatus::Pending;
    }
    switch (alloc->client_status()) {
        case model::AllocClientStatus::Pending:
        case model::AllocClientStatus::Unknown:
            return JobStatus::Pending;
        case model::AllocClientStatus::Running:
            return JobStatus::Running;
        case model::AllocClientStatus::Complete:
            return JobStatus::Completed;
        case model::AllocClientStatus::Failed:
            return JobStatus::Failed;
        case model::AllocClientStatus::Lost:
            // It runs again elsewhere: a lost batch allocation is replaced.
            return JobStatus::Pending;
    }
    NL_UNREACHABLE();
}

JobView view_of(const state::Snapshot& state, const model::Job& job) {
    JobView out;
    out.job_id = job.id;
    out.command = meta_of(job, kMetaCommand);
    out.created_at_ms = to_ms(job.submit_time);
    const auto alloc = last_alloc(state, job);
    out.status = status_of(job, alloc);
    if (job.meta.find(kMetaAfter) != job.meta.end()) {
        out.waits_for = waits_for(state, job);
        out.error = cancelled_because(state, job);
    }
    if (!alloc) {
        return out;
    }
    out.alloc_id = alloc->id();
    out.node_id = alloc->node_id();
    out.assigned_worker = server_of(state, alloc->node_id());
    const auto tasks = alloc->task_states();
    if (const auto task = tasks.find(kTask); task != tasks.end()) {
        take_task(task->second, out);
        if (!task->second.started_at.is_zero()) {
            out.executed_by = out.assigned_worker;
        }
    }
    if (is_terminal(out.status) && !out.completed_at_ms) {
        out.completed_at_ms = to_ms(alloc->modify_time());
    }
    if (!is_terminal(out.status)) {
        out.completed_at_ms.reset();
        out.exit_code.reset();
    }
    return out;
}

JobInfo info_of(JobView job) {
    return {
        .job_id = std::move(job.job_id),
        .command = std::move(job.command),
        .status = job.status,
        .assigned_worker = job.assigned_worker,
        .created_at_ms = job.created_at_ms,
        .completed_at_ms = job.completed_at_ms
    };
}

bool passes(const JobView& job, const ListJobsRequest& filter, const std::string& substring) {
    return (filter.status_filter == JobStatus::Unspecified || job.status == filter.status_filter) &&
           (filter.worker_id_filter == 0 || job.assigned_worker == filter.worker_id_filter) &&
           (filter.created_after_ms == 0 || job.created_at_ms >= filter.created_after_ms) &&
           (filter.created_before_ms == 0 || job.created_at_ms <= filter.created_before_ms) &&
           (substring.empty() || lower_case(job.command).find(substring) != std::string::npos);
}

/// The jobs in order of creation, each with its place in it.
std::vector<std::pair<Index, std::shared_ptr<const model::Job>>> by_creation(
    const state::Snapshot& state
) {
    std::vector<std::pair<Index, std::shared_ptr<const model::Job>>> out;
    for (const auto& row : state.jobs(kNamespace)) {
        if (is_batch_queue_job(*row.job)) {
            out.emplace_back(row.job->create_index, row.job);
        }
    }
    std::ranges::sort(out, {}, [](const auto& item) {
        return std::pair(item.first, std::string_view(item.second->id));
    });
    return out;
}

Result<std::shared_ptr<const model::Job>> batch_queue_job(
    const state::Snapshot& state, std::string_view id
) {
    const auto uuid = Uuid::parse(id);
    if (!uuid || uuid->is_nil()) {
        return fail(ErrorCode::InvalidArgument, "Invalid job_id format");
    }
    auto job = state.job(kNamespace, uuid->str());
    if (job == nullptr || !is_batch_queue_job(*job)) {
        return fail(ErrorCode::NotFound, "Job not found");
    }
    return job;
}

}  // namespace

std::string status_word(JobStatus status) {
    return lower_case(to_string(status));
}

Result<model::JobSpec> command_spec(
    std::string_view command,
    const std::optional<std::string>& image,
    const Uuid& id,
    const Context& context
) {
    if (command.find_first_not_of(" \t\r\n") == std::string_view::npos) {
        return fail(ErrorCode::InvalidArgument, "command cannot be empty");
    }
    if (command.size() > kCommandBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "command of {} bytes is longer than the limit of {} bytes",
            command.size(),
            kCommandBytesMax
        );
    }
    const AgentView& agent = *context.agent;
    const std::string used_image = image.value_or(agent.batch_queue_image);
    model::TaskSpec task;
    task.name = std::string(kTask);
    task.driver = agent.batch_queue_driver;
    const Value::List arguments{"-c", std::string(command)};
    if (agent.batch_queue_driver == "docker") {
        task.config = Value::Map{
            {"image", used_image},
            {"command", "sh"},
            {"args", arguments},
            {"network_mode", "none"},
            {"cap_drop", Value::List{"all"}},
            {"readonly_rootfs", true},
            {"security_opt", Value::List{"no-new-privileges"}},
        };
    } else {
        task.config = Value::Map{{"command", "/bin/sh"}, {"args", arguments}};
    }
    model::ResourcesSpec resources;
    resources.cpu = kCpuMhz;
    resources.memory_mb = kMemoryMb;
    task.resources = resources;
    model::RestartPolicySpec restart;
    restart.attempts = 0;
    restart.mode = "fail";
    model::ReschedulePolicySpec reschedule;
    reschedule.attempts = 0;
    reschedule.unlimited = false;
    model::TaskGroupSpec group;
    group.name = std::string(kGroup);
    group.count = 1;
    group.restart_policy = restart;
    group.reschedule_policy = reschedule;
    // The task's own limit: what it ends has failed. One of the group ends it as complete.
    task.max_run_duration = kRunMax;
    group.tasks.push_back(std::move(task));
    model::JobSpec spec;
    spec.id = id.str();
    spec.name = id.str();
    spec.type = "batch";
    spec.region = agent.region;
    spec.namespace_ = std::string(kNamespace);
    spec.priority = kPriority;
    spec.datacenters = {"*"};
    // As in the original, the node that runs the fewest.
    spec.scheduler_algorithm = "spread";
    spec.task_groups.push_back(std::move(group));
    spec.meta.emplace(kMetaCommand, command);
    if (image) {
        spec.meta.emplace(kMetaImage, *image);
    }
    return spec;
}

Result<model::Job> finish_job(const model::JobSpec& spec, const Context& context) {
    model::Job job = jobspec::to_job(spec);
    NL_TRY_VOID(check_backlog(job, context));
    // The queue's callers cannot read warnings; what refuses, refuses here too.
    if (const auto admitted = admit_job(job, nullptr, false, context); !admitted) {
        return fail(ErrorCode::FailedPrecondition, "{}", admitted.error().message);
    }
    job.submit_time = context.wall.unix_ns;
    return job;
}

Result<model::Job> make_job(
    std::string_view command,
    const std::optional<std::string>& image,
    const Uuid& id,
    const Context& context
) {
    NL_TRY(const model::JobSpec spec, command_spec(command, image, id, context));
    return finish_job(spec, context);
}

commands::JobRegister registration(
    const model::Job& job, const Context& context, std::uint64_t number
) {
    commands::JobRegister command;
    command.job = std::make_shared<const model::Job>(job);
    if (job.meta.find(kMetaAfter) != job.meta.end()) {
        return command;
    }
    command.eval = new_eval(job, "job-register", context);
    command.eval->id = new_id(context, number);
    return command;
}

state::Command submit_command(const model::Job& job, const Context& context) {
    return state::make_command(registration(job, context, 0), context.wall, context.entropy[2]);
}

Result<JobView> find_job(const state::Snapshot& state, std::string_view id) {
    NL_TRY(const auto job, batch_queue_job(state, id));
    return view_of(state, *job);
}

Result<JobStatus> job_status(const state::Snapshot& state, std::string_view id) {
    NL_TRY(const auto job, batch_queue_job(state, id));
    return status_of(*job, last_alloc(state, *job));
}

Result<state::Command> cancel_command(std::string_view id, const Context& context) {
    NL_TRY(const auto job, batch_queue_job(context.state, id));
    const JobView view = view_of(context.state, *job);
    if (is_terminal(view.status)) {
        return fail(ErrorCode::FailedPrecondition, "job is already {}", status_word(view.status));
    }
    commands::JobDeregister command;
    command.namespace_ = job->namespace_;
    command.job_id = job->id;
    command.eval = new_eval(*job, "job-deregister", context);
    return state::make_command(command, context.wall, context.entropy[2]);
}

Result<ListJobsResponse> list_jobs(const state::Snapshot& state, const ListJobsRequest& filter) {
    std::pair<Index, std::string> from;
    if (!filter.page_token.empty()) {
        // The token is where the page starts: "<index>.<id>" in URL-safe base64.
        const auto text = base64url_decode(filter.page_token);
        const std::size_t dot = text ? text->find('.') : std::string::npos;
        if (dot == std::string::npos) {
            return fail(ErrorCode::InvalidArgument, "Invalid page_token");
        }
        const auto [end, failed] =
            std::from_chars(text->data(), text->data() + dot, from.first.value);
        const auto id = Uuid::parse(text->substr(dot + 1));
        if (failed != std::errc() || end != text->data() + dot || !id || id->is_nil()) {
            return fail(ErrorCode::InvalidArgument, "Invalid page_token");
        }
        from.second = id->str();
    }
    const std::uint32_t size =
        filter.page_size == 0 ? kPageSizeDefault : std::min(filter.page_size, kPageSizeMax);
    const std::string substring = lower_case(filter.command_filter);
    ListJobsResponse out;
    for (const auto& [index, job] : by_creation(state)) {
        JobView view = view_of(state, *job);
        if (!passes(view, filter, substring)) {
            continue;
        }
        ++out.total_count;
        if (std::pair(index, std::string(job->id)) < from) {
            continue;
        }
        if (out.jobs.size() < size) {
            out.jobs.push_back(info_of(std::move(view)));
        } else if (out.next_page_token.empty()) {
            out.next_page_token = base64url_encode(fmt::format("{}.{}", index, job->id));
        }
    }
    return out;
}

std::vector<JobView> all_jobs(const state::Snapshot& state, const ListJobsRequest& filter) {
    const std::string substring = lower_case(filter.command_filter);
    std::vector<JobView> out;
    for (const auto& [index, job] : by_creation(state)) {
        JobView view = view_of(state, *job);
        if (passes(view, filter, substring)) {
            out.push_back(std::move(view));
        }
    }
    return out;
}

std::vector<JobInfo> stream_jobs(const state::Snapshot& state, const StreamJobsRequest& filter) {
    std::vector<JobInfo> out;
    for (JobView& job : all_jobs(state, {.status_filter = filter.status_filter})) {
        out.push_back(info_of(std::move(job)));
    }
    return out;
}

WaitNode output_call(const JobView& job, std::string_view stream) {
    WaitNode call;
    call.node = job.node_id;
    call.request.method = protocol::CallMethod::Logs;
    call.request.alloc_id = job.alloc_id;
    call.request.task = kTask;
    call.request.log_type = stream;
    call.request.origin = "start";
    call.request.limit = kOutputBytesMax;
    return call;
}

namespace {

/// Whether there is nothing to read: it never began, or what it wrote was collected.
bool says_nothing_there(std::int64_t status) {
    return status == 400 || status == 404;
}

}  // namespace

Result<std::string> output_text(const Result<std::vector<Bytes>>& items) {
    std::string out;
    if (!items) {
        return says_nothing_there(http_status(items.error().code))
                   ? Result<std::string>(out)
                   : fail(ErrorCode::Unavailable, "{}", items.error().message);
    }
    for (const Bytes& item : *items) {
        if (const auto frame = decode<protocol::FileFrame>(item)) {
            out += frame->data;
        }
    }
    out.resize(std::min(out.size(), kOutputBytesMax));
    return out;
}

Request output_request(const JobView& job, std::string_view stream) {
    Request out{.method = "GET", .path = "/v1/client/fs/logs/" + job.alloc_id.str()};
    out.raw_path = out.path;
    out.query = {
        {"task", std::string(kTask)},
        {"type", std::string(stream)},
        {"plain", "true"},
        {"limit", fmt::format("{}", kOutputBytesMax)}
    };
    return out;
}

Result<std::string> output_answer(Response response) {
    if (response.status == 200) {
        return std::move(response.body);
    }
    return says_nothing_there(response.status) ? Result<std::string>("")
                                               : fail(ErrorCode::Unavailable, "{}", response.body);
}

JobView with_output(JobView job, Result<Output> written, const state::Snapshot& state) {
    if (written) {
        job.output = std::move(written->output);
        if (!written->error.empty()) {
            job.error = std::move(written->error);
        } else if (job.status == JobStatus::Failed && job.error.empty() && job.exit_code) {
            job.error = fmt::format("Exit code: {}", *job.exit_code);
        }
        return job;
    }
    if (job.status != JobStatus::Completed && job.status != JobStatus::Failed) {
        return job;
    }
    const model::Node* node = state.node(job.node_id);
    if (node == nullptr || node->status == model::NodeStatus::Down) {
        if (job.error.empty()) {
            job.error = fmt::format("the job's output is on node {}, which is no longer available", job.node_id);
        }
        return job;
    }
    job.status = JobStatus::Running;
    job.exit_code.reset();
    job.completed_at_ms.reset();
    job.http_status.reset();
    job.error.clear();
    return job;
}

namespace {

void add_submission(const commands::JobRegister& registered, std::vector<Command>& all) {
    if (registered.job == nullptr || !is_batch_queue_job(*registered.job)) {
        return;
    }
    const model::Job& job = *registered.job;
    SubmitJobCommand& out = all.emplace_back().submit_job.ensure();
    out.job_id = job.id;
    out.command = meta_of(job, kMetaCommand);
    if (const std::string image = meta_of(job, kMetaImage); !image.empty()) {
        out.image = image;
    }
    out.created_at_ms = to_ms(job.submit_time);
}

/// The queue's jobs among what a plan places, with the server beside each one's node.
void add_assignments(
    const commands::PlanResults& results, const state::Snapshot& state, std::vector<Command>& out
) {
    for (const commands::AcceptedPlan& plan : results.plans) {
        const auto job =
            plan.placements.empty() ? nullptr : state.job(plan.namespace_, plan.job_id);
        if (job == nullptr || !is_batch_queue_job(*job)) {
            continue;
        }
        for (const commands::AcceptedPlacement& placement : plan.placements) {
            AssignJobCommand& one = out.emplace_back().assign_job.ensure();
            one.job_id = job->id;
            one.worker_id = placement.node < plan.nodes.size()
                                ? server_of(state, plan.nodes[placement.node])
                                : 0;
        }
    }
}

JobStatus status_of(model::AllocClientStatus status) {
    switch (status) {
        case model::AllocClientStatus::Running:
            return JobStatus::Running;
        case model::AllocClientStatus::Complete:
            return JobStatus::Completed;
        case model::AllocClientStatus::Failed:
            return JobStatus::Failed;
        case model::AllocClientStatus::Pending:
        case model::AllocClientStatus::Lost:
        case model::AllocClientStatus::Unknown:
            return JobStatus::Pending;
    }
    NL_UNREACHABLE();
}

void add_updates(
    const commands::AllocClientUpdate& update,
    const state::Snapshot& state,
    std::vector<Command>& out
) {
    for (const model::AllocStatus& report : update.reports) {
        const auto alloc = state.alloc(report.alloc_id);
        // What happens before a job runs is no command of the original's.
        if (!alloc || !is_batch_queue_job(alloc->job()) ||
            status_of(report.client_status) == JobStatus::Pending) {
            continue;
        }
        JobView view;
        if (const auto task = report.task_states.find(kTask); task != report.task_states.end()) {
            take_task(task->second, view);
        }
        UpdateJobStatusCommand& one = out.emplace_back().update_job_status.ensure();
        one.job_id = alloc->job_id();
        one.executed_by = server_of(state, alloc->node_id());
        one.status = status_of(report.client_status);
        if (is_terminal(one.status)) {
            one.exit_code = view.exit_code;
            one.completed_at_ms = view.completed_at_ms;
        }
    }
}

}  // namespace

std::vector<Command> describe(const Bytes& entry, const state::Snapshot& state) {
    std::vector<Command> out;
    const auto command = entry.empty() ? std::unexpected(Error{ErrorCode::NotFound, ""})
                                       : decode<state::Command>(entry);
    if (!command) {
        return {Command{}};
    }
    const BytesView body = command->body.bytes;
    const auto given = [&]<class Body>(std::type_identity<Body>) -> std::optional<Body> {
        auto decoded = command->type == Body::kType ? decode<Body>(body)
                                                    : fail(ErrorCode::NotFound, "unexpected command type");
        return decoded ? std::optional<Body>(std::move(*decoded)) : std::nullopt;
    };
    if (const auto job = given(std::type_identity<commands::JobRegister>{})) {
        add_submission(*job, out);
    } else if (const auto jobs = given(std::type_identity<commands::JobBatchRegister>{})) {
        for (const commands::JobRegister& one : jobs->jobs) {
            add_submission(one, out);
        }
    } else if (const auto stop = given(std::type_identity<commands::JobDeregister>{})) {
        if (Uuid::parse(stop->job_id).value_or(Uuid{}) != Uuid{}) {
            out.emplace_back().cancel_job.ensure().job_id = stop->job_id;
        }
    } else if (const auto node = given(std::type_identity<commands::NodeRegister>{})) {
        out.emplace_back().register_worker.ensure().worker_id = server_of(state, node->node.id);
    } else if (const auto plans = given(std::type_identity<commands::PlanResults>{})) {
        add_assignments(*plans, state, out);
    } else if (const auto update = given(std::type_identity<commands::AllocClientUpdate>{})) {
        add_updates(*update, state, out);
    }
    if (out.empty()) {
        out.emplace_back();
    }
    return out;
}

}  // namespace nl::api::batch_queue
