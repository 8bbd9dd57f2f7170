#pragma once
// Reads a driver's block of a task, or a plugin's block of the agent, into a struct with a field
// list: parsing, validation, wording of errors and documentation come from the one list. Values are
// taken as HCL and JSON clients send them: a block is a list with one map, a number may stand for a
// string and back. An unknown option is refused. The structs of tasks, and how any
// of them names its options and says what is required: jobspec/driver_configs.h.

#include "base/codec.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/time.h"
#include "base/value.h"
#include "jobspec/driver_configs.h"

#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// A scalar as a command line takes it. nullopt for lists, maps and null.
std::optional<std::string> text_of(const Value& value);

namespace detail {

/// Where a value stands, for messages.
struct OptionPlace {
    /// "mount.bind_options"; empty for the whole block.
    std::string path;
    std::string_view owner;

    OptionPlace inside(std::string_view name) const;
};

/// A field of a struct, without its type, so that one loop reads all structs.
struct OptionField {
    std::string_view name;
    void* field;
    Result<void> (*read)(const Value& value, void* field, const OptionPlace& place);
};

Result<void> read_fields(
    const ValueMap& map,
    std::span<const OptionField> fields,
    std::span<const std::string_view> required,
    const OptionPlace& place
);

using ReadMap = Result<void> (*)(const ValueMap& map, void* out, const OptionPlace& place);
/// Of a map, or of each of a list of them. `wanted` is what else it must be, for the error.
Result<void> read_maps(
    const Value& value, void* out, const OptionPlace& place, std::string_view wanted, ReadMap read
);
/// Of a map, or of a list of one at most.
Result<void> read_one_map(const Value& value, void* out, const OptionPlace& place, ReadMap read);
std::unexpected<Error> wrong_option(const OptionPlace& place, std::string_view wanted);

Result<void> read_option(const Value& value, Value& out, const OptionPlace& place);
Result<void> read_option(const Value& value, bool& out, const OptionPlace& place);
Result<void> read_option(const Value& value, std::string& out, const OptionPlace& place);
Result<void> read_option(const Value& value, Duration& out, const OptionPlace& place);
Result<void> read_option(const Value& value, std::int64_t& out, const OptionPlace& place);
Result<void> read_option(const Value& value, double& out, const OptionPlace& place);
Result<void> read_option(
    const Value& value, std::vector<std::string>& out, const OptionPlace& place
);

template <class T>
Result<void> read_field(const Value& value, void* field, const OptionPlace& place) {
    return read_option(value, *static_cast<T*>(field), place);
}

template <class T>
Result<void> read_struct(const ValueMap& map, T& out, const OptionPlace& place) {
    std::vector<OptionField> fields;
    visit_fields(out, [&]<class Member>(FieldInfo info, Member& member) {
        fields.push_back({jobspec::option_name(info.name), &member, read_field<Member>});
    });
    if constexpr (requires { T::kRequired; }) {
        return read_fields(map, fields, T::kRequired, place);
    } else {
        return read_fields(map, fields, {}, place);
    }
}

template <HasFields T>
Result<void> read_option(const Value& value, T& out, const OptionPlace& place) {
    if (value.as_map() == nullptr) {
        return wrong_option(place, "a block");
    }
    return read_struct(*value.as_map(), out, place);
}

template <class T>
Result<void> read_option(const Value& value, std::optional<T>& out, const OptionPlace& place) {
    return read_option(value, out.emplace(), place);
}

template <class T>
Result<void> read_option(const Value& value, Box<T>& out, const OptionPlace& place) {
    const ReadMap read = [](const ValueMap& map, void* box, const OptionPlace& at) {
        return read_struct(map, static_cast<Box<T>*>(box)->ensure(), at);
    };
    return read_one_map(value, &out, place, read);
}

template <HasFields T>
Result<void> read_option(const Value& value, std::vector<T>& out, const OptionPlace& place) {
    const ReadMap add = [](const ValueMap& map, void* list, const OptionPlace& at) {
        return read_struct(map, static_cast<std::vector<T>*>(list)->emplace_back(), at);
    };
    return read_maps(value, &out, place, "a block", add);
}

template <class T>
Result<void> read_option(const Value& value, Map<T>& out, const OptionPlace& place) {
    const ReadMap add = [](const ValueMap& map, void* all, const OptionPlace& at) -> Result<void> {
        for (const auto& [key, item] : map) {
            T& one = (*static_cast<Map<T>*>(all))[key] = T{};
            NL_TRY_VOID(read_option(item, one, at.inside(key)));
        }
        return {};
    };
    return read_maps(value, &out, place, "a map", add);
}

}  // namespace detail

/// `owner` is "driver exec" or "plugin \"docker\"". Errors: InvalidArgument.
template <class T>
Result<T> read_config(std::string_view owner, const ValueMap& map) {
    T out{};
    NL_TRY_VOID(detail::read_struct(map, out, {"", owner}));
    return out;
}

}  // namespace nl::drivers
