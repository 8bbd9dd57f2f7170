// Runs Orders in a simulated cluster. The simulation checks that orders are unique, the account key
// is stable, backoffs are honored and user variables are untouched.

#include "acme/names.h"
#include "acme/testing/simulated_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::acme::testing {
namespace {

using ::testing::HasSubstr;

const std::string kShop = "shop.example.org";
constexpr Duration kDay = hours(24);

std::size_t most_within(std::vector<WallTime> times, Duration span) {
    std::ranges::sort(times);
    std::size_t most = 0;
    for (auto at = times.begin(); at != times.end(); ++at) {
        most = std::max(
            most, static_cast<std::size_t>(std::ranges::lower_bound(times, *at + span) - at)
        );
    }
    return most;
}

void expect_one_certificate(SimulatedCluster& cluster, const std::string& name) {
    EXPECT_EQ(cluster.status(name).state, "valid") << name << ": " << cluster.status(name).problem;
    const auto orders = cluster.first.orders_of(name);
    ASSERT_EQ(orders.size(), 1U) << name;
    const StringMap stored = cluster.variable(certificate_path(name));
    EXPECT_EQ(item_of(stored, "certificate"), orders[0].certificate);
    EXPECT_THAT(orders[0].certificate, HasSubstr(" " + item_of(stored, "key") + " "));
    EXPECT_EQ(cluster.first.account_keys, std::set{item_of(cluster.variable(kAccountPath), "key")});
}

/// Sets up an order for one name with the given challenge type, and returns the name.
std::string prepare(
    SimulatedCluster& cluster, const std::string& challenge, const std::string& name
) {
    cluster.settings.authorities.resize(1);
    cluster.settings.dns_command = {"/bin/records"};
    cluster.is_http_closed = challenge == "tls";
    const std::string published = challenge == "dns" ? "*." + name : name;
    cluster.publish(published);
    return published;
}

request::Response limited_for(Duration time) {
    request::Response out = problem_response(429, "rateLimited");
    out.headers.push_back({"Retry-After", std::to_string(time.ms() / 1000)});
    return out;
}

TEST(Orders, ALeaderFallsAtEachStep) {
    for (const std::string challenge : {"http", "tls", "dns"}) {
        bool has_fallen = true;
        for (std::size_t step = 1; has_fallen && !HasFailure(); ++step) {
            has_fallen = false;
            for (std::uint64_t seed = 0; seed < 12; ++seed) {
                SCOPED_TRACE(fmt::format("{}, step {}, seed {}", challenge, step, seed));
                SimulatedCluster cluster(seed);
                const std::string name = prepare(cluster, challenge, kShop);
                cluster.first.lists_orders = seed % 4 != 0;
                cluster.faults.fall_at = step;
                cluster.changed();
                cluster.run(seconds(50));
                expect_one_certificate(cluster, name);
                EXPECT_EQ(cluster.status(name).attempts, 0);
                EXPECT_TRUE(read_challenge_responses(cluster.variable(kChallengeResponsesPath))
                                .digests.empty());
                has_fallen = has_fallen || cluster.falls > 0;
            }
            EXPECT_TRUE(has_fallen || step > 15);
        }
    }
}

TEST(Orders, LeadersFallAndAuthoritiesFail) {
    std::size_t falls = 0;
    for (std::uint64_t seed = 0; seed < 200 && !HasFailure(); ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        SimulatedCluster cluster(seed);
        std::vector<std::string> names;
        for (std::size_t i = 0; i < 6; ++i) {
            const char* challenge = i == 0 ? "dns" : seed % 3 == 0 ? "tls" : "http";
            names.push_back(prepare(cluster, challenge, fmt::format("n{}.example.org", i)));
        }
        cluster.publish(kShop);
        (seed % 2 == 0 ? cluster.elsewhere : cluster.unreachable).insert(kShop);
        cluster.first.lists_orders = seed % 5 != 0;
        cluster.faults = {.fall = 3 + seed % 30, .network = 15};
        cluster.changed();
        cluster.run(minutes(20));
        cluster.faults = {};
        cluster.run(hours(2));
        for (const std::string& name : names) {
            expect_one_certificate(cluster, name);
        }
        EXPECT_LE(
            most_within(cluster.first.failed_proofs[kShop], hours(1)),
            AcmeState::kFailedValidationsPerHourMax
        );
        EXPECT_EQ(cluster.status(kShop).state, "waiting");
        falls += cluster.falls;
    }
    EXPECT_GT(falls, 2000U);
    RecordProperty("falls", std::to_string(falls));
}

TEST(Orders, AtMostAHundredInThreeHoursWhoeverLeads) {
    SimulatedCluster cluster(1);
    for (int i = 0; i < 105; ++i) {
        cluster.publish(fmt::format("n{:03}.example.org", i));
    }
    cluster.faults.fall = 300;
    cluster.changed();
    cluster.run(hours(2));
    EXPECT_EQ(cluster.first.orders.size(), 100U);
    EXPECT_GT(cluster.falls, 0U);
    cluster.run(hours(2));
    std::vector<WallTime> times;
    for (const auto& order : cluster.first.orders) {
        times.push_back(order.at);
    }
    EXPECT_EQ(times.size(), 105U);
    EXPECT_EQ(most_within(times, hours(3)), 100U);
}

TEST(Orders, PreviewsGetTwentyAWeek) {
    SimulatedCluster cluster(1);
    for (int i = 0; i < 22; ++i) {
        cluster.publish(fmt::format("p{}.example.org", i), true);
    }
    cluster.changed();
    cluster.run(hours(1));
    cluster.publish(kShop);
    cluster.publish("late.example.org", true);
    cluster.changed();
    cluster.run(hours(1));
    EXPECT_EQ(cluster.first.orders.size(), 21U);
    EXPECT_EQ(cluster.status(kShop).state, "valid");
    EXPECT_THAT(cluster.status("late.example.org").problem, HasSubstr("20 preview certificates"));
}

TEST(Orders, FailedProofsWaitLongerEachTimeAndRestartsChangeNothing) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.unreachable.insert(kShop);
    cluster.changed();
    for (int i = 0; i < 30 * 6; ++i) {
        cluster.run(minutes(10));
        cluster.fall();
    }
    std::vector<std::int64_t> pauses;
    for (std::size_t i = 1; i < cluster.first.orders.size(); ++i) {
        pauses.push_back(
            (cluster.first.orders[i].at - cluster.first.orders[i - 1].at).ms() / 60'000
        );
    }
    EXPECT_THAT(pauses, ::testing::ElementsAre(15, 60, 240, 1440));
    EXPECT_TRUE(cluster.second.orders.empty());
    EXPECT_EQ(cluster.status(kShop).attempts, 5);

