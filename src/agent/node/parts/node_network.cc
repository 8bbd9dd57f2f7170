#include "agent/node/parts/node_network.h"

#include "agent/config/addresses/addresses.h"
#include "drivers/overlay/resolver_repair.h"
#include "io/clock.h"
#include "io/dns/forwarder.h"
#include "io/files.h"
#include "io/log.h"
#include "overlay/jobs.h"

namespace nl::agent {
namespace {

constexpr Duration kNetworkTick = seconds(1);
/// How long an allocation waits for its address once the servers have been reached.
constexpr Duration kPrivateAddressTimeout = seconds(60);
/// Limits the rate of saving the directory to 200 kB per second.
constexpr Duration kSaveDelayPerByte{5'000};
/// How soon a failed save is repeated. The disk may have been full for a while.
constexpr Duration kSaveRetryInterval = seconds(10);

/// The virtual domain goes first, because a wildcard record in another search domain would
/// otherwise send the calls of a service, and their credentials, to another host.
void use_private_resolver(Box<model::DNSConfig>& dns, const std::string& address) {
    if (!dns) {
        const io::ResolverFile machine = io::machine_resolvers();
        dns.ensure().searches = machine.searches;
        dns->options = machine.options;
    }
    dns->servers = {address};
    // Either would keep musl from trying the virtual domain.
    std::erase(dns->searches, ".");
    std::erase(dns->options, "ndots:0");
    std::erase(dns->searches, "virtual.nomad");
    dns->searches.insert(dns->searches.begin(), "virtual.nomad");
}

}  // namespace

Result<void> NodeNetwork::open(Handlers handlers) {
    handlers_ = std::move(handlers);
    options_ = {.directory = directory_path(), .advertised = setup_->options.http_address};
    if (const auto& config = setup_->options.config.private_network) {
        options_.enabled = config->enabled.value_or(true);
        options_.endpoint = config->endpoint.value_or("");
    }
    if (!options_.endpoint.empty() && drivers::endpoint_sockaddr(options_.endpoint).empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "client.private_network.endpoint must be an IP address and a port, such as "
            "\"203.0.113.5:4649\", not \"{}\"",
            options_.endpoint
        );
    }
    view_ = overlay::View(setup_->identity.id);
    dns_->on_reconnect([this] {
        if (started_) {
            loop_.must_post([this] { update_dns({}, true); });
        }
    });
    if (const auto saved = io::read_file(directory_path() + "/directory")) {
        // If the file is damaged, the servers send everything again.
        directory_.apply(decode<overlay::Update>(*saved).value_or(overlay::Update{}));
        // At another address this may be a copy of the machine, whose tunnel would take over the
        // original's. It waits until the servers have accepted it.
        syncing_ = io::read_file(directory_path() + "/host").value_or(own_host()) != own_host();
        reconcile();
        start();
    }
    return {};
}

std::string NodeNetwork::own_host() const {
    return host_of(setup_->options.http_address);
}

void NodeNetwork::start() {
    if (!std::exchange(started_, true)) {
        loop_.set_drained([this] { reconcile(); });
        loop_.start();
        loop_.must_post([this] { tick(); });
    }
}

void NodeNetwork::stop() {
    loop_.stop();
    save();
    if (data_plane_ && setup_->options.dev) {
        data_plane_->remove();
    }
    data_plane_.reset();
}

void NodeNetwork::observe(const client::Event& event) {
    const auto* from = std::get_if<client::FromServer>(&event);
    if (std::holds_alternative<client::SessionDown>(event) ||
        std::holds_alternative<client::SessionUp>(event)) {
        registered_ = false;
    } else if (const auto* more = std::get_if<client::FromServerMore>(&event);
               more != nullptr && !more->frame.network.empty()) {
        start();
        loop_.must_post([this, message = more->frame.network] {
            if (const auto update = decode<overlay::Update>(message)) {
                receive(*update);
            }
        });
    } else if (from != nullptr && from->frame.registered && !std::exchange(registered_, true) &&
               started_) {
        // This is also how a node learns that the network was disabled while it was away.
        loop_.must_post([this] {
            requested_ = false;
            reported_.reset();
            request_sync();
        });
    }
}

void NodeNetwork::send(const overlay::NodeMessage& message) {
    // A new session must start with the node's hello, which is sent on the node's loop.
    node_loop_->post([this, bytes = encode(message)] {
        if (registered_) {
            protocol::NodeMore frame;
            frame.network = bytes;
            session_->send(frame);
        }
    });
}

void NodeNetwork::request_sync() {
    if (!std::exchange(requested_, true)) {
        send({.digests = directory_.digests()});
    }
}

void NodeNetwork::receive(const overlay::Update& update) {
    directory_.apply(update);
    if (update.complete || !update.parts.empty()) {
        requested_ = false;
    }
    if (update.complete) {
        syncing_ = false;
        // The first save records the address at which the servers have accepted this node.
        unsaved_ = unsaved_ || (!has_synced_ && !directory_.entries().empty());
        has_synced_ = true;
    } else if (update.resync) {
        syncing_ = true;
        request_sync();
    }
}

void NodeNetwork::reconcile() {
    auto changes = syncing_ ? std::vector<overlay::Entry>() : directory_.take_changes();
    for (const overlay::Entry& entry : changes) {
        view_.apply(entry);
        unsaved_ = true;
        // The servers discard all reports when the network is disabled, however briefly.
        if (entry.key == overlay::Config::kPrefix ||
            entry.key.ends_with(setup_->identity.id.str())) {
            reported_.reset();
        }
    }
    // Without the file, the next agent would not look for the addresses that are handed out below.
    if (const bool is_first_save = save_at_ == Instant{}; has_synced_ && is_first_save) {
        save();
    }
    if (std::string server = session_->status().server; !server.empty()) {
        server_ = std::move(server);
    }
    if (view_.config() != nullptr) {
        if (!data_plane_) {
            data_plane_.emplace(options_, view_);
        }
        data_plane_->reconcile(has_synced_, server_);
    } else if (data_plane_) {
        data_plane_->remove();
        data_plane_.reset();
    }
    update_dns(std::move(changes), router_address() != dns_address_);
    publish_state();
    for (auto at = pending_.begin(); at != pending_.end();) {
        if (try_finish(at->second)) {
            node_loop_->feed(std::move(at->second.done));
            at = pending_.erase(at);
        } else {
            ++at;
        }
    }
}

std::string NodeNetwork::router_address() const {
    return data_plane_ && data_plane_->report().ready && view_.self() != nullptr
               ? overlay::format_address(view_.self()->router_address())
               : "";
}

void NodeNetwork::update_dns(std::vector<overlay::Entry> changes, bool replace) {
    dns_address_ = router_address();
    if (replace || !changes.empty()) {
        dns_->set_network(
            {.address = dns_address_,
             .replace = replace,
             .entries = replace ? directory_.entries() : std::move(changes)}
        );
    }
}

void NodeNetwork::publish_state() {
    const std::string address = router_address();
    if (std::exchange(announced_address_, address) != address) {
        StringMap attributes;
        if (!address.empty()) {
            io::log_info("network", "joined the private network with router address {}", address);
            attributes[overlay::kReadyAttribute] = "true";
        }
        if (!address.empty() && dns_->serves_containers()) {
            Box<model::DNSConfig> dns;
            use_private_resolver(dns, address);
            attributes[overlay::kResolverAttribute] = address;
            attributes[overlay::kSearchAttribute] =
                fmt::format("{}", fmt::join(dns->searches, ","));
        }
        node_loop_->post([this, attributes] { handlers_.on_attributes(attributes); });
    }
    if (handlers_.on_routes) {
        const auto routes =
            !data_plane_ || !options_.enabled
                ? overlay::TunnelRoutes()
                : overlay::TunnelRoutes(
                      view_, address.empty() ? std::set<Uuid>() : data_plane_->linked_nodes()
                  );
        if (std::exchange(routes_, routes) != routes) {
            node_loop_->post([this, routes] { handlers_.on_routes(routes); });
        }
    }
    if (data_plane_ && has_synced_ && reported_ != data_plane_->report()) {
        reported_ = data_plane_->report();
        overlay::NodeMessage message;
        message.report = *reported_;
        message.report->publishes = static_cast<bool>(handlers_.on_routes);
        send(message);
    }
}

void NodeNetwork::network_done(client::NetworkDone done) {
    const model::Allocation* alloc = node_loop_->node().alloc(done.alloc);
    const model::TaskGroup* group = nullptr;
    if (alloc != nullptr && alloc->job && done.result && !done.result->net_ns.empty()) {
        const auto found =
            std::ranges::find(alloc->job->task_groups, alloc->task_group, &model::TaskGroup::name);
        group = found != alloc->job->task_groups.end() && overlay::gets_address(*found) ? &*found
                                                                                        : nullptr;
    }
    const bool required = group != nullptr && overlay::requires_network(*group);
    if (group != nullptr && (started_ || required)) {
        const model::NetworkResource& network = group->networks.front();
        // The DNS servers of a CNI plugin are kept too.
        const auto& chosen = network.mode == "bridge" ? network.dns : done.result->status.dns;
        const bool uses_resolver =
            dns_->serves_containers() && (!chosen || chosen->servers.empty());
        start();
        loop_.must_post(
            [this,
             pending =
                 Pending{
                     std::move(done), required, uses_resolver, io::now() + kPrivateAddressTimeout
                 }] { pending_.insert_or_assign(pending.done.alloc, pending); }
        );
        return;
    }
    const auto status = started_ ? node_loop_->node().alloc_status(done.alloc) : std::nullopt;
    if (started_ && (done.result || !status || model::is_terminal(status->client_status))) {
        loop_.must_post([this, id = done.alloc] {
            pending_.erase(id);
            if (data_plane_) {
                data_plane_->forget(id);
            }
        });
    }
    node_loop_->handle(std::move(done));
}

bool NodeNetwork::try_finish(Pending& pending) {
    client::NetworkDone& done = pending.done;
    const auto address = data_plane_ ? data_plane_->attach(done.alloc, done.result->net_ns)
                                     : Result<overlay::Address>(0);
    if (address && *address != 0) {
        done.result->status.private_address = overlay::format_address(*address);
        if (pending.uses_resolver && view_.self() != nullptr) {
            const Box<model::DNSConfig> without = done.result->status.dns;
            use_private_resolver(
                done.result->status.dns, overlay::format_address(view_.self()->router_address())
            );
            if (!done.made && without && !without->servers.empty()) {
                drivers::repair_resolver_files(
                    setup_->state_dir, done.alloc, *without, *done.result->status.dns
                );
            }
        }
        return true;
    }
    std::string problem = !address      ? address.error().message
                          : data_plane_ ? data_plane_->report().problem
                                        : "it is disabled";
    // Only the servers can say whether there is an address, and after a boot no task starts before
    // they have answered. A recovered task does not wait for a network that is broken.
    if (syncing_ || (data_plane_ && !has_synced_ && address && (done.made || problem.empty()))) {
        pending.deadline = io::now() + kPrivateAddressTimeout;
        return false;
    }
    // A node on which the network has never worked runs ordinary allocations without delay.
    if (address && io::now() < pending.deadline &&
        (problem.empty() || pending.required || !router_address().empty())) {
        return false;
    }
    problem =
        problem.empty() ? "the servers did not assign an address; see `network status`" : problem;
    if (pending.required && done.made) {
        done.result =
            fail(ErrorCode::Unavailable, "failed to join the private network: {}", problem);
    } else if (!router_address().empty()) {
        io::log_warn(
            "network", "allocation {} runs without a private address: {}", done.alloc, problem
        );
    }
    return true;
}

void NodeNetwork::tick() {
    if (io::now() >= save_at_) {
        save();
    }
    loop_.run_at(io::now() + kNetworkTick, [this] { tick(); });
}

void NodeNetwork::save() {
    if (syncing_ || !std::exchange(unsaved_, false)) {
        return;
    }
    const std::string path = directory_path() + "/directory";
    const Bytes content = encode(overlay::Update{.entries = directory_.entries()});
    save_at_ = io::now() + kSaveDelayPerByte * static_cast<std::int64_t>(content.size());
    Result<void> saved = io::make_directories(directory_path(), 0700);
    if (saved && has_synced_ && io::read_file(directory_path() + "/host") != own_host()) {
        saved = io::write_file_atomic(directory_path() + "/host", own_host());
    }
    if (saved) {
        saved = content.empty() ? io::remove_file(path) : io::write_file_atomic(path, content);
    }
    if (!saved) {
        io::log_warn(
            "network", "failed to save the private network's state: {}", saved.error().message
        );
        unsaved_ = true;
        save_at_ = std::max(save_at_, io::now() + kSaveRetryInterval);
    }
}

}  // namespace nl::agent
