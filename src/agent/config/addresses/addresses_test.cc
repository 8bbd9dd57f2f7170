#include "agent/config/addresses/addresses.h"

#include "agent/config/addresses/address_template.h"
#include "agent/config/config_file.h"

#include <gmock/gmock.h>
#include <net/if.h>

namespace nl::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::uint32_t kUp = IFF_UP | IFF_RUNNING;

InterfaceAddress on(const char* interface, int index, const char* address, int prefix) {
    const bool loopback = std::string_view(interface) == "lo";
    return {
        .interface = interface,
        .index = index,
        .flags = kUp | static_cast<std::uint32_t>(loopback ? IFF_LOOPBACK : IFF_BROADCAST),
        .bytes = ip_bytes(address),
        .prefix = prefix
    };
}

/// A machine with a private and a public network, a bridge of containers, and IPv6.
HostInterfaces machine() {
    HostInterfaces out;
    out.addresses = {
        on("lo", 1, "127.0.0.1", 8),
        on("lo", 1, "::1", 128),
        on("eth0", 2, "10.1.2.3", 24),
        on("eth0", 2, "fe80::1", 64),
        on("eth1", 3, "93.184.216.34", 20),
        on("docker0", 4, "172.17.0.1", 16),
        on("eth2", 5, "192.168.7.9", 16)
    };
    out.addresses[5].flags = IFF_BROADCAST;
    out.default_interface = "eth0";
    return out;
}

std::string rendered(const std::string& text) {
    const auto out = render_address_template(text, machine());
    return out ? *out : "error: " + out.error().message;
}

Addresses resolved(const std::string& text, const HostInterfaces& host = machine()) {
    const auto config = parse_config(text, "a.hcl");
    EXPECT_TRUE(config) << config.error().message;
    const auto out = resolve_addresses(*config, host);
    EXPECT_TRUE(out) << out.error().message;
    return out.value_or(Addresses{});
}

std::string refused(const std::string& text) {
    const auto out = resolve_addresses(*parse_config(text, "a.hcl"), machine());
    return out ? "accepted" : out.error().message;
}

TEST(AddressTemplate, WhatConfigurationsUse) {
    EXPECT_EQ(rendered("{{ GetPrivateIP }}"), "10.1.2.3");
    EXPECT_EQ(rendered("{{ GetPublicIP }}"), "93.184.216.34");
    EXPECT_EQ(rendered("{{GetInterfaceIP \"eth1\"}}"), "93.184.216.34");
    EXPECT_EQ(rendered("{{ GetInterfaceIP `lo` }}"), "127.0.0.1");
    EXPECT_EQ(rendered("{{ GetInterfaceIP \"eth[12]\" }}"), "192.168.7.9");
    EXPECT_EQ(rendered("{{ GetInterfaceIP \"ens5\" }}"), "");
    EXPECT_EQ(
        rendered(
            "{{ GetAllInterfaces | include \"network\" \"192.168.0.0/16\" | attr \"address\" }}"
        ),
        "192.168.7.9"
    );
    EXPECT_EQ(
        rendered(
            "{{ GetPrivateInterfaces | include \"network\" \"10.0.0.0/8\" | attr \"address\" }}"
        ),
        "10.1.2.3"
    );
    EXPECT_EQ(
        rendered("{{ GetDefaultInterfaces | exclude \"type\" \"IPv6\" | attr \"address\" }}"),
        "10.1.2.3"
    );
    EXPECT_EQ(
        rendered(
            "{{ GetAllInterfaces | include \"name\" \"^eth\" | include \"flags\" \"forwardable\" | "
            "exclude \"name\" \"eth2\" | sort \"-name\" | join \"address\" \" \" }}"
        ),
        "93.184.216.34 10.1.2.3"
    );
    EXPECT_EQ(rendered("{{ GetPrivateInterfaces | limit 1 | attr \"name\" }}"), "eth0");
    EXPECT_EQ(rendered("{{ GetPrivateInterfaces | include \"rfc\" \"1918\" | len }}"), "2");
    EXPECT_EQ(
        rendered(
            "{{ with $a := GetAllInterfaces | include \"name\" \"eth0\" | sort \"type\" -}}"
            "{{ range $a }}{{ attr \"network\" . }}/{{ attr \"mask_bits\" . }} {{ end }}{{ end }}"
        ),
        "10.1.2.0/24 fe80::/64"
    );
}

