#include "wire/json_type.h"

#include "base/letters.h"
#include "model/job/task.h"
#include "wire/json.h"
#include "wire/names.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

namespace nl::wire {
namespace {

/// Go's word for what a JSON value is, for error texts.
std::string_view json_kind(const Value& v) {
    if (v.is_null()) {
        return "null";
    }
    if (v.as_bool() != nullptr) {
        return "bool";
    }
    if (v.as_int() != nullptr || v.as_double() != nullptr) {
        return "number";
    }
    if (v.as_string() != nullptr) {
        return "string";
    }
    return v.as_list() != nullptr ? "array" : "object";
}

bool less_fold(std::string_view a, std::string_view b) {
    const auto lower = [](char c) { return lower_case(c); };
    return std::ranges::lexicographical_compare(a, b, {}, lower, lower);
}

bool is_upper(char c) {
    return c >= 'A' && c <= 'Z';
}

/// "LTarget" is l_target, "SizeMB" is size_mb.
std::string selector_name(std::string_view name) {
    std::string out;
    for (std::size_t i = 0; i < name.size(); ++i) {
        const bool upper = is_upper(name[i]);
        const bool begins = upper && i > 0 &&
                            (!is_upper(name[i - 1]) ||
                             (i + 1 < name.size() && name[i + 1] >= 'a' && name[i + 1] <= 'z'));
        if (begins) {
            out += '_';
        }
        out += lower_case(name[i]);
    }
    return out;
}

/// A number in the model that is a boolean in JSON.
class NumberAsBool final : public JsonType {
public:
    void append(std::string& out, const void* object, bool, const JsonField*) const override {
        out += is_default(object) ? "false" : "true";
    }
    Value to_value(const void* object, bool, const JsonField*, ValueOptions) const override {
        return !is_default(object);
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        if (value.as_bool() == nullptr) {
            return json_mismatch(value, where, "bool");
        }
        *static_cast<std::int64_t*>(object) = *value.as_bool() ? 1 : 0;
        return {};
    }
    bool is_default(const void* object) const override {
        return *static_cast<const std::int64_t*>(object) == 0;
    }
    std::string schema(JsonSchemas&, bool) const override { return "{\"type\":\"boolean\"}"; }
};

/// A duration in text that is "" while it is none, as the leeways of auth methods are.
class TextOrNothing final : public JsonType {
public:
    explicit TextOrNothing(const JsonType& duration) : duration_(duration) {}

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override {
        if (is_default(object)) {
            out += "\"\"";
        } else {
            duration_.append(out, object, written, how);
        }
    }
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override {
        return is_default(object) ? Value("") : duration_.to_value(object, written, how, options);
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        return duration_.read(value, object, where);
    }
    bool is_default(const void* object) const override { return duration_.is_default(object); }
    std::string schema(JsonSchemas& all, bool duration_text) const override {
        return duration_.schema(all, duration_text);
    }

private:
    const JsonType& duration_;
};

/// Box, std::optional and std::shared_ptr: null or what they hold.
class JsonNullable final : public JsonType {
public:
    JsonNullable(const codec::NullableType& shape, const JsonType& held)
        : shape_(shape), held_(held) {}

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override;
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override;
    Result<void> read(const Value& value, void* object, std::string_view where) const override;
    bool is_default(const void* object) const override;
    std::string schema(JsonSchemas& all, bool duration_text) const override;

private:
    const codec::NullableType& shape_;
    const JsonType& held_;
};

/// std::vector; an empty one is null unless its field says otherwise.
class JsonList final : public JsonType {
public:
    JsonList(const codec::ListType& shape, const JsonType& item) : shape_(shape), item_(item) {}

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override;
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override;
    Result<void> read(const Value& value, void* object, std::string_view where) const override;
    bool is_default(const void* object) const override;
    std::string schema(JsonSchemas& all, bool duration_text) const override;

private:
    const codec::ListType& shape_;
    const JsonType& item_;
};

/// std::map by text; an empty one is null unless its field says otherwise.
class JsonMap : public JsonType {
public:
    JsonMap(const codec::MapType& shape, const JsonType& item) : shape_(shape), item_(item) {}

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override;
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override;
    Result<void> read(const Value& value, void* object, std::string_view where) const override;
    bool is_default(const void* object) const override;
    std::string schema(JsonSchemas& all, bool duration_text) const override;

private:
    const codec::MapType& shape_;
    const JsonType& item_;
};

/// A struct with a field list.
class JsonStruct final : public JsonType {
public:
    explicit JsonStruct(const codec::StructType& type) : noun_(type.noun), written_(type.written) {}

