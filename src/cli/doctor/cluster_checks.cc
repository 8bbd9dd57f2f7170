#include "cli/doctor/cluster_checks.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/node_state_directory.h"
#include "agent/managed_tls/cluster_calls.h"
#include "cli/backup/uncovered_mounts.h"
#include "cli/cluster/rotate_ca.h"
#include "cli/doctor/kept_files.h"
#include "cli/doctor/port_probe.h"
#include "cli/doctor/refusals.h"
#include "cli/doctor/static_ports.h"
#include "cli/output/problem_view.h"
#include "cli/requests/wait.h"
#include "drivers/diagnosis/machine_checks.h"
#include "install/agent_files.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "model/node_mounts.h"
#include "wire/value_json.h"

#include <algorithm>
#include <ctime>
#include <map>

namespace nl::cli {
namespace {

constexpr std::size_t kDoctorNodesMax = 32;
constexpr std::size_t kDoctorProbesMax = 128;
/// An agent that has just started needs a moment.
constexpr Duration kNodeConnectsWithin = seconds(3);
/// A refused node looks connected for a moment at each attempt, so a session must last this long.
constexpr int kNodeSessionPolls = 3;
constexpr Duration kNodeSessionPoll = milliseconds(150);
constexpr Duration kClockOffsetMax = seconds(10);

enum class PeerPort : unsigned char { ServerRpc, ServerHttp, NodeTasks };

std::string service_command(std::string_view action, std::string_view service) {
    return io::exists("/run/openrc") ? fmt::format("sudo rc-service {} {}", service, action)
                                     : fmt::format("sudo systemctl {} {}", action, service);
}

class ClusterChecks {
public:
    ClusterChecks(Context& context, const agent::Config& config, DoctorReport& report)
        : context_(context), config_(config), report_(report) {}

    void run() {
        add_configured_servers();
        if (check_agent()) {
            check_servers();
            check_node_session();
            check_nodes();
            check_certificates();
            check_store();
            check_backup_coverage();
            check_backup_consistency();
            add_conditions();
            const Value network = get({"network"}).value_or(Value());
            for (const Doc problem : Doc(network)["Problems"].list()) {
                report_.problems.push_back({"private-network", problem.text()});
            }
        }
        check_peer_ports();
    }

private:
    Result<Value> get(const ApiPath& path, Query query = {}) {
        NL_TRY(Api* const api, context_.api());
        return api->get(path, std::move(query));
    }

    /// Returns null, and records that `what` was skipped, if the request fails.
    Value get_or_skip(const ApiPath& path, std::string_view what) {
        auto response = get(path);
        if (!response) {
            const bool denied = response.error().code == ErrorCode::PermissionDenied;
            report_.skipped.push_back(fmt::format(
                "{} ({})",
                what,
                denied ? "set NOMAD_TOKEN to a management token" : response.error().message
            ));
        }
        return std::move(response).value_or(Value());
    }

    void add_error(const char* name, std::string message, std::string fix = "") {
        report_.problems.push_back({name, std::move(message), std::move(fix), true});
    }

    /// These are known even if the agent is not running.
    void add_configured_servers() {
        if (config_.managed_tls) {
            for (const auto& server : agent::read_known_servers(agent::cluster_files(config_))) {
                // An entry without an RPC address is from the invitation, and may be outdated.
                if (!server.rpc.empty()) {
                    peers_.emplace(server.rpc, PeerPort::ServerRpc);
                    peers_.emplace(server.http, PeerPort::ServerHttp);
                }
            }
        } else if (config_.client) {
            for (const std::string& server : config_.client->servers) {
                if (server.find_first_of("={") == std::string::npos) {
                    peers_.emplace(
                        agent::with_default_port(server, agent::kRpcPort), PeerPort::ServerRpc
                    );
                }
            }
        }
    }

