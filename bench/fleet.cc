#include "bench/fleet.h"

#include "bench/support.h"
#include "client/node.h"
#include "io/clock.h"
#include "io/peer/reactor.h"

#include <map>
#include <set>
#include <utility>

namespace nl::bench {
namespace {

constexpr const char* kDriver = "raw_exec";

/// Returns a fingerprint about as large as that of a Linux machine with one driver.
model::Node facts_of(std::size_t number, std::int64_t tasks) {
    const std::string ip =
        fmt::format("10.{}.{}.{}", number >> 16, (number >> 8) & 255, number & 255);
    model::Node facts;
    facts.name = fmt::format("node-{}", number);
    facts.attributes = {
        {"cpu.arch", "amd64"},
        {"cpu.frequency", "2600"},
        {"cpu.modelname", "A processor with many cores @ 2.60GHz"},
        {"cpu.numcores", "32"},
        {"cpu.reservablecores", "32"},
        {"cpu.totalcompute", "83200"},
        {"cpu.usablecompute", "83200"},
        {"kernel.arch", "x86_64"},
        {"kernel.name", "linux"},
        {"kernel.version", "6.1.0-18-amd64"},
        {"memory.totalbytes", "137438953472"},
        {"nomad.bridge.hairpin_mode", "false"},
        {"nomad.service_discovery", "true"},
        {"nomad.version", "2.0.0"},
        {"os.cgroups.version", "2"},
        {"os.name", "debian"},
        {"os.version", "12.5"},
        {"unique.advertise.address", ip + ":4646"},
        {"unique.hostname", facts.name},
        {"unique.network.ip-address", ip},
        {"unique.storage.bytesfree", "850403524608"},
        {"unique.storage.bytestotal", "1000204886016"},
        {"unique.storage.volume", "/dev/nvme0n1p1"}
    };
    model::NodeResources& has = facts.node_resources.ensure();
    const std::int64_t room = tasks * Fleet::kTaskSize;
    has.cpu = model::LegacyNodeCpuResources{.cpu_shares = room, .total_cpu_cores = 32};
    has.memory = model::NodeMemoryResources{room};
    has.disk = model::NodeDiskResources{1'000'000};
    has.node_networks.push_back(
        {.mode = "host", .device = "eth0", .addresses = {{.alias = "default", .address = ip}}}
    );
    has.min_dynamic_port = 20000;
    has.max_dynamic_port = 32000;
    return facts;
}

/// Returns the thread that runs all nodes' state machines. As on a real node, connections use
/// another thread, so that starting tasks does not delay pings.
io::peer::Reactor& cores() {
    static io::peer::Reactor thread("nodes", io::peer::Reactor::Turns::Usual);
    return thread;
}

client::Now both_clocks() {
    return {io::now(), io::wall_now()};
}

}  // namespace

/// One simulated node. Its methods run on the cores() thread unless noted otherwise.
class FleetNode : public std::enable_shared_from_this<FleetNode> {
public:
    FleetNode(std::size_t number, std::int64_t tasks_each, Fleet::Totals& totals)
        : number_(number), tasks_each_(tasks_each), totals_(totals), rng_(number + 1) {
        id_ = Uuid::random(rng_);
        secret_ = Uuid::random(rng_);
    }

    /// Starts the node. The caller must destroy the returned client on another thread, after end().
    std::unique_ptr<io::NodeClient> begin(io::NodeClient::Options route) {
        client::NodeOptions options;
        options.node.id = id_;
        options.node.secret_id = secret_;
        options.node.datacenter = "dc1";
        options.node.node_pool = "default";
        options.alloc_root = "/allocs";
        options.drivers = {kDriver};
        options.runner.rebooted = std::exchange(was_off_, false);
        env::BlobsLoaded loaded;
        for (const auto& [key, data] : state_) {
            loaded.records.push_back({key, data});
        }
        core_ = std::make_unique<client::Node>(
            std::move(options), rng_.fork(), client::restore(loaded)
        );
        carry_out(core_->start(both_clocks()));
        feed(client::FactsChanged{facts_of(number_, tasks_each_)});
        auto started = io::NodeClient::start(
            std::move(route),
            {.on_connect = [this](const std::string&) { arrive(client::SessionUp{}); },
             .on_frame = [this](const io::Frame& frame) { received(frame); },
             .on_disconnect =
                 [this](const std::string&, const Error& error) {
                     ++totals_.ends;
                     arrive(client::SessionDown{error.message});
                 }}
        );
        if (!started) {
            give_up(started.error().message);
        }
        client_ = started->get();
        return std::move(*started);
    }

    void end() {
        set_served(false);
        cores().cancel(timer_);
        due_ = Instant::max();
        client_ = nullptr;
        core_.reset();
    }

