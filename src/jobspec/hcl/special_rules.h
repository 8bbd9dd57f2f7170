#pragma once
// What a job file says otherwise than the model holds it. Each function is given the table that
// follows from its noun's field list, and changes that. Not part of the module's interface.

#include "jobspec/hcl/decoder.h"
#include "jobspec/hcl/rules.h"
#include "model/job/job.h"

#include <string_view>
#include <vector>

namespace nl::jobspec {

/// Of any noun; most have none.
void add_special_rules(std::string_view noun, Rules& rules, RuleBook& book);

// placement.cc: shorthands for operators.
void amend_constraint(Rules& rules, RuleBook& book);
void amend_affinity(Rules& rules, RuleBook& book);

// sugar.cc: what is said above the tasks it is meant for, short forms of tasks, and their order.
void add_task_sugar(Rules& rules);
void add_group_sugar(Rules& rules);
void add_job_sugar(Rules& rules, RuleBook& book);

/// Vault and secret blocks of a job or group.
struct Sugar {
    Box<model::VaultSpec> vault;
    std::vector<model::Secret> secrets;
};

/// What job_rules() fill.
struct JobTarget {
    model::JobSpec noun;
    Sugar sugar;
    /// Tasks of the job itself, each in the group that it will be.
    std::vector<model::TaskGroupSpec> tasks;
    /// Each part comes after the one written before it.
    bool in_order{false};
};

/// Gives every task the vault block if it has none of its own, and all the secrets.
void push_down(const Sugar& sugar, model::TaskGroupSpec& group);

/// An argument that is a member of a struct without a field list.
template <class Owner, auto Member>
ArgumentRule member_argument(std::string_view name) {
    return {name, [](const ArgumentRule&, void* owner, const hcl::BodyAttribute& from, Decoder& d) {
                d.assign(from, static_cast<Owner*>(owner)->*Member);
            }};
}

}  // namespace nl::jobspec
