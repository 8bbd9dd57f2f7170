#pragma once
// Reads from a job's templates and secret blocks which items of a variable it uses.

#include "cli/context.h"

#include <set>
#include <string>

namespace nl::cli {

/// Returns false only if the job certainly reads none of them.
bool may_read_items(Doc job, const std::set<std::string>& items);

/// Returns an item that a template of the variable reads unconditionally, and that is not among
/// `present`; empty if there is none.
std::string missing_item(Doc job, const std::string& path, const std::set<std::string>& present);

}  // namespace nl::cli
