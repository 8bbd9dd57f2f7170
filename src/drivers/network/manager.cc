#include "drivers/network/manager.h"

#include "drivers/network/firewall.h"
#include "drivers/processes/run_program.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/program_lookup.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <sstream>
#include <thread>
#include "drivers/network/bridge.h"

namespace nl::drivers {
namespace {

constexpr std::size_t kNetworkWorkers = 4;
constexpr const char* kFolder = "/run/netns";
constexpr long kNsMagic = 0x6e736673;
/// Plugins fail now and then where several allocations come at once: two that make the bridge.
constexpr int kCniTries = 3;
constexpr std::chrono::milliseconds kCniPause{1000};
/// How long after the agent's start an engine that does not answer is waited for.
constexpr Duration kEngineWaitTimeout = seconds(60);
constexpr std::chrono::milliseconds kEnginePause{250};
constexpr Duration kRulesTimeout = seconds(10);

bool is_namespace(const std::string& path) {
    struct statfs info{};
    return ::statfs(path.c_str(), &info) == 0 && info.f_type == kNsMagic;
}

Result<void> bring_loopback_up() {
    const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return fail(ErrorCode::Unavailable, "cannot create a socket: {}", std::strerror(errno));
    }
    ifreq request{};
    std::memcpy(request.ifr_name, "lo", 3);
    request.ifr_flags = IFF_UP | IFF_RUNNING;
    const int done = ::ioctl(fd, SIOCSIFFLAGS, &request);
    const int error = errno;
    ::close(fd);
    if (done != 0) {
        return fail(ErrorCode::Unavailable, "cannot bring up the loopback interface: {}", std::strerror(error));
    }
    return {};
}

/// The bridge plugin finds the rules that lead to an allocation's chain by the address in its
/// namespace. With that gone they would stay, and with them the chain, which nothing could remove.
void remove_masquerade(const Uuid& alloc) {
    const std::string save = io::find_program("iptables-save");
    const std::string restore = io::find_program("iptables-restore");
    if (save.empty() || restore.empty()) {
        return;
    }
    const auto rules = run_program({save, "-t", "nat"}, kRulesTimeout);
    std::istringstream lines(rules ? rules->output : "");
    std::string removed;
    for (std::string line; std::getline(lines, line);) {
        if (line.starts_with("-A POSTROUTING ") && line.find(alloc.str()) != std::string::npos) {
            removed += "-D" + line.substr(2) + "\n";
        }
    }
    if (!removed.empty()) {
        static_cast<void>(run_program(
            {restore, "--noflush", "--wait"}, kRulesTimeout, "*nat\n" + removed + "COMMIT\n"
        ));
    }
}

/// A failure is only logged: without a policy that drops, the ports work regardless.
void open_bridge(const NetworkOptions& options) {
    for (const std::string& subnet : {options.bridge_subnet, options.bridge_subnet_ipv6}) {
        if (subnet.empty()) {
            continue;
        }
        const auto allowed = allow_forwarding_to(options.bridge_name, subnet, options.bridge_routed);
        if (!allowed) {
            io::log_warn(
                "network",
                "ports of allocations in {} may be unreachable from other machines: {}",
                subnet,
                allowed.error().message
            );
        }
    }
}

/// Arguments that the plugins' text form can carry: ';' and '=' part them.
StringMap plain_args(const StringMap& args) {
    StringMap out;
    for (const auto& [key, value] : args) {
        if ((key + value).find(';') == std::string::npos && key.find('=') == std::string::npos) {
            out.emplace(key, value);
        } else {
            io::log_warn("network", "ignoring CNI argument {} because it contains a separator", key);
        }
    }
    return out;
}

/// The first error is the one that is told.
Result<CniAnswer> add_with_retries(
    const Cni& cni, const CniList& list, const CniRequest& request, const Uuid& alloc
) {
    auto answer = cni.add(list, request);
    for (int attempt = 1;
         !answer && attempt < kCniTries && answer.error().code != ErrorCode::NotFound;
         ++attempt) {
        io::log_warn(
            "network", "network setup for allocation {} failed (attempt {}): {}", alloc.str(), attempt, answer.error().message
        );
        std::this_thread::sleep_for(kCniPause);
        if (auto again = cni.add(list, request)) {
            answer = std::move(again);
        }
    }
    return answer;
}

/// Of the `dns` of a CNI result; null if it names no server.
Box<model::DNSConfig> resolvers_of_plugins(const Value& said) {
    const Value::Map* dns = said.as_map();
    if (dns == nullptr) {
        return {};
    }
    const auto names = [&](const char* key) {
        std::vector<std::string> out;
        const auto at = dns->find(key);
        if (at != dns->end() && at->second.as_list() != nullptr) {
            for (const Value& one : *at->second.as_list()) {
                out.push_back(one.as_string() != nullptr ? *one.as_string() : "");
            }
        }
        return out;
    };
    model::DNSConfig out;
    out.servers = names("nameservers");
    out.searches = names("search");
    out.options = names("options");
    return out.servers.empty() ? Box<model::DNSConfig>() : Box<model::DNSConfig>(std::move(out));
}

BridgeConfig bridge_config(const NetworkOptions& options) {
    return {
        .directory = options.directory + "-bridge",
        .name = options.bridge_name,
        .subnet = options.bridge_subnet,
        .subnet_ipv6 = options.bridge_subnet_ipv6,
        .hairpin = options.bridge_hairpin,
        .is_routed = options.bridge_routed
    };
}

}  // namespace

