#include "agent/node/client_host.h"

#include "agent/config/addresses.h"
#include "agent/config/client_options.h"
#include "agent/membership/node_introduction.h"
#include "agent/node/alloc_fetch.h"
#include "agent/node/client_host_impl.h"
#include "agent/node/output_access.h"
#include "agent/node/self_drain.h"
#include "drivers/fingerprint/slow.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "io/time_zones.h"
#include "telemetry/traces/alloc_trace.h"

#include <algorithm>
#include <future>
#include <set>
#include <utility>

namespace nl::agent {
namespace {

/// How long tasks may take to end once the servers call this node drained.
constexpr Duration kLastStops = seconds(30);
/// How often somebody who waits looks whether it is still wanted.
constexpr std::chrono::milliseconds kHurryLook{100};

/// Whether the machine was started again since an agent last ran here.
bool was_rebooted(const std::string& state_dir) {
    const std::string file = state_dir + "/boot_id";
    const auto boot = io::read_file("/proc/sys/kernel/random/boot_id");
    const auto last = io::read_file(file);
    if (!boot || (last && *last == *boot)) {
        return false;
    }
    if (const auto kept = io::write_file_atomic(file, *boot); !kept) {
        io::log_warn("client", "{}", kept.error().message);
    }
    return last.has_value();
}

}  // namespace

Result<void> ClientHostImpl::open() {
    const ClientConfig& c = options_.config;
    const std::string state_dir = c.state_dir.value_or(options_.data_dir + "/client");
    alloc_dir_ = c.alloc_dir.value_or(options_.data_dir + "/alloc");
    NL_TRY(identity_, node_identity(state_dir));
    intro_token_ = introduction_token(c, state_dir);
    NL_TRY_VOID(io::make_directories(alloc_dir_, 0711));
    NL_TRY(blobs_, drivers::FileBlobStore::open(state_dir + "/state"));
    NL_TRY(const env::BlobsLoaded loaded, blobs_->load());
    for (const std::string& key : loaded.damaged) {
        io::log_warn("client", "the local record \"{}\" is damaged and was set aside", key);
    }
    drivers::ArtifactOptions artifacts =
        artifact_options(c.artifact, options_.http_address, options_.dev);
    if (!options_.strict) {
        const auto denied = c.options.find("fingerprint.denylist");
        drivers::add_node_logins(
            artifacts, host_environment(), denied == c.options.end() ? "" : denied->second
        );
    }
    outputs_ = std::make_unique<drivers::Outputs>(drivers::Outputs::Options{
        .ask =
            [this](const protocol::OutputAccess& access, const std::function<bool()>& given_up) {
                return ask_output_access(
                    options_.ask_api, identity_.id, identity_.secret, access, given_up
                );
            },
        .volume_path =
            [this](const std::string& name) {
                const auto offered = volumes_->offered();
                const auto at = offered.find(name);
                return at == offered.end() ? std::string() : at->second.path;
            },
        .wall = [] { return io::wall_now(); },
        .log = [](const std::string& line) { io::log_warn("client", "{}", line); },
        .read =
            [this](const protocol::OutputAccess& access, const std::string& file) {
                return read_held_output(
                    options_.ask_api, identity_.id, identity_.secret, access, file
                );
            },
        .own_folder = state_dir + "/outputs",
        .node = identity_.id
    });
    NL_TRY_VOID(io::make_directories(state_dir + "/outputs", 0700));
    artifacts.fetch_outputs = [this](const auto& work, const auto& tree, const auto& ended) {
        return outputs_->fetch(work, tree, ended);
    };
    NL_TRY(
        logs_,
        LogForwarding::open(
            {.alloc_root = alloc_dir_,
             .state_dir = state_dir,
             .node = identity_.id.str(),
             .node_name = options_.name,
             .logs = c.logs,
             .task_is_dead = [this](
                                 const Uuid& alloc, const std::string& task
                             ) { return task_is_dead(alloc, task); }}
        )
    );
    fetcher_ = std::make_unique<drivers::ArtifactFetcher>(std::move(artifacts));
    secret_plugins_ = std::make_unique<drivers::SecretPlugins>(c.common_plugin_dir.value_or(""));
    NL_TRY(
        files_,
        drivers::DiskTaskFiles::open(
            {.root = alloc_dir_,
             .data_dir = options_.data_dir,
             .fetch = [this](
                          const auto& work, const std::string& directory, auto done
                      ) { fetcher_->fetch(work, directory, std::move(done)); },
             .cancel_fetches = [this](const Uuid& alloc) { fetcher_->cancel(alloc); },
             .fetch_alloc =
                 [this](const Uuid& from, const std::string& file, std::uint64_t max, auto done) {
                     fetch_alloc_archive(
                         options_.ask_api, identity_.secret, from, file, max, std::move(done)
                     );
                 },
             .fetch_secret = [this](
                                 const auto& work, auto done
                             ) { secret_plugins_->fetch(work, std::move(done)); },
             .keep_outputs = [this](
                                 const auto& work, const std::string& directory, auto done
                             ) { outputs_->keep(work, directory, std::move(done)); },
             .open_api = options_.open_task_api,
             .keep_logs = [this](const Uuid& alloc) { logs_->keep(alloc); },
             .forwards_logs = [this] { return logs_->forwards(); }},
            [this](env::FileDone done) { feed(client::FilesDone{std::move(done)}); }
        )
    );
    NL_TRY(publisher_, Publisher::open(c.publish, options_.ask_api, kPortPatience));
    vault_ = std::make_unique<VaultHost>(
        options_.vaults,
        VaultHost::Handlers{
            .on_done = [this](client::VaultDone done) { feed(std::move(done)); },
            .on_attributes =
                [this](StringMap found) {
                    loop_.must_post([this, all = std::move(found)] {
                        vault_attributes_ = all;
                        handle(client::FactsChanged{facts()});
                    });
                }
        }
    );
    checks_ = std::make_unique<drivers::CheckProber>([this](client::CheckDone done) {
        feed(std::move(done));
    });
    const auto sink = [this](client::DriverEvent event) { feed(std::move(event)); };
    const bool rebooted = was_rebooted(state_dir);
    drivers::RegistryOptions wanted{
        .state_dir = state_dir,
        .alloc_dir = alloc_dir_,
        .options = c.options,
        .strict = options_.strict,
        .chroot_env = c.chroot_env,
        .parent_cgroup = c.cgroup_parent.value_or(drivers::kDefaultCgroupParent),
        .host_env = host_environment(),
        .egress_deny_ports = artifact_options({}, options_.http_address, false).egress_deny_ports,
        .dev = options_.dev,
        .rebooted = rebooted,
        .network =
            {.cni_path = split_path(c.cni_path.value_or("")),
             .cni_config_dir = c.cni_config_dir.value_or("/opt/cni/config"),
             .bridge_name = c.bridge_network_name.value_or("nomad"),
             .bridge_subnet = c.bridge_network_subnet.value_or("172.26.64.0/20"),
             .bridge_subnet_ipv6 = c.bridge_network_subnet_ipv6.value_or(""),
             .bridge_hairpin = c.bridge_network_hairpin_mode.value_or(false),
             .node_id = identity_.id.str(),
             .resolver = [this](
                             const std::string& net_ns, const std::string& alloc
                         ) { return names_ ? names_->resolver_for(net_ns, alloc) : std::nullopt; }},
        .on_network = [this](client::NetworkDone done) { feed(std::move(done)); }
    };
    const model::Node facts = drivers::fingerprint_host(host_options());
    if (facts.node_resources && facts.node_resources->cpu &&
        facts.node_resources->cpu->total_cpu_cores > 0) {
        wanted.total_compute = facts.node_resources->cpu->cpu_shares;
        wanted.core_mhz = static_cast<double>(wanted.total_compute) /
                          static_cast<double>(facts.node_resources->cpu->total_cpu_cores);
    }
    for (const auto& [name, plugin] : options_.plugins) {
        wanted.plugins.emplace(name, plugin.config);
    }
    if (const auto block = wanted.plugins.find("devices"); block != wanted.plugins.end()) {
        NL_TRY(own_devices_, drivers::configured_devices(block->second));
    }
    NL_TRY(drivers_, drivers::Registry::open(std::move(wanted), sink));
    NL_TRY_VOID(start_names(state_dir));
    client::RestoredState restored = client::restore(loaded);
    std::set<Uuid> known;
    for (const auto& [id, alloc] : restored.allocs) {
        known.insert(id);
        logs_->begin(alloc.alloc.get());
    }
    drivers_->network().keep_only(std::move(known));

    const auto on_item = [this](std::uint64_t call, Bytes item) {
        protocol::NodeToServer frame;
        frame.call_data = protocol::CallData{.call = call, .data = std::move(item)};
        send(frame);
    };
    agent_calls_ = std::make_unique<AgentCalls>(
        loop_,
        AgentCalls::Options{
            .data_dir = options_.data_dir,
            .on_item = on_item,
            .on_end =
                [this](std::uint64_t call, const Result<void>& result) { end_call(call, result); }
        }
    );
    reads_ = std::make_unique<drivers::Reads>(drivers::Reads::Options{
        .alloc_root = alloc_dir_,
        .on_item = on_item,
        .on_end = [this](std::uint64_t call, Result<void> result) { end_call(call, result); },
        .task_is_dead = [this](
                            const Uuid& alloc, const std::string& task
                        ) { return task_is_dead(alloc, task); },
        .alloc_usage =
            [this](const Uuid& alloc, const std::string& task) { return alloc_usage(alloc, task); },
        .usage_history = [this](const auto& ids, const auto& each) { tell_usage(ids, each); },
        .exec = [this](
                    const Uuid& alloc,
                    const std::string& task,
                    const client::ExecSpec& spec,
                    client::ExecHandlers handlers
                ) -> Result<std::unique_ptr<client::ExecProcess>> {
            if (options_.config.disable_remote_exec.value_or(false)) {
                return fail(
                    ErrorCode::PermissionDenied,
                    "Permission denied: this node runs no commands in tasks"
                );
            }
            return exec(alloc, task, spec, std::move(handlers));
        },
        .wall = [] { return io::wall_now(); },
        .outputs = [this](const auto& request, const auto& send) -> Result<void> {
            if (request.method != protocol::kOutputKeep) {
                return outputs_->serve(request, send);
            }
            NL_TRY(
                std::string kept,
                outputs_->keep_again(
                    request.alloc_id, fmt::format("{}/{}", alloc_dir_, request.alloc_id)
                )
            );
            send(std::move(kept));
            return {};
        },
        .kept_logs = [this](const Uuid& alloc) { return logs_->kept_dir(alloc); },
        .find_kept = [this](const protocol::CallRequest& asked) { return logs_->find(asked); }
    });

    client::NodeOptions node;
    node.node = make_node();
    volumes_ = std::make_unique<drivers::HostVolumes>(
        drivers::HostVolumes::Options{
            .volumes_dir = c.host_volumes_dir.value_or(options_.data_dir + "/host_volumes"),
            .plugin_dir =
                c.host_volume_plugin_dir.value_or(options_.data_dir + "/host_volume_plugins"),
            .node_id = identity_.id,
            .node_pool = node.node.node_pool,
            .fixed = node.node.host_volumes,
            .on_change = [this](Map<model::ClientHostVolumeConfig> offered
                         ) { feed(client::VolumesChanged{std::move(offered), {}}); }
        },
        *blobs_,
        loaded
    );
    volumes_->restore();
    node.node.host_volumes = volumes_->offered();
    node.node.attributes[std::string(protocol::kKeepsLogs)] = "true";
    for (const auto& [key, value] : volumes_->attributes()) {
        node.node.attributes[key] = value;
    }
    node.region = options_.region;
    node.alloc_root = alloc_dir_;
    for (const env::BlobRecord& record : loaded.records) {
        if (record.key == client::kMetaKey) {
            if (auto meta = decode<client::MetaRecord>(record.data)) {
                node.dynamic_meta = std::move(meta->dynamic);
            } else {
                io::log_warn("client", "dynamic metadata is lost: {}", meta.error().message);
            }
        }
    }
    node.drivers = drivers_->names();
    node.parent_cgroup = c.cgroup_parent.value_or(drivers::kDefaultCgroupParent);
    node.node.cgroup_parent = node.parent_cgroup;
    if (c.max_kill_timeout) {
        node.max_kill_timeout = *c.max_kill_timeout;
    }
    if (c.gc_max_allocs && *c.gc_max_allocs > 0) {
        node.gc_max_allocs = static_cast<std::size_t>(*c.gc_max_allocs);
    }
    node.gc_disk_usage_threshold = c.gc_disk_usage_threshold.value_or(node.gc_disk_usage_threshold);
    node.gc_inode_usage_threshold =
        c.gc_inode_usage_threshold.value_or(node.gc_inode_usage_threshold);
    if (c.gc_parallel_destroys && *c.gc_parallel_destroys > 0) {
        node.gc_parallel_destroys = static_cast<std::size_t>(*c.gc_parallel_destroys);
    }
    if (c.gc_interval && c.gc_interval->ns > 0) {
        node.gc_interval = *c.gc_interval;
    }
    read_user_rules(c.options, node.runner);
    read_template_rules(c.template_, node.runner);
    node.runner.rebooted = rebooted;
    node.runner.vault = options_.vault;
    node.runner.host_env = task_host_environment(c.options, options_.strict);
    node.runner.zones = io::system_time_zones();
    node.runner.local_zone = io::local_time_zone();
    node_ = std::make_unique<client::Node>(
        std::move(node), Rng(io::random_seed()), std::move(restored)
    );
    return {};
}

Result<void> ClientHostImpl::start() {
    logs_->start();
    loop_.start();
    started_ = true;
    loop_.must_post([this] {
        if (publisher_) {
            publisher_->follow(node_->catalogue(), identity_.id);
        }
        carry_out(node_->start(now()));
        handle(client::FactsChanged{facts()});
    });
    // A driver may take its time to say what a task uses.
    measuring_ = std::make_unique<io::EventLoop>(io::EventLoop::Options{.name = "usage"});
    measuring_->start();
    measuring_->run_at(io::now() + kUsageEvery, [this] { measure_usage(); });
    vault_->start();
    if (publisher_) {
        publisher_->start();
    }
    // What takes longer than a node's start is found out beside it, and told when it is known.
    slow_facts_ = std::thread([this] {
        StringMap found = drivers_->network().attributes();
        const auto nvidia = options_.plugins.find("nomad-device-nvidia");
        auto found_cards = drivers::find_nvidia_devices(
            nvidia == options_.plugins.end() ? ValueMap{} : nvidia->second.config
        );
        if (!found_cards) {
            io::log_warn("client", "{}", found_cards.error().message);
        }
        std::vector<model::NodeDeviceResource> cards =
            std::move(found_cards).value_or(std::vector<model::NodeDeviceResource>{});
        std::vector<std::string> clouds;
        for (const auto& [name, block] : options_.config.fingerprint) {
            clouds.push_back(name);
        }
        std::vector<std::string> refused;
        for (const char* key : {"fingerprint.denylist", "fingerprint.blacklist"}) {
            if (const auto at = options_.config.options.find(key);
                at != options_.config.options.end()) {
                std::string text = at->second;
                std::ranges::replace(text, ',', ':');
                refused = split_path(text);
            }
        }
        found.merge(drivers::cloud_attributes(clouds, refused));
        found.merge(secret_plugins_->attributes());
        loop_.must_post([this, more = std::move(found), devices = std::move(cards)] {
            more_attributes_ = more;
            devices_ = devices;
            handle(client::FactsChanged{facts()});
        });
    });
    io::NodeClient::Handlers handlers;
    handlers.on_connect = [this](const std::string& server) {
        {
            const std::lock_guard lock(mutex_);
            session_server_ = server;
        }
        feed(client::SessionUp{});
        if (options_.on_session_change) {
            options_.on_session_change();
        }
    };
    handlers.on_frame = [this](io::Frame frame) {
        if (frame.kind == "more") {
            auto more = decode<protocol::ServerMore>(frame.data);
            if (!more) {
                io::log_warn(
                    "client", "a frame from the server could not be read: {}", more.error().message
                );
                return;
            }
            feed(client::FromServerMore{std::move(*more)});
            return;
        }
        auto decoded = decode<protocol::ServerToNode>(frame.data);
        if (!decoded) {
            io::log_warn(
                "client", "a frame from the server could not be read: {}", decoded.error().message
            );
            return;
        }
        if (decoded->registered || decoded->heartbeat_ack) {
            const std::lock_guard lock(mutex_);
            problem_.clear();
            heartbeat_at_ = io::now();
            heartbeat_ttl_ = decoded->registered ? decoded->registered->heartbeat_ttl
                                                 : decoded->heartbeat_ack->heartbeat_ttl;
        }
        if (decoded->allocs && telemetry::Tracer::active() != nullptr) {
            telemetry::learn_traces(frame.data, hooks_.traces());
        }
        feed(client::FromServer{std::move(*decoded)});
    };
    handlers.on_disconnect = [this](const std::string& server, const Error& error) {
        bool was_up = false;
        {
            const std::lock_guard lock(mutex_);
            was_up = !session_server_.empty();
            session_server_.clear();
            // Looking for the leader is no news, and the same reason is told once.
            if (error.code != ErrorCode::NotLeader && problem_ != error.message) {
                problem_ = error.message;
                io::log_warn(
                    "client",
                    "{} {}: {}",
                    was_up ? "lost the session to" : "no session to",
                    server,
                    problem_
                );
            }
        }
        if (was_up) {
            reads_->cancel_all();
            loop_.must_post([this] { agent_calls_->cancel_all(); });
        }
        feed(client::SessionDown{error.message});
        if (was_up && options_.on_session_change) {
            options_.on_session_change();
        }
    };
    // On the loop, which uses it: the first events may come before start() returns.
    std::promise<Result<void>> started;
    loop_.must_post([this, &started, &handlers] {
        auto session = io::NodeClient::start(
            {.servers = options_.servers, .tls = options_.tls}, std::move(handlers)
        );
        if (!session) {
            started.set_value(std::unexpected(session.error()));
            return;
        }
        session_ = std::move(*session);
        started.set_value({});
    });
    return started.get_future().get();
}

bool ClientHostImpl::task_is_dead(const Uuid& alloc, const std::string& task) const {
    const std::lock_guard lock(mutex_);
    const auto found = dead_tasks_.find(alloc);
    if (found == dead_tasks_.end()) {
        return false;
    }
    const auto state = found->second.find(task);
    return state != found->second.end() && state->second;
}

bool ClientHostImpl::wait_until(
    std::function<bool()> reached, Duration patience, const std::function<bool()>& hurried
) {
    const auto awaited = std::make_shared<Awaited>();
    awaited->reached = std::move(reached);
    std::future<void> done = awaited->promise.get_future();
    loop_.must_post([this, awaited] {
        if (awaited->reached()) {
            awaited->promise.set_value();
        } else {
            awaited_ = awaited;
        }
    });
    const Instant end = io::now() + patience;
    while (done.wait_for(kHurryLook) != std::future_status::ready) {
        if (io::now() >= end || (hurried && hurried())) {
            io::log_warn("client", "some tasks have not ended yet, and are not waited for");
            return false;
        }
    }
    return true;
}

void ClientHostImpl::end_tasks(Duration patience) {
    if (!started_ || stopped_) {
        return;
    }
    loop_.must_post([this] { handle(client::Leave{}); });
    static_cast<void>(wait_until([this] { return node_->all_ended(); }, patience, {}));
}

void ClientHostImpl::finish_stops(
    const std::function<bool(const Uuid& alloc)>& is_unwanted,
    Duration patience,
    const std::function<bool()>& hurried
) {
    if (!started_ || stopped_) {
        return;
    }
    const auto none_is_left = [this, is_unwanted] {
        return std::ranges::none_of(node_->allocs(), [&](const client::AllocSummary& alloc) {
            return !alloc.terminal && (alloc.stopping || is_unwanted(alloc.id));
        });
    };
    static_cast<void>(wait_until(none_is_left, patience, hurried));
}

void ClientHostImpl::drain(const std::function<bool()>& hurried) {
    if (!started_ || stopped_ || !options_.config.drain_on_shutdown) {
        return;
    }
    io::log_info("client", "draining this node before the agent ends");
    const auto drained = drain_self(
        {.ask = options_.ask_api,
         .node = identity_.id,
         .secret = identity_.secret,
         .how = *options_.config.drain_on_shutdown,
         .hurried = hurried}
    );
    if (!drained) {
        io::log_warn("client", "this node was not drained: {}", drained.error().message);
        return;
    }
    const auto none_stops = [this] {
        return std::ranges::none_of(node_->allocs(), [](const client::AllocSummary& alloc) {
            return alloc.stopping && !alloc.terminal;
        });
    };
    if (wait_until(none_stops, kLastStops, hurried)) {
        io::log_info("client", "this node is drained");
    }
}

void ClientHostImpl::stop() {
    if (std::exchange(stopped_, true)) {
        return;
    }
    if (slow_facts_.joinable()) {
        slow_facts_.join();
    }
    if (publisher_) {
        publisher_->stop();
    }
    if (started_) {
        // Taken from the loop, which may be sending, and ended here: its callbacks may take long.
        std::promise<std::unique_ptr<io::NodeClient>> taken;
        loop_.must_post([this, &taken] { taken.set_value(std::move(session_)); });
        taken.get_future().get().reset();
    }
    if (reads_) {
        reads_->cancel_all();
    }
    if (measuring_) {
        // What it is measuring asks it for the next time: it has to be there until that is over.
        measuring_->stop();
    }
    measuring_.reset();
    if (logs_) {
        logs_->stop();
    }
    loop_.stop();
    if (vault_) {
        vault_->stop();
    }
    agent_calls_.reset();
    programs_.reset();
    scripts_.clear();
    checks_.reset();
    if (outputs_) {
        outputs_->stop();
    }
    reads_.reset();
    if (started_ && node_->all_ended()) {
        // Nothing is left that they would have to keep. The supervisor last: the drivers start it
        // anew if they miss it for long.
        if (names_) {
            names_->end();
        }
        drivers_->supervised().end_helpers();
    }
    drivers_.reset();
    names_.reset();
    if (secret_plugins_) {
        secret_plugins_->stop();
    }
    files_.reset();
    fetcher_.reset();
    outputs_.reset();
    volumes_.reset();
}

Result<std::unique_ptr<ClientHost>> ClientHost::create(Options options) {
    auto host = std::make_unique<ClientHostImpl>(std::move(options));
    NL_TRY_VOID(host->open());
    return host;
}

}  // namespace nl::agent
