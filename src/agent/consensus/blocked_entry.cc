#include "agent/consensus/blocked_entry.h"

#include "io/clock.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kBlockedEntryPoll = milliseconds(50);

}  // namespace

BlockedEntry::BlockedEntry(Parts parts, Index index, Term term, std::optional<SkipRequest> request)
    : parts_(std::move(parts)),
      index_(index),
      term_(term),
      request_(request),
      deadline_(io::now() + kGracePeriod),
      next_(index.next()) {}

std::shared_ptr<BlockedEntry> BlockedEntry::start(
    Parts parts, Index index, Term term, std::optional<SkipRequest> request
) {
    std::shared_ptr<BlockedEntry> blocked(new BlockedEntry(std::move(parts), index, term, request));
    blocked->poll_later();
    return blocked;
}

void BlockedEntry::poll_later() {
    parts_.loop.run_at(io::now() + kBlockedEntryPoll, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->read_on(self->parts_.replica.shared_status());
        }
    });
}

void BlockedEntry::read_on(const Status& status) {
    if (next_ > status->raft.commit) {
        decide(*status);
        return;
    }
    parts_.replica.entries(
        next_,
        status->raft.commit.next() - next_,
        [weak = weak_from_this(), &loop = parts_.loop, status](Result<std::vector<raft::Entry>> read
        ) {
            loop.must_post([weak, status, entries = std::move(read)] {
                if (const auto self = weak.lock()) {
                    self->scan(status, entries);
                }
            });
        }
    );
}

void BlockedEntry::scan(const Status& status, const Result<std::vector<raft::Entry>>& entries) {
    if (!entries) {
        // Usually a snapshot has replaced the log, and installing it ends this search.
        decide(*status);
        return;
    }
    for (const raft::Entry& entry : *entries) {
        if (entry.kind == raft::EntryKind::Command && skipped_by(entry.data) == index_) {
            parts_.on_decision(Decision::Skip);
            return;
        }
        is_applied_elsewhere_ = is_applied_elsewhere_ || proves_applied(entry, index_, term_);
        next_ = entry.index.next();
    }
    read_on(status);
}

void BlockedEntry::decide(const server::ReplicaStatus& status) {
    const bool is_over = request_ ? is_applied_elsewhere_ && !request_->force
                                  : io::now() >= deadline_ && !status.receiving_snapshot;
    if (is_over) {
        parts_.on_decision(
            is_applied_elsewhere_ ? Decision::AppliedElsewhere : Decision::NoAgreement
        );
        return;
    }
    // Having scanned its opening entry, a leader has seen all that earlier leaders committed.
    if (request_ && status.raft.role == raft::Role::Leader && next_ > status.raft.opening &&
        proposed_in_ != status.raft.term) {
        propose_skip(status.raft.term);
    }
    poll_later();
}

void BlockedEntry::propose_skip(Term term) {
    proposed_in_ = term;
    parts_.propose(
        state::make_command(SkipEntry{.index = index_}, io::wall_now()),
        [weak = weak_from_this(), &loop = parts_.loop, term](const Result<void>& result) {
            // After a timeout the entry can still be committed, and there must not be a second one.
            if (result || result.error().code == ErrorCode::Timeout) {
                return;
            }
            loop.must_post([weak, term] {
                if (const auto self = weak.lock(); self && self->proposed_in_ == term) {
                    self->proposed_in_ = Term{0};
                }
            });
        }
    );
}

}  // namespace nl::agent
