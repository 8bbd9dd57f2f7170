#include "drivers/overlay/netfilter.h"

#include "drivers/processes/run_program.h"
#include "io/net_namespace.h"
#include "io/program_lookup.h"
#include "overlay/ruleset.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>

namespace nl::drivers {
namespace {

constexpr Duration kNftScriptTimeout = seconds(60);
constexpr unsigned kConntrackMessages = NFNL_SUBSYS_CTNETLINK << 8;
constexpr unsigned kNftablesMessages = NFNL_SUBSYS_NFTABLES << 8;

Bytes ipv4_netfilter_header() {
    return io::netlink::raw(nfgenmsg{.nfgen_family = AF_INET, .version = NFNETLINK_V0, .res_id = 0}
    );
}

BytesView inner_attribute(BytesView bytes, unsigned outer, unsigned inner) {
    return io::netlink::find_attribute(io::netlink::find_attribute(bytes, outer), inner);
}

overlay::Address wire_address(BytesView bytes) {
    return ntohl(io::netlink::read_as<std::uint32_t>(bytes));
}

overlay::Port wire_port(BytesView bytes) {
    return ntohs(io::netlink::read_as<std::uint16_t>(bytes));
}

}  // namespace

Result<std::string> find_nft() {
    std::string path = io::find_program("nft");
    if (path.empty()) {
        return fail(
            ErrorCode::NotFound, "the program nft is missing; install the package nftables"
        );
    }
    return path;
}

Result<void> load_nft_script(int net_namespace, const std::string& script) {
    NL_TRY(const std::string nft, find_nft());
    return io::in_net_namespace(net_namespace, [&]() -> Result<void> {
        NL_TRY(const auto done, run_program({nft, "-f", "-"}, kNftScriptTimeout, script));
        if (done.exit_code != 0) {
            return fail(
                ErrorCode::Unavailable,
                "nft rejected the private network's rules: {}",
                done.output.substr(0, done.output.find('\n'))
            );
        }
        return {};
    });
}

Result<void> delete_flows(
    io::netlink::Socket& socket, const std::function<bool(const overlay::Flow&)>& is_stale
) {
    NL_TRY(
        const auto messages,
        socket.query(
            "list connections",
            kConntrackMessages | IPCTNL_MSG_CT_GET,
            NLM_F_DUMP,
            ipv4_netfilter_header()
        )
    );
    for (const Bytes& message : messages) {
        const BytesView original =
            io::netlink::find_attribute(message, CTA_TUPLE_ORIG, sizeof(nfgenmsg));
        const BytesView reply =
            io::netlink::find_attribute(message, CTA_TUPLE_REPLY, sizeof(nfgenmsg));
        const overlay::Flow flow{
            .is_tcp = io::netlink::read_as<std::uint8_t>(
                          inner_attribute(original, CTA_TUPLE_PROTO, CTA_PROTO_NUM)
                      ) == IPPROTO_TCP,
            .source = wire_address(inner_attribute(original, CTA_TUPLE_IP, CTA_IP_V4_SRC)),
            .called = wire_address(inner_attribute(original, CTA_TUPLE_IP, CTA_IP_V4_DST)),
            .target =
                {wire_address(inner_attribute(reply, CTA_TUPLE_IP, CTA_IP_V4_SRC)),
                 wire_port(inner_attribute(reply, CTA_TUPLE_PROTO, CTA_PROTO_SRC_PORT))},
            .is_answered = (ntohl(io::netlink::read_as<std::uint32_t>(
                                io::netlink::find_attribute(message, CTA_STATUS, sizeof(nfgenmsg))
                            )) &
                            IPS_SEEN_REPLY) != 0
        };
        if (!is_stale(flow)) {
            continue;
        }
        const auto deleted = socket.request(
            "delete a connection",
            kConntrackMessages | IPCTNL_MSG_CT_DELETE,
            0,
            ipv4_netfilter_header() + io::netlink::nested(CTA_TUPLE_ORIG, original)
        );
        if (!deleted && deleted.error().code != ErrorCode::NotFound) {
            return deleted;
        }
    }
    return {};
}

Result<std::vector<overlay::Flow>> rejected_flows(io::netlink::Socket& socket) {
    NL_TRY(
        const auto messages,
        socket.query(
            "list rejected calls",
            kNftablesMessages | NFT_MSG_GETSETELEM,
            NLM_F_DUMP,
            ipv4_netfilter_header() +
                io::netlink::text_attribute(NFTA_SET_ELEM_LIST_TABLE, overlay::kTable) +
                io::netlink::text_attribute(NFTA_SET_ELEM_LIST_SET, overlay::kRejectedSet)
        )
    );
    std::vector<overlay::Flow> out;
    for (const Bytes& message : messages) {
        for (const auto& [type, element] : io::netlink::attributes(
                 io::netlink::find_attribute(message, NFTA_SET_ELEM_LIST_ELEMENTS, sizeof(nfgenmsg))
             )) {
            // Each of the key's three fields is padded to four bytes.
            if (const BytesView key = inner_attribute(element, NFTA_SET_ELEM_KEY, NFTA_DATA_VALUE);
                key.size() == 12) {
                out.push_back(
                    {.source = wire_address(key),
                     .target = {wire_address(key.substr(4)), wire_port(key.substr(8))}}
                );
            }
        }
    }
    return out;
}

}  // namespace nl::drivers
