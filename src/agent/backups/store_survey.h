#pragma once
// Finds out on the leader which of the recorded backups of volumes the store has now. The records
// outlive a change of the store, and a disk can be replaced or emptied.

#include "api/backups/store_identity.h"

#include <atomic>
#include <future>
#include <memory>

namespace nl::agent {

/// Not thread-safe. The store is listed on another thread, because a share whose server is down can
/// block forever.
class StoreSurvey {
public:
    /// `host_volumes` has the paths of this machine's static host volumes, by name.
    StoreSurvey(StringMap host_volumes, std::string data_dir)
        : host_volumes_(std::move(host_volumes)), data_dir_(std::move(data_dir)) {}
    /// Cancels a listing, and waits briefly for its end.
    ~StoreSurvey();
    StoreSurvey(const StoreSurvey&) = delete;
    StoreSurvey& operator=(const StoreSurvey&) = delete;

    /// Starts a listing when one is due, and returns the writes that record the result of one that
    /// has ended. Call it regularly, with a context for each write.
    std::vector<api::Outcome> poll(const std::function<api::Context()>& make_context);

private:
    /// The IDs of backups, by repository.
    using Backups = Map<std::vector<std::string>>;
    struct Listing {
        Backups missing{};
        /// The disk_identity() of a directory.
        std::string disk{};
    };

    /// Unless `is_complete`, it makes one request, which shows only whether the bucket is there.
    void start(const api::Context& context, bool is_complete);
    /// Brings the next listing forward if there is a reason to doubt the last one.
    void note_changes(const api::Context& context);

    StringMap host_volumes_;
    std::string data_dir_;
    /// The api::store_version() of the last listing, and when that listing began.
    std::int64_t store_{};
    Instant started_;
    bool is_bucket_{};
    bool is_complete_{};
    Instant due_;
    Instant probe_due_;
    /// The api::backup_records_index() and the api::scrub_request_time() that were last seen.
    Index records_;
    std::int64_t request_time_{};
    /// Valid while the store is being listed.
    std::future<Result<Listing>> listing_;
    std::shared_ptr<std::atomic<bool>> is_cancelled_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace nl::agent
