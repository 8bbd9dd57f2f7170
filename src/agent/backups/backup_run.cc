#include "agent/backups/backup_run.h"

#include "agent/backups/restore_files.h"
#include "agent/backups/store_listing.h"
#include "agent/http/buffered_response.h"
#include "api/backups/backup_status.h"
#include "api/backups/store_identity.h"
#include "api/batch_queue/batch_queue.h"
#include "api/handling/writing.h"
#include "api/images/stored_images.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/csi.h"
#include "model/host_volume.h"
#include "model/stored_phrases.h"
#include "server/backups/backup_jobs.h"
#include "state/commands/job.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

namespace nl::agent {
namespace {

constexpr std::chrono::milliseconds kBackupRunPoll{50};
/// The time limit for one volume, and for each call into the server.
constexpr Duration kBackupStepTimeout = hours(6);
constexpr Duration kBackupPlacementTimeout = minutes(2);
constexpr std::size_t kRecordedProblemsMax = 20;

/// Calls `start` with a callback, and waits for the callback's argument.
template <class T, class Start>
Result<T> await_callback(const std::function<bool()>& is_cancelled, Start start) {
    const auto promise = std::make_shared<std::promise<T>>();
    auto future = promise->get_future();
    start([promise](T value) { promise->set_value(std::move(value)); });
    const Instant deadline = io::now() + kBackupStepTimeout;
    while (future.wait_for(kBackupRunPoll) != std::future_status::ready) {
        if (is_cancelled() || io::now() >= deadline) {
            return fail(ErrorCode::Cancelled, "the backup was interrupted");
        }
    }
    return Result<T>(std::in_place, future.get());
}

std::string count_of_noun(std::size_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

/// Returns the names of the static and CSI volumes that are in use and have no backup schedule.
std::set<std::string> unprotected_volumes(const api::Context& context) {
    std::set<std::string> names;
    const auto check = [&](server::BackupVolume volume) {
        for (const state::AllocView& user : server::volume_users(context.state, volume)) {
            volume.namespace_ = user.namespace_();
            const auto& request = user.group().volumes.at(server::volume_label(user, volume));
            if (!request.read_only && names.size() < kRecordedProblemsMax &&
                api::backup_schedule(context, volume) == nullptr) {
                names.insert(volume.name);
            }
        }
    };
    for (const model::Node& node : context.state.nodes()) {
        for (const auto& [name, volume] : node.host_volumes) {
            if (volume.id.empty()) {
                check({.type = "host", .name = name, .node_id = node.id.str()});
            }
        }
    }
    for (const model::CSIVolume& volume : context.state.csi_volumes()) {
        check({.namespace_ = volume.namespace_, .type = "csi", .name = volume.id});
    }
    return names;
}

}  // namespace

Result<std::vector<std::string>> BackupRun::run() {
    const WallTime started = io::wall_now();
    record_.problems.clear();
    record_.summary.clear();
    record_.pin = context().agent->authority->facts().pin;
    if (const auto done = back_up(started); !done) {
        record_.problems.push_back(done.error().message);
    }
    if (parts_.is_cancelled()) {
        return fail(ErrorCode::Cancelled, "the backup was interrupted");
    }
    const auto store_result = [result = record_,
                               is_scheduled = is_scheduled_,
                               now = io::wall_now()](api::ClusterBackupRecord& record) {
        record.completed = result.requested;
        record.schedule_time = is_scheduled ? now.unix_ns : record.schedule_time;
        record.pin = result.pin;
        record.backups = result.backups;
        record.listed_store = result.listed_store;
        record.volume_change = result.volume_change;
        record.state_backup_error.clear();
        record.summary = result.summary;
        record.problems = result.problems;
    };
    NL_TRY_VOID(execute(api::change_cluster_backup(context(), store_result)));
    return record_.problems;
}

Result<void> BackupRun::back_up(WallTime started) {
    if (io::exists(parts_.data_dir + kRestoreManifestFile)) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the cluster is only partly restored: run `install -restore` again on {}",
            context().agent->name
        );
    }
    store_version_ = api::store_version(context().state);
    NL_TRY(const api::OutputStoreConfig config, api::backup_store(context()));
    NL_TRY(const LayerStore store, prepare_store(config, StoreUse::BackUp));
    BackupArchive archive = open_archive(store);
    NL_TRY_VOID(archive.objects());
    const std::string id = api::cluster_backup_id(started);
    const std::size_t volumes = back_up_volumes(id);
    // The volumes may have taken hours.
    NL_TRY_VOID(check_store(config, StoreUse::BackUp));
    NL_TRY(BackupManifest manifest, back_up_state(archive, id));
    manifest.store_volume = config.volume;
    NL_TRY(const std::size_t images, back_up_images(archive, manifest));
    NL_TRY_VOID(commit(archive, id, manifest));
    record_.volume_change = volume_change_;
    record_.summary = fmt::format(
        "{}: the state, keys and CA, {} and {}",
        id,
        count_of_noun(images, "image"),
        count_of_noun(volumes, "volume")
    );
    if (const auto names = unprotected_volumes(context()); !names.empty()) {
        record_.summary += fmt::format(
            "; these static or CSI volumes are not included and need `volume backup -schedule`: {}",
            fmt::join(names, ", ")
        );
    }
    io::log_info("server", "wrote the cluster backup {}", record_.summary);
    if (is_scheduled_ && record_.plan.keep > 0) {
        const auto pruned = archive.prune(static_cast<std::size_t>(record_.plan.keep), id);
        if (!pruned && config.kind == "s3" && pruned.error().code == ErrorCode::PermissionDenied) {
            record_.summary += "; old backups do not expire, because the key may not delete them";
        } else if (!pruned) {
            add_problem("cannot delete old backups: " + pruned.error().message);
        }
    }
    NL_TRY(record_.backups, newest_cluster_backups(archive));
    record_.listed_store = store_version_;
    return {};
}

