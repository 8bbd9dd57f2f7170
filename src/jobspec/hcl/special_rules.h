#pragma once
// Custom rules for syntax that differs from the model. Each function modifies the table that was
// derived from a struct's field list. Internal to jobspec.

#include "jobspec/hcl/decoder.h"
#include "jobspec/hcl/rules.h"
#include "model/job/job.h"

#include <string_view>
#include <vector>

namespace nl::jobspec {

/// Applies the custom rules for the named struct, if it has any.
void add_special_rules(std::string_view noun, Rules& rules, RuleBook& book);

// placement.cc: shorthands for operators.
void amend_constraint(Rules& rules, RuleBook& book);
void amend_affinity(Rules& rules, RuleBook& book);

// sugar.cc: blocks that tasks inherit, task shorthands, and task ordering.
void add_task_sugar(Rules& rules);
void add_group_sugar(Rules& rules);
void add_job_sugar(Rules& rules, RuleBook& book);

/// Vault and secret blocks of a job or group.
struct Sugar {
    Box<model::VaultSpec> vault;
    std::vector<model::Secret> secrets;
};

/// The decoding target of job_rules().
struct JobTarget {
    model::JobSpec noun;
    Sugar sugar;
    /// Tasks declared directly in the job, each wrapped in a group.
    std::vector<model::TaskGroupSpec> tasks;
    /// If true, each step depends on the previous one in the file.
    bool in_order{false};
};

/// Copies the secrets to every task, and the vault block to tasks that lack one.
void push_down(
    const Sugar& sugar, model::TaskGroupSpec& group, Decoder& d, const hcl::Range& range
);

/// An argument that is a member of a struct without a field list.
template <class Owner, auto Member>
ArgumentRule member_argument(std::string_view name) {
    return {name, [](const ArgumentRule&, void* owner, const hcl::BodyAttribute& from, Decoder& d) {
                d.assign(from, static_cast<Owner*>(owner)->*Member);
            }};
}

}  // namespace nl::jobspec