Result<std::string> make_network_namespace(const std::string& name) {
    const std::string path = std::string(kFolder) + "/" + name;
    if (is_namespace(path)) {
        return path;
    }
    NL_TRY_VOID(io::make_directories(kFolder, 0755));
    const int file = ::open(path.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, 0444);
    if (file < 0) {
        return fail(ErrorCode::PermissionDenied, "{}: {}", path, std::strerror(errno));
    }
    ::close(file);
    Result<void> result;
    // On a thread that ends with it: the namespace is the thread's, and then only the mount's.
    std::thread([&] {
        if (::unshare(CLONE_NEWNET) != 0) {
            result =
                fail(ErrorCode::PermissionDenied, "cannot create a network namespace: {}", std::strerror(errno));
            return;
        }
        result = bring_loopback_up();
        if (result &&
            ::mount("/proc/thread-self/ns/net", path.c_str(), "none", MS_BIND, nullptr) != 0) {
            result = fail(
                ErrorCode::PermissionDenied, "{} cannot be mounted: {}", path, std::strerror(errno)
            );
        }
    }).join();
    if (!result) {
        ::unlink(path.c_str());
        return std::unexpected(result.error());
    }
    return path;
}

Result<void> remove_network_namespace(const std::string& name) {
    const std::string path = std::string(kFolder) + "/" + name;
    while (is_namespace(path)) {
        if (::umount2(path.c_str(), MNT_DETACH) != 0) {
            return fail(
                ErrorCode::Unavailable, "{} cannot be unmounted: {}", path, std::strerror(errno)
            );
        }
    }
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) {
        return fail(ErrorCode::Unavailable, "{} cannot be removed: {}", path, std::strerror(errno));
    }
    return {};
}

/// Written before anything is made, and again with what was made.
struct NetworkManager::Record {
    Uuid alloc;
    std::string mode;
    /// The namespace is an engine's, which removes it.
    bool engine{};
    client::NetworkState state;
    bool done{};
    /// JSON: the plugins as they were called, their request and their result.
    std::string list;
    std::vector<std::int64_t> host_ports;
    std::vector<std::int64_t> inside_ports;
    std::vector<std::string> host_ips;
    StringMap args;
    std::string result;
    /// The namespace is on the built-in bridge. Earlier versions used CNI plugins for that mode.
    bool builtin_bridge{};
    NL_FIELDS(
        Record,
        (1, alloc),
        (2, mode),
        (3, engine),
        (4, state),
        (5, done),
        (6, list),
        (7, host_ports),
        (8, inside_ports),
        (9, host_ips),
        (10, args),
        (11, result),
        (12, builtin_bridge)
    )

