// What a task becomes at an engine, what it is refused, and logs read back exactly once.

#include "base/value_access.h"
#include "drivers/engine/advice.h"
#include "drivers/engine/images.h"
#include "drivers/engine/logs.h"
#include "drivers/engine/options/container_network.h"
#include "drivers/engine/options/create.h"
#include "drivers/fingerprint/cpu.h"
#include "drivers/network/cni.h"
#include "wire/value_json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace nl::drivers {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class EngineTest : public ::testing::Test {
protected:
    void SetUp() override {
        char name[] = "/tmp/nl-engine-XXXXXX";
        dir_ = mkdtemp(name);
        std::filesystem::create_directories(dir_ + "/a/alloc");
        std::filesystem::create_directories(dir_ + "/a/t/local");
        policy_ = *read_policy(Engine::Docker, {});
        task_.id.alloc = *Uuid::parse("11111111-2222-3333-4444-555555555555");
        task_.id.task = "t";
        task_.id.attempt = 1;
        task_.alloc_dir = dir_ + "/a/alloc";
        task_.task_dir = dir_ + "/a/t";
        task_.memory_mb = 64;
        task_.cpu_shares = 100;
        task_.node_id = "n1";
        task_.job_name = "web";
        task_.config = {{"image", Value("box:1")}};
    }
    void TearDown() override { std::filesystem::remove_all(dir_); }
    Result<ContainerPlan> plan(const std::string& key, Value value) {
        client::TaskSpec task = task_;
        task.config[key] = std::move(value);
        return plan_container(policy_, task, dir_ + "/files");
    }
    std::string refusal(const std::string& key, Value value) {
        const auto made = plan(key, std::move(value));
        return made ? "" : made.error().message;
    }
    /// A value of the container's "HostConfig", as JSON.
    static std::string host_value(const Result<ContainerPlan>& plan, const char* key) {
        if (!plan) {
            return plan.error().message;
        }
        const Value* found = value_at(plan->create, {"HostConfig", key});
        return found == nullptr ? "" : wire::write_json(*found);
    }
    std::string text(const std::string& file) const {
        std::ifstream in(dir_ + "/" + file);
        std::ostringstream out;
        out << in.rdbuf();
        return out.str();
    }

    std::string dir_;
    EnginePolicy policy_;
    client::TaskSpec task_;
};

Value list(std::initializer_list<const char*> words) {
    Value::List out;
    for (const char* word : words) {
        out.push_back(word);
    }
    return out;
}

TEST_F(EngineTest, SelinuxRelabelsOnlyTheAgentsFilesByDefault) {
    policy_.selinux_enabled = true;
    task_.network.dns.ensure().servers = {"192.0.2.53"};
    task_.mounts = {
        {.host_path = "/srv/static", .task_path = "/static"},
        {.host_path = "/volumes/" + task_.id.alloc.str(), .task_path = "/dynamic"},
        {.host_path = "/srv/a", .task_path = "/a", .read_only = true, .selinux_label = "Z"}
    };
    const auto planned = plan("image", "box:1");
    for (const char* bind : {":/local:z", ":/etc/resolv.conf:ro,z", ":/dynamic:z", ":/a:ro,Z"}) {
        EXPECT_THAT(host_value(planned, "Binds"), HasSubstr(bind));
    }
    EXPECT_THAT(host_value(planned, "Mounts"), HasSubstr("/srv/static"));
    task_.mounts.back().task_path = "/a:rw";
    EXPECT_THAT(host_value(plan("image", "box:1"), "Binds"), HasSubstr("colons"));
}

TEST_F(EngineTest, PodmanGetsGpusByTheirCdiNames) {
    policy_ = *read_policy(Engine::Podman, {});
    task_.env["NVIDIA_VISIBLE_DEVICES"] = "GPU-1,GPU-2";
    EXPECT_EQ(
        host_value(plan("image", "box:1"), "DeviceRequests"),
        R"([{"DeviceIDs":["nvidia.com/gpu=GPU-1","nvidia.com/gpu=GPU-2"],"Driver":"cdi"}])"
    );
}

TEST_F(EngineTest, PortsLabelsAndLimits) {
    task_.network.ports = {{"http", 23456, 8080, "10.0.0.1"}};
    task_.config["ports"] = list({"http"});
    policy_.extra_labels = {"job*"};
    const auto plan = plan_container(policy_, task_, dir_ + "/files");
    ASSERT_TRUE(plan.has_value()) << plan.error().message;
    EXPECT_EQ(plan->name, "t-11111111-2222-3333-4444-555555555555");
    const Value::Map& body = *plan->create.as_map();
    const Value::Map& host = *body.at("HostConfig").as_map();
    const Value& bound = host.at("PortBindings").as_map()->at("8080/tcp").as_list()->front();
    EXPECT_EQ(bound.as_map()->at("HostPort"), Value("23456"));
    EXPECT_EQ(bound.as_map()->at("HostIp"), Value("10.0.0.1"));
    EXPECT_EQ(host.at("Memory"), Value(std::int64_t{64} << 20));
    EXPECT_EQ(host.at("CapDrop"), list({"ALL"}));
    const Value::Map& labels = *body.at("Labels").as_map();
    EXPECT_EQ(labels.at("com.hashicorp.nomad.job_name"), Value("web"));
    EXPECT_FALSE(labels.contains("com.hashicorp.nomad.node_id"));
    EXPECT_THAT(refusal("ports", list({"https"})), HasSubstr("Port \"https\" not found"));
}

