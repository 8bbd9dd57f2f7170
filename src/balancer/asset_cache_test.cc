#include "balancer/asset_cache.h"

#include <gtest/gtest.h>

namespace nl::balancer {
namespace {

Head head_with(MessageReader::Side side, const std::string& fields) {
    constexpr std::size_t kHeadBytesMax = 4096;
    MessageReader reader(side, kHeadBytesMax);
    const std::string start = side == MessageReader::Side::Requests
                                  ? "GET / HTTP/1.1\r\nHost: a\r\n"
                                  : "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n";
    EXPECT_TRUE(reader.read_head(start + fields + (fields.empty() ? "\r\n" : "\r\n\r\n")));
    return reader.head();
}

Head asset_request(const std::string& fields) {
    return head_with(MessageReader::Side::Requests, fields);
}

Head asset_response(const std::string& fields) {
    return head_with(MessageReader::Side::Responses, fields);
}

TEST(AssetCache, FollowsTheRulesForSharedCaches) {
    struct Case {
        std::string request;
        std::string response;
        Duration lifetime;
    };
    const Duration day = AssetCache::kLifetime;
    for (const Case& one : std::vector<Case>{
             {"", "", day},
             {"", "Cache-Control: no-cache", {}},
             {"", "Cache-Control: public, No-Cache=\"a, b\"", {}},
             {"", "Cache-Control: private, max-age=60", {}},
             {"", "Cache-Control: public\r\nSet-Cookie: a=1", {}},
             {"", "Pragma: no-cache", {}},
             {"", "Expires: 0", {}},
             {"", "Vary: Accept-Encoding, Cookie", {}},
             {"", "Cache-Control: max-age=60\r\nAge: 20", seconds(40)},
             {"", "Cache-Control: max-age=soon", {}},
             {"", "Cache-Control: max-age=99999999999999", day},
             {"", "Cache-Control: public, max-age=0", day},
             {"", "Cache-Control: public, max-age=0, must-revalidate", {}},
             {"", "Cache-Control: max-age=60, s-maxage=5", seconds(5)},
             {"Cache-Control: no-store", "Cache-Control: public", {}},
             {"Cookie: a=1", "", {}},
             {"Cookie: a=1", "Cache-Control: max-age=60", {}},
             {"Cookie: a=1", "Cache-Control: max-age=60, immutable", seconds(60)},
             {"Cookie: a=1", "Cache-Control: public", day},
             {"Authorization: a", "Cache-Control: max-age=60, immutable", {}},
             {"Authorization: a", "Cache-Control: public", day},
         }) {
        EXPECT_EQ(
            shared_lifetime(
                asset_request(one.request),
                one.request.starts_with("Authorization"),
                asset_response(one.response)
            ),
            one.lifetime
        ) << one.request
          << " / " << one.response;
    }
}

TEST(AssetCache, ServesACopyOnlyToItsOriginAndUntilItExpires) {
    AssetCache cache;
    const Instant start;
    const Head request = asset_request("Origin: https://a.test");
    cache.store(
        *cache.record("/a.js", request, asset_response("Vary: Origin"), 1, seconds(60), start)
    );
    EXPECT_TRUE(cache.find("/a.js", request, 2, start + seconds(59)));
    EXPECT_FALSE(cache.find("/a.js", request, 2, start + seconds(60)));
    EXPECT_FALSE(cache.find("/a.js", asset_request("Origin: https://b.test"), 2, start));
}

}  // namespace
}  // namespace nl::balancer
