#include "agent/node/parts/node_dns.h"

#include "agent/http/buffered_response.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <sys/stat.h>

#include <algorithm>

namespace nl::agent {
namespace {

constexpr std::int64_t kHttpOk = 200;

Result<std::vector<model::ServiceRegistration>> read_services(const api::Response& response) {
    if (response.status != kHttpOk) {
        return fail(ErrorCode::Unavailable, "{}", response.content());
    }
    NL_TRY(const Value list, wire::parse_json(response.content()));
    std::vector<model::ServiceRegistration> out;
    if (list.as_list() == nullptr) {
        return out;
    }
    for (const Value& item : *list.as_list()) {
        NL_TRY(model::ServiceRegistration row, wire::from_value<model::ServiceRegistration>(item));
        out.push_back(std::move(row));
    }
    return out;
}

/// Identifies the build by the executable's inode and modification time.
std::string this_program() {
    struct stat info{};
    if (::stat("/proc/self/exe", &info) != 0) {
        return {};
    }
    return fmt::format("{}:{}:{}", info.st_dev, info.st_ino, info.st_mtim.tv_sec);
}

}  // namespace

Result<void> NodeDns::open(drivers::NetworkManager& network) {
    const ClientConfig& c = setup_->options.config;
    NL_TRY(const DnsSettings settings, dns_settings(c.dns));
    if (!settings.enabled || !c.nomad_service_discovery.value_or(true)) {
        return {};
    }
    serves_containers_ = settings.bridge && settings.forward;
    model::Node node;
    network.add_facts(node);
    const bool bridge =
        settings.bridge && settings.forward &&
        std::ranges::any_of(node.node_resources->node_networks, [](const auto& one) {
            return one.mode == "bridge";
        });
    names_ = std::make_unique<NameService>(NameService::Options{
        .directory = setup_->state_dir + "/names",
        .setup =
            {.program = this_program(),
             .region = setup_->options.region,
             .domains = settings.domains,
             .addresses = settings.addresses,
             .port = settings.port,
             .bridge_subnet =
                 bridge ? c.bridge_network_subnet.value_or(std::string(kDefaultBridgeSubnet))
                        : std::string(),
             .forward = settings.forward,
             .recursors = settings.recursors,
             .ttl = settings.ttl,
             .max_stale = settings.max_stale,
             .all_namespaces = settings.all_namespaces.value_or(!setup_->options.acl),
             .takes_over = true},
        .on_connected = [this] { loop_->post([this] { tell_all(); }); },
        .on_follow = [this] { loop_->post([this] { follow_services(); }); },
        .on_remote_query = [this](NamesForeign wanted) { query_region(std::move(wanted)); }
    });
    return {};
}

void NodeDns::end_server() {
    if (names_) {
        names_->end();
    }
}

std::optional<model::DNSConfig> NodeDns::resolver_for(
    const std::string& net_ns, const std::string& alloc
) {
    return names_ ? names_->resolver_for(net_ns, alloc) : std::nullopt;
}

std::vector<model::NodeProblem> NodeDns::problems() const {
    // Several agents on one machine share the default port, which hardly any of them needs.
    const ValueMap& block = setup_->options.config.dns;
    const bool is_wanted = block.contains("port") || block.contains("addresses");
    const std::string error = names_ && is_wanted ? names_->listen_error() : "";
    if (error.empty()) {
        return {};
    }
    return {
        {"dns-listener",
         fmt::format(
             "The DNS server cannot listen on {}. Stop the program that uses the port, or change "
             "the dns settings. The agent tries again every second.",
             error
         ),
         "sudo ss -ltunp",
         true}
    };
}

void NodeDns::add_metrics(api::Metrics& metrics, const StringMap& labels) const {
    if (names_) {
        names_->add_metrics(metrics, labels);
    }
}

void NodeDns::follow_services() {
    client::ServiceCatalogue& catalogue = loop_->node().catalogue();
    // Resubscribe, so that a new DNS process receives everything.
    catalogue.unsubscribe(std::exchange(subscription_, 0));
    subscription_ = catalogue.subscribe(
        {.changed =
             [this](const client::ServiceCatalogue::ServicePtr& service) {
                 ToNames message;
                 message.service = NamesService{
                     .namespace_ = service->namespace_,
                     .name = service->name,
                     .registered = service->registered,
                     .healthy = service->healthy
                 };
                 names_->tell(message);
             },
         .condition =
             [this](const client::ServiceCatalogue::Condition& condition) {
                 ToNames message;
                 message.condition = NamesCondition{
                     .complete = condition.complete, .connected = condition.connected
                 };
                 names_->tell(message);
             }}
    );
    // The catalog's requests are sent only with the next event.
    loop_->handle(client::Tick{});
}

void NodeDns::set_network(NamesNetwork update) {
    if (names_) {
        ToNames message;
        message.network = std::move(update);
        names_->tell(message);
    }
}

void NodeDns::tell_all() {
    if (on_reconnect_) {
        on_reconnect_();
    }
    for (const auto& [address, alloc] : addresses_) {
        if (const model::Allocation* known = loop_->node().alloc(alloc)) {
            ToNames message;
            message.alloc = NamesAlloc{.address = address, .namespace_ = known->namespace_};
            names_->tell(message);
        }
    }
    if (subscription_ != 0) {
        follow_services();
    }
}

void NodeDns::note_network(const client::NetworkDone& event) {
    if (!names_) {
        return;
    }
    std::erase_if(addresses_, [&](const auto& entry) {
        if (entry.second == event.alloc) {
            ToNames message;
            message.alloc = NamesAlloc{.address = entry.first, .namespace_ = {}};
            names_->tell(message);
        }
        return entry.second == event.alloc;
    });
    const model::Allocation* alloc = loop_->node().alloc(event.alloc);
    if (!event.result || alloc == nullptr) {
        return;
    }
    for (const std::string& address :
         {event.result->status.address, event.result->status.address_ipv6}) {
        if (!address.empty()) {
            addresses_.insert_or_assign(address, event.alloc);
            ToNames message;
            message.alloc = NamesAlloc{.address = address, .namespace_ = alloc->namespace_};
            names_->tell(message);
        }
    }
}

void NodeDns::query_region(NamesForeign wanted) {
    api::Request request;
    request.method = "GET";
    request.path = "/v1/service/" + wanted.service;
    request.raw_path = request.path;
    request.query = {
        {"region", wanted.region}, {"namespace", wanted.namespace_}, {"healthy", "true"}
    };
    setup_->options.ask_api(
        std::move(request),
        std::make_shared<BufferedResponse>(
            [this, asked = std::move(wanted)](const api::Response& response) {
                ToNames message;
                message.foreign = asked;
                if (auto found = read_services(response)) {
                    message.foreign->healthy = std::move(*found);
                } else {
                    message.foreign->problem = found.error().message;
                }
                // Post to the loop, which stops before the DNS service does.
                loop_->post([this, told = std::move(message)] { names_->tell(told); });
            }
        )
    );
}

}  // namespace nl::agent
