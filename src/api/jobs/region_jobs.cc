// Multiregion jobs. Source: Nomad's jobspec, multiregion.
#include "api/jobs/region_jobs.h"

#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/handling/sentinel_admission.h"
#include "api/jobs/job_handlers.h"
#include "api/regions/elsewhere.h"
#include "api/routes.h"
#include "api/status.h"
#include "jobspec/region_copy.h"
#include "model/answers/job_answers.h"
#include "server/regions/region_rollout.h"
#include "state/queries/region_jobs.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::api {
namespace {

/// Timeouts for other regions to validate a job, and to receive it.
constexpr Duration kRegionPlanTimeout = seconds(10);
constexpr Duration kRegionDeliveryTimeout = seconds(10);
/// Omits the key's first letter, which clients send in either case.
constexpr std::string_view kBlock = "ultiregion\"";

/// Scans for a non-null `Multiregion` member, so that most bodies need not be decoded here. Clients
/// send the key with every job.
bool has_block(std::string_view body) {
    for (std::size_t at = body.find(kBlock); at != std::string_view::npos;
         at = body.find(kBlock, at)) {
        at += kBlock.size();
        const std::size_t value = body.find_first_not_of(" \t\r\n:", at);
        if (value != std::string_view::npos && body[value] == '{') {
            return true;
        }
    }
    return false;
}

std::vector<std::string> names_of(const Value& job) {
    std::vector<std::string> out;
    const Value* block = member(job, "Multiregion");
    const Value* regions = block == nullptr ? nullptr : member(*block, "Regions");
    if (regions != nullptr && regions->as_list() != nullptr) {
        for (const Value& region : *regions->as_list()) {
            out.push_back(text_member(region, "Name"));
        }
    }
    return out;
}

bool is_known(const Context& context, const std::string& region) {
    return std::ranges::any_of(context.state.servers(), [&](const state::ServerRow& row) {
        return row.region == region && row.status != "left";
    });
}

bool is_region_reachable(const Context& context, const std::string& region) {
    return region == context.agent->region || region_has_live_server(context.state, region);
}

/// Converts the registration to a plan request for another region.
AskRegions::One dry_run(
    const Request& request, const Value& body, const std::string& id, const std::string& region
) {
    AskRegions::One out{.region = region, .request = request};
    out.request.method = "PUT";
    out.request.path = fmt::format("/v1/job/{}/plan", id);
    out.request.raw_path.clear();
    Value::Map plan{{"Diff", false}, {"PolicyOverride", bool_member(body, "PolicyOverride")}};
    if (const Value* job = member(body, "Job")) {
        plan.insert_or_assign("Job", *job);
    }
    out.request.body = wire::write_json(Value(std::move(plan)));
    name_region(out.request, region);
    return out;
}

/// Forwards the request to one of the job's regions.
Outcome forward_to_job_region(
    const Request& request, const std::vector<std::string>& regions, const Context& context
) {
    auto goal = std::ranges::find_if(regions, [&](const std::string& region) {
        return is_region_reachable(context, region);
    });
    goal = goal == regions.end() ? regions.begin() : goal;
    AskRegions::One one{.region = *goal, .request = request};
    name_region(one.request, *goal);
    return ask_servers(
        {AskRegions{
            .all = {std::move(one)}, .timeout = kRegionPlanTimeout + kRegionDeliveryTimeout * 2
        }},
        [](const Context&, ServerAnswered reply) -> Outcome {
            RegionAnswered& response = reply.regions.at(0);
            if (!response.response) {
                return error_response(500, response.response.error());
            }
            return std::move(*response.response);
        }
    );
}

std::string region_error(const RegionAnswered& response) {
    if (!response.response) {
        const std::string& why = response.response.error().message;
        // Only formats text: the region is not named twice.
        const bool is_named = why.find(fmt::format("\"{}\"", response.region)) != std::string::npos;
        return is_named ? why : fmt::format("region \"{}\": {}", response.region, why);
    }
    return response.response->status == 200 ? ""
                                            : fmt::format(
                                                  "region \"{}\" rejected the job: {}",
                                                  response.region,
                                                  response.response->content()
                                              );
}

/// Responds once the other regions have the job, or reports the regions that still lack it.
Outcome await_regions(
    const model::RegionJob& row, std::function<Outcome(const Context&, std::string missing)> answer
) {
    return ask_servers(
        {AwaitRegions{
            .namespace_ = row.namespace_,
            .job_id = row.job_id,
            .submission = row.submission,
            .timeout = kRegionDeliveryTimeout
        }},
        [answer = std::move(answer)](const Context& now, const ServerAnswered& reply) -> Outcome {
            return answer(now, reply.text);
        }
    );
}

/// Chooses the active region of a failover job, preferring the first reachable region.
std::string runs_in(const model::Job& job, const model::RegionJob* held, const Context& context) {
    const auto& regions = job.multiregion->regions;
    for (const model::MultiregionRegion& region : regions) {
        if (is_region_reachable(context, region.name)) {
            return region.name;
        }
    }
    return held != nullptr && !held->runs_in.empty() ? held->runs_in : regions.front().name;
}

void add_name(std::vector<std::string>& names, const std::string& name) {
    if (!name.empty() && std::ranges::find(names, name) == names.end()) {
        names.push_back(name);
    }
}

model::RegionJob next_row(
    const std::shared_ptr<const model::Job>& job,
    const model::RegionJob* held,
    const Context& context
) {
    model::RegionJob row;
    row.namespace_ = job->namespace_;
    row.job_id = job->id;
    const auto wall = static_cast<std::uint64_t>(context.wall.unix_ns);
    row.generation = std::max(held == nullptr ? 0 : held->generation + 1, wall);
    constexpr std::uint64_t kSubmissionId = 7;
    row.submission = new_id(context, kSubmissionId);
    row.job = job;
    row.audience = held == nullptr ? std::vector<std::string>() : held->audience;
    for (const model::MultiregionRegion& region : job->multiregion->regions) {
        add_name(row.audience, region.name);
    }
    return row;
}

/// A local token must not authorize changes in other regions.
Result<void> check_reach(const Context& context, const model::RegionJob& row) {
    // The remaining rules protect other regions.
    const auto is_local = [&](const std::string& name) { return name == context.agent->region; };
    if (!row.audience.empty() && std::ranges::all_of(row.audience, is_local)) {
        return {};
    }
    if (!shares_access(*context.agent)) {
        return fail(
            ErrorCode::Internal,
            "region \"{}\" has independent ACLs: multiregion jobs require the same "
            "server.authoritative_region in every region",
            context.agent->region
        );
    }
    const Caller& caller = caller_of(context);
    if (!caller.everyone && !(caller.token && caller.token->global)) {
        return fail(
            ErrorCode::PermissionDenied,
            "Permission denied. A multiregion job requires a global token (acl token create "
            "-global)"
        );
    }
    return {};
}

}  // namespace

