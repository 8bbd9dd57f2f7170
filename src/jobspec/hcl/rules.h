#pragma once
// What may stand in each block of a job file, as tables. They follow from the field lists of the
// model: rules.cc says how, and which fields are spelt otherwise or are none of a file's business;
// special_rules.h has what is read in a way of its own. Not part of the module's interface.

#include "hcl/body.h"
#include "jobspec/shape.h"

#include <deque>
#include <map>
#include <string_view>
#include <vector>

namespace nl::jobspec {

class Decoder;
struct Rules;
struct BlockRule;

/// From what a block is read into, to the member of it that a rule is for.
using Part = void* (*)(void* target);

struct ArgumentRule {
    using Reader = void (*)(const ArgumentRule&, void* owner, const hcl::BodyAttribute&, Decoder&);

    std::string_view name;
    Reader read;
    /// Of the owner; null for what only job files have.
    const Field* field{nullptr};
    bool required{false};
    /// Null: the target itself is the owner.
    Part part{nullptr};
};

enum class Times : unsigned char { Once, Many };

struct BlockRule {
    using Reader = void (*)(const BlockRule&, void* owner, const hcl::BodyBlock&, Decoder&);

    std::string_view type;
    Reader read;
    /// As of an argument.
    const Field* field{nullptr};
    std::vector<std::string_view> labels{};
    Times times{Times::Once};
    /// What may stand in it; null for a map of any names and for a body without a schema.
    const Rules* inside{nullptr};
    Part part{nullptr};
};

/// Reads a block into the field of its rule: a box, a list or a map of nouns.
void read_noun(const BlockRule& rule, void* owner, const hcl::BodyBlock& from, Decoder& d);

/// The inside of a block.
struct Rules {
    std::vector<ArgumentRule> arguments{};
    std::vector<BlockRule> blocks{};
    /// The field that takes the block's label, and what messages call that.
    const Field* label{nullptr};
    std::string_view label_name{};
    /// Sets what a noun has before its block is read.
    void (*preset)(void* noun){nullptr};
    /// What reads such a block, wherever it stands.
    BlockRule::Reader read{read_noun};

    /// These must be there.
    ArgumentRule& argument(std::string_view name);
    BlockRule& block(std::string_view type);
};

/// Makes the tables and owns them.
class RuleBook {
public:
    const Rules& of(const Shape& noun);
    /// For a table that differs from its noun's.
    const Rules& keep(Rules rules);

private:
    void add_rule(std::string_view noun, const Field& field, Rules& to);

    std::deque<Rules> tables_;
    std::map<const Shape*, const Rules*> by_noun_;
};

/// For a JobTarget (special_rules.h).
const Rules& job_rules();

/// The field that a rule is for; it must be a T.
template <class T, class Rule>
T& field_of(const Rule& rule, void* owner) {
    return *static_cast<T*>(rule.field->in(owner));
}

}  // namespace nl::jobspec
