// Lists batch runs: children of periodic and parameterized jobs, and directly submitted jobs. Nomad
// does not have these routes.
#include "api/runs/job_runs.h"

#include "api/handling/job_launches.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/sorted_list.h"
#include "api/handling/visible_verdicts.h"
#include "api/routes.h"
#include "api/runs/recorded_runs.h"
#include "api/runs/run_info.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "base/strings.h"
#include "model/allocation/task_event_words.h"
#include "model/answers/overview.h"
#include "model/runs/steps.h"
#include "model/runs/submitter.h"
#include "server/runs/job_items.h"
#include "server/verdicts/verdicts.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <set>
#include <tuple>

namespace nl::api {
namespace {

using state::AllocView;

constexpr std::string_view kPeriodicMark = "/periodic-";
/// Maximum number of allocations examined for a run's start time. Those placed together start
/// together.
constexpr std::size_t kTimedMax = 1000;
/// Without `since`, at most so many runs are described from their records.
constexpr std::size_t kRecordedRunsMax = 1000;
/// The default of job_max_count, so that only arrays with stored inputs need several pages.
constexpr std::size_t kItemPageMax = 50'000;

/// One submitted version of a job. A child job has only one.
struct Launch {
    std::shared_ptr<const model::Job> job;
    /// True for the newest version, to which the job's status applies.
    bool newest = true;
    /// Set instead of `job` if only the run's records are used.
    const model::ItemRecord* record = nullptr;
};

/// Stopping a job creates a version that runs nothing, so use the last version that is not stopped.
Launch launch_of(const Context& c, std::shared_ptr<const model::Job> job) {
    for (auto version = job; version != nullptr;) {
        if (!version->stop) {
            const bool newest = version->version == job->version;
            return {newest ? std::move(job) : std::move(version), newest};
        }
        version = version->version == 0
                      ? nullptr
                      : c.state.job_version(job->namespace_, job->id, version->version - 1);
    }
    return {std::move(job)};
}

bool makes_children(const model::Job& job) {
    return job.periodic || (job.parameterized_job && !job.dispatched);
}

std::string recorded_trigger(const model::ItemGroup& group) {
    return group.parent_id.empty()                ? "submitted"
           : group.job_id.contains(kPeriodicMark) ? "schedule"
                                                  : "dispatch";
}

std::string trigger_of(const Context& c, const model::Job& job) {
    if (job.dispatched) {
        return "dispatch";
    }
    const std::size_t mark = job.id.rfind(kPeriodicMark);
    if (job.parent_id.empty() || mark == std::string::npos) {
        return "submitted";
    }
    const std::string_view digits = std::string_view(job.id).substr(mark + kPeriodicMark.size());
    std::int64_t second = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), second);
    const auto parent = c.state.job(job.namespace_, job.parent_id);
    if (parent == nullptr || is_scheduled_launch(*parent, second, c)) {
        return "schedule";
    }
    return parent->periodic && !parent->periodic->after.empty() ? "run" : "forced";
}

/// Fills in the run from the launch's allocations.
void add_allocs(const Context& c, const Launch& launch, model::JobRun& run) {
    const model::Job& job = *launch.job;
    std::optional<AllocView> newest;
    std::optional<AllocView> failed;
    const bool is_over = !launch.newest || job.status == "dead";
    std::size_t looked_at = 0;
    for (const AllocView alloc : c.state.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().create_index != job.create_index || alloc.job().version != job.version) {
            continue;
        }
        ++run.allocs;
        const auto later = [&](const std::optional<AllocView>& than) {
            return !than || std::pair(than->create_index(), than->modify_index()) <
                                std::pair(alloc.create_index(), alloc.modify_index());
        };
        if (later(newest)) {
            newest = alloc;
        }
        if (state::has_failed_its_work(alloc)) {
            ++run.failed_allocs;
            if (alloc.details().next_allocation.is_nil() && later(failed)) {
                failed = alloc;
            }
        }
        // Unpacking the states of ten thousand allocations would take longer than all the rest.
        const bool may_begin = (run.start_time == 0 || alloc.create_time() < run.start_time) &&
                               looked_at++ < kTimedMax;
        const bool may_end = is_over && alloc.modify_time() > run.end_time;
        if (!may_begin && !may_end) {
            continue;
        }
        for (const auto& [name, task] : alloc.task_states()) {
            if (task.started_at.unix_ns > 0 &&
                (run.start_time == 0 || task.started_at.unix_ns < run.start_time)) {
                run.start_time = task.started_at.unix_ns;
            }
            run.end_time = std::max(run.end_time, task.finished_at.unix_ns);
        }
    }
    if (const auto& shown = failed ? failed : newest) {
        run.alloc_id = shown->id();
        const Map<model::TaskState> tasks = shown->task_states();
        run.exit_code = model::exit_code(tasks);
        run.reason = failed ? model::failure_reason(tasks) : "";
        if (state::is_complete_by_timeout(*shown)) {
            run.reason = model::kOutOfTime;
        } else if (state::is_killed_by_drain(*shown)) {
            run.reason = "a drain stopped it";
            // A script may exit with 0 when it is told to stop.
            run.exit_code = run.exit_code.value_or(0) == 0 ? model::kExitStopped : run.exit_code;
        }
    }
    run.end_time = is_over ? run.end_time : 0;
}

