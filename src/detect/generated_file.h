#pragma once
// The last two lines of a generated file. One records the options from which the file was
// generated, and the other a checksum, which shows whether the user has edited the file since.

#include "detect/application.h"

#include <optional>
#include <string>
#include <string_view>

namespace nl::detect {

/// Returns the options that are not at their defaults, as one line of JSON. The values of build
/// arguments that may be secret are left out.
std::string encode_options(const DeployOptions& options);
/// Unknown and malformed members are ignored.
DeployOptions decode_options(std::string_view json);

/// Appends the two lines to `text`.
std::string with_generation_record(const std::string& text, const DeployOptions& options);

struct GenerationRecord {
    DeployOptions options{};
    /// Other line endings do not count as an edit, because git converts them.
    bool is_edited{};
};

/// Returns nullopt for a file that the user or an earlier release wrote.
std::optional<GenerationRecord> read_generation_record(std::string_view text);

/// Adds NAME or NAME=VALUE to `arguments`, in place of an argument of that name.
void set_build_argument(std::vector<std::string>& arguments, const std::string& argument);
/// Appends the elements of `more` that `list` lacks.
void append_missing(std::vector<std::string>& list, const std::vector<std::string>& more);

}  // namespace nl::detect
