// Tests of the client { logs } block and the receiver formats.

#include "agent/config/features/log_forwarding_settings.h"
#include "agent/log_forwarding/log_forwarding_format.h"
#include "agent/log_forwarding/log_forwarding_receiver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {
namespace {

using ::testing::HasSubstr;

ValueMap forward(Value::Map block) {
    return {{"forward", Value::Map{{"x", std::move(block)}}}};
}
std::string refusal(const ValueMap& logs) {
    const auto read = log_settings(logs);
    return read ? "" : read.error().message;
}

TEST(LogSettings, AddressesAreWhatTheTypeTakes) {
    const auto loki =
        log_settings(forward({{"type", "loki"}, {"address", "http://127.0.0.1:3100"}}));
    ASSERT_TRUE(loki);
    EXPECT_EQ(loki->receivers[0].path, "/loki/api/v1/push");
    EXPECT_EQ(loki->receivers[0].name, "x");
    const auto otlp =
        log_settings(forward({{"type", "otlp"}, {"address", "https://[::1]:4318/own/logs"}}));
    ASSERT_TRUE(otlp);
    EXPECT_EQ(otlp->receivers[0].address, "https://[::1]:4318");
    EXPECT_EQ(otlp->receivers[0].path, "/own/logs");
    const auto syslog = log_settings(forward({{"type", "syslog"}, {"facility", "local3"}}));
    ASSERT_TRUE(syslog);
    EXPECT_EQ(syslog->receivers[0].address, "/dev/log");
    EXPECT_EQ(syslog->receivers[0].facility, 19);
}

TEST(LogSettings, MistakesAreNamed) {
    EXPECT_THAT(refusal(forward({{"type", "lokki"}})), HasSubstr("use syslog, journald, loki or"));
    EXPECT_THAT(refusal(forward({{"type", "loki"}})), HasSubstr("must be like \"http://"));
    EXPECT_THAT(
        refusal(forward({{"type", "syslog"}, {"address", "tcp://10.0.0.9"}})),
        HasSubstr("tcp://10.0.0.9:601")
    );
    EXPECT_THAT(
        refusal(forward({{"type", "syslog"}, {"adress", "x"}})), HasSubstr("unknown key \"adress\"")
    );
    EXPECT_THAT(refusal({{"keep_for", "7d"}}), HasSubstr("keep_for = \"7d\" is not a duration"));
    EXPECT_THAT(refusal({{"keep_size", "much"}}), HasSubstr("keep_size must be a size"));
}

class LogFormats : public ::testing::Test {
protected:
    SourcedLine line(std::string text, const char* stream = "stdout") const {
        return {
            std::make_shared<const LogSource>(LogSource{
                .namespace_ = "default",
                .job = "we\"b]",
                .group = "g",
                .task = "my task",
                .alloc = "11111111-1111-4111-8111-111111111111",
                .stream = stream
            }),
            std::move(text),
            WallTime{1'795'773'600'123'456'789}
        };
    }
    LogOrigin origin_{.node = "n", .node_name = "node one", .labels = {{"dc", "east"}}};
};

TEST_F(LogFormats, SyslogAsRfc5424) {
    EXPECT_EQ(
        syslog_message(line("said \xff", "stderr"), origin_, 16),
        "<131>1 2026-11-27T10:00:00.123456Z node_one my_task 11111111-1111-4111-8111-111111111111 "
        "stderr [nomad@32473 allocation=\"11111111-1111-4111-8111-111111111111\" dc=\"east\" "
        "group=\"g\" job=\"we\\\"b\\]\" namespace=\"default\" node=\"node one\" stream=\"stderr\" "
        "task=\"my task\"] said \xff"
    );
}

TEST_F(LogFormats, ThisMachinesOwnSyslogGetsTheOlderForm) {
    ASSERT_EQ(::setenv("TZ", "UTC0", 1), 0);  // NOLINT(concurrency-mt-unsafe)
    ::tzset();
    EXPECT_EQ(
        local_syslog_message(line("said: \xff", "stderr"), 16),
        "<131>Nov 27 10:00:00 my_task: said: \xff"
    );
    SourcedLine early = line("x");
    early.time = WallTime{1'796'119'200'000'000'000};
    EXPECT_EQ(local_syslog_message(early, 1), "<14>Dec  1 10:00:00 my_task: x");
}

TEST(LogAnswers, AreSortedAsTheirSendersDocumentThem) {
    using Type = LogReceiverSettings::Type;
    using Outcome = LogDelivery::Outcome;
    const struct {
        int status;
        Outcome loki;
        Outcome otlp;
    } cases[] = {
        {200, Outcome::Taken, Outcome::Taken},
        {204, Outcome::Taken, Outcome::Taken},
        {302, Outcome::Away, Outcome::Refused},
        {400, Outcome::Refused, Outcome::Refused},
        {401, Outcome::Away, Outcome::Away},
        {403, Outcome::Away, Outcome::Away},
        {404, Outcome::Away, Outcome::Refused},
        {408, Outcome::Away, Outcome::Away},
        {413, Outcome::Refused, Outcome::Refused},
        {415, Outcome::Away, Outcome::Refused},
        {422, Outcome::Refused, Outcome::Refused},
        {429, Outcome::Away, Outcome::Away},
        {500, Outcome::Away, Outcome::Refused},
        {501, Outcome::Away, Outcome::Refused},
        {502, Outcome::Away, Outcome::Away},
        {503, Outcome::Away, Outcome::Away},
        {504, Outcome::Away, Outcome::Away},
    };
    const auto read = [](Type type, request::Response response) {
        return parse_log_response(type, response, 5, WallTime{1});
    };
    for (const auto& one : cases) {
        EXPECT_EQ(read(Type::Loki, {.status = one.status}).outcome, one.loki) << one.status;
        EXPECT_EQ(read(Type::Otlp, {.status = one.status}).outcome, one.otlp) << one.status;
    }
    const std::vector<request::NameValue> later{{"retry-after", "90"}};
    EXPECT_EQ(read(Type::Otlp, {.status = 503, .headers = later}).wait, seconds(90));
    // partial_success { rejected_log_records: 2 }
    const Bytes partial("\x0a\x02\x08\x02");
    EXPECT_EQ(read(Type::Otlp, {.status = 200, .body = partial}).dropped, 2U);
    EXPECT_EQ(read(Type::Loki, {.status = 200, .body = partial}).dropped, 0U);
}

TEST_F(LogFormats, TheJournalTakesAnyBytes) {
    const Bytes entry = journal_entry(line("a=b\xff"), origin_);
    EXPECT_TRUE(entry.starts_with("MESSAGE=a=b\xff\nPRIORITY=6\nSYSLOG_IDENTIFIER=my task\n"));
    EXPECT_THAT(entry, HasSubstr("\nNOMAD_ALLOCATION=11111111-1111-4111-8111-111111111111\n"));
    EXPECT_THAT(entry, HasSubstr("\nNOMAD_DC=east\n"));
}

TEST_F(LogFormats, LokiGetsOneStreamForEachSource) {
    std::vector<SourcedLine> lines{line("one \xff")};
    lines.push_back(lines[0]);
    lines[1].text = "two";
    const Bytes body = loki_request(lines, origin_, false);
    EXPECT_THAT(body, HasSubstr(R"("job":"we\"b]")"));
    EXPECT_THAT(
        body,
        HasSubstr("\"values\":[[\"1795773600123456789\",\"one \\ufffd\"],"
                  "[\"1795773600123456789\",\"two\"]]")
    );
    EXPECT_EQ(body.find("\"stream\":{"), body.rfind("\"stream\":{"));
}

}  // namespace
}  // namespace nl::agent
