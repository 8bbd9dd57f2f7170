// Returns the statuses of many jobs, for list pages. Nomad does not have `counts` and `sort`.
#include "api/handling/body.h"
#include "api/handling/job_launches.h"
#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/handling/sorted_list.h"
#include "api/handling/visible_verdicts.h"
#include "api/routes.h"
#include "api/status.h"
#include "expr/filter_fields.h"
#include "state/queries/paused_tasks.h"
#include "state/queries/reservations.h"
#include "wire/json.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <tuple>

namespace nl::api {
namespace {

using JobPointer = const model::Job*;

// ---- one job

model::JobStatusesAlloc status_alloc(const state::AllocView& alloc) {
    model::JobStatusesAlloc out;
    out.id = alloc.id();
    out.group = alloc.task_group();
    out.client_status = alloc.client_status();
    out.node_id = alloc.node_id();
    out.job_version = alloc.job().version;
    out.followup_eval_id = alloc.details().followup_eval_id;
    out.deployment_status = model::JobStatusesDeployment{alloc.canary(), alloc.healthy()};
    out.has_paused_task = state::has_paused_task(alloc);
    return out;
}

model::JobStatusesLatestDeployment status_deployment(const model::Deployment& deployment) {
    model::JobStatusesLatestDeployment out;
    out.id = deployment.id;
    out.is_active = model::is_active(deployment.status);
    out.job_version = deployment.job_version;
    out.status = deployment.status;
    out.status_description = deployment.status_description;
    const bool runs = deployment.status == model::DeploymentStatus::Running;
    out.all_auto_promote = runs && !deployment.task_groups.empty();
    for (const auto& [name, group] : deployment.task_groups) {
        const bool canaries = group.desired_canaries > 0;
        out.all_auto_promote = out.all_auto_promote && (!canaries || group.auto_promote);
        out.requires_promotion = out.requires_promotion || (runs && canaries && !group.promoted);
    }
    return out;
}

bool has_children(const model::Job& job) {
    return job.periodic || (job.parameterized_job && !job.dispatched);
}

void add_reserved(model::ResourceTotals& sum, const state::ResourceSum& takes) {
    sum.cpu += takes.cpu;
    sum.memory_mb += takes.memory_mb;
    sum.memory_max_mb += takes.memory_max_mb;
    sum.disk_mb += takes.disk_mb;
}

model::JobCounts counts_of(const Context& c, const model::Job& job) {
    model::JobCounts out;
    out.periodic = job.periodic.has_value();
    out.parameterized = job.parameterized_job.has_value() && !job.dispatched;
    out.next_launch = next_launch(job, c).unix_ns;
    const auto* summary = c.state.job_summary(job.namespace_, job.id);
    if (summary != nullptr) {
        for (const auto& [group, counts] : summary->summary) {
            out.queued += counts.queued;
        }
    }
    if (has_children(job)) {
        out.children = summary != nullptr && summary->children ? *summary->children
                                                               : model::JobChildrenSummary{};
        return out;
    }
    using Alike = std::tuple<
        std::uint64_t,
        model::AllocDesiredStatus,
        model::AllocClientStatus,
        std::optional<bool>,
        bool,
        bool>;
    std::map<Alike, std::int64_t, std::greater<>> counts;
    for (const state::AllocView alloc : c.state.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().create_index != job.create_index) {
            continue;
        }
        ++counts[{
            alloc.job().version,
            alloc.desired_status(),
            alloc.client_status(),
            alloc.healthy(),
            alloc.canary(),
            !alloc.details().next_allocation.is_nil()
        }];
        if (alloc.holds_resources()) {
            add_reserved(out.reserved, state::reserved_by(alloc));
            out.paused += state::has_paused_task(alloc) ? 1 : 0;
        }
    }
    for (const auto& [alike, count] : counts) {
        const auto& [version, desired, client, healthy, canary, replaced] = alike;
        out.allocs.push_back(
            {.client_status = client,
             .desired_status = desired,
             .healthy = healthy,
             .canary = canary,
             .replaced = replaced,
             .job_version = version,
             .count = count}
        );
    }
    return out;
}

model::JobStatusesJob job_statuses(const Context& c, const model::Job& job, bool with_counts) {
    model::JobStatusesJob out;
    out.id = job.id;
    out.namespace_ = job.namespace_;
    out.name = job.name;
    out.type = job.type;
    out.node_pool = job.node_pool;
    out.datacenters = job.datacenters;
    out.priority = job.priority;
    out.version = job.version;
    out.submit_time = job.submit_time;
    out.modify_index = job.modify_index;
    out.parent_id = job.parent_id;
    out.stop = job.stop;
    out.status = job.status;
    out.is_pack = job.meta.contains("pack.name");
    for (const auto& group : job.task_groups) {
        out.group_count_sum += group.count;
    }
    if (with_counts) {
        out.counts = counts_of(c, job);
    }
    if (has_children(job)) {
        if (!with_counts) {
            for (const auto& child : c.state.jobs_of_parent(job.namespace_, job.id)) {
                out.child_statuses.push_back(child.job->status);
            }
        }
        return out;
    }
    if (!with_counts) {
        for (const state::AllocView alloc : c.state.allocs_of_job(job.namespace_, job.id)) {
            if (alloc.job().create_index == job.create_index) {
                out.allocs.push_back(status_alloc(alloc));
            }
        }
    }
    if (const auto* deployment = c.state.latest_deployment(job.namespace_, job.id)) {
        out.latest_deployment = status_deployment(*deployment);
    }
    return out;
}

// ---- job selection

/// The job selection. A POST lists jobs explicitly, and a GET selects a namespace.
struct WantedJobs {
    /// By namespace and id.
    std::optional<std::set<std::pair<std::string, std::string>>> named;
    bool children = false;
    bool counts = false;
    std::string sort;
};

Result<WantedJobs> wanted_jobs(const Request& request) {
    WantedJobs out;
    NL_TRY(const std::optional<bool> children, bool_param(request, "include_children"));
    out.children = children.value_or(false);
    NL_TRY(const std::optional<bool> counts, bool_param(request, "counts"));
    out.counts = counts.value_or(false);
    out.sort = text_param(request, "sort");
    if (request.method == "GET" || request.method == "HEAD") {
        return out;
    }
    NL_TRY(const Value body, body_object(request));
    out.children = bool_member(body, "IncludeChildren");
    const Value* jobs = member(body, "Jobs");
    const Value::List* list = jobs != nullptr ? jobs->as_list() : nullptr;
    if (list == nullptr || list->empty()) {
        return out;
    }
    out.named.emplace();
    for (const Value& one : *list) {
        const std::string ns = text_member(one, "Namespace");
        out.named->emplace(ns.empty() ? namespace_of(request) : ns, text_member(one, "ID"));
    }
    return out;
}

/// Child jobs are listed under their parent, or separately if the parent was deleted.
class Listed {
public:
    explicit Listed(const Context& context) : context_(context) {}

