// The OpenAPI 3.0 description, made from the table of routes and the model's field lists.
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/request_bodies.h"
#include "api/routes.h"
#include "base/check.h"
#include "wire/schema.h"

#include <fmt/format.h>

#include <array>
#include <map>
#include <set>

namespace nl::api {
namespace {

std::string ref(std::string_view noun) {
    return fmt::format("{{\"$ref\":\"#/components/schemas/{}\"}}", noun);
}

/// Converts the type at the start of `text`, in the notation of api/request_bodies.h, and removes it.
std::string take_schema(std::string_view& text) {
    const auto skip = [&text](std::string_view token) {
        const bool is_there = text.starts_with(token);
        text.remove_prefix(is_there ? token.size() : 0);
        return is_there;
    };
    const auto take_word = [&text] {
        const std::string_view word = text.substr(0, text.find_first_of(": }"));
        NL_ASSERT(!word.empty());
        text.remove_prefix(word.size());
        return word;
    };
    if (skip("[]")) {
        return fmt::format(R"({{"type":"array","items":{}}})", take_schema(text));
    }
    if (skip("{")) {
        std::string members;
        while (!skip("}")) {
            const std::string_view name = take_word();
            const std::string schema = skip(":") ? take_schema(text) : ref(name);
            members += fmt::format(R"({}"{}":{})", members.empty() ? "" : ",", name, schema);
            skip(" ");
        }
        return fmt::format(R"({{"type":"object","properties":{{{}}}}})", members);
    }
    const std::string_view word = take_word();
    if (word == "string" || word == "integer" || word == "boolean" || word == "object") {
        return fmt::format(R"({{"type":"{}"}})", word);
    }
    if (word == "strings") {
        return R"({"type":"object","additionalProperties":{"type":"string"}})";
    }
    if (word == "duration") {
        return R"({"oneOf":[{"type":"string"},{"type":"integer"}]})";
    }
    return ref(word);
}

std::string content(std::string_view type) {
    if (type == "bytes") {
        return R"({"application/octet-stream":{"schema":{"type":"string","format":"binary"}}})";
    }
    return fmt::format(R"({{"application/json":{{"schema":{}}}}})", take_schema(type));
}

/// The pattern as OpenAPI writes it, and the names in it.
std::string path_of(std::string_view pattern, std::vector<std::string>& names) {
    std::string path(pattern);
    for (std::size_t at = path.find('{'); at != std::string::npos; at = path.find('{', at + 1)) {
        std::size_t end = path.find('}', at);
        if (path[end - 1] == '*') {
            path.erase(end - 1, 1);
            --end;
        }
        names.push_back(path.substr(at + 1, end - at - 1));
    }
    return path;
}

constexpr std::array<std::string_view, 3> kBoth{"region", "namespace", "pretty"};
constexpr std::array<std::string_view, 9> kReads{
    "index", "wait", "stale", "prefix", "filter", "per_page", "next_token", "reverse", "consistent"
};

std::string parameters(const Route& route, Methods method, const std::vector<std::string>& names) {
    std::string out;
    std::set<std::string, std::less<>> seen;
    const auto add = [&](std::string_view name, std::string_view in) {
        if (!seen.emplace(name).second) {
            return;
        }
        out += fmt::format(
            "{}{{\"name\":{},\"in\":\"{}\",\"required\":{},\"schema\":{{\"type\":\"string\"}}}}",
            out.empty() ? "" : ",",
            json_quote(name),
            in,
            in == "path"
        );
    };
    for (const std::string& name : names) {
        add(name, "path");
    }
    std::string_view rest = route.parameters;
    while (!rest.empty()) {
        const std::size_t space = rest.find(' ');
        add(rest.substr(0, space), "query");
        rest = space == std::string_view::npos ? std::string_view{} : rest.substr(space + 1);
    }
    for (const std::string_view name : kBoth) {
        add(name, "query");
    }
    if (method == kGet && route.where == Where::Server) {
        for (const std::string_view name : kReads) {
            add(name, "query");
        }
    }
    return out;
}

std::string operation(
    const Route& route,
    Methods method,
    std::string_view verb,
    const std::string& path,
    const std::vector<std::string>& names
) {
    std::string id(verb);
    for (const char c : path) {
        const bool word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        id += word ? c : '_';
    }
    std::string body;
    if (std::string_view type = request_body(route, method); !type.empty() && type != kNoBody) {
        const bool is_required = !type.starts_with('?');
        type.remove_prefix(is_required ? 0 : 1);
        body = fmt::format(
            R"("requestBody":{{"required":{},"content":{}}},)", is_required, content(type)
        );
    }
    std::string tag = "pages";
    if (path.starts_with("/v1/")) {
        const std::size_t slash = path.find('/', 4);
        tag = path.substr(4, slash == std::string::npos ? slash : slash - 4);
    }
    return fmt::format(
        "{{\"operationId\":{},\"summary\":{},\"tags\":[{}],\"x-acl\":{},\"parameters\":[{}],{}"
        "\"responses\":{{\"{}\":{{\"description\":\"OK\"{}}},"
        "\"default\":{{\"description\":\"An error, as text\",\"content\":{{\"text/plain\":{{"
        "\"schema\":{{\"type\":\"string\"}}}}}}}}}}}}",
        json_quote(id),
        json_quote(route.summary),
        json_quote(tag),
        json_quote(route.rule),
        parameters(route, method, names),
        body,
        route.speaks == Speaks::WebSocket ? "101" : "200",
        route.answer.empty() ? "" : ",\"content\":" + content(route.answer)
    );
}

}  // namespace

std::string openapi_json(std::string_view version) {
    struct Named {
        Methods bit;
        std::string_view name;
    };
    constexpr std::array<Named, 3> kNames{{{kGet, "get"}, {kPut, "put"}, {kDelete, "delete"}}};
    std::map<std::string, std::map<std::string, std::string>> paths;
    for (const Route& route : routes()) {
        std::vector<std::string> names;
        const std::string path = path_of(route.pattern, names);
        for (const auto& [bit, name] : kNames) {
            // The first row that fits wins, here as in dispatch.
            if ((route.methods & bit) != 0 && !paths[path].contains(std::string(name))) {
                paths[path].emplace(name, operation(route, bit, name, path, names));
            }
        }
    }
    std::string out = fmt::format(
        "{{\"openapi\":\"3.0.3\",\"info\":{{\"title\":\"nomad-lite\",\"version\":{},\"license\":{{"
        "\"name\":\"Apache-2.0\"}}}},\"servers\":[{{\"url\":\"/\"}}],\"security\":[{{}},{{"
        "\"token\":[]}}],\"paths\":{{",
        json_quote(version)
    );
    bool first = true;
    for (const auto& [path, operations] : paths) {
        out += fmt::format("{}{}:{{", first ? "" : ",", json_quote(path));
        first = false;
        bool first_operation = true;
        for (const auto& [name, text] : operations) {
            out += fmt::format("{}\"{}\":{}", first_operation ? "" : ",", name, text);
            first_operation = false;
        }
        out += "}";
    }
    out +=
        "},\"components\":{\"securitySchemes\":{\"token\":{\"type\":\"apiKey\",\"in\":\"header\","
        "\"name\":\"X-Nomad-Token\"}},\"schemas\":{";
    out += wire::schemas_json();
    return out + "}}}";
}

}  // namespace nl::api
