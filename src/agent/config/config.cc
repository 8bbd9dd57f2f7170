#include "agent/config/config.h"

#include "agent/config/known_settings.h"

#include <algorithm>
#include <span>
#include <vector>

namespace nl::agent {
namespace {

std::string_view key_of(FieldInfo info) {
    std::string_view name = info.name;
    while (name.ends_with('_')) {
        name.remove_suffix(1);
    }
    return name;
}

/// HCL 1 takes keys whatever their case.
bool same_key(std::string_view a, std::string_view b) {
    const auto lower = [](char c) {
        return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    };
    return std::ranges::equal(a, b, {}, lower, lower);
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) {
        row[j] = j;
    }
    for (std::size_t i = 1; i <= a.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t above = row[j];
            row[j] =
                std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
            diagonal = above;
        }
    }
    return row[b.size()];
}

template <class T>
void merge_into(T& base, const T& over);

class Decoder {
public:
    explicit Decoder(const Locator& locator) : locator_(locator) {}

    template <class T>
    Result<void> read(const Value& value, T& out, const std::string& path) {
        if constexpr (kIsBox<T>) {
            return read(value, out.ensure(), path);
        } else if constexpr (kIsOptional<T>) {
            typename T::value_type held{};
            NL_TRY_VOID(read(value, held, path));
            out = std::move(held);
            return {};
        } else if constexpr (std::is_same_v<T, std::string>) {
            return read_text(value, out, path);
        } else if constexpr (std::is_same_v<T, bool>) {
            return read_bool(value, out, path);
        } else if constexpr (std::is_same_v<T, std::int64_t>) {
            return read_int(value, out, path);
        } else if constexpr (std::is_same_v<T, double>) {
            return read_double(value, out, path);
        } else if constexpr (std::is_same_v<T, Duration>) {
            return read_duration(value, out, path);
        } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
            return read_list(value, out, path);
        } else if constexpr (std::is_same_v<T, StringMap>) {
            return read_string_map(value, out, path);
        } else if constexpr (std::is_same_v<T, ValueMap>) {
            NL_TRY(const Value::Map map, as_map(value, path));
            const std::span<const std::string_view> known = known_keys(path);
            for (const auto& [key, item] : map) {
                const auto same = std::ranges::find_if(known, [&](std::string_view one) {
                    return same_key(one, key);
                });
                if (!known.empty() && same == known.end()) {
                    const std::string_view nearest = nearest_to(key, known);
                    if (!nearest.empty() || !may_hold_unknown_keys(path)) {
                        return unknown_key(path + "." + key, nearest);
                    }
                }
                out.insert_or_assign(same == known.end() ? key : std::string(*same), item);
            }
            return {};
        } else if constexpr (std::is_same_v<T, Map<ValueMap>>) {
            return read_named(value, out, path);
        } else if constexpr (kIsStringMap<T>) {
            NL_TRY(const Value::Map map, as_map(value, path));
            for (const auto& [key, item] : map) {
                NL_TRY_VOID(read(item, out[key], path + "." + key));
            }
            return {};
        } else {
            return read_block(value, out, path);
        }
    }

