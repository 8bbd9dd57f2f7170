#include "agent/consensus/restore_proposer.h"

#include "agent/consensus/restore_entries.h"
#include "io/clock.h"

#include <chrono>
#include <deque>
#include <future>
#include <utility>

namespace nl::agent {
namespace {

/// Raft bounds some queues by their number of entries, so small chunks bound their memory.
constexpr std::size_t kRestoreChunkBytes = 64 << 10;
constexpr std::size_t kRestoreChunksInFlightMax = 64;
/// Covers loading the restored state. Raft gives up on a commit much sooner.
constexpr Duration kRestoreEntryTimeout = hours(1);
constexpr std::chrono::milliseconds kRestoreStopPoll{100};

/// Proposals whose outcomes a blocking thread awaits in order.
class PendingProposals {
public:
    explicit PendingProposals(const std::atomic<bool>& is_stopping) : is_stopping_(is_stopping) {}

    /// Returns the callback for one more proposal.
    Consensus::Done add() {
        auto promise = std::make_shared<std::promise<Result<Index>>>();
        pending_.push_back({promise, promise->get_future()});
        return [promise](const Result<Outcome>& outcome) {
            const Result<void> result = result_of(outcome);
            promise->set_value(
                result ? Result<Index>(outcome->index) : std::unexpected(result.error())
            );
        };
    }

    /// Waits until at most `count` are pending. Returns the index of the last one that ended, or
    /// the first error.
    Result<Index> wait_until_at_most(std::size_t count) {
        Index index;
        for (; pending_.size() > count; pending_.pop_front()) {
            std::future<Result<Index>>& oldest = pending_.front().outcome;
            const Instant deadline = io::now() + kRestoreEntryTimeout;
            do {
                if (is_stopping_) {
                    return fail(ErrorCode::Unavailable, "the server is shutting down");
                }
                if (io::now() >= deadline) {
                    return fail(ErrorCode::Timeout, "a log entry was not applied in time");
                }
            } while (oldest.wait_for(kRestoreStopPoll) != std::future_status::ready);
            NL_TRY(index, oldest.get());
        }
        return index;
    }

private:
    struct Pending {
        /// Kept so that a dropped callback cannot break the promise.
        std::shared_ptr<std::promise<Result<Index>>> promise;
        std::future<Result<Index>> outcome;
    };

    const std::atomic<bool>& is_stopping_;
    std::deque<Pending> pending_;
};

/// Waits for the entry that replaces the state.
Result<Index> await_last_entry(PendingProposals& pending) {
    Result<Index> index = pending.wait_until_at_most(0);
    if (!index) {
        index.error().message +=
            index.error().code == ErrorCode::Aborted
                ? "; nothing was restored"
                : "; the cluster has either its old state or the restored one, so restore again";
    }
    return index;
}

}  // namespace

Result<Index> propose_restore(
    Consensus& consensus, state::Store restored, const std::atomic<bool>& is_stopping
) {
    PendingProposals pending(is_stopping);
    std::uint64_t offset = 0;
    const auto propose = [&](RestoreChunk::Step step, BytesView data) {
        const RestoreChunk chunk{.step = step, .offset = offset, .data = Bytes(data)};
        consensus.propose_internal(state::make_command(chunk, io::wall_now()), pending.add());
        offset += data.size();
    };
    const auto append = [&](BytesView block) -> Result<void> {
        for (std::size_t at = 0; at < block.size(); at += kRestoreChunkBytes) {
            NL_TRY_VOID(pending.wait_until_at_most(kRestoreChunksInFlightMax));
            propose(RestoreChunk::Step::Append, block.substr(at, kRestoreChunkBytes));
        }
        return {};
    };
    const Result<void> saved = state::Store::save(restored.snapshot(), append);
    const Result<Index> sent =
        saved ? pending.wait_until_at_most(0) : std::unexpected(saved.error());
    if (!sent) {
        // If this entry is lost too, the servers abandon the restore by themselves.
        propose(RestoreChunk::Step::Abort, {});
        return fail(sent.error().code, "nothing was restored: {}", sent.error().message);
    }
    {
        // Applying the next entry loads the state again, so this copy is freed first.
        const state::Store freed = std::move(restored);
    }
    propose(RestoreChunk::Step::Commit, {});
    return await_last_entry(pending);
}

}  // namespace nl::agent
