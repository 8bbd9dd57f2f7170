// Routes that read jobs.
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/jobs/nomad_clients.h"
#include "api/jobs/version_values.h"
#include "api/routes.h"
#include "api/status.h"
#include "jobspec/diff/diff.h"
#include "release/rollback.h"
#include "state/queries/pages.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>

namespace nl::api {
namespace {

constexpr std::string_view kJobNotFound = "job not found";

Outcome list_jobs_route(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& with_meta, flag(request, "meta"));
    return read(
        request,
        context,
        [ns = namespace_of(request),
         meta = with_meta](const Context& c, const ReadOptions& given) -> Result<Look> {
            ReadOptions options = given;
            options.reverse = false;
            std::vector<const model::Job*> jobs;
            const bool all = ns == kAllNamespaces;
            // A page of one namespace is in the order of its tokens as the table gives it: what
            // lies before and after the page is not gathered.
            const std::string& start = options.next_token;
            const bool has_start = !all && start.starts_with(ns + ".");
            const std::string_view first =
                has_start ? std::string_view(start).substr(ns.size() + 1) : std::string_view();
            const std::size_t enough = all || !options.filter.empty() || options.per_page == 0
                                           ? SIZE_MAX
                                           : static_cast<std::size_t>(options.per_page) + 1;
            for (const auto& row :
                 all ? c.state.jobs() : state::jobs_from(c.state, ns, options.prefix, first)) {
                if (!row.job->id.starts_with(options.prefix) ||
                    !visible(c, ns, {policy::ObjectKind::ListedJob, row.job->namespace_})) {
                    continue;
                }
                jobs.push_back(row.job.get());
                if (jobs.size() == enough) {
                    break;
                }
            }
            if (all) {
                // Tokens are compared as text, in which "a-b.x" stands before "a.x".
                std::ranges::sort(jobs, [](const model::Job* a, const model::Job* b) {
                    return a->namespace_ + "." + a->id < b->namespace_ + "." + b->id;
                });
            }
            NL_TRY(Look look, list_jobs(c, jobs, options, meta));
            look.index = c.state.table_index({TableId::Jobs, TableId::JobSummaries});
            look.keys = {watch_list(TableId::Jobs, ns), watch_list(TableId::JobSummaries, ns)};
            return look;
        }
    );
}

Result<Look> get_job(const Context& c, const Query& query) {
    const auto job = c.state.job(query.ns, query.id);
    if (job == nullptr) {
        return missing(c, TableId::Jobs, std::string(kJobNotFound));
    }
    return Look{
        json_response(wire::to_json(*job)),
        job->modify_index,
        {state::watch_row(TableId::Jobs, query.ns, query.id)},
        {}
    };
}

Result<Look> no_job(const Context& c, const Query&) {
    return missing(c, TableId::Jobs, std::string(kJobNotFound));
}

Outcome job_allocations(const Request& request, const PathValues& path, const Context& context) {
    const bool all = flag(request, "all").value_or(false);
    NL_TRY(const auto& stubs, alloc_stub_options(request));
    return read(
        request,
        context,
        [ns = namespace_of(request), id = path[0], every = all, options = stubs](
            const Context& c, const ReadOptions& given
        ) -> Result<Look> {
            const auto job = c.state.job(ns, id);
            auto allocs = views(c.state.allocs_of_job(ns, id));
            // What a purged job left still ends; one that has its name now tells of it when asked
            // for all.
            std::erase_if(allocs, [&](const state::AllocView& alloc) {
                return job == nullptr || (!every && alloc.job().create_index != job->create_index);
            });
            ReadOptions whole = given;
            whole.prefix.clear();
            NL_TRY(Look look, list_allocs(std::move(allocs), whole, options));
            look.index = c.state.table_index(TableId::Allocs);
            look.keys = {state::watch_of_job(TableId::Allocs, ns, id)};
            return look;
        }
    );
}

Result<Look> evaluations(const Context& c, const Query& query) {
    std::vector<const model::Evaluation*> rows;
    for (const auto& eval : c.state.evals_of_job(query.ns, query.id)) {
        rows.push_back(&eval);
    }
    ReadOptions whole = query.options;
    whole.prefix.clear();
    NL_TRY(Look look, list_by_creation(std::move(rows), whole));
    look.index = c.state.table_index(TableId::Evals);
    look.keys = {state::watch_of_job(TableId::Evals, query.ns, query.id)};
    return look;
}

Outcome deployments(const Request& request, const PathValues& path, const Context& context) {
    const bool all = flag(request, "all").value_or(false);
    return read(
        request,
        context,
        [ns = namespace_of(request),
         id = path[0],
         every = all](const Context& c, const ReadOptions& given) -> Result<Look> {
            const auto job = c.state.job(ns, id);
            std::vector<const model::Deployment*> rows;
            for (const auto& deployment : c.state.deployments_of_job(ns, id)) {
                if (every || job == nullptr || deployment.job_create_index == job->create_index) {
                    rows.push_back(&deployment);
                }
            }
            ReadOptions whole = given;
            whole.prefix.clear();
            NL_TRY(Look look, list_by_creation(std::move(rows), whole));
            look.index = c.state.table_index(TableId::Deployments);
            look.keys = {state::watch_of_job(TableId::Deployments, ns, id)};
            return look;
        }
    );
}

Result<Look> latest_deployment(const Context& c, const Query& query) {
    const auto* deployment = c.state.latest_deployment(query.ns, query.id);
    return Look{
        json_response(deployment != nullptr ? wire::to_json(*deployment) : "null"),
        deployment != nullptr ? deployment->modify_index
                              : c.state.table_index(TableId::Deployments),
        {state::watch_of_job(TableId::Deployments, query.ns, query.id)},
        {}
    };
}

Result<Look> summary(const Context& c, const Query& query) {
    const auto* found = c.state.job_summary(query.ns, query.id);
    if (found == nullptr) {
        return missing(c, TableId::JobSummaries, std::string(kJobNotFound));
    }
    return Look{
        json_response(wire::to_json(shown_summary(*found))),
        found->modify_index,
        {state::watch_row(TableId::JobSummaries, query.ns, query.id)},
        {}
    };
}

/// Which versions the differences of a list of versions are taken between.
struct VersionDiffs {
    bool wanted{false};
    std::string tag;
    std::optional<std::uint64_t> version;
};

Result<VersionDiffs> version_diffs(const Request& request) {
    VersionDiffs out;
    NL_TRY(out.wanted, flag(request, "diffs"));
    out.tag = text_param(request, "diff_tag");
    if (const std::string text = text_param(request, "diff_version"); !text.empty()) {
        std::uint64_t number = 0;
        const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
        if (failed != std::errc() || end != text.data() + text.size()) {
            return std::unexpected(Error{
                ErrorCode::Internal,
                fmt::format(
                    "Failed to parse value of \"diff_version\" ({}) as a uint64: "
                    "strconv.ParseUint: parsing \"{}\": invalid syntax",
                    text,
                    text
                )
            });
        }
        out.version = number;
    }
    return out;
}

/// Each version against the one before it or, if one is named, against that. `all` is descending.
Result<std::vector<model::JobDiff>> diffs_of(
    const std::vector<std::shared_ptr<const model::Job>>& all, const VersionDiffs& which
) {
    const auto none = [](std::string text) {
        return std::unexpected(Error{ErrorCode::Internal, std::move(text)});
    };
    const model::Job* against = nullptr;
    if (!which.tag.empty() || which.version) {
        const auto found = std::ranges::find_if(all, [&](const auto& job) {
            return which.tag.empty() ? job->version == *which.version
                                     : job->version_tag && job->version_tag->name == which.tag;
        });
        if (found == all.end()) {
            return which.tag.empty() ? none(fmt::format("version {} not found", *which.version))
                                     : none(fmt::format("tag \"{}\" not found", which.tag));
        }
        against = found->get();
    }
    std::vector<model::JobDiff> out;
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (against == nullptr && i + 1 == all.size()) {
            break;  // Nothing is older.
        }
        const model::Job* old = against != nullptr ? against : all[i + 1].get();
        out.push_back(jobspec::diff(old, all[i].get(), jobspec::DiffContext::WholeObjects));
    }
    return out;
}

