#pragma once
// Dynamic host volumes of this node: made and removed by the built-in plugin "mkdir" or by a
// program in the plugin directory (its protocol is Nomad's: an operation as argument and DHV_
// variables, a JSON object as answer), kept in the local state so that a restart offers them again.
// A plugin is named, never a path. One thread carries out what is asked, in order. Source: Nomad,
// "host volume plugins".

#include "base/error.h"
#include "base/value.h"
#include "env/blob_store.h"
#include "io/loop.h"
#include "model/host_volume.h"
#include "model/node.h"
#include "protocol/volume_calls.h"

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace nl::drivers {

class HostVolumes {
public:
    struct Options {
        /// Where mkdir makes them: <data_dir>/host_volumes.
        std::string volumes_dir;
        /// The configuration names that directory.
        bool is_named{};
        std::string plugin_dir;
        Uuid node_id;
        std::string node_pool;
        /// Those of the configuration.
        Map<model::ClientHostVolumeConfig> fixed;
        Duration plugin_timeout{seconds(60)};
        /// What the node offers now; any thread.
        std::function<void(Map<model::ClientHostVolumeConfig>)> on_change;
    };
    using OnDone = std::function<void(Result<protocol::VolumeAnswer>)>;

    using OnReply = std::function<void(Result<protocol::VolumeReply>)>;

    /// `records` of the local state are read for volumes; `store` outlives this.
    HostVolumes(Options options, env::BlobStore& store, const env::BlobsLoaded& records);
    ~HostVolumes();

    /// Makes ready what earlier runs of the agent had: a reboot takes away what plugins mounted,
    /// and what they are asked to create again they leave as it is. One that is not there is said
    /// and not offered. Waits for the plugins; before anything else.
    void restore();
    void create(model::HostVolume volume, OnDone done);
    /// Of a directory that is there already.
    void register_one(model::HostVolume volume, OnDone done);
    void remove(model::HostVolume volume, OnDone done);
    /// One step of a move.
    void serve(protocol::VolumeCall call, OnReply done);
    /// "plugins.host_volume.<name>.version" of each plugin that answers.
    StringMap attributes() const;
    Map<model::ClientHostVolumeConfig> offered() const;

private:
    /// The progress of a move. It is lost when the agent restarts; the pass then starts again and
    /// transfers only the blocks that differ.
    struct MovePass {
        /// The newest modify_index of the volume that a call has carried.
        Index token{};
        int number{1};
        protocol::VolumePosition position{};
        std::int64_t written_bytes{};
        bool is_complete{};
    };

    Result<protocol::VolumeAnswer> run_create(const model::HostVolume& volume);
    Result<void> run_remove(const model::HostVolume& volume);
    Result<void> keep(const model::HostVolume& volume);
    /// Removes the record, not the files.
    Result<void> drop(const std::string& id);
    std::optional<model::HostVolume> find(const std::string& id) const;
    Result<void> check_name_is_free(const model::HostVolume& volume) const;
    /// Returns the directory of a volume that the mkdir plugin creates.
    std::string directory_of(const std::string& id) const;

    // host_volume_moves.cc
    Result<protocol::VolumeReply> run_step(protocol::VolumeCall& call);
    Result<std::string> prepare_copy(const model::HostVolume& volume);
    Result<protocol::VolumeReply> update_copy(
        const protocol::VolumeCall& call, const model::HostVolume& own, MovePass& pass
    );
    Result<protocol::VolumeReply> discard_copy(const std::string& id);
    Result<protocol::VolumeReply> forget_orphan(const std::string& id);
    /// Renames the directory that an earlier life of the volume has left, if a restore needs it.
    Result<void> clear_for_restore(const model::HostVolume& volume);
    std::string link_directory(const std::string& id) const;

    Options options_;
    /// The parent of new volumes, which other accounts cannot enter.
    std::string closed_dir_;
    env::BlobStore& store_;
    mutable std::mutex mutex_;
    std::map<std::string, model::HostVolume> volumes_;
    /// Those that could not be made ready, by id.
    std::set<std::string> missing_;
    /// These two are by volume ID, and belong to the loop.
    std::map<std::string, MovePass> passes_;
    std::map<std::string, Instant> created_;
    io::EventLoop loop_;
};

}  // namespace nl::drivers
