#include "agent/node/parts/port_guard.h"

#include "agent/http/buffered_response.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "drivers/diagnosis/machine_checks.h"
#include "drivers/network/firewall.h"
#include "io/clock.h"
#include "io/files.h"
#include "overlay/protected_ports.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

namespace nl::agent {
namespace {

/// How soon the rules admit a new load balancer, and return after a reload of the firewall.
constexpr Duration kPortGuardInterval = seconds(5);
constexpr std::chrono::seconds kBalancersTimeout{2};

}  // namespace

void PortGuard::start() {
    if (const auto stored = io::read_file(path())) {
        const auto addresses = strings::split(*stored, " ");
        balancers_.emplace(addresses.begin(), addresses.end());
    }
    std::set<Uuid> all;
    for (const client::AllocSummary& alloc : node_loop_->node().allocs()) {
        all.insert(alloc.id);
    }
    review(std::move(all));
}

void PortGuard::observe(const client::Event& event) {
    const auto* from = std::get_if<client::FromServer>(&event);
    if (from == nullptr || !from->frame.allocs) {
        return;
    }
    std::set<Uuid> changed;
    for (const protocol::PushedAlloc& pushed : from->frame.allocs->changed) {
        changed.insert(pushed.alloc.id);
    }
    // The node has yet to handle the event.
    node_loop_->post([this, allocs = std::move(changed)] { review(allocs); });
}

void PortGuard::review(std::set<Uuid> allocs) {
    allocs.merge(std::exchange(guarded_, {}));
    Ports ports;
    for (const Uuid& id : allocs) {
        const model::Allocation* alloc = node_loop_->node().alloc(id);
        Ports own = alloc != nullptr ? overlay::protected_host_ports(*alloc) : Ports();
        const auto status = own.empty() ? std::nullopt : node_loop_->node().alloc_status(id);
        if (!own.empty() && !(status && model::is_terminal(status->client_status))) {
            guarded_.insert(id);
            ports.merge(own);
        }
    }
    const bool has_changed = std::exchange(ports_, ports) != ports;
    if (!is_started_ && (has_changed || balancers_)) {
        is_started_ = true;
        loop_.start();
        tick();
    } else if (has_changed) {
        loop_.must_post([this, ports] { install(ports); });
    }
}

void PortGuard::tick() {
    review({});
    loop_.must_post([this, ports = ports_] {
        install(ports);
        node_loop_->event_loop().run_at(io::now() + kPortGuardInterval, [this] { tick(); });
    });
}

void PortGuard::stop(bool has_tasks) {
    loop_.stop();
    if (is_started_ && !has_tasks) {
        install({});
    }
}

void PortGuard::request_balancers() {
    api::Request request;
    request.method = "GET";
    request.path = request.raw_path =
        fmt::format("/v1/operator/publishing/node/{}/balancers", setup_->identity.id);
    request.query = {{"stale", "true"}};
    request.headers.push_back({"x-nomad-token", setup_->identity.secret.str()});
    const auto promise = std::make_shared<std::promise<api::Response>>();
    std::future<api::Response> future = promise->get_future();
    const auto deliver = [promise](api::Response one) { promise->set_value(std::move(one)); };
    setup_->options.ask_api(std::move(request), std::make_shared<BufferedResponse>(deliver));
    if (future.wait_for(kBalancersTimeout) != std::future_status::ready) {
        return;
    }
    if (const api::Response response = future.get(); response.status == 200) {
        balancers_ = text_list_at(wire::parse_json(response.body).value_or(Value()), {"Addresses"});
    }
}

void PortGuard::install(const Ports& ports) {
    if (!ports.empty()) {
        request_balancers();
    }
    // Closing the ports to load balancers that are not known yet would take the sites down.
    if (!balancers_ || (ports.empty() && !io::exists(path()))) {
        return;
    }
    const std::string addresses = fmt::format("{}", fmt::join(*balancers_, " "));
    if (const auto stored = io::read_file(path()); !stored || *stored != addresses) {
        // A full disk must not keep the ports open.
        static_cast<void>(io::write_file_atomic(path(), addresses));
    }
    const std::string bridge = setup_->options.config.bridge_network_name.value_or("nomad");
    const auto loaded = drivers::run_firewall_tool(
        {"nft", "-f", "-"},
        overlay::port_guard_script(setup_->identity.id, bridge, ports, *balancers_)
    );
    if (ports.empty()) {
        static_cast<void>(io::remove_file(path()));
    }
    const std::scoped_lock lock(mutex_);
    problem_ = loaded || ports.empty() ? "" : loaded.error().message;
}

std::vector<model::NodeProblem> PortGuard::problems() const {
    const std::scoped_lock lock(mutex_);
    if (problem_.empty()) {
        return {};
    }
    return {
        {"open-site-ports",
         fmt::format(
             "Other machines can reach sites with basic_auth or allow_ips through their instances' "
             "ports. Closing those requires root and nftables: {}.",
             problem_
         ),
         drivers::package_install_command("nftables"),
         true}
    };
}

}  // namespace nl::agent