    CniRequest request() const {
        CniRequest out;
        out.container_id = alloc.str();
        out.net_ns = state.net_ns;
        out.args = args;
        for (std::size_t i = 0; i < host_ports.size(); ++i) {
            out.ports.push_back({host_ports[i], inside_ports.at(i), host_ips.at(i)});
        }
        return out;
    }
};

NetworkManager::NetworkManager(NetworkOptions options, EngineDriver* docker, OnDone on_done)
    : options_(std::move(options)),
      docker_(docker),
      on_done_(std::move(on_done)),
      cni_(options_.cni_path),
      engine_due_(io::now() + kEngineWaitTimeout),
      workers_("network", kNetworkWorkers) {
    if (docker_ != nullptr) {
        docker_->set_network_owner([this](const Uuid& alloc) {
            return io::exists(record_path(alloc));
        });
    }
}

NetworkManager::~NetworkManager() {
    stopping_ = true;
    workers_.stop();
}

std::string NetworkManager::record_path(const Uuid& alloc) const {
    return options_.directory + "/" + alloc.str();
}

void NetworkManager::perform(client::NetworkCall call) {
    {
        const std::scoped_lock lock(mutex_);
        const auto [at, fresh] = busy_.try_emplace(call.alloc);
        at->second.push_back(std::move(call));
        if (!fresh) {
            return;
        }
        call.alloc = at->first;
    }
    workers_.post([this, alloc = call.alloc] {
        while (true) {
            client::NetworkCall next;
            {
                const std::scoped_lock lock(mutex_);
                const auto at = busy_.find(alloc);
                if (at->second.empty()) {
                    busy_.erase(at);
                    return;
                }
                next = std::move(at->second.front());
                at->second.erase(at->second.begin());
            }
            client::NetworkDone done{next.ticket, alloc, client::NetworkState{}};
            if (const auto* work = std::get_if<client::SetUpNetwork>(&next.what)) {
                done.result = set_up(alloc, *work, done.made);
            } else if (const auto removed = tear_down(alloc); !removed) {
                io::log_warn(
                    "network", "cannot remove the network of allocation {}: {}", alloc.str(), removed.error().message
                );
                done.result = std::unexpected(removed.error());
            }
            on_done_(std::move(done));
        }
    });
}

Result<CniList> NetworkManager::configuration(const std::string& mode) const {
    const std::string name = mode.substr(4);
    if (name.empty() || name.find('/') != std::string::npos || name.starts_with('.')) {
        return fail(ErrorCode::InvalidArgument, "invalid CNI network name in \"{}\"", mode);
    }
    for (const std::string& file :
         io::list_directory(options_.cni_config_dir).value_or(std::vector<std::string>{})) {
        if (!file.ends_with(".conflist") && !file.ends_with(".conf") && !file.ends_with(".json")) {
            continue;
        }
        const auto text = io::read_user_text(options_.cni_config_dir + "/" + file);
        auto list = text ? parse_cni(*text) : Result<CniList>(std::unexpected(text.error()));
        if (list && list->name == name) {
            return list;
        }
    }
    return fail(
        ErrorCode::NotFound, "CNI network \"{}\" was not found in {}", name, options_.cni_config_dir
    );
}

bool NetworkManager::is_whole(const Uuid& alloc, const Record& record) const {
    if (!is_namespace(record.state.net_ns) || !record.engine || docker_ == nullptr) {
        return is_namespace(record.state.net_ns);
    }
    const auto holder = docker_->sandboxes().find(alloc);
    // An engine that is away keeps what it holds.
    return holder
               ? holder->container == record.state.sandbox && holder->net_ns == record.state.net_ns
               : holder.error().code != ErrorCode::NotFound;
}