    // Manual renewals cannot exceed the limit either.
    for (std::uint64_t ticket = 0; ticket < 10; ++ticket) {
        cluster.run(minutes(1));
        cluster.renew(ticket, kShop, true);
    }
    cluster.run(minutes(1));
    EXPECT_EQ(most_within(cluster.first.failed_proofs[kShop], hours(1)), 4U);
}

TEST(Orders, AWrongNameIsOrderedOnceAfterAMinuteAndAtOnceWhenItIsRight) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.unknown.insert(kShop);
    cluster.changed();
    cluster.run(seconds(10));
    EXPECT_EQ(
        cluster.status(kShop).problem,
        "shop.example.org has no address yet: add an A record for one of 198.51.100.7, 198.51.100.8"
    );
    cluster.elsewhere = std::exchange(cluster.unknown, {});
    cluster.run(seconds(45));
    EXPECT_EQ(cluster.first.requests, 0U);
    cluster.run(minutes(5));
    EXPECT_EQ(cluster.first.orders.size(), 1U);
    EXPECT_EQ(
        cluster.status(kShop).problem,
        "shop.example.org resolves to 203.0.113.9, which does not reach this cluster: change its "
        "A record. Retrying every 30 s."
    );
    cluster.elsewhere.clear();
    cluster.run(seconds(35));
    EXPECT_EQ(cluster.status(kShop).state, "valid");
}

