#pragma once
// What the node's core asks of CSI plugins and of their folders, as values. Each call ends in
// exactly one CsiDone. Paths are the node's.

#include "base/error.h"
#include "model/csi_info.h"
#include "protocol/csi_calls.h"

#include <cstdint>
#include <string>
#include <variant>

namespace nl::client {

/// In the folder that a plugin's task has as its mount_dir.
inline constexpr std::string_view kCsiSocketName = "csi.sock";

/// The socket's folder, and this one.
struct MakePluginFolders {
    std::string stage_folder;
};
struct RemoveSocketFolder {};
/// Succeeds if the plugin is ready. For each role that is named it also says what it can do.
struct ProbePlugin {
    bool controller{};
    bool node{};
};
/// Errors: NotFound: nothing is mounted there; Corruption: what served the mount has gone.
struct CheckMount {
    std::string path;
};
/// Errors: the plugin's, with the name of the call in their message.
struct AskPlugin {
    protocol::CsiRequest request;
    /// Of calls that mount or unmount: where that is on the node.
    std::string path;
};

struct CsiCall {
    std::uint64_t id{};
    std::string socket_folder;
    std::variant<MakePluginFolders, RemoveSocketFolder, ProbePlugin, CheckMount, AskPlugin> work;
};

struct CsiDone {
    std::uint64_t id{};
    Result<void> result;
    /// Of AskPlugin.
    protocol::CsiAnswer answer{};
    /// Of ProbePlugin, without ids and health.
    model::CSIInfo info{};
};

}  // namespace nl::client
