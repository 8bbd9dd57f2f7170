#pragma once
// What servers ask of this node's CSI plugins, and their question whether a volume is unmounted.
//
// Many plugins break when two calls that change something come at once, so those of one plugin go
// one after another; but one that takes long does not hold up those about other volumes or nodes.
// A call whose caller has gone keeps its place until the plugin answers: the next leader's call
// about the same volume and node must not overtake it.

#include "client/csi/csi_context.h"
#include "client/csi/plugin_table.h"
#include "client/csi/volume_mounts.h"

#include <cstddef>
#include <cstdint>
#include <list>

namespace nl::client {

/// After this long a call is passed by others.
inline constexpr Duration kSlowPluginCall = seconds(1);
/// Calls at one plugin at once; detaching has as many places again.
inline constexpr std::size_t kMaxCallsAtPlugin = 8;

class PluginCalls {
public:
    /// `number` is the session's; a session has protocol::kMaxOpenCalls of them at most.
    void add(std::uint64_t number, protocol::CsiRequest request);
    void cancel(std::uint64_t number);
    void session_lost();
    /// False if the call was not its own.
    bool on_done(CsiContext& c, const CsiDone& done);
    /// Begins and answers whatever can be now. After every input, and at deadline().
    void advance(CsiContext& c, const PluginTable& plugins, const VolumeMounts& mounts);
    Instant deadline() const { return deadline_; }

private:
    struct Call {
        /// 0: nobody waits for it any more.
        std::uint64_t number{};
        protocol::CsiRequest request;
        /// Not 0 while the plugin has it.
        std::uint64_t id{};
        Instant began{};
    };

    /// True if it has been answered.
    bool begin(CsiContext& c, Call& call, const PluginTable& plugins, const VolumeMounts& mounts);
    bool has_turn(const Call& call, Instant now);

    /// Oldest first.
    std::list<Call> calls_;
    Instant deadline_{Instant::max()};
};

}  // namespace nl::client