    /// Returns true if the cluster can be queried.
    bool check_agent() {
        report_.checked.emplace_back("the agent");
        const auto leader = get({"status", "leader"});
        if (leader && !Doc(*leader).text().empty()) {
            return true;
        }
        if (leader || leader.error().code == ErrorCode::Internal ||
            leader.error().code == ErrorCode::Aborted) {
            add_error(
                "leader",
                "The agent cannot reach a leader. A majority of the servers must be running and "
                "connected."
            );
            // A node that the servers refuse may have none to ask, although they have a leader.
            if (!config_.server) {
                check_node_session();
            }
        } else {
            // A restart does not help while such a cause remains.
            const bool has_cause = std::ranges::any_of(report_.problems, [](const auto& problem) {
                return problem.name == "fatal-error" || problem.name == "disk-read-only";
            });
            add_error(
                "agent",
                fmt::format("The agent does not respond: {}", leader.error().message),
                has_cause ? "" : service_command("restart", "nomad-lite")
            );
        }
        return false;
    }

    void check_servers() {
        const Value addresses = get_or_skip({"status", "peers"}, "the list of servers");
        for (const Doc address : Doc(addresses).list()) {
            peers_.emplace(address.text(), PeerPort::ServerRpc);
        }
    }

    /// Adds the cluster's list of conditions, except those that were just checked directly.
    void add_conditions() {
        const auto api = context_.api();
        const auto overview = api ? (*api)->get({"overview"}, {{"namespace", "*"}, {"hours", "0"}})
                                  : Result<Value>(std::unexpected(api.error()));
        if (!overview) {
            const bool denied = overview.error().code == ErrorCode::PermissionDenied;
            report_.skipped.push_back(fmt::format(
                "the cluster's conditions ({})",
                denied ? "set NOMAD_TOKEN to a management token" : overview.error().message
            ));
            return;
        }
        report_.checked.emplace_back("the cluster's conditions");
        for (const Doc subject : Doc(*overview)["Problems"].list()) {
            const Doc verdict = subject["Verdict"];
            const std::string kind = subject["Kind"].text();
            const std::string cause = verdict["Cause"].text();
            const bool is_local =
                !local_node_.empty() && subject["ID"].text().starts_with(local_node_);
            if (is_local &&
                (kind == "machine" || cause == "driver-broken" || cause == "node-disk-full")) {
                continue;
            }
            report_.problems.push_back(
                {cause == "server-down" ? "server-failed" : cause,
                 fmt::format(
                     "The {} \"{}\" is {}: {}. {}",
                     kind == "link" ? "link of" : kind,
                     subject["Name"].text(),
                     verdict["Word"].text(),
                     verdict["Reason"].text(),
                     verdict["Help"].text()
                 ),
                 "",
                 // The exit code is about this machine and the servers that it depends on.
                 kind == "server" || kind == "cluster" || kind == "backup"}
            );
        }
    }

    void check_certificates() {
        const auto api = context_.api();
        // A cluster without `managed_tls` rejects this request.
        const Value status = api ? (*api)->get_for_display({"cluster", "ca"}) : Value();
        for (std::string& warning : describe_copied_certificates(status)) {
            report_.problems.push_back({"copied-certificate", std::move(warning)});
        }
    }

    void check_store() {
        const Value store = get({"operator", "store"}).value_or(Value());
        const auto api = context_.api();
        if (Doc(store)["Kind"].text() != "s3" || !api) {
            return;
        }
        const auto tested = (*api)->put({"operator", "store", "test"});
        if (!tested) {
            report_.skipped.push_back(fmt::format("the S3 store ({})", tested.error().message));
            return;
        }
        report_.checked.emplace_back("the S3 store");
        if (const std::string warning = Doc(*tested)["Warning"].text(); !warning.empty()) {
            report_.problems.push_back({"store-clock", warning});
        }
        if (const std::string problem = Doc(*tested)["Problem"].text(); !problem.empty()) {
            add_error(
                "store",
                fmt::format(
                    "The S3 store does not work: the leader {}. Remove that cause, or correct the "
                    "settings with `nomad-lite operator store apply`.",
                    problem
                )
            );
        }
    }

