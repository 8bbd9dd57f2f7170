#include "backup/cluster_probe.h"

namespace nl::backup {
namespace {

constexpr const char* kWalRootDirectory = "_wal/";
/// No namespace has this name.
constexpr const char* kClusterProbeObject = "_wal/_probe";
/// No cluster has these names.
constexpr const char* kAnsweredProbe = "(answered)";
constexpr const char* kWithdrawnProbe = "(withdrawn)";
constexpr Duration kClusterProbeTimeout = seconds(20);
constexpr Duration kClusterProbeInterval = seconds(1);
constexpr std::size_t kClusterProbeBytesMax = 256;

/// Returns the name in the probe, if there is a probe.
Result<std::optional<std::string>> read_cluster_probe(drivers::OutputStore& store) {
    std::string name;
    const Result<void> found = store.get(kClusterProbeObject, [&](BytesView bytes) {
        name += bytes;
        return name.size() <= kClusterProbeBytesMax;
    });
    if (!found && found.error().code != ErrorCode::NotFound) {
        return std::unexpected(found.error());
    }
    return found && name != kAnsweredProbe ? std::optional(name) : std::nullopt;
}

Result<void> end_cluster_probe(drivers::OutputStore& store, const char* mark) {
    const Result<void> removed = store.remove(kClusterProbeObject);
    const bool is_denied = !removed && removed.error().code == ErrorCode::PermissionDenied;
    return is_denied ? store.put(kClusterProbeObject, mark) : removed;
}

}  // namespace

bool has_wal_archives(drivers::OutputStore& store) {
    const auto objects = store.list(kWalRootDirectory);
    return !objects || !objects->empty();
}

Result<bool> probe_cluster(
    drivers::OutputStore& store, const std::string& name, const std::function<void(Duration)>& sleep
) {
    NL_TRY_VOID(store.put(kClusterProbeObject, name));
    for (Duration waited; waited < kClusterProbeTimeout; waited = waited + kClusterProbeInterval) {
        sleep(kClusterProbeInterval);
        NL_TRY(const auto probe, read_cluster_probe(store));
        if (!probe) {
            return true;
        }
        if (*probe != name) {
            return fail(
                ErrorCode::Conflict,
                "another cluster is being restored from this store: try again in a minute"
            );
        }
    }
    NL_TRY_VOID(end_cluster_probe(store, kWithdrawnProbe));
    return false;
}

// Reading first keeps a bucket with versions from collecting delete markers.
Result<void> answer_cluster_probe(drivers::OutputStore& store, const std::string& name) {
    NL_TRY(const auto probe, read_cluster_probe(store));
    const bool is_meant =
        probe && *probe != kWithdrawnProbe && (probe->empty() || name.empty() || *probe == name);
    return is_meant ? end_cluster_probe(store, kAnsweredProbe) : Result<void>();
}

}  // namespace nl::backup