/// A workflow's allocations do not cover steps that have not started, so use its run record.
void add_outcome(const model::Run& own, model::JobRun& run) {
    run.start_time = own.began.unix_ns;
    run.end_time = own.ended.unix_ns;
    // The exit code of an array's failed item says more than that of its run.
    const bool keeps_code =
        own.steps == 1 && own.state == model::RunState::Failed && run.exit_code.value_or(0) != 0;
    run.exit_code = keeps_code ? run.exit_code : exit_code_of(own.state);
    run.reason = own.why.empty() ? run.reason : own.why;
}

model::JobRun run_of(const Context& c, const Launch& launch, VisibleVerdicts& verdicts) {
    if (launch.record != nullptr) {
        model::JobRun recorded = recorded_run(c, *launch.record->group);
        recorded.trigger = recorded_trigger(*launch.record->group);
        return recorded;
    }
    const model::Job& job = *launch.job;
    model::JobRun run;
    run.id = job.id;
    run.namespace_ = job.namespace_;
    run.parent_id = job.parent_id;
    run.job_version = job.version;
    run.trigger = trigger_of(c, job);
    run.submit_time = job.submit_time;
    run.submitter = job.nomad_token_id;
    run.submitter_name = model::namespace_owner(job.namespace_);
    if (const auto* token = c.state.acl_token(job.nomad_token_id)) {
        run.submitter_name = token->name;
    }
    run.meta = job.meta;
    run.payload_bytes = static_cast<std::int64_t>(job.payload.bytes.size());
    add_allocs(c, launch, run);
    if (const model::Run* own = model::is_workflow(job) ? c.state.run_of_version(job) : nullptr) {
        add_outcome(*own, run);
    }
    auto [verdict, status] =
        server::run_verdict(c.state, job, c.wall, launch.newest, verdicts.queue());
    run.verdict = verdicts.shown(std::move(verdict), job.namespace_);
    run.status = !status.empty() ? status : run.start_time > 0 ? "running" : "pending";
    add_recorded_usage(c, state::version_of_job(job), run);
    return run;
}

/// Returns a workflow's steps and their states in group order, for the run grid.
Value steps_of(const Context& c, const model::Job& job) {
    Value::List out;
    if (const model::Run* own = model::is_workflow(job) ? c.state.run_of_version(job) : nullptr) {
        std::vector<const model::RunStep*> steps;
        for (const model::RunStep& step : c.state.run_steps(own->id)) {
            steps.push_back(&step);
        }
        std::ranges::sort(steps, {}, &model::RunStep::number);
        for (const model::RunStep* step : steps) {
            out.emplace_back(Value::Map{
                {"Name", step->name},
                {"State", std::string(model::to_string(step->state))},
                {"Why", step->why},
                {"Began", step->began.unix_ns},
                {"Ended", step->ended.unix_ns}
            });
        }
    }
    return out;
}

constexpr SortColumn<Launch> kNewestLaunch[] = {
    {"submitted",
     [](const Launch& launch) {
         return (launch.job ? launch.job->job_modify_index : launch.record->placed).value;
     },
     nullptr,
     true},
};

