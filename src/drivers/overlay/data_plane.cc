#include "drivers/overlay/data_plane.h"

#include "base/backoff.h"
#include "drivers/overlay/host_survey.h"
#include "drivers/overlay/netfilter.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"
#include "io/net_namespace.h"
#include "io/wireguard_key.h"

namespace nl::drivers {
namespace {

constexpr Duration kHostSurveyInterval = seconds(10);
constexpr Duration kLinkCheckInterval = seconds(5);
constexpr Duration kFlowCheckInterval = milliseconds(900);
constexpr Duration kSilenceCheckInterval = milliseconds(900);
constexpr Duration kDataPlaneRetryMin = milliseconds(500);
constexpr Duration kDataPlaneRetryMax = seconds(30);
constexpr Duration kRejectionRetention = hours(1);
constexpr std::size_t kRejectionsMax = 64;
constexpr std::size_t kReportedRoutesMax = 1024;

}  // namespace

void DataPlane::reconcile(bool is_current, const std::string& server) {
    is_current_ = is_current;
    if (io::now() < retry_at_ && *view_->config() == surveyed_) {
        return;
    }
    const Result<void> result = run_steps(server);
    if (result) {
        report_.problem.clear();
        retry_delay_ = {};
        retry_at_ = {};
        return;
    }
    if (std::exchange(report_.problem, result.error().message) != result.error().message) {
        io::log_warn(
            "network", "the private network does not work on this node: {}", report_.problem
        );
    }
    if (!report_.ready && router_ && !router_->was_adopted()) {
        remove();
    }
    settings_ = {};
    survey_at_ = {};
    links_at_ = {};
    retry_delay_ = Backoff{kDataPlaneRetryMin, kDataPlaneRetryMax}.after(retry_delay_);
    retry_at_ = io::now() + retry_delay_;
}

Result<void> DataPlane::run_steps(const std::string& server) {
    const overlay::Config& config = *view_->config();
    const bool surveys = std::exchange(surveyed_, config) != config || io::now() >= survey_at_;
    overlay::Changes changes = view_->take_changes();
    const overlay::Node* self = view_->self();
    if (router_ && (self == nullptr || !router_->serves(*self, config.range))) {
        remove();
    }
    // A working router must follow the view even if the survey fails.
    const Result<void> surveyed = surveys ? survey(server) : Result<void>();
    if (self == nullptr || (!surveyed && !router_)) {
        return surveyed;
    }
    if (!router_) {
        NL_TRY(router_, Router::open(*self, config.range));
    }
    const bool topology_changed = changes.topology;
    if (topology_changed || !changes.services.empty() || !report_.ready) {
        silent_nodes_.select(*view_);
    }
    NL_TRY_VOID(update_rules(std::move(changes)));
    NL_TRY_VOID(update_interfaces());
    if (topology_changed || !report_.connecting.empty() || io::now() >= links_at_) {
        NL_TRY_VOID(update_links());
    }
    if (!std::exchange(report_.ready, true) || surveys) {
        NL_TRY_VOID(router_->connect_host(config.mtu));
        report_.firewalled = host_blocks_router(self->host_address());
    }
    if (keeps_adopted_state()) {
        return surveyed;
    }
    NL_TRY_VOID(avoid_silent_nodes());
    for (auto& [alloc, attachment] : attachments_) {
        // One allocation's failure must not delay changes for the others.
        if (const auto updated = update_attachment(alloc, attachment); !updated && surveys) {
            io::log_warn("network", "allocation {}: {}", alloc, updated.error().message);
        }
    }
    if (const auto inspected = inspect_flows(); !inspected && surveys) {
        io::log_warn("network", "{}", inspected.error().message);
    }
    return surveyed;
}

void DataPlane::remove() {
    router_.reset();
    if (const auto removed = Router::remove(); !removed && report_.ready) {
        io::log_warn(
            "network", "failed to remove the private network: {}", removed.error().message
        );
    }
    report_.ready = false;
    settings_ = {};
    ruleset_ = {};
    links_ = {};
    links_at_ = {};
    linked_.clear();
    for (auto& [alloc, attachment] : attachments_) {
        attachment.address = 0;
    }
}

Result<void> DataPlane::load_key() {
    const std::string path = options_.directory + "/key";
    if (!io::exists(path)) {
        NL_TRY_VOID(io::make_directories(options_.directory, 0700));
        NL_TRY_VOID(io::write_file_atomic(path, io::random_bytes(overlay::kKeyBytes)));
    }
    NL_TRY(private_key_, io::read_file(path));
    report_.public_key = io::wireguard_public_key(private_key_).value_or("");
    if (report_.public_key.empty()) {
        return fail(
            ErrorCode::Corruption, "{} is not a valid key; delete it to generate a new one", path
        );
    }
    return {};
}

Result<void> DataPlane::survey(const std::string& server) {
    const overlay::Config& config = *view_->config();
    survey_at_ = io::now() + kHostSurveyInterval;
    if (!options_.enabled) {
        remove();
        return fail(ErrorCode::FailedPrecondition, "{}", overlay::kOptedOut);
    }
    NL_TRY(overlay::Report found, survey_host(options_.advertised, server, config.port));
    report_.endpoints =
        options_.endpoint.empty() ? found.endpoints : std::vector{options_.endpoint};
    report_.link_mtu = found.link_mtu;
    report_.routes = found.routes;
    report_.routes.resize(
        config.range.bits == 0 ? std::min(found.routes.size(), kReportedRoutesMax) : 0
    );
    if (::geteuid() != 0) {
        return fail(ErrorCode::PermissionDenied, "the agent must run as root");
    }
    // A node that has joined keeps its key and subnet when one of the following checks fails.
    if (report_.public_key.empty()) {
        NL_TRY_VOID(load_key());
    }
    if (const auto nft = find_nft(); !nft) {
        return std::unexpected(nft.error());
    }
    const bool has_joined = router_ || (view_->self() != nullptr && view_->self()->report.ready);
    for (const overlay::Cidr& route : found.routes) {
        if (!has_joined && config.range.bits != 0 && route.overlaps(config.range)) {
            return fail(
                ErrorCode::Conflict,
                "its route to {} overlaps the range {}; remove the route, or disable the network "
                "and enable it with another -range",
                route.str(),
                config.range.str()
            );
        }
    }
    return {};
}

Result<void> DataPlane::update_rules(overlay::Changes changes) {
    may_have_stale_flows_ = may_have_stale_flows_ || changes.local || changes.topology ||
                            !changes.services.empty() || !changes.selectors.empty();
    const std::string script =
        keeps_adopted_state() ? "" : ruleset_.update(*view_, std::move(changes));
    const auto loaded =
        script.empty() ? Result<void>() : load_nft_script(router_->descriptor(), script);
    if (!loaded) {
        ruleset_ = {};
    }
    return loaded;
}

Result<void> DataPlane::update_interfaces() {
    const overlay::Node& self = *view_->self();
    Router::Settings wanted{view_->config()->port, view_->config()->mtu, self.subnets, {}};
    for (const auto& [key, peer] : view_->peers()) {
        if (peer.node == self.id) {
            wanted.peers.push_back(peer.address);
        }
    }
    if (wanted != settings_) {
        NL_TRY_VOID(router_->configure(wanted, private_key_, options_.directory));
        settings_ = std::move(wanted);
    }
    return {};
}

Result<void> DataPlane::update_links() {
    NL_TRY(const auto statistics, router_->tunnel().statistics());
    auto output = links_.update(*view_, statistics, io::now(), io::wall_now());
    if (keeps_adopted_state() && !statistics.empty()) {
        output.changes.clear();
        links_ = {};
    } else {
        links_at_ = io::now() + kLinkCheckInterval;
    }
    for (const overlay::PeerChange& change : output.changes) {
        if (const auto changed = router_->tunnel().change_peer(change); !changed) {
            links_ = {};
            return changed;
        }
    }
    std::ranges::for_each(output.probes, probe_router);
    for (const Uuid& id : output.unreachable) {
        if (std::ranges::count(report_.unreachable, id) == 0) {
            io::log_warn(
                "network",
                "no direct link to node {} on UDP port {}; see `network status`",
                view_->nodes().at(overlay::key_of<overlay::Node>(id.str())).name,
                view_->config()->port
            );
        }
    }
    report_.connecting = std::move(output.connecting);
    report_.unreachable = std::move(output.unreachable);
    std::erase_if(linked_, [&](const Uuid& id) {
        return !view_->nodes().contains(overlay::key_of<overlay::Node>(id.str()));
    });
    linked_.insert(output.connected.begin(), output.connected.end());
    return {};
}

Result<void> DataPlane::avoid_silent_nodes() {
    if (io::now() < silence_at_ || (silent_nodes_.is_idle() && view_->silent().empty())) {
        return {};
    }
    silence_at_ = io::now() + kSilenceCheckInterval;
    NL_TRY(const auto statistics, router_->tunnel().statistics());
    auto output = silent_nodes_.update(*view_, statistics);
    std::ranges::for_each(output.probes, probe_router);
    if (output.silent == view_->silent()) {
        return {};
    }
    view_->set_silent(std::move(output.silent));
    flows_at_ = {};
    return update_rules(view_->take_changes());
}

Result<overlay::Address> DataPlane::attach(const Uuid& alloc, const std::string& net_namespace) {
    NL_TRY(const io::UniqueFd fd, io::open_net_namespace(net_namespace));
    const overlay::Address existing = Router::attached_address(fd.get());
    Attachment& attachment = attachments_[alloc] = {.net_namespace = net_namespace};
    if (existing != 0) {
        return existing;
    }
    if (!report_.ready || !report_.problem.empty()) {
        return 0;
    }
    attachment.tables = "";
    NL_TRY_VOID(update_attachment(alloc, attachment));
    return attachment.address;
}

Result<void> DataPlane::update_attachment(const Uuid& alloc, Attachment& attachment) {
    const overlay::Member* member = view_->member(alloc);
    if (member == nullptr) {
        return {};
    }
    std::string tables = overlay::allocation_tables(*view_, *member);
    if (attachment.address == member->address && attachment.mtu == settings_.mtu &&
        attachment.tables == tables) {
        return {};
    }
    NL_TRY(const io::UniqueFd fd, io::open_net_namespace(attachment.net_namespace));
    if (attachment.tables != tables) {
        NL_TRY_VOID(load_nft_script(fd.get(), overlay::clear_allocation_tables() + tables));
        attachment.tables = std::move(tables);
    }
    NL_TRY_VOID(router_->attach(fd.get(), member->address, settings_.mtu));
    if (!member->upstreams.empty() ||
        std::ranges::any_of(member->ports, [](const auto& port) { return port.loopback != 0; })) {
        NL_TRY_VOID(io::in_net_namespace(fd.get(), [] {
            return io::set_net_parameter(
                fmt::format("ipv4/conf/{}/route_localnet", overlay::kAllocInterface), "1"
            );
        }));
    }
    attachment.address = member->address;
    attachment.mtu = settings_.mtu;
    return {};
}

Result<void> DataPlane::inspect_flows() {
    const Instant now = io::now();
    if (now < flows_at_) {
        return {};
    }
    flows_at_ = now + kFlowCheckInterval;
    const overlay::Policy& policy = ruleset_.policy();
    if (may_have_stale_flows_) {
        NL_TRY_VOID(delete_flows(router_->netfilter(), [&](const overlay::Flow& flow) {
            return overlay::is_stale(*view_, policy, flow);
        }));
        may_have_stale_flows_ = false;
    }
    NL_TRY(const auto rejected, rejected_flows(router_->netfilter()));
    for (const overlay::Flow& flow : rejected) {
        const std::pair key(flow.source, flow.target);
        if (auto rejection = overlay::explain_rejection(*view_, flow.source, flow.target);
            rejection && (rejections_.size() < kRejectionsMax || rejections_.contains(key))) {
            rejections_[key] = {std::move(*rejection), now};
        }
    }
    std::erase_if(rejections_, [&](const auto& entry) {
        const auto& [rejection, seen] = entry.second;
        return now - seen > kRejectionRetention || view_->member(rejection.alloc) == nullptr ||
               overlay::allows(*view_, policy, entry.first.first, entry.first.second);
    });
    report_.rejections.clear();
    for (const auto& [key, value] : rejections_) {
        report_.rejections.push_back(value.first);
    }
    return {};
}

}  // namespace nl::drivers
