#include "agent/dns/name_server.h"

#include "io/clock.h"
#include "io/entropy.h"

#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <utility>

namespace nl::agent {
namespace {

/// How long the host's resolver list is cached.
constexpr Duration kResolverCacheTtl = seconds(5);
constexpr std::uint16_t kDnsPort = 53;

std::string join_port(const std::string& address, std::uint16_t port) {
    return address.find(':') == std::string::npos ? fmt::format("{}:{}", address, port)
                                                  : fmt::format("[{}]:{}", address, port);
}

/// Returns the client's binary address, unmapping IPv4-mapped addresses.
std::string_view source_of(const io::DnsClient& client, std::array<char, 16>& room) {
    if (client.address.storage.ss_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, &client.address.storage, sizeof v4);
        std::memcpy(room.data(), &v4.sin_addr, 4);
        return {room.data(), 4};
    }
    sockaddr_in6 v6{};
    std::memcpy(&v6, &client.address.storage, sizeof v6);
    std::memcpy(room.data(), &v6.sin6_addr, 16);
    return {room.data(), 16};
}

std::uint32_t seconds_of(Duration time) {
    return static_cast<std::uint32_t>(time.ns / seconds(1).ns);
}

}  // namespace

bool NameServer::Subnet::contains(std::string_view address) const {
    if (address.size() != network.size()) {
        return false;
    }
    for (int bit = 0; bit < bits; bit += 8) {
        const auto i = static_cast<std::size_t>(bit / 8);
        const int wanted = bits - bit >= 8 ? 0xff : 0xff << (8 - (bits - bit)) & 0xff;
        if (((address[i] ^ network[i]) & wanted) != 0) {
            return false;
        }
    }
    return true;
}

/// Parses a CIDR range such as "172.26.64.0/20". Returns an empty subnet if invalid.
NameServer::Subnet NameServer::parse_subnet(const std::string& text) {
    const std::size_t slash = text.find('/');
    Subnet out{.network = dns::address_bytes(text.substr(0, slash)), .bits = 0};
    if (slash == std::string::npos) {
        return {};
    }
    const char* end = text.data() + text.size();
    const auto [at, error] = std::from_chars(text.data() + slash + 1, end, out.bits);
    const bool good = error == std::errc{} && at == end && out.bits > 0 &&
                      out.bits < 8 * static_cast<int>(out.network.size());
    return good ? out : Subnet{};
}

/// The address that the bridge itself gets: the first of its subnet.
std::string NameServer::gateway_of(const Subnet& subnet) {
    if (subnet.network.size() != 4) {
        return {};
    }
    std::array<unsigned, 4> bytes{};
    for (std::size_t i = 0; i < 4; ++i) {
        const int kept = std::clamp(subnet.bits - 8 * static_cast<int>(i), 0, 8);
        bytes[i] = static_cast<unsigned char>(subnet.network[i]) & (0xffU << (8 - kept) & 0xffU);
    }
    return fmt::format("{}.{}.{}.{}", bytes[0], bytes[1], bytes[2], bytes[3] | 1U);
}

NameServer::NameServer(io::peer::Reactor& reactor, NamesSetup setup, Handlers handlers)
    : reactor_(reactor),
      setup_(std::move(setup)),
      handlers_(std::move(handlers)),
      subnet_(parse_subnet(setup_.bridge_subnet)),
      rng_(io::random_seed()),
      zone_({.domains = setup_.domains, .region = setup_.region, .ttl = seconds_of(setup_.ttl)}),
      forwarder_(std::make_unique<io::DnsForwarder>(reactor_, Rng(io::random_seed()))),
      regions_(std::make_unique<RegionNames>(
          reactor_, setup_.domains, seconds_of(setup_.ttl), kRegionCacheTtl, handlers_.query_region
      )) {}

NameServer::~NameServer() {
    reactor_.cancel(stale_timer_);
    reactor_.cancel(waiting_timer_);
}

// ---- listening

void NameServer::inherit(const NamesHandover& handover) {
    inherited_ = handover.listeners;
    follows_ = handover.follows;
}

void NameServer::close_inherited() {
    for (const InheritedListener& unused : std::exchange(inherited_, {})) {
        ::close(static_cast<int>(unused.udp));
        ::close(static_cast<int>(unused.tcp));
    }
}

