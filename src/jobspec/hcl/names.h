#pragma once
// What may stand in a job file, for completion in an editor.

#include <string>

namespace nl::jobspec {

/// `{"tables": [{"arguments": [NAME], "blocks": {TYPE: TABLE}}], "drivers": {DRIVER: [OPTION]}}`.
/// The first table is the job's; TABLE is a place among the tables, or null for free content.
std::string names_json();

}  // namespace nl::jobspec
