#include "agent/managed_tls/managed_tls.h"

#include "agent/config/node_state_directory.h"
#include "agent/http/buffered_response.h"
#include "agent/managed_tls/advertised_address.h"
#include "agent/managed_tls/ca_files.h"
#include "api/cluster/ca_rotation.h"
#include "api/cluster/removed_machines.h"
#include "io/certificates.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <future>
#include <thread>

namespace nl::agent {
namespace {

constexpr Duration kManagedTick = seconds(1);
constexpr Duration kAddressCheckInterval = seconds(3);
/// The minimum time between renewal attempts, which bounds the load caused by a fast clock.
constexpr Duration kRenewalPause = seconds(3);
/// After a renewal whose certificate is not valid yet: this clock is behind the server's, and
/// another renewal would give the same result.
constexpr Duration kClockSkewPause = minutes(10);
/// Bounds on the server list refresh interval. A disconnected node uses the minimum.
constexpr Duration kServerRefreshMin = seconds(3);
constexpr Duration kServerRefreshMax = minutes(10);
/// How long servers may still accept a retired CA: one tick to notice, one second for gRPC to
/// reload its certificates, and a margin.
constexpr Duration kCaRetirementDelay = seconds(3);
constexpr Duration kFirstTokenTimeout = seconds(30);
constexpr Duration kFirstTokenPoll = milliseconds(10);

bool runs_server(const Config& config) {
    return config.server && config.server->enabled.value_or(false);
}

std::unexpected<Error> not_invited(const std::string& missing, bool server) {
    return fail(
        ErrorCode::FailedPrecondition,
        "managed_tls: {} is missing, so this machine has not joined a cluster as a {}: run the "
        "command that `nomad-lite cluster invite{}` prints on one of the servers",
        missing,
        server ? "server" : "node",
        server ? " -server" : ""
    );
}

std::vector<std::string> server_certificate_names(
    const Config& config, const HostInterfaces& host, const std::string& advertised
) {
    std::vector<std::string> out = reachable_addresses(host);
    char own[256] = {};
    ::gethostname(own, sizeof(own) - 1);
    out.insert(out.end(), {own, advertised});
    if (const auto now = resolve_addresses(config, host)) {
        out.push_back(host_of(now->advertise_http));
        out.push_back(host_of(local_address(now->http.front())));
    }
    out.insert(out.end(), config.managed_tls->names.begin(), config.managed_tls->names.end());
    std::erase_if(out, [](const std::string& name) { return !is_certifiable(name); });
    std::ranges::sort(out);
    out.erase(std::ranges::unique(out).begin(), out.end());
    return out;
}

}  // namespace

ManagedTls::ManagedTls(const Config& config, const Addresses& own)
    : config_(config),
      files_(cluster_files(config)),
      advertised_(host_of(own.advertise_rpc)),
      servers_(read_known_servers(files_)) {}

ManagedTls::~ManagedTls() {
    stop();
}

Result<std::unique_ptr<ManagedTls>> ManagedTls::open(const Config& config, const Addresses& own) {
    auto out = std::make_unique<ManagedTls>(config, own);
    if (runs_server(config)) {
        NL_TRY_VOID(out->open_ca());
        out->names_ = server_certificate_names(config, read_interfaces(), out->advertised_);
        NL_TRY_VOID(out->certify_server());
    } else if (!io::exists(out->files_.authority())) {
        return not_invited(out->files_.authority(), false);
    }
    NL_TRY(out->ca_, read_ca_files(out->files_));
    if (!out->ca_.ancestors.empty()) {
        // A crash may have interrupted the last switch.
        NL_TRY_VOID(write_ca_files(out->files_, out->ca_));
    }
    NL_TRY_VOID(out->plan_renewal());
    return out;
}

Result<void> ManagedTls::open_ca() {
    if (!io::exists(files_.authority()) && config_.server->bootstrap_expect == 1 &&
        servers_.empty()) {
        NL_TRY_VOID(io::make_directories(files_.directory, 0755));
        NL_TRY_VOID(LocalCa::found(files_));
        has_bootstrapped_ = true;
        io::log_info("agent", "created the cluster's CA: {}", files_.authority());
    }
    for (const std::string& file : {files_.authority(), files_.authority_key()}) {
        if (!io::exists(file)) {
            return not_invited(file, true);
        }
    }
    NL_TRY(
        authority_,
        LocalCa::open(
            files_,
            config_.region.value_or("global"),
            config_.managed_tls->certificate_ttl.value_or(kCertificateTtl)
        )
    );
    return {};
}

std::vector<std::string> ManagedTls::servers() const {
    std::vector<std::string> out;
    for (const KnownServer& one : servers_) {
        if (!one.rpc.empty()) {
            out.push_back(one.rpc);
        }
    }
    return out;
}

Result<void> ManagedTls::start(Hooks hooks) {
    hooks_ = std::move(hooks);
    const Instant end = io::now() + kFirstTokenTimeout;
    while (has_bootstrapped_ && !make_first_token() && io::now() < end) {
        std::this_thread::sleep_for(std::chrono::nanoseconds(kFirstTokenPoll.ns));
    }
    const std::string own = local_address(hooks_.http_listens);
    NL_TRY_VOID(io::write_file_atomic(
        files_.address(),
        fmt::format(
            "{}{}\nhttps://{}\n",
            own.starts_with("unix://") ? "" : "https://",
            own,
            hooks_.http_advertised
        ),
        0644
    ));
    loop_.start();
    loop_.must_post([this] { tick(); });
    return {};
}

void ManagedTls::stop() {
    // If this agent never started, the file may belong to another agent.
    if (!stopped_.exchange(true) && hooks_.pump != nullptr) {
        loop_.stop();
        static_cast<void>(io::remove_file(files_.address()));
    }
}

void ManagedTls::tick() {
    if (io::now() >= look_at_) {
        look_at_ = io::now() + kAddressCheckInterval;
        check_address_change();
    }
    // A certificate that is not valid yet was issued before the clock was set back.
    const bool is_due = io::wall_now() >= renew_at_ || io::wall_now() < valid_from_;
    if ((is_due || names_ != certified_) && io::now() >= retry_at_) {
        const auto renewed = renew();
        const bool is_behind = renewed && io::wall_now() < valid_from_;
        retry_at_ = io::now() + (is_behind ? kClockSkewPause : kRenewalPause);
        const std::string problem = renewed ? "" : renewed.error().message;
        if (is_behind) {
            io::log_warn(
                "agent",
                "the renewed certificate is valid only from {}: this machine's clock is behind the "
                "server's",
                to_rfc3339(valid_from_)
            );
        } else if (renewed) {
            io::log_info(
                "agent", "certificate renewed; the next renewal is due at {}", to_rfc3339(renew_at_)
            );
        } else if (problem != problem_ && !stopped_) {
            io::log_warn("agent", "failed to renew the certificate: {}", problem);
        }
        problem_ = problem;
    }
    if (authority_) {
        make_first_token();
        const auto latest = api::latest_ca(hooks_.pump->backend().context());
        if (latest && (ca_.is_rotating() || api::supersedes(*latest, ca_))) {
            follow_ca(*latest, false);
        }
    } else if (io::now() >= (hooks_.is_connected() ? ask_at_ : ask_unconnected_at_)) {
        refresh_server_list();
    }
    static_cast<void>(loop_.run_at(io::now() + kManagedTick, [this] { tick(); }));
}

Result<void> ManagedTls::renew() {
    if (authority_) {
        NL_TRY_VOID(certify_server());
    } else {
        NL_TRY(const NodeIdentity node, local_node());
        NL_TRY_VOID(try_each_server([&](const TrustedServer& server) {
            return renew_node_certificate(server, files_, node);
        }));
    }
    NL_TRY_VOID(hooks_.on_renewed());
    if (ca_.is_rotating()) {
        // Confirm the switch without waiting for the next poll.
        ask_at_ = {};
    }
    return plan_renewal();
}

Result<NodeIdentity> ManagedTls::local_node() const {
    if (!config_.client || !config_.client->enabled.value_or(false)) {
        return NodeIdentity{};
    }
    return node_identity(node_state_directory(*config_.client, *config_.data_dir));
}

void ManagedTls::follow_ca(const api::CaState& latest, bool needs_node_id) {
    if (api::supersedes(latest, ca_)) {
        if (const auto switched = switch_ca(latest); !switched) {
            io::log_warn("agent", "failed to switch to the new CA: {}", switched.error().message);
            return;
        }
    }
    if (!has_current_certificate(needs_node_id).value_or(false)) {
        renew_at_ = {};
    } else if (ca_.is_rotating()) {
        if (const auto confirmed = confirm_rotation(); !confirmed && !stopped_) {
            io::log_warn(
                "agent", "failed to confirm the CA rotation: {}", confirmed.error().message
            );
        }
    }
}

Result<void> ManagedTls::switch_ca(const api::CaState& next) {
    NL_TRY_VOID(write_ca_files(files_, next));
    NL_TRY_VOID(hooks_.on_renewed());
    if (authority_ && next.pin != ca_.pin) {
        authority_->replace(next);
    } else if (authority_) {
        // The API reports the rotation as complete as soon as `authority_` has this state.
        static_cast<void>(loop_.run_at(io::now() + kCaRetirementDelay, [this, next] {
            if (next.pin == ca_.pin) {
                authority_->replace(next);
            }
        }));
    }
    renew_at_ = next.pin == ca_.pin ? renew_at_ : WallTime{};
    ca_ = next;
    io::log_info(
        "agent",
        "the cluster's CA is {}; earlier CAs are {} trusted",
        ca_.pin,
        ca_.is_rotating() ? "still" : "no longer"
    );
    return {};
}

Result<bool> ManagedTls::has_current_certificate(bool needs_node_id) const {
    NL_TRY(const Bytes identity, io::read_file(files_.identity()));
    NL_TRY(const io::CertificateInfo own, io::read_certificate(identity));
    NL_TRY(const io::CertificateInfo ca, io::read_certificate(ca_.certificate));
    if (needs_node_id) {
        NL_TRY(const NodeIdentity node, local_node());
        if (std::ranges::count(own.dns_names, api::node_certificate_name(node.id)) == 0) {
            return false;
        }
    }
    return own.issuer == ca.common_name;
}

Result<void> ManagedTls::confirm_rotation() {
    NL_TRY(const NodeIdentity node, local_node());
    if (!authority_) {
        return try_each_server([&](const TrustedServer& server) {
            return confirm_ca_switch(server, files_, node, "");
        });
    }
    // The local listener may be a Unix socket, and the advertised address may be behind NAT.
    const std::string local = local_address(hooks_.http_listens);
    const TrustedServer self{
        local.starts_with("unix://") ? hooks_.http_advertised : local,
        files_.authority(),
        config_.region.value_or("global")
    };
    return confirm_ca_switch(
        self, files_, node, fmt::format("{}", hooks_.pump->backend().context().cluster.self)
    );
}

Result<void> ManagedTls::certify_server() {
    NL_TRY(const std::string identity, authority_->make_server_identity(names_));
    NL_TRY_VOID(io::write_file_atomic(files_.identity(), identity));
    certified_ = names_;
    return {};
}

Result<void> ManagedTls::plan_renewal() {
    NL_TRY(const Bytes identity, io::read_file(files_.identity()));
    NL_TRY(const io::CertificateInfo info, io::read_certificate(identity));
    const WallTime made = info.not_before + io::kCertificateBackdate;
    valid_from_ = info.not_before;
    lifetime_ = info.not_after - made;
    renew_at_ = made + lifetime_ / 3;
    return {};
}

bool ManagedTls::make_first_token() {
    ApiBackend& backend = hooks_.pump->backend();
    if (!backend.leader().self) {
        return false;
    }
    if (const state::Snapshot state = backend.context().state;
        !state || state.cluster_meta().acl_bootstrap_index != Index(0)) {
        return static_cast<bool>(state);
    }
    // Persist the token first, because losing a valid one would lock the operator out.
    const std::string kept = io::read_file(files_.token()).value_or("");
    std::string secret = kept.substr(0, kept.find('\n'));
    if (secret.empty() || !Uuid::parse(secret)) {
        secret = io::random_uuid().str();
        if (const auto written = write_admin_token(files_, secret); !written) {
            io::log_error(
                "agent", "failed to save the initial management token: {}", written.error().message
            );
            return false;
        }
    }
    api::Request request;
    request.method = "PUT";
    request.path = request.raw_path = "/v1/acl/bootstrap";
    request.body = fmt::format("{{\"BootstrapSecret\":\"{}\"}}", secret);
    const auto status = std::make_shared<std::promise<std::int64_t>>();
    auto answer = status->get_future();
    hooks_.pump->serve(
        std::move(request),
        std::make_shared<BufferedResponse>([status](const api::Response& response) {
            status->set_value(response.status);
        })
    );
    const auto waited = answer.wait_for(std::chrono::nanoseconds(kFirstTokenTimeout.ns));
    if (waited != std::future_status::ready || answer.get() != 200) {
        return false;
    }
    io::log_info("agent", "created the initial management token: {}", files_.token());
    return true;
}

void ManagedTls::check_address_change() {
    const HostInterfaces host = read_interfaces();
    if (authority_) {
        names_ = server_certificate_names(config_, host, advertised_);
    }
    const auto resolved = resolve_addresses(config_, host);
    const std::string now = resolved ? host_of(resolved->advertise_rpc) : advertised_;
    const bool seems_moved = agent::has_moved(host, advertised_, now);
    // Require two consecutive observations, because interfaces get their addresses gradually.
    if (std::exchange(seemed_moved_, seems_moved) && seems_moved && !moved_.exchange(true)) {
        io::log_warn(
            "agent",
            "this machine's address changed from {} to {}: restarting the agent; tasks keep "
            "running",
            advertised_,
            now
        );
        ::kill(::getpid(), SIGHUP);
    }
}

void ManagedTls::refresh_server_list() {
    ClusterTlsInfo facts;
    const auto asked = try_each_server([&](const TrustedServer& server) -> Result<void> {
        NL_TRY(facts, fetch_cluster_info(server));
        return {};
    });
    // Rotate servers, because a partitioned one returns a stale list.
    ++next_server_;
    ask_unconnected_at_ = io::now() + kServerRefreshMin;
    ask_at_ = io::now() + std::clamp(facts.ask_again_after, kServerRefreshMin, kServerRefreshMax);
    if (!asked || facts.servers.empty()) {
        return;
    }
    follow_ca(facts.authority, true);
    // Renew immediately if the TTL was reduced substantially.
    if (facts.certificate_ttl * 2 < lifetime_) {
        renew_at_ = {};
    }
    std::ranges::copy_if(servers_, std::back_inserter(facts.servers), [](const KnownServer& one) {
        return one.rpc.empty();
    });
    if (facts.servers != servers_) {
        servers_ = std::move(facts.servers);
        hooks_.on_servers(servers());
        if (const auto kept = write_known_servers(files_, servers_); !kept) {
            io::log_warn("agent", "{}", kept.error().message);
        }
    }
}

Result<void> ManagedTls::try_each_server(
    const std::function<Result<void>(const TrustedServer&)>& call
) {
    Error problem{ErrorCode::Unavailable, fmt::format("{} lists no servers", files_.servers())};
    for (std::size_t tried = 0; tried < servers_.size() && !stopped_; ++tried, ++next_server_) {
        const std::string& address = servers_[next_server_ % servers_.size()].http;
        const auto done = call({address, files_.authority(), config_.region.value_or("global")});
        if (done) {
            return {};
        }
        if (problem.code != ErrorCode::FailedPrecondition) {
            problem = done.error();
        }
    }
    return std::unexpected(problem);
}

}  // namespace nl::agent
