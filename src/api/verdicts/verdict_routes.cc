// Routes for the health of jobs, nodes, services and the cluster. Nomad does not have them.
#include "api/handling/access.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/sorted_list.h"
#include "api/handling/visible_verdicts.h"
#include "api/jobs/submitter_nodes.h"
#include "api/operations/operation_record.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/verdicts/conditions.h"
#include "api/verdicts/run_strips.h"
#include "server/backups/backup_jobs.h"
#include "server/verdicts/machine_condition.h"
#include "server/verdicts/verdicts.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <map>

namespace nl::api {
namespace {

using model::Subject;
using OnSubject = std::function<void(Subject)>;

/// Limits the overview to a readable size. /v1/verdicts lists all problems.
constexpr std::size_t kProblemsMax = 100;
constexpr Duration kOverviewAgeMax = seconds(15);
constexpr std::int64_t kRunHoursMax = 31 * 24;

void visit_job_health(
    const Context& c,
    const std::string& ns,
    const std::string& prefix,
    bool with_children,
    VisibleVerdicts& verdicts,
    const OnSubject& each
) {
    for (const auto& row : ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, prefix)) {
        const model::Job& job = *row.job;
        if (job.id.starts_with(prefix) &&
            (with_children || server::has_own_verdict(c.state, job)) &&
            visible(c, ns, {policy::ObjectKind::Job, job.namespace_})) {
            each({"job", job.namespace_, job.id, job.name, verdicts.of_job(job)});
        }
    }
}

void visit_node_health(const Context& c, const std::string& prefix, const OnSubject& each) {
    for (const model::Node& node :
         prefix.empty() ? c.state.nodes() : c.state.nodes_with_prefix(prefix)) {
        each({"node", "", node.id.str(), node.name, server::node_verdict(node)});
    }
}

void visit_service_health(
    const Context& c,
    const std::string& ns,
    const std::string& prefix,
    VisibleVerdicts& verdicts,
    const OnSubject& each
) {
    std::map<RowName, std::vector<const model::ServiceRegistration*>> by_name;
    for (const auto& one : ns == kAllNamespaces ? c.state.services() : c.state.services(ns)) {
        if (one.service_name.starts_with(prefix) &&
            visible(c, ns, {policy::ObjectKind::Job, one.namespace_})) {
            by_name[{one.namespace_, one.service_name}].push_back(&one);
        }
    }
    for (const auto& [key, instances] : by_name) {
        const std::string name(key.second);
        model::Verdict verdict = server::service_verdict(c.state, instances, c.wall);
        each(
            {"service",
             std::string(key.first),
             name,
             name,
             verdicts.shown(std::move(verdict), key.first)}
        );
    }
}

bool may_see_nodes(const Context& c) {
    return may_see_some(c, policy::ObjectKind::Node, kAllNamespaces);
}

void watch_nodes(const Context& c, Look& look) {
    look.index = std::max(look.index, waitable_index(c, TableId::Nodes));
    look.keys.push_back(state::watch_table(TableId::Nodes));
}

constexpr SortColumn<Subject> kWorstFirst{
    "verdict",
    [](const Subject& one) { return static_cast<std::uint64_t>(one.verdict.rank); },
    [](const Subject& one) { return std::string_view(one.name); },
    false
};

Result<SortedPage<Subject>> worst_first(std::vector<Subject> all, const ReadOptions& options) {
    return sorted_page(std::move(all), kWorstFirst, options, [](const Subject& one) {
        return RowName(one.namespace_, one.id);
    });
}

struct WantedSubjects {
    std::string kind;
    std::string ns;
    bool only_problems = false;
    bool with_children = false;
};

Result<Look> list_subjects(
    const Context& c, const ReadOptions& options, const WantedSubjects& wanted
) {
    NL_TRY(const RowFilter filter, list_filter(options));
    VisibleVerdicts verdicts(c);
    std::vector<Subject> all;
    const auto add = [&](Subject one) {
        if (one.verdict.problem || !wanted.only_problems) {
            all.push_back(std::move(one));
        }
    };
    if (wanted.kind == "node") {
        visit_node_health(c, options.prefix, add);
    } else if (wanted.kind == "service") {
        visit_service_health(c, wanted.ns, options.prefix, verdicts, add);
    } else {
        visit_job_health(c, wanted.ns, options.prefix, wanted.with_children, verdicts, add);
    }
    std::vector<Subject> taken;
    for (Subject& one : all) {
        NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                   return wire::to_value(one, only);
               }));
        if (takes) {
            taken.push_back(std::move(one));
        }
    }
    const std::size_t total = taken.size();
    NL_TRY(auto page, worst_first(std::move(taken), options));
    Look look;
    look.response = json_response(wire::to_json(page.rows));
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", total)});
    look.next_token = std::move(page.next_token);
    if (wanted.kind == "node") {
        watch_nodes(c, look);
    } else {
        verdicts.watch(look, wanted.ns);
    }
    return look;
}