private:
    template <class T>
    Result<void> read_block(const Value& value, T& out, const std::string& path) {
        NL_TRY(const Value::Map map, as_map(value, path));
        for (const auto& [key, item] : map) {
            bool known = false;
            Result<void> result;
            const std::string child = path.empty() ? key : path + "." + key;
            visit_fields(out, [&](FieldInfo info, auto& member) {
                if (!known && same_key(key_of(info), key)) {
                    known = true;
                    result = read(item, member, child);
                }
            });
            NL_TRY_VOID(result);
            if (!known) {
                return fail_unknown(out, key, child);
            }
        }
        return {};
    }

    template <class T>
    std::unexpected<Error> fail_unknown(
        const T& out, const std::string& key, const std::string& path
    ) const {
        std::vector<std::string_view> known;
        visit_fields(out, [&](FieldInfo info, const auto&) { known.push_back(key_of(info)); });
        return unknown_key(path, nearest_to(key, known));
    }

    /// Empty if none is near enough to be meant.
    static std::string_view nearest_to(
        const std::string& key, std::span<const std::string_view> known
    ) {
        std::string_view nearest;
        std::size_t best = 1 + std::max<std::size_t>(2, key.size() / 3);
        for (const std::string_view candidate : known) {
            const std::size_t distance = edit_distance(key, candidate);
            if (distance < best) {
                best = distance;
                nearest = candidate;
            }
        }
        return nearest;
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

    std::string place(const std::string& path) const {
        if (locator_.where == nullptr) {
            return {};
        }
        const std::string at = locator_.where(locator_.context, path);
        return at.empty() ? at : at + ": ";
    }

    std::unexpected<Error> wrong(const std::string& path, std::string_view wanted) const {
        return fail(ErrorCode::InvalidArgument, "{}\"{}\" must be {}", place(path), path, wanted);
    }

    /// Blocks of one type that are told apart by the `name` in them.
    Result<void> read_named(const Value& value, Map<ValueMap>& out, const std::string& path) {
        const Value::List one{value};
        for (const Value& item : value.as_list() != nullptr ? *value.as_list() : one) {
            ValueMap block;
            NL_TRY_VOID(read(item, block, path));
            const auto name = block.find("name");
            const std::string* given = name == block.end() ? nullptr : name->second.as_string();
            merge_into(
                out[given == nullptr || given->empty() ? std::string("default") : *given], block
            );
        }
        return {};
    }

    // A block comes as a map, or as a list of maps if it was written several times.
    Result<Value::Map> as_map(const Value& value, const std::string& path) const {
        if (const auto* map = value.as_map()) {
            return *map;
        }
        if (const auto* list = value.as_list()) {
            Value::Map merged;
            for (const Value& item : *list) {
                NL_TRY(const Value::Map map, as_map(item, path));
                for (const auto& [key, inner] : map) {
                    merged.insert_or_assign(key, inner);
                }
            }
            return merged;
        }
        return wrong(path, "a block");
    }

    Result<void> read_text(const Value& value, std::string& out, const std::string& path) const {
        if (const auto* text = value.as_string()) {
            out = *text;
        } else if (const auto* number = value.as_int()) {
            out = fmt::format("{}", *number);
        } else {
            return wrong(path, "a string");
        }
        return {};
    }

    Result<void> read_bool(const Value& value, bool& out, const std::string& path) const {
        std::string text;
        if (const auto* flag = value.as_bool()) {
            out = *flag;
            return {};
        }
        if (const auto* word = value.as_string()) {
            text = *word;
        } else if (const auto* number = value.as_int()) {
            text = fmt::format("{}", *number);
        }
        // HCL 1 takes all of these.
        if (text == "true" || text == "True" || text == "TRUE" || text == "1") {
            out = true;
        } else if (text == "false" || text == "False" || text == "FALSE" || text == "0") {
            out = false;
        } else {
            return wrong(path, "true or false");
        }
        return {};
    }

    Result<void> read_int(const Value& value, std::int64_t& out, const std::string& path) const {
        if (const auto* number = value.as_int()) {
            out = *number;
            return {};
        }
        if (const auto* text = value.as_string(); text != nullptr && !text->empty()) {
            std::int64_t number = 0;
            for (const char c : *text) {
                if (c < '0' || c > '9' || number > INT64_MAX / 100) {
                    return wrong(path, "a whole number");
                }
                number = number * 10 + (c - '0');
            }
            out = number;
            return {};
        }
        return wrong(path, "a whole number");
    }

    Result<void> read_double(const Value& value, double& out, const std::string& path) const {
        if (const auto* number = value.as_int()) {
            out = static_cast<double>(*number);
        } else if (const auto* fraction = value.as_double()) {
            out = *fraction;
        } else {
            return wrong(path, "a number");
        }
        return {};
    }

    Result<void> read_duration(const Value& value, Duration& out, const std::string& path) const {
        if (const auto* number = value.as_int()) {
            out = Duration{*number};
            return {};
        }
        const auto parsed = value.as_string() != nullptr
                                ? parse_duration(*value.as_string())
                                : fail(ErrorCode::InvalidArgument, "not text");
        if (!parsed) {
            return wrong(path, "a duration such as \"30s\" or \"1h\"");
        }
        out = *parsed;
        return {};
    }

    Result<void> read_list(
        const Value& value, std::vector<std::string>& out, const std::string& path
    ) const {
        const auto* list = value.as_list();
        if (list == nullptr) {
            return wrong(path, "a list of strings");
        }
        for (const Value& item : *list) {
            if (item.as_string() == nullptr) {
                return wrong(path, "a list of strings");
            }
            out.push_back(*item.as_string());
        }
        return {};
    }

    Result<void> read_string_map(const Value& value, StringMap& out, const std::string& path)
        const {
        NL_TRY(const Value::Map map, as_map(value, path));
        for (const auto& [key, item] : map) {
            if (const auto* flag = item.as_bool()) {
                out[key] = *flag ? "true" : "false";
            } else if (const auto* fraction = item.as_double()) {
                out[key] = fmt::format("{}", *fraction);
            } else {
                NL_TRY_VOID(read_text(item, out[key], path + "." + key));
            }
        }
        return {};
    }

    const Locator& locator_;
};

