#pragma once
// The CSI plugins that tasks of this node are: their folders, their health, and what they can do.
// Nothing of it is stored: after a restart of the agent they are asked again.

#include "client/csi/csi_context.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

/// Between probes: until a plugin is ready, while it is, and while it is not any more.
inline constexpr Duration kProbeStartingEvery = milliseconds(100);
inline constexpr Duration kProbeHealthyEvery = seconds(30);
inline constexpr Duration kProbeUnhealthyEvery = seconds(2);

struct PluginTask {
    model::TaskCSIPluginConfig config;
    std::string socket_folder;
    /// What the task sees as its stage_publish_base_dir.
    std::string stage_folder;
    /// Of its allocation: the newer one of a plugin is asked.
    Index created;
    bool has_folders{};
    /// The task's attempt that runs; 0: none.
    std::uint64_t attempt{};
    /// That attempt has been ready, and has said what `info` holds.
    bool answered{};
    std::optional<model::CSIInfo> info;
    std::uint64_t call{};
    Instant probe_due{Instant::max()};
    Instant given_up{Instant::max()};
    /// Why the last probe failed.
    std::string problem;
};

class PluginTable {
public:
    enum class Role : unsigned char { Controller, Node };

    void follow(CsiContext& c, const CsiAlloc& seen);
    void forget(CsiContext& c, const Uuid& alloc);
    /// False if the call was not its own.
    bool on_done(CsiContext& c, const CsiDone& done);
    void tick(CsiContext& c);
    Instant deadline() const;

    /// Null for a task that is none, or has ended. Pointers are valid until the next change.
    const PluginTask* find(const Uuid& alloc, const std::string& task) const;
    /// The one to ask; null while none answers.
    const PluginTask* serving(const std::string& plugin_id, Role role) const;
    /// As the node registers them.
    Map<model::CSIInfo> reports(Role role) const;
    bool has_folders(const Uuid& alloc) const;

    /// True once after reports() may have changed.
    bool take_changed() { return std::exchange(changed_, false); }
    /// Ids of plugins that have begun to answer.
    std::vector<std::string> take_started() { return std::exchange(started_, {}); }

private:
    using Key = std::pair<Uuid, std::string>;

    void add(CsiContext& c, const CsiAlloc& seen, const model::Task& task, std::size_t position);
    void probed(CsiContext& c, const Key& key, PluginTask& plugin, const CsiDone& done);
    void set_health(CsiContext& c, PluginTask& plugin, bool healthy, std::string why);

    std::map<Key, PluginTask> tasks_;
    bool changed_{false};
    std::vector<std::string> started_;
};

}  // namespace nl::client