bool region_has_live_server(const state::Snapshot& snapshot, std::string_view region) {
    return std::ranges::any_of(snapshot.servers(), [&](const state::ServerRow& row) {
        return row.region == region && row.status == "alive";
    });
}

bool shares_access(const AgentView& agent) {
    const Value* server = member(agent.config, "Server");
    return !agent.acl_enabled ||
           (server != nullptr && !text_member(*server, "AuthoritativeRegion").empty());
}

std::optional<Outcome> validate_in_regions(
    const Request& request, const Context& context, std::function<Outcome(const Context&)> registers
) {
    if (!has_block(request.body)) {
        return {};
    }
    const auto body = body_object(request);
    const Value* job = body ? member(*body, "Job") : nullptr;
    if (job == nullptr) {
        return {};
    }
    const std::vector<std::string> regions = names_of(*job);
    const std::string& own = context.agent->region;
    if (regions.empty() || std::ranges::find(regions, "") != regions.end()) {
        return {};  // Validation reports the error.
    }
    for (const std::string& region : regions) {
        if (region != own && !is_known(context, region)) {
            return text_response(
                500,
                fmt::format(
                    "{}: \"{}\", which is listed in the job's multiregion block", kNoRegion, region
                )
            );
        }
    }
    if (std::ranges::find(regions, own) == regions.end()) {
        return forward_to_job_region(request, regions, context);
    }
    const Value* block = member(*job, "Multiregion");
    const Value* failover = member(*block, "Failover");
    const bool may_lack = failover != nullptr && failover->as_map() != nullptr;
    AskRegions call{.all = {}, .timeout = kRegionPlanTimeout};
    for (const std::string& region : regions) {
        if (region != own) {
            call.all.push_back(dry_run(request, *body, text_member(*job, "ID"), region));
        }
    }
    if (call.all.empty()) {
        return {};
    }
    return ask_servers(
        {std::move(call)},
        [registers = std::move(registers),
         may_lack](const Context& now, const ServerAnswered& reply) -> Outcome {
            for (const RegionAnswered& response : reply.regions) {
                if (may_lack && !response.response) {
                    continue;  // A failover job tolerates an unreachable region.
                }
                if (const std::string rejection = region_error(response); !rejection.empty()) {
                    return text_response(
                        500, rejection + "; the job was not changed in any region"
                    );
                }
            }
            return registers(now);
        }
    );
}

