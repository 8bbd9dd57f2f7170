// Job validation that needs no server, for developer machines and CI.

#include "cli/job/job_source.h"
#include "io/time_zones.h"
#include "jobspec/canonicalize.h"
#include "jobspec/driver_options.h"
#include "jobspec/size_limits.h"
#include "jobspec/step_graph.h"
#include "jobspec/validate/ignored.h"
#include "jobspec/validate/validate.h"
#include "wire/free_form.h"
#include "wire/json.h"

#include <algorithm>
#include <iterator>

namespace nl::cli {

namespace {

/// Decodes a job and applies the defaults of an unconfigured server.
Result<model::JobSpec> read_spec(const Value& job) {
    constexpr std::int64_t kUsualPriority = 50;
    NL_TRY(model::JobSpec spec, wire::from_value<model::JobSpec>(job));
    NL_TRY_VOID(wire::check_free_form(spec));
    NL_TRY_VOID(jobspec::check_size_limits(spec));
    if (spec.region.value_or("").empty()) {
        spec.region = "global";
    }
    if (spec.namespace_.value_or("").empty()) {
        spec.namespace_ = "default";
    }
    if (spec.priority.value_or(0) == 0) {
        spec.priority = kUsualPriority;
    }
    return spec;
}

}  // namespace

Result<std::string> graph_here(const Value& job, bool dot) {
    NL_TRY(const model::JobSpec spec, read_spec(job));
    const model::Job whole = jobspec::to_job(spec);
    return dot ? jobspec::graph_dot(whole) : jobspec::graph_text(whole);
}

Result<Value> check_job_here(const Value& job) {
    NL_TRY(const model::JobSpec spec, read_spec(job));
    const auto zones = io::system_time_zones();
    // Only the servers know whether Vault and memory oversubscription are enabled, so assume that
    // they are.
    jobspec::Findings found = jobspec::validate(
        jobspec::to_job(spec),
        {.memory_oversubscription = true,
         .vault = true,
         .drivers = &jobspec::driver_options(),
         .thorough = true,
         .zones = zones.get()}
    );
    std::ranges::move(jobspec::ignored_settings(spec), std::back_inserter(found.warnings));
    return Value(Value::Map{
        {"Error", jobspec::errors_text(found.errors)},
        {"Warnings", jobspec::warnings_text(found.warnings)}
    });
}

}  // namespace nl::cli
