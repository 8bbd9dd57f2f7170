#include "routing/maintenance.h"

#include <gtest/gtest.h>

namespace nl::routing {
namespace {

TEST(Maintenance, ClosesOnlyTheJobsOwnRoutes) {
    const std::vector<Target> running{{"10.0.0.1", 80}};
    const auto restricted = std::make_shared<const Options>(Options{.allow_ips = {"10.0.0.0/8"}});
    std::vector<Entry> entries{
        {{.host = "own.org"}, {"a", "web"}, running, {}, "shop", 0, restricted},
        {{.host = "tag.org"}, {"a", "web"}, running},
        {{.host = "neighbor.org"}, {"a", "web"}, running, {}, "blog"},
        {{.host = "tenant.org"}, {"b", "web"}, running, {}, "shop"},
        {{.protocol = Protocol::Tcp, .port = 5432}, {"a", "db"}, running, {}, "shop"},
    };
    ClosedJob closed{"a", "shop", {}, "closed"};
    for (const char* host : {"tag.org", "neighbor.org", "tenant.org", "stopped.org"}) {
        closed.tags.push_back(write_tag({.host = host}));
    }
    close_sites(closed, entries);
    std::vector<std::string> hosts;
    for (const Entry& entry : entries) {
        if (entry.options && entry.options->maintenance == "closed") {
            hosts.push_back(entry.route.host);
        }
    }
    EXPECT_EQ(hosts, (std::vector<std::string>{"own.org", "tag.org", "stopped.org"}));
    EXPECT_EQ(entries.front().options->allow_ips, restricted->allow_ips);
}

}  // namespace
}  // namespace nl::routing
