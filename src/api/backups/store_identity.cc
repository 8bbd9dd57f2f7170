#include "api/backups/store_identity.h"

#include "api/backups/cluster_backup.h"
#include "api/cluster/internal_record.h"
#include "api/handling/writing.h"
#include "crypto/hash.h"
#include "server/verdicts/evidence.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

#include <set>

namespace nl::api {
namespace {

constexpr const char* kStoreRecordPath = "nomad/backups/_store";
constexpr const char* kListingRecordPath = "nomad/backups/_listing";
constexpr std::size_t kStoreMarkBytes = 8;
constexpr std::size_t kKnownBackupsMax = 500;
constexpr std::size_t kEarlierMarksMax = 32;
constexpr std::size_t kWrongStoresMax = 16;
/// After a reboot, a share may be mounted a little later than the agent starts.
constexpr Duration kWrongStoreNoticeDelay = seconds(30);

struct StoreRecord {
    std::string mark{};
    /// The StoreIdentity::new_mark to which the remaining members apply.
    std::string configuration{};
    /// True once a machine has found `mark` in the configured directory.
    bool is_confirmed{};
    /// The directories that are not the store, by observer.
    StringMap wrong_paths{};
    /// Directories that were accepted before remain so, because people rotate their backup disks.
    std::vector<std::string> earlier_marks{};
    /// The observers whose directories the operator has accepted, until they have marked them.
    StringMap accepted_paths{};
    NL_FIELDS(
        StoreRecord,
        (1, mark),
        (2, configuration),
        (3, is_confirmed),
        (4, wrong_paths),
        (5, earlier_marks),
        (6, accepted_paths)
    )
};

/// Returns the record as it applies to the current configuration. The new mark is derived from
/// that, so machines that use a store for the first time at once agree on it.
Result<StoreRecord> current_store_record(const Context& context) {
    NL_TRY(const OutputStoreConfig store, output_store(context));
    if (store.kind != "volume") {
        return StoreRecord{};
    }
    const std::string configuration =
        "_store-" +
        hex_encode(crypto::hkdf_sha256(store.grant_key, "", "store mark", kStoreMarkBytes));
    NL_TRY(const std::string json, read_internal_record(context, kStoreRecordPath));
    NL_TRY(const StoreRecord record, wire::from_json<StoreRecord>(json));
    return record.configuration == configuration ? record
                                                 : StoreRecord{
                                                       .mark = record.mark,
                                                       .configuration = configuration,
                                                       .earlier_marks = record.earlier_marks,
                                                       .accepted_paths = record.wrong_paths
                                                   };
}

std::string wrong_store_advice(const OutputStoreConfig& store) {
    const std::string block =
        fmt::format("volume {{ name = {} }}", wire::write_json(Value(store.volume)));
    return fmt::format(
        "Mount the store there, and back up again. To accept that directory as a new store "
        "instead: echo {} | nomad-lite operator store apply -",
        server::verdicts::quote_hint_argument(block)
    );
}

/// Returns the backups that the cluster has made in these repositories, and of itself, since the
/// store was configured.
Result<std::vector<std::string>> backups_in_store(
    const Context& context, const std::vector<std::string>& repositories
) {
    const std::int64_t since = store_version(context.state);
    std::vector<std::string> out;
    if (const auto cluster = cluster_backup_record(context)) {
        for (const std::string& id : cluster->backups) {
            // A backup of only the state may have gone into an empty mount point.
            if (id > cluster_backup_id(WallTime{since}) && id > cluster->state_backup) {
                out.push_back("_cluster/*/backups/" + id);
            }
        }
    }
    for (const std::string& repository : repositories) {
        NL_TRY(const BackupRecord record, backup_record(context, repository));
        for (const model::VolumeBackup& backup : record.backups) {
            // The servers' clock decides, because the node's may differ.
            const auto series = record.series.find(backup.series);
            const bool is_own = series != record.series.end() && series->second.backup_time > since;
            if (is_own && out.size() < kKnownBackupsMax) {
                out.push_back(fmt::format("_backups/{}/snapshots/{}*", repository, backup.id));
            }
        }
    }
    return out;
}

StoreRecord with_observation(
    StoreRecord record,
    const std::string& observer,
    const StoreObservation& seen,
    const Context& context
) {
    if (seen.configuration != record.configuration) {
        return record;
    }
    if (!seen.wrong_path.empty()) {
        if (record.wrong_paths.size() < kWrongStoresMax) {
            record.wrong_paths[observer] = seen.wrong_path;
        }
        return record;
    }
    const auto machine_of = [&](const std::string& id) {
        const model::Node* node = context.state.node(Uuid::parse(id).value_or(Uuid()));
        return id == kLeaderObserver ? context.agent->name : node != nullptr ? node->name : "";
    };
    const auto is_settled = [&](const auto& entry) {
        const std::string machine = machine_of(entry.first);
        return machine.empty() || machine == machine_of(observer);
    };
    std::erase_if(record.wrong_paths, is_settled);
    if (seen.mark.empty()) {
        return record;
    }
    std::erase_if(record.accepted_paths, is_settled);
    if (!record.is_confirmed && record.accepted_paths.empty()) {
        if (!record.mark.empty() && record.mark != seen.mark) {
            record.earlier_marks.insert(record.earlier_marks.begin(), record.mark);
            record.earlier_marks.resize(std::min(record.earlier_marks.size(), kEarlierMarksMax));
        }
        record.mark = seen.mark;
        record.is_confirmed = true;
    }
    return record;
}

}  // namespace

StoreProblem listing_problem(const Context& context) {
    const std::string json = read_internal_record(context, kListingRecordPath).value_or("{}");
    const auto recorded = wire::from_json<StoreProblem>(json).value_or(StoreProblem{});
    return recorded.store == store_version(context.state) ? recorded : StoreProblem{};
}

Result<StoreIdentity> store_identity(
    const Context& context, const std::string& repository, bool is_frequent
) {
    NL_TRY(const StoreRecord record, current_store_record(context));
    if (record.configuration.empty()) {
        return StoreIdentity{};
    }
    NL_TRY(const OutputStoreConfig store, output_store(context));
    auto repositories = record.is_confirmed && is_frequent ? std::vector<std::string>()
                                                           : recorded_repositories(context);
    if (!repository.empty()) {
        std::erase(repositories, repository);
        repositories.insert(repositories.begin(), repository);
    }
    StoreIdentity out{
        .mark = record.mark, .new_mark = record.configuration, .advice = wrong_store_advice(store)
    };
    NL_TRY(out.known_backups, backups_in_store(context, repositories));
    out.accepts_any = !record.is_confirmed && out.known_backups.empty();
    out.known_backups.insert(
        out.known_backups.begin(), record.earlier_marks.begin(), record.earlier_marks.end()
    );
    return out;
}

Outcome record_store_observation(
    const std::string& observer,
    const StoreObservation& seen,
    const Context& context,
    AfterBackupWrite then
) {
    const auto make = [observer, seen](const Context& c) -> Result<std::string> {
        NL_TRY(StoreRecord record, current_store_record(c));
        return wire::to_json(with_observation(std::move(record), observer, seen, c));
    };
    NL_TRY(const StoreRecord known, current_store_record(context));
    if (wire::to_json(with_observation(known, observer, seen, context)) == wire::to_json(known)) {
        return then(context);
    }
    return write_internal_record({kStoreRecordPath, make, std::move(then)}, context);
}

StoreProblem store_problem(const Context& context) {
    const StoreRecord record = current_store_record(context).value_or(StoreRecord{});
    const auto store = output_store(context);
    if (record.wrong_paths.empty() || !store) {
        return listing_problem(context);
    }
    // If only a node lacks the share, the backups are still there.
    const auto leader = record.wrong_paths.find(kLeaderObserver);
    const bool is_absent = leader != record.wrong_paths.end();
    return {
        fmt::format(
            "the store is absent{}: the directory {} is empty, or is not the one that this cluster "
            "has used. {}",
            is_absent ? "" : " on a node",
            is_absent ? leader->second : record.wrong_paths.begin()->second,
            wrong_store_advice(*store)
        ),
        is_absent
    };
}

std::optional<Outcome> record_listing_problem(const StoreProblem& problem, const Context& context) {
    if (listing_problem(context).text == problem.text) {
        return std::nullopt;
    }
    return write_internal_record(
        {.path = kListingRecordPath,
         .make = [json = wire::to_json(problem)](const Context&) -> Result<std::string> {
             return json;
         },
         .then = [](const Context& c) -> Outcome { return write_empty(c.state.index()); }},
        context
    );
}

std::optional<server::Condition> wrong_store_condition(const Context& context) {
    if (!has_internal_record(context.state, kStoreRecordPath)) {
        return std::nullopt;
    }
    const StoreRecord record = current_store_record(context).value_or(StoreRecord{});
    std::set<std::string> places;
    for (const auto& [observer, path] : record.wrong_paths) {
        if (observer == kLeaderObserver) {
            places.insert(path + " on the leader");
        } else if (const auto* node = context.state.node(Uuid::parse(observer).value_or(Uuid()))) {
            places.insert(fmt::format("{} on node \"{}\"", path, node->name));
        }
    }
    const auto store = output_store(context);
    if (places.empty() || !store) {
        return std::nullopt;
    }
    server::Condition out = server::make_condition(
        server::ConditionKind::BackupFailed,
        {.id = "store",
         .title = "the backup store",
         .reason = fmt::format(
             "the store takes no backups or WAL, because its directory is empty or a different "
             "one: {}",
             fmt::join(places, ", ")
         ),
         .help = wrong_store_advice(*store)}
    );
    out.delay = kWrongStoreNoticeDelay;
    return out;
}

}  // namespace nl::api
