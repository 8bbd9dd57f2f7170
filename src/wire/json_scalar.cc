// JSON encoding of scalars: numbers, strings, times and IDs.

#include "base/check.h"
#include "model/enums.h"
#include "wire/json_type.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <cmath>
#include <cstring>
#include <utility>

namespace nl::wire {
namespace {

using codec::Category;

/// Enums and strong integers may not be read through a pointer to their number's type.
template <class T>
T load(const void* object) {
    T value;
    std::memcpy(&value, object, sizeof value);
    return value;
}

/// Integers of one C++ type.
template <class T>
class JsonInteger final : public JsonType {
public:
    void append(std::string& out, const void* object, bool, const JsonField*) const override {
        const fmt::format_int text(+load<T>(object));
        out.append(text.data(), text.size());
    }
    Value to_value(const void* object, bool, const JsonField*, ValueOptions) const override {
        const auto number = +load<T>(object);
        return std::in_range<std::int64_t>(number) ? Value(static_cast<std::int64_t>(number))
                                                   : Value(static_cast<double>(number));
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        if (value.as_int() == nullptr || !std::in_range<T>(*value.as_int())) {
            return json_mismatch(value, where, std::is_signed_v<T> ? "int" : "uint64");
        }
        const auto number = static_cast<T>(*value.as_int());
        std::memcpy(object, &number, sizeof number);
        return {};
    }
    bool is_default(const void* object) const override { return load<T>(object) == 0; }
    std::string schema(JsonSchemas&, bool) const override {
        return R"({"type":"integer","format":"int64"})";
    }
};

template <class Signed>
std::unique_ptr<JsonType> integer(const codec::Type& type) {
    if (type.category == Category::Signed) {
        return std::make_unique<JsonInteger<Signed>>();
    }
    return std::make_unique<JsonInteger<std::make_unsigned_t<Signed>>>();
}

/// Encodes a status enum by name.
class JsonState final : public JsonType {
public:
    explicit JsonState(const codec::EnumType& type) {
        NL_ASSERT(type.width == 1 && type.names != nullptr);
        names_ = type.names();
    }

    void append(std::string& out, const void* object, bool, const JsonField*) const override {
        append_json_string(out, name_of(object));
    }
    Value to_value(const void* object, bool, const JsonField*, ValueOptions) const override {
        return std::string(name_of(object));
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        const std::string* text = value.as_string();
        const auto number = text != nullptr ? model::state_number(names_, *text) : std::nullopt;
        if (!number) {
            return json_mismatch(value, where, "string");
        }
        *static_cast<unsigned char*>(object) = static_cast<unsigned char>(*number);
        return {};
    }
    /// Never omit a status, because the zero value also has a name ("pending").
    bool is_default(const void*) const override { return false; }
    std::string schema(JsonSchemas&, bool) const override { return R"({"type":"string"})"; }

private:
    /// The codec does not check the number, and a newer agent may know more states.
    std::string_view name_of(const void* object) const {
        const auto number = load<std::uint8_t>(object);
        return number < names_.size() ? names_[number] : "unknown";
    }