    bool operator()(const model::Job& job) {
        if (job.parent_id.empty()) {
            return true;
        }
        // Cache the lookup, because siblings are adjacent and can number in the thousands.
        if (sibling_ == nullptr || sibling_->parent_id != job.parent_id ||
            sibling_->namespace_ != job.namespace_) {
            is_orphan_ = context_.state.job(job.namespace_, job.parent_id) == nullptr;
        }
        sibling_ = &job;
        return is_orphan_;
    }

private:
    const Context& context_;
    const model::Job* sibling_ = nullptr;
    bool is_orphan_ = false;
};

std::vector<JobPointer> jobs_wanted(
    const Context& c, const WantedJobs& wanted, const std::string& ns, const std::string& prefix
) {
    std::vector<JobPointer> out;
    Listed is_listed(c);
    const auto add = [&](const model::Job& job) {
        if (job.id.starts_with(prefix) &&
            visible(c, ns, {policy::ObjectKind::Job, job.namespace_}) &&
            (wanted.children || wanted.named || is_listed(job))) {
            out.push_back(&job);
        }
    };
    if (!wanted.named) {
        for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, prefix)) {
            add(*row.job);
        }
        return out;
    }
    for (const auto& [job_ns, id] : *wanted.named) {
        const auto job = c.state.job(job_ns, id);
        if (job == nullptr) {
            continue;
        }
        add(*job);
        if (wanted.children) {
            for (const auto& child : c.state.jobs_of_parent(job_ns, id)) {
                if (!wanted.named->contains({job_ns, child.job->id})) {
                    add(*child.job);
                }
            }
        }
    }
    return out;
}

/// Response fields that are not fields of Job.
constexpr std::array<std::string_view, 6> kOnlyInStatuses{
    "Allocs", "GroupCountSum", "ChildStatuses", "LatestDeployment", "IsPack", "Counts"
};

/// Filters can use all job fields, as in Nomad, and the additional response fields.
Result<void> keep_matching(
    const Context& c,
    std::vector<JobPointer>& jobs,
    const std::string& written,
    bool counts,
    VisibleVerdicts& verdicts
) {
    if (written.empty()) {
        return {};
    }
    const VerdictFilter asked(written, StatusOf::Job);
    const std::string& text = asked.text;
    ReadOptions options;
    options.filter = text;
    NL_TRY(const RowFilter filter, list_filter(options));
    const std::vector<std::string> fields = expr::filter_fields(text);
    const bool adds = std::ranges::any_of(fields, [](const std::string& field) {
        return std::ranges::find(kOnlyInStatuses, field) != kOnlyInStatuses.end();
    });
    std::vector<JobPointer> kept;
    for (const JobPointer job : jobs) {
        NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                   Value whole = wire::to_value(*job, only);
                   if (adds) {
                       const Value more = wire::to_value(job_statuses(c, *job, counts), only);
                       whole.as_map()->insert(more.as_map()->begin(), more.as_map()->end());
                   }
                   return asked.names_verdict
                              ? with_verdict(std::move(whole), verdicts.of_job(*job))
                              : whole;
               }));
        if (takes) {
            kept.push_back(job);
        }
    }
    jobs = std::move(kept);
    return {};
}

