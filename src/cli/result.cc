#include "cli/result.h"

namespace nl::cli {

std::unexpected<Error> failure_of(const Error& cause, std::string_view what) {
    return fail(cause.code, "{}: {}", what, cause.message);
}

std::unexpected<Error> printed_failure() {
    return std::unexpected(Error{});
}

}  // namespace nl::cli
