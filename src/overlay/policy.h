#pragma once
// Decides where a node sends calls, and which calls it accepts. Every function requires a view
// that has the configuration and the node's own record.

#include "overlay/view.h"

namespace nl::overlay {

/// An address and a port. Port 0 stands for all ports that have no entry of their own.
using Target = std::pair<Address, Port>;
using Selectors = std::set<std::string>;
/// The callers that each local target accepts.
using Policy = std::map<Target, Selectors>;

/// A connection that the router tracks.
struct Flow {
    bool is_tcp{};
    Address source{};
    /// The destination before and after address translation.
    Address called{};
    Target target{};
    /// False until the target has sent a packet.
    bool is_answered{true};
};

/// Returns the healthy instances of a service, without those on silent nodes unless no other is
/// left. Either all of them have ports or none has.
std::vector<Target> backends_of(const View& view, const std::string& service);
Policy local_policy(const View& view);
bool allows(const View& view, const Policy& policy, Address source, Target target);
/// Returns whether the connection leads to an instance that is gone, or is no longer allowed.
bool is_stale(const View& view, const Policy& policy, const Flow& flow);
/// Describes a rejected call and its fix. Returns nothing if the target is not an allocation.
std::optional<Rejection> explain_rejection(const View& view, Address source, Target target);

}  // namespace nl::overlay
