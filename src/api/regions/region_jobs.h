#pragma once
// Registering and stopping jobs that several regions have (`multiregion`). Whoever is asked, one of
// the job's regions carries it out: it asks the others whether they would take the job, writes down
// what all of them are to have (state/commands/region_job.h), and answers once they have it too.
// What does not arrive in time is brought there by the leaders (server/regions/region_jobs.h).

#include "api/context.h"
#include "api/handling/writing.h"
#include "api/outcome.h"
#include "api/request.h"
#include "model/job/job.h"
#include "state/commands/job.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace nl::api {

/// Asks the other regions of the job in a registration first, and calls `registers` if they would
/// take it. Nothing if the request holds no such job, or one of this region alone.
std::optional<Outcome> ask_regions_first(
    const Request& request, const Context& context, std::function<Outcome(const Context&)> registers
);

/// Whether any server of another region is known to be alive.
bool answers_lately(const state::Snapshot& snapshot, std::string_view region);

/// Whether the agent's region knows the tokens of the others: without that no other region may
/// bring it jobs.
bool shares_access(const AgentView& agent);

struct RegionRegistration {
    /// Of this region's copy, with its evaluation.
    state::commands::JobRegister command;
    /// As it was submitted.
    std::shared_ptr<const model::Job> everywhere;
    bool preserve_counts = false;
    bool preserve_resources = false;
    std::string warnings;
};
/// `refused` decides again when the job was changed at the same time.
Outcome register_in_regions(RegionRegistration given, const Context& context, Answering refused);

/// What all regions were given as that version of the job here; null if it was made in this region
/// alone.
std::shared_ptr<const model::Job> given_to_regions(
    const Context& context, const model::Job& version
);

/// What whoever wants to launch a job is told that is stopped here.
std::string stopped_here(const model::Job& job, const Context& context);

/// Stops a job in all its regions. Nothing if it is of this region alone.
/// `refused` decides again when the job was changed at the same time.
std::optional<Outcome> stop_in_regions(
    const std::string& ns,
    const std::string& id,
    bool purge,
    const Context& context,
    Answering refused
);

}  // namespace nl::api
