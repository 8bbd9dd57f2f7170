#pragma once
// Several calls on nodes as one source of a stream: what api::NodeSources asks for.

#include "agent/http/api_backend.h"

#include <memory>

namespace nl::agent {

/// Opens each call through `backend` and passes on what they give, in the order in which it comes.
/// Credit goes to the calls whose bytes were taken. The backend outlives what is returned.
std::shared_ptr<Running> open_all(
    ApiBackend& backend, const api::NodeSources& sources, SourceHandlers handlers
);

}  // namespace nl::agent
