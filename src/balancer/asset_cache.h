#pragma once
// Keeps copies of scripts, style sheets and fonts, so that pages that were loaded before a
// deployment can still fetch them afterwards. A copy is used only if the current version of the
// service does not have the file. Thread-safe.

#include "balancer/message.h"
#include "base/time.h"

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace nl::balancer {

struct Asset {
    Head head;
    std::string body;
    /// The request's Origin header, if the response varies with it.
    std::optional<std::string> origin{};
    /// When an instance generated the response.
    Instant generated_at{};
};

/// Returns how long a response may be given to other clients without validation (RFC 9111), or zero
/// if it must not be stored. `is_authorized` means that the request has an Authorization header
/// that is meant for the application.
Duration shared_lifetime(const Head& request, bool is_authorized, const Head& response);

class AssetCache {
public:
    static constexpr std::size_t kBytesMax = std::size_t{64} << 20;
    static constexpr std::size_t kAssetBytesMax = std::size_t{4} << 20;
    /// The number of responses that may be copied at the same time.
    static constexpr long kRecordingsMax = 64;
    /// At the latest, a copy expires this long after an instance last served the file.
    static constexpr Duration kLifetime = hours(24);

    struct Recording {
        std::string url;
        std::uint64_t version{};
        Instant expires_at;
        Asset asset;
        std::shared_ptr<const void> slot;
    };

    /// Notes that `version` serves `url`. Returns null if no copy is needed. Otherwise the caller
    /// appends the body and calls store().
    std::unique_ptr<Recording> record(
        const std::string& url,
        const Head& request,
        const Head& response,
        std::uint64_t version,
        Duration lifetime,
        Instant now
    );
    void store(Recording recording);
    /// Returns a copy from a version other than `version`, or null.
    std::shared_ptr<const Asset> find(
        const std::string& url, const Head& request, std::uint64_t version, Instant now
    ) const;

private:
    /// The URL and the content encoding.
    using Key = std::pair<std::string, std::string>;
    struct Item {
        Key key;
        std::shared_ptr<const Asset> asset;
        std::uint64_t version{};
        Instant expires_at;
        std::size_t bytes{};
    };

    void erase(std::list<Item>::iterator item);

    mutable std::mutex mutex_;
    /// The least recently served item is first.
    std::list<Item> items_;
    std::map<Key, std::list<Item>::iterator> index_;
    std::size_t bytes_{0};
    /// Each recording holds a reference, so the use count is their number plus one.
    std::shared_ptr<const void> slots_{std::make_shared<char>()};
};

}  // namespace nl::balancer