std::vector<InheritedListener> NameServer::stop_reading() {
    std::vector<InheritedListener> out;
    const auto add = [&](const Place& place) {
        if (place.listener) {
            const io::DnsSockets sockets = place.listener->stop_reading();
            out.push_back({place.key, sockets.udp, sockets.tcp});
        }
    };
    for (const auto& place : places_) {
        add(*place);
    }
    add(router_);
    return out;
}

Result<void> NameServer::open_listener(Place& place, const std::string& address, std::string key) {
    const auto handler = [this, &place](BytesView message, const io::DnsClient& client) {
        return serve(place, message, client);
    };
    place.key = std::move(key);
    const auto found = std::ranges::find(inherited_, place.key, &InheritedListener::key);
    if (found == inherited_.end()) {
        NL_TRY(place.listener, io::DnsListener::open(reactor_, address, handler));
        return {};
    }
    const io::DnsSockets sockets{static_cast<int>(found->udp), static_cast<int>(found->tcp)};
    inherited_.erase(found);
    NL_TRY(place.listener, io::DnsListener::adopt(reactor_, sockets, handler));
    return {};
}

Result<void> NameServer::listen(const std::string& address, std::uint16_t port, bool is_bridge) {
    const std::string key = join_port(address, port);
    if (std::ranges::any_of(places_, [&](const auto& one) { return one->key == key; })) {
        return {};
    }
    auto place = std::make_unique<Place>();
    place->address = dns::address_bytes(address);
    place->port = port;
    place->is_bridge = is_bridge;
    NL_TRY_VOID(open_listener(*place, key, key));
    places_.push_back(std::move(place));
    return {};
}

NamesReady NameServer::open() {
    NamesReady out;
    const auto port = static_cast<std::uint16_t>(setup_.port);
    for (const std::string& address : setup_.addresses) {
        if (const auto opened = listen(address, port, false); !opened) {
            out.listen_error = out.listen_error.empty() ? opened.error().message : out.listen_error;
            out.warnings.push_back(fmt::format(
                "the DNS server failed to listen on {}: choose another port with client {{ dns {{ "
                "port }} }}, or disable the listener with addresses = []",
                opened.error().message
            ));
        }
    }
    const std::string gateway = gateway_of(subnet_);
    if (gateway.empty()) {
        return out;
    }
    if (const auto opened = listen(gateway, kDnsPort, true); !opened) {
        out.warnings.push_back(fmt::format(
            "containers in bridge networks will use the host's resolvers and cannot resolve "
            "services ({}): bind the other DNS server to specific addresses, or disable this "
            "feature with client {{ dns {{ bridge = false }} }}",
            opened.error().message
        ));
    } else {
        out.bridge_server = gateway;
    }
    return out;
}

// ---- Updates from the agent

void NameServer::on_agent_connected() {
    services_.begin();
}

void NameServer::on_agent_disconnected() {
    set_condition({.complete = was_complete_, .connected = false});
}

void NameServer::set_service(const NamesService& service) {
    services_.set(service.namespace_, service.name, service.registered, service.healthy);
}

void NameServer::set_alloc(const NamesAlloc& alloc) {
    const std::string address = dns::address_bytes(alloc.address);
    if (alloc.namespace_.empty()) {
        allocs_.erase(address);
    } else if (!address.empty()) {
        allocs_[address] = alloc.namespace_;
    }
}

void NameServer::set_condition(const NamesCondition& condition) {
    if (condition.complete && condition.connected) {
        reactor_.cancel(std::exchange(stale_timer_, 0));
        was_complete_ = true;
        services_.complete();
        zone_.set_state(dns::Zone::State::Current);
        retry_waiting_queries();
        return;
    }
    // A restarted agent has no data yet, so keep serving the previous agent's.
    if (!was_complete_ || stale_timer_ != 0 || zone_.state() == dns::Zone::State::Expired) {
        return;
    }
    zone_.set_state(dns::Zone::State::Stale);
    stale_timer_ = reactor_.run_at(io::now() + setup_.max_stale, [this] {
        stale_timer_ = 0;
        zone_.set_state(dns::Zone::State::Expired);
    });
}

NamesCounts NameServer::counts() const {
    return {.results = {counts_.begin(), counts_.end()}, .services = services_.size()};
}

// ---- Queries

