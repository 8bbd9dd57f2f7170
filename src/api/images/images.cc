// Routes for images stored on the servers, which Nomad does not have. Registry requests under /v2/
// are translated to these routes (agent/images/registry_frontend.h), so they get the usual access
// control, forwarding and auditing.
#include "api/access/keyring.h"
#include "api/handling/access.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/images/stored_images.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/codec.h"
#include "wire/value_json.h"

#include <algorithm>
#include <charconv>

namespace nl::api {
namespace {

constexpr std::size_t kTagsOfImageMax = 100;
/// Maximum attempts for a push that conflicts with concurrent pushes of the same manifest.
constexpr int kImageWriteTries = 5;

Response image_json(ValueMap members) {
    return json_response(wire::write_json(Value(std::move(members))));
}

Response image_error_response(const Error& error) {
    // Clients would retry after the usual status 429.
    constexpr std::int64_t kInsufficientStorage = 507;
    return error.code == ErrorCode::ResourceExhausted
               ? text_response(kInsufficientStorage, error.message)
               : error_response(error);
}

Result<std::int64_t> byte_count_param(const Request& request, std::string_view name) {
    const std::string text = text_param(request, name);
    std::int64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (!text.empty() && (error != std::errc() || end != text.data() + text.size() || value < 0)) {
        return fail(ErrorCode::InvalidArgument, "{} must be a number of bytes", name);
    }
    return value;
}

Result<std::string> image_namespace(const Request& request, const Context& context) {
    std::string ns = namespace_of(request);
    if (context.state.namespace_(ns) == nullptr) {
        return fail(ErrorCode::NotFound, "namespace \"{}\" does not exist", ns);
    }
    return ns;
}

Result<AskImages> layer_call(
    ImageOp op, const Request& request, const PathValues& path, const Context& context
) {
    AskImages call{.op = op, .digest = path.values.back()};
    if (!is_digest(call.digest)) {
        return fail(ErrorCode::InvalidArgument, "\"{}\" is not a valid sha256 digest", call.digest);
    }
    NL_TRY(call.namespace_, image_namespace(request, context));
    NL_TRY(call.offset, byte_count_param(request, "offset"));
    return call;
}

Outcome call_image_store(AskImages call, std::function<Outcome(const Context&, ImageAnswer)> then) {
    return ask_servers(
        {std::move(call)},
        [then = std::move(then)](const Context& c, const ServerAnswered& reply) -> Outcome {
            if (!reply.result) {
                return image_error_response(reply.result.error());
            }
            NL_TRY(ImageAnswer response, decode<ImageAnswer>(reply.bytes));
            return then(c, std::move(response));
        }
    );
}

Outcome layer_size_response(const Context&, const ImageAnswer& response) {
    return image_json({{"Size", response.size}});
}

// ---- layers

Outcome get_layer(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(AskImages call, layer_call(ImageOp::Read, request, path, context));
    return call_image_store(std::move(call), layer_size_response);
}

Outcome get_layer_chunk(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(AskImages call, layer_call(ImageOp::Read, request, path, context));
    call.size = kImageChunkBytes;
    return call_image_store(std::move(call), [](const Context&, ImageAnswer response) -> Outcome {
        return Response{
            200, {{"Content-Type", "application/octet-stream"}}, std::move(response.data)
        };
    });
}

Outcome begin_layer_upload(const Request& request, const PathValues&, const Context& context) {
    NL_TRY_VOID(image_namespace(request, context));
    return image_json({{"ID", new_id(context).str()}});
}

Outcome put_layer_chunk(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(AskImages call, layer_call(ImageOp::Write, request, path, context));
    NL_TRY(call.size, byte_count_param(request, "size"));
    const auto upload = Uuid::parse(text_param(request, "upload"));
    if (!upload || std::ssize(request.body) > std::min(kImageChunkBytes, call.size - call.offset)) {
        return text_response(
            400,
            fmt::format(
                "invalid upload chunk: it must have an upload ID, fit within the upload's size, "
                "and be at most {} bytes",
                kImageChunkBytes
            )
        );
    }
    call.upload = upload->str();
    call.data = request.body;
    return call_image_store(std::move(call), layer_size_response);
}

// ---- manifests

/// Returns the image that most recently received the tag, or null.
const StoredImage* image_with_tag(const std::vector<StoredImage>& all, const std::string& tag) {
    const StoredImage* found = nullptr;
    for (const StoredImage& image : all) {
        const auto at = image.tags.find(tag);
        if (at != image.tags.end() && (found == nullptr || found->tags.at(tag) < at->second)) {
            found = &image;
        }
    }
    return found;
}

Value::List image_string_list(const std::vector<std::string>& texts) {
    return {texts.begin(), texts.end()};
}

Response manifest_response(const StoredImage& image) {
    return image_json({
        {"Digest", image.digest},
        {"MediaType", image.manifest.media_type},
        {"Architectures", image_string_list(image.architectures)},
        {"Manifest", image.text},
    });
}

Outcome get_manifest(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const std::string ns, image_namespace(request, context));
    const std::string& reference = path.values.back();
    if (is_digest(reference)) {
        NL_TRY(const StoredImage image, stored_image(context, ns, reference));
        return manifest_response(image);
    }
    NL_TRY(const auto all, stored_images(context, ns));
    const std::string tag = fmt::format("{}:{}", text_param(request, "name"), reference);
    if (const StoredImage* image = image_with_tag(all, tag)) {
        return manifest_response(*image);
    }
    return text_response(
        404, fmt::format("image {} not found on the servers in namespace \"{}\"", tag, ns)
    );
}

/// `tag` is "NAME:TAG" or "".
Outcome write_image(StoredImage image, std::string tag, int tries, const Context& context) {
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [image, tag, tries](const Context& c) {
            return write_image(image, tag, tries, c);
        });
    }
    auto before = stored_image(context, image.namespace_, image.digest);
    if (!before && before.error().code != ErrorCode::NotFound) {
        return error_response(before.error());
    }
    image.tags = before ? std::move(before->tags) : Map<WallTime>();
    image.index = before ? before->index : Index{};
    image.pushed = context.wall;
    if (!tag.empty()) {
        image.tags[tag] = context.wall;
    }
    if (image.tags.size() > kTagsOfImageMax) {
        return text_response(
            400, fmt::format("an image can have at most {} tags", kTagsOfImageMax)
        );
    }
    return propose(
        store_image_command(image, *key, context),
        context,
        [image](const Context&, const Applied&) -> Outcome { return manifest_response(image); },
        [image, tag, tries](const Context& c, const Applied& applied) -> Outcome {
            const Error& error = applied.result.error();
            return error.code == ErrorCode::Conflict && tries > 1
                       ? write_image(image, tag, tries - 1, c)
                       : image_error_response(error);
        }
    );
}

