#include "agent/node/parts/node_images.h"

#include "agent/images/layer_files.h"
#include "crypto/hash.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/log.h"

#include <algorithm>

namespace nl::agent {
namespace {

constexpr const char* kRelayAddress = "127.0.0.1:4650";
constexpr std::size_t kRelayPasswordBytes = 24;

ImageClient client_of_node(const NodeSetup& setup, std::function<bool()> given_up) {
    const auto serve = [&setup](api::Request request, std::shared_ptr<ResponseSink> sink) {
        request.headers.push_back({"x-nomad-token", setup.identity.secret.str()});
        setup.options.ask_api(std::move(request), std::move(sink));
    };
    return {waiting_for(serve, std::move(given_up)), fmt::format("/v1/node/{}", setup.identity.id)};
}

std::string image_of_task(const client::TaskSpec& task) {
    const auto image = task.config.find("image");
    return image == task.config.end() || image->second.as_string() == nullptr
               ? ""
               : *image->second.as_string();
}

/// The servers cannot do this check when the node interpolates the name.
Result<api::ImageRef> image_of_namespace(const std::string& text, const std::string& ns) {
    NL_TRY(api::ImageRef named, api::parse_image_ref(text));
    if (named.namespace_ != ns) {
        return fail(ErrorCode::PermissionDenied, "image {} is not in the job's namespace", text);
    }
    return named;
}

Result<void> download_layer(
    const ImageClient& client,
    const api::ImageLayer& layer,
    const std::string& file,
    const std::function<std::optional<Error>()>& stop
) {
    NL_TRY_VOID(client.read_layer(layer.digest, 0, layer.size, [&](BytesView chunk) {
        const auto stopped = stop();
        return stopped ? std::unexpected(*stopped) : append_to_file(file, chunk);
    }));
    NL_TRY(const std::string digest, digest_of_file(file));
    if (digest != layer.digest) {
        return fail(
            ErrorCode::Corruption, "downloaded layer {} does not match its digest", layer.digest
        );
    }
    return {};
}

}  // namespace

Result<void> fetch_image_layers(
    const NodeSetup& setup,
    LayerCache& cache,
    const env::FetchArtifact& work,
    const std::string& directory,
    const std::function<std::optional<Error>()>& stop,
    const std::function<Result<void>(const std::string& file)>& take
) {
    const auto ns = work.options.find("namespace");
    NL_TRY(
        const api::ImageRef named,
        image_of_namespace(
            work.source.substr(api::kImageSource.size()), ns == work.options.end() ? "" : ns->second
        )
    );
    ImageClient client = client_of_node(setup, [&stop] { return stop().has_value(); });
    client.namespace_ = named.namespace_;
    NL_TRY(const ManifestResponse shown, client.manifest(named.name, named.digest));
    NL_TRY(const api::Manifest manifest, api::parse_manifest(shown.text));
    if (manifest.layers.empty()) {
        return fail(
            ErrorCode::InvalidArgument, "the manifest lists multiple images: specify one of them"
        );
    }
    // The first is the configuration.
    const int skipped = work.options.contains("configuration") ? 0 : 1;
    for (auto layer = manifest.layers.begin() + skipped; layer != manifest.layers.end(); ++layer) {
        const auto download = [&](const std::string& to) {
            return download_layer(client, *layer, to, stop);
        };
        if (work.options.contains("cache")) {
            const std::string key = fmt::format("{}.{}", named.namespace_, layer->digest);
            NL_TRY(const std::string cached, cache.get(key, work.alloc, stop, download));
            NL_TRY_VOID(take(cached));
            continue;
        }
        const std::string file = directory + "/layer";
        NL_TRY_VOID(download(file));
        NL_TRY_VOID(take(file));
        NL_TRY_VOID(io::remove_file(file));
    }
    return {};
}

std::string NodeImageRelay::address() const {
    const auto& images = setup_->options.config.images;
    return server_  ? server_->addresses().front()
           : images ? images->address.value_or(kRelayAddress)
                    : kRelayAddress;
}

bool NodeImageRelay::concerns(const client::TaskSpec& task) const {
    const std::string image = image_of_task(task);
    return client::has_images(task.driver) &&
           (image.starts_with(model::kImageHost) || (server_ && image.contains(address() + "/")));
}

Result<void> NodeImageRelay::point_to_relay(client::TaskSpec& task) {
    // This also rejects relay names, under which the engine caches images of all namespaces.
    NL_TRY(const api::ImageRef named, image_of_namespace(image_of_task(task), task.namespace_));
    if (!server_) {
        NL_TRY_VOID(open());
    }
    task.config["image"] = fmt::format(
        "{}/{}/{}@{}",
        address(),
        api::namespace_to_repository(named.namespace_),
        named.name,
        named.digest
    );
    ValueMap login{{"username", "node"}, {"password", password_}};
    if (task.driver == "podman") {
        login["tls_verify"] = false;
    }
    task.config["auth"] = Value::List{Value(std::move(login))};
    return {};
}

Result<void> NodeImageRelay::open() {
    password_ = hex_encode(io::random_bytes(kRelayPasswordBytes));
    front_ = std::make_unique<RegistryFrontend>(setup_->state_dir + "/image-uploads");
    const ImageClient client = client_of_node(*setup_, [this] { return front_->is_stopping(); });
    const auto serve =
        [this, client](api::Request request, std::shared_ptr<io::http::Responder> responder) {
            if (crypto::equal_secrets(basic_password(request), password_)) {
                front_->serve(std::move(request), std::move(responder), client);
            } else {
                responder->respond(
                    registry_challenge("only the node's task drivers may use this image relay")
                );
            }
        };
    io::http::ServerOptions options;
    options.addresses = {address()};
    options.threads = 1;
    options.limits.body_bytes_max = 0;
    auto opened = io::http::HttpServer::start(options, serve);
    const auto& images = setup_->options.config.images;
    if (!opened && !(images && images->address)) {
        // Another agent on this machine uses the default port.
        options.addresses = {"127.0.0.1:0"};
        opened = io::http::HttpServer::start(options, serve);
    }
    if (!opened) {
        return fail(ErrorCode::Unavailable, "client.images.address: {}", opened.error().message);
    }
    server_ = std::move(*opened);
    io::log_info("client", "image relay listening on {}", address());
    return {};
}

void NodeImageRelay::stop() {
    if (server_) {
        server_->stop();
        front_->stop();
        server_.reset();
    }
}

}  // namespace nl::agent
