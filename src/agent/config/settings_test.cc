// What the configuration sets, in the forms that the parts of the agent take.
#include "agent/config/block_reader.h"
#include "agent/config/cluster_settings.h"
#include "agent/config/setting.h"
#include "agent/config/client_options.h"
#include "agent/config/config_view.h"
#include "agent/config/server_settings.h"
#include "agent/config/ui_block.h"
#include "agent/config/unused_settings.h"
#include "agent/config/value_options.h"
#include "agent/metrics/metric_rules.h"
#include "agent/metrics/metrics_sink.h"
#include "agent/node/parts/usage_history.h"

#include <gmock/gmock.h>

#include <cstdlib>

namespace nl::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(Sizes, AsNomadReadsThem) {
    EXPECT_EQ(parse_size("1M"), 1'000'000U);
    EXPECT_EQ(parse_size("1.5 MiB"), 1'572'864U);
    EXPECT_EQ(parse_size("100GB"), 100'000'000'000U);
    EXPECT_EQ(parse_size("512"), 512U);
    EXPECT_EQ(parse_size("4 kb"), 4'000U);
    for (const char* wrong : {"", "x", "-1M", "3 apples", "1Mx"}) {
        EXPECT_EQ(parse_size(wrong), std::nullopt) << wrong;
    }
}

TEST(ClientOptions, JobsReferToNoMoreOfTheAgentsEnvironmentThanItsOwnerLetsThem) {
    for (const char* name : {"NL_OF_THE_AGENT", "NL_DENIED", "PATH", "HOME"}) {
        ASSERT_EQ(::setenv(name, "x", 1), 0);  // NOLINT(concurrency-mt-unsafe)
    }
    const StringMap options{{"env.denylist", "NL_DENIED"}};
    const StringMap open = task_host_environment(options);
    EXPECT_TRUE(open.contains("NL_OF_THE_AGENT"));
    EXPECT_FALSE(open.contains("NL_DENIED"));
    ASSERT_EQ(::setenv("LC_TIME", "C", 1), 0);                        // NOLINT(concurrency-mt-unsafe)
    ASSERT_EQ(::setenv("ftp_proxy", "http://proxy:1", 1), 0);         // NOLINT(concurrency-mt-unsafe)
    ASSERT_EQ(::setenv("FTP_PROXY", "http://a:secret@proxy", 1), 0);  // NOLINT(concurrency-mt-unsafe)
    const StringMap shared = shared_host_environment(options, false);
    EXPECT_TRUE(shared.contains("LC_TIME") && shared.contains("ftp_proxy"));
    EXPECT_FALSE(shared.contains("NL_OF_THE_AGENT") || shared.contains("FTP_PROXY"));
    EXPECT_EQ(shared_host_environment(options, true), (StringMap{{"HOME", "x"}, {"PATH", "x"}}));
    EXPECT_EQ(
        shared_host_environment({{"env.denylist", "HOME"}, {"env.allowlist", "NL_OF_THE_AGENT, NL_UNSET"}}, true),
        (StringMap{{"NL_OF_THE_AGENT", "x"}, {"PATH", "x"}})
    );
}

TEST(ServerSettings, BoundsAreThoseOfTheConfiguration) {
    Config config;
    EXPECT_EQ(server_limits(config).job_priority_max, 100);
    ServerConfig& server = config.server.ensure();
    server.job_default_priority = 60;
    server.job_max_priority = 200;
    server.job_max_count = 3;
    server.job_default_change_mode = "rollout";
    server.job_max_source_size = "2kB";
    server.enable_event_broker = false;
    server.search = {{"fuzzy_enabled", false}, {"min_term_length", 4}};
    const api::ServerLimits limits = server_limits(config);
    EXPECT_EQ(limits.job_priority_default, 60);
    EXPECT_EQ(limits.job_priority_max, 200);
    EXPECT_EQ(limits.job_count_max, 3);
    EXPECT_EQ(limits.job_change_mode_default, "rollout");
    EXPECT_EQ(limits.job_source_max, 2'000U);
    EXPECT_FALSE(limits.events);
    EXPECT_FALSE(limits.fuzzy_search);
    EXPECT_EQ(limits.fuzzy_term_min, 4U);
    EXPECT_TRUE(check_server(server));
    server.job_default_change_mode = "script";
    EXPECT_FALSE(check_server(server));
}

TEST(ServerSettings, PrioritiesOutOfBoundsAreRefused) {
    ServerConfig server;
    server.job_max_priority = 99;
    EXPECT_THAT(check_server(server).error().message, HasSubstr("Must be between 100 and 32766"));
    server.job_max_priority = 100;
    server.job_default_priority = 100;
    EXPECT_THAT(
        check_server(server).error().message, HasSubstr("job_default_priority cannot be 100")
    );
}

TEST(ServerSettings, ANewClusterBeginsWithWhatIsGivenAndElseWithTheDefaults) {
    Config config;
    config.server.ensure();
    EXPECT_FALSE(first_scheduler_config(config));
    EXPECT_FALSE(first_autopilot_config(config));
    config.server->default_scheduler_config.ensure().scheduler_algorithm = "spread";
    config.server->default_scheduler_config->preemption_config.ensure().batch_scheduler_enabled =
        true;
    const auto scheduler = first_scheduler_config(config);
    ASSERT_TRUE(scheduler);
    EXPECT_EQ(scheduler->scheduler_algorithm, "spread");
    EXPECT_TRUE(scheduler->preemption_config->batch_scheduler_enabled);
    EXPECT_TRUE(scheduler->preemption_config->system_scheduler_enabled);
    config.autopilot = {{"cleanup_dead_servers", false}};
    const auto autopilot = first_autopilot_config(config);
    ASSERT_TRUE(autopilot);
    EXPECT_FALSE(autopilot->cleanup_dead_servers);
    EXPECT_EQ(autopilot->max_trailing_logs, 250);
}

TEST(UnusedSettings, AreNamedWhereTheyAreSet) {
    Config config;
    config.server.ensure().enabled = true;
    EXPECT_TRUE(unused_in(config).empty());
    config.server->redundancy_zone = "a";
    config.disable_update_check = true;
    config.vault["default"] = {{"address", "http://vault"}, {"policy", "x"}, {"token", "x"}};
    EXPECT_THAT(
        unused_in(config),
        ElementsAre(
            HasSubstr("server.redundancy_zone has no effect: "),
            "vault.policy has no effect: unknown setting",
            HasSubstr("vault.token has no effect: ")
        )
    );
}

TEST(UnusedSettings, KeysOfTelemetryAreNamedOneByOne) {
    Config config;
    config.telemetry = {{"statsite_address", "x:1"}, {"prometheus_metrics", true}};
    config.keyring = {{"awskms", true}};
    EXPECT_THAT(
        unused_in(config),
        ElementsAre(
            HasSubstr("telemetry.statsite_address has no effect"),
            HasSubstr("keyring has no effect")
        )
    );
}

TEST(BlockReader, TellsTheFirstMistakeAlsoOfAnInnerBlock) {
    BlockReader in("outer", {{"wait", "5s"}, {"kind", "c"}, {"inner", Value::Map{{"x", 1}}}});
    Duration wait;
    in.time("wait", wait, seconds(1), seconds(5), "is out of bounds");
    EXPECT_EQ(wait, seconds(5));
    EXPECT_TRUE(in.verdict());
    BlockReader(in, in.block("inner"), "inner").allow_only({"y", "z"}, "no key ", " here");
    in.word("kind", {"a", "b"});
    EXPECT_EQ(in.verdict().error().message, "inner: no key x here; valid keys: y, z");
}

TEST(SettingsTable, AValueOfTheWrongTypeInATypedBlockIsRejected) {
    int checked = 0;
    const auto check = [&](SettingTable table, const std::string& parent) {
        for (const Setting& block : table) {
            for (const Setting& key : block.notes.typed ? block.notes.keys : SettingTable()) {
                if (key.kind == SettingKind::Any) {
                    continue;
                }
                // No kind accepts a fraction.
                Value root(ValueMap{{std::string(key.key), Value(0.5)}});
                root = Value(ValueMap{{std::string(block.key), root}});
                if (!parent.empty()) {
                    root = Value(ValueMap{{parent, root}});
                }
                const auto read = config_from_value(root, {});
                ASSERT_FALSE(read) << block.key << "." << key.key;
                EXPECT_TRUE(read.error().message.contains(fmt::format("{}\" must be", key.key)));
                ++checked;
            }
        }
    };
    check(config_settings(), "");
    check(find_setting(config_settings(), "client")->inner.settings, "client");
    EXPECT_GT(checked, 30);
}

TEST(SettingsTable, StoredClusterSettingsOfTheWrongTypeAreSkipped) {
    const ValueMap stored{{"publish", ValueMap{{"http", "0.0.0.0:80"}, {"redirect", "no"}}}};
    EXPECT_FALSE(config_of_settings(stored));
    const auto read = config_of_settings(without_mistyped_settings(stored));
    ASSERT_TRUE(read);
    EXPECT_EQ(read->client->publish, (ValueMap{{"http", "0.0.0.0:80"}}));
}

TEST(ConfigView, FollowsTheNotesOfEachSetting) {
    Config config;
    config.server.ensure().encrypt = "a key";
    config.server->job_gc_interval = minutes(2);
    config.server->heartbeat_grace = seconds(1);
    config.telemetry = {{"statsd_address", "x:1"}, {"circonus_api_token", "a token"}};
    Value::Map shown = shown_config(config);
    const Value::Map& server = *shown["Server"].as_map();
    EXPECT_EQ(server.at("EncryptKey"), Value("<redacted>"));
    EXPECT_EQ(server.at("JobGCInterval"), Value("2m0s"));
    EXPECT_EQ(server.at("HeartbeatGrace"), Value(1'000'000'000));
    EXPECT_EQ(server.at("EventBufferSize"), Value(1024));
    const Value::Map& telemetry = *shown["Telemetry"].as_map();
    EXPECT_EQ(telemetry.at("StatsdAddr"), Value("x:1"));
    EXPECT_EQ(telemetry.at("CollectionInterval"), Value("1s"));
    EXPECT_EQ(telemetry.at("CirconusAPIToken"), Value(""));
}

TEST(UiBlock, IsReadAndShown) {
    const ValueMap block{
        {"label", Value::List{Value::Map{{"text", "PROD"}, {"background_color", "#a00"}}}},
        {"consul", Value::Map{{"ui_url", "https://consul.example.com/ui"}}},
        {"content_security_policy",
         Value::Map{{"frame_ancestors", Value::List{"'self'", "https://portal.example.com"}}}},
        {"path", "/nomad/"}
    };
    const auto settings = ui_settings(block);
    ASSERT_TRUE(settings);
    EXPECT_EQ(settings->label_text, "PROD");
    EXPECT_EQ(settings->consul_url, "https://consul.example.com/ui");
    EXPECT_EQ(settings->path, "/nomad");
    EXPECT_TRUE(settings->show_cli_hints);
    EXPECT_EQ(
        api::content_security_policy("default-src 'none'; frame-ancestors 'none'", *settings),
        "default-src 'none'; frame-ancestors 'self' https://portal.example.com"
    );
    EXPECT_EQ(*ui_config_view(block)["Label"].as_map()->at("Text").as_string(), "PROD");
    api::AgentView agent;
    agent.ui_settings = *settings;
    EXPECT_NE(
        api::ui_settings_json(agent).find(
            R"("label":{"background":"#a00","color":"","text":"PROD"},"path":"/nomad")"
        ),
        std::string::npos
    ) << api::ui_settings_json(agent);
}

TEST(UiBlock, RefusesWhatWouldBreakAPage) {
    const auto why = [](const ValueMap& block) {
        const auto settings = ui_settings(block);
        return settings ? std::string() : settings.error().message;
    };
    EXPECT_THAT(
        why({{"vault", Value::Map{{"ui_url", "javascript:alert(1)"}}}}),
        HasSubstr("ui.vault.ui_url")
    );
    EXPECT_THAT(why({{"path", "nomad"}}), HasSubstr("ui.path"));
    EXPECT_THAT(why({{"path", "//other.example.com"}}), HasSubstr("ui.path"));
    EXPECT_THAT(
        why({{"label", Value::Map{{"text_color", "red;} body{"}}}}),
        HasSubstr("ui.label.text_color")
    );
    EXPECT_THAT(
        why(
            {{"content_security_policy",
              Value::Map{{"script_src", Value::List{"'self'; default-src *"}}}}}
        ),
        HasSubstr("ui.content_security_policy.script_src")
    );
}

TEST(UsageHistory, KeepsTheLastHalfHour) {
    UsageHistory history;
    const Uuid alloc = Uuid::derived(Uuid{}, 1);
    model::AllocResourceUsage usage;
    usage.resource_usage.ensure().cpu_stats.ensure();
    usage.resource_usage->memory_stats.ensure().rss = 3 << 20;
    for (int i = 1; i <= 70; ++i) {
        usage.timestamp = i;
        usage.resource_usage->cpu_stats->total_ticks = i;
        history.add(alloc, usage);
    }
    usage.timestamp = 71;
    const model::AllocUsage told = history.of(alloc, usage);
    ASSERT_EQ(told.times.size(), kUsageSamples + 1);
    EXPECT_EQ(told.times.front(), 11);
    EXPECT_EQ(told.cpu_mhz.front(), 11);
    EXPECT_EQ(told.times.back(), 71);
    EXPECT_EQ(told.memory_bytes.back(), 3 << 20);
    history.keep_only({});
    EXPECT_EQ(history.of(alloc, usage).times.size(), 1U);
}

TEST(MetricRules, PrefixesAndTheHostsName) {
    const auto left = [](const ValueMap& telemetry) {
        api::Metrics metrics;
        metrics.gauges = {
            {.name = "nomad.raft.term", .labels = {{"host", "h"}}, .value = 1},
            {.name = "nomad.raft.commit_index", .labels = {{"host", "h"}}, .value = 1},
            {.name = "nomad.runtime.sys_bytes", .labels = {{"host", "h"}}, .value = 1}
        };
        MetricRules(telemetry, "node7").apply(metrics);
        std::vector<std::string> out;
        for (const api::Gauge& gauge : metrics.gauges) {
            const auto host = gauge.labels.map().find("host");
            out.push_back(
                gauge.name + (host != gauge.labels.map().end() ? "@" + host->second : "")
            );
        }
        return out;
    };
    EXPECT_EQ(left({}).size(), 3U);
    EXPECT_THAT(
        left(
            {{"prefix_filter", Value::List{"-nomad.raft", "+nomad.raft.term"}},
             {"disable_hostname", true}}
        ),
        ElementsAre("nomad.raft.term", "nomad.runtime.sys_bytes")
    );
    EXPECT_THAT(
        left(
            {{"prefix_filter", Value::List{"+nomad.runtime"}},
             {"filter_default", false},
             {"use_node_name", true}}
        ),
        ElementsAre("nomad.runtime.sys_bytes@node7")
    );
}

TEST(Statsd, GaugesAreAndCountersAndSamplesGrow) {
    api::Metrics metrics;
    metrics.gauges = {{.name = "nomad.a", .labels = {{"host", "h"}, {"job", "web"}}, .value = 2}};
    metrics.counters = {{.name = "nomad.b", .labels = {}, .count = 3, .sum = 3}};
    metrics.samples = {{.name = "nomad.c", .labels = {}, .count = 2, .sum = 8}};
    StatsdLines plain(false);
    EXPECT_THAT(plain.next(metrics), ElementsAre("nomad.a.web:2|g", "nomad.b:3|c", "nomad.c:4|ms"));
    metrics.counters[0] = {.name = "nomad.b", .labels = {}, .count = 5, .sum = 5};
    EXPECT_THAT(plain.next(metrics), ElementsAre("nomad.a.web:2|g", "nomad.b:2|c"));
    StatsdLines tagged(true, {"team:x"});
    EXPECT_THAT(tagged.next(metrics).front(), "nomad.a:2|g|#team:x,host:h,job:web");
}

}  // namespace
}  // namespace nl::agent
