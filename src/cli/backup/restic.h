#pragma once
// Runs restic on one repository. Secrets reach it in its environment, never as arguments. Blocks.
// Source: restic's manual, for version 0.14 and later.

#include "base/error.h"
#include "model/volume_backup.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::cli {

struct ResticSnapshot {
    model::VolumeBackup backup;
    /// "UID:GID:MODE" of the volume's own folder, which restic does not keep; "" if it is not
    /// known.
    std::string root;
};

/// The answer of `restic snapshots --json`, oldest first. Errors: InvalidArgument.
Result<std::vector<ResticSnapshot>> read_restic_snapshots(std::string_view json);

/// The ids of a series' snapshots before its newest `keep`; none if `keep` is 0.
std::vector<std::string> expired_snapshots(
    const std::vector<ResticSnapshot>& all, const std::string& series, std::int64_t keep
);

/// The one whose id begins with `id`. Without an id the newest of the series, or, if that has none,
/// the newest of all as long as they come from one node or one series. Errors: NotFound,
/// InvalidArgument.
Result<ResticSnapshot> choose_snapshot(
    const std::vector<ResticSnapshot>& all, const std::string& id, const std::string& series
);

class Restic {
public:
    struct Options {
        std::string program;
        std::string cache;
        std::string repository;
        StringMap environment;
        std::vector<std::string> keys;
        /// Asked at least once a second while restic runs; an error interrupts it.
        std::function<Result<void>()> goes_on;
    };
    struct Made {
        std::string id;
        std::int64_t size_bytes{};
        std::int64_t added_bytes{};
    };

    explicit Restic(Options options) : options_(std::move(options)) {}

    /// Finds the key that fits; comes before all else. `writes`: a repository is made if there is
    /// none. Errors: NotFound (there is none), PermissionDenied (no key fits).
    Result<std::vector<ResticSnapshot>> open(bool writes);
    Result<std::vector<ResticSnapshot>> snapshots(bool locks);
    /// Of all in `folder`. Files that are as in `parent` ("" for none) are not read again.
    Result<Made> back_up(
        const std::string& folder, const ResticSnapshot& labels, const std::string& parent
    );
    /// Also removes the data that only they have used.
    Result<void> forget(const std::vector<std::string>& ids);
    Result<void> verify();
    Result<void> restore(const std::string& id, const std::string& folder);

private:
    struct Ended {
        int code{};
        std::string out;
        std::string errors;
    };
    Result<Ended> run_once(const std::vector<std::string>& words, const std::string& folder);
    /// Tries again for a while if the repository is locked.
    Result<Ended> run(const std::vector<std::string>& words, const std::string& folder = "");
    /// An exit code other than 0 is an error, with the end of what restic said.
    Result<std::string> output_of(const std::vector<std::string>& words);

    Options options_;
    std::size_t key_{0};
};

}  // namespace nl::cli
