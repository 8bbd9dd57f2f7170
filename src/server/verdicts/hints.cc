#include "server/verdicts/hints.h"

#include "server/verdicts/failure_causes.h"

#include <span>

namespace nl::server::verdicts {
namespace {

struct HintRow {
    FailureCause cause;
    /// The value of Verdict.Cause in the API.
    std::string_view name;
    std::string_view help;
    std::string_view action;
};

// clang-format off
constexpr HintRow kCauseHints[] = {
    {FailureCause::OutOfMemory, "out-of-memory", "The task ran out of memory. Raise memory or memory_max in its resources block, or reduce its memory usage.", "alloc"},
    {FailureCause::DiskFull, "disk-full", "Free space on the node's disk, or make the disk larger.", "alloc"},
    {FailureCause::DiskLimit, "disk-limit", "Raise the size in the group's ephemeral_disk, or make the task write less.", "alloc"},
    {FailureCause::ImagePull, "image-missing", "Correct the image's name and tag, or set the registry's credentials in the task's auth block.", "alloc"},
    {FailureCause::StoredImage, "artifact-missing", "The image could not be fetched from the cluster. If it is missing, upload it again with \"nomad-lite deploy\".", "alloc"},
    {FailureCause::CommandMissing, "command-missing", "Correct the task's command, or install the program where the task can find it.", "alloc"},
    {FailureCause::ShellCommandMissing, "command-missing", "Correct the task's command, or install the program where the task can find it.", "logs"},
    {FailureCause::Artifact, "artifact-missing", "Correct the artifact's source and checksum, and check that the node can reach the source.", "alloc"},
    {FailureCause::Secret, "secret-missing", "Create the secret (with nomad-lite var put, or in Vault) or correct its path, and allow the job to read it.", "variables"},
    {FailureCause::Template, "template-broken", "Correct the template or the data that it reads.", "alloc"},
    {FailureCause::RunDuration, "too-slow", "Raise max_run_duration, or check the task's logs to see why it is slow.", "logs"},
    {FailureCause::CheckRestart, "check-restarts", "The task is restarted because its check fails. Correct the check, or raise grace in check_restart.", "logs"},
    {FailureCause::PortInUse, "port-taken", "Free the port on the node, or use a dynamic port.", "alloc"},
    {FailureCause::ServiceExited, "service-ends", "Its program ended, for example because its container engine was restarted, which clears by itself. If it ends every time, run it in the foreground, or use a batch job for work that finishes.", "logs"},

    {FailureCause::CheckPath, "check-path", "Correct the check's path and method, or make the task serve that path.", "logs"},
    {FailureCause::CheckRejected, "check-refused", "Add the required header to the check, or allow its path without authentication.", "logs"},
    {FailureCause::CheckPort, "check-port", "Make the task listen on the check's port and on the node's address, not only on localhost.", "logs"},
    {FailureCause::CheckTimeout, "check-timeout", "The task did not respond. If it is overloaded, give it more cpu, or raise the check's timeout. If it hangs, or its node's address has changed, replace the allocation with \"nomad-lite alloc stop{namespace} {alloc}\".", "logs"},

    {FailureCause::Quota, "quota-used-up", "Raise the namespace's quota, or stop another job in the namespace.", ""},
    {FailureCause::DataOnNode, "data-on-node", "Make that node available and free capacity on it. A sticky disk follows the job to another node with migrate = true.", ""},
    {FailureCause::VolumeClaimed, "volume-claimed", "Make that node available. To start on the other volume of that name, whose data differs, release the claim with nomad-lite volume claim delete.", ""},
    {FailureCause::VolumeOneWriter, "volume-one-writer", "Set count = 1 and canary = 0, or choose another access_mode.", ""},
    {FailureCause::NoMemory, "no-memory", "Request less memory, stop another job, or add a node.", ""},
    {FailureCause::NoCpu, "no-cpu", "Request less cpu, stop another job, or add a node.", ""},
    {FailureCause::NoDisk, "no-disk", "Request a smaller ephemeral_disk, or add a node.", ""},
    {FailureCause::PortCollision, "port-taken", "Use a dynamic port, stop the job that uses the port, or add a node.", ""},
    {FailureCause::DriverMissing, "driver-missing", "Install and enable the task's driver on a node, or choose another driver.", ""},
    {FailureCause::DockerVolumesDisabled, "constraint-unmet", "Set enabled = true in the volumes block of the docker plugin's configuration on a node, and restart its agent.", ""},
    {FailureCause::VolumeMissing, "volume-missing", "Create the volume, free it, or correct its source in the job.", ""},
    {FailureCause::VaultMissing, "vault-missing", "Add a vault block with Vault's address to a node's configuration.", ""},
    {FailureCause::Constraint, "constraint-unmet", "Loosen the constraint, or add a node that meets it.", ""},
    {FailureCause::NoNode, "no-node", "Make a node available in the job's node pool and datacenters, or correct those settings in the job.", ""},
};

/// Hints for causes that were found in the task's log.
constexpr HintRow kLogHints[] = {
    {FailureCause::DiskFull, "disk-full", "Free space on the disk or volume that the task writes to, or make it larger.", "logs"},
    {FailureCause::OutOfMemory, "out-of-memory", "Raise memory or memory_max in the task's resources block, or reduce its memory usage.", "logs"},
    {FailureCause::PortInUse, "port-taken", "Free the port on the node, or make the task listen on a dynamic port (NOMAD_PORT_label).", "logs"},
    {FailureCause::LoginRejected, "login-refused", "The task's log reports a failed login. If the task made that attempt, correct its credentials.", "logs"},
    {FailureCause::PermissionDenied, "permission-denied", "Give the task's user access to the resource named in the error, or run the task as another user.", "logs"},
    {FailureCause::DependencyDown, "dependency-down", "Start the service that the task connects to, or correct its address.", "logs"},
};
// clang-format on

std::optional<HealthHint> find_hint(std::span<const HintRow> rows, FailureCause cause) {
    for (const HintRow& row : rows) {
        if (row.cause == cause) {
            return HealthHint{std::string(row.name), std::string(row.help), row.action};
        }
    }
    return std::nullopt;
}

HealthHint generic_hint(const Evidence& evidence) {
    if (evidence.task.empty()) {
        return {
            "", "Find out more with \"nomad-lite job status -explain{namespace} {job}\".", "explain"
        };
    }
    return {
        "",
        "Check the task's logs: \"nomad-lite alloc logs -stderr{namespace} {alloc} {task}\".",
        "logs"
    };
}

}  // namespace

HealthHint hint_for_failure(FailureCause cause, const Evidence& failure) {
    auto hint = find_hint(kCauseHints, cause);
    hint = hint ? hint : find_hint(kLogHints, cause_of_log_line(failure.last_error));
    return hint ? *hint : generic_hint(failure);
}

HealthHint hint_for_check(const Evidence& check) {
    auto hint = find_hint(kLogHints, cause_of_log_line(check.last_error));
    hint = hint ? hint : find_hint(kCauseHints, cause_of_check_output(check.what));
    return hint ? *hint : generic_hint(check);
}

HealthHint hint_for_placement(FailureCause cause) {
    return find_hint(kCauseHints, cause)
        .value_or(HealthHint{"", "Request fewer resources, stop another job, or add a node.", ""});
}

}  // namespace nl::server::verdicts