Outcome put_manifest(const Request& request, const PathValues& path, const Context& context) {
    StoredImage image;
    NL_TRY(image.namespace_, image_namespace(request, context));
    NL_TRY(image.manifest, parse_manifest(request.body));
    image.text = request.body;
    image.digest = digest_of(image.text);
    const std::string name = text_param(request, "name");
    if (!is_image_name(name) || (path[0] != image.digest && !is_image_tag(path[0]))) {
        return text_response(
            400,
            "invalid manifest reference: expected a lower-case name with a tag or the manifest's "
            "digest"
        );
    }
    std::string tag = path[0] == image.digest ? "" : fmt::format("{}:{}", name, path[0]);
    if (image.manifest.layers.empty()) {
        for (const std::string& child : image.manifest.manifests) {
            NL_TRY_VOID(stored_image(context, image.namespace_, child));
        }
        image.architectures = image.manifest.architectures;
        return write_image(std::move(image), std::move(tag), kImageWriteTries, context);
    }
    AskImages call{
        .op = ImageOp::Replicate,
        .namespace_ = image.namespace_,
        .layers = image.manifest.layers,
        .is_impatient = text_param(request, "retry") == "false"
    };
    return call_image_store(
        std::move(call),
        [image, tag](const Context& c, const ImageAnswer& response) {
            StoredImage whole = image;
            whole.store = response.store;
            if (!response.architecture.empty()) {
                whole.architectures = {response.architecture};
            }
            return write_image(std::move(whole), tag, kImageWriteTries, c);
        }
    );
}

