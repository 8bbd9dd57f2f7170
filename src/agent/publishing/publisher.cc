#include "agent/publishing/publisher.h"

#include "acme/publishers.h"
#include "agent/publishing/balancer_handover.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/log.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kBalancerCheckInterval = seconds(1);
/// Sites that have instances wait this long at most for the list of those that have none.
constexpr Duration kFirstSitesTimeout = milliseconds(500);
constexpr Duration kFirstSitesPoll = milliseconds(10);
/// An agent that has just started has yet to find out that its links work.
constexpr Duration kFirstLinksTimeout = seconds(5);
constexpr std::size_t kClearTextNodesNamedMax = 5;

}  // namespace

Result<std::unique_ptr<Publisher>> Publisher::open(
    const ValueMap& settings,
    const std::string& directory,
    CertificateWatch::Ask ask,
    Duration bind_timeout,
    bool must_listen
) {
    NL_TRY(PublishSettings read, publish_settings(settings));
    if (!read.is_on()) {
        Predecessor::find(directory).retire();
        return nullptr;
    }
    std::unique_ptr<Publisher> out(
        new Publisher(std::move(read), directory, {settings, bind_timeout}, ask)
    );
    auto started = out->balancer_.start();
    if (!started && must_listen) {
        return fail(started.error().code, "client.publish: {}", started.error().message);
    }
    if (started) {
        io::log_info("publish", "publishing services on {}", fmt::join(started->addresses, ", "));
    } else {
        started = BalancerResponse{};
    }
    out->addresses_ = std::move(started->addresses);
    out->certificates_in_use_ = std::move(started->certificates);
    if (started->inherited.table) {
        // The routes must not remember a maintenance page as an option of their own.
        started->inherited.table->closed.clear();
        out->table_ = decode_table(*started->inherited.table);
        out->routes_.restore(*out->table_, io::now());
    }
    const PublishSettings& own = out->settings_;
    if (!own.proxy.https.empty() || (!own.proxy.http.empty() && !own.variables.empty())) {
        out->certificates_ = std::make_unique<CertificateWatch>(
            own,
            std::move(ask),
            std::bind_front(&Publisher::install_certificates, out.get()),
            started->inherited.certificates.value_or(CertificateSet{})
        );
    } else {
        out->install_certificates({});
    }
    return out;
}

Publisher::Publisher(
    PublishSettings settings, std::string directory, BalancerSetup setup, CertificateWatch::Ask ask
)
    : settings_(std::move(settings)),
      balancer_(directory, std::move(setup)),
      routes_(settings_.allow),
      wanted_(std::move(ask), settings_.allow, std::move(directory) + "/maintenance"),
      table_(std::make_shared<const routing::Table>()),
      loop_({.name = "publish"}) {
    maintenance_revision_ = wanted_.closed().revision;
    loop_.set_drained([this] { publish(); });
}

Publisher::~Publisher() {
    stop();
}

void Publisher::start(std::function<void()> attributes_changed) {
    attributes_changed_ = attributes_changed;
    loop_.start();
    loop_.must_post([this] { check_balancer(); });
    if (certificates_) {
        certificates_->start(std::move(attributes_changed));
    }
}

void Publisher::stop() {
    loop_.stop();
    certificates_.reset();
}

void Publisher::release_balancer(bool has_local_tasks) {
    const auto keeps_running = [&](const routing::Target& target) {
        return has_local_tasks || !target.is_local;
    };
    if (std::ranges::any_of(table_->entries(), [&](const routing::Entry& entry) {
            return std::ranges::any_of(entry.targets, keeps_running);
        })) {
        io::log_info(
            "publish", "the load balancer (process nl-publish) keeps serving the current routes"
        );
    } else {
        balancer_.stop();
    }
}

