#pragma once
// Describes the nodes to the users whose jobs run as those users.

#include "api/context.h"
#include "model/answers/queue_responses.h"
#include "model/answers/submission_responses.h"

#include <optional>
#include <vector>

namespace nl::api {

std::vector<model::SubmitterNode> submitter_nodes(const Context& context);

/// Explains the waiting jobs that stay on one machine while another has room for them.
class PinnedJobs {
public:
    /// `context` must outlive this object.
    explicit PinnedJobs(const Context& context) : context_(&context) {}

    /// Sets `pinned_by` and `hint` if the job is one of those.
    void explain(model::QueuedJob& queued);

private:
    const Context* context_;
    /// Read when the first job needs them.
    std::optional<std::vector<model::SubmitterNode>> nodes_;
};

}  // namespace nl::api
