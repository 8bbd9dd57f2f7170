#include "outcome/changed_version.h"

#include "base/value.h"

#include <fmt/format.h>

namespace nl::outcome {
namespace {

/// Returns the last allocation of each instance that is not a canary.
Map<const Allocation*> latest_of_instances(const RestartedJob& job, const Allocations& allocs) {
    Map<const Allocation*> out;
    for (const Allocation& alloc : allocs) {
        if (alloc.is_canary || !alloc.is_wanted || alloc.has_successor) {
            continue;
        }
        const Allocation*& latest =
            out[job.runs_on_every_node ? alloc.group + "/" + alloc.node : alloc.name];
        latest = latest == nullptr || alloc.create_index > latest->create_index ? &alloc : latest;
    }
    return out;
}

}  // namespace

std::string describe_changed_version(
    const RestartedJob& job, const Allocations& before, const Allocations& after
) {
    const Map<const Allocation*> earlier = latest_of_instances(job, before);
    const Allocation* from = nullptr;
    const Allocation* to = nullptr;
    for (const auto& [instance, alloc] : latest_of_instances(job, after)) {
        const auto old = earlier.find(instance);
        const bool has_changed = old != earlier.end() && old->second->id != alloc->id &&
                                 old->second->version != alloc->version;
        // A step back is what the user must not miss.
        if (has_changed && (to == nullptr || alloc->version < old->second->version)) {
            from = old->second;
            to = alloc;
        }
    }
    if (to == nullptr) {
        return "";
    }
    const std::string change = fmt::format(
        "The replacements in group \"{}\" run version {}, and not version {} as before",
        to->group,
        to->version,
        from->version
    );
    if (to->version > from->version) {
        return change + ".";
    }
    return fmt::format(
        "{0}, because that version is not approved. To try version {1} again{2}",
        change,
        from->version,
        from->version == job.version
            ? fmt::format(
                  ", submit the job with any change, or stop and start it: {0} job stop {1} && {0} "
                  "job start {1}",
                  job.program,
                  job.id
              )
            : fmt::format(": {} job revert {} {}", job.program, job.id, from->version)
    );
}

}  // namespace nl::outcome