TEST_F(EngineTest, AMountIsJudgedByWhereItLeads) {
    std::filesystem::create_directory_symlink("/etc", dir_ + "/a/t/local/out");
    EXPECT_EQ(refusal("volumes", list({"local:/data"})), "");
    EXPECT_THAT(refusal("volumes", list({"local/out:/x"})), HasSubstr("volumes are not enabled"));
    EXPECT_THAT(
        refusal("volumes", list({"../../../etc:/x"})), HasSubstr("volumes are not enabled")
    );
    policy_.volumes_enabled = true;
    EXPECT_EQ(refusal("volumes", list({"/etc:/x"})), "");
    EXPECT_THAT(refusal("volumes", list({"/:/x"})), HasSubstr("full control of the node"));
}

TEST_F(EngineTest, TheEnginesSocketIsKnownByItsPlaceNotByItsName) {
    const std::string place = dir_ + "/odd";
    std::filesystem::create_directories(place + "/below");
    std::ofstream(place + "/below/control");
    std::filesystem::create_symlink(place + "/below/control", dir_ + "/link");
    std::filesystem::create_directory_symlink(place, dir_ + "/folder");
    policy_.endpoint = "unix://" + place + "/below/control";
    policy_.volumes_enabled = true;
    const auto mount = [](const std::string& source, bool read_only) {
        return Value(Value::Map{
            {"type", "bind"}, {"source", source}, {"target", "/x"}, {"readonly", read_only}
        });
    };
    for (const char* source : {"/odd/below/control", "/link", "/odd/below", "/odd", "/folder"}) {
        EXPECT_THAT(
            refusal("volumes", list({(dir_ + source + ":/x").c_str()})),
            HasSubstr("full control of the node")
        ) << source;
        EXPECT_THAT(refusal("mount", mount(dir_ + source, false)), HasSubstr("full control"))
            << source;
    }
    EXPECT_THAT(refusal("mount", mount(dir_ + "/link", true)), HasSubstr("full control"));
    // What watches a node reads its folders: without the socket.
    for (const Value& value : {mount(place, true), mount("/", true)}) {
        EXPECT_THAT(
            host_value(plan("mount", value), "Mounts"), HasSubstr("/below/control\",\"Type")
        );
    }
    policy_.strict = true;
    EXPECT_THAT(refusal("mount", mount(place, true)), HasSubstr("full control of the node"));
    policy_.allow_privileged = true;
    EXPECT_EQ(refusal("volumes", list({(place + ":/x").c_str()})), "");
}

TEST_F(EngineTest, AVolumeDriverChangesNothingAboutPaths) {
    policy_.volumes_enabled = true;
    task_.config["volume_driver"] = "local";
    EXPECT_EQ(refusal("volumes", list({"data:/x"})), "");
    EXPECT_EQ(refusal("volumes", list({"name=sql,size=10,repl=3/:/x"})), "");
    for (const char* source : {"/:/x", "/run/docker.sock:/x", "../../../../../..:/x"}) {
        EXPECT_THAT(refusal("volumes", list({source})), HasSubstr("full control of the node"))
            << source;
    }
    const auto volume = [](const char* device) {
        const Value::Map options{{"type", "none"}, {"o", "bind"}, {"device", device}};
        const Value::Map driver{{"name", "local"}, {"options", options}};
        return Value(Value::Map{
            {"type", "volume"},
            {"source", "v"},
            {"target", "/x"},
            {"volume_options", Value::Map{{"driver_config", driver}}}
        });
    };
    EXPECT_EQ(refusal("mount", volume("/srv")), "");
    EXPECT_THAT(refusal("mount", volume("/run/docker.sock")), HasSubstr("full control of the node"));
}

TEST_F(EngineTest, VolumesAreOffUnlessTheOwnerTurnsThemOn) {
    for (const Engine engine : {Engine::Docker, Engine::Podman}) {
        EXPECT_FALSE(read_policy(engine, {})->volumes_enabled);
        const ValueMap on{{"volumes", Value(Value::Map{{"enabled", Value(true)}})}};
        EXPECT_TRUE(read_policy(engine, on)->volumes_enabled);
    }
    const Value named(Value::Map{{"type", "volume"}, {"source", "others"}, {"target", "/x"}});
    EXPECT_THAT(refusal("mount", named), HasSubstr("volumes are not enabled"));
    policy_.volumes_enabled = true;
    EXPECT_EQ(refusal("mount", named), "");
}

