#include "detect/source_tree.h"

#include "base/strings.h"
#include "detect/toml_adapter.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::detect {

std::string SourceTree::text(const std::string& path) const {
    constexpr std::string_view kMark = "\xEF\xBB\xBF";
    std::string out =
        path.empty() ? "" : strings::replace_all(read(path).value_or(""), "\r\n", "\n");
    std::ranges::replace(out, '\r', '\n');
    return out.starts_with(kMark) ? out.substr(kMark.size()) : out;
}

Value SourceTree::json(const std::string& path) const {
    return wire::parse_json(text(path)).value_or(Value());
}

Result<Value> SourceTree::toml(const std::string& path) const {
    auto parsed = parse_toml(text(path));
    if (!parsed) {
        return fail(
            ErrorCode::InvalidArgument, "cannot parse {}: {}", path, parsed.error().message
        );
    }
    return parsed;
}

std::string SourceTree::first_of(std::initializer_list<const char*> paths) const {
    const auto* found = std::ranges::find_if(paths, has);
    return found == paths.end() ? "" : *found;
}

std::string SourceTree::find(const std::string& path, std::string_view pattern) const {
    return expr::first_capture(text(path), pattern);
}

std::string directory_of(const std::string& path) {
    return path.substr(0, path.rfind('/') + 1);
}

std::vector<std::string> source_directories(const SourceTree& tree) {
    constexpr std::size_t kDirectoriesMax = 100;
    std::vector<std::string> out{""};
    for (std::size_t i = 0; i < out.size() && std::ranges::count(out[i], '/') < 2; ++i) {
        const std::string parent = out[i];
        for (const std::string& name : tree.list(parent)) {
            if (out.size() < kDirectoriesMax && !tree.list(parent + name).empty() &&
                expr::contains_match(name, R"(\A([A-Za-z0-9][\w-]*)\z)") &&
                !expr::contains_match(
                    name,
                    R"((?i)\A(tests?|docs?|examples?|samples?|scripts|tools|v?env|node_modules|vendor|migrations|static|templates)\z)"
                )) {
                out.push_back(parent + name + "/");
            }
        }
    }
    return out;
}

std::string source_text(const SourceTree& tree, std::string_view extensions) {
    constexpr std::size_t kSourceBytesMax = 2 << 20;
    const std::string pattern = fmt::format(R"(\.({})\z)", extensions);
    std::string out;
    for (const std::string& directory : source_directories(tree)) {
        for (const std::string& name : tree.list(directory)) {
            if (out.size() < kSourceBytesMax && !name.contains("test") &&
                expr::contains_match(name, pattern)) {
                out += tree.text(directory + name) + "\n";
            }
        }
    }
    return out;
}

const Value::Map& members_at(const Value& root, ValuePath path) {
    static const Value::Map kNone;
    const Value::Map* found = value_or_null_at(root, path).as_map();
    return found == nullptr ? kNone : *found;
}

std::string first_nonempty(std::initializer_list<std::string> candidates) {
    const auto* found = std::ranges::find_if_not(candidates, &std::string::empty);
    return found == candidates.end() ? "" : *found;
}

}  // namespace nl::detect
