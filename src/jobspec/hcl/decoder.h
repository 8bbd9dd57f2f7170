#pragma once
// A schema as data, and what reads a body by it: each known argument and block of a noun is one
// entry in one table (rules_*.cc), so that a new one is one entry away from being known. Unknown
// names are refused with the nearest known one. Not part of the module's interface.

#include "hcl/body.h"
#include "jobspec/given_empty.h"
#include "model/job/job.h"
#include "wire/names.h"

#include <fmt/format.h>

#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace nl::jobspec {

class Decoder;

struct ArgumentRule {
    std::string_view name;
    std::function<void(void* target, const hcl::BodyAttribute&, Decoder&)> set;
    bool required{false};
};

enum class Times : unsigned char { Once, Many };

struct Rules;

struct BlockRule {
    std::string_view type;
    std::vector<std::string_view> labels;
    Times times{Times::Once};
    std::function<void(void* target, const hcl::BodyBlock&, Decoder&)> read;
    /// What may stand in it; null for a map of any names and for a body without a schema. For
    /// whoever looks through the whole language (tests, its reference): `read` does the reading.
    const Rules& (*inside)(){nullptr};
};

struct Rules {
    std::vector<ArgumentRule> arguments;
    std::vector<BlockRule> blocks;
};

class Decoder {
public:
    Decoder(hcl::EvalContext context, const hcl::SourceNames& names, hcl::Diagnostics& diagnostics)
        : context_(context), names_(names), diagnostics_(diagnostics) {}

    /// Reads everything in `body` into `target`, which is of the type the rules are for.
    void read(const Rules& rules, void* target, const hcl::BodyView& body);

    /// One value into a field; false, and the field as it was, after a mistake or null. Null is a
    /// mistake where the field cannot be absent.
    bool assign(const hcl::BodyAttribute& from, std::string& to);
    bool assign(const hcl::BodyAttribute& from, bool& to);
    bool assign(const hcl::BodyAttribute& from, std::int64_t& to);
    bool assign(const hcl::BodyAttribute& from, Duration& to);
    bool assign(const hcl::BodyAttribute& from, std::vector<std::string>& to);
    bool assign(const hcl::BodyAttribute& from, std::vector<std::int64_t>& to);
    bool assign(const hcl::BodyAttribute& from, StringMap& to);
    bool assign(const hcl::BodyAttribute& from, Map<std::vector<std::string>>& to);
    template <class T>
    bool assign(const hcl::BodyAttribute& from, std::optional<T>& to) {
        T value{};
        const bool outer = std::exchange(may_be_null_, true);
        const bool given = assign(from, value);
        may_be_null_ = outer;
        if (given) {
            to = std::move(value);
        }
        return given;
    }
    /// A whole number within bounds that its field has in Nomad.
    bool assign_within(
        const hcl::BodyAttribute& from, std::int64_t least, std::int64_t most, std::int64_t& to
    );

    /// A body without a schema, as drivers take it: nested blocks become lists of maps.
    ValueMap free_form(const hcl::BodyView& body);
    /// A body whose arguments are a map.
    template <class M>
    void map_block(const hcl::BodyView& body, M& to);

    /// While it lives, what is read belongs to an object in that field of the one around it.
    class Inside {
    public:
        Inside(Decoder& decoder, std::string_view field)
            : Inside(decoder, Place{.field = std::string(field)}) {}
        Inside(Decoder& decoder, std::string_view field, std::size_t index)
            : Inside(
                  decoder, Place{.field = std::string(field), .in = Place::In::List, .index = index}
              ) {}
        Inside(Decoder& decoder, std::string_view field, std::string key)
            : Inside(
                  decoder,
                  Place{.field = std::string(field), .in = Place::In::Map, .key = std::move(key)}
              ) {}
        ~Inside() { decoder_.place_ = outer_; }
        Inside(const Inside&) = delete;
        Inside& operator=(const Inside&) = delete;

        /// The object turns out to belong elsewhere.
        void move_to(Place to) {
            to.parent = place_->parent;
            *place_ = std::move(to);
        }

    private:
        Inside(Decoder& decoder, Place place)
            : decoder_(decoder),
              outer_(decoder.place_),
              place_(std::make_shared<Place>(std::move(place))) {
            place_->parent = outer_;
            decoder.place_ = place_;
        }

        Decoder& decoder_;
        std::shared_ptr<const Place> outer_;
        std::shared_ptr<Place> place_;
    };

    /// A list, a matrix as the list of its combinations, or a text.
    bool assign(const hcl::BodyAttribute& from, Value& to);
    /// What a part comes after: a list of names, or a map from names to conditions.
    bool assign(const hcl::BodyAttribute& from, std::vector<model::Dependency>& to);

