#include "balancer/asset_cache.h"

#include "balancer/compression.h"
#include "base/letters.h"
#include "base/strings.h"

#include <algorithm>
#include <utility>

namespace nl::balancer {
namespace {

/// An estimate of the memory for an item's list node, index node and header table.
constexpr std::size_t kItemOverheadBytes = 1024;

}  // namespace

bool is_shareable(const Head& response) {
    const std::string control = lower_case(response.joined("cache-control"));
    const std::string vary = lower_case(response.joined("vary"));
    const auto is_impersonal = [](std::string_view name) {
        name = strings::trim(name);
        return name.empty() || name == "accept-encoding" || name == "origin";
    };
    return response.status == 200 && response.body != BodyKind::UntilClose &&
           response.value("set-cookie").empty() && !control.contains("private") &&
           !control.contains("no-store") &&
           std::ranges::all_of(strings::split(vary, ","), is_impersonal);
}

std::unique_ptr<AssetCache::Recording> AssetCache::record(
    const std::string& url, const Head& response, std::uint64_t version, Instant now
) {
    const std::lock_guard lock(mutex_);
    const auto found = index_.find({url, lower_case(response.value("content-encoding"))});
    if (found != index_.end() && found->second->version == version) {
        found->second->served_at = now;
        items_.splice(items_.end(), items_, found->second);
        return nullptr;
    }
    if (response.length > kAssetBytesMax || slots_.use_count() > kRecordingsMax) {
        return nullptr;
    }
    return std::make_unique<Recording>(Recording{url, version, {response, {}}, slots_});
}

void AssetCache::store(Recording recording, Instant now) {
    Asset& asset = recording.asset;
    asset.body.shrink_to_fit();
    const Key key{recording.url, lower_case(asset.head.value("content-encoding"))};
    const std::size_t bytes =
        asset.body.size() + asset.head.text.size() + (2 * key.first.size()) + kItemOverheadBytes;
    const std::lock_guard lock(mutex_);
    if (const auto found = index_.find(key); found != index_.end()) {
        erase(found->second);
    }
    items_.push_back(
        {key, std::make_shared<const Asset>(std::move(asset)), recording.version, now, bytes}
    );
    index_.emplace(key, std::prev(items_.end()));
    bytes_ += bytes;
    while (bytes_ > kBytesMax) {
        erase(items_.begin());
    }
}

void AssetCache::erase(std::list<Item>::iterator item) {
    bytes_ -= item->bytes;
    index_.erase(item->key);
    items_.erase(item);
}

std::shared_ptr<const Asset> AssetCache::find(
    const std::string& url, std::string_view accept_encoding, std::uint64_t version, Instant now
) const {
    const std::lock_guard lock(mutex_);
    for (auto at = index_.lower_bound({url, ""}); at != index_.end() && at->first.first == url;
         ++at) {
        const Item& item = *at->second;
        const std::string& encoding = item.key.second;
        if (item.version != version && now - item.served_at < kLifetime &&
            (encoding.empty() || accepts_encoding(accept_encoding, encoding))) {
            return item.asset;
        }
    }
    return nullptr;
}

}  // namespace nl::balancer