void NetworkManager::wait_for_engine(const Uuid& alloc) const {
    while (!stopping_ && io::now() < engine_due_) {
        const auto holder = docker_->sandboxes().find(alloc);
        if (holder || (holder.error().code != ErrorCode::Unavailable &&
                       holder.error().code != ErrorCode::Timeout)) {
            return;
        }
        std::this_thread::sleep_for(kEnginePause);
    }
}

Result<client::NetworkState> NetworkManager::set_up(
    const Uuid& alloc, const client::SetUpNetwork& work, bool& made
) {
    const std::string path = record_path(alloc);
    const std::string& mode = work.network.mode;
    // Docker's own "none" is as good as ours.
    const bool engine = work.engine == "docker" && docker_ != nullptr && mode != "none";
    if (engine) {
        wait_for_engine(alloc);
    }
    if (const auto text = io::read_file(path)) {
        const auto record = decode<Record>(*text);
        if (record && record->done && record->mode == mode && is_whole(alloc, *record)) {
            if (mode == "bridge" && !record->builtin_bridge) {
                open_bridge(options_);
            }
            return record->state;
        }
        NL_TRY_VOID(tear_down(alloc));
    }
    made = true;
    if (mode != "none" && mode != "bridge" && !mode.starts_with("cni/")) {
        return fail(ErrorCode::InvalidArgument, "unknown network mode \"{}\"", mode);
    }
    Record record;
    record.alloc = alloc;
    record.mode = mode;
    record.builtin_bridge = mode == "bridge";
    CniList list;
    if (record.builtin_bridge) {
        NL_TRY_VOID(bridge_subnets(bridge_config(options_)));
    } else if (mode != "none") {
        NL_TRY(list, configuration(mode));
        record.list = wire::write_json(Value::Map{
            {"name", list.name},
            {"cniVersion", list.version},
            {"plugins", Value(Value::List(list.plugins))}
        });
    }
    for (const model::AllocatedPortMapping& port : work.ports) {
        record.host_ports.push_back(port.value);
        record.inside_ports.push_back(port.to > 0 ? port.to : port.value);
        record.host_ips.push_back(port.host_ip);
    }
    // What the node says of the allocation counts, whatever the job writes: plugins trust it.
    record.args = work.network.cni ? plain_args(work.network.cni->args) : StringMap{};
    for (auto& [key, value] : plain_args(work.labels)) {
        record.args.insert_or_assign(key, std::move(value));
    }
    record.engine = engine;
    NL_TRY_VOID(io::make_directories(options_.directory, 0700));
    NL_TRY_VOID(io::write_file_atomic(path, encode(record), 0600));
    const auto give_up = [&](const Error& error) {
        if (const auto removed = tear_down(alloc); !removed) {
            io::log_warn("network", "cannot remove the network of allocation {}: {}", alloc.str(), removed.error().message);
        }
        return std::unexpected(error);
    };
    if (record.engine) {
        const auto sandbox =
            docker_->sandboxes().make(alloc, work.network.hostname, options_.node_id);
        if (!sandbox) {
            return give_up(sandbox.error());
        }
        record.state.net_ns = sandbox->net_ns;
        record.state.sandbox = sandbox->container;
    } else {
        const auto space = make_network_namespace(alloc.str());
        if (!space) {
            return give_up(space.error());
        }
        record.state.net_ns = *space;
    }
    if (record.builtin_bridge) {
        auto status = attach_to_bridge(bridge_config(options_), alloc, record.state.net_ns, work.ports);
        if (!status) {
            return give_up(status.error());
        }
        record.state.status = std::move(*status);
    } else if (mode != "none") {
        const auto answer = add_with_retries(cni_, list, record.request(), alloc);
        if (!answer) {
            return give_up(answer.error());
        }
        record.state.status.interface_name = answer->interface;
        record.state.status.address = answer->address;
        record.state.status.address_ipv6 = answer->address_v6;
        record.result = wire::write_json(answer->result);
        record.state.status.dns = resolvers_of_plugins(answer->dns);
    }
    if (work.network.dns) {
        record.state.status.dns = work.network.dns;
    }
    const model::DNSConfig* dns = record.state.status.dns ? &*record.state.status.dns : nullptr;
    if (mode == "bridge" && options_.resolver && (dns == nullptr || dns->servers.empty())) {
        if (auto resolver = options_.resolver(record.state.net_ns, alloc.str())) {
            if (dns == nullptr) {
                record.state.status.dns = std::move(*resolver);
            } else {
                record.state.status.dns->servers = std::move(resolver->servers);
            }
        }
    }
    record.done = true;
    if (const auto written = io::write_file_atomic(path, encode(record), 0600); !written) {
        return give_up(written.error());
    }
    return record.state;
}

