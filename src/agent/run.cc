#include "agent/agent.h"
#include "agent/agent_main.h"
#include "agent/batch_queue/batch_queue_mode.h"
#include "agent/config/client_options.h"
#include "agent/config/config_file.h"
#include "agent/config/unused_settings.h"
#include "agent/fatal_error.h"
#include "agent/log_file.h"
#include "agent/config/features/managed_settings.h"
#include "agent/config/peer_roles.h"
#include "agent/managed_tls/rejection.h"
#include "agent/rejected_agent.h"
#include "agent/service_manager.h"
#include "agent/settings_sync.h"
#include "io/files.h"
#include "io/log.h"
#include "supervisor/launch.h"

#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iterator>

namespace nl::agent {
namespace {

/// How long leadership may take to move and running work to settle before the process ends (the
/// batch queue's drain window).
constexpr Duration kLeaveGrace = seconds(3);

/// Blocked in every thread, taken by the main one.
sigset_t watched_signals() {
    sigset_t set;
    sigemptyset(&set);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        sigaddset(&set, number);
    }
    return set;
}

int say(const Error& error) {
    std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, error.message.c_str());
    return 1;
}

void stop_at_once(const Error& error) {
    // After a failed write or sync nothing that this process knows may be trusted or acknowledged.
    io::log_error("server", "fatal server error: {}", error.message);
    std::fprintf(
        stderr, "%s: fatal server error: %s\n", program_invocation_short_name, error.message.c_str()
    );
    std::fflush(stderr);
    std::_Exit(1);
}

/// False: said why not.
bool set_up_log(const Config& config) {
    io::LogOptions options;
    options.level =
        io::parse_log_level(config.log_level.value_or("INFO")).value_or(io::LogLevel::Info);
    options.format = config.log_json.value_or(false) ? io::LogFormat::Json : io::LogFormat::Text;
    io::log_setup(options);
    for (const auto& begun : {log_to_file(config), log_to_syslog(config)}) {
        if (!begun) {
            say(begun.error());
            return false;
        }
    }
    return true;
}

/// Whether the signal asks the agent to leave the cluster and not only to end.
bool leaves(const Config& config, int number) {
    return (number == SIGINT ? config.leave_on_interrupt : config.leave_on_terminate)
        .value_or(false);
}

/// The same program with the same arguments takes this process over, so that whoever started it
/// sees no end. Returns only if that fails.
int start_again() {
    Bytes line = io::read_file("/proc/self/cmdline").value_or("");
    std::vector<char*> words;
    for (std::size_t at = 0; at < line.size(); at += std::strlen(&line[at]) + 1) {
        words.push_back(&line[at]);
    }
    words.push_back(nullptr);
    std::fflush(nullptr);
    // By its path while it has one: the process is named after it.
    char* path = ::realpath("/proc/self/exe", nullptr);
    ::execv(path != nullptr ? path : "/proc/self/exe", words.data());
    const std::string why = std::strerror(errno);
    std::free(path);
    return say({ErrorCode::Unavailable, "failed to restart the agent: " + why});
}

/// A server goes on without its node where the kernel is too old for one.
void leave_out_unfit_node(Config& config) {
    const auto is_on = [](const auto& part) { return part && part->enabled.value_or(false); };
    const auto fit = supervisor::check_kernel();
    if (!fit && is_on(config.server) && is_on(config.client)) {
        io::log_warn("agent", "{}: running as a server only", fit.error().message);
        config.client->enabled = false;
    }
}

/// Runs until a signal asks to stop.
int wait_and_leave(Agent& agent, const Config& config, const std::function<void()>& reload) {
    notify_service_manager(ServiceState::Ready);
    const sigset_t set = watched_signals();
    while (true) {
        int number = 0;
        if (sigwait(&set, &number) != 0) {
            continue;
        }
        if (number == SIGHUP && agent.is_rejected()) {
            agent.stop({});
            return start_again();
        }
        if (number == SIGHUP && (agent.has_moved() || agent.has_new_settings())) {
            agent.stop(kLeaveGrace);
            return start_again();
        }
        if (number == SIGHUP) {
            notify_service_manager(ServiceState::Reloading);
            reload();
            notify_service_manager(ServiceState::Ready);
            continue;
        }
        notify_service_manager(ServiceState::Stopping);
        const char* name = number == SIGINT ? "SIGINT" : "SIGTERM";
        bool again = false;
        const auto hurried = [&] {
            const timespec now{};
            const int next = sigtimedwait(&set, nullptr, &now);
            again = again || next == SIGINT || next == SIGTERM;
            return again;
        };
        if (leaves(config, number)) {
            io::log_info(
                "agent", "caught signal {}: leaving the cluster; send it again to exit immediately", name
            );
            agent.leave(hurried);
        } else {
            io::log_info("agent", "caught signal {}: handing over and stopping", name);
            agent.finish_stops(hurried);
        }
        agent.stop(kLeaveGrace);
        io::log_info("agent", "stopped");
        return 0;
    }
}