/// Returns one page of launches, newest first. Filters apply to the response fields.
Result<Look> list_runs(
    const Context& c,
    std::vector<Launch> launches,
    const ReadOptions& options,
    bool with_steps = false
) {
    const VerdictFilter written(options.filter, StatusOf::Run);
    ReadOptions requested;
    requested.filter = written.text;
    NL_TRY(const RowFilter filter, list_filter(requested));
    VisibleVerdicts verdicts(c);
    if (!options.filter.empty()) {
        std::vector<Launch> taken;
        for (Launch& launch : launches) {
            NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                       return wire::to_value(run_of(c, launch, verdicts), only);
                   }));
            if (takes) {
                taken.push_back(std::move(launch));
            }
        }
        launches = std::move(taken);
    }
    const std::size_t total = launches.size();
    NL_TRY(
        auto page,
        sorted_page(
            std::move(launches),
            kNewestLaunch[0],
            options,
            [](const Launch& launch) {
                return launch.job
                           ? RowName(launch.job->namespace_, launch.job->id)
                           : RowName(
                                 launch.record->group->namespace_, launch.record->group->job_id
                             );
            }
        )
    );
    std::string json = "[";
    for (const Launch& launch : page.rows) {
        json += json.size() > 1 ? "," : "";
        if (with_steps) {
            Value run = wire::to_value(run_of(c, launch, verdicts));
            run.as_map()->emplace("Steps", launch.job ? steps_of(c, *launch.job) : Value::List());
            json += wire::write_json(run);
        } else {
            wire::append_json(json, run_of(c, launch, verdicts));
        }
    }
    Look look;
    look.response = json_response(json + "]");
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", total)});
    look.next_token = std::move(page.next_token);
    look.index = c.state.table_index({TableId::Jobs, TableId::Allocs});
    look.good_until = verdicts.until();
    if (std::ranges::any_of(page.rows, [](const Launch& one) {
            return !one.job || one.job->status != "dead";
        })) {
        // The time that running items have held grows without any write.
        const WallTime soon = c.wall + seconds(1);
        look.good_until = look.good_until.is_zero() ? soon : std::min(look.good_until, soon);
    }
    return look;
}

/// Which runs to list, by their age.
struct RunHistory {
    /// Includes the runs of which only the records are left, and those of earlier versions.
    bool is_wanted = false;
    WallTime since;
};

Result<RunHistory> history_of(const Request& request) {
    RunHistory out{flag(request, "history").value_or(false), {}};
    if (const std::string text = text_param(request, "since"); !text.empty()) {
        const auto since = parse_rfc3339(text);
        if (!since) {
            return fail(
                ErrorCode::InvalidArgument,
                "since must be a time in RFC 3339 format, not \"{}\"",
                text
            );
        }
        out.since = *since;
    }
    return out;
}

void apply_history(
    const Context& c,
    const RunHistory& history,
    const std::function<bool(const model::ItemGroup&)>& is_meant,
    std::vector<Launch>& launches
) {
    std::erase_if(launches, [&](const Launch& launch) {
        return WallTime{launch.job->submit_time} < history.since;
    });
    if (!history.is_wanted) {
        return;
    }
    std::set<std::tuple<std::string_view, std::string_view, state::VersionOfJob>> listed;
    for (const Launch& launch : launches) {
        listed.emplace(launch.job->namespace_, launch.job->id, state::version_of_job(*launch.job));
    }
    auto records = recorded_versions(c, [&](const model::ItemGroup& group) {
        return group.submitted >= history.since && is_meant(group) &&
               !listed.contains({group.namespace_, group.job_id, state::version_of_job(group)});
    });
    if (history.since.is_zero()) {
        records.resize(std::min(records.size(), kRecordedRunsMax));
    }
    for (const model::ItemRecord* record : records) {
        launches.push_back({nullptr, false, record});
    }
}

Outcome job_runs(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const RunHistory history, history_of(request));
    const bool with_steps = flag(request, "steps").value_or(false);
    return read(
        request,
        context,
        [ns = namespace_of(request), id = path[0], history, with_steps](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            const auto job = c.state.job(ns, id);
            const auto children = c.state.jobs_of_parent(ns, id);
            std::vector<Launch> launches;
            for (const auto& child : children) {
                launches.push_back(launch_of(c, child.job));
            }
            const bool is_known = job != nullptr || !launches.empty();
            if (job != nullptr && !makes_children(*job)) {
                for (const auto& version : c.state.job_versions(ns, id)) {
                    if (version.job->stop) {
                        continue;
                    }
                    const bool newest = version.job->version == job->version;
                    launches.push_back({newest ? job : version.job, newest});
                }
            }
            const auto is_meant = [&](const model::ItemGroup& group) {
                return group.namespace_ == ns && (group.job_id == id || group.parent_id == id);
            };
            apply_history(c, history, is_meant, launches);
            if (!is_known && launches.empty()) {
                return missing(c, TableId::Jobs, "job not found");
            }
            NL_TRY(Look look, list_runs(c, std::move(launches), options, with_steps));
            look.keys = {watch_list(TableId::Jobs, ns), watch_list(TableId::Allocs, ns)};
            if (with_steps) {
                look.index = c.state.table_index({TableId::Runs, TableId::Jobs, TableId::Allocs});
                look.keys.push_back(watch_list(TableId::Runs, ns));
            }
            return look;
        }
    );
}