/// Returns a JSON object with the names of the tokens that submitted the versions, by accessor ID.
std::string submitter_names(
    const Context& context, const std::vector<std::shared_ptr<const model::Job>>& all
) {
    Value::Map out;
    for (const auto& version : all) {
        if (const auto* token = context.state.acl_token(version->nomad_token_id)) {
            out[version->nomad_token_id] = token->name;
        }
    }
    return wire::write_json(out);
}

/// Returns the version that `job rollback` would choose, or null. `all` is newest first.
std::string rollback_json(const std::vector<std::shared_ptr<const model::Job>>& all) {
    Value::List listed;
    for (const auto& version : all) {
        listed.push_back(wire::to_value(*version));
    }
    const release::RollbackPlan plan = release::plan_rollback(release::describe_versions(listed));
    return plan.target ? fmt::format(R"({{"Version":{},"UndoesRollback":{}}})", *plan.target, plan.returned_to.has_value())
                       : "null";
}

Outcome versions(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& which, version_diffs(request));
    return read_envelope(
        request,
        context,
        [ns = namespace_of(request),
         id = path[0],
         names_submitters = request.param("submitters") == "true",
         plans_rollback = request.param("rollback") == "true",
         which](const Context& c, const ReadOptions&) -> Result<Look> {
            const auto job = c.state.job(ns, id);
            if (job == nullptr) {
                return missing(c, TableId::Jobs, "job versions not found");
            }
            const auto range = c.state.job_versions(ns, id);
            std::vector<std::shared_ptr<const model::Job>> all;
            for (auto at = range.end(); at != range.begin();) {
                --at;
                all.push_back((*at).job);
            }
            if (!all.empty() && all.front()->status != job->status) {
                // The newest version has the job's status.
                model::Job newest = *all.front();
                newest.status = job->status;
                newest.status_description = job->status_description;
                all.front() = std::make_shared<const model::Job>(std::move(newest));
            }
            std::string out = "{\"Versions\":[";
            for (const auto& version : all) {
                if (!out.ends_with('[')) {
                    out += ',';
                }
                wire::append_json(out, *version);
            }
            out += ']';
            if (names_submitters) {
                out += ",\"Submitters\":" + submitter_names(c, all);
            }
            if (plans_rollback) {
                out += ",\"Rollback\":" + rollback_json(all);
            }
            out += ",\"Diffs\":";
            std::vector<model::JobDiff> diffs;
            if (which.wanted) {
                NL_TRY(diffs, diffs_of(all, which));
            }
            // Tagging a version changes an old one.
            Index index = job->modify_index;
            for (const auto& version : all) {
                index = std::max(index, version->modify_index);
            }
            if (diffs.empty()) {
                out += "null";
            } else {
                out += '[';
                for (const model::JobDiff& diff : diffs) {
                    if (!out.ends_with('[')) {
                        out += ',';
                    }
                    wire::append_json(out, diff);
                }
                out += ']';
            }
            return Look{
                json_response(out + "}"),
                index,
                {state::watch_row(TableId::Jobs, ns, id),
                 state::watch_of_job(TableId::JobVersions, ns, id)},
                {}
            };
        }
    );
}

