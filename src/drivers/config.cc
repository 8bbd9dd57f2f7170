#include "drivers/config.h"

#include "base/saturate.h"
#include "base/strings.h"

#include <algorithm>
#include <charconv>
#include <numeric>

namespace nl::drivers {

std::optional<std::string> text_of(const Value& value) {
    if (const std::string* text = value.as_string()) {
        return *text;
    }
    if (const std::int64_t* number = value.as_int()) {
        return std::to_string(*number);
    }
    if (const bool* flag = value.as_bool()) {
        return *flag ? "true" : "false";
    }
    if (const double* number = value.as_double()) {
        return fmt::format("{}", *number);
    }
    return std::nullopt;
}

namespace detail {
namespace {

/// The option nearest to a mistyped one, as "; is \"x\" meant?", or "".
std::string nearest(std::string_view word, std::span<const OptionField> known) {
    constexpr std::size_t kFarthest = 2;
    std::string_view best;
    std::size_t least = kFarthest + 1;
    for (const OptionField& one : known) {
        const std::size_t d = strings::edit_distance(word, one.name);
        if (d < least) {
            least = d;
            best = one.name;
        }
    }
    return best.empty() ? "" : fmt::format("; did you mean \"{}\"?", best);
}

}  // namespace

OptionPlace OptionPlace::inside(std::string_view name) const {
    return {(path.empty() ? "" : path + ".").append(name), owner};
}

std::unexpected<Error> wrong_option(const OptionPlace& place, std::string_view wanted) {
    return fail(ErrorCode::InvalidArgument, "config: {} must be {}", place.path, wanted);
}

Result<void> read_fields(
    const ValueMap& map,
    std::span<const OptionField> fields,
    std::span<const std::string_view> required,
    const OptionPlace& place
) {
    for (const OptionField& one : fields) {
        if (const auto at = map.find(one.name); at != map.end() && !at->second.is_null()) {
            NL_TRY_VOID(one.read(at->second, one.field, place.inside(one.name)));
        }
    }
    for (const auto& [key, value] : map) {
        if (std::ranges::find(fields, key, &OptionField::name) == fields.end()) {
            return fail(
                ErrorCode::InvalidArgument,
                "config: unknown option \"{}\" in {}{}",
                place.inside(key).path,
                place.owner,
                nearest(key, fields)
            );
        }
    }
    for (const std::string_view name : required) {
        const auto at = map.find(name);
        if (at == map.end() || at->second.is_null() || at->second == Value("")) {
            return fail(
                ErrorCode::InvalidArgument,
                "config: missing required argument \"{}\"",
                place.inside(name).path
            );
        }
    }
    return {};
}

Result<void> read_maps(
    const Value& value, void* out, const OptionPlace& place, std::string_view wanted, ReadMap read
) {
    const Value::List* list = value.as_list();
    for (const Value& item : list != nullptr ? std::span(*list) : std::span(&value, 1)) {
        if (item.as_map() == nullptr) {
            return wrong_option(place, wanted);
        }
        NL_TRY_VOID(read(*item.as_map(), out, place));
    }
    return {};
}

Result<void> read_one_map(const Value& value, void* out, const OptionPlace& place, ReadMap read) {
    if (value.as_list() != nullptr && value.as_list()->size() > 1) {
        return wrong_option(place, "one block");
    }
    return read_maps(value, out, place, "one block", read);
}

Result<void> read_option(const Value& value, Value& out, const OptionPlace& /*place*/) {
    out = value;
    return {};
}

Result<void> read_option(const Value& value, bool& out, const OptionPlace& place) {
    const std::string text = text_of(value).value_or("");
    out = text == "true" || text == "1";
    if (!out && text != "false" && text != "0") {
        return wrong_option(place, "true or false");
    }
    return {};
}

Result<void> read_option(const Value& value, std::string& out, const OptionPlace& place) {
    auto text = text_of(value);
    if (!text) {
        return wrong_option(place, "a string");
    }
    out = std::move(*text);
    return {};
}

Result<void> read_option(const Value& value, Duration& out, const OptionPlace& place) {
    if (const std::int64_t* ns = value.as_int()) {
        out = clamp_duration(nanoseconds(*ns));
        return {};
    }
    const auto parsed = parse_duration(text_of(value).value_or(""));
    if (!parsed || parsed->ns < 0) {
        return wrong_option(place, "a duration such as \"30s\"");
    }
    out = *parsed;
    return {};
}

Result<void> read_option(const Value& value, std::int64_t& out, const OptionPlace& place) {
    const std::string text = text_of(value).value_or("");
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
    if (error != std::errc{} || end != text.data() + text.size()) {
        return wrong_option(place, "a whole number");
    }
    return {};
}

Result<void> read_option(const Value& value, double& out, const OptionPlace& place) {
    const double* number = value.as_double();
    const std::int64_t* whole = value.as_int();
    if (number == nullptr && whole == nullptr) {
        return wrong_option(place, "a number");
    }
    out = number != nullptr ? *number : static_cast<double>(*whole);
    return {};
}

Result<void> read_option(
    const Value& value, std::vector<std::string>& out, const OptionPlace& place
) {
    if (value.as_list() == nullptr) {
        return wrong_option(place, "a list of strings");
    }
    for (const Value& item : *value.as_list()) {
        auto text = text_of(item);
        if (!text) {
            return wrong_option(place, "a list of strings");
        }
        out.push_back(std::move(*text));
    }
    return {};
}

}  // namespace detail
}  // namespace nl::drivers
