#include "agent/node/parts/node_facts.h"

#include "agent/config/client_options.h"
#include "agent/node/parts/health_check.h"
#include "agent/node/parts/problem_monitor.h"
#include "agent/node/parts/refusal_watch.h"
#include "drivers/fingerprint/declared_devices.h"
#include "drivers/fingerprint/slow.h"
#include "drivers/submitter/mount_watch.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/agent_service.h"
#include "model/node_mounts.h"
#include "model/node_shutdown.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace nl::agent {
namespace {

/// In the state directory.
constexpr const char* kCardInventoryFile = "/gpus";

std::vector<std::string> denied_fingerprints(const ClientConfig& config) {
    std::vector<std::string> denied;
    for (const char* key : {"fingerprint.denylist", "fingerprint.blacklist"}) {
        if (const auto at = config.options.find(key); at != config.options.end()) {
            std::string text = at->second;
            std::erase(text, ' ');
            std::ranges::replace(text, ',', ':');
            denied = split_path(text);
        }
    }
    return denied;
}

}  // namespace

Result<void> NodeFingerprinter::open(const Publisher* publisher, const NodeDns& dns) {
    publisher_ = publisher;
    const Map<PluginConfig>& plugins = setup_->options.plugins;
    const auto block = plugins.find("devices");
    ProblemMonitor::Options monitor;
    monitor.devices = block == plugins.end() ? ValueMap{} : block->second.config;
    NL_TRY(configured_devices_, drivers::configured_devices(monitor.devices));
    NL_TRY(monitor.checks, node_check_options(setup_->options.config, setup_->options.data_dir));
    if (setup_->options.dev) {
        monitor.checks.ports.clear();
    }
    monitor.repair_network = [this] { return drivers_->registry().network().repair(); };
    monitor.other_problems = [this, &dns, refusals = std::make_shared<RefusalWatch>(*setup_)] {
        review_mounts();
        std::vector<model::NodeProblem> out = dns.problems();
        std::ranges::move(refusals->problems(), std::back_inserter(out));
        if (publisher_ != nullptr) {
            std::ranges::move(publisher_->problems(), std::back_inserter(out));
        }
        if (auto warning = storage_->logs().deleted().warning(io::now())) {
            out.push_back(std::move(*warning));
        }
        if (setup_->options.agent_problems) {
            std::ranges::move(setup_->options.agent_problems(), std::back_inserter(out));
        }
        return out;
    };
    monitor.docker_attributes = [this] { return drivers_->docker_attributes(); };
    monitor.on_change = [this, declared = monitor.devices](StringMap attributes) {
        loop_->post([this,
                     problems = std::move(attributes),
                     devices = drivers::configured_devices(declared)] {
            problem_attributes_ = problems;
            configured_devices_ = devices.value_or(configured_devices_);
            publish_fingerprint();
        });
    };
    monitor_ = std::make_shared<ProblemMonitor>(std::move(monitor));
    problem_attributes_ = monitor_->initial_attributes();
    const Bytes stored = io::read_file(setup_->state_dir + kCardInventoryFile).value_or("");
    card_inventory_ = decode<drivers::CardInventory>(stored).value_or(drivers::CardInventory{});
    NL_TRY(HealthCheck::Options check, HealthCheck::read_options(setup_->options.config.options));
    if (!check.program.empty()) {
        health_problem_ = HealthCheck::pending();
        drivers_->health().set(health_problem_);
        const auto report = [this](const std::optional<model::NodeProblem>& problem) {
            drivers_->health().set(problem);
            loop_->post([this, problem] {
                if (std::exchange(health_problem_, problem) != problem) {
                    io::log_info("client", "{}", problem ? problem->message : "the health check passes");
                    publish_fingerprint();
                }
            });
        };
        health_check_ = std::make_shared<HealthCheck>(std::move(check), report);
    }
    return {};
}

void NodeFingerprinter::start() {
    monitor_->start();
    if (health_check_) {
        health_check_->start();
    }
    fingerprint_thread_ = std::thread([this] { run_slow_fingerprints(); });
}

void NodeFingerprinter::stop() {
    if (monitor_) {
        monitor_->stop();
    }
    if (health_check_) {
        health_check_->stop();
    }
    card_monitor_.stop();
    if (fingerprint_thread_.joinable()) {
        fingerprint_thread_.join();
    }
}