Outcome submission(const Request& request, const PathValues& path, const Context& context) {
    const std::string text = text_param(request, "version");
    std::uint64_t version = 0;
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), version);
    if (text.empty() || failed != std::errc() || end != text.data() + text.size()) {
        return text_response(400, "Unable to parse job submission version parameter");
    }
    return read(
        request,
        context,
        [ns = namespace_of(request),
         id = path[0],
         is_nomad = is_from_nomad_library(request),
         version](const Context& c, const ReadOptions&) -> Result<Look> {
            const auto readable =
                is_nomad ? source_for_nomad_start(c.state, ns, id, version) : std::nullopt;
            const auto* found = readable ? &*readable : c.state.job_submission(ns, id, version);
            if (found == nullptr) {
                return missing(c, TableId::JobSubmissions, "job source not found");
            }
            return Look{
                json_response(wire::to_json(*found)),
                found->job_modify_index,
                {state::watch_row(TableId::JobSubmissions, ns, id)},
                {}
            };
        }
    );
}

Result<Look> services(const Context& c, const Query& query) {
    if (c.state.job(query.ns, query.id) == nullptr) {
        return missing(c, TableId::Jobs, std::string(kJobNotFound));
    }
    std::vector<const model::ServiceRegistration*> rows;
    for (const auto& service : c.state.services_of_job(query.ns, query.id)) {
        rows.push_back(&service);
    }
    NL_TRY(
        Look look,
        list_page(
            rows,
            query.options,
            TokenKind::Text,
            [](const auto* s) { return SortToken{0, s->namespace_ + "." + s->id}; },
            [](const auto* s, auto only) { return wire::to_value(*s, only); },
            [](std::string& out, const auto* s) { wire::append_json(out, *s); }
        )
    );
    look.index = waitable_index(c, TableId::Services);
    look.keys = {state::watch_of_job(TableId::Services, query.ns, query.id)};
    return look;
}

