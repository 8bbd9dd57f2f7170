// Table-driven conversion of a decoded configuration file into the structs of config.h.
#include "agent/config/config_reader.h"

#include "agent/config/setting.h"
#include "agent/config/value_options.h"
#include "base/letters.h"
#include "base/saturate.h"
#include "base/strings.h"

#include <algorithm>

namespace nl::agent {
namespace {

/// Returns the closest known key, or "" if none is similar enough.
std::string_view nearest_key(std::string_view key, const TextList& known) {
    std::string_view nearest;
    std::size_t best = 1 + std::max<std::size_t>(2, key.size() / 3);
    for (const std::string_view candidate : known) {
        const std::size_t distance = strings::edit_distance(key, candidate);
        if (distance < best) {
            best = distance;
            nearest = candidate;
        }
    }
    return nearest;
}

// These conversions return nullopt for an incompatible type.

OptText as_text(const Value& value) {
    if (const std::int64_t* number = value.as_int()) {
        return std::to_string(*number);
    }
    return value.as_string() == nullptr ? OptText() : *value.as_string();
}

OptBool as_flag(const Value& value) {
    if (const bool* flag = value.as_bool()) {
        return *flag;
    }
    // HCL 1 accepts all of these.
    const std::string text = as_text(value).value_or("");
    if (text == "true" || text == "True" || text == "TRUE" || text == "1") {
        return true;
    }
    if (text == "false" || text == "False" || text == "FALSE" || text == "0") {
        return false;
    }
    return std::nullopt;
}

OptInt as_whole(const Value& value) {
    const std::string* text = value.as_string();
    if (text == nullptr || text->empty()) {
        return value.as_int() == nullptr ? OptInt() : *value.as_int();
    }
    std::int64_t number = 0;
    for (const char c : *text) {
        if (c < '0' || c > '9' || number > INT64_MAX / 100) {
            return std::nullopt;
        }
        number = number * 10 + (c - '0');
    }
    return number;
}

OptNumber as_number(const Value& value) {
    if (const std::int64_t* number = value.as_int()) {
        return static_cast<double>(*number);
    }
    return value.as_double() == nullptr ? OptNumber() : *value.as_double();
}

OptTime as_time(const Value& value) {
    if (const std::int64_t* number = value.as_int()) {
        return clamp_duration(Duration{*number});
    }
    if (value.as_string() == nullptr) {
        return std::nullopt;
    }
    const auto parsed = parse_duration(*value.as_string());
    return parsed ? *parsed : OptTime();
}

/// In maps such as `meta`, every scalar becomes a string.
OptText as_map_text(const Value& value) {
    if (const bool* flag = value.as_bool()) {
        return *flag ? "true" : "false";
    }
    return value.as_double() == nullptr ? as_text(value) : fmt::format("{}", *value.as_double());
}

/// Returns false unless the value is a list of strings.
bool append_texts(const Value& value, TextList& out) {
    if (value.as_list() == nullptr) {
        return false;
    }
    for (const Value& item : *value.as_list()) {
        if (item.as_string() == nullptr) {
            return false;
        }
        out.push_back(*item.as_string());
    }
    return true;
}

/// Key paths keep the spelling used in the file.
class ConfigReader {
public:
    ConfigReader(const KeyPlaces& places, TextList& warnings)
        : places_(places), warnings_(warnings) {}

    Result<void> read_block(
        SettingTable table,
        const Value& value,
        void* block,
        const std::string& path,
        bool has_label = false
    ) const {
        NL_TRY(const ValueMap map, as_block(value, path));
        for (const auto& [key, item] : map) {
            const std::string child = path.empty() ? key : path + "." + key;
            const Setting* setting = find_setting(table, key);
            if (setting != nullptr) {
                NL_TRY_VOID(read_setting(*setting, item, block, child));
                continue;
            }
            const TextList known = keys_of(table);
            if (const std::string_view nearest = nearest_key(key, known);
                !has_label || !nearest.empty()) {
                return unknown_key(child, nearest);
            }
            warnings_.push_back(fmt::format(
                "{}{} has no effect: {}",
                place(child),
                child,
                find_setting(table, "config") != nullptr
                    ? "plugin options belong in the config block"
                    : "unknown setting"
            ));
        }
        return {};
    }

private:
    Result<void> read_setting(
        const Setting& setting, const Value& value, void* block, const std::string& path
    ) const {
        const auto must_be = [&](bool is, std::string_view wanted) {
            return is ? Result<void>() : wrong(path, wanted);
        };
        const auto store = [&]<class T>(T given, std::string_view wanted) {
            *setting.field<T>(block) = given;
            return must_be(given.has_value(), wanted);
        };
        switch (setting.kind) {
            case SettingKind::Text:
                return store(as_text(value), "a string");
            case SettingKind::Flag:
                return store(as_flag(value), "true or false");
            case SettingKind::Whole:
                return store(as_whole(value), "a whole number");
            case SettingKind::Number:
                return store(as_number(value), "a number");
            case SettingKind::Time:
                return store(as_time(value), "a duration such as \"30s\" or \"1h\"");
            case SettingKind::List:
                return must_be(
                    append_texts(value, *setting.field<TextList>(block)), "a list of strings"
                );
            case SettingKind::TextMap:
                return read_text_map(value, *setting.field<StringMap>(block), path);
            case SettingKind::FreeForm:
                return read_free_form(setting, value, *setting.field<ValueMap>(block), path);
            case SettingKind::NamedFreeForm:
                return read_named(setting, value, *setting.field<Map<ValueMap>>(block), path);
            case SettingKind::Block:
                return read_block(
                    setting.inner.settings,
                    value,
                    setting.inner.ensure(setting.field(block), ""),
                    path
                );
            case SettingKind::Labelled:
                return read_labelled(setting.inner, value, setting.field(block), path);
            case SettingKind::Any:
                break;
        }
        return {};
    }