TEST_F(EngineTest, TheBlockOfPodmansOwnPluginAllowsOnlyWhatItStates) {
    const ValueMap on{{"volumes", Value(Value::Map{{"enabled", Value(true)}})}};
    const auto read = [](const ValueMap& block) {
        return *read_policy(Engine::Podman, block, {.of_podman_plugin = true});
    };
    EXPECT_FALSE(read({}).volumes_enabled);
    EXPECT_FALSE(read(on).allow_privileged);
    EXPECT_TRUE(read(on).volumes_enabled);
    EXPECT_EQ(
        read({{"socket_path", Value("unix://run/podman/podman.sock")}}).endpoint,
        "unix:///run/podman/podman.sock"
    );
}

TEST_F(EngineTest, OrdinaryJobsAreRefusedUnderStrictRulesOnly) {
    const Value device(Value::Map{{"host_path", "/dev/null"}});
    const std::pair<const char*, Value> ordinary[] = {
        {"network_mode", Value("host")},
        {"network_mode", Value("container:proxy")},
        {"devices", Value(Value::List{device})},
        {"cgroupns", Value("host")}
    };
    for (const auto& [option, value] : ordinary) {
        policy_ = *read_policy(Engine::Docker, {});
        EXPECT_EQ(refusal(option, value), "") << option;
        policy_ = *read_policy(Engine::Docker, {}, {.strict = true});
        EXPECT_NE(refusal(option, value), "") << option;
    }
    // What the owner wrote counts under either.
    policy_ = *read_policy(Engine::Docker, {{"allow_host_network", Value(false)}});
    EXPECT_THAT(refusal("network_mode", Value("host")), HasSubstr("allow_host_network"));
    policy_ =
        *read_policy(Engine::Docker, {{"allow_devices", list({"/dev/null"})}}, {.strict = true});
    EXPECT_EQ(refusal("devices", Value(Value::List{device})), "");
}

TEST_F(EngineTest, DisksMemoryAndWeakerConfinementNeedTheOwnersWord) {
    const auto device = [&](const std::string& path) {
        return refusal("devices", Value(Value::List{Value(Value::Map{{"host_path", path}})}));
    };
    policy_ = *read_policy(Engine::Docker, {});
    for (const char* path : {"/dev/sda", "/dev/nvme0", "/dev/sg0", "/dev/mem", "/dev", "/dev/dri/../sda", "/srv/node"}) {
        EXPECT_THAT(device(path), HasSubstr("allow_devices")) << path;
    }
    for (const char* path : {"/dev/dri", "/dev/nvidia0", "/dev/ttyUSB0", "/dev/snd", "/dev/video0", "/dev/net/tun", "/dev/fuse"}) {
        EXPECT_EQ(device(path), "") << path;
    }
    for (const char* option : {"seccomp=unconfined", "seccomp={}", "apparmor:unconfined", "label=disable", "systempaths=unconfined"}) {
        EXPECT_THAT(refusal("security_opt", list({option})), HasSubstr("allow_security_opts")) << option;
    }
    EXPECT_EQ(refusal("security_opt", list({"no-new-privileges:true", "apparmor=docker-default"})), "");
    policy_ = *read_policy(Engine::Docker, {{"allow_devices", list({"/dev/sda"})}, {"allow_security_opts", list({"label=disable"})}});
    EXPECT_EQ(device("/dev/sda"), "");
    EXPECT_EQ(refusal("security_opt", list({"label=disable"})), "");
}

TEST_F(EngineTest, NamespacesOfTheNodeNeedItsOwnersWord) {
    for (const char* option : {"pid_mode", "ipc_mode", "uts_mode", "userns_mode"}) {
        EXPECT_THAT(refusal(option, Value("host")), HasSubstr("cannot apply")) << option;
    }
    EXPECT_EQ(refusal("ipc_mode", Value("shareable")), "");
    policy_ = *read_policy(
        Engine::Docker,
        {{"allowed_modes", Value(Value::Map{{"pid", list({"host", "container:*"})}})}}
    );
    EXPECT_EQ(refusal("pid_mode", Value("host")), "");
    EXPECT_EQ(refusal("pid_mode", Value("container:app-1")), "");
    EXPECT_THAT(refusal("ipc_mode", Value("host")), HasSubstr("cannot apply"));
}