Outcome actions(const Request& request, const PathValues& path, const Context& context) {
    Outcome answer = read(
        request,
        context,
        [ns = namespace_of(request),
         id = path[0]](const Context& c, const ReadOptions&) -> Result<Look> {
            const auto job = c.state.job(ns, id);
            if (job == nullptr) {
                return missing(c, TableId::Jobs, std::string(kJobNotFound));
            }
            std::vector<model::JobAction> out;
            for (const auto& group : job->task_groups) {
                for (const auto& task : group.tasks) {
                    for (const auto& action : task.actions) {
                        out.push_back(
                            {action.name, action.command, action.args, task.name, group.name}
                        );
                    }
                }
            }
            return Look{
                json_response(wire::to_json(out)),
                job->modify_index,
                {state::watch_row(TableId::Jobs, ns, id)},
                {}
            };
        }
    );
    // Nomad does not look for the leader here, and says so.
    if (auto* response = std::get_if<Response>(&answer)) {
        for (NameValue& field : response->headers) {
            field.value = field.name == "X-Nomad-KnownLeader" ? "false" : field.value;
        }
    }
    return answer;
}

model::JobScaleStatus scale_status(const Context& c, const model::Job& job) {
    model::JobScaleStatus out;
    out.job_id = job.id;
    out.namespace_ = job.namespace_;
    out.job_create_index = job.create_index;
    out.job_modify_index = job.modify_index;
    out.job_stopped = job.stop;
    const auto* events = c.state.scaling_events(job.namespace_, job.id);
    for (const auto& group : job.task_groups) {
        auto& status = out.task_groups[group.name];
        status.desired = group.count;
        if (events != nullptr) {
            if (const auto found = events->groups.find(group.name); found != events->groups.end()) {
                status.events = found->second;
            }
        }
    }
    for (const state::AllocView alloc : c.state.allocs_of_job(job.namespace_, job.id)) {
        const auto found = out.task_groups.find(alloc.task_group());
        if (found == out.task_groups.end() || alloc.server_terminal() ||
            alloc.job().create_index != job.create_index) {
            continue;
        }
        auto& status = found->second;
        status.placed += alloc.client_terminal() ? 0 : 1;
        status.running += alloc.client_status() == model::AllocClientStatus::Running ? 1 : 0;
        if (const auto& healthy = alloc.healthy()) {
            ++(*healthy ? status.healthy : status.unhealthy);
        }
    }
    return out;
}

