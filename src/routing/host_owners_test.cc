#include "routing/host_owners.h"

#include <gtest/gtest.h>

namespace nl::routing {
namespace {

TEST(HostOwners, ANameBelongsToTheNamespacesThatPublishIt) {
    const HostsByNamespace published{
        {"shop", {"shop.example.org", "*.shops.example.org", "both.example.org", ""}},
        {"blog", {"both.example.org"}}
    };
    for (const char* host : {"shop.example.org", "a.shops.example.org", "*.example.org", ""}) {
        EXPECT_TRUE(is_foreign_host(published, "blog", host)) << host;
    }
    for (const char* host : {"both.example.org", "a.shop.example.org", "myshops.example.org"}) {
        EXPECT_FALSE(is_foreign_host(published, "blog", host)) << host;
    }
    EXPECT_FALSE(is_foreign_host(published, "shop", "a.shops.example.org"));
    EXPECT_TRUE(is_foreign_host(published, "new", "both.example.org"));
}

}  // namespace
}  // namespace nl::routing