/// The process stays, because a service manager would start it again.
int run_rejected(Agent::Options options, const std::string& reason) {
    io::log_error("agent", "{}", reason);
    // `install` waits for this file. It is empty because the agent has no API.
    const std::string addresses = cluster_files(options.config).address();
    static_cast<void>(io::write_file_atomic(addresses, "", 0644));
    notify_service_manager(ServiceState::Ready);
    if (const auto stopped = shut_down_rejected_node(std::move(options)); !stopped) {
        return say(stopped.error());
    }
    io::log_info("agent", "this machine takes no further part in the cluster; its data is intact");
    const sigset_t set = watched_signals();
    for (int number = 0; number != SIGINT && number != SIGTERM;) {
        sigwait(&set, &number);
    }
    static_cast<void>(io::remove_file(addresses));
    return 0;
}

Result<std::optional<io::TlsOptions>> rpc_tls(const Config& c) {
    if (!c.tls || !c.tls->rpc.value_or(false)) {
        return std::nullopt;
    }
    io::TlsOptions out;
    out.ca_file = c.tls->ca_file.value_or("");
    out.cert_file = c.tls->cert_file.value_or("");
    out.key_file = c.tls->key_file.value_or("");
    out.require_client_certificate = true;
    out.live = true;
    if (c.tls->verify_server_hostname.value_or(false)) {
        out.expected_name = server_name(c.region.value_or("global"));
    }
    return out;
}

std::optional<io::http::TlsOptions> http_tls(const Config& c) {
    if (!c.tls || !c.tls->http.value_or(false)) {
        return std::nullopt;
    }
    return io::http::TlsOptions{
        .ca_file = c.tls->ca_file.value_or(""),
        .cert_file = c.tls->cert_file.value_or(""),
        .key_file = c.tls->key_file.value_or(""),
        .verify_client = c.tls->verify_https_client.value_or(false),
        .only_tls13 = c.tls->tls_min_version.value_or("") == "tls13",
        .cipher_suites = split_list(c.tls->tls_cipher_suites.value_or(""))
    };
}

/// Errors: InvalidArgument, if others could not connect to such an address.
Result<void> check_advertised(const std::string& address) {
    const std::size_t colon = address.rfind(':');
    const std::string port = colon == std::string::npos ? "" : address.substr(colon + 1);
    const bool is_port = !port.empty() && port.size() <= 5 &&
                         port.find_first_not_of("0123456789") == std::string::npos &&
                         std::strtoul(port.c_str(), nullptr, 10) - 1 < 65535;
    if (colon == 0 || !is_port) {
        return fail(
            ErrorCode::InvalidArgument,
            "--advertise-addr: \"{}\" is not of the form host:port, as in 10.0.0.1:50051",
            address
        );
    }
    return {};
}

/// "2:host:port,3:host:port" and this server.
Result<raft::Membership> founders(const ServerArgs& args, const std::string& advertise) {
    NL_TRY_VOID(check_advertised(advertise));
    raft::Membership out;
    // The founders' ids and nothing else name this cluster, so that all of them come to the same.
    Rng rng(0x6e6f6d61642d6c74ULL);
    out.cluster = Uuid::random(rng);
    raft::Member self{
        .id = ServerId(args.node_id),
        .voter = true,
        .name = fmt::format("node{}", args.node_id),
        .address = advertise
    };
    out.put(std::move(self));
    std::string_view rest = args.peers;
    while (!rest.empty()) {
        const std::size_t comma = rest.find(',');
        std::string_view item = rest.substr(0, comma);
        rest = comma == std::string_view::npos ? std::string_view() : rest.substr(comma + 1);
        while (!item.empty() && item.front() == ' ') {
            item.remove_prefix(1);
        }
        const std::size_t colon = item.find(':');
        const std::string number(item.substr(0, colon));
        const bool is_number = !number.empty() && number.size() < 16 &&
                               number.find_first_not_of("0123456789") == std::string::npos;
        if (colon == std::string_view::npos || !is_number ||
            item.find(':', colon + 1) == std::string_view::npos) {
            return fail(
                ErrorCode::InvalidArgument,
                "--peers: \"{}\" is not of the form id:host:port, as in 2:127.0.0.1:50052",
                item
            );
        }
        const ServerId id(std::strtoull(number.c_str(), nullptr, 10));
        if (id == raft::kNobody || out.find(id) != nullptr) {
            return fail(
                ErrorCode::InvalidArgument, "--peers: server ID {} is duplicated or 0", id
            );
        }
        out.put(
            {.id = id,
             .voter = true,
             .name = fmt::format("node{}", id),
             .address = std::string(item.substr(colon + 1))}
        );
    }
    return out;
}