Result<Look> job_scale(const Context& c, const Query& query) {
    const auto job = c.state.job(query.ns, query.id);
    if (job == nullptr) {
        return missing(c, TableId::Jobs, std::string(kJobNotFound));
    }
    Index index = job->modify_index;
    if (const auto* events = c.state.scaling_events(query.ns, query.id)) {
        index = std::max(index, events->modify_index);
    }
    return Look{
        json_response(wire::to_json(scale_status(c, *job))),
        index,
        {state::watch_row(TableId::Jobs, query.ns, query.id),
         state::watch_row(TableId::ScalingEvents, query.ns, query.id),
         state::watch_of_job(TableId::Allocs, query.ns, query.id)},
        {}
    };
}

constexpr Route kJobsRoutes[] = {
    {{kGet, "/v1/jobs", Where::Server, "ns:list-jobs", "meta"},
     "List jobs.",
     list_jobs_route,
     {.answer = "[]JobListStub", .timer = "job.list"}},
    {{kGet,
      "/v1/job/{id*}/allocations",
      Where::Server,
      "ns:read-job",
      "all resources task_states sort"},
     "List a job's allocations.",
     job_allocations,
     {.answer = "[]AllocListStub", .timer = "job.allocations", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/evaluations", Where::Server, "ns:read-job", ""},
     "List a job's evaluations.",
     reads<evaluations>,
     {.answer = "[]Evaluation", .timer = "job.evaluations", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/deployments", Where::Server, "ns:read-job", "all"},
     "List a job's deployments.",
     deployments,
     {.answer = "[]Deployment", .timer = "job.deployments", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/deployment", Where::Server, "ns:read-job", ""},
     "Read a job's latest deployment.",
     reads<latest_deployment>,
     {.answer = "Deployment", .timer = "job.latest_deployment", .reserves_end = true}},
    {{kGet,
      "/v1/job/{id*}/versions",
      Where::Server,
      "ns:read-job",
      "diffs diff_tag diff_version submitters rollback"},
     "List a job's versions.",
     versions,
     {.timer = "job.get_job_versions", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/value-changes", Where::Server, "ns:read-job", "version"},
     "Name the imported values that a rollback to a version would change.",
     value_changes},
    {{kGet, "/v1/job/{id*}/summary", Where::Server, "ns:read-job", ""},
     "Read a job's allocation counts by status.",
     reads<summary>,
     {.answer = "JobSummary", .timer = "job_summary.get_job_summary", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/submission", Where::Server, "ns:read-job", "version"},
     "Read the source of a job version.",
     submission,
     {.answer = "JobSubmission", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/services", Where::Server, "ns:read-job", ""},
     "List a job's services.",
     reads<services>,
     {.answer = "[]ServiceRegistration", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/actions", Where::Server, "ns:read-job", ""},
     "List a job's actions.",
     actions,
     {.answer = "[]JobAction", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}/scale", Where::Server, "ns:read-job|ns:read-job-scaling", ""},
     "Read a job's counts and scaling events.",
     reads<job_scale>,
     {.answer = "JobScaleStatus", .timer = "job.scale_status", .reserves_end = true}},
    {{kGet, "/v1/job/{id*}", Where::Server, "ns:read-job", ""},
     "Read a job.",
     reads<get_job>,
     {.answer = "Job", .timer = "job.get_job"}},
    {{kGet, "/v1/job/", Where::Server, "ns:read-job", ""}, "Reject a request without a job ID.", reads<no_job>},
};

}  // namespace

std::span<const Route> job_routes() {
    return kJobsRoutes;
}

}  // namespace nl::api
