#include "detect/source_tree.h"

#include "base/strings.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::detect {

std::string SourceTree::text(const std::string& path) const {
    constexpr std::string_view kMark = "\xEF\xBB\xBF";
    std::string out = path.empty() ? "" : strings::replace_all(read(path), "\r\n", "\n");
    std::ranges::replace(out, '\r', '\n');
    return out.starts_with(kMark) ? out.substr(kMark.size()) : out;
}

Value SourceTree::json(const std::string& path) const {
    return wire::parse_json(text(path)).value_or(Value());
}

std::string SourceTree::first_of(std::initializer_list<const char*> paths) const {
    const auto* found = std::ranges::find_if(paths, has);
    return found == paths.end() ? "" : *found;
}

std::string SourceTree::find(const std::string& path, std::string_view pattern) const {
    return expr::first_capture(text(path), pattern);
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
