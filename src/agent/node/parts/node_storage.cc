#include "agent/node/parts/node_storage.h"

#include "agent/config/client_options.h"
#include "agent/node/alloc_fetch.h"
#include "agent/node/output_access.h"
#include "agent/node/parts/node_images.h"
#include "base/size_text.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <sys/statvfs.h>

#include <utility>

namespace nl::agent {
namespace {

/// Has the real usage, so that `gc_disk_usage_threshold` applies. Unlimited free space keeps the
/// node from also stopping tasks or deleting their disks.
client::DiskRoom room_for_collection(const std::string& directory) {
    client::DiskRoom out{.free_bytes = UINT64_MAX};
    if (struct statvfs disk{}; ::statvfs(directory.c_str(), &disk) == 0 && disk.f_blocks > 0) {
        out.used = 100.0 * static_cast<double>(disk.f_blocks - disk.f_bfree) /
                   static_cast<double>(disk.f_blocks);
    }
    return out;
}

}  // namespace

Result<void> NodeStorage::open() {
    const ClientConfig& c = setup_->options.config;
    layers_ = std::make_unique<LayerCache>(LayerCache::Options{
        .directory = setup_->state_dir + "/layer-cache",
        .running_allocs = [this] { return tasks_->running_allocs(); }
    });
    drivers::ArtifactOptions artifacts = fetcher_options();
    NL_TRY_VOID(open_outputs());
    const auto min_free = c.options.find("disk.min_free");
    NL_TRY(
        logs_,
        LogForwarding::open(
            {.alloc_root = setup_->alloc_dir,
             .state_dir = setup_->state_dir,
             .node = setup_->identity.id.str(),
             .node_name = setup_->options.name,
             .logs = c.logs,
             .task_is_dead = [this](
                                 const Uuid& alloc, const std::string& task
                             ) { return tasks_->is_dead(alloc, task); },
             .min_free_bytes =
                 min_free == c.options.end() ? std::nullopt : parse_size(min_free->second),
             .collect_allocs = [this] { loop_->feed(room_for_collection(setup_->alloc_dir)); }}
        )
    );
    fetcher_ = std::make_unique<drivers::ArtifactFetcher>(std::move(artifacts));
    secret_plugins_ = std::make_unique<drivers::SecretPlugins>(c.common_plugin_dir.value_or(""));
    return open_files();
}

drivers::ArtifactOptions NodeStorage::fetcher_options() {
    const ClientConfig& c = setup_->options.config;
    drivers::ArtifactOptions artifacts =
        artifact_options(c.artifact, setup_->options.http_address, setup_->options.dev);
    if (shares_node_credentials(c.options)) {
        const auto denied = c.options.find("fingerprint.denylist");
        drivers::add_node_logins(
            artifacts, host_environment(), denied == c.options.end() ? "" : denied->second
        );
    }
    artifacts.fetch_outputs = [this](const auto& work, const auto& tree, const auto& ended) {
        return outputs_->fetch(work, tree, ended);
    };
    artifacts.fetch_image =
        std::bind_front(fetch_image_layers, std::cref(*setup_), std::ref(*layers_));
    return artifacts;
}

Result<void> NodeStorage::open_outputs() {
    outputs_ = std::make_unique<drivers::Outputs>(drivers::Outputs::Options{
        .ask =
            [this](const protocol::OutputAccess& access, const std::function<bool()>& given_up) {
                return request_output_access(
                    setup_->options.ask_api,
                    setup_->identity.id,
                    setup_->identity.secret,
                    access,
                    given_up
                );
            },
        .volume_path =
            [this](const std::string& name) {
                const auto offered = volumes_->offered();
                const auto at = offered.find(name);
                return at == offered.end() ? std::string() : at->second.path;
            },
        .wall = [] { return io::wall_now(); },
        .log = [](const std::string& line) { io::log_warn("client", "{}", line); },
        .read =
            [this](const protocol::OutputAccess& access, const std::string& file) {
                return download_node_output(
                    setup_->options.ask_api,
                    setup_->identity.id,
                    setup_->identity.secret,
                    access,
                    file
                );
            },
        .local_directory = setup_->state_dir + "/outputs",
        .node = setup_->identity.id
    });
    return io::make_directories(setup_->state_dir + "/outputs", 0700);
}

Result<void> NodeStorage::open_files() {
    NL_TRY(
        files_,
        drivers::DiskTaskFiles::open(
            {.root = setup_->alloc_dir,
             .data_dir = setup_->options.data_dir,
             .fetch = [this](
                          const auto& work, const std::string& directory, auto done
                      ) { fetcher_->fetch(work, directory, std::move(done)); },
             .cancel_fetches = [this](const Uuid& alloc) { fetcher_->cancel(alloc); },
             .fetch_alloc =
                 [this](const Uuid& from, const std::string& file, std::uint64_t max, auto done) {
                     fetch_alloc_archive(
                         setup_->options.ask_api,
                         setup_->identity.secret,
                         from,
                         file,
                         max,
                         std::move(done)
                     );
                 },
             .fetch_secret = [this](
                                 const auto& work, auto done
                             ) { secret_plugins_->fetch(work, std::move(done)); },
             .keep_outputs = [this](
                                 const auto& work, const std::string& directory, auto done
                             ) { outputs_->keep(work, directory, std::move(done)); },
             .open_api = setup_->options.open_task_api,
             .keep_logs = [this](const Uuid& alloc) { logs_->keep(alloc); },
             .forwards_logs = [this] { return logs_->forwards(); },
             .dropped_users = dropped_users(setup_->options.agent_config.client->options)},
            [this](env::FileDone done) { loop_->feed(client::FilesDone{std::move(done)}); }
        )
    );
    return {};
}

void NodeStorage::open_volumes(
    model::Node& node, env::BlobStore& store, const env::BlobsLoaded& loaded
) {
    const ClientConfig& c = setup_->options.config;
    volumes_ = std::make_unique<drivers::HostVolumes>(
        drivers::HostVolumes::Options{
            .volumes_dir = c.host_volumes_dir.value_or(setup_->options.data_dir + "/host_volumes"),
            .is_named = c.host_volumes_dir.has_value(),
            .plugin_dir = c.host_volume_plugin_dir.value_or(
                setup_->options.data_dir + "/host_volume_plugins"
            ),
            .node_id = setup_->identity.id,
            .node_pool = node.node_pool,
            .fixed = node.host_volumes,
            .on_change = [this](Map<model::ClientHostVolumeConfig> offered
                         ) { loop_->feed(client::VolumesChanged{std::move(offered), {}}); }
        },
        store,
        loaded
    );
    volumes_->restore();
    node.host_volumes = volumes_->offered();
    for (const auto& [key, value] : volumes_->attributes()) {
        node.attributes[key] = value;
    }
}

void NodeStorage::perform(env::FileCall call) {
    if (const auto* made = std::get_if<env::MakeAllocDir>(&call.work)) {
        logs_->begin(loop_->node().alloc(made->alloc));
    }
    files_->perform(std::move(call));
}

void NodeStorage::stop_logs() {
    if (logs_) {
        logs_->stop();
    }
}

void NodeStorage::stop_outputs() {
    if (outputs_) {
        outputs_->stop();
    }
}

void NodeStorage::stop() {
    if (secret_plugins_) {
        secret_plugins_->stop();
    }
    files_.reset();
    fetcher_.reset();
    layers_.reset();
    outputs_.reset();
    volumes_.reset();
}

}  // namespace nl::agent
