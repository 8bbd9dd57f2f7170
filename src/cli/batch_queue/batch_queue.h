#pragma once
// What the batch queue's commands share: the printing of a job . Field
// names and status words are those of the batch queue's messages.

#include "cli/context.h"

#include <optional>
#include <string>

namespace nl::cli {

/// `job status ID` in the batch queue's form, for the Nomad command of that name: nothing when the
/// argument is no UUID or no batch queue knows it.
std::optional<int> try_batch_queue_status(Context& context, const std::string& typed);

/// Adds the batch queue's form to the command `job submit`.
void add_batch_queue_submit_form(Registry& registry);

bool wants_json(const Context& context);
/// JSON with two spaces.
void print_batch_queue_json(const Context& context, const Value& value);

/// An answer that is a success or not, with the server's message; `done` is printed for a success.
Result<int> print_outcome(
    const Context& context, bool success, const std::string& message, std::string_view done
);

Value batch_queue_job_value(const io::batch_queue::JobInfo& job);

}  // namespace nl::cli
