// Tests how deployments, health and options affect the routing table.

#include "routing/assets.h"
#include "routing/network.h"
#include "routing/rate_limiter.h"
#include "routing/table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::routing {
namespace {

using PortList = std::vector<std::int64_t>;

/// The tens digit of the port is the job version.
Instance versioned(std::int64_t port, bool is_standby = false, bool switches_at_once = true) {
    const InstanceInfo info{
        "job", "group", static_cast<std::uint64_t>(port / 10), switches_at_once, is_standby
    };
    return {
        "default",
        "web",
        {"192.0.2.1", port},
        {"urlprefix-a.test/"},
        1,
        true,
        std::make_shared<const InstanceInfo>(info)
    };
}

Instance failing(Instance one) {
    one.is_healthy = false;
    return one;
}

class Selection : public ::testing::Test {
protected:
    PortList serving(const std::vector<Instance>& all) {
        table_ = routes_.update(all, now_);
        PortList ports;
        for (const Target& target : table_->entries().at(0).targets) {
            ports.push_back(target.port);
        }
        return ports;
    }

    Routes routes_{{}};
    Instant now_;
    std::shared_ptr<const Table> table_;
};

TEST_F(Selection, SwitchesAtTheFirstReportOfAPromotion) {
    EXPECT_EQ(
        serving({versioned(10), versioned(11), versioned(20, true), versioned(21, true)}),
        (PortList{10, 11})
    );
    EXPECT_EQ(
        serving({versioned(10), versioned(11), versioned(20), versioned(21, true)}),
        (PortList{20, 21})
    );
}

TEST_F(Selection, WaitsForEnoughNewInstancesAndDoesNotSwitchBack) {
    EXPECT_EQ(serving({versioned(10), versioned(11), versioned(20)}), (PortList{10, 11}));
    EXPECT_EQ(
        serving({versioned(10), versioned(11), versioned(20), versioned(21)}), (PortList{20, 21})
    );
    EXPECT_EQ(
        serving({versioned(10), versioned(11), versioned(20), failing(versioned(21))}), PortList{20}
    );
}

TEST_F(Selection, RollingUpdatesShareTraffic) {
    EXPECT_EQ(
        serving({versioned(10, false, false), versioned(20, false, false)}), (PortList{10, 20})
    );
    EXPECT_EQ(table_->entries()[0].other_versions.size(), 2U);
}

TEST_F(Selection, KeepsTheLastInstanceButNeverUsesOneThatIsStarting) {
    EXPECT_TRUE(routes_.update({failing(versioned(10))}, now_)->entries().empty());
    EXPECT_EQ(serving({versioned(10), failing(versioned(11))}), PortList{10});
    routes_ = Routes({});
    routes_.restore(*table_, now_);
    EXPECT_EQ(serving({failing(versioned(10)), failing(versioned(11))}), PortList{10});
    EXPECT_EQ(serving({failing(versioned(11))}), PortList{});
    EXPECT_EQ(serving({failing(versioned(11)), versioned(20, true)}), PortList{20});
}

TEST_F(Selection, ForgetsThePreviousVersion) {
    serving({versioned(10)});
    serving({versioned(20)});
    EXPECT_EQ(table_->entries()[0].other_versions.at(0).port, 10);
    now_ = routes_.next_update();
    serving({versioned(20)});
    EXPECT_TRUE(table_->entries()[0].other_versions.empty());
    EXPECT_EQ(routes_.next_update(), Instant::max());
}

TEST_F(Selection, DoesNotPublishARouteWithoutItsOptions) {
    Instance one = versioned(10);
    one.tags = {"urlprefix-a.test/ options=1"};
    EXPECT_TRUE(routes_.update({one}, now_)->entries().empty());
    EXPECT_EQ(routes_.take_problems().size(), 1U);
}

TEST(RateLimiter, AllowsABurstAndThenASteadyRate) {
    RateLimiter limiter;
    const auto wait = [&](std::string_view client, std::int64_t second) {
        return limiter.admit("web", client, 2, minutes(1), Instant{} + seconds(second));
    };
    EXPECT_EQ(wait("2001:db8::1", 0), Duration{});
    EXPECT_EQ(wait("2001:db8::2", 0), Duration{});
    EXPECT_EQ(wait("2001:db8::3", 10), seconds(20));
    EXPECT_EQ(wait("192.0.2.1", 10), Duration{});
    EXPECT_EQ(wait("2001:db8::1", 30), Duration{});
    EXPECT_EQ(wait("2001:db8::1", 30), seconds(30));
}

TEST(IpAddresses, AreParsedStrictly) {
    EXPECT_EQ(parse_ip("192.0.2.1").value(), parse_ip("::ffff:192.0.2.1"));
    EXPECT_EQ(parse_ip("2001:DB8::1").value(), parse_ip("2001:db8:0:0:0:0:0:1"));
    for (const char* text :
         {"",
          "1.2.3",
          "1.2.3.4.5",
          "1.2.3.256",
          "010.0.0.1",
          ":::",
          "1::2::3",
          "1.2.3.4::",
          "1:2:3:4:5:6:7:8:9"}) {
        EXPECT_FALSE(parse_ip(text)) << text;
    }
}

TEST(IpAddresses, AreTakenFromForwardedEntries) {
    EXPECT_EQ(forwarded_address(" 192.0.2.1:50123"), "192.0.2.1");
    EXPECT_EQ(forwarded_address("[2001:db8::1]:443"), "2001:db8::1");
    EXPECT_EQ(forwarded_address("2001:db8::1"), "2001:db8::1");
}

TEST(Assets, AreImmutableOnlyWithAHash) {
    for (const char* path : {"main.3f2a1b9c.chunk.js", "assets/index-B4x9kQ2d.css"}) {
        EXPECT_TRUE(is_immutable_asset(path) && is_versioned_asset(path)) << path;
    }
    for (const char* path :
         {"app.js", "data-20260101.js", "assets/my-MainView.js", "3f2a1b9c.html", "js"}) {
        EXPECT_FALSE(is_immutable_asset(path)) << path;
    }
}

}  // namespace
}  // namespace nl::routing