Outcome list_images(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const std::string ns, image_namespace(request, context));
    NL_TRY(const auto all, stored_images(context, ns));
    const std::set<std::string> in_use = images_in_use(context.state);
    Value::List out;
    for (const StoredImage& image : all) {
        Value::List tags;
        for (const auto& [tag, given] : image.tags) {
            if (image_with_tag(all, tag) == &image) {
                tags.emplace_back(tag);
            }
        }
        std::int64_t size = 0;
        for (const ImageLayer& layer : image.manifest.layers) {
            size += layer.size;
        }
        out.emplace_back(ValueMap{
            {"Namespace", ns},
            {"Digest", image.digest},
            {"Tags", std::move(tags)},
            {"Architectures", image_string_list(image.architectures)},
            {"Size", size},
            {"Pushed", to_rfc3339(image.pushed)},
            {"InUse", in_use.contains(image_key(ns, image.digest))},
        });
    }
    return json_response(wire::write_json(Value(std::move(out))));
}

// ---- for nodes

/// A node may read images in the namespaces where it has a non-terminal allocation.
bool node_may_read_images(const Request& request, const PathValues& path, const Context& context) {
    const auto node = Uuid::parse(path[0]);
    const std::string ns = namespace_of(request);
    if (node) {
        for (const state::AllocView alloc : context.state.allocs_of_node(*node)) {
            if (alloc.namespace_() == ns && !alloc.client_terminal()) {
                return true;
            }
        }
    }
    return false;
}

template <Handler kRead>
Outcome node_reads_image(const Request& request, const PathValues& path, const Context& context) {
    return node_may_read_images(request, path, context) ? kRead(request, path, context) : denied();
}

constexpr Route kImageRoutes[] = {
    {{kGet, "/v1/images", Where::Server, "ns:read-job", ""},
     "List the images stored on the servers.",
     list_images},
    {{kGet, "/v1/image/manifest/{reference}", Where::Server, "ns:read-job|ns:submit-job", "name"},
     "Read an image manifest by digest or tag.",
     get_manifest},
    {{kPut, "/v1/image/manifest/{reference}", Where::Leader, "ns:submit-job", "name retry"},
     "Create an image from uploaded layers, once a majority of servers has them.",
     put_manifest},
    {{kGet, "/v1/image/layer/{digest}", Where::Server, "ns:read-job|ns:submit-job", ""},
     "Read a layer's size.",
     get_layer},
    {{kGet, "/v1/image/content/{digest}", Where::Server, "ns:read-job", "offset"},
     "Download a chunk of a layer.",
     get_layer_chunk},
    {{kPut, "/v1/image/upload", Where::Leader, "ns:submit-job", ""},
     "Start a layer upload.",
     begin_layer_upload},
    {{kPut, "/v1/image/content/{digest}", Where::Leader, "ns:submit-job", "upload offset size"},
     "Upload the next chunk of a layer.",
     put_layer_chunk},
    {{kGet, "/v1/node/{node}/image/manifest/{reference}", Where::Server, "own-node", "name"},
     "Read an image manifest as a node.",
     node_reads_image<get_manifest>},
    {{kGet, "/v1/node/{node}/image/layer/{digest}", Where::Server, "own-node", ""},
     "Read a layer's size as a node.",
     node_reads_image<get_layer>},
    {{kGet, "/v1/node/{node}/image/content/{digest}", Where::Server, "own-node", "offset"},
     "Download a chunk of a layer as a node.",
     node_reads_image<get_layer_chunk>},
};

}  // namespace

std::span<const Route> image_routes() {
    return kImageRoutes;
}

}  // namespace nl::api