    /// The parts of a workflow in the order in which they are written, and where they say what they
    /// come after.
    struct WrittenStep {
        bool is_task{false};
        hcl::Range after;
    };
    void note_step(bool is_task, const hcl::Range& header) {
        steps_.push_back({is_task, std::exchange(after_, std::nullopt).value_or(header)});
    }
    const std::vector<WrittenStep>& steps() const { return steps_; }
    /// Where the last `after` stands, for whoever has read it; what is around it forgets it.
    hcl::Range take_after(const hcl::Range& otherwise) {
        return std::exchange(after_, std::nullopt).value_or(otherwise);
    }
    void put_after(std::optional<hcl::Range> range) { after_ = std::move(range); }
    std::optional<hcl::Range> leave_after() { return std::exchange(after_, std::nullopt); }

    /// An empty list or map was written out.
    void note_empty(std::string_view field, bool is_map) {
        given_empty_.push_back({place_, std::string(field), is_map});
    }
    const std::vector<GivenEmpty>& given_empty() const { return given_empty_; }

    void error(std::string summary, std::string detail, const hcl::Range& range) {
        diagnostics_.error(std::move(summary), std::move(detail), range);
    }
    /// Of something that is written and changes nothing.
    void warn(std::string_view text, const hcl::Range& range) {
        warnings_.push_back(fmt::format("{}: {}", to_string(range, names_), text));
    }
    const std::vector<std::string>& warnings() const { return warnings_; }

private:
    /// The value as that type; nullopt for null or after a mistake.
    std::optional<hcl::Value> value_of(const hcl::BodyAttribute& from, const hcl::Type& type);
    /// An element of a list or map; null for HCL's null, which is a mistake there.
    const hcl::Value* element(const hcl::BodyAttribute& from, const hcl::Value& item);
    void refuse_null(const hcl::BodyAttribute& from);
    bool defined_twice(const hcl::BodyContent& content, std::string_view name);
    void refuse_argument(const Rules& rules, const hcl::BodyAttribute& a);
    void refuse_block(const Rules& rules, const hcl::BodyBlock& b);
    bool labels_fit(const BlockRule& rule, const hcl::BodyBlock& block);

    hcl::EvalContext context_;
    const hcl::SourceNames& names_;
    hcl::Diagnostics& diagnostics_;
    std::size_t made_{0};
    bool may_be_null_{false};
    std::shared_ptr<const Place> place_;
    std::vector<GivenEmpty> given_empty_;
    std::vector<std::string> warnings_;
    std::optional<hcl::Range> after_;
    std::vector<WrittenStep> steps_;
};

/// How the JSON of a job as written spells a field.
template <class T>
std::string name_at(const T& object, const void* address) {
    std::string out;
    visit_fields(object, [&](FieldInfo info, const auto& field) {
        if (static_cast<const void*>(&field) == address) {
            out = wire::written_name(T::kNlTypeName, info.name);
        }
    });
    return out;
}
template <class T, class M>
std::string name_of(M T::* member) {
    if constexpr (HasFields<T>) {
        const T object{};
        return name_at(object, &(object.*member));
    } else {
        return "";
    }
}
template <class M>
inline constexpr bool kCanBeEmpty = kIsVector<M> || kIsStringMap<M>;

template <class M>
void Decoder::map_block(const hcl::BodyView& body, M& to) {
    const hcl::BodyContent content = body.read({}, context_, diagnostics_, made_);
    for (const hcl::BodyBlock& b : content.blocks) {
        refuse_block({}, b);
    }
    for (const hcl::BodyAttribute& a : content.attributes) {
        typename M::mapped_type value{};
        assign(a, value);
        to.insert_or_assign(a.name, std::move(value));
    }
}

enum class Need : unsigned char { Optional, Required };

/// An argument that is a field.
template <class T, class M>
ArgumentRule arg(std::string_view name, M T::* member, Need need = Need::Optional) {
    if constexpr (kCanBeEmpty<M>) {
        return {
            name,
            [member,
             json = name_of(member)](void* target, const hcl::BodyAttribute& from, Decoder& d) {
                M& field = static_cast<T*>(target)->*member;
                if (d.assign(from, field) && field.empty()) {
                    d.note_empty(json, kIsStringMap<M>);
                }
            },
            need == Need::Required
        };
    } else {
        return {
            name,
            [member](void* target, const hcl::BodyAttribute& from, Decoder& d) {
                d.assign(from, static_cast<T*>(target)->*member);
            },
            need == Need::Required
        };
    }
}

/// An argument that is a whole number within bounds.
template <class T>
ArgumentRule ranged_arg(
    std::string_view name,
    std::optional<std::int64_t> T::* member,
    std::int64_t least,
    std::int64_t most
) {
    return {name, [=](void* target, const hcl::BodyAttribute& from, Decoder& d) {
                if (std::int64_t value = 0; d.assign_within(from, least, most, value)) {
                    static_cast<T*>(target)->*member = value;
                }
            }};
}
template <class T>
ArgumentRule ranged_arg(
    std::string_view name, std::int64_t T::* member, std::int64_t least, std::int64_t most
) {
    return {name, [=](void* target, const hcl::BodyAttribute& from, Decoder& d) {
                d.assign_within(from, least, most, static_cast<T*>(target)->*member);
            }};
}

