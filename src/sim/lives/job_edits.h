#pragma once
// Edits of every field that model/job/field_effects.h lists. Private to sim.

#include "model/job/field_effects.h"

namespace nl::sim {

/// Returns a service with one group, one task and one checked service, which edit_field() accepts.
model::Job editable_job(const std::string& id, std::int64_t count);

/// Returns false for the fields that an update cannot change, and for lists of blocks.
bool is_editable(const model::FieldRule& rule);

/// Gives the field another value. Unless that replaces the task, the job still runs as before.
void edit_field(model::Job& job, const model::FieldRule& rule);

}  // namespace nl::sim
