#pragma once
// Which traces a node's allocations belong to: a field at the end of the frame that brings them,
// which a node that does not know it skips (docs/formats/codec.md).

#include "protocol/node_session.h"
#include "telemetry/traces/tracer.h"

namespace nl::telemetry {

/// Adds the field to an encoded protocol::ServerToNode, if an allocation of it belongs to a trace.
void mark_allocs(Bytes& frame, const protocol::AllocChanges& changes);
/// Learns what a frame says; damage is passed over.
void learn_traces(BytesView frame, TraceTable& to);

}  // namespace nl::telemetry
