#pragma once
// The ends of evaluations that no plan brings: those that a newer one of their job replaced are
// canceled, and those that failed too often get a successor that is tried later. What is lost on
// its way to the log is sent again.
//
// Owned by server::Leader, alive only while leading.

#include "base/error.h"
#include "base/rng.h"
#include "base/strong.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "server/evals/plan_applier.h"
#include "state/commands/eval.h"
#include "state/snapshot.h"

#include <map>
#include <memory>
#include <optional>
#include <vector>

namespace nl::server {

class EvalEnds {
public:
    using EvalPtrs = std::vector<std::shared_ptr<const model::Evaluation>>;
    struct Ended {
        EvalPtrs canceled;
        EvalPtrs failed;
    };

    /// The command that writes down these ends and those that were lost before; nullopt if there
    /// are none. Its result is to be told to finished() with this ticket.
    std::optional<state::commands::EvalUpsert> take_command(
        Ended ended,
        const state::Snapshot& snapshot,
        Ticket ticket,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    /// The result of any command.
    void finished(Ticket ticket, const Result<Index>& result, Instant now);
    Instant next_deadline() const { return send_again_; }

private:
    /// On their way to the log.
    std::map<Ticket, Ended> sent_;
    Ended lost_;
    Instant send_again_ = Instant::max();
};

}  // namespace nl::server
