#pragma once
// The output files of an item that a resumed run did not run again stay in the run that produced
// them. Readers add them to the files of the resumed run.

#include "model/runs/item_record.h"
#include "model/runs/output.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// Precedes the name of a step in Allocation::run_outputs, for the step's reused_attempts(). It
/// contains a slash, which the other keys cannot.
inline constexpr std::string_view kReusedOutputsKey = "reused/";

/// Ends a list of attempts if the run has executed no other item of the step, and so has no files.
inline constexpr char kNoOtherAttempts = '.';

/// Returns a compact list of the items' attempts.
std::string reused_attempts(std::span<const ReusedItem> items);

/// Returns the entries of the step that belong to these attempts.
std::vector<OutputEntry> reused_outputs(
    std::span<const OutputEntry> all, std::string_view step, std::string_view attempts
);

}  // namespace nl::model
