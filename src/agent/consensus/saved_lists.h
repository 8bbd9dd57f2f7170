#pragma once
// What a saved state (docs/formats/state_snapshot.md) holds, as lists of JSON objects under the
// names of Nomad's tables; for `operator snapshot state`, without a server.

#include "base/bytes.h"
#include "base/error.h"
#include "base/value.h"
#include "expr/filter.h"
#include "io/storage/spool_file.h"
#include "state/snapshot.h"

namespace nl::agent {

/// Only of what the filter matches. Errors: Corruption.
Result<Value::Map> list_saved(BytesView saved, expr::Filter filter);
/// The same of a state.
Value::Map list_state(const state::Snapshot& state);

/// Loads the saved state as a restore would, and discards it. Errors: Corruption, the source's.
Result<void> check_saved_state_loads(const io::ByteSource& saved);

/// The saved state without the wrapped root keys, which is all that it holds of key material.
/// Errors: Corruption.
Result<Bytes> redact_saved(BytesView saved);

}  // namespace nl::agent
