#pragma once
// The file of `operator snapshot save`: a gzip'ed tar of meta.json, state.bin and SHA256SUMS, like
// Nomad's. It is written and read as a stream, and every checksum is verified.
// docs/formats/snapshot_archive.md.

#include "base/bytes.h"
#include "base/error.h"
#include "io/storage/spool_file.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

namespace nl::io {

/// Writes an archive to `out`. `write_state` must produce exactly `state_size` bytes.
Result<void> write_archive(
    BytesView meta,
    std::uint64_t state_size,
    const std::function<Result<void>(const ByteSink&)>& write_state,
    const ByteSink& out
);
/// Reads an archive and returns meta.json. `read_state` gets state.bin before its hash is known, so
/// its result counts only if this call succeeds. It need not read to the end.
/// Errors: InvalidArgument (not an archive), Corruption, and those of `in` and `read_state`.
Result<Bytes> read_archive(
    const ByteSource& in, const std::function<Result<void>(const ByteSource&)>& read_state
);

/// An archive in memory, for commands that print or rewrite all of it.
struct SnapshotArchive {
    /// JSON: ID, Index, Term, Version, Size, Configuration, Tables.
    Bytes meta;
    /// What the state store saved (docs/formats/state_snapshot.md).
    Bytes state;
};

/// The largest state that unpack_snapshot holds in memory.
inline constexpr std::size_t kArchiveBytesMax = std::size_t{2} << 30;

Bytes pack_snapshot(const SnapshotArchive& archive);
/// Errors: as read_archive, and TooLarge.
Result<SnapshotArchive> unpack_snapshot(const ByteSource& in);
Result<SnapshotArchive> unpack_snapshot(BytesView packed);

/// The value of the Digest header: "sha-256=" and the hash in base64.
Result<std::string> snapshot_digest(const ByteSource& in);

/// gzip at the fast level, for what goes into the log.
Bytes gzip(BytesView data);

}  // namespace nl::io