Result<void> BackupRun::run_for_state(const std::string& id) {
    const std::string pin = context().agent->authority->facts().pin;
    Result<void> done = back_up_only_state(id);
    if (parts_.is_cancelled()) {
        return fail(ErrorCode::Cancelled, "the backup was interrupted");
    }
    const auto store_result =
        [done, id, pin, backups = record_.backups, store = store_version_, change = volume_change_](
            api::ClusterBackupRecord& record
        ) {
            record.state_backup_error = done ? "" : done.error().message;
            record.backups = backups;
            record.listed_store = store;
            if (done) {
                record.pin = pin;
                record.state_backup = id;
                record.volume_change = change;
            }
        };
    NL_TRY_VOID(execute(api::change_cluster_backup(context(), store_result)));
    return done;
}

Result<void> BackupRun::back_up_only_state(const std::string& id) {
    store_version_ = api::store_version(context().state);
    NL_TRY(const api::OutputStoreConfig config, api::backup_store(context()));
    // Nobody has asked for this backup, and the share may not be mounted yet. A mark would make
    // the empty mount point the store.
    NL_TRY(const LayerStore store, prepare_store(config, StoreUse::Watch));
    BackupArchive archive = open_archive(store);
    NL_TRY(BackupManifest manifest, back_up_state(archive, id));
    manifest.store_volume = config.volume;
    manifest.has_only_state = true;
    // Retention keeps the layers that a manifest lists.
    NL_TRY(const auto images, api::stored_images(context()));
    NL_TRY(auto present, archive.objects());
    for (const api::StoredImage& image : images) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            const std::string key = api::image_key(image.namespace_, layer.digest);
            if (present.erase(BackupArchive::layer_object(key)) > 0) {
                manifest.layers.push_back(key);
            }
        }
    }
    NL_TRY_VOID(commit(archive, id, manifest));
    io::log_info("server", "wrote the cluster backup {}: only the state, keys and CA", id);
    // However many volumes are added, only one such backup follows each complete one.
    if (const std::string& last = record_.state_backup;
        last < id && !record_.backups.empty() && record_.backups.back() == last) {
        // If this fails, retention deletes that backup later.
        static_cast<void>(archive.remove(last));
    }
    NL_TRY(record_.backups, newest_cluster_backups(archive));
    return {};
}

Result<LayerStore> BackupRun::prepare_store(const api::OutputStoreConfig& config, StoreUse use) {
    // `cluster backup` prints this, and the next listing of the store clears it.
    const auto report_wait = [this](const Error& reason) {
        const api::StoreProblem problem{
            .text = "the store is unavailable: " + reason.message, .store = store_version_
        };
        if (const api::Context now = context(); now.state) {
            if (auto write = api::record_listing_problem(problem, now)) {
                static_cast<void>(execute(std::move(*write)));
            }
        }
    };
    NL_TRY(
        LayerStore store,
        open_layer_store(
            context(), parts_.images, parts_.is_cancelled, io::kS3RetryFor, report_wait
        )
    );
    if (!store.objects) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the server {} cannot reach the store: define client {{ host_volume \"{}\" }} on every "
            "server",
            context().agent->name,
            config.volume
        );
    }
    NL_TRY_VOID(check_store(config, use));
    // The state must contain the key of volume backups, so that the recovery key covers them.
    NL_TRY_VOID(execute(api::change_backup_keys(
        context(),
        [saved = record_.key_saved](api::BackupKeys& keys) { keys.saved = keys.saved || saved; },
        [](const api::Context& c) -> api::Outcome { return api::write_empty(c.state.index()); }
    )));
    return store;
}