template <class T>
void merge_into(T& base, const T& over) {
    if constexpr (kIsOptional<T>) {
        if (over) {
            base = over;
        }
    } else if constexpr (kIsBox<T>) {
        if (over) {
            merge_into(base.ensure(), *over);
        }
    } else if constexpr (kIsVector<T>) {
        for (const auto& item : over) {
            if (std::find(base.begin(), base.end(), item) == base.end()) {
                base.push_back(item);
            }
        }
    } else if constexpr (std::is_same_v<T, StringMap> || std::is_same_v<T, ValueMap>) {
        for (const auto& [key, item] : over) {
            base.insert_or_assign(key, item);
        }
    } else if constexpr (kIsStringMap<T>) {
        for (const auto& [key, item] : over) {
            merge_into(base[key], item);
        }
    } else {
        // Both objects list the same fields in the same order.
        std::vector<void*> targets;
        visit_fields(base, [&](FieldInfo, auto& member) { targets.push_back(&member); });
        std::size_t at = 0;
        visit_fields(over, [&](FieldInfo, const auto& member) {
            using Member = std::remove_cvref_t<decltype(member)>;
            merge_into(*static_cast<Member*>(targets[at++]), member);
        });
    }
}

}  // namespace

Config merge(const Config& base, const Config& over) {
    Config out = base;
    merge_into(out, over);
    return out;
}

Result<Config> config_from_value(const Value& root, const Locator& locator) {
    Config config;
    NL_TRY_VOID(Decoder(locator).read(root, config, ""));
    return config;
}

Config dev_config() {
    Config config;
    config.region = "global";
    config.datacenter = "dc1";
    config.bind_addr = "127.0.0.1";
    config.log_level = "INFO";
    config.enable_debug = true;
    config.server.ensure().enabled = true;
    config.server->bootstrap_expect = 1;
    config.client.ensure().enabled = true;
    // What runs is offered to this machine only.
    config.client->network_interface = "lo";
    config.plugin["raw_exec"].config["enabled"] = true;
    for (const char* key :
         {"prometheus_metrics", "publish_allocation_metrics", "publish_node_metrics"}) {
        config.telemetry[key] = true;
    }
    return config;
}

bool strict_hardening(const Config& config) {
    if (config.client && config.client->hardening) {
        return *config.client->hardening == "strict";
    }
    return config.hardening == "strict";
}

}  // namespace nl::agent
