#include "agent/images/image_client.h"

#include "agent/http/buffered_response.h"
#include "agent/images/layer_files.h"
#include "api/handling/body.h"
#include "io/clock.h"
#include "io/s3/s3_objects.h"
#include "wire/value_json.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

namespace nl::agent {
namespace {

/// Servers may have to copy an image first.
constexpr Duration kImageResponseTimeout = minutes(35);
constexpr std::chrono::milliseconds kImageCancelPollInterval{100};
/// Attempts for a layer upload that leader changes interrupt.
constexpr int kLayerUploadTries = 4;
constexpr std::chrono::milliseconds kLayerUploadPause{500};

ErrorCode image_error_code(std::int64_t status) {
    switch (status) {
        case 400:
        case 413:
            return ErrorCode::InvalidArgument;
        case 401:
        case 403:
            return ErrorCode::PermissionDenied;
        case 404:
            return ErrorCode::NotFound;
        case 507:
            return ErrorCode::ResourceExhausted;
        default:
            return ErrorCode::Unavailable;
    }
}

Result<Bytes> send_image_request(
    const ImageClient& client,
    const char* method,
    const std::string& path,
    std::vector<api::NameValue> query = {},
    Bytes body = {}
) {
    api::Request request;
    request.method = method;
    request.path = client.base + path;
    request.raw_path = request.path;
    request.query = std::move(query);
    request.query.push_back({"namespace", client.namespace_});
    request.body = std::move(body);
    NL_TRY(api::Response response, client.ask(std::move(request)));
    if (response.status != 200) {
        return fail(image_error_code(response.status), "{}", response.content());
    }
    return std::move(response.own_body());
}

Result<Value> image_document(const Result<Bytes>& response) {
    return response ? wire::parse_json(*response) : std::unexpected(response.error());
}

Result<ManifestResponse> manifest_in(const Result<Bytes>& response) {
    NL_TRY(const Value shown, image_document(response));
    return ManifestResponse{
        api::text_member(shown, "Digest"),
        api::text_member(shown, "MediaType"),
        api::text_member(shown, "Manifest"),
        api::text_list_member(shown, "Architectures")
    };
}

Result<void> upload_layer(
    const ImageClient& client, const std::string& digest, const std::string& file
) {
    NL_TRY(const std::int64_t size, size_of_file(file));
    NL_TRY(const std::string upload, client.begin_upload());
    for (std::int64_t offset = 0; offset == 0 || offset < size; offset += api::kImageChunkBytes) {
        NL_TRY(Bytes chunk, read_file_part(file, offset, api::kImageChunkBytes));
        NL_TRY_VOID(send_image_request(
            client,
            "PUT",
            "/image/content/" + digest,
            {{"upload", upload}, {"offset", std::to_string(offset)}, {"size", std::to_string(size)}
            },
            std::move(chunk)
        ));
    }
    return {};
}

}  // namespace

BlockingRequestFn waiting_for(
    std::function<void(api::Request, std::shared_ptr<ResponseSink>)> serve,
    std::function<bool()> given_up
) {
    return [serve = std::move(serve),
            given_up = std::move(given_up)](api::Request request) -> Result<api::Response> {
        const auto answered = std::make_shared<std::promise<api::Response>>();
        std::future<api::Response> answer = answered->get_future();
        serve(
            std::move(request),
            std::make_shared<BufferedResponse>([answered](api::Response response) {
                answered->set_value(std::move(response));
            })
        );
        const Instant end = io::now() + kImageResponseTimeout;
        while (answer.wait_for(kImageCancelPollInterval) != std::future_status::ready) {
            if (given_up() || io::now() >= end) {
                return fail(ErrorCode::Timeout, "timed out waiting for a server to respond");
            }
        }
        return answer.get();
    };
}

Result<std::int64_t> ImageClient::layer_size(const std::string& digest) const {
    NL_TRY(
        const Value layer,
        image_document(send_image_request(*this, "GET", "/image/layer/" + digest))
    );
    return api::int_member(layer, "Size").value_or(0);
}

Result<void> ImageClient::read_layer(
    const std::string& digest,
    std::int64_t offset,
    std::int64_t count,
    const std::function<Result<void>(BytesView)>& take
) const {
    while (count > 0) {
        NL_TRY(
            const Bytes chunk,
            send_image_request(
                *this, "GET", "/image/content/" + digest, {{"offset", std::to_string(offset)}}
            )
        );
        if (chunk.empty()) {
            return fail(
                ErrorCode::Corruption, "layer {} is truncated after {} bytes", digest, offset
            );
        }
        NL_TRY_VOID(take(BytesView(chunk).substr(0, static_cast<std::size_t>(count))));
        offset += std::ssize(chunk);
        count -= std::ssize(chunk);
    }
    return {};
}

Result<std::string> ImageClient::begin_upload() const {
    NL_TRY(const Value upload, image_document(send_image_request(*this, "PUT", "/image/upload")));
    return api::text_member(upload, "ID");
}

Result<bool> ImageClient::send_layer(const std::string& digest, const std::string& file) const {
    if (layer_size(digest)) {
        return false;
    }
    for (int tries = 1;; ++tries) {
        const auto sent = upload_layer(*this, digest, file);
        if (sent) {
            return true;
        }
        if (sent.error().code != ErrorCode::Unavailable || tries == kLayerUploadTries) {
            return std::unexpected(sent.error());
        }
        std::this_thread::sleep_for(kLayerUploadPause);
    }
}

Result<ManifestResponse> ImageClient::manifest(
    const std::string& name, const std::string& reference
) const {
    return manifest_in(
        send_image_request(*this, "GET", "/image/manifest/" + reference, {{"name", name}})
    );
}

Result<ManifestResponse> ImageClient::put_manifest(
    const std::string& name, const std::string& reference, std::string text
) const {
    return manifest_in(send_image_request(
        *this, "PUT", "/image/manifest/" + reference, {{"name", name}}, std::move(text)
    ));
}

Result<std::vector<std::string>> ImageClient::tags(const std::string& name) const {
    NL_TRY(const Value images, image_document(send_image_request(*this, "GET", "/images")));
    std::vector<std::string> out;
    for (const Value& image : images.as_list() == nullptr ? Value::List() : *images.as_list()) {
        for (const std::string& tag : api::text_list_member(image, "Tags")) {
            if (tag.starts_with(name + ":")) {
                out.push_back(tag.substr(name.size() + 1));
            }
        }
    }
    std::ranges::sort(out);
    return out;
}

ImageClient explaining_store_waits(
    ImageClient client, std::function<void(const std::string&)> print
) {
    client.ask = [ask = client.ask, print = std::move(print)](api::Request request) {
        if (request.method == "PUT" && request.path.contains("/manifest/")) {
            // A request that waits cannot say why, so the first one does not wait.
            api::Request first = request;
            first.query.push_back({"retry", "false"});
            auto response = ask(std::move(first));
            if (!response || response->status < 500 ||
                image_error_code(response->status) != ErrorCode::Unavailable) {
                return response;
            }
            print(io::describe_store_wait({ErrorCode::Unavailable, std::string(response->content())}
            ));
        }
        return ask(std::move(request));
    };
    return client;
}

}  // namespace nl::agent