TEST(AddressTemplate, ArithmeticAndOrder) {
    const std::string eth0 =
        "{{ GetAllInterfaces | include \"name\" \"eth0\" | include \"type\" \"IPv4\" ";
    EXPECT_EQ(rendered(eth0 + "| math \"network\" \"+1\" | attr \"address\" }}"), "10.1.2.1");
    EXPECT_EQ(rendered(eth0 + "| math \"network\" \"-2\" | attr \"address\" }}"), "10.1.2.254");
    EXPECT_EQ(rendered(eth0 + "| math \"address\" \"+256\" | attr \"address\" }}"), "10.1.3.3");
    EXPECT_EQ(rendered(eth0 + "| math \"mask\" \"16\" | attr \"string\" }}"), "10.1.0.0/16");
    EXPECT_EQ(rendered(eth0 + "| attr \"broadcast\" }}"), "10.1.2.255");
    EXPECT_EQ(rendered(eth0 + "| attr \"size\" }}"), "256");
    EXPECT_EQ(
        rendered("{{ GetAllInterfaces | include \"type\" \"IPv4\" | sort \"default,-size,name\" | "
                 "join \"name\" \" \" }}"),
        "eth0 eth1 docker0 eth2 lo"
    );
}

TEST(AddressTemplate, MistakesAreNamed) {
    EXPECT_THAT(rendered("{{ GetPrivateIPP }}"), HasSubstr("GetPrivateIPP"));
    EXPECT_THAT(
        rendered("{{ GetAllInterfaces | include \"nam\" \"x\" }}"), HasSubstr("selector \"nam\"")
    );
    EXPECT_THAT(rendered("{{ GetAllInterfaces | attr \"adress\" }}"), HasSubstr("\"adress\""));
}

TEST(Addresses, NothingWrittenIsThisMachineOnly) {
    const Addresses a = resolved("server { enabled = true }");
    EXPECT_THAT(a.http, ElementsAre("127.0.0.1:4646"));
    EXPECT_EQ(a.rpc, "127.0.0.1:4647");
    EXPECT_EQ(a.advertise_serf, "127.0.0.1:4648");
    EXPECT_TRUE(a.warnings.empty());
}

TEST(Addresses, EverywhereIsAdvertisedAsThePrivateAddress) {
    const Addresses a =
        resolved("bind_addr = \"0.0.0.0\"\nacl { enabled = false }\nserver { enabled = true }");
    EXPECT_THAT(a.http, ElementsAre("0.0.0.0:4646"));
    EXPECT_EQ(a.advertise_http, "10.1.2.3:4646");
    EXPECT_EQ(a.advertise_rpc, "10.1.2.3:4647");
    EXPECT_THAT(
        a.warnings,
        ElementsAre(
            HasSubstr("HTTP API on 0.0.0.0:4646 requires no authentication"),
            HasSubstr("RPC on 0.0.0.0:4647 does not use TLS")
        )
    );
    HostInterfaces public_only = machine();
    std::erase_if(public_only.addresses, [](const auto& one) { return one.interface != "eth1"; });
    EXPECT_EQ(
        resolved("bind_addr = \"::\"\nserver { enabled = true }", public_only).advertise_rpc,
        "93.184.216.34:4647"
    );
}

TEST(Addresses, BridgesOfContainersAreNotAdvertised) {
    const auto advertised_with = [](const char* bridge) {
        const HostInterfaces host{
            {on("eth0", 2, "93.184.216.34", 20), on(bridge, 3, "172.26.64.1", 20)}, "eth0"
        };
        const std::string config =
            "bind_addr = \"0.0.0.0\"\nclient { bridge_network_name = \"jobs0\" }";
        return resolved(config, host).advertise_rpc;
    };
    for (const char* bridge : {"nomad", "docker0", "br-3f9a1c0b77de", "jobs0"}) {
        EXPECT_EQ(advertised_with(bridge), "93.184.216.34:4647") << bridge;
    }
    EXPECT_EQ(advertised_with("br-lan"), "172.26.64.1:4647");
}