Outcome verdict_list(const Request& request, const PathValues&, const Context& context) {
    WantedSubjects wanted{.kind = text_param(request, "kind"), .ns = namespace_of(request)};
    NL_TRY(wanted.only_problems, flag(request, "problems"));
    NL_TRY(wanted.with_children, flag(request, "children"));
    if (!wanted.kind.empty() && wanted.kind != "job" && wanted.kind != "node" &&
        wanted.kind != "service") {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid kind \"{}\": must be job, node or service",
            wanted.kind
        );
    }
    if (wanted.kind == "node" ? !may_see_nodes(context)
                              : !may_see_some(context, policy::ObjectKind::Job, wanted.ns)) {
        return denied();
    }
    return read(request, context, [wanted](const Context& c, const ReadOptions& options) {
        return list_subjects(c, options, wanted);
    });
}

bool may_see_subject(const Context& c, const std::string& ns, const Subject& subject) {
    if (subject.kind == "job") {
        return visible(c, ns, {policy::ObjectKind::Job, subject.namespace_});
    }
    if (subject.kind == "operation") {
        const auto list = stored_operations(c).value_or(server::OperationList{});
        const auto found = std::ranges::find(list.operations, subject.id, &model::Operation::id);
        return found != list.operations.end() && may_see_operation(c, *found);
    }
    if (!subject.namespace_.empty()) {
        return (ns == kAllNamespaces || ns == subject.namespace_) &&
               may(c, subject.namespace_, policy::Capability::HostVolumeRead);
    }
    // These name files, and the volumes and sites of all namespaces.
    if (subject.kind == "backup" || subject.kind == "certificate") {
        return may_see_some(c, policy::ObjectKind::Operator, kAllNamespaces);
    }
    return may_see_nodes(c);
}

/// Each manual backup is a job of its own, but none that the user has written.
bool is_finished_backup(const Context& c, const Subject& one) {
    const auto job = one.kind == "job" ? c.state.job(one.namespace_, one.id) : nullptr;
    return job && job->status == "dead" && !one.verdict.problem && server::is_backup_job(*job);
}

/// A member may not read nodes, but learns as much of them as `sinfo -R` shows.
void add_nodes_for_member(const Context& c, std::vector<Subject>& problems) {
    if (!caller_of(c).member || may_see_nodes(c)) {
        return;
    }
    for (const model::SubmitterNode& node : submitter_nodes(c)) {
        if (node.runs_members() && (!node.ready || !node.ineligible_reason.empty())) {
            const std::string reason = node.ready ? node.ineligible_reason : "It is not connected";
            const model::NodeProblem problem{.name = "out", .message = reason, .is_error = true};
            problems.push_back(
                server::machine_condition(node.id, "node", node.name, problem).subject
            );
            problems.back().verdict.help = "Tell an administrator, unless this was announced.";
        }
    }
}