void Publisher::check_balancer() {
    const auto response = balancer_.update({});
    if (std::exchange(is_balancer_up_, response.has_value()) && !response) {
        io::log_error("publish", "{}", response.error().message);
    }
    const bool has_other_sites = is_complete_ && wanted_.poll(own_node_, node_secret_, io::now());
    if (response && is_complete_ && !has_changed_ && !has_other_sites) {
        report_maintenance_revision();
    }
    has_changed_ = has_changed_ || has_other_sites || io::now() >= routes_.next_update();
    publish();
    std::vector<model::NodeProblem> problems;
    if (!response) {
        problems.push_back(
            {"load-balancer",
             fmt::format(
                 "The load balancer is not running, so this node publishes nothing: {}. Stop the "
                 "program that uses the port, or change the publish settings. The agent tries "
                 "again "
                 "every few seconds.",
                 response.error().message
             ),
             "sudo ss -ltnp",
             true}
        );
    } else if (!withheld_.empty()) {
        problems.push_back(withheld_instances_problem());
    }
    auto restart = balancer_.take_restart();
    {
        const std::lock_guard lock(mutex_);
        problems_ = std::move(problems);
        if (restart) {
            addresses_ = std::move(restart->addresses);
            certificates_in_use_ = std::move(restart->certificates);
        }
    }
    if (restart) {
        attributes_changed_();
    }
    loop_.run_at(io::now() + kBalancerCheckInterval, [this] { check_balancer(); });
}

void Publisher::report_maintenance_revision() {
    const std::string& revision = wanted_.closed().revision;
    std::unique_lock lock(mutex_);
    if (std::exchange(maintenance_revision_, revision) != revision) {
        lock.unlock();
        attributes_changed_();
    }
}

model::NodeProblem Publisher::withheld_instances_problem() const {
    std::set<std::string> nodes;
    for (const auto& [owner, names] : withheld_) {
        for (const std::string& name : names) {
            if (nodes.size() < kClearTextNodesNamedMax) {
                nodes.insert(name);
            }
        }
    }
    return {
        "clear-text",
        fmt::format(
            "The load balancer sends no requests to {}, because the private network does not reach "
            "the instances there. Repair the link, or let that machine's firewall accept "
            "connections from the interface nomad-net. To allow clear text instead, set "
            "require_encryption = false in the publish block.",
            fmt::join(nodes, ", ")
        ),
        "nomad-lite network status",
        true
    };
}

std::vector<model::NodeProblem> Publisher::problems() const {
    const std::lock_guard lock(mutex_);
    return problems_;
}

CertificateWatch::Uses Publisher::install_certificates(const CertificateSet& set) {
    auto response = balancer_.update({.certificates = set});
    if (!response) {
        return {};
    }
    // attributes() needs only the files, and a change of those replaces all certificates.
    if (set.kept_before == 0 && set.kept_after == 0) {
        const std::lock_guard lock(mutex_);
        certificates_in_use_ = response->certificates;
    }
    return std::move(response->certificates);
}

StringMap Publisher::attributes() const {
    const std::lock_guard lock(mutex_);
    if (addresses_.empty()) {
        return {};
    }
    const balancer::ProxyOptions& options = settings_.proxy;
    // The bound addresses are in the same order as the options.
    auto address = addresses_.begin();
    StringMap out;
    for (const auto& [name, count] :
         {std::pair("nomad.publish.http", options.http.size()),
          std::pair("nomad.publish.https", options.https.size()),
          std::pair("nomad.publish.tcp", options.tcp.size())}) {
        std::set<std::string> ports;
        for (std::size_t i = 0; i < count; ++i, ++address) {
            ports.insert(address->substr(address->rfind(':') + 1));
        }
        if (!ports.empty()) {
            out.emplace(name, fmt::format("{}", fmt::join(ports, ",")));
        }
    }
    acme::PublisherInfo facts{.allow = settings_.allow};
    for (std::size_t i = 0; i < options.http.size() + options.https.size(); ++i) {
        const std::string& bound = addresses_[i];
        const std::string_view host =
            strings::trim(std::string_view(bound).substr(0, bound.rfind(':')), "[]");
        if (!host.empty() && host != "0.0.0.0" && host != "::") {
            facts.addresses.emplace(host);
        }
    }
    for (const auto& one : certificates_in_use_) {
        if (!one.source.starts_with(CertificateWatch::kFromVariable)) {
            for (const std::string& name : one.names) {
                facts.files[name] = std::max(facts.files[name], one.not_after);
            }
        }
    }
    out.merge(acme::attributes_of(facts));
    out.emplace(api::kMaintenanceAttribute, maintenance_revision_);
    return out;
}

void Publisher::await_wanted_sites(Instant deadline) {
    if (is_complete_) {
        return;
    }
    wanted_.poll(own_node_, node_secret_, io::now());
    if (!wanted_.has_response() && io::now() < deadline) {
        loop_.run_at(io::now() + kFirstSitesPoll, [this, deadline] {
            await_wanted_sites(deadline);
        });
        return;
    }
    is_complete_ = has_changed_ = true;
    links_known_by_ = table_->entries().empty() ? Instant{} : io::now() + kFirstLinksTimeout;
    publish();
}

