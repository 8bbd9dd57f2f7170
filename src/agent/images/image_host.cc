#include "agent/images/image_host.h"

#include "agent/images/layer_store.h"
#include "api/handling/body.h"
#include "api/images/stored_images.h"
#include "io/entropy.h"
#include "wire/value_json.h"

#include <algorithm>
#include <chrono>
#include <filesystem>

namespace nl::agent {
namespace {

/// Bounds memory, because each call may hold a chunk.
constexpr std::size_t kImageCallsMax = 256;
constexpr Duration kLayerChunkTimeout = seconds(60);
constexpr Duration kLayerReplicationTimeout = minutes(30);
constexpr std::chrono::milliseconds kImageResponsePollInterval{5};

std::string layer_directory(const ServerOptions& options) {
    return options.data_dir.empty() ? fmt::format("/tmp/nomad-lite-images.{}", io::random_uuid())
                                    : options.path("images");
}

/// Validates the fields that are used in file names.
bool names_only_layers(const api::AskImages& call) {
    return call.op == api::ImageOp::Sweep ||
           (!call.namespace_.empty() && !call.namespace_.contains('/') &&
            !call.namespace_.starts_with('.') && call.offset >= 0 &&
            (api::is_digest(call.digest) || !call.layers.empty()) &&
            std::ranges::all_of(call.layers, api::is_digest, &api::ImageLayer::digest));
}

bool is_named_layer(const api::Context& context, const std::string& ns, const std::string& digest) {
    const auto images = api::stored_images(context, ns);
    return !images || std::ranges::any_of(*images, [&](const api::StoredImage& image) {
        return std::ranges::count(image.manifest.layers, digest, &api::ImageLayer::digest) > 0;
    });
}

Error image_storage_full_error(std::int64_t used, std::int64_t limit, std::int64_t needed) {
    const int shift = limit >> 30 > 0 ? 30 : limit >> 20 > 0 ? 20 : 10;
    const auto shown = [shift](std::int64_t bytes) {
        return static_cast<double>(bytes) / static_cast<double>(std::int64_t{1} << shift);
    };
    return {
        ErrorCode::ResourceExhausted,
        fmt::format(
            "not enough image storage: {:.1f} of {:.4g} {}iB are in use and this image needs "
            "{:.1f}; stop jobs, or raise server {{ images {{ size }} }}",
            shown(used),
            shown(limit),
            shift == 30   ? 'G'
            : shift == 20 ? 'M'
                          : 'K',
            std::max(shown(needed), 0.1)
        )
    };
}

std::string architecture_in(const std::string& configuration_file) {
    const auto text = read_file_part(configuration_file, 0, api::kImageChunkBytes);
    const auto document = wire::parse_json(text.value_or(""));
    const std::string said = document ? api::text_member(*document, "architecture") : "";
    return said != "unknown" && api::is_image_tag(said) ? said : "";
}

}  // namespace

ImageHost::ImageHost(Parts parts) : parts_(parts), files_(layer_directory(parts.options)) {}

void ImageHost::start() {
    sweep_later();
}

void ImageHost::stop() {
    is_stopping_ = true;
    calls_.stop();
    copies_.stop();
    sweeper_.stop();
    if (parts_.options.data_dir.empty()) {
        std::error_code ignored;
        std::filesystem::remove_all(files_.folder(), ignored);
    }
}

void ImageHost::answer(api::AskImages call, ServerReply done) {
    run(std::move(call), [done = std::move(done)](Answer response) {
        api::ServerAnswered out;
        if (response) {
            out.bytes = encode(*response);
        } else {
            out.result = std::unexpected(std::move(response.error()));
        }
        done(std::move(out));
    });
}

void ImageHost::handle_peer_call(
    const io::InboundCall& call, std::shared_ptr<io::Responder> responder
) {
    auto request = decode<api::AskImages>(call.request);
    if (!request || request->op < api::ImageOp::Copy) {
        responder->finish(fail(
            ErrorCode::InvalidArgument,
            "unknown image request from another server; check that all servers run the same version"
        ));
        return;
    }
    run(std::move(*request), [responder = std::move(responder)](Answer response) {
        if (response) {
            responder->answer({.kind = "answer", .id = 0, .data = encode(*response)});
        } else {
            responder->finish(std::unexpected(std::move(response.error())));
        }
    });
}

void ImageHost::run(api::AskImages call, std::function<void(Answer)> done) {
    if (!names_only_layers(call)) {
        done(fail(
            ErrorCode::InvalidArgument,
            "invalid layer reference: a namespace and a digest are required"
        ));
        return;
    }
    if (is_stopping_ || !parts_.consensus.is_running() || waiting_ >= kImageCallsMax) {
        done(fail(
            ErrorCode::Unavailable, "this server is not accepting image requests; try again later"
        ));
        return;
    }
    if (call.op == api::ImageOp::Sweep) {
        if (!is_sweeping_.exchange(true)) {
            sweeper_.post([this, least = Index{static_cast<std::uint64_t>(call.offset)}] {
                static_cast<void>(sweep_files(least, true));
                is_sweeping_ = false;
            });
        }
        done(api::ImageAnswer{});
        return;
    }
    ++waiting_;
    drivers::Workers& workers = call.op == api::ImageOp::Copy ? copies_ : calls_;
    workers.post([this, asked = std::move(call), done = std::move(done)] {
        done(
            is_stopping_ ? fail(ErrorCode::Unavailable, "the server is shutting down")
                         : carry_out(asked)
        );
        --waiting_;
    });
}

ImageHost::Answer ImageHost::carry_out(const api::AskImages& call) {
    const std::string key = api::image_key(call.namespace_, call.digest);
    api::ImageAnswer out;
    switch (call.op) {
        case api::ImageOp::Read:
        case api::ImageOp::Copy: {
            auto size = files_.use(key);
            // Fetch only referenced layers, because every push probes for nonexistent ones.
            if (!size && call.op == api::ImageOp::Read &&
                is_named_layer(parts_.contexts.make(), call.namespace_, call.digest)) {
                size = ensure_layer(call.namespace_, call.digest);
            }
            if (!size) {
                return fail(
                    ErrorCode::NotFound,
                    "layer {} was not found on any reachable server",
                    call.digest
                );
            }
            out.size = *size;
            const std::int64_t count = std::min(call.size, api::kImageChunkBytes);
            NL_TRY(out.data, read_file_part(files_.path(key), call.offset, count));
            return out;
        }
        case api::ImageOp::Write:
            return write(call);
        case api::ImageOp::Replicate:
            return replicate(call);
        case api::ImageOp::Hold:
            for (const api::ImageLayer& layer : call.layers) {
                NL_TRY_VOID(ensure_layer(call.namespace_, layer.digest));
            }
            return out;
        case api::ImageOp::Sweep:
            break;
    }
    return fail(
        ErrorCode::Unimplemented,
        "unknown image request from another server; check that all servers run the same version"
    );
}

// ---- pushes

ImageHost::Answer ImageHost::write(const api::AskImages& call) {
    if (call.offset == 0 && !check_room(call)) {
        NL_TRY_VOID(remove_expired());
        NL_TRY_VOID(sweep_files({}, false));
        NL_TRY_VOID(check_room(call));
    }
    NL_TRY_VOID(files_.append(call.upload, call.offset, call.data));
    const std::int64_t size = call.offset + std::ssize(call.data);
    if (size == call.size) {
        NL_TRY_VOID(files_.finish(call.upload, api::image_key(call.namespace_, call.digest)));
    }
    return api::ImageAnswer{.size = size};
}

Result<void> ImageHost::check_room(const api::AskImages& call) {
    // Count unreferenced layers too, or they could fill the disk.
    Map<std::int64_t> sizes;
    for (const LayerFiles::File& file : files_.list()) {
        sizes[file.key] = file.size;
    }
    NL_TRY(const auto images, api::stored_images(parts_.contexts.make()));
    for (const api::StoredImage& image : images) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            sizes[api::image_key(image.namespace_, layer.digest)] = layer.size;
        }
    }
    sizes.erase(api::image_key(call.namespace_, call.digest));
    std::int64_t used = 0;
    for (const auto& [key, size] : sizes) {
        used += size;
    }
    const std::int64_t limit = parts_.options.images.size;
    if (call.size > limit - used) {
        return std::unexpected(image_storage_full_error(used, limit, call.size));
    }
    return {};
}

