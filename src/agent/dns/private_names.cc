// The DNS server's listener inside the router, and its responses for virtual names.

#include "agent/dns/name_server.h"
#include "io/net_namespace.h"
#include "io/router_socket.h"
#include "overlay/names.h"

#include <arpa/inet.h>
#include <sys/stat.h>

#include <cstring>

namespace nl::agent {

Result<void> NameServer::set_network(const NamesNetwork& update) {
    if (update.replace) {
        network_ = overlay::View();
    }
    for (const overlay::Entry& entry : update.entries) {
        network_.apply(entry);
    }
    network_.take_changes();

    // The router may have been replaced by one with the same address.
    struct stat router{};
    const bool exists = !update.address.empty() && ::stat(io::router_path().c_str(), &router) == 0;
    if (exists && router_.listener && router.st_ino == router_inode_) {
        return {};
    }
    router_.listener.reset();
    if (!exists) {
        return {};
    }
    router_inode_ = router.st_ino;
    router_.address = dns::address_bytes(update.address);
    NL_TRY(const io::UniqueFd fd, io::open_net_namespace(io::router_path()));
    return io::in_net_namespace(fd.get(), [&]() -> Result<void> {
        const std::string address = update.address + ":53";
        return open_listener(router_, address, fmt::format("{} in {}", address, router_inode_));
    });
}

BytesView NameServer::resolve_private(
    const Place& place,
    std::string_view source,
    const io::DnsClient& client,
    dns::DnsRequester& requester
) {
    overlay::Address caller = 0;
    // Only the router verifies source addresses.
    if (&place == &router_ && source.size() == sizeof caller) {
        std::memcpy(&caller, source.data(), sizeof caller);
        caller = ntohl(caller);
        requester.namespace_ = overlay::namespace_at(network_, caller);
        requester.recursion = setup_.forward;
    }
    const auto found =
        overlay::resolve(network_, query_.name, setup_.domains, caller, setup_.all_namespaces);
    if (!found) {
        return {};
    }
    private_writer_.begin(query_, limit(client));
    private_writer_.authoritative(true);
    private_writer_.recursion_available(requester.recursion);
    const auto ttl = static_cast<std::uint32_t>(setup_.ttl.ns / seconds(1).ns);
    for (const overlay::Address address : found->addresses) {
        if ((query_.type == dns::Type::A || query_.type == dns::Type::ANY) &&
            !private_writer_.add(
                dns::AnswerWriter::Section::Answer,
                "",
                dns::Type::A,
                ttl,
                dns::address_bytes(overlay::format_address(address))
            )) {
            private_writer_.truncated();
            break;
        }
    }
    return private_writer_.finish(found->exists ? dns::Code::NoError : dns::Code::NXDomain);
}

}  // namespace nl::agent