Outcome register_in_regions(RegionRegistration given, const Context& context, Answering rejected) {
    const model::Job& copy = *given.command.job;
    const model::RegionJob* held = state::region_job(context.state, copy.namespace_, copy.id);
    const std::size_t known = state::region_jobs(context.state).count();
    if (held == nullptr && known >= server::kRegionJobsMax) {
        return text_response(
            500, fmt::format("the limit of {} multiregion jobs has been reached", known)
        );
    }
    auto everywhere = std::make_shared<model::Job>(*given.everywhere);
    everywhere->nomad_token_id = copy.nomad_token_id;
    model::RegionJob row = next_row(everywhere, held, context);
    NL_TRY_VOID(check_reach(context, row));
    row.source = given.command.submission;
    row.preserve_counts = given.preserve_counts;
    row.preserve_resources = given.preserve_resources;
    const std::string& own = context.agent->region;
    if (server::has_failover(row)) {
        row.runs_in = runs_in(*everywhere, held, context);
        if (held != nullptr) {
            row.may_run_in = held->may_run_in;
            add_name(row.may_run_in, held->runs_in);
            std::erase(row.may_run_in, row.runs_in);
        }
        const bool goes_on = held != nullptr && held->confirmed && held->runs_in == own;
        const bool may_begin =
            everywhere->multiregion->failover->stop_after.ns == 0 && row.may_run_in.empty();
        row.confirmed = row.runs_in == own && (goes_on || may_begin);
        row.reached = goes_on ? held->reached : WallTime{};
    }
    Rng rng = context.rng();
    const auto command = server::put_region_job(
        row,
        {.snapshot = context.state,
         .region = own,
         .keep_versions = context.agent->job_tracked_versions,
         .wall = context.wall},
        rng,
        std::move(given.command)
    );
    const Uuid shown = command.registration && command.registration->eval
                           ? command.registration->eval->id
                           : Uuid{};
    return propose(
        command,
        context,
        [row,
         shown,
         warnings = std::move(given.warnings)](const Context&, const Applied& applied) -> Outcome {
            return await_regions(
                row,
                [row, shown, warnings, applied](const Context& now, const std::string& missing) {
                    std::vector<std::string> more;
                    if (!missing.empty()) {
                        more.push_back(fmt::format(
                            "the job has not reached every region yet: {} will receive it when "
                            "reachable",
                            missing
                        ));
                    }
                    return registration_responder(row.namespace_, row.job_id, shown, with_warnings(warnings, more))(
                        now, applied
                    );
                }
            );
        },
        std::move(rejected)
    );
}

std::shared_ptr<const model::Job> multiregion_source(
    const Context& context, const model::Job& version
) {
    const model::RegionJob* row = state::region_job(context.state, version.namespace_, version.id);
    if (row == nullptr || row->job_create_index != version.create_index) {
        return nullptr;
    }
    if (row->version == version.version) {
        return row->job;
    }
    const auto earlier =
        std::ranges::find(row->earlier, version.version, &model::EarlierRegionJob::version);
    return earlier == row->earlier.end() ? nullptr : earlier->job;
}

std::string stopped_job_message(const model::Job& job, const Context& context) {
    const model::RegionJob* row = state::region_job(context.state, job.namespace_, job.id);
    const bool is_elsewhere = row != nullptr && !row->stop && server::has_failover(*row) &&
                              row->runs_in != context.agent->region;
    return is_elsewhere
               ? fmt::format("Specified job \"{}\" runs in region \"{}\"", job.id, row->runs_in)
               : fmt::format("Specified job \"{}\" is stopped", job.id);
}