BytesView NameServer::serve(Place& place, BytesView message, const io::DnsClient& client) {
    const dns::ReadOutcome read =
        message.empty() ? dns::ReadOutcome::Malformed : dns::read_query(message, query_);
    if (read == dns::ReadOutcome::Malformed) {
        count(NameResult::Malformed);
        return {};
    }
    if (read != dns::ReadOutcome::Question) {
        return counted(zone_.refuse(
            query_,
            read == dns::ReadOutcome::NotImplemented ? dns::Code::NotImp : dns::Code::FormErr
        ));
    }
    if (query_.edns && query_.edns->version != 0) {
        return counted(zone_.refuse(query_, dns::Code::BadVers));
    }
    return work(place, message, client, std::nullopt);
}

/// `query_` must contain the parsed `message`.
BytesView NameServer::work(
    Place& place, BytesView message, const io::DnsClient& client, std::optional<Instant> until
) {
    std::array<char, 16> room{};
    const std::string_view source = source_of(client, room);
    const bool is_local = source == place.address || (source.size() == 4 && source[0] == 127);
    const bool is_container = subnet_.contains(source);
    if (place.is_bridge && !is_local && !is_container) {
        // The kernel accepts packets for the bridge address on any interface.
        count(NameResult::Stranger);
        return {};
    }
    dns::DnsRequester asker{
        .all_namespaces = setup_.all_namespaces,
        .recursion = setup_.forward && (is_local || is_container),
        .server_address = place.address
    };
    if (is_container) {
        if (const auto alloc = allocs_.find(std::string(source)); alloc != allocs_.end()) {
            asker.namespace_ = alloc->second;
        }
    }
    BytesView reply = resolve_private(place, source, client, asker);
    if (!reply.empty()) {
        return counted(reply);
    }
    switch (zone_.answer(query_, asker, limit(client), rng_, reply)) {
        case dns::Zone::Outcome::Answered:
            return counted(reply);
        case dns::Zone::Outcome::Alias:
            return asker.recursion ? resolve_alias(place, message, client, asker, zone_.alias())
                                   : counted(reply);
        case dns::Zone::Outcome::Loading:
            if (!std::exchange(follows_, true)) {
                handlers_.follow();
            }
            return wait(place, message, client, until) ? BytesView() : counted(reply);
        case dns::Zone::Outcome::OtherRegion:
            return query_region(place, message, client, asker, until);
        case dns::Zone::Outcome::Elsewhere:
            return pass_on(place, message, client, asker);
    }
    return {};
}

BytesView NameServer::counted(BytesView reply) {
    using enum dns::Code;
    const dns::Code code = dns::answer_code(reply);
    const bool has_records = reply[6] != 0 || reply[7] != 0;
    count(
        code == NoError    ? has_records ? NameResult::Answered : NameResult::NoRecord
        : code == NXDomain ? NameResult::NoName
        : code == ServFail ? NameResult::Failed
                           : NameResult::Refused
    );
    return reply;
}

BytesView NameServer::query_region(
    Place& place,
    BytesView message,
    const io::DnsClient& client,
    const dns::DnsRequester& asker,
    std::optional<Instant> until
) {
    const dns::Zone::Foreign wanted = zone_.foreign();
    if (wanted.service.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") !=
        std::string::npos) {
        return counted(zone_.refuse(query_, dns::Code::NXDomain));
    }
    if (RegionNames::Known* known = regions_->find(wanted, io::now())) {
        if (known->zone != nullptr) {
            BytesView reply;
            const auto outcome = known->zone->answer(query_, asker, limit(client), rng_, reply);
            if (outcome == dns::Zone::Outcome::Alias && asker.recursion) {
                return resolve_alias(place, message, client, asker, known->zone->alias());
            }
            // The region exists, but may have no instance in the requested location.
            return counted(reply.empty() ? zone_.refuse(query_, dns::Code::NXDomain) : reply);
        }
        const dns::Explanation why{
            dns::Reason::Other,
            fmt::format(
                "\"{}\" is not a local datacenter with services, and the region lookup failed: {}",
                wanted.region,
                known->problem
            )
        };
        return counted(zone_.refuse(query_, dns::Code::ServFail, &why));
    }
    if (!wait(place, message, client, until)) {
        static const dns::Explanation kSilent{
            dns::Reason::NoReachableAuthority, "the remote region did not respond"
        };
        return counted(zone_.refuse(query_, dns::Code::ServFail, &kSilent));
    }
    if (!until) {
        regions_->ask(wanted, [this] { retry_waiting_queries(); });
    }
    return {};
}