/// A map that may be written as argument or as block.
template <class T, class M>
void add_map(Rules& rules, std::string_view name, M T::* member) {
    rules.arguments.push_back(arg(name, member));
    rules.blocks.push_back(
        {name,
         {},
         Times::Once,
         [member, json = name_of(member)](void* target, const hcl::BodyBlock& from, Decoder& d) {
             M& field = static_cast<T*>(target)->*member;
             d.map_block(from.body, field);
             if (field.empty()) {
                 d.note_empty(json, true);
             }
         }}
    );
}

/// A block held in a Box, read by rules.
template <class T, class U>
BlockRule block(std::string_view type, Box<U> T::* member, const Rules& (*rules)()) {
    return {
        type,
        {},
        Times::Once,
        [member,
         rules,
         json = name_of(member)](void* target, const hcl::BodyBlock& from, Decoder& d) {
            const Decoder::Inside inside(d, json);
            U value{};
            d.read(rules(), &value, from.body);
            static_cast<T*>(target)->*member = Box<U>(std::move(value));
        },
        rules
    };
}

/// Blocks of one type held in a vector.
template <class T, class U>
BlockRule blocks(std::string_view type, std::vector<U> T::* member, const Rules& (*rules)()) {
    return {
        type,
        {},
        Times::Many,
        [member,
         rules,
         json = name_of(member)](void* target, const hcl::BodyBlock& from, Decoder& d) {
            std::vector<U>& list = static_cast<T*>(target)->*member;
            const Decoder::Inside inside(d, json, list.size());
            U value{};
            d.read(rules(), &value, from.body);
            list.push_back(std::move(value));
        },
        rules
    };
}

/// The same with one label that goes into `label`.
template <class T, class U, class L>
BlockRule labelled(
    std::string_view type,
    std::string_view label_name,
    std::vector<U> T::* member,
    L U::* label,
    const Rules& (*rules)()
) {
    return {
        type,
        {label_name},
        Times::Many,
        [member, label, rules, json = name_of(member)](
            void* target, const hcl::BodyBlock& from, Decoder& d
        ) {
            std::vector<U>& list = static_cast<T*>(target)->*member;
            const Decoder::Inside inside(d, json, list.size());
            U value{};
            value.*label = from.labels.at(0);
            d.read(rules(), &value, from.body);
            list.push_back(std::move(value));
        },
        rules
    };
}

/// A block without a schema.
template <class T>
BlockRule free_block(std::string_view type, ValueMap T::* member) {
    return {
        type,
        {},
        Times::Once,
        [member, json = name_of(member)](void* target, const hcl::BodyBlock& from, Decoder& d) {
            ValueMap& field = static_cast<T*>(target)->*member;
            field = d.free_form(from.body);
            if (field.empty()) {
                d.note_empty(json, true);
            }
        }
    };
}

const Rules& job_rules();
const Rules& group_rules();
const Rules& task_rules();
const Rules& constraint_rules();
const Rules& affinity_rules();
const Rules& spread_rules();
const Rules& network_rules();
const Rules& resources_rules();
const Rules& log_rules();
const Rules& identity_rules();
const Rules& volume_mount_rules();
const Rules& vault_rules();
const Rules& secret_rules();
const Rules& consul_rules();
const Rules& restart_rules();
const Rules& scaling_rules();
const Rules& service_rules();

void read_constraint(std::vector<model::Constraint>& to, const hcl::BodyBlock& from, Decoder& d);
void read_affinity(std::vector<model::AffinitySpec>& to, const hcl::BodyBlock& from, Decoder& d);
void read_vault(Box<model::VaultSpec>& to, const hcl::BodyBlock& from, Decoder& d);

template <class T>
void add_placement(Rules& rules, bool with_spread) {
    rules.blocks.push_back(
        {"constraint",
         {},
         Times::Many,
         [](void* t, const hcl::BodyBlock& b, Decoder& d) {
             read_constraint(static_cast<T*>(t)->constraints, b, d);
         },
         &constraint_rules}
    );
    rules.blocks.push_back(
        {"affinity",
         {},
         Times::Many,
         [](void* t, const hcl::BodyBlock& b, Decoder& d) {
             read_affinity(static_cast<T*>(t)->affinities, b, d);
         },
         &affinity_rules}
    );
    if constexpr (requires(T t) { t.spreads; }) {
        if (with_spread) {
            rules.blocks.push_back(blocks("spread", &T::spreads, &spread_rules));
        }
    }
}

}  // namespace nl::jobspec
