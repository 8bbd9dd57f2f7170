#pragma once
// What a change of each job field does to a running task. The scheduler decides by this table, and
// tests keep it complete (sim/lives/job_edits_test.cc).

#include "model/job/job.h"

#include <span>
#include <string_view>

namespace nl::model {

enum class FieldEffect : unsigned char {
    /// The task has to be replaced.
    Replaces,
    /// The change applies while the task runs, but may make it unhealthy. It therefore spreads as
    /// the `update` block says.
    AppliesInSteps,
    /// The change applies while the task runs.
    Applies,
    /// The running task is not affected. Placement rules may still move it.
    None,
    /// The field is set by the servers, or is rejected in an update.
    Fixed,
    /// A list whose items have rows of their own.
    ByItem,
};

/// A task, or without one a group, in one version of its job.
struct FieldScope {
    const Job& job;
    const TaskGroup& group;
    const Task* task{nullptr};
};

struct FieldRule {
    /// "job.", "group.", "task." or "service.", followed by the member's name.
    std::string_view path;
    FieldEffect effect{};
    /// Set if the effect is Replaces or AppliesInSteps.
    bool (*differs)(const FieldScope& before, const FieldScope& after){nullptr};
};

std::span<const FieldRule> field_rules();

/// Returns true if a field with this effect, which is Replaces or AppliesInSteps, differs between
/// two versions of a group.
bool changes_field(FieldEffect effect, const FieldScope& before, const FieldScope& after);

}  // namespace nl::model
