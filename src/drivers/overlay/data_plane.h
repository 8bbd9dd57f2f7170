#pragma once
// Makes the kernel match a node's view of the private network, and reports the result. A step that
// fails leaves the previous state in place and is retried. All calls block, on one thread.

#include "drivers/overlay/router.h"
#include "overlay/ruleset.h"
#include "overlay/silent_nodes.h"

namespace nl::drivers {

class DataPlane {
public:
    struct Options {
        /// Holds the private key.
        std::string directory;
        /// The agent's advertised address, and client { private_network { endpoint } }.
        std::string advertised;
        std::string endpoint;
        bool enabled{true};
    };

    /// `view` must outlive this object.
    DataPlane(Options options, overlay::View& view) : options_(std::move(options)), view_(&view) {}

    /// Call after the view has changed, and every second. `is_current` is false while the view
    /// comes from disk, and may therefore be older than an adopted router. `server` is the address
    /// of the connected server. The view must have a configuration.
    void reconcile(bool is_current, const std::string& server);
    /// Removes the router.
    void remove();

    /// Connects an allocation and keeps its rules up to date. Returns its address, or 0 if the
    /// router or the address does not exist yet.
    Result<overlay::Address> attach(const Uuid& alloc, const std::string& net_namespace);
    /// The kernel removes the interfaces together with the allocation's namespace.
    void forget(const Uuid& alloc) { attachments_.erase(alloc); }

    const overlay::Report& report() const { return report_; }
    /// The nodes that could be called at some time. Traffic to them always takes the tunnel.
    const std::set<Uuid>& linked_nodes() const { return linked_; }

private:
    struct Attachment {
        std::string net_namespace;
        overlay::Address address{};
        std::uint32_t mtu{};
        /// Unset if an earlier agent may have left tables.
        std::optional<std::string> tables;
    };

    Result<void> run_steps(const std::string& server);
    Result<void> load_key();
    Result<void> survey(const std::string& server);
    Result<void> update_rules(overlay::Changes changes);
    Result<void> update_interfaces();
    Result<void> update_links();
    Result<void> avoid_silent_nodes();
    Result<void> update_attachment(const Uuid& alloc, Attachment& attachment);
    Result<void> inspect_flows();
    bool keeps_adopted_state() const { return !is_current_ && router_->was_adopted(); }

    Options options_;
    overlay::View* view_;
    Bytes private_key_;
    overlay::Report report_;
    bool is_current_{false};

    std::unique_ptr<Router> router_;
    Router::Settings settings_;
    overlay::Ruleset ruleset_;
    overlay::LinkMonitor links_;
    overlay::SilentNodes silent_nodes_;
    std::set<Uuid> linked_;
    std::map<Uuid, Attachment> attachments_;
    /// The rejected calls by source and target, and when each was last seen.
    std::map<std::pair<overlay::Address, overlay::Target>, std::pair<overlay::Rejection, Instant>>
        rejections_;
    bool may_have_stale_flows_{true};

    overlay::Config surveyed_;
    Instant survey_at_;
    Instant links_at_;
    Instant flows_at_;
    Instant silence_at_;
    Instant retry_at_;
    Duration retry_delay_;
};

}  // namespace nl::drivers
