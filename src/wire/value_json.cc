#include "wire/value_json.h"

#include "base/json_string.h"

#include <cmath>

namespace nl::wire {
namespace {

struct JsonWriter {
    std::string& out;

    void operator()(std::monostate) const { out += "null"; }
    void operator()(bool v) const { out += v ? "true" : "false"; }
    void operator()(std::int64_t v) const { fmt::format_to(std::back_inserter(out), "{}", v); }
    void operator()(double v) const { append_json_number(out, v); }
    void operator()(const std::string& v) const { append_json_string(out, v); }
    void operator()(const Value::List& list) const {
        out += '[';
        bool first = true;
        for (const Value& item : list) {
            if (!first) {
                out += ',';
            }
            first = false;
            std::visit(*this, item.data());
        }
        out += ']';
    }
    void operator()(const Value::Map& map) const {
        out += '{';
        bool first = true;
        for (const auto& [key, item] : map) {
            if (!first) {
                out += ',';
            }
            first = false;
            append_json_string(out, key);
            out += ':';
            std::visit(*this, item.data());
        }
        out += '}';
    }
};

}  // namespace

void append_json_string(std::string& out, std::string_view text) {
    nl::append_json_string(out, text);
}

void append_json_number(std::string& out, double number) {
    // JSON has no infinity and no NaN; they come only from a mistake upstream, and null keeps the
    // document readable.
    if (!std::isfinite(number)) {
        out += "null";
        return;
    }
    fmt::format_to(std::back_inserter(out), "{}", number);
}

std::string write_json(const Value& value, Layout layout) {
    std::string out;
    std::visit(JsonWriter{out}, value.data());
    return layout == Layout::Pretty ? prettify(out) : out;
}

std::string prettify(std::string_view compact) {
    std::string out;
    out.reserve(compact.size() * 2);
    std::size_t depth = 0;
    bool in_string = false;
    const auto line = [&] {
        out += '\n';
        out.append(depth * 4, ' ');
    };
    for (std::size_t i = 0; i < compact.size(); ++i) {
        const char c = compact[i];
        if (in_string) {
            out += c;
            if (c == '\\' && i + 1 < compact.size()) {
                out += compact[++i];
            } else if (c == '"') {
                in_string = false;
            }
            continue;
        }
        if (c == '"') {
            in_string = true;
            out += c;
        } else if (c == '{' || c == '[') {
            out += c;
            if (i + 1 < compact.size() && (compact[i + 1] == '}' || compact[i + 1] == ']')) {
                out += compact[++i];
            } else {
                ++depth;
                line();
            }
        } else if (c == '}' || c == ']') {
            depth -= depth > 0 ? 1 : 0;
            line();
            out += c;
        } else if (c == ',') {
            out += c;
            line();
        } else if (c == ':') {
            out += ": ";
        } else {
            out += c;
        }
    }
    return out;
}

Result<Value> parse_json(std::string_view text) {
    return expr::decode_json(text);
}

}  // namespace nl::wire
