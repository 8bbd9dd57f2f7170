#pragma once
// Parses `.env` and `env_file` as Compose does: NAME=value lines with comments, variables and
// quotes (which may span lines), or the uninterpreted "raw" format.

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
    /// The variable's value; nullopt for a bare name, which takes its value from the caller's
    /// environment.
    std::optional<std::string> value;
    /// The variables that were interpolated into the value.
    std::set<std::string> used{};
};

/// Adds the entries whose values were interpolated.
void add_derivations(const std::vector<EnvEntry>& entries, Derivations& to);

/// Parses an env file. Variables resolve through `lookup`, then through earlier lines. `on_unset`
/// receives the line and name of each entry that uses an unset variable. Errors: InvalidArgument
/// (`file:line: ...`); messages never include values.
Result<std::vector<EnvEntry>> read_env_file(
    std::string_view text,
    std::string_view file,
    const Lookup& lookup,
    const std::function<void(int line, std::string_view name)>& on_unset
);

/// Parses a raw env file, in which everything after "=" is the literal value, including quotes and
/// "$".
Result<std::vector<EnvEntry>> read_raw_env_file(std::string_view text, std::string_view file);

}  // namespace nl::compose
