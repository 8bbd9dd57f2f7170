#include "agent/images/layer_store.h"

#include "api/runs/output_store.h"
#include "crypto/aws_signature.h"
#include "io/clock.h"

namespace nl::agent {

std::string layer_prefix(const std::string& region) {
    // Namespaces cannot start with a dot, so this never collides with job outputs.
    return fmt::format(".images/{}/", region);
}

Result<std::unique_ptr<drivers::OutputStore>> open_s3_store(
    const api::OutputStoreConfig& store,
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait
) {
    static constexpr Duration kUrlLifetime = minutes(15);
    const auto sign = [store](const protocol::OutputAccess& access, const auto&) {
        const std::string before = store.prefix.empty() ? "" : store.prefix + "/";
        protocol::OutputPermit permit{store.kind, "", before, ""};
        // A listing addresses the bucket itself, and has the prefix in its query.
        auto query = access.query;
        if (access.object.empty()) {
            query["prefix"].insert(0, before);
        }
        permit.url = crypto::presigned_url(
            api::bucket_of(store),
            access.method,
            access.object.empty() ? "" : before + access.object,
            {query.begin(), query.end()},
            {access.headers.begin(), access.headers.end()},
            io::wall_now(),
            kUrlLifetime
        );
        return Result<protocol::OutputPermit>(std::move(permit));
    };
    return drivers::open_output_store(
        {.ask = sign,
         .volume_path = {},
         .given_up = std::move(given_up),
         .retry_for = retry_for,
         .on_wait = std::move(on_wait)},
        {}
    );
}

Result<LayerStore> open_layer_store(
    const api::Context& context,
    const ImageSettings& settings,
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait
) {
    NL_TRY(const api::OutputStoreConfig store, api::output_store(context));
    LayerStore out{nullptr, "", layer_prefix(context.agent->region)};
    if (const auto at = settings.volumes.find(store.volume);
        store.kind == "volume" && at != settings.volumes.end()) {
        out.objects = drivers::open_output_directory(at->second, std::move(given_up));
        out.identity = "volume " + store.volume;
    } else if (store.kind == "s3") {
        NL_TRY(
            out.objects, open_s3_store(store, std::move(given_up), retry_for, std::move(on_wait))
        );
        out.identity = fmt::format("s3 {}/{}/{}", store.endpoint, store.bucket, store.prefix);
    }
    return out;
}

}  // namespace nl::agent
