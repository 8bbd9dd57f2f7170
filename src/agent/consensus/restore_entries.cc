#include "agent/consensus/restore_entries.h"

namespace nl::agent {

std::optional<BytesView> state_of_single_entry_restore(BytesView entry) {
    if (!entry.starts_with(kSingleEntryRestorePrefix)) {
        return {};
    }
    return entry.substr(kSingleEntryRestorePrefix.size());
}

void StagedRestore::expire(Index index, Term term) {
    if (is_in_progress() && (term != term_ || index - last_index_ > kIdleEntriesMax)) {
        clear();
    }
}

Result<void> StagedRestore::check_offset(std::uint64_t offset) {
    if (offset == size_ && is_in_progress()) {
        return {};
    }
    clear();
    return fail(ErrorCode::Aborted, "the restore was interrupted");
}

Result<void> StagedRestore::append(const RestoreChunk& chunk, Index index, Term term) {
    if (chunk.offset == 0) {
        clear();
        if (auto created = io::SpoolFile::create(directory_)) {
            file_ = std::move(*created);
        }
    } else {
        NL_TRY_VOID(check_offset(chunk.offset));
    }
    if (!file_ || !overflow_.empty() || !file_->append(chunk.data)) {
        overflow_ += chunk.data;
    }
    size_ += chunk.data.size();
    last_index_ = index;
    term_ = term;
    return {};
}

io::ByteSource StagedRestore::reader() const {
    return [first = file_ ? file_->reader() : io::source_of({}),
            second = io::source_of(overflow_)](std::size_t max) -> Result<Bytes> {
        NL_TRY(Bytes chunk, first(max));
        return chunk.empty() ? second(max) : Result<Bytes>(std::move(chunk));
    };
}

void StagedRestore::clear() {
    file_.reset();
    Bytes().swap(overflow_);
    size_ = 0;
}

}  // namespace nl::agent
