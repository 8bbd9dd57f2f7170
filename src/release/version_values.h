#pragma once
// A version has its values.
//
// The invariant: a task of version V reads an item of nomad/jobs/JOB as `var set` or `var unset`
// has left it, if one of them changed it, and otherwise as `deploy` imported it for V. Nothing that
// happens to another version changes that, with one exception: if an import has replaced the value
// from `var set`, the versions from before that `var set` read the item as it is stored.
//
// `deploy` registers each version with a value set, which is the whole variable as its import would
// leave it. The servers show the variable through the set of the version that reads it. What they
// show can be written back, as `var set` does, without a change to what any version reads.

#include "base/value.h"
#include "model/job/job.h"
#include "release/values.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::release {

/// A variable's items, and the index of its last change.
struct IndexedItems {
    StringMap items{};
    std::uint64_t index{};
};

/// Returns the `stored` variable as a version with the value set `set` reads it.
StringMap items_for_version(const IndexedItems& stored, const IndexedItems& set);

/// Returns the item compose::kImportedItems after a `var set` of `values`, which then apply to all
/// versions, even if the current one already has them. `job_index` is the job's JobModifyIndex.
std::string record_with_user_values(
    const std::string& record, const StringMap& values, std::int64_t job_index
);

/// Returns true if the item has the value that `var set` gave it last.
bool has_user_value(const StringMap& stored, const std::string& name);

/// Returns the names whose values differ, or that only one side has. The record is left out.
std::vector<std::string> differing_items(const StringMap& one, const StringMap& other);

/// Returns the names whose credentials differ, or that `job` mounts as a secret, together with the
/// changed accounts to which they belong.
std::vector<std::string> changed_secrets(
    const StringMap& current, const StringMap& earlier, const model::Job& job
);

/// Returns the `earlier` variable with the items `names`, and their history, from `current`.
StringMap with_current_items(
    StringMap earlier, const StringMap& current, const std::vector<std::string>& names
);

/// Returns true if a value set can take effect, which needs the record of an earlier import.
bool has_import_record(const StringMap& stored);

/// Returns the variable with those parts of `plan` that change no value. They are stored before the
/// version is registered, and the others only in its value set.
StringMap items_before_release(const ValuePlan& plan);

}  // namespace nl::release
