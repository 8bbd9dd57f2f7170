#pragma once
// What becomes of evaluations on the leader: how long each waits for a scheduler and how long one
// has it, and how many of each type there are. It hears of them as the leader's duties do, and
// nothing is kept beyond a term, as in Nomad.

#include "api/cluster/metrics.h"
#include "base/time.h"
#include "base/uuid.h"
#include "state/effects.h"
#include "state/snapshot.h"
#include "telemetry/timer.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <tuple>
#include <unordered_map>
#include <vector>

namespace nl::telemetry {

/// Any thread.
class EvalTimes {
public:
    /// Jobs whose times are told apart; the one that was quiet for longest makes room.
    static constexpr std::size_t kJobsMax = 256;
    /// Jobs whose evaluation waits for a time and that are named.
    static constexpr std::size_t kDelayedShownMax = 256;

    /// A term begins with what the state holds.
    void begin(const state::Snapshot& snapshot, Instant now, WallTime wall);
    void applied(const std::vector<state::Effects>& batch, Instant now, WallTime wall);
    /// A scheduler gets it.
    void handed_out(const Uuid& eval, Instant now);
    void end();

    /// Adds nothing on a server that does not lead.
    void add_to(api::Metrics& metrics, const std::string& host, Instant now, WallTime wall);

private:
    struct Open {
        std::shared_ptr<const model::Evaluation> eval;
        /// When it was there, and the time had come that it waits for.
        Instant since;
        /// Zero: nobody has it.
        Instant handed_out;
    };
    struct OfType {
        std::int64_t ready{};
        std::int64_t unacked{};
    };
    /// Job, namespace, type and trigger.
    using Series = std::tuple<std::string, std::string, std::string, std::string>;
    struct Times {
        Timer wait;
        Timer process;
        Timer response;
        Instant used;
    };

    void take(const std::shared_ptr<const model::Evaluation>& eval, Instant now, WallTime wall);
    void finish(const Open& open, Instant now);
    Times& times_of(const model::Evaluation& eval, Instant now);

    std::mutex mutex_;
    bool leads_{false};
    std::unordered_map<Uuid, Open> open_;
    std::map<std::string, OfType> types_;
    std::map<Series, std::unique_ptr<Times>> times_;
};

}  // namespace nl::telemetry
