#pragma once
// Turns outages (server/verdicts/outages.h) into notices: one when an outage has lasted long
// enough, and one when it has ended. Only the leader watches, so a new one reports open outages
// again, and the end of those that the previous one has reported. Pure.

#include "server/notifications/notices.h"
#include "server/operations/operation_list.h"

#include <map>
#include <string>
#include <vector>

namespace nl::server {

class OutageWatch {
public:
    /// How often check() is to be called.
    static constexpr Duration kInterval = seconds(3);
    /// An outage has ended once it has not been seen for this long, so a crash loop counts as one.
    static constexpr Duration kEndsAfter = seconds(15);

    std::vector<Notice> check(
        const state::Snapshot& snapshot, const OperationList& operations, Instant now, WallTime wall
    );

    /// Adds the reported outages that have not ended to the items of the stored SentRecord.
    void save(StringMap& items) const;
    /// Takes over the outages that an earlier leader has saved. Skips what it cannot parse.
    void load(const StringMap& items, Instant now);

private:
    struct Outage {
        Instant began;
        Instant seen;
        /// Set once any leader has reported it: the notice that reports its end.
        std::optional<Notice> resolution{};
        bool is_reported_by_this_leader{};
    };

    /// Returns the outage if it has to be reported now, or null.
    Outage* observe(const std::string& key, Duration reported_after, Instant now);
    void check_job(
        const state::Snapshot& snapshot,
        const model::Job& job,
        Instant now,
        WallTime wall,
        std::vector<Notice>& out
    );

    std::map<std::string, Outage> outages_;
};

}  // namespace nl::server