    void lose_tasks() {
        totals_.tasks -= static_cast<std::int64_t>(std::exchange(running_, {}).size());
        was_off_ = true;
    }

private:
    /// May be called from any thread.
    void received(const io::Frame& frame) {
        if (frame.kind == "more") {
            if (auto more = decode<protocol::ServerMore>(frame.data)) {
                arrive(client::FromServerMore{std::move(*more)});
            }
        } else if (auto said = decode<protocol::ServerToNode>(frame.data)) {
            arrive(client::FromServer{std::move(*said)});
        }
    }
    /// May be called from any thread.
    void arrive(client::Event event) {
        cores().post([self = shared_from_this(), e = std::move(event)]() mutable {
            self->feed(std::move(e));
        });
    }

    void feed(client::Event first) {
        if (!core_) {
            return;
        }
        if (const auto* from = std::get_if<client::FromServer>(&first)) {
            set_served(is_served_ || (from->frame.allocs && from->frame.allocs->end));
        } else if (std::holds_alternative<client::SessionDown>(first)) {
            set_served(false);
        }
        answers_.push_back(std::move(first));
        while (!answers_.empty()) {
            for (client::Event& event : std::exchange(answers_, {})) {
                carry_out(core_->on(std::move(event), both_clocks()));
            }
        }
        if (const Instant due = core_->next_deadline(); due < due_) {
            cores().cancel(timer_);
            due_ = due;
            timer_ = cores().run_at(due, [this] {
                due_ = Instant::max();
                feed(client::Tick{});
            });
        }
    }

    void set_served(bool is_served) {
        if (std::exchange(is_served_, is_served) != is_served) {
            totals_.served += is_served ? 1 : -1;
            totals_.arrivals += is_served ? 1 : 0;
        }
    }

    void carry_out(client::Effects effects) {
        for (client::StateWrite& write : effects.state) {
            if (write.data) {
                state_[write.key] = std::move(*write.data);
            } else {
                state_.erase(write.key);
            }
        }
        for (const env::FileCall& call : effects.files) {
            answers_.emplace_back(client::FilesDone{{call.ticket, {}, {}}});
        }
        for (const client::DriverCall& call : effects.drivers) {
            drive(call);
        }
        if (client_ == nullptr) {
            return;
        }
        for (const protocol::NodeToServer& frame : effects.send) {
            client_->send({.kind = "node", .id = 0, .data = encode(frame)});
        }
        for (const protocol::NodeMore& frame : effects.send_more) {
            client_->send({.kind = "more", .id = 0, .data = encode(frame)});
        }
    }

    void drive(const client::DriverCall& call) {
        client::DriverEvent event{call.ticket, call.id, client::CallDone{}};
        if (std::holds_alternative<client::CallFingerprint>(call.what)) {
            model::DriverInfo info{.detected = true, .healthy = true};
            info.attributes[fmt::format("driver.{}", kDriver)] = "true";
            event.what = client::Fingerprinted{kDriver, std::move(info)};
        } else if (std::holds_alternative<client::CallStart>(call.what)) {
            totals_.tasks += running_.insert(call.id).second ? 1 : 0;
            event.what = client::Started{{call.id, kDriver, 1, "x"}, io::wall_now()};
        } else if (std::holds_alternative<client::CallRecover>(call.what)) {
            event.what = client::RecoverFailed{{ErrorCode::NotFound, "the task is gone"}};
            if (running_.contains(call.id)) {
                event.what = client::Recovered{};
            }
        } else if (std::holds_alternative<client::CallStop>(call.what) &&
                   running_.erase(call.id) > 0) {
            --totals_.tasks;
            ++totals_.tasks_stopped;
            answers_.emplace_back(event);
            event = {{}, call.id, client::Exited{{0, 0, false, "", io::wall_now()}}};
        }
        answers_.emplace_back(std::move(event));
    }

    const std::size_t number_;
    const std::int64_t tasks_each_;
    Fleet::Totals& totals_;
    Rng rng_;
    Uuid id_;
    Uuid secret_;

    // This state survives an agent restart.
    std::map<std::string, Bytes> state_;
    std::set<client::TaskId> running_;
    bool was_off_{false};

    std::unique_ptr<client::Node> core_;
    io::NodeClient* client_{nullptr};
    std::vector<client::Event> answers_;
    io::peer::Reactor::TimerId timer_{0};
    Instant due_{Instant::max()};
    bool is_served_{false};
};

Fleet::Fleet(Options options) : options_(std::move(options)), clients_(options_.nodes) {
    for (std::size_t i = 0; i < options_.nodes; ++i) {
        nodes_.push_back(std::make_shared<FleetNode>(i, options_.tasks_each, totals_));
    }
}

Fleet::~Fleet() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        stop(i);
    }
}

void Fleet::start(std::size_t node) {
    cores().post([this, node] {
        clients_[node] = nodes_[node]->begin(
            {.servers = options_.servers[node % options_.servers.size()], .tls = {}}
        );
    });
}

void Fleet::stop(std::size_t node) {
    std::unique_ptr<io::NodeClient> client;
    cores().run_and_wait([&] {
        nodes_[node]->end();
        client = std::move(clients_[node]);
    });
}

void Fleet::switch_off(std::size_t node) {
    stop(node);
    cores().post([one = nodes_[node]] { one->lose_tasks(); });
}

}  // namespace nl::bench