    void check_backup_coverage() {
        // Only an installed cluster has cluster backups.
        const Value status = config_.managed_tls
                                 ? get_or_skip({"cluster", "backup"}, "what backups cover")
                                 : get({"cluster", "backup"}).value_or(Value());
        if (Doc(status)["Schedule"].text().empty() && Doc(status)["Backups"].list().empty()) {
            return;
        }
        for (const std::string& mount : describe_uncovered_mounts(status)) {
            report_.problems.push_back({"not-backed-up", "No backup covers " + mount});
        }
    }

    void check_backup_consistency() {
        const auto api = context_.api();
        const auto volumes = api ? (*api)->find_if_allowed({"operator", "store", "inconsistent"})
                                 : std::unexpected(api.error());
        if (!volumes) {
            report_.skipped.push_back(
                fmt::format("the consistency of backups ({})", volumes.error().message)
            );
            return;
        }
        for (const Doc volume : Doc(*volumes).list()) {
            const std::string ns = volume["Namespace"].text();
            const std::string age = context_.ago(volume["LastConsistentTime"]);
            report_.problems.push_back(
                {"inconsistent-backup",
                 fmt::format(
                     "The newest backup of the volume \"{}\"{} is inconsistent and has no dump: "
                     "{}. {}{}",
                     volume["Name"].text(),
                     ns == "default" ? "" : fmt::format(" in namespace \"{}\"", ns),
                     volume["Reason"].text(),
                     age.empty() ? "The volume has no consistent backup."
                                 : fmt::format("Its last consistent backup was made {}.", age),
                     volume["FileByFile"].flag()
                         ? " Such backups are accepted, so no alert is sent."
                         : ""
                 )}
            );
        }
    }

    void check_defaults(const Value& node) {
        const auto api = context_.api();
        // Without a configuration, the agent that responds is not the one that `config_` describes.
        if (!api || !config_.data_dir) {
            return;
        }
        const auto needs = node.is_null()
                               ? api::JobNeeds()
                               : needs_on_this_machine(**api, config_, *config_.data_dir, node);
        if (!needs) {
            report_.skipped.push_back(
                fmt::format("what the registered jobs need ({})", needs.error().message)
            );
        }
        std::ranges::move(
            refusals_on_this_machine(
                config_, *config_.data_dir, {.needs = needs.value_or(api::JobNeeds())}
            ),
            std::back_inserter(report_.problems)
        );
        const Value settings = (*api)->get_for_display({"cluster", "settings"});
        if (!Doc(settings)["Settings"]["docker"]["volumes"].flag()) {
            return;
        }
        const auto all = jobs_that_may_start(**api).and_then([](const auto& jobs) {
            return needs_on_node(jobs, Value());
        });
        if (all && !all->kinds.contains(fmt::format("{} docker", api::need::kHostPath))) {
            report_.problems.push_back(
                {"docker-volumes",
                 "The setting docker.volumes lets every job mount the nodes' files, and no "
                 "registered job needs it.",
                 "nomad-lite cluster settings set docker.volumes=false"}
            );
        }
    }

    void check_nodes() {
        const Value self = get({"agent", "self"}).value_or(Value());
        const std::string local = Doc(self)["stats"]["client"]["node_id"].text();
        local_node_ = local;
        const Value own = local.empty() ? read_node_with_its_secret()
                                        : get_or_skip({"node", local}, "this node's status");
        if (!own.is_null()) {
            check_local_node(own);
        }
        check_defaults(own);
        const Value nodes = get_or_skip({"nodes"}, "drivers and the ports of other nodes");
        std::size_t count = 0;
        for (const Doc stub : Doc(nodes).list()) {
            const std::string id = stub["ID"].text();
            if (id == local || stub["Status"].text() != "ready") {
                continue;
            }
            if (++count > kDoctorNodesMax) {
                report_.skipped.push_back(fmt::format("nodes after the first {}", kDoctorNodesMax));
                break;
            }
            const Value node = get({"node", id}).value_or(Value());
            const std::string host = Doc(node)["Attributes"]["unique.network.ip-address"].text();
            const std::int64_t port = Doc(node)["NodeResources"]["MaxDynamicPort"].integer();
            if (!host.empty() && !agent::is_loopback_ip(host) && port > 0) {
                peers_.emplace(agent::join_host(host, port), PeerPort::NodeTasks);
            }
        }
    }