TEST(Orders, RenewsWithinTheSuggestedWindowOrByTheLifeThatIsLeft) {
    for (const bool suggests : {true, false}) {
        SimulatedCluster cluster(1);
        cluster.first.suggests_windows = suggests;
        cluster.publish(kShop);
        const WallTime begun = cluster.now;
        cluster.changed();
        cluster.run(minutes(1));
        const WallTime planned = cluster.status(kShop).renew_at;
        EXPECT_GT(planned, begun + kDay * (suggests ? 54 : 59));
        EXPECT_LT(planned, begun + kDay * (suggests ? 56 : 61) + minutes(1));
        cluster.faults.fall = 20;
        cluster.run(kDay * 70);
        ASSERT_EQ(cluster.first.orders.size(), 2U);
        EXPECT_GE(cluster.first.orders[1].at, planned);
        EXPECT_LT(cluster.first.orders[1].at, planned + minutes(2));
        EXPECT_EQ(cluster.first.orders[1].replaces, suggests ? "issuer.0" : "");
        EXPECT_TRUE(cluster.notices.empty());
    }
    const CertificateFacts brief{.not_after = WallTime{} + kDay * 6};
    EXPECT_NEAR(
        (default_renewal_time(kShop, brief) - WallTime{}).seconds(),
        (kDay * 3).seconds(),
        hours(2).seconds()
    );
}

TEST(Orders, OperatorsRenew) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    cluster.renew(1, "", false);
    cluster.run(minutes(1));
    EXPECT_EQ(cluster.first.orders.size(), 1U);
    cluster.first.windows["issuer.0"] = {cluster.now - hours(2), cluster.now - hours(1)};
    // Another client has replaced it.
    cluster.first.orders.push_back({"other.example.org", cluster.now, "issuer.0", "valid"});
    cluster.renew(2, "", false);
    cluster.run(minutes(1));
    ASSERT_EQ(cluster.first.orders_of(kShop).size(), 2U);
    EXPECT_EQ(cluster.first.orders_of(kShop)[1].replaces, "");
    cluster.renew(3, kShop, false);
    cluster.renew(4, kShop, true);
    cluster.renew(5, "nobody.example.org", true);
    cluster.run(minutes(1));
    EXPECT_EQ(cluster.first.orders_of(kShop).size(), 3U);
    EXPECT_TRUE(cluster.replies.at(1) && cluster.replies.at(2) && cluster.replies.at(4));
    EXPECT_EQ(cluster.replies.at(3).error().code, ErrorCode::Conflict);
    EXPECT_EQ(cluster.replies.at(5).error().code, ErrorCode::NotFound);
}

TEST(Orders, ACertificateThatIsNotRenewedIsToldOnceADay) {
    SimulatedCluster cluster(1);
    cluster.settings.authorities.resize(1);
    cluster.first.life = kDay * 12;
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    cluster.intercept = [](const Request&) { return limited_for(kDay * 7); };
    cluster.run(kDay * 10 - hours(1));
    EXPECT_TRUE(cluster.notices.empty());
    cluster.run(hours(12));
    cluster.fall();
    cluster.run(kDay);
    ASSERT_EQ(cluster.notices.size(), 2U);
    EXPECT_EQ(
        cluster.notices[0],
        "the certificate for shop.example.org expires on 3 January 00:00 UTC and has not been "
        "renewed: "
        "first will not accept an order for shop.example.org before 5 January 06:00 (rateLimited). "
        "The current certificate is valid until 3 January."
    );
}

TEST(Orders, ALimitOnOneNameDoesNotDelayOthers) {
    SimulatedCluster cluster(1);
    cluster.intercept = [](const Request& request) {
        return request.url.ends_with("/new") ? std::optional(limited_for(hours(34))) : std::nullopt;
    };
    cluster.publish("limited.example.net");
    cluster.changed();
    cluster.run(minutes(1));
    cluster.intercept = nullptr;
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    EXPECT_EQ(cluster.status(kShop).state, "valid");
    cluster.fall();
    cluster.run(hours(33));
    EXPECT_THAT(cluster.status("limited.example.net").problem, HasSubstr("rateLimited"));
    cluster.run(hours(2));
    EXPECT_EQ(cluster.status("limited.example.net").state, "valid");
}

