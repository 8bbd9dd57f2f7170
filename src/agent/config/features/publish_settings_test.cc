// The block client { publish }.

#include "agent/config/features/publish_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string refusal(const ValueMap& publish) {
    const auto read = publish_settings(publish);
    return read ? "" : read.error().message;
}

TEST(PublishSettings, NothingIsPublishedUnlessAnAddressIsNamed) {
    EXPECT_FALSE(publish_settings({})->is_on());
    EXPECT_FALSE(publish_settings({{"redirect", false}})->is_on());
    const auto on = publish_settings(
        {{"http", "0.0.0.0:80"}, {"tcp", Value::List{"[::1]:5432", "127.0.0.1:5433"}}}
    );
    ASSERT_TRUE(on && on->is_on());
    EXPECT_THAT(on->proxy.http, ElementsAre("0.0.0.0:80"));
    EXPECT_THAT(publish_settings({{"http", ":80"}})->proxy.http, ElementsAre("0.0.0.0:80"));
    EXPECT_THAT(on->proxy.tcp, ElementsAre("[::1]:5432", "127.0.0.1:5433"));
    EXPECT_EQ(on->variables, "certificates") << "also without HTTPS, to answer authorities";
    EXPECT_EQ(publish_settings({{"https", "0.0.0.0:443"}})->variables, "certificates");
}

TEST(PublishSettings, BlocksAreRead) {
    const auto read = publish_settings(
        {{"https", "0.0.0.0:443"},
         {"certificate",
          Value::Map{{"shop", Value::Map{{"cert_file", "/c.pem"}, {"key_file", "/k.pem"}}}}},
         {"allow", Value::Map{{"shop", "*.Example.org"}, {"default", Value::List{"*"}}}},
         {"trusted_proxies", "10.0.0.0/8"},
         {"max_header_size", "16KiB"},
         {"instance_wait", "0s"}}
    );
    ASSERT_TRUE(read) << read.error().message;
    ASSERT_EQ(read->files.size(), 1U);
    EXPECT_EQ(read->files[0].key_file, "/k.pem");
    EXPECT_THAT(read->allow.at("shop"), ElementsAre("*.example.org"));
    EXPECT_THAT(read->allow.at("default"), ElementsAre(""));
    EXPECT_EQ(read->proxy.trusted.size(), 1U);
    EXPECT_EQ(read->proxy.limits.head_bytes_max, 16U << 10);
    EXPECT_EQ(read->proxy.limits.instance_wait, Duration{});
}

TEST(PublishSettings, MistakesAreNamed) {
    EXPECT_THAT(refusal({{"http", "80"}}), HasSubstr("http = \"80\" is not an address"));
    EXPECT_THAT(refusal({{"trusted_proxies", "10.0.0.0/99"}}), HasSubstr("trusted_proxies: "));
    EXPECT_THAT(
        refusal({{"idle_timeout", "0s"}}), HasSubstr("idle_timeout = \"0s\" must be a duration")
    );
    EXPECT_THAT(refusal({{"max_connections", 0}}), HasSubstr("from 1 to 1000000"));
    EXPECT_THAT(refusal({{"max_header_size", "1GiB"}}), HasSubstr("from 1KiB to 1MiB"));
    EXPECT_THAT(refusal({{"allow", Value::Map{}}}), HasSubstr("allow lists no namespaces"));
    EXPECT_THAT(
        refusal({{"certificate", Value::Map{{"a", Value::Map{{"cert_file", "/c.pem"}}}}}}),
        HasSubstr("certificate \"a\" needs")
    );
}

}  // namespace
}  // namespace nl::agent