TEST(Addresses, WhatIsAdvertisedNeedNotBeListenedOn) {
    const Addresses a = resolved(
        "bind_addr = \"0.0.0.0\"\nports {\n http = 80\n}\nadvertise {\n"
        " http = \"{{ GetPublicIP }}\"\n rpc = \"nomad1.example.org\"\n serf = \"0.0.0.0\"\n}\n"
        "server { enabled = true }\nacl { enabled = true }\ntls { rpc = true }"
    );
    EXPECT_EQ(a.advertise_http, "93.184.216.34:80");
    EXPECT_EQ(a.advertise_rpc, "nomad1.example.org:4647");
    EXPECT_EQ(a.advertise_serf, "10.1.2.3:4648");
    EXPECT_THAT(a.warnings, ElementsAre(HasSubstr("ignoring advertise.serf = \"0.0.0.0\"")));
}

TEST(Addresses, EmptyIsNotWrittenAndHttpMayHaveSeveral) {
    const Addresses a = resolved(
        "bind_addr = \"127.0.0.1\"\naddresses {\n http = \"127.0.0.1 {{ GetPrivateIP }} "
        "127.0.0.1\"\n"
        " rpc = \"\"\n}\nadvertise {\n http = \"\"\n rpc = \"\"\n}\nclient { enabled = true }"
    );
    EXPECT_THAT(a.http, ElementsAre("127.0.0.1:4646", "10.1.2.3:4646"));
    EXPECT_EQ(a.rpc, "127.0.0.1:4647");
    EXPECT_EQ(a.advertise_http, "127.0.0.1:4646");
    const Addresses v6 = resolved("bind_addr = \"[2001:db8::5]\"\nclient { enabled = true }");
    EXPECT_THAT(v6.http, ElementsAre("[2001:db8::5]:4646"));
    EXPECT_EQ(v6.bind, "2001:db8::5");
}

TEST(Addresses, AServerWithPeersElsewhereCanBeReached) {
    const std::string server = "server {\n enabled = true\n server_join {\n  retry_join = [\"";
    const Addresses far = resolved(server + "10.1.2.4\"]\n }\n}");
    EXPECT_THAT(far.http, ElementsAre("127.0.0.1:4646"));
    EXPECT_EQ(far.rpc, "0.0.0.0:4647");
    EXPECT_EQ(far.advertise_rpc, "10.1.2.3:4647");
    EXPECT_THAT(far.warnings.front(), HasSubstr("bind_addr is not set"));
    EXPECT_EQ(resolved(server + "127.0.0.1:5000\"]\n }\n}").rpc, "127.0.0.1:4647");
}

TEST(Addresses, WhatGivesNoneOrSeveralIsRefused) {
    EXPECT_THAT(
        refused("bind_addr = \"{{ GetInterfaceIP \\\"eth9\\\" }}\""),
        HasSubstr("does not resolve to an address; available addresses: lo 127.0.0.1")
    );
    EXPECT_THAT(refused("bind_addr = \"{{ GetPrivateIPs }}\""), HasSubstr("only one is allowed"));
    EXPECT_THAT(refused("advertise {\n rpc = \"{{ Nothing }}\"\n}"), HasSubstr("advertise.rpc: "));
}

TEST(Addresses, Ports) {
    EXPECT_EQ(with_default_port("10.0.0.1", 7), "10.0.0.1:7");
    EXPECT_EQ(with_default_port("10.0.0.1:8", 7), "10.0.0.1:8");
    EXPECT_EQ(with_default_port("::1", 7), "[::1]:7");
    EXPECT_EQ(with_default_port("[::1]:8", 7), "[::1]:8");
    EXPECT_EQ(host_of("[::1]:8"), "::1");
    EXPECT_EQ(with_bound_port("10.0.0.1:0", "0.0.0.0:99"), "10.0.0.1:99");
    EXPECT_EQ(with_bound_port("10.0.0.1:80", "0.0.0.0:99"), "10.0.0.1:80");
    EXPECT_EQ(local_address("0.0.0.0:99"), "127.0.0.1:99");
    EXPECT_EQ(local_address("[::]:99"), "[::1]:99");
    EXPECT_EQ(local_address("10.0.0.1:99"), "10.0.0.1:99");
}

}  // namespace
}  // namespace nl::agent