// ---- the list

/// A job with a precomputed sort key, for columns that depend on its allocations.
struct ListedJob {
    JobPointer job;
    std::uint64_t found = 0;
};

std::uint64_t found_number(const ListedJob& row) {
    return row.found;
}

constexpr SortColumn<ListedJob> kJobColumns[] = {
    {"modified", [](const ListedJob& row) { return row.job->modify_index.value; }, nullptr, true},
    {"name", nullptr, [](const ListedJob& row) { return std::string_view(row.job->name); }, false},
    {"namespace",
     nullptr,
     [](const ListedJob& row) { return std::string_view(row.job->namespace_); },
     false},
    {"status",
     nullptr,
     [](const ListedJob& row) { return std::string_view(row.job->status); },
     false},
    {"type", nullptr, [](const ListedJob& row) { return std::string_view(row.job->type); }, false},
    {"pool",
     nullptr,
     [](const ListedJob& row) { return std::string_view(row.job->node_pool); },
     false},
    {"submitted",
     [](const ListedJob& row) { return static_cast<std::uint64_t>(row.job->submit_time); },
     nullptr,
     true},
    {"priority",
     [](const ListedJob& row) { return static_cast<std::uint64_t>(row.job->priority); },
     nullptr,
     true},
    {"version", [](const ListedJob& row) { return row.job->version; }, nullptr, true},
    {"verdict", found_number, nullptr, false},
    {"cpu", found_number, nullptr, true},
    {"memory", found_number, nullptr, true},
};

std::vector<ListedJob> sortable_jobs(
    const Context& c,
    const std::vector<JobPointer>& jobs,
    std::string_view column,
    VisibleVerdicts& verdicts
) {
    std::vector<ListedJob> out;
    out.reserve(jobs.size());
    for (const JobPointer job : jobs) {
        std::int64_t found = 0;
        if (column == "verdict") {
            found = verdicts.of_job(*job).rank;
        } else if (column == "cpu" || column == "memory") {
            const model::ResourceTotals reserved = counts_of(c, *job).reserved;
            found = column == "cpu" ? reserved.cpu : reserved.memory_mb;
        }
        out.push_back({job, static_cast<std::uint64_t>(found)});
    }
    return out;
}

Result<Look> list_statuses(
    const Context& c,
    const ReadOptions& options,
    const std::string& ns,
    const WantedJobs& wanted,
    const SortColumn<ListedJob>& column
) {
    VisibleVerdicts verdicts(c);
    std::vector<JobPointer> jobs = jobs_wanted(c, wanted, ns, options.prefix);
    NL_TRY_VOID(keep_matching(c, jobs, options.filter, wanted.counts, verdicts));
    const auto name_of = [](const ListedJob& row) {
        return RowName(row.job->namespace_, row.job->id);
    };
    NL_TRY(
        auto page,
        sorted_page(sortable_jobs(c, jobs, column.name, verdicts), column, options, name_of)
    );
    std::string json = "[";
    for (const ListedJob& row : page.rows) {
        json += json.size() > 1 ? "," : "";
        model::JobStatusesJob shown = job_statuses(c, *row.job, wanted.counts);
        if (wanted.counts) {
            shown.verdict = verdicts.of_job(*row.job);
        }
        wire::append_json(json, shown);
    }
    Look look;
    look.response = json_response(json + "]");
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", jobs.size())});
    look.next_token = std::move(page.next_token);
    look.index = c.state.table_index({TableId::Jobs, TableId::Allocs, TableId::Deployments});
    look.keys = {
        watch_list(TableId::Jobs, ns),
        watch_list(TableId::Allocs, ns),
        watch_list(TableId::Deployments, ns)
    };
    look.good_until = verdicts.until();
    if (wanted.counts) {
        verdicts.watch(look, ns);
    }
    return look;
}

Outcome statuses(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(auto wanted, wanted_jobs(request));
    NL_TRY(const auto& column, sort_column(kJobColumns, wanted.sort));
    // Explicitly listed jobs can be in any namespace that the caller can read.
    std::string ns = wanted.named ? std::string(kAllNamespaces) : namespace_of(request);
    return read(
        request,
        context,
        [ns = std::move(ns), column, wanted = std::move(wanted)](
            const Context& c, const ReadOptions& options
        ) { return list_statuses(c, options, ns, wanted, *column); }
    );
}

constexpr Route kJobStatusRoutes[] = {
    {{kGet | kPut, "/v1/jobs/statuses", Where::Server, "ns:read-job", "include_children counts sort"
     },
     "List job statuses.",
     statuses,
     {.answer = "[]JobStatusesJob"}},
};

}  // namespace

std::span<const Route> job_status_routes() {
    return kJobStatusRoutes;
}

}  // namespace nl::api
