#pragma once
// JSON of everything with a field list. Writing gives every field (see names.h for those that are
// left out); reading matches keys whatever their case, ignores unknown ones, and takes null for
// absent, as Go's encoding/json does for Nomad. A struct needs no registration: its JSON form is
// made at first use from the table that base/codec.h has of it.

#include "base/codec.h"
#include "base/error.h"
#include "base/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::wire {

class JsonType;
class JsonTypes;

/// Selects other forms of what `to_value` returns.
struct ValueOptions {
    /// If set, the outermost object has only these fields (by their JSON names), even empty ones. A
    /// filter reads one or two fields of each row, and converting the others would be most of its
    /// work.
    const std::vector<std::string>* only_fields{nullptr};
    /// Uses the names that policies select by: `task_groups` for TaskGroups, `size_mb` for SizeMB.
    /// No field is omitted, and empty lists and maps are not null.
    bool selector_names{false};
};

namespace detail {

/// The JSON form of a type, and the owner of the forms of all that it holds.
struct Forms {
    const JsonTypes* owner;
    const JsonType* outermost;
};
Forms make_forms(const codec::Type& type);

/// Each outermost type has forms of its own, since sharing them would need a lock. They are never
/// destroyed: other threads may still write JSON while the program ends.
template <class T>
const JsonType& json_type() {
    static const Forms kForms = make_forms(codec::type_of<T>());
    return *kForms.outermost;
}

void append(std::string& out, const JsonType& type, const void* object);
Value to_value(const JsonType& type, const void* object, ValueOptions options);
Result<void> read(const Value& value, const JsonType& type, void* object, std::string_view noun);
Result<void> read(std::string_view text, const JsonType& type, void* object, std::string_view noun);

}  // namespace detail

template <class T>
void append_json(std::string& out, const T& object) {
    detail::append(out, detail::json_type<T>(), &object);
}

/// Compact JSON text.
template <class T>
std::string to_json(const T& object) {
    std::string out;
    append_json(out, object);
    return out;
}

/// A JSON array; [] when empty.
template <class T>
std::string to_json(const std::vector<T>& list) {
    std::string out = "[";
    for (const T& item : list) {
        if (out.size() > 1) {
            out += ',';
        }
        append_json(out, item);
    }
    out += ']';
    return out;
}

/// The same tree as to_json writes, as a value: what filter expressions look at.
template <class T>
Value to_value(const T& object, ValueOptions options = {}) {
    return detail::to_value(detail::json_type<T>(), &object, options);
}

/// Errors: InvalidArgument, worded as Go's decoder does and naming the field.
template <class T>
Result<T> from_value(const Value& value) {
    T object{};
    NL_TRY_VOID(detail::read(value, detail::json_type<T>(), &object, T::kNlTypeName));
    return object;
}

template <class T>
Result<T> from_json(std::string_view text) {
    T object{};
    NL_TRY_VOID(detail::read(text, detail::json_type<T>(), &object, T::kNlTypeName));
    return object;
}

}  // namespace nl::wire
