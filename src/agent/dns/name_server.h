#pragma once
// A node's DNS server (docs/guides/dns.md). It resolves services from the catalog (dns/zone.h) and
// forwards other names to the host's resolvers. It runs in the DNS process (names_process.h), and
// all calls must be on its reactor thread.

#include "agent/dns/names_handover.h"
#include "agent/dns/names_protocol.h"
#include "agent/dns/region_names.h"
#include "dns/known_services.h"
#include "dns/zone.h"
#include "io/dns/forwarder.h"
#include "io/dns/listener.h"
#include "io/peer/reactor.h"
#include "overlay/view.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace nl::agent {

/// The maximum number of queries waiting for the catalog or another region.
inline constexpr std::size_t kMaxWaitingQueries = 512;
/// The timeout for a waiting query.
inline constexpr Duration kDnsQueryWaitTimeout = seconds(3);
/// How long results from another region are cached.
inline constexpr Duration kRegionCacheTtl = seconds(5);

/// Query outcomes, as labeled in metrics.
enum class NameResult : std::uint8_t {
    Answered,
    NoRecord,
    NoName,
    Refused,
    Failed,
    Forwarded,
    Malformed,
    Stranger,
};
inline constexpr std::array<const char*, 8> kNameResults{
    "answered", "no_record", "no_name", "refused", "failed", "forwarded", "malformed", "stranger"
};

class NameServer {
public:
    struct Handlers {
        /// Subscribes to the catalog. Called on the first service query, so idle nodes put no load
        /// on the servers.
        std::function<void()> follow;
        RegionNames::Ask query_region;
    };

    NameServer(io::peer::Reactor& reactor, NamesSetup setup, Handlers handlers);
    ~NameServer();
    NameServer(const NameServer&) = delete;
    NameServer& operator=(const NameServer&) = delete;

    /// Opens the listeners that are not open yet, reporting failures as warnings.
    NamesReady open();
    /// Makes this server use a predecessor's sockets instead of opening new ones. Call before
    /// open().
    void inherit(const NamesHandover& handover);
    /// Closes the inherited sockets that were not used.
    void close_inherited();
    /// Stops reading queries, and returns the sockets for a successor.
    std::vector<InheritedListener> stop_reading();
    const NamesSetup& setup() const { return setup_; }

    /// Starts a full resync. Known services are served until it completes, and those not resent are
    /// then removed.
    void on_agent_connected();
    void on_agent_disconnected();
    void set_service(const NamesService& service);
    void set_condition(const NamesCondition& condition);
    void set_alloc(const NamesAlloc& alloc);
    /// Errors: the listener inside the router could not be opened.
    Result<void> set_network(const NamesNetwork& update);

    bool follows() const { return follows_; }
    bool has_containers() const { return !allocs_.empty() || router_.listener; }
    NamesCounts counts() const;

private:
    /// One listening endpoint.
    struct Place {
        std::unique_ptr<io::DnsListener> listener;
        /// The IP address in binary form.
        std::string address;
        std::uint16_t port{};
        bool is_bridge{};
        /// Identifies the sockets in a handover.
        std::string key;

        /// The router's listener may have been closed since the query arrived.
        void answer(const io::DnsClient& client, BytesView message) const {
            if (listener) {
                listener->answer(client, message);
            }
        }
    };
    struct Subnet {
        std::string network;
        int bits{0};
        bool contains(std::string_view address) const;
    };
    struct Waiting {
        Place* place{};
        std::string message;
        io::DnsClient client;
        Instant until;
    };

    static Subnet parse_subnet(const std::string& text);
    static std::string gateway_of(const Subnet& subnet);
    Result<void> listen(const std::string& address, std::uint16_t port, bool is_bridge);
    Result<void> open_listener(Place& place, const std::string& address, std::string key);
    BytesView serve(Place& place, BytesView message, const io::DnsClient& client);
    BytesView work(
        Place& place, BytesView message, const io::DnsClient& client, std::optional<Instant> until
    );
    BytesView query_region(
        Place& place,
        BytesView message,
        const io::DnsClient& client,
        const dns::DnsRequester& asker,
        std::optional<Instant> until
    );
    BytesView resolve_alias(
        Place& place,
        BytesView message,
        const io::DnsClient& client,
        const dns::DnsRequester& asker,
        const std::string& alias
    );
    BytesView pass_on(
        Place& place, BytesView message, const io::DnsClient& client, const dns::DnsRequester& asker
    );
    /// Identifies a caller on the private network. Returns the response if the name is virtual.
    BytesView resolve_private(
        const Place& place,
        std::string_view source,
        const io::DnsClient& client,
        dns::DnsRequester& requester
    );
    BytesView counted(BytesView reply);
    /// Queues a query. Returns false if the queue is full or the deadline has passed.
    bool wait(
        Place& place, BytesView message, const io::DnsClient& client, std::optional<Instant> until
    );
    void retry_waiting_queries();
    void refresh_resolvers();
    bool is_own(const std::string& server) const;
    void count(NameResult result) { ++counts_[static_cast<std::size_t>(result)]; }
    std::size_t limit(const io::DnsClient& client) const {
        return client.connection != 0 ? dns::kMaxMessage : query_.udp_limit();
    }

    io::peer::Reactor& reactor_;
    NamesSetup setup_;
    Handlers handlers_;
    Subnet subnet_;
    Rng rng_;
    dns::Zone zone_;
    dns::Query query_;
    /// Maps binary IP addresses to namespaces.
    std::unordered_map<std::string, std::string> allocs_;
    dns::KnownServices services_{zone_};
    bool follows_{false};
    bool was_complete_{false};
    Instant resolvers_read_{};
    std::vector<Waiting> waiting_;
    io::peer::Reactor::TimerId waiting_timer_{0};
    io::peer::Reactor::TimerId stale_timer_{0};
    std::array<std::uint64_t, kNameResults.size()> counts_{};
    std::vector<std::unique_ptr<Place>> places_;
    overlay::View network_;
    dns::AnswerWriter private_writer_;
    Place router_;
    std::uint64_t router_inode_{0};
    std::vector<InheritedListener> inherited_;
    // The DNS forwarder and the cross-region cache. Declared last, because their pending callbacks
    // use the members above.
    std::unique_ptr<io::DnsForwarder> forwarder_;
    std::unique_ptr<RegionNames> regions_;
};

}  // namespace nl::agent