TEST_F(EngineTest, CapabilitiesAreAllowedNotGranted) {
    const auto given = [&](ValueMap block, ValueMap config) {
        policy_ = *read_policy(Engine::Docker, block);
        client::TaskSpec task = task_;
        task.config.merge(config);
        return host_value(plan_container(policy_, task, dir_ + "/files"), "CapAdd");
    };
    const std::string usual =
        R"(["AUDIT_WRITE","CHOWN","DAC_OVERRIDE","FOWNER","FSETID","KILL","MKNOD",)"
        R"("NET_BIND_SERVICE",%"SETFCAP","SETGID","SETPCAP","SETUID","SYS_CHROOT"])";
    const auto with = [&](const std::string& more) {
        std::string out = usual;
        return out.replace(out.find('%'), 1, more);
    };
    EXPECT_EQ(given({}, {}), with(""));
    // Ping works where the owner allows it, without a word in the job.
    EXPECT_EQ(given({{"allow_caps", list({"all"})}}, {}), with("\"NET_RAW\","));
    EXPECT_EQ(given({{"allow_caps", list({"chown", "sys_time"})}}, {}), R"(["CHOWN"])");
    EXPECT_EQ(
        given({{"allow_caps", list({"chown", "sys_time"})}}, {{"cap_add", list({"SYS_TIME"})}}),
        R"(["CHOWN","SYS_TIME"])"
    );
    EXPECT_EQ(given({{"allow_caps", list({"all"})}}, {{"cap_add", list({"all"})}}), R"(["ALL"])");
}

TEST_F(EngineTest, AHardwareAddressStandsWhereTheEngineLooksForIt) {
    policy_.api_minor = 41;
    const auto old = plan("mac_address", Value("02:42:ac:11:00:02"));
    EXPECT_EQ(text_at(old->create, {"MacAddress"}), "02:42:ac:11:00:02");
    policy_.api_minor = 47;
    const auto fresh = plan("mac_address", Value("02:42:ac:11:00:02"));
    EXPECT_EQ(text_at(fresh->create, {"MacAddress"}), "");
    EXPECT_EQ(
        text_at(fresh->create, {"NetworkingConfig", "EndpointsConfig", "bridge", "MacAddress"}),
        "02:42:ac:11:00:02"
    );
}

TEST_F(EngineTest, PodmansSpellings) {
    policy_ = *read_policy(Engine::Podman, {}, {.of_podman_plugin = true});
    policy_.allow_security_opts = {"label=type:mine"};
    task_.config.merge(ValueMap{
        {"entrypoint", Value("/run.sh")},
        {"devices", list({"/dev/null:/dev/zero:r"})},
        {"memory_swap", Value("180m")},
        {"memory_reservation", Value("32m")},
        {"shm_size", Value("1m")},
        {"selinux_opts", list({"type:mine"})},
        {"network_mode", Value("task:server")},
        {"logging", Value(Value::Map{{"driver", "nomad"}})},
        {"tmpfs", list({"/var:size=1m"})},
        {"working_dir", Value("/data")}
    });
    const auto made = plan_container(policy_, task_, dir_ + "/files");
    ASSERT_TRUE(made) << made.error().message;
    const std::string entry = wire::write_json(*value_at(made->create, {"Entrypoint"}));
    EXPECT_EQ(entry, R"(["/run.sh"])");
    EXPECT_EQ(text_at(made->create, {"WorkingDir"}), "/data");
    EXPECT_EQ(host_value(made, "MemorySwap"), std::to_string(180 << 20));
    EXPECT_EQ(host_value(made, "MemoryReservation"), std::to_string(32 << 20));
    EXPECT_EQ(host_value(made, "ShmSize"), std::to_string(1 << 20));
    EXPECT_EQ(host_value(made, "SecurityOpt"), R"(["label=type:mine"])");
    EXPECT_EQ(host_value(made, "NetworkMode"), "\"container:server-" + task_.id.alloc.str() + "\"");
    EXPECT_EQ(host_value(made, "Tmpfs"), R"({"/var":"size=1m"})");
    EXPECT_THAT(host_value(made, "LogConfig"), HasSubstr("k8s-file"));
    EXPECT_THAT(host_value(made, "Devices"), HasSubstr(R"("PathInContainer":"/dev/zero")"));
    EXPECT_THAT(refusal("init_path", Value("/x")), HasSubstr("init_path"));
}

TEST_F(EngineTest, PortsOfATasksOwnNetworkArePublished) {
    task_.network.ports = {{"db", 23456, 0, "10.0.0.1", true}, {"web", 23457, 0, "10.0.0.1", true}};
    task_.config["port_map"] = Value(Value::List{Value(Value::Map{{"db", 6379}})});
    const auto made = plan_container(policy_, task_, dir_ + "/files");
    EXPECT_EQ(
        host_value(made, "PortBindings"),
        R"({"23457/tcp":[{"HostIp":"10.0.0.1","HostPort":"23457"}],)"
        R"("23457/udp":[{"HostIp":"10.0.0.1","HostPort":"23457"}],)"
        R"("6379/tcp":[{"HostIp":"10.0.0.1","HostPort":"23456"}],)"
        R"("6379/udp":[{"HostIp":"10.0.0.1","HostPort":"23456"}]})"
    );
    EXPECT_THAT(
        wire::write_json(*value_at(made->create, {"Env"})), HasSubstr("NOMAD_PORT_db=6379")
    );
}