ImageHost::Answer ImageHost::replicate(const api::AskImages& call) {
    const auto key_of = [&](const api::ImageLayer& layer) {
        return api::image_key(call.namespace_, layer.digest);
    };
    for (const api::ImageLayer& layer : call.layers) {
        NL_TRY(const std::int64_t size, ensure_layer(call.namespace_, layer.digest));
        if (size != layer.size) {
            return fail(
                ErrorCode::InvalidArgument,
                "layer {} has {} bytes, but the manifest specifies {}",
                layer.digest,
                size,
                layer.size
            );
        }
    }
    const api::Context context = parts_.contexts.make();
    const Duration retry_for = call.is_impatient ? io::kS3RetryBriefly : io::kS3RetryFor;
    NL_TRY(const LayerStore store, open_store(context, retry_for));
    const api::ImageAnswer out{
        .architecture = architecture_in(files_.path(key_of(call.layers.front()))),
        .store = store.identity
    };
    if (!store.objects) {
        NL_TRY_VOID(copy_to_majority(call));
        return out;
    }
    NL_TRY(const auto images, api::stored_images(context, call.namespace_));
    std::set<std::string> there;
    for (const api::StoredImage& image : images) {
        for (const api::ImageLayer& layer : image.manifest.layers) {
            if (image.store == store.identity) {
                there.insert(layer.digest);
            }
        }
    }
    for (const api::ImageLayer& layer : call.layers) {
        if (there.insert(layer.digest).second) {
            const std::string key = key_of(layer);
            const auto put = store.objects->put_file(
                store.prefix + key, files_.path(key), {}, [](const io::S3Upload&) {}
            );
            if (!put) {
                return fail(
                    put.error().code == ErrorCode::PermissionDenied ? ErrorCode::InvalidArgument
                                                                    : ErrorCode::Unavailable,
                    "failed to write a layer to the output store: {}",
                    put.error().message
                );
            }
        }
    }
    return out;
}