    Result<void> read_text_map(const Value& value, StringMap& out, const std::string& path) const {
        NL_TRY(const ValueMap map, as_block(value, path));
        for (const auto& [key, item] : map) {
            const OptText text = as_map_text(item);
            if (!text) {
                return wrong(path + "." + key, "a string");
            }
            out[key] = *text;
        }
        return {};
    }

    Result<void> read_free_form(
        const Setting& setting, const Value& value, ValueMap& out, const std::string& path
    ) const {
        NL_TRY(const ValueMap map, as_block(value, path));
        if (map.empty() && path == "consul") {
            // The presence of this block matters even if it is empty.
            out.try_emplace("name", std::string("default"));
        }
        // For backward compatibility, a block name with capitals accepts any key.
        const auto known = path == lower_case(path) ? keys_of(setting.notes.keys) : TextList();
        for (const auto& [key, item] : map) {
            if (std::ranges::find(known, lower_case(key)) != known.end()) {
                const SettingKind kind = find_setting(setting.notes.keys, key)->kind;
                if (const std::string_view wanted = type_mismatch(kind, item);
                    setting.notes.typed && !wanted.empty()) {
                    return wrong(path + "." + key, wanted);
                }
                out[lower_case(key)] = item;
                continue;
            }
            const std::string_view nearest = nearest_key(key, known);
            if (!known.empty() && (!nearest.empty() || !setting.notes.tolerant)) {
                return unknown_key(path + "." + key, nearest);
            }
            out[key] = item;
        }
        return {};
    }

    Result<void> read_named(
        const Setting& setting, const Value& value, Map<ValueMap>& out, const std::string& path
    ) const {
        const Value::List one{value};
        for (const Value& item : value.as_list() != nullptr ? *value.as_list() : one) {
            ValueMap block;
            NL_TRY_VOID(read_free_form(setting, item, block, path));
            const std::string name = text_option(block, "name");
            ValueMap& named = out[name.empty() ? "default" : name];
            // The later block takes precedence.
            block.merge(named);
            named = std::move(block);
        }
        return {};
    }

    Result<void> read_labelled(
        const InnerBlocks& inner, const Value& value, void* field, const std::string& path
    ) const {
        NL_TRY(const ValueMap map, as_block(value, path));
        for (const auto& [label, item] : map) {
            NL_TRY_VOID(read_block(
                inner.settings, item, inner.ensure(field, label), path + "." + label, true
            ));
        }
        return {};
    }

    /// A block comes as a map, or as a list of maps if it was written several times.
    Result<ValueMap> as_block(const Value& value, const std::string& path) const {
        if (const ValueMap* map = value.as_map()) {
            return *map;
        }
        if (value.as_list() == nullptr) {
            return wrong(path, "a block");
        }
        ValueMap merged;
        for (const Value& item : *value.as_list()) {
            NL_TRY(ValueMap later, as_block(item, path));
            later.merge(merged);
            merged = std::move(later);
        }
        return merged;
    }

    /// Returns a source location such as "agent.hcl:3,5: ", falling back to the enclosing block, or
    /// "".
    std::string place(std::string path) const {
        while (!places_.contains(path)) {
            if (!path.contains('.')) {
                return {};
            }
            path.resize(path.rfind('.'));
        }
        return places_.at(path) + ": ";
    }

    std::unexpected<Error> unknown_key(const std::string& path, std::string_view nearest) const {
        return fail(
            ErrorCode::InvalidArgument,
            "{}unknown configuration key \"{}\"{}",
            place(path),
            path,
            nearest.empty() ? "" : fmt::format("; did you mean \"{}\"?", nearest)
        );
    }

    std::unexpected<Error> wrong(const std::string& path, std::string_view wanted) const {
        return fail(ErrorCode::InvalidArgument, "{}\"{}\" must be {}", place(path), path, wanted);
    }

    const KeyPlaces& places_;
    TextList& warnings_;
};

}  // namespace

std::string_view type_mismatch(SettingKind kind, const Value& value) {
    TextList texts;
    const bool is_text = value.as_string() != nullptr;
    if (kind == SettingKind::Flag && value.as_bool() == nullptr && value != Value("true") &&
        value != Value("false")) {
        return "true or false";
    }
    if (kind == SettingKind::Whole && value.as_int() == nullptr) {
        return "a whole number";
    }
    if (kind == SettingKind::Text && !is_text) {
        return "a string";
    }
    if (kind == SettingKind::List && !is_text && !append_texts(value, texts)) {
        return "a string or a list of strings";
    }
    if (kind == SettingKind::FreeForm && value.as_map() == nullptr && value.as_list() == nullptr) {
        return "a block";
    }
    return "";
}

Result<Config> read_config(const Value& root, const KeyPlaces& places, TextList& warnings) {
    Config config;
    NL_TRY_VOID(ConfigReader(places, warnings).read_block(config_settings(), root, &config, ""));
    return config;
}

Result<Config> config_from_value(const Value& root, const KeyPlaces& places) {
    TextList warnings;
    return read_config(root, places, warnings);
}

}  // namespace nl::agent
