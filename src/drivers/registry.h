#pragma once
// Every driver of a node: made from the agent's `plugin` blocks and client options, fingerprinted,
// and looked at again from time to time, so that an engine that goes or comes is news to the
// servers. A driver is one file or folder here and is named in registry.cc. Owned by the agent;
// `find` may be called from any thread after `open`.

#include "drivers/driver_setup.h"
#include "io/loop.h"

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::drivers {

/// How often drivers are looked at again.
inline constexpr Duration kHealthInterval = seconds(15);

class Registry {
public:
    /// `sink` may be called before this returns. Errors: InvalidArgument (a plugin's
    /// configuration), or why the supervisor cannot be started.
    static Result<std::unique_ptr<Registry>> open(RegistryOptions options, EventSink sink);
    Registry(const Registry&) = delete;
    Registry& operator=(const Registry&) = delete;
    ~Registry();

    /// Null if the node carries no such driver.
    client::Driver* find(std::string_view name) const;
    std::vector<std::string> names() const;
    Supervised& supervised() { return *supervised_; }
    /// Passes client::Effects::item_weight_scale on to the drivers.
    void scale_item_weights(std::int64_t scale);
    /// Sets up and tears down networks of allocations; answers come as `on_network`.
    NetworkManager& network() { return *network_; }
    MountWatch* mounts() const { return options_.mounts.get(); }

private:
    Registry(RegistryOptions options, EventSink sink);
    Result<void> add_drivers();
    void note(client::DriverEvent event);
    void look_again();

    RegistryOptions options_;
    EventSink sink_;
    std::mutex mutex_;
    /// As last told, so that only changes are news.
    std::map<std::string, model::DriverInfo> told_;
    std::unique_ptr<Supervised> supervised_;
    std::vector<std::unique_ptr<DriverBase>> all_;
    /// Those of them that the client's options allow.
    std::map<std::string, client::Driver*, std::less<>> drivers_;
    std::unique_ptr<NetworkManager> network_;
    io::EventLoop loop_;
};

}  // namespace nl::drivers
