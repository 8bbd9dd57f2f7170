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
#include <string>

namespace nl::balancer {

struct Asset {
    Head head;
    std::string body;
};

/// Returns true if the response is complete and may be given to other clients (RFC 9111).
bool is_shareable(const Head& response);

class AssetCache {
public:
    static constexpr std::size_t kBytesMax = std::size_t{64} << 20;
    static constexpr std::size_t kAssetBytesMax = std::size_t{4} << 20;
    /// The number of responses that may be copied at the same time.
    static constexpr long kRecordingsMax = 64;
    /// A copy expires this long after an instance last served the file.
    static constexpr Duration kLifetime = hours(24);

    struct Recording {
        std::string url;
        std::uint64_t version{};
        Asset asset;
        std::shared_ptr<const void> slot;
    };

    /// Notes that `version` serves `url`. Returns null if no copy is needed. Otherwise the caller
    /// appends the body and calls store().
    std::unique_ptr<Recording> record(
        const std::string& url, const Head& response, std::uint64_t version, Instant now
    );
    void store(Recording recording, Instant now);
    /// Returns a copy from a version other than `version`, or null.
    std::shared_ptr<const Asset> find(
        const std::string& url, std::string_view accept_encoding, std::uint64_t version, Instant now
    ) const;

private:
    /// The URL and the content encoding.
    using Key = std::pair<std::string, std::string>;
    struct Item {
        Key key;
        std::shared_ptr<const Asset> asset;
        std::uint64_t version{};
        Instant served_at;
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
