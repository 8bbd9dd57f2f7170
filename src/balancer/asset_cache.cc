#include "balancer/asset_cache.h"

#include "balancer/compression.h"
#include "base/letters.h"
#include "base/strings.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace nl::balancer {
namespace {

/// An estimate of the memory for an item's list node, index node and header table.
constexpr std::size_t kItemOverheadBytes = 1024;

/// Maps the lower-case names in a header's list to their arguments.
using CacheDirectives = std::map<std::string, std::string, std::less<>>;

CacheDirectives directives_of(const Head& head, std::string_view header) {
    CacheDirectives out;
    const std::string text = lower_case(head.joined(header));
    for (const std::string_view item : strings::split(text, ",")) {
        const auto parts = strings::split(item, "=", 2);
        if (const std::string_view name = strings::trim(parts.front()); !name.empty()) {
            out.emplace(name, parts.size() == 2 ? strings::trim(parts.back()) : "");
        }
    }
    return out;
}

/// An invalid number counts as zero.
Duration delta_seconds(std::string_view text) {
    std::uint32_t number = 0;
    const auto parsed = std::from_chars(text.begin(), text.end(), number);
    return seconds(parsed.ec == std::errc::result_out_of_range ? INT32_MAX : number);
}

bool is_storable(const Head& request, const Head& response, const CacheDirectives& control) {
    CacheDirectives vary = directives_of(response, "vary");
    vary.erase("accept-encoding");
    vary.erase("origin");
    return response.status == 200 && response.body != BodyKind::UntilClose && vary.empty() &&
           response.value("set-cookie").empty() && !control.contains("private") &&
           !control.contains("no-store") && !control.contains("no-cache") &&
           !directives_of(response, "pragma").contains("no-cache") &&
           !directives_of(request, "cache-control").contains("no-store");
}

}  // namespace

Duration shared_lifetime(const Head& request, bool is_authorized, const Head& response) {
    const CacheDirectives control = directives_of(response, "cache-control");
    const bool is_public = control.contains("public") || control.contains("s-maxage");
    // The RFC has this rule only for Authorization, but most applications log in with a cookie.
    const bool has_session = !request.value("cookie").empty() && !control.contains("immutable");
    if (!is_storable(request, response, control) ||
        ((is_authorized || has_session) && !is_public)) {
        return {};
    }
    const bool must_revalidate = control.contains("must-revalidate") ||
                                 control.contains("proxy-revalidate") ||
                                 control.contains("s-maxage");
    // The version that could validate a copy has stopped, so a public one may be stale (4.2.4).
    if (is_public && !must_revalidate) {
        return AssetCache::kLifetime;
    }
    const auto limit = control.find(control.contains("s-maxage") ? "s-maxage" : "max-age");
    if (limit == control.end()) {
        const bool has_own_rule = must_revalidate || !response.value("expires").empty();
        return has_own_rule ? Duration{} : AssetCache::kLifetime;
    }
    const Duration left = delta_seconds(limit->second) - delta_seconds(response.value("age"));
    return std::clamp(left, Duration{}, AssetCache::kLifetime);
}

std::unique_ptr<AssetCache::Recording> AssetCache::record(
    const std::string& url,
    const Head& request,
    const Head& response,
    std::uint64_t version,
    Duration lifetime,
    Instant now
) {
    const std::lock_guard lock(mutex_);
    const auto found = index_.find({url, lower_case(response.value("content-encoding"))});
    if (found != index_.end() && found->second->version == version) {
        found->second->expires_at = now + lifetime;
        items_.splice(items_.end(), items_, found->second);
        return nullptr;
    }
    if (response.length > kAssetBytesMax || slots_.use_count() > kRecordingsMax) {
        return nullptr;
    }
    Asset asset{response, {}, std::nullopt, now - delta_seconds(response.value("age"))};
    if (directives_of(response, "vary").contains("origin")) {
        asset.origin = request.value("origin");
    }
    return std::make_unique<Recording>(
        Recording{url, version, now + lifetime, std::move(asset), slots_}
    );
}

void AssetCache::store(Recording recording) {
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
        {key,
         std::make_shared<const Asset>(std::move(asset)),
         recording.version,
         recording.expires_at,
         bytes}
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
    const std::string& url, const Head& request, std::uint64_t version, Instant now
) const {
    const std::lock_guard lock(mutex_);
    for (auto at = index_.lower_bound({url, ""}); at != index_.end() && at->first.first == url;
         ++at) {
        const Item& item = *at->second;
        const std::string& encoding = item.key.second;
        if (item.version != version && now < item.expires_at &&
            (!item.asset->origin || *item.asset->origin == request.value("origin")) &&
            (encoding.empty() || accepts_encoding(request.value("accept-encoding"), encoding))) {
            return item.asset;
        }
    }
    return nullptr;
}

}  // namespace nl::balancer
