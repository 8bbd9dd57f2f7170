#include "client/csi/volume_mounts.h"

#include "base/backoff.h"
#include "client/environment/task_env.h"
#include "model/csi_use.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::client {
namespace {

using protocol::CsiMethod;

std::string mount_key(const MountRecord& record) {
    return fmt::format("{}{}/{}", kMountRecordPrefix, record.alloc, record.volume_id);
}

std::string staging_below(const std::string& directory, const MountRecord& record) {
    return directory + "/" +
           model::csi_staging_path(record.namespace_, record.volume_id, record.usage);
}

std::string target_below(const std::string& directory, const MountRecord& record) {
    return directory + "/" + model::csi_publish_path(record.alloc, record.volume_id, record.usage);
}

void set_paths(protocol::CsiRequest& request, const MountRecord& record, const PluginTask& plugin) {
    std::string base = plugin.config.stage_publish_base_dir;
    while (base.ends_with('/')) {
        base.pop_back();
    }
    request.staging_path = record.stages ? staging_below(base, record) : "";
    request.target_path = target_below(base, record);
}

bool is_same_volume(const MountRecord& a, const MountRecord& b) {
    return a.volume_id == b.volume_id && a.namespace_ == b.namespace_;
}

Duration mount_backoff(int failures) {
    return Backoff{kMountRetryFirst, kMountRetryMax}.at(failures - 1);
}

}  // namespace

bool is_transient_csi_error(ErrorCode code) {
    return code == ErrorCode::Unavailable || code == ErrorCode::ResourceExhausted ||
           code == ErrorCode::Aborted || code == ErrorCode::Timeout || code == ErrorCode::Cancelled;
}

VolumeMounts::VolumeMounts(std::vector<MountRecord> restored) {
    for (MountRecord& record : restored) {
        Mount& mount = mounts_[{record.alloc, record.volume_id}];
        mount.step = record.published ? Step::Check : Step::Await;
        mount.record = std::move(record);
    }
}

void VolumeMounts::follow(CsiContext& c, const CsiAlloc& seen) {
    if (seen.ended) {
        end(c, seen.alloc.id);
        return;
    }
    const auto index = static_cast<std::uint64_t>(alloc_index(seen.alloc.name));
    for (const auto& [id, request] : model::csi_requests(seen.group, index)) {
        const auto [at, is_new] = mounts_.try_emplace({seen.alloc.id, id});
        if (is_new) {
            at->second.record.alloc = seen.alloc.id;
            at->second.record.volume_id = id;
            at->second.record.namespace_ = seen.alloc.namespace_;
        }
    }
}

void VolumeMounts::end(CsiContext& c, const Uuid& alloc) {
    for (auto at = mounts_.lower_bound({alloc, ""});
         at != mounts_.end() && at->first.first == alloc;
         ++at) {
        Mount& mount = at->second;
        if (!std::exchange(mount.ending, true)) {
            c.watches.close(std::exchange(mount.watch, 0));
            mount.grant = {};
            mount.problem.clear();
            mount.failures = 0;
            mount.not_before = {};
        }
    }
}

void VolumeMounts::report_problem(CsiContext& c, Mount& mount, std::string problem) {
    if (problem != mount.problem) {
        mount.problem = std::move(problem);
        c.news.push_back(
            {CsiNotification::Kind::Event, mount.record.alloc, "", "Volume", mount.problem}
        );
    }
}

void VolumeMounts::give_up(CsiContext& c, Mount& mount, std::string why) {
    if (!std::exchange(mount.failed, true) && !mount.ending) {
        c.news.push_back({CsiNotification::Kind::Fail, mount.record.alloc, "", "", std::move(why)});
    }
}