BytesView NameServer::resolve_alias(
    Place& place,
    BytesView message,
    const io::DnsClient& client,
    const dns::DnsRequester& asker,
    const std::string& alias
) {
    refresh_resolvers();
    // Stub resolvers expect the addresses in this response and do not follow aliases.
    forwarder_->ask(
        dns::make_query(alias, query_.type),
        io::DnsForwarder::Transport::Udp,
        [this, &place, client, question = std::string(message), alias, recursion = asker.recursion](
            const Result<BytesView>& found
        ) {
            dns::Query query;
            dns::read_query(question, query);
            const dns::DnsRequester told{.recursion = recursion, .server_address = place.address};
            const std::size_t room = client.connection != 0 ? dns::kMaxMessage : query.udp_limit();
            place.answer(
                client,
                counted(zone_.finish_alias(query, told, room, alias, found ? *found : BytesView()))
            );
        }
    );
    return {};
}

BytesView NameServer::pass_on(
    Place& place, BytesView message, const io::DnsClient& client, const dns::DnsRequester& asker
) {
    const BytesView own = zone_.reverse(query_, asker, limit(client));
    if (!asker.recursion) {
        static const dns::Explanation kOnlyServices{
            dns::Reason::Prohibited, "this server resolves only service names"
        };
        return counted(
            own.empty() ? zone_.refuse(query_, dns::Code::Refused, &kOnlyServices) : own
        );
    }
    refresh_resolvers();
    count(NameResult::Forwarded);
    // Capturing `place` is safe, because the forwarder is destroyed first.
    forwarder_->ask(
        message,
        client.connection != 0 ? io::DnsForwarder::Transport::Tcp
                               : io::DnsForwarder::Transport::Udp,
        [this, &place, client, question = std::string(message), own = std::string(own)](
            const Result<BytesView>& response
        ) {
            if (response && (own.empty() || dns::answer_code(*response) == dns::Code::NoError)) {
                place.answer(client, *response);
            } else if (!own.empty()) {
                // Upstream has no name for the address, so use the service's.
                place.answer(client, own);
            } else {
                dns::Query failed;
                dns::read_query(question, failed);
                const dns::Explanation why{
                    dns::Reason::NoReachableAuthority, response.error().message
                };
                count(NameResult::Failed);
                place.answer(client, zone_.refuse(failed, dns::Code::ServFail, &why));
            }
        }
    );
    return {};
}

// ---- waiting

bool NameServer::wait(
    Place& place, BytesView message, const io::DnsClient& client, std::optional<Instant> until
) {
    const Instant now = io::now();
    if (waiting_.size() >= kMaxWaitingQueries || (until && *until <= now)) {
        return false;
    }
    waiting_.push_back(
        {&place, std::string(message), client, until.value_or(now + kDnsQueryWaitTimeout)}
    );
    if (waiting_timer_ == 0) {
        waiting_timer_ = reactor_.run_at(waiting_.back().until, [this] {
            waiting_timer_ = 0;
            retry_waiting_queries();
        });
    }
    return true;
}

void NameServer::retry_waiting_queries() {
    for (const Waiting& one : std::exchange(waiting_, {})) {
        dns::read_query(one.message, query_);
        if (const BytesView reply = work(*one.place, one.message, one.client, one.until);
            !reply.empty()) {
            one.place->answer(one.client, reply);
        }
    }
}

// ---- the machine's resolvers

bool NameServer::is_own(const std::string& server) const {
    const std::string address = dns::address_bytes(server);
    return std::ranges::any_of(places_, [&](const std::unique_ptr<Place>& place) {
        return place->port == kDnsPort && place->address == address;
    });
}

void NameServer::refresh_resolvers() {
    const Instant now = io::now();
    if (resolvers_read_ != Instant{} && now < resolvers_read_ + kResolverCacheTtl) {
        return;
    }
    resolvers_read_ = now;
    std::vector<std::string> servers = setup_.recursors;
    if (servers.empty()) {
        servers = io::machine_resolvers().servers;
    }
    std::vector<std::string> usable;
    for (const std::string& server : servers) {
        // Strip the scope, as in "fe80::1%eth0".
        if (dns::address_bytes(server.substr(0, server.find('%'))).empty()) {
            // A configured recursor may include a port.
            if (!setup_.recursors.empty()) {
                usable.push_back(server);
            }
        } else if (!is_own(server)) {
            usable.push_back(join_port(server, kDnsPort));
        }
    }
    forwarder_->set_servers(std::move(usable));
}

}  // namespace nl::agent