/// Returns the latest finished child of each active parent job. A failure therefore stays visible
/// until a later launch succeeds.
std::vector<Launch> latest_launches(
    const Context& c, const std::string& ns, const std::string& prefix
) {
    std::vector<Launch> out;
    for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, prefix)) {
        const model::Job& parent = *row.job;
        if (!makes_children(parent) || parent.stop || !parent.id.starts_with(prefix) ||
            !visible(c, ns, {policy::ObjectKind::Job, parent.namespace_})) {
            continue;
        }
        std::shared_ptr<const model::Job> newest;
        for (const auto& child : c.state.jobs_of_parent(parent.namespace_, parent.id)) {
            if (child.job->status == "dead" &&
                (newest == nullptr || newest->create_index < child.job->create_index)) {
                newest = child.job;
            }
        }
        if (newest != nullptr) {
            out.push_back(launch_of(c, std::move(newest)));
        }
    }
    return out;
}

/// Returns every batch job that is not a parent, including child jobs.
std::vector<Launch> all_launches(
    const Context& c, const std::string& ns, const std::string& prefix
) {
    std::vector<Launch> out;
    for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, prefix)) {
        const model::Job& job = *row.job;
        const bool batch = job.type == "batch" || job.type == "sysbatch" || model::is_workflow(job);
        if ((batch || !job.parent_id.empty()) && !makes_children(job) &&
            job.id.starts_with(prefix) &&
            visible(c, ns, {policy::ObjectKind::Job, job.namespace_})) {
            out.push_back(launch_of(c, row.job));
        }
    }
    return out;
}

/// Checks the job summary first, and reads allocations only if it shows a failure.
bool has_failed(const Context& c, const Launch& launch) {
    if (launch.record != nullptr) {
        const std::string recorded = recorded_run(c, *launch.record->group).status;
        return recorded == "failed" || recorded == "lost";
    }
    const model::Job& job = *launch.job;
    // The summary counts a timeout as complete.
    const bool may_time_out = std::ranges::any_of(job.task_groups, [](const auto& group) {
        return group.max_run_duration.has_value();
    });
    if (launch.newest && job.status != "dead" && !model::is_workflow(job)) {
        return false;
    }
    if (!model::is_workflow(job) && !may_time_out) {
        const model::JobSummary* counts = c.state.job_summary(job.namespace_, job.id);
        if (counts == nullptr || std::ranges::none_of(counts->summary, [](const auto& group) {
                return group.second.failed > 0 || group.second.lost > 0;
            })) {
            return false;
        }
    }
    const std::string_view status = server::run_verdict(c.state, job, c.wall, launch.newest).status;
    return status == "failed" || status == "lost";
}

Outcome all_runs(const Request& request, const PathValues&, const Context& context) {
    const bool latest = flag(request, "latest").value_or(false);
    const bool failed = flag(request, "failed").value_or(false);
    NL_TRY(const RunHistory history, history_of(request));
    return read(
        request,
        context,
        [ns = namespace_of(request), latest, history, failed](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            std::vector<Launch> launches = latest ? latest_launches(c, ns, options.prefix)
                                                  : all_launches(c, ns, options.prefix);
            const auto is_meant = [&](const model::ItemGroup& group) {
                return !latest && (ns == kAllNamespaces || group.namespace_ == ns) &&
                       group.job_id.starts_with(options.prefix) &&
                       visible(c, ns, {policy::ObjectKind::Job, group.namespace_});
            };
            apply_history(c, history, is_meant, launches);
            if (failed) {
                std::erase_if(launches, [&](const Launch& one) { return !has_failed(c, one); });
            }
            NL_TRY(Look look, list_runs(c, std::move(launches), options));
            look.keys = {watch_list(TableId::Jobs, ns), watch_list(TableId::Allocs, ns)};
            return look;
        }
    );
}

/// Lists all runs, or those of one job if `job` is set.
Outcome runs(const Request& request, const PathValues&, const Context& context) {
    const std::string job = text_param(request, "job");
    return job.empty() ? all_runs(request, {}, context) : job_runs(request, {{job}}, context);
}