    /// A step of its own, because a struct may hold itself.
    void add_fields(const codec::StructType& type, JsonTypes& types);

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override;
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override;
    Result<void> read(const Value& value, void* object, std::string_view where) const override;
    bool is_default(const void* object) const override;
    std::string schema(JsonSchemas& all, bool duration_text) const override;

private:
    /// Calls `visit(field, member, how)` for each field that is written. `member` is null where ""
    /// is written in its place.
    template <class Visit>
    void each_written(
        const void* object, bool all, const JsonField* how, ValueOptions options, Visit visit
    ) const;
    std::string_view name_of(std::size_t field) const { return fields_[field].name; }

    std::string_view noun_;
    bool written_;
    std::vector<JsonField> fields_;
    /// Positions in `fields_`, in the order of their names in lower case.
    std::vector<std::size_t> by_name_;
};

void JsonNullable::append(std::string& out, const void* object, bool written, const JsonField* how)
    const {
    if (const void* held = shape_.get(object); held != nullptr) {
        held_.append(out, held, written, how);
    } else {
        out += "null";
    }
}

Value JsonNullable::to_value(
    const void* object, bool written, const JsonField* how, ValueOptions options
) const {
    const void* held = shape_.get(object);
    return held != nullptr ? held_.to_value(held, written, how, options) : Value();
}

Result<void> JsonNullable::read(const Value& value, void* object, std::string_view where) const {
    shape_.reset(object);
    if (value.is_null()) {
        return {};
    }
    return held_.read(value, shape_.make(object), where);
}

bool JsonNullable::is_default(const void* object) const {
    return shape_.get(object) == nullptr;
}

/// Inside a map or list, an empty list was put there.
bool empty_list_is_null(const JsonField* how) {
    return how != nullptr && !how->empty_not_null;
}

bool empty_map_is_null(const JsonField* how) {
    return how == nullptr || !how->empty_not_null;
}

void JsonList::append(std::string& out, const void* object, bool written, const JsonField* how)
    const {
    std::size_t count = 0;
    const char* at = static_cast<const char*>(shape_.items(object, count));
    if (count == 0 && empty_list_is_null(how)) {
        out += "null";
        return;
    }
    const JsonType& type = item_;
    out += '[';
    for (std::size_t i = 0; i < count; ++i, at += shape_.stride) {
        if (i > 0) {
            out += ',';
        }
        type.append(out, at, written, nullptr);
    }
    out += ']';
}

Value JsonList::to_value(
    const void* object, bool written, const JsonField* how, ValueOptions options
) const {
    std::size_t count = 0;
    const char* at = static_cast<const char*>(shape_.items(object, count));
    if (count == 0 && empty_list_is_null(how) && !options.selector_names) {
        return {};
    }
    Value::List out;
    out.reserve(count);
    for (std::size_t i = 0; i < count; ++i, at += shape_.stride) {
        out.push_back(item_.to_value(at, written, nullptr, options));
    }
    return out;
}

Result<void> JsonList::read(const Value& value, void* object, std::string_view where) const {
    const Value::List* list = value.as_list();
    if (list == nullptr) {
        return json_mismatch(value, where, "[]");
    }
    char* item = shape_.start(object, list->size());
    const JsonType& type = item_;
    for (const Value& from : *list) {
        if (!from.is_null()) {
            NL_TRY_VOID(type.read(from, item, where));
        }
        item += shape_.stride;
    }
    return {};
}

bool JsonList::is_default(const void* object) const {
    std::size_t count = 0;
    shape_.items(object, count);
    return count == 0;
}

void JsonMap::append(std::string& out, const void* object, bool written, const JsonField* how)
    const {
    if (shape_.size(object) == 0 && empty_map_is_null(how)) {
        out += "null";
        return;
    }
    struct Context {
        std::string& out;
        const JsonType& type;
        bool written;
        bool first;
    } context{out, item_, written, true};
    out += '{';
    shape_.each(object, &context, [](void* raw, std::string_view key, const void* item) {
        Context& at = *static_cast<Context*>(raw);
        if (!at.first) {
            at.out += ',';
        }
        at.first = false;
        append_json_string(at.out, key);
        at.out += ':';
        at.type.append(at.out, item, at.written, nullptr);
    });
    out += '}';
}

Value JsonMap::to_value(
    const void* object, bool written, const JsonField* how, ValueOptions options
) const {
    if (shape_.size(object) == 0 && empty_map_is_null(how) && !options.selector_names) {
        return {};
    }
    struct Context {
        Value::Map out;
        const JsonType& type;
        bool written;
        ValueOptions options;
    } context{{}, item_, written, options};
    shape_.each(object, &context, [](void* raw, std::string_view key, const void* item) {
        Context& at = *static_cast<Context*>(raw);
        at.out.emplace_hint(
            at.out.end(), key, at.type.to_value(item, at.written, nullptr, at.options)
        );
    });
    return {std::move(context.out)};
}

Result<void> JsonMap::read(const Value& value, void* object, std::string_view where) const {
    const Value::Map* map = value.as_map();
    if (map == nullptr) {
        return json_mismatch(value, where, "map[string]");
    }
    shape_.clear(object);
    const JsonType& type = item_;
    for (const auto& [key, from] : *map) {
        void* item = shape_.put(object, std::string(key));
        if (!from.is_null()) {
            NL_TRY_VOID(type.read(from, item, where));
        }
    }
    return {};
}

bool JsonMap::is_default(const void* object) const {
    return shape_.size(object) == 0;
}

/// Whose durations as text are "" instead of "0s" while they are zero.
bool has_empty_durations(std::string_view noun) {
    return noun.starts_with("ACL") || noun == "VariableLock";
}

void JsonStruct::add_fields(const codec::StructType& type, JsonTypes& types) {
    const std::string_view noun = type.noun;
    fields_.reserve(type.fields.size());
    for (const codec::StructType::Field& member : type.fields) {
        if (is_internal(noun, member.name)) {
            continue;
        }
        JsonField field;
        field.name = json_name(noun, member.name);
        append_json_string(field.key, field.name);
        field.key += ':';
        field.written_name = written_name(noun, member.name);
        if (!field.written_name.empty()) {
            append_json_string(field.written_key, field.written_name);
            field.written_key += ':';
        }
        field.where = fmt::format("{}.{}", noun, field.name);
        field.offset = member.offset;
        field.type = number_as_bool(noun, member.name)
                         ? &types.keep(std::make_unique<NumberAsBool>())
                         : &types.of(*member.type);
        field.omit_empty = omits_empty(noun, member.name);
        field.addition = is_addition(noun, member.name);
        field.only_as_written = only_as_written(noun, member.name);
        field.duration_text = duration_as_text(noun, member.name);
        if (field.duration_text && noun == "ACLAuthMethodConfig") {
            field.type = &types.keep(std::make_unique<TextOrNothing>(*field.type));
        }
        field.empty_not_null = empty_not_null(noun, member.name);
        fields_.push_back(std::move(field));
    }
    by_name_.resize(fields_.size());
    std::iota(by_name_.begin(), by_name_.end(), 0);
    std::ranges::sort(by_name_, less_fold, [this](std::size_t i) { return name_of(i); });
}

template <class Visit>
void JsonStruct::each_written(
    const void* object, bool all, const JsonField* how, ValueOptions options, Visit visit
) const {
    const bool no_nulls = how != nullptr && how->empty_not_null;
    const auto* fields = options.only_fields;
    for (const JsonField& field : fields_) {
        if ((field.only_as_written && !all) || (field.written_key.empty() && all)) {
            continue;
        }
        if (fields != nullptr && std::ranges::find(*fields, field.name) == fields->end()) {
            continue;
        }
        const void* member = static_cast<const char*>(object) + field.offset;
        // Who names a field wants to see that it is empty.
        const bool may_go = fields == nullptr && !options.selector_names &&
                            (field.addition || (field.omit_empty && !all));
        if (may_go && field.type->is_default(member)) {
            continue;
        }
        const bool is_blank =
            field.duration_text && has_empty_durations(noun_) && field.type->is_default(member);
        // Without its field an empty list is one.
        const bool is_list = no_nulls && !field.duration_text;
        visit(field, is_blank ? nullptr : member, is_list ? nullptr : &field);
    }
}

void JsonStruct::append(std::string& out, const void* object, bool written, const JsonField* how)
    const {
    const bool all = written || written_;
    bool first = true;
    out += '{';
    each_written(object, all, how, {}, [&](const JsonField& field, const void* member, const JsonField* as) {
        if (!first) {
            out += ',';
        }
        first = false;
        out += all ? field.written_key : field.key;
        if (member == nullptr) {
            out += "\"\"";
        } else {
            field.type->append(out, member, all, as);
        }
    });
    out += '}';
}

Value JsonStruct::to_value(
    const void* object, bool written, const JsonField* how, ValueOptions options
) const {
    const bool all = written || written_;
    const ValueOptions nested{.selector_names = options.selector_names};
    Value::Map out;
    each_written(object, all, how, options, [&](const JsonField& field, const void* member, const JsonField* as) {
        out.insert_or_assign(
            options.selector_names ? selector_name(field.name)
                                   : (all ? field.written_name : field.name),
            member == nullptr ? Value("") : field.type->to_value(member, all, as, nested)
        );
    });
    return out;
}

Result<void> JsonStruct::read(const Value& value, void* object, std::string_view where) const {
    const Value::Map* map = value.as_map();
    if (map == nullptr) {
        return json_mismatch(value, where, noun_);
    }
    // By field. The spelling of the documentation counts before others, and of those the last.
    std::vector<const Value*> found(fields_.size());
    for (const auto& [key, item] : *map) {
        auto at = std::ranges::lower_bound(
            by_name_, std::string_view(key), less_fold, [this](std::size_t i) { return name_of(i); }
        );
        for (; at != by_name_.end() && !less_fold(key, name_of(*at)); ++at) {
            const Value*& member = found[*at];
            if (member == nullptr || key == name_of(*at) || !map->contains(name_of(*at))) {
                member = &item;
            }
        }
    }
    for (std::size_t i = 0; i < fields_.size(); ++i) {
        const JsonField& field = fields_[i];
        if (found[i] != nullptr && !found[i]->is_null()) {
            NL_TRY_VOID(
                field.type->read(*found[i], static_cast<char*>(object) + field.offset, field.where)
            );
        }
    }
    return {};
}

bool JsonStruct::is_default(const void* /*object*/) const {
    // A nested struct is written even when all of it is zero, as Go's omitempty does.
    return false;
}

std::string JsonNullable::schema(JsonSchemas& all, bool duration_text) const {
    return "{\"nullable\":true,\"allOf\":[" + held_.schema(all, duration_text) + "]}";
}

std::string JsonList::schema(JsonSchemas& all, bool /*duration_text*/) const {
    return "{\"type\":\"array\",\"nullable\":true,\"items\":" + item_.schema(all, false) + "}";
}

std::string JsonMap::schema(JsonSchemas& all, bool /*duration_text*/) const {
    return "{\"type\":\"object\",\"nullable\":true,\"additionalProperties\":" +
           item_.schema(all, false) + "}";
}

std::string JsonStruct::schema(JsonSchemas& all, bool /*duration_text*/) const {
    if (all.emplace(noun_, "").second) {
        std::string properties;
        for (const JsonField& field : fields_) {
            if (!properties.empty()) {
                properties += ',';
            }
            properties += field.key;
            properties += field.type->schema(all, field.duration_text);
        }
        all.find(noun_)->second = "{\"type\":\"object\",\"properties\":{" + properties + "}}";
    }
    return fmt::format("{{\"$ref\":\"#/components/schemas/{}\"}}", noun_);
}

/// The lifecycles of an allocation's tasks: Nomad names each task, and writes null for one that has
/// none.
class LifecyclesByTask final : public JsonMap {
public:
    LifecyclesByTask(const codec::MapType& shape, const JsonType& item)
        : JsonMap(shape, item), lifecycle_(item) {}

    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override {
        const auto& lifecycles = *static_cast<const Map<model::TaskLifecycleConfig>*>(object);
        if (lifecycles.empty()) {
            JsonMap::append(out, object, written, how);
            return;
        }
        char before = '{';
        for (const auto& [task, lifecycle] : lifecycles) {
            out += std::exchange(before, ',');
            append_json_string(out, task);
            out += ':';
            if (lifecycle.hook.empty()) {
                out += "null";
            } else {
                lifecycle_.append(out, &lifecycle, written, nullptr);
            }
        }
        out += '}';
    }
    Value to_value(const void* object, bool written, const JsonField* how, ValueOptions options)
        const override {
        Value out = JsonMap::to_value(object, written, how, options);
        for (const auto& [task, lifecycle] : *static_cast<const Map<model::TaskLifecycleConfig>*>(object)) {
            if (lifecycle.hook.empty()) {
                out.as_map()->insert_or_assign(task, Value());
            }
        }
        return out;
    }
    std::string schema(JsonSchemas& all, bool duration_text) const override {
        return "{\"type\":\"object\",\"nullable\":true,\"additionalProperties\":{\"nullable\":true,"
               "\"allOf\":[" +
               lifecycle_.schema(all, duration_text) + "]}}";
    }

private:
    const JsonType& lifecycle_;
};

/// The form of all but structs.
std::unique_ptr<JsonType> make_form(const codec::Type& type, JsonTypes& types) {
    if (type.category == codec::Category::List) {
        const auto& list = static_cast<const codec::ListType&>(type);
        return std::make_unique<JsonList>(list, types.of(list.item()));
    }
    if (type.category == codec::Category::Map) {
        const auto& map = static_cast<const codec::MapType&>(type);
        if (&map.item() == &codec::struct_type<model::TaskLifecycleConfig>()) {
            return std::make_unique<LifecyclesByTask>(map, types.of(map.item()));
        }
        return std::make_unique<JsonMap>(map, types.of(map.item()));
    }
    if (type.category == codec::Category::Nullable) {
        const auto& nullable = static_cast<const codec::NullableType&>(type);
        return std::make_unique<JsonNullable>(nullable, types.of(nullable.held()));
    }
    return json_scalar(type);
}

}  // namespace

std::unexpected<Error> json_mismatch(
    const Value& value, std::string_view where, std::string_view wanted
) {
    return fail(
        ErrorCode::InvalidArgument,
        "json: cannot unmarshal {} into Go struct field {} of type {}",
        json_kind(value),
        where,
        wanted
    );
}

const JsonType& JsonTypes::of(const codec::Type& type) {
    if (const auto found = made_.find(&type); found != made_.end()) {
        return *found->second;
    }
    if (type.category != codec::Category::Struct) {
        const JsonType& form = keep(make_form(type, *this));
        made_[&type] = &form;
        return form;
    }
    const auto& fields = static_cast<const codec::StructType&>(type);
    auto owned = std::make_unique<JsonStruct>(fields);
    JsonStruct& form = *owned;
    made_[&type] = &keep(std::move(owned));
    form.add_fields(fields, *this);
    return form;
}

const JsonType& JsonTypes::keep(std::unique_ptr<JsonType> type) {
    return *owned_.emplace_back(std::move(type));
}

namespace detail {

Forms make_forms(const codec::Type& type) {
    auto* owner = new JsonTypes;
    return {owner, &owner->of(type)};
}

void append(std::string& out, const JsonType& type, const void* object) {
    type.append(out, object, false, nullptr);
}

Value to_value(const JsonType& type, const void* object, ValueOptions options) {
    return type.to_value(object, false, nullptr, options);
}

Result<void> read(const Value& value, const JsonType& type, void* object, std::string_view noun) {
    return type.read(value, object, noun);
}

Result<void> read(
    std::string_view text, const JsonType& type, void* object, std::string_view noun
) {
    NL_TRY(const Value value, parse_json(text));
    return type.read(value, object, noun);
}

}  // namespace detail
}  // namespace nl::wire
