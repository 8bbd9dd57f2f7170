// Garbage collection of unused images, and repair of missing layers.

#include "agent/images/image_host.h"
#include "agent/images/layer_store.h"
#include "api/images/stored_images.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <algorithm>
#include <chrono>

namespace nl::agent {
namespace {

constexpr Duration kImageSweepEvery = minutes(1);
/// A file used within this time may belong to a push or pull in progress.
constexpr Duration kLayerInUse = hours(1);
constexpr std::chrono::milliseconds kImageRemovalPollInterval{20};

}  // namespace

void ImageHost::sweep_later() {
    static_cast<void>(parts_.chores.run_at(io::now() + kImageSweepEvery, [this] {
        sweep_soon();
        sweep_later();
    }));
}

void ImageHost::sweep_soon() {
    if (is_stopping_ || !parts_.consensus.is_running() || !parts_.consensus.leader().self ||
        (!api::has_stored_images(parts_.consensus.snapshot()) && !io::exists(files_.folder())) ||
        is_sweeping_.exchange(true)) {
        return;
    }
    sweeper_.post([this] {
        auto swept = remove_expired();
        const api::Context context = parts_.contexts.make();
        // Send the index, or a lagging server would treat new images' layers as unreferenced.
        const api::AskImages call{
            .op = api::ImageOp::Sweep,
            .offset =
                static_cast<std::int64_t>(context.state.table_index(state::TableId::Variables).value
                )
        };
        for (const api::Peer& peer : context.cluster.peers) {
            if (peer.id != context.cluster.self) {
                static_cast<void>(ask_server(peer.address, call, kImageSweepEvery));
            }
        }
        swept = swept ? sweep_files({}, true) : swept;
        if (!swept && !is_stopping_) {
            io::log_warn("server", "image garbage collection failed: {}", swept.error().message);
        }
        is_sweeping_ = false;
    });
}

Result<void> ImageHost::remove_expired() {
    const api::Context context = parts_.contexts.make();
    NL_TRY(const auto images, api::stored_images(context));
    const Duration keep = parts_.options.images.keep;
    const auto expired =
        api::expired_images(images, api::images_in_use(context.state), context.wall - keep);
    if (expired.empty()) {
        return {};
    }
    NL_TRY(const LayerStore store, open_store(context, io::kS3RetryBriefly));
    std::set<std::string> objects;
    for (const api::StoredImage* image : expired) {
        NL_TRY_VOID(remove_image(*image));
        for (const api::ImageLayer& layer : image->manifest.layers) {
            if (store.objects && image->store == store.identity) {
                objects.insert(api::image_key(image->namespace_, layer.digest));
            }
        }
    }
    NL_TRY(const auto left, api::stored_images(parts_.contexts.make()));
    for (const api::StoredImage& image : left) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            objects.erase(api::image_key(image.namespace_, layer.digest));
        }
    }
    for (const LayerFiles::File& file : files_.list()) {
        if (file.used >= context.wall - std::min(keep, kLayerInUse)) {
            objects.erase(file.key);
        }
    }
    for (const std::string& key : objects) {
        NL_TRY_VOID(store.objects->remove(store.prefix + key));
    }
    return {};
}

Result<void> ImageHost::remove_image(const api::StoredImage& image) {
    const auto applied = std::make_shared<std::promise<Result<void>>>();
    auto ended = applied->get_future();
    parts_.consensus.propose_internal(
        state::make_command(api::remove_image_command(image), io::wall_now(), 0),
        [applied](const Result<Outcome>& outcome) { applied->set_value(result_of(outcome)); }
    );
    while (ended.wait_for(kImageRemovalPollInterval) != std::future_status::ready) {
        if (is_stopping_) {
            return fail(ErrorCode::Cancelled, "the server is shutting down");
        }
    }
    auto removed = ended.get();
    if (removed) {
        io::log_info(
            "server",
            "removed image {} in namespace {}: no job references it",
            image.digest,
            image.namespace_
        );
    }
    // A conflict means that the image was pushed again, so it is retained.
    return removed || removed.error().code == ErrorCode::Conflict ? Result<void>() : removed;
}

Result<void> ImageHost::sweep_files(Index least, bool fetches) {
    const api::Context context = parts_.contexts.make();
    if (context.state.index() < least) {
        return {};
    }
    NL_TRY(const auto images, api::stored_images(context));
    NL_TRY(const LayerStore store, open_store(context, io::kS3RetryBriefly));
    Map<std::pair<std::string, std::string>> wanted;
    std::set<std::string> in_store;
    for (const api::StoredImage& image : images) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            std::string key = api::image_key(image.namespace_, layer.digest);
            if (store.objects && image.store == store.identity) {
                in_store.insert(std::move(key));
            } else {
                wanted[key] = {image.namespace_, layer.digest};
            }
        }
    }
    const Duration keep = parts_.options.images.keep;
    for (const LayerFiles::File& file : files_.list()) {
        if (wanted.erase(file.key) == 0) {
            const bool is_spare = file.is_upload || in_store.contains(file.key);
            files_.remove(file.key, context.wall - (is_spare ? std::min(keep, kLayerInUse) : keep));
        }
    }
    for (const auto& [key, layer] : wanted) {
        if (fetches && !is_stopping_) {
            // If no server has the layer, pulls fail until the next push restores it.
            static_cast<void>(ensure_layer(layer.first, layer.second));
        }
    }
    return {};
}

}  // namespace nl::agent
