#include "api/handling/body_limits.h"

#include <string>

namespace nl::api {
namespace {

constexpr std::size_t kBodyListItemsMax = 500'000;
constexpr std::size_t kBodyMembersMax = 2'000'000;

}  // namespace

Result<void> check_body_limits(std::string_view json) {
    if (json.size() <= kBodyListItemsMax) {
        return {};
    }
    std::size_t items = 0;
    std::size_t members = 0;
    std::string open;
    char previous = 0;
    for (std::size_t at = 0; at < json.size(); ++at) {
        const char c = json[at];
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
            continue;
        }
        items += (previous == '[' && c != ']') || (c == ',' && open.ends_with('[')) ? 1U : 0U;
        members += c == ':' ? 1U : 0U;
        previous = c;
        if (c == '[' || c == '{') {
            open += c;
        } else if ((c == ']' || c == '}') && !open.empty()) {
            open.pop_back();
        } else if (c == '"') {
            for (++at; at < json.size() && json[at] != '"'; ++at) {
                at += json[at] == '\\' ? 1U : 0U;
            }
        }
    }
    if (items <= kBodyListItemsMax && members <= kBodyMembersMax) {
        return {};
    }
    const bool is_list = items > kBodyListItemsMax;
    return fail(
        ErrorCode::InvalidArgument,
        "the {} in the request body have {} {}, but the limit is {}; split the request",
        is_list ? "lists" : "objects",
        is_list ? items : members,
        is_list ? "items" : "members",
        is_list ? kBodyListItemsMax : kBodyMembersMax
    );
}

}  // namespace nl::api