BackupArchive BackupRun::open_archive(const LayerStore& store) const {
    return {*store.objects, record_.key, parts_.data_dir + "/server/backup.upload"};
}

Result<void> BackupRun::commit(
    BackupArchive& archive, const std::string& id, const BackupManifest& manifest
) {
    NL_TRY_VOID(archive.commit(id, manifest));
    if (const auto listed = archive.backups(); listed && std::ranges::count(*listed, id) == 0) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the store does not list the new backup, so a restore might not find it: check the "
            "store's prefix with `nomad-lite doctor`"
        );
    }
    return {};
}

Result<void> BackupRun::check_store(const api::OutputStoreConfig& config, StoreUse use) {
    const auto directory = parts_.images.volumes.find(config.volume);
    const api::Context now = context();
    if (directory == parts_.images.volumes.end() || !now.state) {
        return {};
    }
    NL_TRY(const api::StoreIdentity identity, api::store_identity(now));
    const auto seen = observe_store(directory->second, parts_.data_dir, identity, use);
    NL_TRY_VOID(execute(api::record_store_observation(
        api::kLeaderObserver,
        seen,
        now,
        [](const api::Context& c) -> api::Outcome { return api::write_empty(c.state.index()); }
    )));
    return require_own_store(seen, identity);
}

std::size_t BackupRun::back_up_volumes(const std::string& id) {
    std::vector<server::BackupVolume> volumes;
    for (const api::Context now = context();
         const model::HostVolume& row : now.state.host_volumes()) {
        server::BackupVolume volume{row.namespace_, "host", row.name, row.node_id, false, row.id};
        const bool has_own_schedule = is_scheduled_ && api::backup_schedule(now, volume) != nullptr;
        if (has_own_schedule || std::ranges::count(record_.plan.exclude, row.name) > 0) {
            continue;
        }
        if (row.state == model::kVolumeReady) {
            volumes.push_back(std::move(volume));
        } else {
            add_problem(fmt::format("volume \"{}\": its state is {}", row.name, row.state));
        }
    }
    std::size_t count = 0;
    for (const server::BackupVolume& volume : volumes) {
        if (parts_.is_cancelled()) {
            break;
        }
        if (const auto done = back_up_volume(volume, id)) {
            ++count;
        } else {
            add_problem(fmt::format("volume \"{}\": {}", volume.name, done.error().message));
        }
    }
    return count;
}

Result<void> BackupRun::back_up_volume(const server::BackupVolume& volume, const std::string& id) {
    const std::string job_id = fmt::format(
        "{}{}-{:.8}", server::backup_job_prefix(volume.type, volume.name), id, volume.series
    );
    const std::string repository =
        api::backup_repository_name(volume.namespace_, volume.type, volume.name);
    NL_TRY(const auto before, api::backup_record(context(), repository));
    NL_TRY_VOID(execute(
        api::start_volume_backup(volume, job_id, is_scheduled_ ? record_.plan.keep : 0, context())
    ));
    NL_TRY_VOID(wait_for_job(volume.namespace_, job_id));
    NL_TRY(const auto after, api::backup_status(context(), volume));
    NL_TRY(auto known, api::backup_record(context(), repository));
    if (const std::string& error = known.series[volume.series].error;
        model::is_unrestorable_backup(error) || model::is_inconsistent_backup(error)) {
        return fail(ErrorCode::Unavailable, "{}", error);
    }
    if (const std::string& damage = known.series[volume.series].damage; !damage.empty()) {
        return fail(
            ErrorCode::Unavailable, "its backups may not be restorable, because {}", damage
        );
    }
    if (api::last_backup_id(known, volume.series) != api::last_backup_id(before, volume.series) ||
        api::was_always_empty(known.series[volume.series])) {
        return {};
    }
    return fail(
        ErrorCode::Unavailable,
        "{}",
        after.problem.empty() ? fmt::format("the job \"{}\" made no backup", job_id) : after.problem
    );
}

Result<void> BackupRun::wait_for_job(const std::string& ns, const std::string& job_id) {
    const Instant deadline = io::now() + kBackupStepTimeout;
    Instant placed = io::now();
    while (!parts_.is_cancelled() && io::now() < deadline) {
        const api::Context now = context();
        const auto job = now.state ? now.state.job(ns, job_id) : nullptr;
        if (job == nullptr || job->status == "dead") {
            return {};
        }
        if (!server::is_unplaced_backup(now.state, *job)) {
            placed = now.now;
        } else if (now.now - placed >= kBackupPlacementTimeout) {
            // Every later backup would otherwise add another waiting job.
            state::commands::JobDeregister command;
            command.namespace_ = ns;
            command.job_id = job_id;
            command.purge = true;
            command.eval = api::new_eval(*job, "job-deregister", now);
            NL_TRY_VOID(execute(api::propose(command, now, api::answer_index)));
            return fail(
                ErrorCode::Timeout,
                "its node could not start a backup job within {}",
                to_string(kBackupPlacementTimeout)
            );
        }
        std::this_thread::sleep_for(kBackupRunPoll);
    }
    return fail(
        ErrorCode::Timeout,
        "the job \"{}\" is still running after {}",
        job_id,
        to_string(kBackupStepTimeout)
    );
}

