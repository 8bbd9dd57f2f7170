#pragma once
// What is wrong with a job specification, each finding with its place in the source: what an editor
// marks. The parser knows its places; the rules that a parsed job breaks do not, and their places
// are found by the groups, tasks and arguments that their sentences name. Internal to api.

#include "hcl/source.h"
#include "model/answers/overview.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

model::SpecFinding finding_of(const hcl::Diagnostic& diagnostic);

/// The sentences of `errors` (which may be nested, as jobspec::validate gives them), one finding
/// for each. Findings in a source that is JSON have no place.
std::vector<model::SpecFinding> place_findings(
    std::string_view source, const std::vector<std::string>& errors, std::string_view severity
);

}  // namespace nl::api
