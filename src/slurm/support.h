#pragma once
// Describes what becomes of each of Slurm's options and format fields, for the help and the manual.

#include "slurm/columns.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

/// Returns an empty list for a command without a format.
std::vector<FieldSupport> format_fields(std::string_view command);

/// Returns the command's options, one on each line, and then its format fields.
std::string describe_options(std::string_view command);

/// Returns a Markdown section for each command.
std::string support_tables();

}  // namespace nl::slurm
