#include "expr/template/template_calls.h"

#include "base/strings.h"

#include <utility>

namespace nl::expr {

std::unexpected<Error> wrong(std::string message) {
    return std::unexpected(Error{ErrorCode::InvalidArgument, std::move(message)});
}

std::string str(const Dyn& value) {
    return value.as_string() != nullptr ? *value.as_string() : value.is_nil() ? "" : value.text();
}

DynList split_text(std::string_view by, std::string_view text, std::int64_t most) {
    DynList out;
    if (by.empty()) {
        for (const char c : text) {
            out.emplace_back(std::string(1, c));
        }
        return out;
    }
    for (const std::string_view part :
         strings::split(text, by, most > 0 ? static_cast<std::size_t>(most) : SIZE_MAX)) {
        out.emplace_back(std::string(part));
    }
    return out;
}

}  // namespace nl::expr