Result<void> ImageHost::copy_to_majority(api::AskImages call) {
    call.op = api::ImageOp::Hold;
    const api::ClusterView cluster = parts_.contexts.make().cluster;
    Map<std::future<Result<Bytes>>> request;
    for (const api::Peer& peer : cluster.peers) {
        if (peer.id != cluster.self && peer.voter) {
            request[peer.address] = ask_server(peer.address, call, kLayerReplicationTimeout);
        }
    }
    const std::size_t voters = request.size() + 1;
    std::size_t holders = 1;
    std::string problems;
    while (2 * holders <= voters && !request.empty() && !is_stopping_) {
        for (auto at = request.begin(); at != request.end();) {
            if (at->second.wait_for(kImageResponsePollInterval) != std::future_status::ready) {
                ++at;
                continue;
            }
            if (const auto held = at->second.get()) {
                ++holders;
            } else {
                problems += fmt::format("; {}: {}", at->first, held.error().message);
            }
            at = request.erase(at);
        }
    }
    if (2 * holders <= voters) {
        return fail(
            ErrorCode::Unavailable,
            "the image's layers were replicated to only {} of {} servers{}",
            holders,
            voters,
            problems
        );
    }
    return {};
}

// ---- Fetching missing layers

Result<std::int64_t> ImageHost::ensure_layer(const std::string& ns, const std::string& digest) {
    const std::string key = api::image_key(ns, digest);
    const std::scoped_lock lock(fetching_[std::hash<std::string>()(key) % fetching_.size()]);
    if (const auto size = files_.use(key)) {
        return size;
    }
    const std::string upload = io::random_uuid().str();
    Error last{
        ErrorCode::NotFound, fmt::format("layer {} was not found on any reachable server", digest)
    };
    const auto keep = [&](const Result<void>& fetched) {
        const auto kept = fetched ? files_.finish(upload, key) : fetched;
        files_.abandon(upload);
        if (!kept && kept.error().code == ErrorCode::ResourceExhausted) {
            last = kept.error();
        }
        return kept.has_value();
    };
    api::Context context = parts_.contexts.make();
    std::vector<api::Peer>& peers = context.cluster.peers;
    // The leader has what was just pushed.
    std::ranges::stable_sort(peers, {}, [&](const api::Peer& peer) {
        return std::pair(peer.id != context.cluster.leader, !peer.alive);
    });
    const api::AskImages copy{
        .op = api::ImageOp::Copy, .namespace_ = ns, .digest = digest, .size = api::kImageChunkBytes
    };
    for (const api::Peer& peer : peers) {
        if (peer.id != context.cluster.self &&
            keep(fetch_from_server(peer.address, copy, upload))) {
            return files_.use(key);
        }
    }
    if (const auto store = open_store(context, io::kS3RetryFor); store && store->objects) {
        std::int64_t offset = 0;
        const auto take = [&](BytesView chunk) {
            const std::int64_t at = std::exchange(offset, offset + std::ssize(chunk));
            return files_.append(upload, at, chunk).has_value();
        };
        if (keep(store->objects->get(store->prefix + key, take))) {
            return files_.use(key);
        }
    }
    return std::unexpected(std::move(last));
}

Result<void> ImageHost::fetch_from_server(
    const std::string& address, api::AskImages call, const std::string& upload
) {
    while (!is_stopping_) {
        auto request = ask_server(address, call, kLayerChunkTimeout);
        while (request.wait_for(kImageResponsePollInterval) != std::future_status::ready) {
            if (is_stopping_) {
                return fail(ErrorCode::Cancelled, "the server is shutting down");
            }
        }
        NL_TRY(const Bytes bytes, request.get());
        NL_TRY(const api::ImageAnswer chunk, decode<api::ImageAnswer>(bytes));
        NL_TRY_VOID(files_.append(upload, call.offset, chunk.data));
        call.offset += std::ssize(chunk.data);
        if (call.offset >= chunk.size || chunk.data.empty()) {
            return {};
        }
    }
    return fail(ErrorCode::Cancelled, "the server is shutting down");
}

std::future<Result<Bytes>> ImageHost::ask_server(
    const std::string& address, const api::AskImages& call, Duration timeout
) {
    const auto response = std::make_shared<std::promise<Result<Bytes>>>();
    auto out = response->get_future();
    parts_.peers.call_unary(
        {.address = address, .method = kMethod, .request = encode(call), .timeout = timeout},
        [response](Result<Bytes> bytes) { response->set_value(std::move(bytes)); }
    );
    return out;
}

Result<LayerStore> ImageHost::open_store(const api::Context& context, Duration retry_for) {
    const auto is_stopping = [this] { return is_stopping_.load(); };
    return open_layer_store(context, parts_.options.images, is_stopping, retry_for);
}

}  // namespace nl::agent