TEST_F(EngineTest, TheAddressIsTheContainers) {
    const auto told = [](const std::string& networks) {
        return *wire::parse_json(R"({"NetworkSettings":{"Networks":)" + networks + "}}");
    };
    ContainerConfig config;
    const auto own = network_of(told(R"({"backend":{"IPAddress":"10.5.0.2"}})"), config);
    ASSERT_TRUE(own);
    EXPECT_EQ(own->ip, "10.5.0.2");
    EXPECT_TRUE(own->advertise);
    EXPECT_FALSE(network_of(told(R"({"bridge":{"IPAddress":"172.17.0.2"}})"), config)->advertise);
    EXPECT_FALSE(network_of(told(R"({"host":{"IPAddress":""}})"), config));
}

TEST_F(EngineTest, TasksOfANetworkOfTheirOwnHaveTheirNames) {
    task_.config["network_mode"] = "tasks";
    const auto plan = this->plan("network_aliases", list({"db"}));
    const std::string network = "nomad-11111111-2222-3333-4444-555555555555";
    EXPECT_EQ(host_value(plan, "NetworkMode"), "\"" + network + "\"");
    const Value* names =
        value_at(plan->create, {"NetworkingConfig", "EndpointsConfig", network, "Aliases"});
    ASSERT_NE(names, nullptr);
    EXPECT_EQ(*names, list({"db", "t"}));
}

TEST_F(EngineTest, NamespacesOfOtherTasksAreTheirContainers) {
    const std::string other = "\"container:db-11111111-2222-3333-4444-555555555555\"";
    for (const auto& [option, key] :
         {std::pair("pid_mode", "PidMode"),
          std::pair("ipc_mode", "IpcMode"),
          std::pair("network_mode", "NetworkMode")}) {
        const auto plan = this->plan(option, "task:db");
        EXPECT_EQ(host_value(plan, key), other);
        ASSERT_TRUE(plan);
        EXPECT_THAT(plan->partners, ElementsAre("db"));
    }
    EXPECT_THAT(plan("ipc_mode", "shareable")->partners, ::testing::IsEmpty());
}

TEST_F(EngineTest, AnEmptyEntryPointTakesThePlaceOfTheImages) {
    const auto entrypoint = [](const Result<ContainerPlan>& plan) {
        const Value* found = value_at(plan->create, {"Entrypoint"});
        return found == nullptr ? "" : wire::write_json(*found);
    };
    EXPECT_EQ(entrypoint(plan("entrypoint", list({}))), "[]");
    EXPECT_EQ(entrypoint(plan("entrypoint", "")), R"([""])");
    EXPECT_EQ(entrypoint(plan("entrypoint", list({"/run"}))), R"(["/run"])");
    EXPECT_EQ(entrypoint(plan("command", "ls")), "");
}

TEST_F(EngineTest, ImagesAreNamedAsRegistriesNameThem) {
    EXPECT_EQ(parse_image("redis").tag, "latest");
    EXPECT_EQ(parse_image("host:5000/redis").repository, "host:5000/redis");
    EXPECT_EQ(parse_image("host:5000/redis:7").tag, "7");
    EXPECT_TRUE(parse_image("redis@sha256:00").digest);
    EXPECT_EQ(parse_image("host:5000/redis:7@sha256:00").repository, "host:5000/redis@sha256:00");
}

TEST_F(EngineTest, PodmansOwnConfigurationSaysWhichRegistriesNeedNoCertificate) {
    const auto asked = [&](std::optional<bool> verify) {
        client::TaskSpec task = task_;
        task.config.insert_or_assign("image", Value("box:1"));
        if (verify) {
            task.config["auth"] = Value(Value::Map{{"tls_verify", *verify}});
        }
        const auto plan = plan_container(*read_policy(Engine::Podman, {}), task, dir_ + "/files");
        return plan ? pull_request(Engine::Podman, *plan, {}).target : plan.error().message;
    };
    const std::string plain = "/v4.0.0/libpod/images/pull?reference=box%3A1&policy=always";
    EXPECT_EQ(asked(std::nullopt), plain);
    EXPECT_EQ(asked(false), plain + "&tlsVerify=false");
    EXPECT_EQ(asked(true), plain + "&tlsVerify=true");
}

