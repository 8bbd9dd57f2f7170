// By default, job files use a field's C++ name. A plain value is an argument, a struct is a block,
// and a list or map of structs is a repeated block with a singular name. A string map can be
// either, and a free-form map is a block without a schema. The tables below list the exceptions.

#include "jobspec/hcl/rules.h"

#include "base/check.h"
#include "jobspec/hcl/decoder.h"
#include "jobspec/hcl/special_rules.h"

#include <algorithm>
#include <span>

namespace nl::jobspec {
namespace {

struct Exception {
    std::string_view noun;
    std::string_view field;
    std::string_view name{};
};

constexpr Exception kRenamedInFiles[] = {
    {"Job", "affinities", "affinity"},
    {"Job", "task_groups", "group"},
    {"Job", "parameterized_job", "parameterized"},
    {"PeriodicConfig", "spec", "cron"},
    {"PeriodicConfig", "specs", "crons"},
    {"Spread", "spread_target", "target"},
    {"TaskGroup", "affinities", "affinity"},
    {"TaskGroup", "restart_policy", "restart"},
    {"TaskGroup", "reschedule_policy", "reschedule"},
    {"EphemeralDisk", "size_mb", "size"},
    {"NetworkResource", "dynamic_ports", "port"},
    {"NetworkResource", "reserved_ports", "reserved_ports"},
    {"Port", "value", "static"},
    {"Task", "affinities", "affinity"},
    {"Task", "csi_plugin_config", "csi_plugin"},
    {"Task", "identities", "identity"},
    {"Task", "log_config", "logs"},
    {"Task", "restart_policy", "restart"},
    {"Task", "scaling_policies", "scaling"},
    {"LogConfig", "max_file_size_mb", "max_file_size"},
    {"Resources", "disk_mb", "disk"},
    {"Resources", "memory_mb", "memory"},
    {"Resources", "memory_max_mb", "memory_max"},
    {"Resources", "secrets_mb", "secrets"},
    {"RequestedDevice", "affinities", "affinity"},
    {"TaskArtifact", "getter_headers", "headers"},
    {"TaskArtifact", "getter_insecure", "insecure"},
    {"TaskArtifact", "getter_mode", "mode"},
    {"TaskArtifact", "getter_options", "options"},
    {"TaskArtifact", "getter_source", "source"},
    {"TaskArtifact", "relative_dest", "destination"},
    {"Template", "dest_path", "destination"},
    {"Template", "embedded_tmpl", "data"},
    {"Template", "envvars", "env"},
    {"Template", "err_missing_key", "error_on_missing_key"},
    {"Template", "left_delim", "left_delimiter"},
    {"Template", "right_delim", "right_delimiter"},
    {"Template", "source_path", "source"},
    {"WorkloadIdentity", "audience", "aud"},
    {"Service", "port_label", "port"},
    {"Service", "task_name", "task"},
    {"ServiceCheck", "port_label", "port"},
    {"ServiceCheck", "task_name", "task"},
    {"SidecarTask", "identities", "identity"},
    {"SidecarTask", "log_config", "logs"},
    {"ConsulProxy", "upstreams", "upstreams"},
    {"ConsulGatewayProxy", "envoy_gateway_bind_addresses", "envoy_gateway_bind_addresses"},
};

/// Fields that servers or commands set, or that are derived from other fields.
constexpr Exception kNotInFiles[] = {
    {"Job", "backfill_parallel"},
    {"Job", "consul_namespace"},
    {"Job", "create_index"},
    {"Job", "dispatch_idempotency_token"},
    {"Job", "dispatched"},
    {"Job", "job_modify_index"},
    {"Job", "modify_index"},
    {"Job", "nomad_token_id"},
    {"Job", "parent_id"},
    {"Job", "payload"},
    {"Job", "stable"},
    {"Job", "status"},
    {"Job", "status_description"},
    {"Job", "stop"},
    {"Job", "submit_time"},
    {"Job", "vault_namespace"},
    {"Job", "version"},
    {"Job", "version_tag"},
    {"PeriodicConfig", "spec_type"},
    {"Resources", "millicores"},
    {"ScalingPolicy", "create_index"},
    {"ScalingPolicy", "id"},
    {"ScalingPolicy", "modify_index"},
    {"ScalingPolicy", "namespace_"},
    {"ScalingPolicy", "target"},
    {"Service", "namespace_"},
    {"Task", "identity"},
};

/// Written as the label of their block.
constexpr Exception kLabels[] = {
    {"Action", "name", "name"},
    {"ConsulGatewayBindAddress", "name", "name"},
    {"MultiregionRegion", "name", "name"},
    {"Port", "label", "label"},
    {"RequestedDevice", "name", "name"},
    {"Secret", "name", "name"},
    {"SpreadTarget", "value", "name"},
    {"Task", "name", "name"},
    {"TaskGroup", "name", "name"},
    {"VolumeRequest", "name", "name"},
};

constexpr Exception kRequired[] = {
    {"Action", "command"},
    {"TaskLifecycleConfig", "hook"},
};

/// Ties between spelling suggestions go to the first name in the table. These names are moved after
/// the other fields of their struct, in this order.
constexpr Exception kSuggestedLast[] = {
    {"EphemeralDisk", "sticky"},
    {"Job", "meta"},
    {"NetworkResource", "dns"},
    {"NetworkResource", "cni"},
    {"ScalingPolicy", "type"},
    {"Service", "task_name"},
    {"Service", "kind"},
    {"Service", "meta"},
    {"SidecarTask", "env"},
    {"SidecarTask", "meta"},
    {"Task", "env"},
    {"Task", "meta"},
    {"Task", "after"},
    {"TaskGroup", "meta"},
};

const Exception* exception_for(
    std::span<const Exception> table, std::string_view noun, const Field& field
) {
    const auto found = std::ranges::find_if(table, [&](const Exception& e) {
        return e.noun == noun && e.field == field.name;
    });
    return found == table.end() ? nullptr : &*found;
}

bool holds_many(const Shape& shape) {
    return shape.kind == Shape::Kind::List || shape.kind == Shape::Kind::Map;
}

std::string_view name_in_files(std::string_view noun, const Field& field) {
    if (const Exception* other = exception_for(kRenamedInFiles, noun, field)) {
        return other->name;
    }
    std::string_view name = field.name;
    // A trailing underscore only keeps a field's name apart from a C++ keyword.
    if (name.ends_with(holds_many(*field.shape) ? 's' : '_')) {
        name.remove_suffix(1);
    }
    return name;
}

template <class T>
void read_value(const ArgumentRule& rule, void* owner, const hcl::BodyAttribute& from, Decoder& d) {
    T& field = field_of<T>(rule, owner);
    const bool given = d.assign(from, field);
    if constexpr (kIsVector<T> || kIsStringMap<T>) {
        if (given && field.empty() && from.name == "allow") {
            // It would be stored like an omitted list, which allows the whole namespace.
            d.error(
                "Empty allow list",
                "List at least one caller, such as \"job:NAME\" for the job itself.",
                from.name_range
            );
        } else if (given && field.empty()) {
            d.note_empty(rule.field->written_name, kIsStringMap<T>);
        }
    }
}

template <class T>
void read_map(const BlockRule& rule, void* owner, const hcl::BodyBlock& from, Decoder& d) {
    T& field = field_of<T>(rule, owner);
    d.assign(from.body, field);
    if (field.empty()) {
        d.note_empty(rule.field->written_name, true);
    }
}

/// How a plain value is read: as an argument, as a block, or as either.
struct PlainReaders {
    Shape::Kind kind;
    ArgumentRule::Reader argument{nullptr};
    ArgumentRule::Reader optional_argument{nullptr};
    BlockRule::Reader block{nullptr};
};

using StringListMap = Map<std::vector<std::string>>;

constexpr PlainReaders kPlainReaders[] = {
    {Shape::Kind::Flag, read_value<bool>, read_value<Opt<bool>>},
    {Shape::Kind::Whole, read_value<std::int64_t>, read_value<Opt<std::int64_t>>},
    {Shape::Kind::Time, read_value<Duration>, read_value<Opt<Duration>>},
    {Shape::Kind::Text, read_value<std::string>, read_value<Opt<std::string>>},
    {Shape::Kind::Free, read_value<Value>},
    {Shape::Kind::Texts, read_value<std::vector<std::string>>},
    {Shape::Kind::Integers, read_value<std::vector<std::int64_t>>},
    {Shape::Kind::Dependencies, read_value<std::vector<model::Dependency>>},
    {Shape::Kind::TextMap, read_value<StringMap>, nullptr, read_map<StringMap>},
    {Shape::Kind::StringListMap, read_value<StringListMap>, nullptr, read_map<StringListMap>},
    {Shape::Kind::FreeMap, nullptr, nullptr, read_map<ValueMap>},
};

void add_plain_rules(std::string_view noun, const Field& field, Rules& to) {
    const bool is_optional = field.shape->kind == Shape::Kind::Optional;
    const Shape::Kind kind = is_optional ? field.shape->item->kind : field.shape->kind;
    const auto* readers = std::ranges::find(kPlainReaders, kind, &PlainReaders::kind);
    // A field that job files cannot express must be listed in kNotInFiles.
    NL_ASSERT(readers != std::end(kPlainReaders));
    NL_ASSERT(!is_optional || readers->optional_argument != nullptr);
    const std::string_view name = name_in_files(noun, field);
    if (readers->argument != nullptr) {
        to.arguments.push_back(
            {.name = name,
             .read = is_optional ? readers->optional_argument : readers->argument,
             .field = &field,
             .required = exception_for(kRequired, noun, field) != nullptr}
        );
    }
    if (readers->block != nullptr) {
        to.blocks.push_back({.type = name, .read = readers->block, .field = &field});
    }
}

void set_label(const Field& field, void* noun, const std::string& label) {
    NL_ASSERT(field.shape->kind == Shape::Kind::Text);
    *static_cast<std::string*>(field.in(noun)) = label;
}

}  // namespace

void read_struct_block(const BlockRule& rule, void* owner, const hcl::BodyBlock& from, Decoder& d) {
    const Shape& holder = *rule.field->shape;
    void* held = rule.field->in(owner);
    Place place{.field = rule.field->written_name};
    void* noun = nullptr;
    if (holder.list != nullptr) {
        place.in = Place::In::List;
        place.index = items_of(holder, held).count;
        noun = holder.list->add(held);
    } else if (holder.map != nullptr) {
        place.in = Place::In::Map;
        place.key = from.labels.at(0);
        noun = holder.map->put(held, std::string(place.key));
    } else {
        noun = holder.nullable->make(held);
    }
    const Decoder::Inside inside(d, std::move(place));
    if (rule.inside->label != nullptr) {
        set_label(*rule.inside->label, noun, from.labels.at(0));
    }
    d.read(*rule.inside, noun, from.body);
}

ArgumentRule& Rules::argument(std::string_view name) {
    const auto found = std::ranges::find(arguments, name, &ArgumentRule::name);
    NL_ASSERT(found != arguments.end());
    return *found;
}

BlockRule& Rules::block(std::string_view type) {
    const auto found = std::ranges::find(blocks, type, &BlockRule::type);
    NL_ASSERT(found != blocks.end());
    return *found;
}

void RuleBook::add_rule(std::string_view noun, const Field& field, Rules& to) {
    const Shape& shape = *field.shape;
    if (const Exception* label = exception_for(kLabels, noun, field)) {
        to.label = &field;
        to.label_name = label->name;
    } else if (shape.is_plain() || shape.kind == Shape::Kind::Optional) {
        add_plain_rules(noun, field, to);
    } else {
        NL_ASSERT(shape.item != nullptr);
        const Rules& inside = of(*shape.item);
        BlockRule rule{
            .type = name_in_files(noun, field),
            .read = inside.read,
            .field = &field,
            .times = holds_many(shape) ? Times::Many : Times::Once,
            .inside = &inside
        };
        if (inside.label != nullptr) {
            rule.labels.push_back(inside.label_name);
        }
        to.blocks.push_back(std::move(rule));
    }
}

const Rules& RuleBook::of(const Shape& noun) {
    const Rules*& known = by_struct_[&noun];
    if (known == nullptr) {
        Rules rules;
        for (const Field& field : noun.fields) {
            if (exception_for(kNotInFiles, noun.noun, field) == nullptr &&
                exception_for(kSuggestedLast, noun.noun, field) == nullptr) {
                add_rule(noun.noun, field, rules);
            }
        }
        for (const Exception& last : kSuggestedLast) {
            if (last.noun == noun.noun) {
                const Field* field = noun.field(last.field);
                NL_ASSERT(field != nullptr);
                add_rule(noun.noun, *field, rules);
            }
        }
        add_special_rules(noun.noun, rules, *this);
        known = &keep(std::move(rules));
    }
    return *known;
}

const Rules& RuleBook::keep(Rules rules) {
    return tables_.emplace_back(std::move(rules));
}

const Rules& job_rules() {
    static RuleBook book;
    static const Rules& kRules = book.of(job_spec_shape());
    return kRules;
}

}  // namespace nl::jobspec