    /// The servers may answer requests, and still refuse this node, which then is in none of their
    /// lists.
    void check_node_session() {
        const auto api = context_.api();
        std::string problem;
        int healthy = 0;
        const WaitOptions options{.timeout = kNodeConnectsWithin, .interval = kNodeSessionPoll};
        for (Wait wait(context_.env(), nullptr, options); api && wait.next_round();) {
            const auto reply = (*api)->exchange("GET", {"agent", "health"}, {}, "");
            if (!reply) {
                report_.skipped.push_back(
                    fmt::format("this node's session ({})", reply.error().message)
                );
                return;
            }
            const Value health = wire::parse_json(reply->body).value_or(Value());
            const Doc client = Doc(health)["client"];
            healthy = client["ok"].flag() ? healthy + 1 : 0;
            if (client.is_null() || healthy == kNodeSessionPolls) {
                return;
            }
            problem = healthy == 0 ? client["message"].text() : problem;
        }
        if (!problem.empty()) {
            add_error("not-connected", fmt::format("This node gets no work: {}.", problem));
        }
    }

    /// A machine without a server has no token, but root can act as its node. That secret must not
    /// go to an address that the user has chosen.
    Value read_node_with_its_secret() {
        const auto api = context_.api();
        const bool is_local =
            !context_.flags().given("address") && !context_.env().variable("NOMAD_ADDR");
        if (!api || !is_local || !(*api)->settings().token.empty() || !config_.managed_tls ||
            !config_.client) {
            return {};
        }
        const std::string state =
            agent::node_state_directory(*config_.client, config_.data_dir.value_or(""));
        const std::string secret = install::read_first_line(state + "/secret-id");
        const std::string id = install::read_first_line(state + "/client-id");
        if (id.empty() || secret.empty()) {
            return {};
        }
        const auto reply =
            expect_ok((*api)->exchange("GET", {"node", id}, {}, "", {{"X-Nomad-Token", secret}}));
        return reply ? wire::parse_json(reply->body).value_or(Value()) : Value();
    }

    void check_local_node(const Value& node) {
        const std::string id = Doc(node)["ID"].text();
        const Value allocations =
            get({"node", id, "allocations"}, {{"running", "true"}}).value_or(Value());
        const Value team = has_faulty_mounts(node)
                               ? get_or_skip({"submitter", "settings"}, "the team's mounts")
                               : Value();
        for (model::NodeProblem& problem : problems_of_node(node, allocations, team)) {
            // The node's other problems were just checked directly, and may already be fixed.
            const bool needs_agent =
                problem.name == "old-address" || problem.name == "devices" ||
                problem.name == "bridge-rules" || problem.name == "load-balancer" ||
                problem.name == "clear-text" || problem.name == "open-site-ports" ||
                problem.name.starts_with("docker-disk") || problem.name == "docker-registries" ||
                problem.name.ends_with("-listener") || problem.name == model::kDiskFullProblem ||
                problem.name == model::kCardsProblem ||
                problem.name == model::kHealthCheckProblem || problem.name == model::kMountsProblem;
            if (needs_agent &&
                std::ranges::count(report_.problems, problem.name, &model::NodeProblem::name) ==
                    0) {
                report_.problems.push_back(std::move(problem));
            }
        }
        if (auto blocked = check_static_ports(allocations)) {
            report_.problems.push_back(std::move(*blocked));
        }
        for (const auto& [name, volume] : Doc(node)["HostVolumes"].map()) {
            check_kept_files(name, Doc(volume)["Path"].text(), report_);
        }
        for (const auto& [name, value] : Doc(node)["Drivers"].map()) {
            const Doc driver(value);
            const bool is_broken = driver["Detected"].flag();
            const bool has_dockerd = name == "docker" && !io::find_program("dockerd").empty();
            if (!driver["Healthy"].flag() && (is_broken || has_dockerd)) {
                report_.problems.push_back(
                    {"driver",
                     fmt::format(
                         "The {} driver is unavailable: {}",
                         name,
                         driver["HealthDescription"].text()
                     ),
                     has_dockerd ? service_command("start", "docker") : "",
                     is_broken}
                );
            }
        }
    }