TEST_F(EngineTest, ARefusedLoginIsToldByWordsWhateverTheStatus) {
    const std::pair<Error, bool> cases[] = {
        {engine_error(401, R"({"message":"no"})"), true},
        {engine_error(
             404,
             R"({"message":"pull access denied for a/b, repository does not exist or may require )"
             R"('docker login': denied: requested access to the resource is denied"})"
         ),
         true},
        {engine_error(
             500,
             R"({"message":"Head \"https://r/v2/a/manifests/1\": unauthorized: incorrect username )"
             R"(or password"})"
         ),
         true},
        {engine_error(500, R"({"message":"Get \"https://r/v2/\": no basic auth credentials"})"),
         true},
        {{ErrorCode::Unavailable,
          "failed to fetch oauth token: unexpected status from GET request: 403 Forbidden"},
         true},
        {{ErrorCode::Unavailable, "reading manifest 1 in r/a: authentication required"}, true},
        {{ErrorCode::Unavailable, "Your Authorization Token has expired"}, true},
        {engine_error(404, R"({"message":"manifest for a:9 not found: manifest unknown"})"), false},
        {engine_error(500, R"({"message":"dial tcp: lookup r: no such host"})"), false},
        {engine_error(500, R"({"message":"toomanyrequests: You have reached your limit"})"), false},
        {{ErrorCode::Unavailable, "failed to authorize: GET http://r/token: 503 Service Unavailable"}, false},
        {{ErrorCode::Cancelled, "cancelled"}, false},
    };
    for (const auto& [error, refused] : cases) {
        EXPECT_EQ(reason_of_pull_error(error) == ErrorReason::LoginRefused, refused)
            << error.message;
    }
    EXPECT_EQ(
        reason_of_pull_error(
            {ErrorCode::Unavailable,
             "failed to authorize: GET http://r/token: 503 Service Unavailable"}
        ),
        ErrorReason::TokenServiceFailed
    );
}

TEST(EngineMessages, FailuresToCreateAContainer) {
    const auto reason = [](int status, const std::string& message) {
        return reason_of_create_error(engine_error(status, R"({"message":")" + message + R"("})"));
    };
    EXPECT_EQ(
        reason(
            409, R"(Conflict. The container name \"/web\" is already in use by container \"5f\".)"
        ),
        ErrorReason::NameTaken
    );
    EXPECT_EQ(
        reason(
            500,
            R"(container create: creating container storage: the container name \"web\" is already in use by 5f. You have to remove that container to be able to reuse that name: that name is already in use)"
        ),
        ErrorReason::NameTaken
    );
    EXPECT_EQ(reason(400, "Duplicate mount point: /data"), ErrorReason::DuplicateMount);
    EXPECT_EQ(reason(404, "No such image: web:1"), ErrorReason::None);
}

TEST_F(EngineTest, CallsMayTakeAsLongAsUnderNomad) {
    EXPECT_EQ(read_policy(Engine::Docker, {})->call_timeout, minutes(5));
    EXPECT_EQ(read_policy(Engine::Docker, {})->short_call_timeout, minutes(1));
    EXPECT_EQ(read_policy(Engine::Podman, {})->call_timeout, minutes(1));
    for (const Engine engine : {Engine::Docker, Engine::Podman}) {
        const auto told = read_policy(engine, {{"client_http_timeout", Value("7s")}});
        EXPECT_EQ(told->call_timeout, seconds(7));
        EXPECT_EQ(told->short_call_timeout, seconds(7));
    }
}

TEST_F(EngineTest, ThePluginsBlockIsChecked) {
    const auto bad = read_policy(Engine::Docker, {{"endpoint", Value("/var/run/docker.sock")}});
    EXPECT_THAT(bad.error().message, HasSubstr("endpoint must be unix:///path"));
    const auto typo = read_policy(Engine::Docker, {{"allow_priviledged", Value(true)}});
    EXPECT_THAT(typo.error().message, HasSubstr("did you mean \"allow_privileged\"?"));
}

std::string frame(char stream, const std::string& entry) {
    std::string out(8, '\0');
    out[0] = stream;
    out[6] = static_cast<char>(entry.size() >> 8);
    out[7] = static_cast<char>(entry.size() & 0xff);
    return out + entry;
}