bool VolumeMounts::on_watch(CsiContext& c, const protocol::WatchUpdate& update) {
    const auto at = std::ranges::find_if(mounts_, [&](const auto& entry) {
        return entry.second.watch == update.watch;
    });
    if (at == mounts_.end()) {
        return false;
    }
    Mount& mount = at->second;
    auto grant = decode<protocol::CsiGrant>(update.data);
    if (update.error == 0 && grant) {
        handle_grant(c, mount, std::move(*grant));
        return true;
    }
    // The error does not affect the claim, so retry the watch.
    c.watches.close(std::exchange(mount.watch, 0));
    mount.not_before = c.now.instant + kMountRetryMax;
    if (mount.step != Step::Mounted) {
        report_problem(
            c, mount, fmt::format("Waiting for volume {}: {}", at->first.second, update.message)
        );
    }
    return true;
}

void VolumeMounts::handle_grant(CsiContext& c, Mount& mount, protocol::CsiGrant grant) {
    const std::string& id = mount.record.volume_id;
    if (mount.record.claim != Index{} && grant.claim != mount.record.claim) {
        give_up(
            c, mount, fmt::format("volume {} was detached while this node was disconnected", id)
        );
    } else if (grant.refused) {
        give_up(c, mount, fmt::format("could not claim volume {}: {}", id, grant.why));
    } else if (!grant.why.empty()) {
        report_problem(c, mount, fmt::format("Waiting for volume {}: {}", id, grant.why));
    }
    mount.grant = std::move(grant);
}

bool VolumeMounts::on_done(CsiContext& c, const CsiDone& done) {
    const auto at = std::ranges::find_if(mounts_, [&](const auto& entry) {
        return entry.second.call == done.id;
    });
    if (at == mounts_.end()) {
        return false;
    }
    Mount& mount = at->second;
    mount.call = 0;
    if (mount.step == Step::Check || mount.step == Step::Mounted) {
        checked(c, mount, done.result);
    } else if (handle_result(c, mount, done.result)) {
        remove(c, at);
    }
    return true;
}

void VolumeMounts::checked(CsiContext& c, Mount& mount, const Result<void>& result) {
    if (!result && result.error().code == ErrorCode::Corruption) {
        give_up(
            c,
            mount,
            fmt::format(
                "the mount of volume {} was lost when its plugin exited: {}",
                mount.record.volume_id,
                result.error().message
            )
        );
    }
    if (mount.step == Step::Check) {
        mount.step = result ? Step::Mounted : Step::Await;
        c.news.push_back({CsiNotification::Kind::Changed, mount.record.alloc});
    }
}

bool VolumeMounts::handle_result(CsiContext& c, Mount& mount, const Result<void>& result) {
    const bool unmounts = mount.step == Step::Unpublish || mount.step == Step::Unstage;
    if (!unmounts && mount.ending) {
        return false;
    }
    if (!result) {
        const std::string why = fmt::format(
            "volume {} could not be {}: {}",
            mount.record.volume_id,
            unmounts ? "unmounted" : "mounted",
            result.error().message
        );
        mount.failures = std::min(mount.failures + 1, kMountTriesMax);
        if (!unmounts &&
            (!is_transient_csi_error(result.error().code) || mount.failures == kMountTriesMax)) {
            give_up(c, mount, why);
        } else {
            mount.not_before = c.now.instant + mount_backoff(mount.failures);
            report_problem(c, mount, why);
        }
        return false;
    }
    mount.failures = 0;
    mount.problem.clear();
    if (mount.step == Step::Stage) {
        mount.step = Step::Publish;
    } else if (mount.step == Step::Publish) {
        mount.step = Step::Mounted;
        mount.record.published = true;
        c.out.state.push_back({mount_key(mount.record), encode(mount.record)});
        c.news.push_back({CsiNotification::Kind::Changed, mount.record.alloc});
    } else if (mount.step == Step::Unpublish) {
        mount.step = Step::Unstage;
    } else {
        return true;
    }
    return false;
}

void VolumeMounts::remove(CsiContext& c, std::map<Key, Mount>::iterator at) {
    if (at->second.record.claim != Index{}) {
        c.out.state.push_back({mount_key(at->second.record), std::nullopt, env::Durability::Power});
    }
    c.news.push_back({CsiNotification::Kind::Changed, at->first.first});
    mounts_.erase(at);
}

