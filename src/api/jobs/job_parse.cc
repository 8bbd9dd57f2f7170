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
        for (auto& finding : place_findings(input.source, texts, severity)) {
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
        const Value::Map body{{"Job", jobspec::to_json_value(*parsed, jobspec::JobForm::ToSubmit)}};
        if (const auto intake = take_job(request, body, context, IntakeFor::Registration)) {
            add(intake->errors, "error");
            add(intake->warning_list, "warning");
        } else {
            add({intake.error().body}, "error");
        }
        if (canonical) {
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

Outcome parse(const Request& request, const PathValues&, const Context& context) {
    const auto body = body_object(request);
    if (!body) {
        return error_response(body.error());
    }
    jobspec::ParseInput input;
    input.source = text_member(*body, "JobHCL");
    if (input.source.empty()) {
        return text_response(400, "Job spec is empty");
    }
    input.variables_content = text_member(*body, "Variables");
    input.now = context.wall;
    input.entropy = entropy_of(context);
    const bool canonical = bool_member(*body, "Canonicalize");
    const auto diagnostics = bool_param(request, "diagnostics");
    if (!diagnostics) {
        return error_response(diagnostics.error());
    }
    if (diagnostics->value_or(false)) {
        return diagnosed(request, context, std::move(input), canonical);
    }
    auto parsed = jobspec::parse(input);
    if (!parsed) {
        return text_response(400, "Failed to parse job: " + parsed.error().message);
    }
    if (const std::string ns = text_param(request, "namespace");
        !ns.empty() && !parsed->job.namespace_) {
        parsed->job.namespace_ = ns;
    }
    if (canonical) {
        jobspec::canonicalize(parsed->job);
    }
    return json_response(wire::write_json(jobspec::to_json_value(
        *parsed, canonical ? jobspec::JobForm::Canonical : jobspec::JobForm::AsWritten
    )));
}

constexpr Route kJobParseRoutes[] = {
    {{kPut, "/v1/jobs/parse", Where::Local, "ns:parse-job|ns:submit-job", "diagnostics"},
     "Read a job specification.",
     parse,
     {.answer = "Job"}},
};

}  // namespace

std::span<const Route> job_parse_routes() {
    return kJobParseRoutes;
}

}  // namespace nl::api