TEST_F(EngineTest, EveryEntryOnceThoughTheReaderDiesAnywhere) {
    const auto open = [&] {
        return std::make_unique<LogSink>(
            dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 1 << 20, dir_ + "/position", false
        );
    };
    const std::vector<std::string> entries{
        frame(1, "2026-11-27T10:00:00.000000001Z one\n"),
        frame(2, "2026-11-27T10:00:00.000000001Z err\n"),
        frame(1, "2026-11-27T10:00:00.000000002Z two\n"),
        frame(1, "2026-11-27T10:00:00.5Z three\n"),
        frame(1, "2026-11-27T10:00:01Z four\n")
    };
    auto sink = open();
    EXPECT_TRUE(sink->feed(entries[0] + entries[1] + entries[2].substr(0, 11)));
    // It dies with half an entry read, and with something written that it did not note down.
    sink.reset();
    std::ofstream(dir_ + "/t.stdout.0", std::ios::app) << "two\n";
    sink = open();
    EXPECT_EQ(sink->since(), "2026-11-27T10:00:00.000000001Z");
    sink->begin();
    // The engine tells again what has the time asked for.
    EXPECT_TRUE(sink->feed(entries[0] + entries[1] + entries[2] + entries[3]));
    sink->begin();
    EXPECT_TRUE(sink->feed(entries[3] + entries[4]));
    EXPECT_EQ(text("t.stdout.0"), "one\ntwo\nthree\nfour\n");
    EXPECT_EQ(text("t.stderr.0"), "err\n");
}

TEST_F(EngineTest, EntriesToldInAnotherOrderThanTheirTimesAreReadOnce) {
    const std::vector<std::string> entries{
        frame(1, "2026-11-27T10:00:00.1Z one\n"),
        frame(1, "2026-11-27T10:00:00.5Z two\n"),
        frame(2, "2026-11-27T10:00:00.4Z err\n"),
        frame(1, "2026-11-27T10:00:00.6Z three\n")
    };
    LogSink sink(dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 1 << 20, dir_ + "/position", false);
    EXPECT_TRUE(sink.feed(entries[0] + entries[1] + entries[2]));
    // Some engines leave out entries of the very time asked for.
    EXPECT_EQ(sink.ask_since(), "1795773599.500000000");
    sink.begin();
    EXPECT_TRUE(sink.feed(entries[0] + entries[1] + entries[2] + entries[3]));
    EXPECT_EQ(text("t.stdout.0"), "one\ntwo\nthree\n");
    EXPECT_EQ(text("t.stderr.0"), "err\n");
}

TEST_F(EngineTest, AReplayedFileIsDroppedAndADeletedOneIsNoticed) {
    std::vector<std::string> entries;
    for (int i = 1; i <= 6; ++i) {
        entries.push_back(frame(1, fmt::format("2020-11-27T10:00:0{0}Z {0}\n", i)));
    }
    LogSink sink(dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 1 << 20, dir_ + "/position", false);
    sink.drop_replays();
    EXPECT_TRUE(sink.feed(entries[0] + entries[1] + entries[2] + entries[1] + entries[2] + entries[3]));
    EXPECT_EQ(text("t.stdout.0"), "1\n2\n3\n4\n");
    EXPECT_EQ(sink.digest(), LogSink::digest_of(entries[0] + entries[1] + entries[2] + entries[3]));
    EXPECT_FALSE(sink.take_gap());
    EXPECT_FALSE(sink.is_behind(entries[3]));
    EXPECT_TRUE(sink.is_behind(entries[5]));
    sink.begin();
    EXPECT_TRUE(sink.feed(entries[5]));
    EXPECT_TRUE(sink.take_gap());
}

TEST_F(EngineTest, EntriesAfterTheClockWasSetBackAreKept) {
    LogSink sink(dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 1 << 20, dir_ + "/position", false);
    sink.drop_replays();
    EXPECT_TRUE(sink.feed(frame(1, "2220-01-01T00:00:00Z ahead\n") + frame(1, "2020-01-01T00:00:00Z back\n")));
    EXPECT_EQ(text("t.stdout.0"), "ahead\nback\n");
}

TEST_F(EngineTest, LogsAreRotatedBySizeAndCount) {
    LogSink sink(dir_ + "/t.stdout", dir_ + "/t.stderr", 2, 4096, dir_ + "/position", false);
    const std::string line(999, 'x');
    for (int i = 0; i < 12; ++i) {
        ASSERT_TRUE(sink.feed(frame(1, fmt::format("2026-11-27T10:00:{:02}Z {}\n", i, line))));
    }
    EXPECT_FALSE(std::filesystem::exists(dir_ + "/t.stdout.0"));
    EXPECT_EQ(std::filesystem::file_size(dir_ + "/t.stdout.1"), 4000U);
    EXPECT_EQ(std::filesystem::file_size(dir_ + "/t.stdout.2"), 4000U);
}

TEST_F(EngineTest, NoLogFileIsLargerThanItMayBe) {
    LogSink sink(dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 4096, dir_ + "/position", false);
    const std::string line(9999, 'x');
    ASSERT_TRUE(sink.feed(frame(1, "2026-11-27T10:00:00Z short\n")));
    ASSERT_TRUE(sink.feed(frame(1, "2026-11-27T10:00:01Z " + line + "\n")));
    ASSERT_TRUE(sink.feed(frame(1, "2026-11-27T10:00:02Z last\n")));
    EXPECT_EQ(text("t.stdout.0"), "short\n");
    EXPECT_EQ(text("t.stdout.1"), line.substr(0, 4096));
    EXPECT_EQ(text("t.stdout.2"), line.substr(0, 4096));
    EXPECT_EQ(text("t.stdout.3"), line.substr(8192) + "\nlast\n");
}

