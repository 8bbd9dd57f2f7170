#pragma once
// From a request's job to the job that is registered: reading, defaults, checks against the cluster
// and against the job it replaces. The one place of api that knows jobspec.

#include "api/context.h"
#include "api/request.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/value.h"
#include "model/job/job.h"
#include "policy/capability.h"

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <vector>

namespace nl::api {

/// The body of a request that brings a job: to be registered, planned or checked.
struct JobRequest {
    Value job;
    std::string region;
    std::string namespace_;
    /// Sets soft-mandatory policies aside.
    bool policy_override = false;
    bool enforce_index = false;
    std::int64_t job_modify_index = 0;
    std::int64_t eval_priority = 0;
    bool preserve_counts = false;
    bool preserve_resources = false;
    bool resume = false;
    Value submission;
    /// Of a plan.
    bool diff = false;
    /// Of a new job that runs as its submitter (model/runs/submitter.h).
    std::string environment{};
    /// The job starts only when its run is resumed.
    bool hold = false;
    /// A resumed array keeps its successes, although its upload or its labels have changed.
    bool keep_results = false;
    /// What `deploy` has imported for this version (api/jobs/version_values.h).
    StringMap values{};
    /// The inputs that the job's `each` names, unless they are stored already.
    Value inputs{};
    NL_FIELDS(
        JobRequest,
        (1, job),
        (2, region),
        (3, namespace_),
        (4, policy_override),
        (5, enforce_index),
        (6, job_modify_index),
        (7, eval_priority),
        (8, preserve_counts),
        (9, preserve_resources),
        (10, resume),
        (11, submission),
        (12, diff),
        (13, environment),
        (14, hold),
        (15, keep_results),
        (16, values),
        (17, inputs)
    )
};

struct Intake {
    model::Job job;
    /// Of a job of many regions, whose copy for this one is `job`: as it was submitted.
    std::shared_ptr<const model::Job> everywhere;
    /// Nomad's text for warnings, or "", and the same one by one.
    std::string warnings;
    std::vector<std::string> warning_list;
    /// What is wrong with the job; such a job may not be registered.
    std::vector<std::string> errors;
};

/// What a job is read for. One that is only to be checked may lack its id, which is then found
/// wrong like anything else, and is checked in the namespace that it names.
enum class IntakeFor : unsigned char { Registration, Check };

/// Reads the `Job` of a body, with region and namespace by precedence (query, body, job, default),
/// defaults filled in and checked. A job that names another namespace than the request is refused:
/// neither may decide where it runs. Errors: an answer with Nomad's status and text.
std::expected<Intake, Response> take_job(
    const Request& request,
    const JobRequest& body,
    const Context& context,
    IntakeFor purpose = IntakeFor::Registration
);

/// Formats errors as Nomad does: "1 error occurred:\n\t* ...\n\n".
std::string errors_text(const std::vector<std::string>& errors);

/// Whether the caller may bring this job into its namespace, with the volumes it mounts. Errors:
/// PermissionDenied.
Result<void> check_job_access(
    const model::Job& job, policy::CapabilitySet any_of, const Context& context
);

/// Makes `job` the one that it replaces if both say the same, and an earlier release of the servers
/// only stored it in another form: such a job is no new version.
void keep_stored_form(model::Job& job, const model::Job* old, const Context& context);

/// As for a registration: whether a stored version may be registered once more over `current`, by
/// this caller and by the rules of today. Errors: PermissionDenied, Internal.
Result<void> check_stored_job(
    const model::Job& job,
    const model::Job& current,
    policy::CapabilitySet any_of,
    const Context& context
);

/// Whether the job may be registered here and over `old` (null for a new one). Errors: Internal,
/// with Nomad's texts.
Result<void> check_registration(
    const model::Job& job, const model::Job* old, const Context& context
);

}  // namespace nl::api