void VolumeMounts::session_lost() {
    for (auto& [key, mount] : mounts_) {
        mount.grant = {};
    }
}

void VolumeMounts::plugin_started(const std::string& plugin_id) {
    for (auto& [key, mount] : mounts_) {
        if (mount.step == Step::Mounted && mount.record.plugin_id == plugin_id) {
            mount.check_again = true;
        } else if (mount.record.plugin_id == plugin_id) {
            mount.not_before = {};
        }
    }
}

void VolumeMounts::advance(CsiContext& c, const PluginTable& plugins) {
    deadline_ = Instant::max();
    // Unmounting first: a new mount may wait for it.
    for (const bool ending : {true, false}) {
        for (auto next = mounts_.begin(); next != mounts_.end();) {
            const auto at = next++;
            Mount& mount = at->second;
            if (mount.ending != ending || mount.call != 0) {
                continue;
            }
            if (mount.not_before > c.now.instant) {
                deadline_ = std::min(deadline_, mount.not_before);
            } else if (!ending) {
                mount_next(c, mount, plugins);
            } else if (unmount_next(c, mount, plugins)) {
                remove(c, at);
            }
        }
    }
}

void VolumeMounts::mount_next(CsiContext& c, Mount& mount, const PluginTable& plugins) {
    MountRecord& record = mount.record;
    if (mount.failed) {
        return;
    }
    if (mount.watch == 0) {
        mount.watch = c.watches.open(
            {.kind = protocol::kVolumeWatch,
             .namespace_ = record.namespace_,
             .name = record.volume_id,
             .alloc_id = record.alloc}
        );
    }
    if (mount.step == Step::Check || std::exchange(mount.check_again, false)) {
        mount.call = c.call("", CheckMount{target_below(record.stage_folder, record)});
        return;
    }
    if (mount.step == Step::Mounted || mount.grant.claim == Index{} || is_busy(record)) {
        return;
    }
    const protocol::CsiRequest& use = mount.grant.use;
    const PluginTask* plugin = plugins.serving(use.plugin_id, PluginTable::Role::Node);
    const Mount* stale = mount.step == Step::Await ? stale_mount(mount) : nullptr;
    if (plugin == nullptr || stale != nullptr) {
        const std::string why =
            stale != nullptr
                ? fmt::format("allocation {} still has it mounted here", stale->record.alloc)
                : fmt::format("CSI plugin {} is not running on this node", use.plugin_id);
        report_problem(c, mount, fmt::format("Waiting for volume {}: {}", record.volume_id, why));
        return;
    }
    if (mount.step == Step::Await) {
        record.claim = mount.grant.claim;
        record.plugin_id = use.plugin_id;
        record.external_id = use.volume.external_id;
        record.stage_folder = plugin->stage_folder;
        record.usage =
            model::csi_usage(use.read_only, use.volume.attachment_mode, use.volume.access_mode);
        record.stages =
            plugin->info->node_info && plugin->info->node_info->requires_node_stage_volume;
        record.published = false;
        c.out.state.push_back({mount_key(record), encode(record), env::Durability::Power});
        mount.step = record.stages ? Step::Stage : Step::Publish;
    }
    send_plugin_call(c, mount, *plugin);
}

bool VolumeMounts::unmount_next(CsiContext& c, Mount& mount, const PluginTable& plugins) {
    const MountRecord& record = mount.record;
    if (record.claim == Index{}) {
        return true;
    }
    if (mount.step != Step::Unstage) {
        mount.step = Step::Unpublish;
    } else if (!record.stages || shares_stage(record)) {
        return true;
    }
    if (is_busy(record)) {
        return false;
    }
    if (const PluginTask* plugin = plugins.serving(record.plugin_id, PluginTable::Role::Node)) {
        send_plugin_call(c, mount, *plugin);
    } else {
        report_problem(
            c,
            mount,
            fmt::format(
                "volume {} could not be unmounted: CSI plugin {} is not running on this node",
                record.volume_id,
                record.plugin_id
            )
        );
    }
    return false;
}