Result<BackupManifest> BackupRun::back_up_state(BackupArchive& archive, const std::string& id) {
    if (const api::Context before = context(); before.state) {
        volume_change_ = api::last_volume_change(before);
    }
    NL_TRY(const api::ServerAnswered saved, call_server(api::SaveSnapshot{}));
    const api::Context now = context();
    if (saved.keys.empty() || !now.state) {
        return fail(ErrorCode::Unavailable, "this server does not hold the root keys yet");
    }
    BackupManifest manifest;
    manifest.region = now.agent->region;
    manifest.authority = now.agent->authority->facts();
    manifest.certificate_ttl = now.agent->authority->certificate_ttl();
    manifest.snapshot_key = saved.keys.front();
    for (const api::Peer& peer : now.cluster.peers) {
        manifest.servers.push_back(fmt::format("{}", peer.id));
    }
    for (const model::Node& node : now.state.nodes()) {
        const auto server = node.meta.find(api::batch_queue::kMetaServerId);
        if (server != node.meta.end() && std::ranges::count(manifest.servers, server->second) > 0) {
            manifest.server_nodes.push_back(node.id.str());
        }
    }
    NL_TRY_VOID(archive.write(BackupArchive::state_object(id), [&](std::size_t) -> Result<Bytes> {
        NL_TRY(
            Result<Bytes> chunk,
            await_callback<Result<Bytes>>(parts_.is_cancelled, saved.download.next)
        );
        return chunk;
    }));
    return manifest;
}

// Layers are copied even if they are in the store, because garbage collection deletes those while
// a backup still needs them.
Result<std::size_t> BackupRun::back_up_images(BackupArchive& archive, BackupManifest& manifest) {
    NL_TRY(const auto images, api::stored_images(context()));
    NL_TRY(const auto present, archive.objects());
    std::set<std::string> seen;
    for (const api::StoredImage& image : images) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            const std::string key = api::image_key(image.namespace_, layer.digest);
            if (!seen.insert(key).second) {
                continue;
            }
            api::AskImages request{
                .op = api::ImageOp::Read,
                .namespace_ = image.namespace_,
                .digest = layer.digest,
                .size = api::kImageChunkBytes
            };
            const auto source = [&](std::size_t) -> Result<Bytes> {
                NL_TRY(const api::ServerAnswered reply, call_server(request));
                NL_TRY(api::ImageAnswer chunk, decode<api::ImageAnswer>(reply.bytes));
                request.offset += std::ssize(chunk.data);
                return std::move(chunk.data);
            };
            const std::string name = BackupArchive::layer_object(key);
            const auto written =
                present.contains(name) ? Result<void>() : archive.write(name, source);
            if (!written && written.error().code == ErrorCode::NotFound) {
                add_problem(fmt::format("image {}: {}", image.digest, written.error().message));
                continue;
            }
            NL_TRY_VOID(written);
            manifest.layers.push_back(key);
        }
    }
    return images.size();
}

Result<void> BackupRun::execute(api::Outcome outcome) {
    const auto start = [&](auto done) {
        parts_.pump.carry_out(
            std::move(outcome), {.sink = std::make_shared<BufferedResponse>(done)}
        );
    };
    NL_TRY(const api::Response response, await_callback<api::Response>(parts_.is_cancelled, start));
    if (response.status != 200) {
        return fail(ErrorCode::Unavailable, "{}", response.body);
    }
    return {};
}

Result<api::ServerAnswered> BackupRun::call_server(api::ServerCall call) {
    if (parts_.is_cancelled()) {
        return fail(ErrorCode::Cancelled, "the backup was interrupted");
    }
    const auto start = [&](auto done) {
        parts_.pump.backend().server_call({std::move(call)}, done);
    };
    NL_TRY(
        api::ServerAnswered reply, await_callback<api::ServerAnswered>(parts_.is_cancelled, start)
    );
    NL_TRY_VOID(reply.result);
    return reply;
}

void BackupRun::add_problem(std::string problem) {
    if (record_.problems.size() < kRecordedProblemsMax) {
        record_.problems.push_back(std::move(problem));
    }
}

}  // namespace nl::agent