/// In the form of Nomad's, whose last line scripts wait for.
void say_started(const Config& config, const Agent& agent) {
    const auto line = [](const char* name, const std::string& value) {
        std::printf("%22s: %s\n", name, value.c_str());
    };
    const auto is_on = [](const auto& part) { return part && part->enabled.value_or(false); };
    const bool tls = config.tls && config.tls->http.value_or(false);
    const Addresses& bound = agent.addresses();
    const auto show = [&](const std::string& http, const std::string& rpc, const std::string& serf
                      ) {
        return is_on(config.server) ? fmt::format("HTTP: {}; RPC: {}; Serf: {}", http, rpc, serf)
                                    : fmt::format("HTTP: {}", http);
    };
    std::printf("==> Nomad agent configuration:\n\n");
    line(
        "Advertise Addrs", show(agent.http_advertised(), agent.rpc_address(), bound.advertise_serf)
    );
    line(
        "Bind Addrs",
        show(
            fmt::format("[{}]", fmt::join(agent.http_addresses(), " ")),
            with_bound_port(bound.rpc, agent.rpc_address()),
            bound.serf
        )
    );
    line("Client", is_on(config.client) ? "true" : "false");
    line("Log Level", config.log_level.value_or("INFO"));
    line(
        "Region",
        fmt::format(
            "{} (DC: {})", config.region.value_or("global"), config.datacenter.value_or("dc1")
        )
    );
    line("Server", is_on(config.server) ? "true" : "false");
    line("UI", fmt::format("http{}://{}/ui/", tls ? "s" : "", agent.http_advertised()));
    const std::string commit = *revision() == '\0' ? "" : fmt::format(", commit {}", revision());
    line("Version", fmt::format("{} (nomad-lite {}{})", kNomadVersion, kVersion, commit));
    std::printf("\n==> Nomad agent started! Log data will stream in below:\n\n");
    std::fflush(stdout);
}

/// Checks that the agent could start again with its files as they are now.
Result<void> check_config_files(const AgentArgs& args) {
    NL_TRY(const Config files, load_config(args.config_paths));
    return check_config(merge(merge(args.dev ? dev_config() : Config{}, files), args.flags));
}

Result<std::unique_ptr<Agent>> start_with_settings(Agent::Options options) {
    std::unique_ptr<Agent> agent;
    NL_TRY_VOID(options.settings->start([&](Config combined) -> Result<void> {
        options.config = with_managed_tls(std::move(combined));
        NL_TRY(agent, Agent::start(options));
        return {};
    }));
    return agent;
}

}  // namespace

int run_agent(const AgentArgs& args) {
    // Who starts the agent does not decide who may read what it makes.
    ::umask(022);
    Config config = args.dev ? dev_config() : Config{};
    TextList warnings;
    const auto files = load_config(args.config_paths, warnings);
    if (!files) {
        return say(files.error());
    }
    config = merge(merge(config, *files), args.flags);
    if (args.dev) {
        // Whatever a file says: -dev is a server and a client.
        config.server.ensure().enabled = true;
        config.client.ensure().enabled = true;
    }
    if (const auto checked = check_config(config); !checked) {
        return say(checked.error());
    }
    config = with_managed_tls(std::move(config));
    const auto tls = rpc_tls(config);
    if (!tls) {
        return say(tls.error());
    }
    if (!set_up_log(config)) {
        return 1;
    }
    const sigset_t set = watched_signals();
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    signal(SIGPIPE, SIG_IGN);
    init_service_manager();
    leave_out_unfit_node(config);

    Agent::Options options;
    options.config_paths = args.config_paths;
    options.dev = args.dev;
    options.rpc_tls = *tls;
    options.http_tls = http_tls(config);
    const std::string data_dir = config.data_dir.value_or("");
    options.on_fatal = [data_dir](const Error& error) {
        store_fatal_error(data_dir, error.message);
        stop_at_once(error);
    };
    if (const std::string reason = stored_rejection(config); !reason.empty()) {
        options.config = config;
        return run_rejected(std::move(options), reason);
    }
    options.settings = std::make_shared<SettingsSync>(config, [args] {
        return check_config_files(args);
    });
    const auto agent = start_with_settings(std::move(options));
    if (!agent) {
        store_fatal_error(data_dir, agent.error().message);
        return say(agent.error());
    }
    clear_fatal_error(data_dir);
    say_started(config, **agent);
    std::ranges::move(unused_in(*files), std::back_inserter(warnings));
    for (const std::string& line : warnings) {
        io::log_warn("agent", "{}", line);
    }
    return wait_and_leave(**agent, config, [&] {
        const auto read = load_config(args.config_paths);
        if (!read) {
            io::log_error("agent", "failed to reload the configuration: {}", read.error().message);
            return;
        }
        const Config fresh =
            with_managed_tls(merge(merge(args.dev ? dev_config() : Config{}, *read), args.flags));
        const std::string level = fresh.log_level.value_or("INFO");
        if (const auto parsed = io::parse_log_level(level)) {
            io::log_set_level(*parsed);
        }
        const auto tls_now = rpc_tls(fresh);
        const auto reloaded = tls_now ? (*agent)->reload_tls(*tls_now, http_tls(fresh))
                                      : std::unexpected(tls_now.error());
        if (!reloaded) {
            io::log_error("agent", "failed to reload the certificates; keeping the current ones: {}", reloaded.error().message);
        }
        (*agent)->reload_audit(fresh);
        (*agent)->reload_vaults(fresh);
        (*agent)->reload_logs(fresh);
        (*agent)->reload_replication(fresh);
        io::log_info("agent", "configuration reloaded; log level {}", level);
    });
}