    std::span<const std::string_view> names_;
};

void write(std::string& out, bool v, const JsonField*) {
    out += v ? "true" : "false";
}
Value as_value(bool v, const JsonField*) {
    return v;
}
Result<void> parse(const Value& value, bool& out, std::string_view where) {
    if (value.as_bool() == nullptr) {
        return json_mismatch(value, where, "bool");
    }
    out = *value.as_bool();
    return {};
}

void write(std::string& out, double v, const JsonField*) {
    append_json_number(out, v);
}
Value as_value(double v, const JsonField*) {
    // Whole numbers below this are written without a point or exponent, and read as integers.
    constexpr double kFirstWithExponent = 1e16;
    if (std::trunc(v) == v && std::fabs(v) < kFirstWithExponent) {
        return static_cast<std::int64_t>(v);
    }
    return std::isfinite(v) ? Value(v) : Value();
}
Result<void> parse(const Value& value, double& out, std::string_view where) {
    if (value.as_int() != nullptr) {
        out = static_cast<double>(*value.as_int());
    } else if (value.as_double() != nullptr) {
        out = *value.as_double();
    } else {
        return json_mismatch(value, where, "float64");
    }
    return {};
}

void write(std::string& out, Duration v, const JsonField* how) {
    if (how != nullptr && how->duration_text) {
        append_json_string(out, to_string(v));
    } else {
        const fmt::format_int text(v.ns);
        out.append(text.data(), text.size());
    }
}
Value as_value(Duration v, const JsonField* how) {
    return how != nullptr && how->duration_text ? Value(to_string(v)) : Value(v.ns);
}
Result<void> parse(const Value& value, Duration& out, std::string_view where) {
    if (value.as_int() != nullptr) {
        out = Duration{*value.as_int()};
        return {};
    }
    const bool text_allowed =
        value.as_string() != nullptr && where.find('.') != std::string_view::npos &&
        (where.ends_with("TTL") || where.ends_with("Leeway") || where.ends_with("LockDelay") ||
         where.starts_with("AutopilotConfiguration."));
    if (!text_allowed) {
        return json_mismatch(value, where, "time.Duration");
    }
    if (value.as_string()->empty()) {
        out = Duration{};
        return {};
    }
    NL_TRY(out, parse_duration(*value.as_string()));
    return {};
}

void write(std::string& out, WallTime v, const JsonField*) {
    // Nomad 2 encodes a zero time as null.
    if (v.is_zero()) {
        out += "null";
    } else {
        append_json_string(out, to_rfc3339(v));
    }
}
Value as_value(WallTime v, const JsonField*) {
    return v.is_zero() ? Value() : Value(to_rfc3339(v));
}
Result<void> parse(const Value& value, WallTime& out, std::string_view where) {
    if (value.as_string() == nullptr) {
        return json_mismatch(value, where, "time.Time");
    }
    NL_TRY(out, parse_rfc3339(*value.as_string()));
    return {};
}

void write(std::string& out, const std::string& v, const JsonField*) {
    append_json_string(out, v);
}
Value as_value(const std::string& v, const JsonField*) {
    return v;
}
Result<void> parse(const Value& value, std::string& out, std::string_view where) {
    if (value.as_string() == nullptr) {
        return json_mismatch(value, where, "string");
    }
    out = *value.as_string();
    return {};
}

void write(std::string& out, const Blob& v, const JsonField*) {
    if (v.bytes.empty()) {
        out += "null";
    } else {
        append_json_string(out, base64_encode(v.bytes));
    }
}
Value as_value(const Blob& v, const JsonField*) {
    return v.bytes.empty() ? Value() : Value(base64_encode(v.bytes));
}
Result<void> parse(const Value& value, Blob& out, std::string_view where) {
    if (value.as_string() == nullptr) {
        return json_mismatch(value, where, "[]uint8");
    }
    NL_TRY(out.bytes, base64_decode(*value.as_string()));
    return {};
}

void write(std::string& out, const Uuid& v, const JsonField*) {
    append_json_string(out, v.str());
}
Value as_value(const Uuid& v, const JsonField*) {
    return v.str();
}
Result<void> parse(const Value& value, Uuid& out, std::string_view where) {
    if (value.as_string() == nullptr) {
        return json_mismatch(value, where, "string");
    }
    NL_TRY(out, Uuid::parse(*value.as_string()));
    return {};
}

void write(std::string& out, const Value& v, const JsonField*) {
    out += write_json(v);
}
Value as_value(const Value& v, const JsonField*) {
    return v;
}
Result<void> parse(const Value& value, Value& out, std::string_view) {
    out = value;
    return {};
}

/// A type with its `write`, `as_value` and `parse` above.
template <class T>
class JsonScalar final : public JsonType {
public:
    explicit JsonScalar(std::string_view schema) : schema_(schema) {}

    void append(std::string& out, const void* object, bool, const JsonField* how) const override {
        write(out, *static_cast<const T*>(object), how);
    }
    Value to_value(const void* object, bool, const JsonField* how, ValueOptions) const override {
        return as_value(*static_cast<const T*>(object), how);
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        return parse(value, *static_cast<T*>(object), where);
    }
    bool is_default(const void* object) const override {
        return codec::is_default(*static_cast<const T*>(object));
    }
    std::string schema(JsonSchemas&, bool duration_text) const override {
        if (std::is_same_v<T, Duration> && duration_text) {
            return R"({"type":"string","description":"a duration such as 30m0s"})";
        }
        return std::string(schema_);
    }

private:
    std::string_view schema_;
};

template <class T>
std::unique_ptr<JsonType> scalar(std::string_view schema) {
    return std::make_unique<JsonScalar<T>>(schema);
}

}  // namespace

std::unique_ptr<JsonType> json_scalar(const codec::Type& type) {
    switch (type.category) {
        case Category::Signed:
        case Category::Unsigned:
            return type.width == 1   ? integer<std::int8_t>(type)
                   : type.width == 2 ? integer<std::int16_t>(type)
                   : type.width == 4 ? integer<std::int32_t>(type)
                                     : integer<std::int64_t>(type);
        case Category::Enum:
            return std::make_unique<JsonState>(static_cast<const codec::EnumType&>(type));
        case Category::Bool:
            return scalar<bool>(R"({"type":"boolean"})");
        case Category::Double:
            return scalar<double>(R"({"type":"number"})");
        case Category::Duration:
            return scalar<Duration>(
                R"({"type":"integer","format":"int64","description":"nanoseconds"})"
            );
        case Category::Time:
            return scalar<WallTime>(R"({"type":"string","format":"date-time","nullable":true})");
        case Category::Text:
            return scalar<std::string>(R"({"type":"string"})");
        case Category::Blob:
            return scalar<Blob>(R"({"type":"string","format":"byte","nullable":true})");
        case Category::Uuid:
            return scalar<Uuid>(R"({"type":"string","format":"uuid"})");
        case Category::Value:
            return scalar<Value>("{}");
        case Category::List:
        case Category::Map:
        case Category::Nullable:
        case Category::Struct:
            break;
    }
    NL_UNREACHABLE();
}

}  // namespace nl::wire