TEST(Orders, TheNextAuthorityIsAskedWhenOneRefusesLimitsOrIsAway) {
    const auto begun = [](SimulatedCluster& cluster, std::optional<request::Response> response) {
        cluster.intercept = [response](const Request& request) {
            return request.url.contains("first") ? response : std::nullopt;
        };
        cluster.publish(kShop);
        cluster.changed();
        cluster.run(minutes(9));
        return cluster.second.orders.size();
    };
    SimulatedCluster refused(1);
    refused.first.refused_names.insert(kShop);
    EXPECT_EQ(begun(refused, std::nullopt), 1U);
    EXPECT_EQ(refused.status(kShop).authority, "second");
    SimulatedCluster long_limit(1);
    EXPECT_EQ(begun(long_limit, limited_for(hours(2))), 1U);
    SimulatedCluster short_limit(1);
    EXPECT_EQ(begun(short_limit, limited_for(minutes(30))), 0U);
    SimulatedCluster away(1);
    EXPECT_EQ(begun(away, request::Response{0, {}, {}}), 0U);
    EXPECT_EQ(away.status(kShop).problem, "first cannot be reached: no answer");
    away.run(minutes(3));
    EXPECT_EQ(away.status(kShop).state, "valid");
}

TEST(Orders, AChallengeThatStaysPendingGoesToTheNextAuthority) {
    SimulatedCluster cluster(1);
    cluster.first.ends_validation = false;
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(35));
    EXPECT_EQ(cluster.status(kShop).state, "valid");
    EXPECT_EQ(cluster.second.orders.size(), 1U);
}

TEST(Orders, WhatIsCoveredIsNotOrdered) {
    SimulatedCluster cluster(1);
    const WallTime ends = cluster.now + kDay;
    cluster.settings.domain = "apps.example.org";
    cluster.settings.dns_command = {"/bin/records"};
    cluster.put(
        "certificates/mine",
        StringMap{{"certificate", fmt::format("*.example.org k 0 {} a.b", ends.unix_ns)}}
    );
    cluster.put("certificates/taken_example_com", StringMap{{"note", "no certificate"}});
    cluster.publishers[0].facts.files["file.example.com"] = ends;
    cluster.publishers[0].facts.allow["default"] = {"*.example.org", "*.example.com"};
    for (const char* name :
         {"shop.example.org",
          "a.apps.example.org",
          "file.example.com",
          "taken.example.com",
          "x.example.net"}) {
        cluster.publish(name);
    }
    cluster.changed();
    cluster.run(hours(1));
    ASSERT_EQ(cluster.first.orders.size(), 1U);
    expect_one_certificate(cluster, "*.apps.example.org");
    EXPECT_TRUE(cluster.txt_records.empty());
    EXPECT_EQ(cluster.status("a.apps.example.org").state, "valid");
    EXPECT_EQ(cluster.status(kShop).state, "own");
    EXPECT_EQ(cluster.status("file.example.com").state, "own");
    EXPECT_THAT(cluster.status("taken.example.com").problem, HasSubstr("is user-managed"));
    EXPECT_THAT(cluster.status("x.example.net").problem, HasSubstr("client.publish.allow"));
    // The user's certificate expires.
    cluster.run(kDay);
    expect_one_certificate(cluster, kShop);
}

TEST(Orders, AFailedDnsCommandKeepsItsOrderAndHoldsUpNoName) {
    SimulatedCluster cluster(1);
    cluster.settings.domain = "example.org";
    cluster.settings.dns_command = {"/bin/records"};
    cluster.does_command_fail = true;
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    EXPECT_EQ(
        cluster.status("*.example.org").problem, "dns_command failed for *.example.org: it failed"
    );
    expect_one_certificate(cluster, kShop);
    cluster.does_command_fail = false;
    cluster.run(minutes(15));
    expect_one_certificate(cluster, "*.example.org");
}