void NodeFingerprinter::run_slow_fingerprints() {
    StringMap found = drivers_->registry().network().attributes();
    const auto nvidia = setup_->options.plugins.find("nomad-device-nvidia");
    const ValueMap card_options = nvidia == setup_->options.plugins.end() ? ValueMap{} : nvidia->second.config;
    const Result<drivers::CardScan> found_cards = drivers::find_nvidia_devices(card_options);
    if (!found_cards) {
        io::log_warn("client", "{}", found_cards.error().message);
    }
    std::vector<std::string> clouds;
    for (const auto& [name, block] : setup_->options.config.fingerprint) {
        clouds.push_back(name);
    }
    found.merge(drivers::cloud_attributes(clouds, denied_fingerprints(setup_->options.config)));
    found.merge(storage_->secret_plugins().attributes());
    loop_->post([this, more = std::move(found), found_cards] {
        more_attributes_ = more;
        if (found_cards) {
            apply_card_scan(*found_cards);
        }
        publish_fingerprint();
    });
    card_monitor_.start(card_options, [this](const drivers::CardScan& scan) {
        loop_->post([this, scan] {
            if (apply_card_scan(scan)) {
                publish_fingerprint();
            }
        });
    });
}

bool NodeFingerprinter::apply_card_scan(const drivers::CardScan& scan) {
    const StringMap& meta = loop_->node().node().meta;
    const auto accepted = meta.find(drivers::kAcceptedCardLossKey);
    const std::uint64_t revision = card_inventory_.revision;
    drivers::CardReport report =
        drivers::review_cards(card_inventory_, scan, accepted == meta.end() ? "" : accepted->second, setup_->identity.id);
    if (card_inventory_.revision != revision) {
        const std::string file = setup_->state_dir + kCardInventoryFile;
        if (const auto saved = io::write_file_atomic(file, encode(card_inventory_)); !saved) {
            io::log_warn("client", "cannot record the node's GPUs: {}", saved.error().message);
        }
    }
    if (report.problem && report.problem != cards_.problem) {
        io::log_warn("client", "{}", report.problem->message);
    }
    card_monitor_.set_has_fault(report.problem.has_value());
    const bool has_changed = report.problem != cards_.problem || report.devices != cards_.devices;
    cards_ = std::move(report);
    return has_changed;
}

void NodeFingerprinter::review_mounts() {
    drivers::MountWatch* mounts = drivers_->registry().mounts();
    mounts->refresh();
    loop_->post([this, mounts] {
        const StringMap& meta = loop_->node().node().meta;
        if (const auto accepted = meta.find(model::kAcceptedMountLossKey); accepted != meta.end()) {
            mounts->accept_loss(accepted->second);
        }
        if (const StringMap found = mounts->attributes(); std::exchange(mount_attributes_, found) != found) {
            publish_fingerprint();
        }
    });
}

void NodeFingerprinter::set_vault_attributes(StringMap attributes) {
    loop_->post([this, all = std::move(attributes)] {
        vault_attributes_ = all;
        publish_fingerprint();
    });
}

void NodeFingerprinter::announce_shutdown() {
    loop_->post([this] {
        is_shutting_down_ = true;
        publish_fingerprint();
    });
}

void NodeFingerprinter::publish_fingerprint() {
    model::Node out = drivers::fingerprint_host(host_options(*setup_));
    drivers_->registry().network().add_facts(out);
    for (const auto& [key, value] : more_attributes_) {
        out.attributes.insert_or_assign(key, value);
    }
    out.attributes.insert(network_attributes_.begin(), network_attributes_.end());
    for (const auto& [key, value] : vault_attributes_) {
        out.attributes.insert_or_assign(key, value);
    }
    const bool shows_consul =
        std::ranges::count(denied_fingerprints(setup_->options.config), "consul") == 0;
    for (const auto& one : setup_->options.consul_attributes) {
        if (shows_consul || one.first == model::agent_service::kNodeAttribute) {
            out.attributes.insert(one);
        }
    }
    if (publisher_) {
        out.attributes.merge(publisher_->attributes());
    }
    out.attributes.insert(problem_attributes_.begin(), problem_attributes_.end());
    out.attributes.insert(mount_attributes_.begin(), mount_attributes_.end());
    for (const auto& problem : {cards_.problem, health_problem_}) {
        if (problem) {
            out.attributes.merge(model::problems_to_attributes({*problem}));
        }
    }
    if (is_shutting_down_) {
        out.attributes[model::kShuttingDownAttribute] = "true";
    }
    out.links = drivers::cloud_links(more_attributes_);
    if (!setup_->options.config.nomad_service_discovery.value_or(true)) {
        out.attributes.insert_or_assign("nomad.service_discovery", "false");
    }
    auto& devices = out.node_resources.ensure().devices;
    devices = cards_.devices;
    devices.insert(devices.end(), configured_devices_.begin(), configured_devices_.end());
    loop_->handle(client::FactsChanged{std::move(out)});
}

}  // namespace nl::agent
