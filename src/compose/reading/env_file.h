#pragma once
// Files of variables, as compose reads `.env` and `env_file`: NAME=value lines with comments,
// quotes (also over several lines) and variables in them; or taken as they are ("raw").

#include "base/error.h"
#include "compose/reading/interpolate.h"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

struct EnvEntry {
    std::string name;
    /// Nothing for a name alone: the caller's variable is meant.
    std::optional<std::string> value;
};

/// Variables in values are those of `lookup`, else of the lines before. `on_unset` is told whose
/// value has one that is not set, and in which line. Errors: InvalidArgument, `file:line: ...`; no
/// value stands in them.
Result<std::vector<EnvEntry>> read_env_file(
    std::string_view text,
    std::string_view file,
    const Lookup& lookup,
    const std::function<void(int line, std::string_view name)>& on_unset
);

/// The same of a file in which everything behind the "=" is the value, quotes and "$" too.
Result<std::vector<EnvEntry>> read_raw_env_file(std::string_view text, std::string_view file);

}  // namespace nl::compose
