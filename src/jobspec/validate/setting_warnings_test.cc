#include "jobspec/validate/setting_warnings.h"

#include "jobspec/canonicalize.h"
#include "jobspec/jobspec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::jobspec {
namespace {

/// Lines to add at each level of a minimal job. A semicolon is a line break.
struct JobLines {
    std::string job{};
    std::string group{};
    std::string task{};
    std::string driver{"docker"};
};

model::Job job_from_lines(const JobLines& lines) {
    std::string source = fmt::format(
        R"(job "j" {{;{};group "g" {{;{};task "t" {{;driver = "{}";{};}};}};}})",
        lines.job,
        lines.group,
        lines.driver,
        lines.task
    );
    std::ranges::replace(source, ';', '\n');
    const auto parsed = parse({.source = source});
    EXPECT_TRUE(parsed) << parsed.error().message;
    return parsed ? to_job(parsed->job) : model::Job{};
}

std::string setting_warnings_of(const model::Job& job) {
    Mistakes out;
    no_effect_warnings(job, out);
    conflict_warnings(job, out);
    return fmt::format("{}", fmt::join(out.list(), "\n"));
}

std::string service_with_check(const std::string& lines) {
    return R"(service {;name = "s";check {;interval = "1m";timeout = "1s";)" + lines + ";};}";
}

std::string volume_with(const std::string& type, const std::string& mode, const char* more = "") {
    return fmt::format(
        R"(volume "v" {{;type = "{}";source = "db";access_mode = "{}";{};}};)", type, mode, more
    );
}

TEST(SettingWarnings, NameTheSetting) {
    const std::string canary = "update { canary = 1 }";
    const std::string sysbatch = R"(type = "sysbatch")";
    const std::string csi = volume_with("csi", "single-node-writer");
    const std::string mount = R"(volume_mount {;volume = "v";selinux_label = "Z";})";
    const std::vector<std::pair<std::string, JobLines>> cases{
        {"scheduler_algorithm has no", {.job = sysbatch + R"(;scheduler_algorithm = "spread")"}},
        {"count has no", {.job = sysbatch, .group = "count = 2"}},
        {"spread has no", {.job = sysbatch, .group = R"(spread { attribute = "a" })"}},
        {"affinity has no", {.job = sysbatch, .task = R"(affinity { attribute = "a" })"}},
        {"update.stagger has no", {.job = R"(update { stagger = "1m" })"}},
        {"update.canary has no", {.group = "update {;max_parallel = 0;canary = 1;}"}},
        {"auto_revert has no", {.group = "update {;max_parallel = 0;auto_revert = true;}"}},
        {"consul.namespace has no", {.group = R"(consul { namespace = "a" })"}},
        {"consul.partition has no", {.task = R"(consul { partition = "a" })"}},
        {"network.device has no", {.group = R"(network { device = "eth1" })"}},
        {"network.cidr has no", {.group = R"(network { cidr = "10.0.0.0/8" })"}},
        {"network.ip has no", {.group = R"(network { ip = "10.0.0.1" })"}},
        {"network.cni has no", {.group = R"(network {;cni {;args = { a = "b" };};})"}},
        {"network.dns has no",
         {.group = R"(network {;dns { servers = ["10.0.0.1"] };})", .driver = "raw_exec"}},
        {"hostname has no", {.group = R"(network { hostname = "a" })", .driver = "raw_exec"}},
        {"to has no", {.group = R"(network {;port "p" { to = 80 };})", .driver = "exec"}},
        {"ignore_collision has no", {.group = R"(network {;port "p" { ignore_collision = true };})"}
        },
        {"sticky has no", {.group = volume_with("csi", "single-node-writer", "sticky = true")}},
        {"kind has no", {.group = R"(service { kind = "api-gateway" })"}},
        {"enable_tag_override has no", {.task = "service { enable_tag_override = true }"}},
        {"check.path has no", {.group = service_with_check(R"(type = "tcp";path = "/")")}},
        {"check.command has no", {.task = service_with_check(R"(type = "http";command = "a")")}},
        {"grpc_service has no", {.task = service_with_check(R"(type = "tcp";grpc_service = "a")")}},
        {"before_warning has no", {.task = service_with_check("failures_before_warning = 2")}},
        {"scaling has no", {.task = R"(scaling "cpu" { max = 100 })"}},
        {"dispatch_payload has no", {.task = R"(dispatch_payload { file = "a" })"}},
        {"sidecar has no", {.task = R"(lifecycle {;hook = "poststop";sidecar = true;})"}},
        {"numa.devices has no", {.task = R"(resources {;numa { devices = ["gpu"] };})"}},
        {"numa.affinity has no", {.task = R"(resources {;numa { affinity = "require" };})"}},
        {"selinux_label has no", {.task = mount, .driver = "exec"}},
        {"template.change_signal has no", {.task = R"(template { change_signal = "SIGHUP" })"}},
        {"template.source has no", {.task = R"(template {;source = "a";data = "b";})"}},
        {"change_script has no", {.task = R"(template {;change_script { command = "a" };})"}},
        {"vault.change_signal has no", {.task = R"(vault { change_signal = "SIGUSR1" })"}},
        {"cpu_cfs_period has no", {.task = "config { cpu_cfs_period = 1000 }"}},
        {"dns_servers has no",
         {.group = R"(network {;dns { servers = ["10.0.0.1"] };})",
          .task = R"(config { dns_servers = ["10.0.0.2"] })"}},
        {"a canary cannot start", {.group = csi + canary}},
        {"only one allocation", {.group = csi + "scaling { max = 3 }"}},
        {"only one allocation",
         {.group = volume_with("csi", "single-node-single-writer") + "count = 2"}},
        {"cannot both run", {.job = R"(group "other" {;)" + csi + "}", .group = csi}},
        {"does not support volume_mount", {.task = mount, .driver = "raw_exec"}},
        {"mode \"brigde\" is not host, bridge", {.group = R"(network { mode = "brigde" })"}},
        {"cannot be registered", {.group = R"(service { address_mode = "alloc" })"}},
        {"cannot become healthy", {.group = service_with_check("success_before_passing = 6")}},
        {"is not interpolated", {.group = R"(volume "v" {;type = "host";source = "a-$${b}";})"}},
        {"kill_timeout (2m0s) is cut",
         {.job = R"(type = "batch")", .task = R"(kill_timeout = "2m")"}},
        {"mounted as a single file",
         {.task = R"(config { volumes = ["local/x:/etc/x"] };)"
                  R"(template {;destination = "local/x";change_mode = "signal";})"}},
    };
    for (const auto& [expected, lines] : cases) {
        EXPECT_THAT(setting_warnings_of(job_from_lines(lines)), testing::HasSubstr(expected));
    }
}

TEST(SettingWarnings, AreAbsentForDefaultsAndSettingsThatWork) {
    const std::vector<JobLines> cases{
        {},
        {.job = R"(type = "system")", .task = "vault {};consul {};template {}"},
        {.job = R"(type = "system";update { stagger = "1m" })",
         .task = R"(template { change_mode = "rollout" })"},
        {.group = R"(network {;port "p" { to = 80 };})"},
        {.group = R"(network {;mode = "bridge";port "p" { to = 80 };})", .driver = "exec"},
        {.group = volume_with("csi", "multi-node-multi-writer") + "update { canary = 1 }"},
        {.group = service_with_check(R"(type = "http";path = "/";success_before_passing = 5)")},
    };
    for (const JobLines& lines : cases) {
        const model::Job job = job_from_lines(lines);
        EXPECT_EQ(setting_warnings_of(job), "");
        EXPECT_EQ(setting_warnings_of(to_job(to_spec(job))), "");
    }
}

TEST(TaskScalingPolicy, NamesItsTarget) {
    const model::Job job = job_from_lines({.task = R"(scaling "cpu" { max = 100 })"});
    const StringMap target{{"Namespace", "default"}, {"Job", "j"}, {"Group", "g"}, {"Task", "t"}};
    EXPECT_EQ(job.task_groups.at(0).tasks.at(0).scaling_policies.at(0).target, target);
}

}  // namespace
}  // namespace nl::jobspec