Result<Look> find_items(
    const Context& c,
    const std::string& ns,
    const std::string& id,
    server::ListedItems listed,
    const server::ItemPage& page
) {
    server::JobItems items;
    if (const auto job = c.state.job(ns, id)) {
        if (makes_children(*job) || (job->type != "batch" && !model::is_workflow(*job))) {
            return fail(
                ErrorCode::InvalidArgument,
                "job \"{}\" has no items; name a batch job or one of its child jobs",
                id
            );
        }
        const Launch launch = launch_of(c, job);
        // Its readers all follow the pages, and hold each one as a tree of JSON values.
        server::ItemPage sized = page;
        if (!launch.job->task_groups.empty() &&
            !model::stored_inputs_id(launch.job->task_groups[0].each).empty()) {
            sized.size = std::min(page.size, model::kListedInputsMax);
        }
        items = server::job_items(
            c.state, *launch.job, job->stop || job->status == "dead", listed, sized
        );
        // A client can complete a long input from the job, unless the job only names its inputs.
        if (const auto* stored = launch.job->task_groups.empty()
                                     ? nullptr
                                     : state::stored_inputs_of(
                                           c.state.tables(), *launch.job, launch.job->task_groups[0]
                                       )) {
            for (const model::Inputs inputs(*stored); model::JobItem & item : items.items) {
                item.input = *inputs.at(static_cast<std::size_t>(item.index)).as_string();
            }
        }
    } else {
        std::optional<state::VersionOfJob> newest;
        for (const model::ItemRecord& record : state::item_records(c.state.tables(), ns, id)) {
            if (may_see_records(c, ns, record.group->job_create_index)) {
                newest = state::version_of_job(*record.group);
            }
        }
        if (!newest) {
            return missing(c, TableId::Jobs, "job not found");
        }
        items = server::recorded_items(c.state, ns, id, *newest, listed, page);
    }
    Look look;
    look.response = json_response(wire::to_json(items));
    look.index = c.state.table_index({TableId::Jobs, TableId::Allocs, TableId::Runs});
    for (const TableId table : {TableId::Jobs, TableId::Allocs, TableId::Runs}) {
        look.keys.push_back(state::watch_of_job(table, ns, id));
    }
    return look;
}

Result<std::uint32_t> item_position(std::string_view text) {
    std::uint32_t out = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), out);
    if (error != std::errc() || end != text.end()) {
        return fail(ErrorCode::InvalidArgument, "\"{}\" is not the index of an item", text);
    }
    return out;
}

Outcome list_items(const Request& request, const PathValues& path, const Context& context) {
    using server::ListedItems;
    const ListedItems listed = flag(request, "summary").value_or(false)  ? ListedItems::None
                               : flag(request, "failed").value_or(false) ? ListedItems::Failed
                               : flag(request, "sample").value_or(false) ? ListedItems::Sample
                                                                         : ListedItems::All;
    server::ItemPage page{.size = kItemPageMax};
    if (const auto from = request.param("from")) {
        NL_TRY(page.from, item_position(*from));
    }
    if (const auto indexes = request.param("indexes")) {
        for (const std::string_view index : strings::split(*indexes, ",")) {
            NL_TRY(const std::uint32_t position, item_position(index));
            page.indexes.insert(position);
        }
    }
    return read(
        request,
        context,
        [ns = namespace_of(request), id = path[0], listed, page](
            const Context& c, const ReadOptions& options
        ) {
            server::ItemPage sized = page;
            sized.size = options.per_page > 0 ? std::min<std::size_t>(options.per_page, page.size)
                                              : page.size;
            return find_items(c, ns, id, listed, sized);
        }
    );
}

constexpr Route kJobRunRoutes[] = {
    {{kGet,
      "/v1/job/{id*}/items",
      Where::Server,
      "ns:read-job",
      "failed summary sample from indexes"},
     "List the items of a batch job's latest run, with their inputs, outcomes and usage.",
     list_items},
    {{kGet, "/v1/job/{id*}/inputs", Where::Server, "ns:read-job", ""},
     "Read the stored inputs of a large array.",
     read_job_inputs},
    {{kGet, "/v1/runs", Where::Server, "ns:read-job", "job steps latest failed history since"},
     "List batch and workflow runs with their results, newest first.",
     runs},
    {{kGet, "/v1/jobs/runs", Where::Server, "ns:read-job", "latest failed history since"},
     "List batch job launches with their results, newest first.",
     all_runs,
     {.answer = "[]JobRun"}},
    {{kGet, "/v1/job/{id*}/runs", Where::Server, "ns:read-job", "steps history since"},
     "List a job's launches with their results, newest first.",
     job_runs,
     {.answer = "[]JobRun"}},
};

}  // namespace

model::JobRun newest_run(const Context& context, const model::Job& job) {
    VisibleVerdicts verdicts(context);
    return run_of(context, launch_of(context, context.state.job(job.namespace_, job.id)), verdicts);
}

std::span<const Route> job_run_routes() {
    return kJobRunRoutes;
}

}  // namespace nl::api
