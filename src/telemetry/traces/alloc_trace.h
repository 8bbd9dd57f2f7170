#pragma once
// Carries allocations' trace contexts in a trailing frame field, which a reader may skip
// (docs/formats/codec.md).

#include "protocol/node_session.h"
#include "telemetry/traces/tracer.h"

namespace nl::telemetry {

/// Adds the field to an encoded protocol::ServerToNode, if an allocation of it belongs to a trace.
void mark_allocs(Bytes& frame, const protocol::AllocChanges& changes);
/// Adds a frame's trace contexts to the table, ignoring malformed data.
void learn_traces(BytesView frame, TraceTable& to);

}  // namespace nl::telemetry