TEST(Orders, ANameThatIsGoneIsNotRenewedAndForgottenInTheEnd) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    cluster.claims.clear();
    cluster.changed();
    cluster.run(kDay * 89);
    EXPECT_FALSE(cluster.variable(certificate_path(kShop)).empty());
    cluster.run(kDay * 2);
    EXPECT_EQ(cluster.first.orders.size(), 1U);
    EXPECT_TRUE(cluster.variable(certificate_path(kShop)).empty());
    EXPECT_TRUE(cluster.variable(record_path(kShop)).empty());
}

TEST(Orders, InvalidStoredSettingsAreReportedAndCostNoCertificate) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    cluster.settings.email = "a b";
    cluster.changed();
    cluster.run(kDay * 100);
    EXPECT_THAT(cluster.status(kShop).problem, HasSubstr("settings for publishing are invalid"));
    EXPECT_FALSE(cluster.variable(certificate_path(kShop)).empty());
    cluster.settings.email.clear();
    cluster.changed();
    cluster.run(minutes(1));
    EXPECT_EQ(cluster.first.orders.size(), 2U);
}

TEST(Orders, TheSameKeyFindsAForgottenAccountAgain) {
    SimulatedCluster cluster(1);
    cluster.publish(kShop);
    cluster.changed();
    cluster.run(minutes(1));
    cluster.first.account_keys.clear();
    cluster.publish("www.example.org");
    cluster.changed();
    cluster.run(minutes(1));
    expect_one_certificate(cluster, "www.example.org");
}

TEST(Names, WhichCanBeOrderedAndWhereTheyAreKept) {
    for (const char* name :
         {"a.example.org", "*.example.org", "xn--bcher-kva.example", "shop.test"}) {
        EXPECT_TRUE(can_be_ordered(name)) << name;
    }
    for (const char* name :
         {"",
          "shop",
          "*.org",
          "10.0.0.1",
          "::1",
          "a.localhost",
          "a.local",
          "a.b.internal",
          "home.arpa",
          "a.home.arpa",
          "a_b.org",
          "a..org",
          "a.*.org"}) {
        EXPECT_FALSE(can_be_ordered(name)) << name;
    }
    EXPECT_EQ(certificate_path("www.example.org"), "certificates/www_example_org");
    const std::string label(60, 'a');
    EXPECT_EQ(record_path(label + "." + label + ".org").size(), kRecordsPrefix.size() + 64);
}

TEST(Settings, WhatIsWrongIsNamed) {
    const auto problem = [](const std::string& more) {
        const auto read =
            read_settings(*wire::parse_json(R"({"Certificates":{"Agree":true,)" + more + "}}"));
        return read ? read->authorities.front().directory : read.error().message;
    };
    EXPECT_EQ(
        problem(R"("Email":"a@example.org")"), "https://acme-v02.api.letsencrypt.org/directory"
    );
    EXPECT_THAT(problem(R"("Email":"a b")"), HasSubstr("is not a valid address"));
    EXPECT_THAT(problem(R"("Challenge":"dns")"), HasSubstr("requires a dns_command"));
    EXPECT_THAT(problem(R"("HTTPPort":0)"), HasSubstr("http_port must be"));
    EXPECT_THAT(problem(R"("Resolvers":["a:b"])"), HasSubstr("resolvers:"));
    EXPECT_THAT(problem(R"("Authorities":[{"Name":"own"}])"), HasSubstr("directory is required"));
    EXPECT_THAT(problem(R"("Authorities":[{"Name":"zerossl"}])"), HasSubstr("key_id and mac_key"));
    EXPECT_THAT(
        problem(R"("Authorities":[{"Name":"a","Directory":"http://127.0.0.1.example.org/"}])"),
        HasSubstr("https://")
    );
    EXPECT_EQ(
        problem(R"("Authorities":[{"Name":"a","Directory":"http://127.0.0.1:1/d"}])"),
        "http://127.0.0.1:1/d"
    );
}

}  // namespace
}  // namespace nl::acme::testing