    void check_peer_ports() {
        std::vector<std::string> addresses;
        for (const auto& [address, kind] : peers_) {
            if (addresses.size() < kDoctorProbesMax) {
                addresses.push_back(address);
            }
        }
        const std::vector<PortState> states = probe_ports(addresses);
        bool compared_clocks = false;
        for (std::size_t i = 0; i < addresses.size(); ++i) {
            const PeerPort kind = peers_.at(addresses[i]);
            report_port(addresses[i], kind, states[i]);
            if (kind == PeerPort::ServerHttp && states[i] == PortState::Open) {
                // A wrong clock makes certificates invalid. The request has no token.
                HttpOptions server;
                server.address = "https://" + addresses[i];
                server.tls_skip_verify = true;
                compared_clocks |= compare_clock(server);
            }
        }
        if (!addresses.empty()) {
            report_.checked.push_back(
                fmt::format("connections to the cluster's ports ({})", addresses.size())
            );
        }
        if (compared_clocks) {
            report_.checked.emplace_back("the clock");
        } else {
            report_.skipped.emplace_back("the clock (no other server's API is known and reachable)"
            );
        }
    }

    void report_port(const std::string& address, PeerPort kind, PortState state) {
        constexpr const char* kAdvice =
            "Run `nomad-lite doctor` there, and check your provider's firewall.";
        if (state == PortState::UnknownHost) {
            add_error(
                "server-name",
                fmt::format(
                    "The server name {} does not resolve. Add it to DNS or /etc/hosts.",
                    agent::host_of(address)
                )
            );
        } else if (kind != PeerPort::NodeTasks && state != PortState::Open) {
            const char* const what =
                state == PortState::Refused ? "refuses connections" : "is unreachable";
            add_error(
                "server-port", fmt::format("The server at {} {}. {}", address, what, kAdvice)
            );
        } else if (state == PortState::Unreachable) {
            report_.problems.push_back(
                {"node-port",
                 fmt::format(
                     "The dynamic ports of the node at {} are unreachable. {}",
                     agent::host_of(address),
                     kAdvice
                 )}
            );
        }
    }

    /// Compares the clock with the Date header of a response. Returns false if there is none.
    bool compare_clock(const HttpOptions& server) {
        const Environment& env = context_.env();
        const auto http = env.connect_http(server);
        if (!http) {
            return false;
        }
        const WallTime before = env.now();
        const auto response = (*http)->send({"GET", "/v1/agent/health", {}, ""});
        const WallTime after = env.now();
        std::tm date{};
        if (!response ||
            ::strptime(response->header("date").c_str(), "%a, %d %b %Y %T", &date) == nullptr) {
            return false;
        }
        const std::int64_t remote = ::timegm(&date);
        const std::int64_t ahead = before.unix_ns / seconds(1).ns - remote;
        const std::int64_t behind = remote - after.unix_ns / seconds(1).ns;
        if (std::max(ahead, behind) > kClockOffsetMax.ns / seconds(1).ns) {
            add_error(
                "clock",
                fmt::format(
                    "This machine's clock is {} seconds {} that of {}. Enable time synchronization "
                    "on both.",
                    std::max(ahead, behind),
                    ahead > 0 ? "ahead of" : "behind",
                    server.address
                ),
                io::exists("/run/systemd/system") ? "sudo timedatectl set-ntp true"
                                                  : drivers::package_install_command("chrony")
            );
        }
        return true;
    }

    Context& context_;
    const agent::Config& config_;
    DoctorReport& report_;
    std::map<std::string, PeerPort> peers_;
    std::string local_node_;
};

}  // namespace

void check_cluster(Context& context, const agent::Config& config, DoctorReport& report) {
    ClusterChecks(context, config, report).run();
}

}  // namespace nl::cli
