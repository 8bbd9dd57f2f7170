#pragma once
// The log entries of `operator snapshot restore` (docs/adr/0044-restore.md). The saved state
// travels as a series of chunks, which every server collects in a temporary file, and a last entry
// replaces the state with it. Format: docs/formats/saved_extra.md.

#include "base/codec.h"
#include "io/storage/spool_file.h"
#include "state/command.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

namespace nl::agent {

/// A log command that appends a chunk to a snapshot restore, commits the restore or aborts it.
/// The applier handles it; the state store never sees it.
struct RestoreChunk {
    static constexpr auto kType = static_cast<state::CommandType>(200);
    enum class Step : unsigned char { Append = 0, Commit = 1, Abort = 2 };

    Step step{};
    /// The number of bytes in the chunks before this one. Appending at 0 starts a restore.
    std::uint64_t offset{};
    Bytes data{};

    NL_FIELDS(RestoreChunk, (1, step), (2, offset), (3, data))
};

/// A log from below feature level 7 has the whole saved state in one entry: this prefix, with which
/// no encoded Command begins, and the state in gzip format.
inline constexpr std::string_view kSingleEntryRestorePrefix = "NLRESTORE1";
/// Returns the compressed state of an entry that starts with kSingleEntryRestorePrefix, or nullopt
/// for any other entry.
std::optional<BytesView> state_of_single_entry_restore(BytesView entry);

/// The chunks of the restore in progress. Whether there is one depends on the log alone, so all
/// servers agree. No Raft snapshot includes it, so none may be taken while it is in progress.
class StagedRestore {
public:
    /// A restore is abandoned after this many entries without a chunk.
    static constexpr std::uint64_t kIdleEntriesMax = 16'384;

    /// Creates an empty staging area for a restore. `directory` is the location of its temporary
    /// file, as for io::SpoolFile::create.
    explicit StagedRestore(std::string directory) : directory_(std::move(directory)) {}

    bool is_in_progress() const { return size_ > 0; }
    /// Call before every entry. Abandons a restore that is idle or whose leader's term has ended.
    void expire(Index index, Term term);
    /// Checks that `offset` is the end of the data collected so far. Otherwise abandons the restore
    /// and returns Aborted.
    Result<void> check_offset(std::uint64_t offset);
    /// Appends a chunk to the staged restore. Errors: those of check_offset.
    Result<void> append(const RestoreChunk& chunk, Index index, Term term);
    /// Returns a reader of the collected data, which is valid until the next change.
    io::ByteSource reader() const;
    void clear();

private:
    std::string directory_;
    std::unique_ptr<io::SpoolFile> file_;
    /// Data that follows the temporary file's contents, buffered in memory once the disk is full. A
    /// local failure must not change the outcome.
    Bytes overflow_;
    std::uint64_t size_{0};
    Index last_index_;
    Term term_;
};

}  // namespace nl::agent
