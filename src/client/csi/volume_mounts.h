#pragma once
// The CSI volumes of this node's allocations. Each waits for the servers' grant, is staged and
// published; when its allocation has ended it is unpublished, and unstaged by its last user, again
// and again until the plugin confirms it. One call at a time for each volume.
//
//   (Check ->) Await -> Stage -> Publish -> Mounted          any -> Unpublish -> Unstage -> gone

#include "client/csi/csi_context.h"
#include "client/csi/mount_record.h"
#include "client/csi/plugin_table.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

/// After a failure: the first wait, which doubles, and the longest.
inline constexpr Duration kMountRetryFirst = milliseconds(500);
inline constexpr Duration kMountRetryMax = seconds(10);
/// Failures of a kind that may pass, before the allocation fails. Unmounting is never given up.
inline constexpr int kMountTriesMax = 8;

/// Whether a plugin that has said so may say otherwise the next time.
bool may_pass(ErrorCode code);

class VolumeMounts {
public:
    enum class Phase : unsigned char {
        Waiting,
        /// What an earlier agent has mounted is being looked at, which needs nobody else.
        Checking,
        Mounted
    };

    explicit VolumeMounts(std::vector<MountRecord> restored);

    void follow(CsiContext& c, const CsiAlloc& seen);
    /// The allocation has ended or is gone.
    void end(CsiContext& c, const Uuid& alloc);
    /// Each is false if it was not its own.
    bool on_watch(CsiContext& c, const protocol::WatchUpdate& update);
    bool on_done(CsiContext& c, const CsiDone& done);
    /// Nothing is mounted by a grant that may have been taken back meanwhile.
    void session_lost();
    /// A plugin that serves the file system itself takes its mounts along when it ends.
    void plugin_started(const std::string& plugin_id);
    /// Begins whatever can begin now. After every input, and at deadline().
    void advance(CsiContext& c, const PluginTable& plugins);
    Instant deadline() const { return deadline_; }

    /// Of all volumes of an allocation that has some.
    Phase phase(const Uuid& alloc) const;
    /// On the node; "" unless it is mounted.
    std::string path(const Uuid& alloc, const std::string& volume_id) const;
    /// Nothing if all of it is gone; else why unmounting fails, "" if it does not.
    std::optional<std::string> what_remains(const Uuid& alloc, const std::string& volume_id) const;
    /// Gives the request the paths of its mount. False if that is not mounted.
    bool add_paths(protocol::CsiRequest& request, const PluginTask& plugin) const;
    std::vector<Uuid> allocs() const;
    bool empty() const { return mounts_.empty(); }

private:
    enum class Step : unsigned char { Check, Await, Stage, Publish, Mounted, Unpublish, Unstage };
    struct Mount {
        MountRecord record;
        Step step{Step::Await};
        std::uint64_t watch{};
        protocol::CsiGrant grant{};
        std::uint64_t call{};
        bool ending{};
        /// Its allocation was told to fail.
        bool failed{};
        bool check_again{};
        int failures{};
        Instant not_before{};
        /// What its allocation was told last of why it does not get on.
        std::string problem{};
    };
    using Key = std::pair<Uuid, std::string>;

    void take_grant(CsiContext& c, Mount& mount, protocol::CsiGrant grant);
    void checked(CsiContext& c, Mount& mount, const Result<void>& result);
    /// True if nothing of it is left.
    bool answered(CsiContext& c, Mount& mount, const Result<void>& result);
    void mount_next(CsiContext& c, Mount& mount, const PluginTable& plugins);
    /// True if nothing of it is left.
    bool unmount_next(CsiContext& c, Mount& mount, const PluginTable& plugins);
    void remove(CsiContext& c, std::map<Key, Mount>::iterator at);
    bool is_busy(const MountRecord& volume) const;
    bool shares_stage(const MountRecord& record) const;
    /// A mount of the volume whose claim is gone: the storage may have taken its device away.
    const Mount* stale_mount(const Mount& mount) const;
    static void ask(CsiContext& c, Mount& mount, const PluginTask& plugin);
    static void tell(CsiContext& c, Mount& mount, std::string problem);
    static void give_up(CsiContext& c, Mount& mount, std::string why);

    std::map<Key, Mount> mounts_;
    Instant deadline_{Instant::max()};
};

}  // namespace nl::client
