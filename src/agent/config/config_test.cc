#include "agent/config/config.h"

#include "agent/config/config_file.h"
#include "agent/config/vault_config.h"

#include <gtest/gtest.h>

namespace nl::agent {
namespace {

Result<Config> read(Value::Map root) {
    return config_from_value(Value(std::move(root)), {});
}

TEST(Config, ReadsNomadsKeys) {
    const auto config = read(
        {{"data_dir", "/var/lib/x"},
         {"ports", Value::Map{{"http", 1}, {"rpc", 2}}},
         {"server",
          Value::List{Value::Map{
              {"enabled", true},
              {"bootstrap_expect", 3},
              {"server_join", Value::Map{{"retry_join", Value::List{"a:1", "b:1"}}}}
          }}},
         {"client",
          Value::Map{
              {"enabled", true},
              {"meta", Value::Map{{"rack", "r1"}, {"n", 3}}},
              {"max_kill_timeout", "1m"}
          }},
         {"plugin", Value::Map{{"raw_exec", Value::Map{{"config", Value::Map{{"enabled", true}}}}}}}
        }
    );
    ASSERT_TRUE(config.has_value()) << config.error().message;
    EXPECT_EQ(config->ports->http, 1);
    EXPECT_EQ(config->server->bootstrap_expect, 3);
    EXPECT_EQ(config->server->server_join->retry_join.size(), 2U);
    EXPECT_EQ(config->client->meta.at("n"), "3");
    EXPECT_EQ(config->client->max_kill_timeout, minutes(1));
    EXPECT_EQ(config->plugin.at("raw_exec").config.at("enabled"), Value(true));
}

TEST(Config, RefusesWhatItDoesNotKnowAndNamesTheNearest) {
    EXPECT_EQ(
        read({{"prots", Value::Map{}}}).error().message,
        "unknown configuration key \"prots\"; did you mean \"ports\"?"
    );
    EXPECT_EQ(
        read({{"server", Value::Map{{"enabled", "maybe"}}}}).error().message,
        "\"server.enabled\" must be true or false"
    );
    EXPECT_EQ(
        read({{"client", Value::Map{{"gc_interval", "soon"}}}}).error().message,
        "\"client.gc_interval\" must be a duration such as \"30s\" or \"1h\""
    );
}

TEST(Config, LaterFilesWinAndMapsMerge) {
    const Config base = *read(
        {{"region", "a"},
         {"client", Value::Map{{"enabled", true}, {"meta", Value::Map{{"x", "1"}, {"y", "1"}}}}}}
    );
    const Config over =
        *read({{"region", "b"}, {"client", Value::Map{{"meta", Value::Map{{"y", "2"}}}}}});
    const Config merged = merge(base, over);
    EXPECT_EQ(merged.region, "b");
    EXPECT_EQ(merged.client->enabled, true);
    EXPECT_EQ(merged.client->meta, (StringMap{{"x", "1"}, {"y", "2"}}));
    EXPECT_TRUE(merge(merged, Config{}) == merged);
}

TEST(Config, ChecksTheWhole) {
    EXPECT_TRUE(check_config(dev_config()).has_value());
    EXPECT_FALSE(check_config(Config{}).has_value());
    Config open = dev_config();
    open.bind_addr = "0.0.0.0";
    EXPECT_TRUE(check_config(open).has_value());
    Config tls = dev_config();
    tls.tls.ensure().http = true;
    EXPECT_FALSE(check_config(tls).has_value());
    Config port = dev_config();
    port.ports.ensure().http = 70'000;
    EXPECT_FALSE(check_config(port).has_value());
    Config patience = dev_config();
    patience.client.ensure().options["outputs.patience"] = "90m";
    EXPECT_TRUE(check_config(patience).has_value());
    patience.client->options["outputs.patience"] = "a while";
    EXPECT_FALSE(check_config(patience).has_value());
}

TEST(ConfigFile, HclWithLabelsAndQuotedNames) {
    const auto config = parse_config(
        R"(region = "eu"
client {
  enabled = true
  options {
    "driver.raw_exec.enable" = "1"
  }
  host_volume "certs" {
    path = "/etc/certs"
  }
  host_volume "data" {
    path      = "/srv"
    read_only = true
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
)",
        "a.hcl"
    );
    ASSERT_TRUE(config.has_value()) << config.error().message;
    EXPECT_EQ(config->region, "eu");
    EXPECT_EQ(config->client->options.at("driver.raw_exec.enable"), "1");
    EXPECT_EQ(config->client->host_volume.at("data").read_only, true);
    EXPECT_EQ(config->client->host_volume.at("certs").path, "/etc/certs");
    EXPECT_EQ(config->plugin.at("raw_exec").config.at("enabled"), Value(true));
}

TEST(ConfigFile, OldHabitsAreRead) {
    const auto config = parse_config(
        "ports { http = 4000, rpc = 4001 }\nlog_level = \"WARN\",\n"
        "client {\n  options { \"driver.raw_exec.enable\" = \"1\" }\n"
        "  reserved { cpu = 100 memory = 64 }\n  meta { \"a.b\" = \"${c}\" }\n}\n",
        "a.hcl"
    );
    ASSERT_TRUE(config) << config.error().message;
    EXPECT_EQ(config->ports->http, 4000);
    EXPECT_EQ(config->log_level, "WARN");
    EXPECT_EQ(config->client->meta.at("a.b"), "${c}");
}

TEST(ConfigFile, YesAndNoAsHcl1HasThem) {
    const auto config = parse_config(
        "enable_debug = 1\nlog_json = \"0\"\nenable_syslog = \"True\"\nserver { rejoin_after_leave "
        "= true }\n",
        "a.hcl"
    );
    ASSERT_TRUE(config) << config.error().message;
    EXPECT_EQ(config->enable_debug, true);
    EXPECT_EQ(config->log_json, false);
    EXPECT_EQ(config->enable_syslog, true);
    EXPECT_FALSE(parse_config("enable_debug = 2\n", "a.hcl"));
}

TEST(ConfigFile, JsonIsRead) {
    const auto config =
        parse_config(R"({"ports":{"http":4000},"server":[{"enabled":true}]})", "a.json");
    ASSERT_TRUE(config.has_value()) << config.error().message;
    EXPECT_EQ(config->ports->http, 4000);
    EXPECT_EQ(config->server->enabled, true);
}

TEST(ConfigFile, MistakesHaveAPlace) {
    EXPECT_EQ(
        parse_config("ports {\n  htpp = 1\n}\n", "a.hcl").error().message,
        "a.hcl:2,3: unknown configuration key \"ports.htpp\"; did you mean \"http\"?"
    );
    EXPECT_NE(
        parse_config("server {\n  enabled =\n}\n", "a.hcl").error().message.find("a.hcl:2"),
        std::string::npos
    );
    EXPECT_NE(
        parse_config("{\"ports\": \"x\"}", "a.json").error().message.find("a.json:1,2"),
        std::string::npos
    );
}

TEST(ConfigFile, KeysAreTakenWhateverTheirCase) {
    const auto config = parse_config(
        "Datacenter = \"x\"\nServer {\n  Enabled = true\n}\ntelemetry {\n  Collection_Interval = "
        "\"5s\"\n}\n",
        "a.hcl"
    );
    ASSERT_TRUE(config) << config.error().message;
    EXPECT_EQ(config->datacenter, "x");
    EXPECT_TRUE(config->server->enabled.value_or(false));
    EXPECT_TRUE(config->telemetry.contains("collection_interval"));
}

TEST(ConfigFile, WhatAnAgentCannotRunWithIsRefused) {
    const auto refused = [](const std::string& more) {
        const auto config = parse_config("client {\n  enabled = true\n" + more, "a.hcl");
        const auto checked =
            config ? check_config(*config) : Result<void>(fail(ErrorCode::Internal, "syntax"));
        return checked ? "" : checked.error().message;
    };
    EXPECT_EQ(
        refused("  reserved {\n    reserved_ports = \"22, 80-90,8500\"\n  }\n  meta {\n    a.b = "
                "\"c\"\n  }\n}\n"),
        ""
    );
    EXPECT_EQ(
        refused("  reserved {\n    reserved_ports = \"90-80\"\n  }\n}\n"),
        "client.reserved.reserved_ports: \"90-80\" is neither a port nor a range such as 8000-8100"
    );
    for (const char* wrong :
         {"  node_pool = \"all\"\n}\n",
          "  node_pool = \"a b\"\n}\n",
          "  min_dynamic_port = 9\n  max_dynamic_port = 8\n}\n",
          "  preferred_address_family = \"ipv5\"\n}\n",
          "  host_volume \"data\" {\n  }\n}\n",
          "}\ndatacenter = \"dc*\"\n",
          "}\ntelemetry {\n  collection_interval = \"soon\"\n}\n"}) {
        EXPECT_NE(refused(wrong), "") << wrong;
    }
}

TEST(ConfigFile, TyposAreFoundInBlocksThatAreKeptAsWritten) {
    const auto refused = [](const std::string& text) {
        const auto config = parse_config(text, "a.hcl");
        return config ? "" : config.error().message;
    };
    EXPECT_EQ(
        refused("telemetry {\n  publish_allocation_metric = true\n}\n"),
        "a.hcl:2,3: unknown configuration key \"telemetry.publish_allocation_metric\"; did you "
        "mean "
        "\"publish_allocation_metrics\"?"
    );
    EXPECT_NE(refused("consul {\n  adress = \"x\"\n}\n"), "");
    // Nomad passes over other keys in this block, and people have them.
    EXPECT_EQ(refused("consul {\n  enabled = true\n}\n"), "");
    EXPECT_NE(refused("client {\n  publish {\n    htpp = \"0.0.0.0:80\"\n  }\n}\n"), "");
    EXPECT_NE(refused("server {\n  search {\n    fuzy_enabled = true\n  }\n}\n"), "");
    EXPECT_EQ(
        refused("vault {\n  enabled = true\n  token = \"x\"\n}\nui {\n  enabled = true\n}\n"), ""
    );
}

TEST(ConfigFile, VaultBlocksAreToldApartByTheirNames) {
    const std::string text =
        "vault {\n enabled = true\n address = \"http://127.0.0.1:8200/\"\n"
        " default_identity {\n  aud = [\"vault.io\"]\n  ttl = \"1h\"\n"
        "  extra_claims {\n   unique_id = \"${job.id}\"\n  }\n }\n}\n"
        "vault {\n name = \"eu\"\n enabled = true\n jwt_auth_backend_path = \"nomad/\"\n}\n"
        "vault {\n name = \"off\"\n}\n";
    const auto config = parse_config(text, "a.hcl");
    ASSERT_TRUE(config) << config.error().message;
    const auto clusters = enabled_vaults(*config);
    ASSERT_EQ(clusters.size(), 2U);
    EXPECT_EQ(clusters[0].address, "http://127.0.0.1:8200");
    EXPECT_EQ(clusters[1].address, "https://vault.service.consul:8200");
    EXPECT_EQ(vault_settings(*config).clusters.at("eu").login_path, "nomad");
    // A second file adds to the block of the same name.
    const auto more = parse_config(
        R"({"vault": {"namespace": "team"}, "client": {"template": [{"vault_retry": [{"attempts": 3}]}]}})",
        "b.json"
    );
    ASSERT_TRUE(more) << more.error().message;
    const Config merged = merge(*config, *more);
    EXPECT_EQ(enabled_vaults(merged)[0].namespace_, "team");
    EXPECT_EQ(enabled_vaults(merged)[0].address, "http://127.0.0.1:8200");
    EXPECT_EQ(vault_settings(merged).attempts, 3);
    const auto wrong =
        parse_config("vault {\n enabled = true\n address = \"vault:8200\"\n}\n", "c.hcl");
    EXPECT_FALSE(check_vaults(*wrong));
}

TEST(ConfigFile, HardeningIsOneOfTwoWordsAndTheClientBlockWins) {
    const std::string role = "client { enabled = true";
    const auto strict = [&](const std::string& text) {
        return strict_hardening(*parse_config(text, "a.hcl"));
    };
    EXPECT_FALSE(strict(role + " }"));
    EXPECT_TRUE(strict("hardening = \"strict\"\n" + role + " }"));
    EXPECT_TRUE(strict(role + "\n hardening = \"strict\" }"));
    EXPECT_FALSE(strict("hardening = \"strict\"\n" + role + "\n hardening = \"standard\" }"));
    const auto typo =
        check_config(*parse_config("hardening = \"strickt\"\n" + role + " }", "a.hcl"));
    ASSERT_FALSE(typo);
    EXPECT_EQ(
        typo.error().message,
        "hardening = \"strickt\" is unknown: use \"standard\" (Nomad's rules) or \"strict\""
    );
}

}  // namespace
}  // namespace nl::agent