TEST_F(EngineTest, ATerminalsLastLineNeedsNoEnd) {
    const auto open = [&] {
        return LogSink(
            dir_ + "/t.stdout", dir_ + "/t.stderr", 10, 1 << 20, dir_ + "/position", true
        );
    };
    const std::string stamp = "2026-11-27T10:00:00.000000001Z ";
    const std::string part(16 << 10, 'x');
    const std::string told = stamp + "one\r\n" + stamp + part + stamp + "long\r\n" + stamp + "done";
    const std::string wanted = "one\r\n" + part + "long\r\ndone";
    {
        LogSink sink = open();
        // The stream breaks off within the last line, and tells it again.
        ASSERT_TRUE(sink.feed(told.substr(0, told.size() - 2)));
        sink.begin();
        constexpr std::size_t kPiece = 97;
        for (std::size_t at = 0; at < told.size(); at += kPiece) {
            ASSERT_TRUE(sink.feed(std::string_view(told).substr(at, kPiece)));
        }
        sink.finish();
        EXPECT_EQ(text("t.stdout.0"), wanted);
    }
    // An agent that comes back is told all of it once more.
    LogSink sink = open();
    ASSERT_TRUE(sink.feed(told));
    sink.finish();
    EXPECT_EQ(text("t.stdout.0"), wanted);
}

TEST(Time, AsEnginesTakeIt) {
    EXPECT_EQ(unix_time_of("2026-11-27T10:00:00.000000001Z"), "1795773600.000000001");
    EXPECT_EQ(unix_time_of("yesterday"), "");
}

TEST(Cpu, ListsAndMachinesToldFromFiles) {
    EXPECT_THAT(parse_cpu_list("0-2,5\n"), ElementsAre(0, 1, 2, 5));
    EXPECT_EQ(format_cpu_list({0, 1, 2, 5, 7, 8}), "0-2,5,7-8");
    char name[] = "/tmp/nl-cpu-XXXXXX";
    const std::string root = mkdtemp(name);
    const auto put = [&](const std::string& file, const std::string& content) {
        std::filesystem::create_directories(std::filesystem::path(root + file).parent_path());
        std::ofstream(root + file) << content;
    };
    put("/sys/devices/system/cpu/online", "0-3\n");
    put("/sys/devices/system/node/online", "0-1\n");
    put("/sys/devices/system/node/node0/cpulist", "0-1\n");
    put("/sys/devices/system/node/node0/distance", "10 20\n");
    put("/sys/devices/system/node/node1/cpulist", "2-3\n");
    put("/sys/devices/system/node/node1/distance", "20 10\n");
    put("/sys/devices/cpu_atom/cpus", "3\n");
    put("/sys/devices/system/cpu/cpu0/cpufreq/base_frequency", "2600000\n");
    put("/sys/devices/system/cpu/cpu3/cpufreq/cpuinfo_max_freq", "1500000\n");
    put("/sys/devices/system/cpu/cpu2/topology/physical_package_id", "1\n");
    const CpuFacts facts = read_cpu(root);
    std::filesystem::remove_all(root);
    EXPECT_EQ(facts.topology.cores.size(), 4U);
    EXPECT_EQ(facts.topology.cores[2].socket_id, 1);
    EXPECT_EQ(facts.topology.cores[2].node_id, 1);
    EXPECT_EQ(facts.topology.distances[0], (std::vector<std::int64_t>{10, 20}));
    EXPECT_EQ(facts.efficiency_cores, 1);
    EXPECT_EQ(facts.efficiency_mhz, 1500);
    EXPECT_EQ(facts.mhz, 2600);
}

TEST(Cni, ListsAndSinglePlugins) {
    EXPECT_EQ(
        parse_cni(R"({"name":"n","plugins":[{"type":"a"},{"type":"b"}]})")->plugins.size(), 2U
    );
    EXPECT_EQ(parse_cni(R"({"name":"n","type":"a"})")->plugins.size(), 1U);
    EXPECT_FALSE(parse_cni(R"({"name":"n","type":"../a"})").has_value());
    EXPECT_FALSE(parse_cni(R"({"type":"a"})").has_value());
    EXPECT_THAT(
        Cni({"/nonexistent"})
            .add({"n", "0.4.0", {Value(Value::Map{{"type", "bridge"}})}}, {})
            .error()
            .message,
        HasSubstr("\"bridge\" is not installed")
    );
}

}  // namespace
}  // namespace nl::drivers