std::optional<Outcome> stop_in_regions(
    const std::string& ns,
    const std::string& id,
    bool purge,
    const Context& context,
    Answering rejected
) {
    const model::RegionJob* held = state::region_job(context.state, ns, id);
    if (held == nullptr || (held->stop && !purge)) {
        return {};
    }
    NL_TRY_VOID(check_reach(context, *held));
    model::RegionJob row = next_row(held->job, held, context);
    row.stop = true;
    row.purge = purge;
    Rng rng = context.rng();
    const auto command = server::put_region_job(
        row,
        {.snapshot = context.state,
         .region = context.agent->region,
         .keep_versions = context.agent->job_tracked_versions,
         .wall = context.wall},
        rng
    );
    const Uuid eval = command.removal && command.removal->eval ? command.removal->eval->id : Uuid{};
    return propose(
        command,
        context,
        [row, eval](const Context&, const Applied& applied) -> Outcome {
            return await_regions(
                row,
                [eval, applied](const Context&, const std::string&) -> Outcome {
                    model::JobDeregisterResponse out;
                    out.eval_id = eval;
                    out.eval_create_index = eval.is_nil() ? Index(0) : applied.index;
                    out.job_modify_index = applied.index;
                    return write_envelope(wire::to_json(out), applied.index);
                }
            );
        },
        std::move(rejected)
    );
}

// ---- local status of a multiregion job

namespace {

std::string_view phase_label(model::RegionPhase phase) {
    switch (phase) {
        case model::RegionPhase::Waiting:
            return "pending";
        case model::RegionPhase::Running:
            return "running";
        case model::RegionPhase::Complete:
            return "blocked";
        case model::RegionPhase::Unblocking:
            return "unblocking";
        case model::RegionPhase::Successful:
            return "successful";
        case model::RegionPhase::Failed:
            return "failed";
        case model::RegionPhase::Left:
            return "changed here";
    }
    NL_UNREACHABLE();
}

model::RegionJobStatus status_of(const Context& c, const model::RegionJob& row) {
    model::RegionJobStatus out;
    out.region = c.agent->region;
    out.runs_in = row.runs_in;
    out.may_run_in = row.may_run_in;
    for (const model::MultiregionRegion& region : row.job->multiregion->regions) {
        out.regions.push_back(region.name);
    }
    const auto* deployment = c.state.latest_deployment(row.namespace_, row.job_id);
    if (deployment != nullptr && deployment->job_version == row.version) {
        out.deployment_id = deployment->id;
        out.description = deployment->status_description;
    }
    const auto job = c.state.job(row.namespace_, row.job_id);
    if (row.stop) {
        out.status = "stopped";
    } else if (!server::has_failover(row)) {
        out.status = phase_label(server::phase_of(c.state, row));
    } else if (row.runs_in != out.region) {
        out.status = "standby";
        out.description = fmt::format("region {} runs the job", row.runs_in);
    } else if (row.confirmed) {
        out.status = job == nullptr || job->stop ? "stopped here" : "active";
        if (!row.may_run_in.empty()) {
            out.description = fmt::format(
                "the job may also still be running in {}, which cannot be reached",
                fmt::join(row.may_run_in, ", ")
            );
        }
    } else {
        out.status = "starting";
        out.description = "waiting for confirmation that the job has stopped in other regions";
    }
    return out;
}

Result<Look> region_status(const Context& c, const Query& query) {
    const model::RegionJob* row = state::region_job(c.state, query.ns, query.id);
    if (row == nullptr) {
        return missing(c, state::TableId::Jobs, "this job is not a multiregion job");
    }
    return Look{
        json_response(wire::to_json(status_of(c, *row))),
        c.state.table_index({state::TableId::Jobs, state::TableId::Deployments}),
        {watch_list(state::TableId::Jobs, query.ns),
         state::watch_of_job(state::TableId::Deployments, query.ns, query.id)},
        {}
    };
}

constexpr Route kRegionJobRoutes[] = {
    {{kGet, "/v1/job/{id*}/regions", Where::Server, "ns:read-job", ""},
     "Read a multiregion job's status in this region.",
     reads<region_status>,
     {.answer = "RegionJobStatus"}},
};

}  // namespace

std::span<const Route> region_job_routes() {
    return kRegionJobRoutes;
}

}  // namespace nl::api
