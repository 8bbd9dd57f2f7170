#include "cli/result.h"

namespace nl::cli {

std::unexpected<Error> printed_failure() {
    return std::unexpected(Error{});
}

}  // namespace nl::cli