Result<void> NetworkManager::tear_down(const Uuid& alloc) {
    const std::string path = record_path(alloc);
    const auto text = io::read_file(path);
    if (!text) {
        return remove_network_namespace(alloc.str());
    }
    const auto record = decode<Record>(*text);
    Result<void> result;
    const auto note = [&](const Result<void>& one) {
        if (!one && result) {
            result = one;
        }
    };
    if (record ? record->builtin_bridge : has_firewall_tool()) {
        note(detach_from_bridge(bridge_config(options_), alloc));
    }
    if (record && !record->list.empty()) {
        // The plugins also clean up where the namespace is gone already.
        if (const auto list = parse_cni(record->list)) {
            const auto before =
                record->result.empty() ? Result<Value>(Value{}) : wire::parse_json(record->result);
            CniRequest request = record->request();
            if (!is_namespace(request.net_ns)) {
                request.net_ns.clear();
                remove_masquerade(alloc);
            }
            note(cni_.remove(*list, request, before ? *before : Value{}));
        }
    }
    if (record && record->engine && docker_ != nullptr) {
        docker_->sandboxes().remove(alloc);
    }
    note(remove_network_namespace(alloc.str()));
    if (result) {
        ::unlink(path.c_str());
    }
    return result;
}

void NetworkManager::keep_only(std::set<Uuid> known) {
    for (const std::string& name :
         io::list_directory(options_.directory).value_or(std::vector<std::string>{})) {
        const auto alloc = Uuid::parse(name);
        if (alloc && !known.contains(*alloc)) {
            perform({Ticket{}, *alloc, client::TearDownNetwork{}});
        }
    }
}

Result<void> NetworkManager::repair() const {
    return repair_bridge(bridge_config(options_));
}

StringMap NetworkManager::attributes() const {
    StringMap out;
    for (const auto& [name, version] : cni_.versions()) {
        out["plugins.cni.version." + name] = version;
    }
    return out;
}

void NetworkManager::add_facts(model::Node& node) const {
    auto& resources = node.node_resources.ensure();
    if (::geteuid() == 0 && has_firewall_tool() && bridge_subnets(bridge_config(options_))) {
        node.attributes["nomad.bridge.hairpin_mode"] = options_.bridge_hairpin ? "true" : "false";
        resources.node_networks.push_back({.mode = "bridge"});
        model::NetworkResource legacy;
        legacy.mode = "bridge";
        resources.networks.push_back(std::move(legacy));
    }
    for (const std::string& file :
         io::list_directory(options_.cni_config_dir).value_or(std::vector<std::string>{})) {
        const auto text = io::read_user_text(options_.cni_config_dir + "/" + file);
        if (!text) {
            continue;
        }
        if (const auto list = parse_cni(*text)) {
            model::NodeNetworkResource network;
            network.mode = "cni/" + list->name;
            network.device = "cni/" + list->name;
            resources.node_networks.push_back(std::move(network));
            model::NetworkResource legacy;
            legacy.mode = "cni/" + list->name;
            resources.networks.push_back(std::move(legacy));
        }
    }
}

}  // namespace nl::drivers