void VolumeMounts::send_plugin_call(CsiContext& c, Mount& mount, const PluginTask& plugin) {
    const MountRecord& record = mount.record;
    CallPlugin work{.request = mount.grant.use};
    work.request.volume.external_id = record.external_id;
    set_paths(work.request, record, plugin);
    const bool of_stage = mount.step == Step::Stage || mount.step == Step::Unstage;
    if (mount.ending) {
        work.request.method =
            of_stage ? CsiMethod::NodeUnstageVolume : CsiMethod::NodeUnpublishVolume;
    } else {
        work.request.method = of_stage ? CsiMethod::NodeStageVolume : CsiMethod::NodePublishVolume;
    }
    work.path = of_stage ? staging_below(record.stage_folder, record)
                         : target_below(record.stage_folder, record);
    mount.call = c.call(plugin.socket_directory, std::move(work));
}

bool VolumeMounts::is_busy(const MountRecord& volume) const {
    return std::ranges::any_of(mounts_, [&](const auto& entry) {
        return entry.second.call != 0 && is_same_volume(entry.second.record, volume);
    });
}

bool VolumeMounts::shares_stage(const MountRecord& record) const {
    return std::ranges::any_of(mounts_, [&](const auto& entry) {
        const MountRecord& other = entry.second.record;
        return other.alloc != record.alloc && other.claim != Index{} && other.stages &&
               is_same_volume(other, record) && other.usage == record.usage &&
               other.stage_folder == record.stage_folder;
    });
}

const VolumeMounts::Mount* VolumeMounts::stale_mount(const Mount& mount) const {
    for (const auto& [key, other] : mounts_) {
        if (&other != &mount && other.record.claim != Index{} &&
            is_same_volume(other.record, mount.record) &&
            (other.failed || std::ranges::count(mount.grant.holders, key.first) == 0)) {
            return &other;
        }
    }
    return nullptr;
}

VolumeMounts::Phase VolumeMounts::phase(const Uuid& alloc) const {
    std::optional<Phase> least;
    for (auto at = mounts_.lower_bound({alloc, ""});
         at != mounts_.end() && at->first.first == alloc;
         ++at) {
        const Mount& mount = at->second;
        const Phase own = mount.failed || mount.ending  ? Phase::Waiting
                          : mount.step == Step::Mounted ? Phase::Mounted
                          : mount.step == Step::Check   ? Phase::Checking
                                                        : Phase::Waiting;
        least = std::min(least.value_or(own), own);
    }
    return least.value_or(Phase::Waiting);
}

std::string VolumeMounts::path(const Uuid& alloc, const std::string& volume_id) const {
    const auto at = mounts_.find({alloc, volume_id});
    if (at == mounts_.end() || at->second.step != Step::Mounted || at->second.failed ||
        at->second.ending) {
        return "";
    }
    return target_below(at->second.record.stage_folder, at->second.record);
}

std::optional<std::string> VolumeMounts::unmount_status(
    const Uuid& alloc, const std::string& volume_id
) const {
    const auto at = mounts_.find({alloc, volume_id});
    if (at == mounts_.end()) {
        return std::nullopt;
    }
    return at->second.ending && at->second.call == 0 ? at->second.problem : "";
}

bool VolumeMounts::add_paths(protocol::CsiRequest& request, const PluginTask& plugin) const {
    if (path(request.alloc_id, request.volume.id).empty()) {
        return false;
    }
    set_paths(request, mounts_.at({request.alloc_id, request.volume.id}).record, plugin);
    return true;
}

std::vector<Uuid> VolumeMounts::allocs() const {
    std::vector<Uuid> out;
    for (const auto& [key, mount] : mounts_) {
        out.push_back(key.first);
    }
    return out;
}

}  // namespace nl::client