int run_server(const ServerArgs& args) {
    ::umask(022);
    if (args.node_id == 0) {
        return say({ErrorCode::InvalidArgument, "--node-id must be at least 1"});
    }
    const std::string advertise =
        args.advertise_addr.empty() ? fmt::format("127.0.0.1:{}", args.port) : args.advertise_addr;
    const auto membership = founders(args, advertise);
    if (!membership) {
        return say(membership.error());
    }
    Config config;
    config.name = fmt::format("node{}", args.node_id);
    config.bind_addr = "127.0.0.1";
    config.log_level = "INFO";
    config.server.ensure().enabled = true;
    config.client.ensure().enabled = true;
    config.client->meta["nomad_lite.server_id"] = fmt::format("{}", args.node_id);
    config.plugin["raw_exec"].config["enabled"] = true;
    if (!args.data_dir.empty()) {
        config.data_dir = args.data_dir;
        // A relative path is relative to where the command was typed.
        if (!args.data_dir.starts_with('/')) {
            char* here = realpath(".", nullptr);
            config.data_dir = std::string(here != nullptr ? here : ".") + "/" + args.data_dir;
            free(here);
        }
    }
    if (!set_up_log(config)) {
        return 1;
    }
    const sigset_t set = watched_signals();
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    signal(SIGPIPE, SIG_IGN);
    init_service_manager();

    const auto start = [&](bool with_tls) {
        Agent::Options options;
        options.config = config;
        options.on_fatal = &stop_at_once;
        if (with_tls) {
            options.rpc_tls = io::TlsOptions{
                .ca_file = args.ca_cert,
                .cert_file = args.cert,
                .key_file = args.key,
                .require_client_certificate = !args.ca_cert.empty(),
                .expected_name = "nomad-lite-cluster",
                .live = true
            };
        }
        // With TLS the port may face the network, without it stays on loopback unless the
        // advertised address says otherwise.
        const bool loopback = advertise.starts_with("127.") || advertise.starts_with("localhost");
        options.mode = batch_queue_mode({
            .id = ServerId(args.node_id),
            .initial_members = *membership,
            .listen = fmt::format("{}:{}", loopback ? "127.0.0.1" : "0.0.0.0", args.port),
            .advertise = advertise,
            .dashboard = args.dashboard_port == 0
                             ? ""
                             : fmt::format(
                                   "127.0.0.1:{}", args.dashboard_port < 0 ? 0 : args.dashboard_port
                               ),
            .image = args.image
        });
        return Agent::start(std::move(options));
    };
    auto agent = start(args.tls);
    if (!agent && args.tls && args.allow_insecure &&
        agent.error().code == ErrorCode::InvalidArgument) {
        io::log_warn(
            "agent", "starting WITHOUT TLS because --allow-insecure is set: {}", agent.error().message
        );
        agent = start(false);
    }
    if (!agent) {
        return say(agent.error());
    }
    std::printf(
        "nomad-lite server %llu: gRPC on %s\n",
        static_cast<unsigned long long>(args.node_id),
        advertise.c_str()
    );
    for (const std::string& address : (*agent)->http_addresses()) {
        std::printf("dashboard on http://%s\n", address.c_str());
    }
    std::fflush(stdout);
    return wait_and_leave(**agent, config, [] {});
}

}  // namespace nl::agent
