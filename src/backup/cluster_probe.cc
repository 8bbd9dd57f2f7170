#include "backup/cluster_probe.h"

namespace nl::backup {
namespace {

constexpr const char* kWalRootDirectory = "_wal/";
/// No namespace has this name.
constexpr const char* kClusterProbeObject = "_wal/_probe";
constexpr Duration kClusterProbeTimeout = seconds(20);
constexpr Duration kClusterProbeInterval = seconds(1);

Result<bool> has_cluster_probe(drivers::OutputStore& store) {
    const Result<void> found = store.get(kClusterProbeObject, [](BytesView) { return true; });
    if (!found && found.error().code != ErrorCode::NotFound) {
        return std::unexpected(found.error());
    }
    return found.has_value();
}

}  // namespace

bool has_wal_archives(drivers::OutputStore& store) {
    const auto objects = store.list(kWalRootDirectory);
    return !objects || !objects->empty();
}

Result<bool> probe_cluster(
    drivers::OutputStore& store, const std::function<void(Duration)>& sleep
) {
    NL_TRY_VOID(store.put(kClusterProbeObject, ""));
    for (Duration waited; waited < kClusterProbeTimeout; waited = waited + kClusterProbeInterval) {
        sleep(kClusterProbeInterval);
        NL_TRY(const bool is_there, has_cluster_probe(store));
        if (!is_there) {
            return true;
        }
    }
    NL_TRY_VOID(store.remove(kClusterProbeObject));
    return false;
}

// Reading first keeps a bucket with versions from collecting delete markers.
Result<void> answer_cluster_probe(drivers::OutputStore& store) {
    NL_TRY(const bool is_there, has_cluster_probe(store));
    return is_there ? store.remove(kClusterProbeObject) : Result<void>();
}

}  // namespace nl::backup