void Publisher::follow(
    client::ServiceCatalogue& catalogue, const Uuid& own_node, const Uuid& secret
) {
    loop_.must_post([this, own_node, secret] {
        own_node_ = own_node;
        node_secret_ = secret;
    });
    catalogue.subscribe(
        {.changed =
             [this](const client::ServiceCatalogue::ServicePtr& service) {
                 loop_.must_post([this, service] {
                     if (service->registered > 0) {
                         catalog_[{service->namespace_, service->name}] = service;
                     } else {
                         catalog_.erase({service->namespace_, service->name});
                     }
                     update_service(*service);
                 });
             },
         .condition =
             [this](const client::ServiceCatalogue::Condition& condition) {
                 if (condition.complete) {
                     loop_.must_post([this] { await_wanted_sites(io::now() + kFirstSitesTimeout); }
                     );
                 }
             }}
    );
}

void Publisher::set_tunnel_routes(overlay::TunnelRoutes routes) {
    loop_.must_post([this, next = std::move(routes)] {
        tunnel_routes_ = next;
        for (const auto& [owner, service] : catalog_) {
            update_service(*service);
        }
    });
}

void Publisher::update_service(client::ServiceCatalogue::Service service) {
    const routing::Owner owner{service.namespace_, service.name};
    withheld_.erase(owner);
    // Applies the tunnel's routes to the row, and returns whether it may get requests.
    const auto admit = [&](model::ServiceRegistration& row) {
        const bool is_as_intended = tunnel_routes_.apply(row);
        const bool is_published = std::ranges::any_of(row.tags, [](const std::string& tag) {
            return tag.starts_with(routing::kRouteTag);
        });
        if (!is_published || row.node_id == own_node_ || !row.private_address.empty() ||
            !settings_.require_encryption.value_or(!is_as_intended)) {
            return true;
        }
        const std::string name = tunnel_routes_.name_of(row.node_id);
        withheld_[owner].insert(name.empty() ? row.address : name);
        return false;
    };
    for (auto* rows : {&service.healthy, &service.unhealthy}) {
        for (model::ServiceRegistration& row : std::exchange(*rows, {})) {
            if (admit(row)) {
                rows->push_back(std::move(row));
            }
        }
    }
    has_changed_ = services_.changed(service, own_node_) || has_changed_;
}

void Publisher::publish() {
    if (!is_complete_ || (!withheld_.empty() && io::now() < links_known_by_) ||
        !std::exchange(has_changed_, false)) {
        return;
    }
    std::vector<routing::Instance> instances = services_.instances();
    for (routing::Instance& instance : instances) {
        wanted_.drop_foreign_routes(instance);
    }
    auto table = routes_.update(instances, io::now());
    for (const std::string& problem : routes_.take_problems()) {
        io::log_warn("publish", "{}", problem);
    }
    EncodedTable encoded = encode_table(*table);
    encoded.wanted = wanted_.tags();
    encoded.closed = wanted_.closed().jobs;
    // After a failure, check_balancer() reports it and delivers the table.
    if (balancer_.update({.table = std::move(encoded)})) {
        report_maintenance_revision();
    }
    log_route_changes(*table_, *table);
    table_ = std::move(table);
}

void Publisher::log_route_changes(const routing::Table& before, const routing::Table& after) const {
    std::map<routing::Route, const routing::Entry*> known;
    for (const routing::Entry& entry : before.entries()) {
        known.emplace(entry.route, &entry);
    }
    for (const routing::Entry& entry : after.entries()) {
        const auto was = known.find(entry.route);
        const bool had_instances = was != known.end() && !was->second->targets.empty() &&
                                   was->second->owner == entry.owner;
        if (had_instances && entry.targets.empty()) {
            io::log_warn(
                "publish",
                "{}: service \"{}\" of namespace \"{}\" has no healthy instance",
                to_text(entry.route),
                entry.owner.service,
                entry.owner.namespace_
            );
        } else if (!had_instances && !entry.targets.empty()) {
            io::log_info(
                "publish",
                "routing {} to service \"{}\" in namespace \"{}\"",
                to_text(entry.route),
                entry.owner.service,
                entry.owner.namespace_
            );
        }
    }
}

void Publisher::add_metrics(api::Metrics& metrics, const std::string& host) const {
    for (EncodedMetric& metric : balancer_.metrics()) {
        metric.labels["host"] = host;
        decode_metric(metric, metrics);
    }
}

}  // namespace nl::agent
