// Reading job files for clients that cannot.
#include "api/handling/body.h"
#include "api/handling/reading.h"
#include "api/jobs/change_mode_default.h"
#include "api/jobs/job_intake.h"
#include "api/jobs/spec_findings.h"
#include "api/routes.h"
#include "api/status.h"
#include "jobspec/canonicalize.h"
#include "jobspec/jobspec.h"
#include "jobspec/size_limits.h"
#include "wire/json.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

/// Fills with the call's own entropy first, then with what is derived from it.
std::function<void(std::span<std::uint8_t>)> entropy_of(const Context& context) {
    return [rng = context.rng()](std::span<std::uint8_t> out) mutable {
        for (auto& byte : out) {
            byte = static_cast<std::uint8_t>(rng.next());
        }
    };
}

/// The job and every finding: what an editor shows while somebody types. A job with mistakes is no
/// error here.
Response diagnosed(
    const Request& request, const Context& context, jobspec::ParseInput input, bool canonical
) {
    hcl::Diagnostics diagnostics;
    input.diagnostics = &diagnostics;
    auto parsed = jobspec::parse(input);
    std::vector<model::SpecFinding> findings;
    for (const hcl::Diagnostic& diagnostic : diagnostics.items()) {
        findings.push_back(finding_of(diagnostic));
    }
    const auto add = [&](const std::vector<std::string>& texts, std::string_view severity) {
        for (auto& finding : locate_findings(input.source, texts, severity)) {
            findings.push_back(std::move(finding));
        }
    };
    std::string job = "null";
    if (!parsed) {
        if (!diagnostics.has_errors()) {
            add({parsed.error().message}, "error");
        }
    } else {
        add(parsed->warnings, "warning");
        if (const std::string ns = text_param(request, "namespace");
            !ns.empty() && !parsed->job.namespace_) {
            parsed->job.namespace_ = ns;
        }
        const JobRequest body{.job = jobspec::to_json_value(*parsed, jobspec::JobForm::ToSubmit)};
        if (const auto intake = take_job(request, body, context, IntakeFor::Registration)) {
            add(intake->errors, "error");
            add(intake->warning_list, "warning");
        } else {
            add({intake.error().body}, "error");
        }
        // take_job has reported a job that is too large.
        if (canonical && jobspec::check_size_limits(parsed->job)) {
            choose_change_modes(parsed->job, context);
            jobspec::canonicalize(parsed->job);
        }
        job = wire::write_json(jobspec::to_json_value(
            *parsed, canonical ? jobspec::JobForm::Canonical : jobspec::JobForm::AsWritten
        ));
    }
    return json_response(fmt::format("{{\"Job\":{},\"Findings\":{}}}", job, wire::to_json(findings))
    );
}

struct ParseRequest {
    std::string job_hcl;
    std::string variables;
    bool canonicalize = false;
    NL_FIELDS(ParseRequest, (1, job_hcl), (2, variables), (3, canonicalize))
};

Outcome parse(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, read_body<ParseRequest>(request));
    jobspec::ParseInput input;
    input.source = body.job_hcl;
    if (input.source.empty()) {
        return text_response(400, "Job spec is empty");
    }
    input.variables_content = body.variables;
    input.now = context.wall;
    input.entropy = entropy_of(context);
    NL_TRY(const auto& diagnostics, bool_param(request, "diagnostics"));
    if (diagnostics.value_or(false)) {
        return diagnosed(request, context, std::move(input), body.canonicalize);
    }
    auto parsed = jobspec::parse(input);
    if (!parsed) {
        return text_response(400, "Failed to parse job: " + parsed.error().message);
    }
    if (const std::string ns = text_param(request, "namespace");
        !ns.empty() && !parsed->job.namespace_) {
        parsed->job.namespace_ = ns;
    }
    if (body.canonicalize) {
        NL_TRY_VOID(jobspec::check_size_limits(parsed->job));
        jobspec::canonicalize(parsed->job);
    }
    return json_response(wire::write_json(jobspec::to_json_value(
        *parsed, body.canonicalize ? jobspec::JobForm::Canonical : jobspec::JobForm::AsWritten
    )));
}

constexpr Route kJobParseRoutes[] = {
    {{kPut, "/v1/jobs/parse", Where::Local, "ns:parse-job|ns:submit-job", "diagnostics"},
     "Parse a job specification.",
     parse,
     {.answer = "Job"}},
};

}  // namespace

std::span<const Route> job_parse_routes() {
    return kJobParseRoutes;
}

}  // namespace nl::api
