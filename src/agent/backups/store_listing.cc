#include "agent/backups/store_listing.h"

#include "agent/backups/store_mark.h"
#include "agent/images/layer_store.h"
#include "api/backups/store_identity.h"

#include <thread>

namespace nl::agent {
namespace {

constexpr std::size_t kRecordedBackupsMax = 100;
constexpr std::chrono::milliseconds kListingWait{200};
/// A cancelled request to S3 ends within this time.
constexpr std::chrono::seconds kListingCancelWait{2};

}  // namespace

Result<std::vector<std::string>> newest_cluster_backups(BackupArchive& archive) {
    NL_TRY(auto ids, archive.backups());
    ids.erase(
        ids.begin(),
        ids.end() - static_cast<std::ptrdiff_t>(std::min(ids.size(), kRecordedBackupsMax))
    );
    return ids;
}

StoreListing::StoreListing(
    const api::Context& context,
    const ImageSettings& images,
    const std::string& data_dir,
    const std::string& recovery_key
) {
    const auto config = api::output_store(context);
    const auto directory = config ? images.volumes.find(config->volume) : images.volumes.end();
    std::packaged_task<Ids()> list(
        [store = open_layer_store(
             context, images, [flag = is_cancelled_] { return flag->load(); }, io::kS3RetryBriefly
         ),
         identity = api::store_identity(context),
         path = directory == images.volumes.end() ? std::string() : directory->second,
         data_dir,
         recovery_key]() -> Ids {
            if (!store || !identity) {
                return std::unexpected(store ? identity.error() : store.error());
            }
            if (!store->objects) {
                return fail(ErrorCode::NotFound, "this server lacks the store's volume");
            }
            NL_TRY_VOID(require_own_store(
                observe_store(path, data_dir, *identity, StoreUse::Read), *identity
            ));
            BackupArchive archive(*store->objects, recovery_key, "");
            return newest_cluster_backups(archive);
        }
    );
    ids_ = list.get_future();
    std::thread(std::move(list)).detach();
}

StoreListing::~StoreListing() {
    *is_cancelled_ = true;
    if (ids_.valid()) {
        ids_.wait_for(kListingCancelWait);
    }
}

std::optional<StoreListing::Ids> StoreListing::take() {
    const bool is_ready = ids_.valid() && ids_.wait_for(kListingWait) == std::future_status::ready;
    return is_ready ? std::optional(ids_.get()) : std::nullopt;
}

}  // namespace nl::agent