Result<Look> query_overview(const Context& c, const std::string& ns, Duration runs_within) {
    model::Overview out;
    VisibleVerdicts verdicts(c);
    const auto count = [&](const Subject& one) {
        if (may_see_subject(c, ns, one) && !is_finished_backup(c, one)) {
            ++(one.kind == "job" ? out.jobs : out.nodes)[one.verdict.word];
            verdicts.shown(one.verdict, one.namespace_);
        }
    };
    std::vector<Subject> problems;
    for (server::Condition& condition : open_conditions(c, {ns, count})) {
        Subject& subject = condition.subject;
        if (!may_see_subject(c, ns, subject)) {
            const Peer* self = c.cluster.peer(c.cluster.self);
            const bool is_other_server = condition.kind == server::ConditionKind::ServerDiskFull &&
                                         self != nullptr && subject.id != self->name;
            if (!is_own_condition(condition) || is_other_server) {
                continue;
            }
            // This makes every other status stale, so all callers see it, without the names.
            subject.id = subject.name = c.cluster.is_leader() ? "leader" : "servers";
            if (condition.kind == server::ConditionKind::NoQuorum) {
                subject.verdict.reason = "this server cannot reach a leader";
            }
        }
        subject.verdict = verdicts.shown(std::move(subject.verdict), subject.namespace_);
        if (server::is_listed(condition)) {
            problems.push_back(std::move(subject));
        }
    }
    add_nodes_for_member(c, problems);
    out.problems_total = std::ssize(problems);
    ReadOptions first;
    first.per_page = kProblemsMax;
    NL_TRY(auto page, worst_first(std::move(problems), first));
    out.problems = std::move(page.rows);
    if (runs_within.ns > 0) {
        out.runs = run_strips(c, ns, c.wall - runs_within);
    }
    out.until = verdicts.until().unix_ns;
    Look look;
    look.response = json_response(wire::to_json(out));
    verdicts.watch(look, ns);
    watch_nodes(c, look);
    look.index = std::max(look.index, operations_index(c));
    look.keys.push_back(watch_operations());
    // Runs age out of the time window, archives fall behind and disks fill without a state change.
    const WallTime soon = c.wall + kOverviewAgeMax;
    look.good_until = look.good_until.is_zero() ? soon : std::min(look.good_until, soon);
    return look;
}

Outcome cluster_overview(const Request& request, const PathValues&, const Context& context) {
    const std::string text = text_param(request, "hours");
    std::int64_t span = 24;
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, span);
    if (!text.empty() &&
        (parsed.ec != std::errc() || parsed.ptr != end || span < 0 || span > kRunHoursMax)) {
        return fail(
            ErrorCode::InvalidArgument,
            "hours must be a number from 0 to {}, got \"{}\"",
            kRunHoursMax,
            text
        );
    }
    return read(
        request,
        context,
        [ns = namespace_of(request), span](const Context& c, const ReadOptions&) {
            return query_overview(c, ns, hours(span));
        }
    );
}

Result<Look> verdict_of_job(const Context& c, const Query& query) {
    const auto job = c.state.job(query.ns, query.id);
    if (job == nullptr) {
        return missing(c, TableId::Jobs, "job not found");
    }
    VisibleVerdicts verdicts(c);
    Look look;
    look.response = json_response(wire::to_json(verdicts.of_job(*job)));
    verdicts.watch(look, query.ns);
    return look;
}

Result<Look> verdict_of_node(const Context& c, const Query& query) {
    NL_TRY(const Uuid id, path_uuid(query.id, "node"));
    const model::Node* node = c.state.node(id);
    if (node == nullptr) {
        return missing(c, TableId::Nodes, "node not found");
    }
    return Look{
        json_response(wire::to_json(server::node_verdict(*node))),
        node->modify_index,
        {state::watch_row(TableId::Nodes, id)},
        {}
    };
}

constexpr Route kVerdictRoutes[] = {
    {{kGet, "/v1/overview", Where::Server, "ns:read-job|node:read", "hours"},
     "Read an overview of current problems and recent runs.",
     cluster_overview,
     {.answer = "Overview"}},
    {{kGet, "/v1/verdicts", Where::Server, "ns:read-job|node:read", "kind problems children"},
     "List jobs, nodes or services by health status, worst first.",
     verdict_list,
     {.answer = "[]Subject"}},
    {{kGet, "/v1/job/{id*}/verdict", Where::Server, "ns:read-job", ""},
     "Read a job's health status, its cause and a suggested fix.",
     reads<verdict_of_job>,
     {.answer = "Verdict"}},
    {{kGet, "/v1/node/{id}/verdict", Where::Server, "node:read", ""},
     "Read a node's health status, its cause and a suggested fix.",
     reads<verdict_of_node>,
     {.answer = "Verdict"}},
};

}  // namespace

std::span<const Route> verdict_routes() {
    return kVerdictRoutes;
}

}  // namespace nl::api
