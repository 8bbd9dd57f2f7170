#include "server/verdicts/cures.h"

#include "base/letters.h"

#include <algorithm>
#include <array>
#include <span>

namespace nl::server::verdicts {
namespace {

struct KnownCause {
    /// Any of them, in lower case.
    std::array<std::string_view, 4> words;
    std::string_view cause;
    std::string_view help;
    std::string_view action;
};

// The first that fits counts.
// clang-format off
/// In what the node says of a task.
constexpr KnownCause kSaidByNodes[] = {
    {{"oom killed", "out of memory"}, "out-of-memory", "Raise memory or memory_max in the task's resources, or make it use less.", "alloc"},
    {{"no space left", "disk quota exceeded"}, "disk-full", "Free space on the node's disk, or make the disk larger.", "alloc"},
    {{"disk limit"}, "disk-limit", "Raise the size in the group's ephemeral_disk, or make the task write less.", "alloc"},
    {{"failed to pull", "no such image", "pulling "}, "image-missing", "Correct the image's name and tag, or give the task the registry's credentials in auth.", "alloc"},
    {{"executable file not found", "is not executable", "exec format error"}, "command-missing", "Correct the task's command, or put the program where the task finds it.", "alloc"},
    {{"artifact"}, "artifact-missing", "Correct the artifact's source and checksum, or let the node reach it.", "alloc"},
    {{"secret \""}, "secret-missing", "Create the secret or correct its path, and let the job read it (nomad-lite var put, or in Vault).", "variables"},
    {{"template"}, "template-broken", "Correct the template, or what it reads.", "alloc"},
    {{"max_run_duration"}, "too-slow", "Raise max_run_duration, or find in its logs what takes so long.", "logs"},
    {{"healthcheck:"}, "check-restarts", "Its check fails, so it is restarted: correct the check, or give it more grace in check_restart.", "logs"},
    {{"address already in use", "port is already allocated"}, "port-taken", "Free the port on the node, or let the task use a dynamic port.", "alloc"},
    {{"exit code 0"}, "service-ends", "A service has to keep running: keep its program in the foreground, or make the job a batch job.", "logs"},
    {{"exit code 127"}, "command-missing", "Correct the task's command, or put the program where the task finds it.", "logs"},
};

/// In what the task itself wrote.
constexpr KnownCause kSaidByTasks[] = {
    {{"no space left", "disk quota exceeded", "enospc", "disk is full"}, "disk-full", "Free space on the disk or volume that the task writes to, or make it larger.", "logs"},
    {{"out of memory", "outofmemory", "memoryerror", "cannot allocate memory"}, "out-of-memory", "Raise memory or memory_max in the task's resources, or make it use less.", "logs"},
    {{"address already in use", "eaddrinuse"}, "port-taken", "Free the port on the node, or let the task listen on a dynamic port (NOMAD_PORT_label).", "logs"},
    {{"login", "authentication", "password", "unauthorized"}, "login-refused", "Correct the credentials that the task logs in with.", "logs"},
    {{"permission denied", "eacces", "read-only file system"}, "permission-denied", "Give the task's user access to what it names, or run it as another user.", "logs"},
    {{"connection refused", "econnrefused", "could not connect", "no route to host"}, "dependency-down", "Start what the task connects to, or correct its address.", "logs"},
};

constexpr KnownCause kSaidByChecks[] = {
    {{"http 404", "http 405"}, "check-path", "Correct the check's path and method, or make the task answer there.", "logs"},
    {{"http 401", "http 403"}, "check-refused", "Give the check the header that it needs, or open its path.", "logs"},
    {{"connect", "returned nothing"}, "check-port", "Make the task listen on the check's port and on the node's address, not only on localhost.", "logs"},
    {{"timeout", "timed out"}, "check-timeout", "Raise the check's timeout, or give the task more cpu if it is overloaded.", "logs"},
};

constexpr KnownCause kSaidByScheduler[] = {
    {{"quota"}, "quota-used-up", "Raise the namespace's quota, or stop something else in it.", ""},
    {{"its data is on node"}, "data-on-node", "Make that node available and free room on it. A sticky disk follows the job to another node with migrate = true.", ""},
    {{"is claimed on node"}, "volume-claimed", "Make that node available. To start on the other volume of that name, whose data differs, release the claim with nomad-lite volume claim delete.", ""},
    {{"allows only one writer"}, "volume-one-writer", "Set count = 1 and canary = 0, or choose another access_mode.", ""},
    {{"enough memory"}, "no-memory", "Ask for less memory, stop something else, or add a node.", ""},
    {{"enough cpu", "enough cores"}, "no-cpu", "Ask for less cpu, stop something else, or add a node.", ""},
    {{"enough disk"}, "no-disk", "Ask for less in ephemeral_disk, or add a node.", ""},
    {{"port collision"}, "port-taken", "Use a dynamic port, stop what holds the port, or add a node.", ""},
    {{"missing drivers"}, "driver-missing", "Install and enable the task's driver on a node, or choose another driver.", ""},
    {{"volume"}, "volume-missing", "Create the volume, free it, or correct its source in the job.", ""},
    {{"${attr.vault."}, "vault-missing", "Let a node reach Vault: it needs a vault block with the address in its configuration.", ""},
    {{"constraint"}, "constraint-unmet", "Loosen the constraint, or add a node that meets it.", ""},
    {{"no node is ready", "no connection"}, "no-node", "Bring a node of its pool and datacenters back, or correct these in the job.", ""},
};
// clang-format on

std::optional<Cure> known_cure(std::span<const KnownCause> causes, std::string_view text) {
    const std::string lower = lower_case(text);
    for (const KnownCause& known : causes) {
        if (std::ranges::any_of(known.words, [&](std::string_view word) {
                return !word.empty() && lower.contains(word);
            })) {
            return Cure{std::string(known.cause), std::string(known.help), known.action};
        }
    }
    return std::nullopt;
}

Cure look_at_logs(const Evidence& evidence) {
    if (evidence.task.empty()) {
        return {
            "", "Find out more with \"nomad-lite job status -explain{namespace} {job}\".", "explain"
        };
    }
    return {
        "",
        "Mend what its logs complain of: \"nomad-lite alloc logs -stderr{namespace} {alloc} "
        "{task}\".",
        "logs"
    };
}

}  // namespace

Cure cure_of_failure(const Evidence& failure) {
    auto cure = known_cure(kSaidByNodes, failure.what);
    cure = cure ? cure : known_cure(kSaidByTasks, failure.last_error);
    return cure ? *cure : look_at_logs(failure);
}

Cure cure_of_check(const Evidence& check) {
    auto cure = known_cure(kSaidByTasks, check.last_error);
    cure = cure ? cure : known_cure(kSaidByChecks, check.what);
    return cure ? *cure : look_at_logs(check);
}

Cure cure_of_no_room(const Evidence& no_room) {
    return known_cure(kSaidByScheduler, no_room.what)
        .value_or(Cure{"", "Ask for less, stop something else, or add a node.", ""});
}

}  // namespace nl::server::verdicts
