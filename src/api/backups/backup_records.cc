#include "api/backups/backup_records.h"

#include "api/cluster/internal_record.h"
#include "base/bytes.h"
#include "base/error_reason.h"
#include "base/percent_encoding.h"
#include "base/strings.h"
#include "crypto/hash.h"
#include "model/stored_phrases.h"
#include "policy/variable_items.h"
#include "server/backups/backup_jobs.h"
#include "wire/json.h"

#include <algorithm>
#include <utility>

namespace nl::api {
namespace {

constexpr const char* kBackupKeysPath = "nomad/backup-key";
constexpr const char* kBackupRecordsPath = "nomad/backups/";
constexpr const char* kArchiveRecordsPath = "nomad/backups/_wal/";

BytesView secret_bytes(const Context& context) {
    return {context.secret_entropy.data(), context.secret_entropy.size()};
}

}  // namespace

bool was_always_empty(const BackupSeries& series) {
    return series.backup_id.empty() &&
           (series.was_empty || model::is_empty_volume_error(series.error));
}

bool is_missing(const BackupRecord& record, const std::string& backup_id) {
    return std::ranges::count(record.missing, backup_id) > 0;
}

std::string last_backup_id(const BackupRecord& record, const std::string& series) {
    const auto found = record.series.find(series);
    return found == record.series.end() ? "" : found->second.backup_id;
}

std::string backup_repository_name(
    std::string_view ns, std::string_view type, std::string_view name
) {
    return fmt::format("{}/{}/{}", ns, type, server::backup_name_part(name));
}

Result<BackupKeys> backup_keys(const Context& context) {
    NL_TRY(const std::string json, read_internal_record(context, kBackupKeysPath));
    return wire::from_json<BackupKeys>(json);
}

Result<BackupRecord> backup_record(const Context& context, const std::string& repository) {
    NL_TRY(const std::string json, read_internal_record(context, kBackupRecordsPath + repository));
    return wire::from_json<BackupRecord>(json);
}

Result<ArchiveRecords> archive_records(const Context& context, const std::string& repository) {
    NL_TRY(const std::string json, read_internal_record(context, kArchiveRecordsPath + repository));
    return wire::from_json<ArchiveRecords>(json);
}

std::vector<std::string> recorded_repositories(const Context& context) {
    std::vector<std::string> out;
    for (const state::VariableRow& row :
         context.state.variables(kStoreNamespace, kBackupRecordsPath)) {
        std::string name = row.meta.path.substr(std::string_view(kBackupRecordsPath).size());
        // Other records start with an underscore, which no namespace does.
        if (!name.starts_with('_')) {
            out.push_back(std::move(name));
        }
    }
    return out;
}

Index backup_records_index(const state::Snapshot& state) {
    Index out;
    for (const state::VariableRow& row : state.variables(kStoreNamespace, kBackupRecordsPath)) {
        // Archivers report every few seconds.
        if (!row.meta.path.starts_with(kArchiveRecordsPath)) {
            out = std::max(out, row.meta.modify_index);
        }
    }
    return out;
}

std::vector<RecordedRepository> repositories_in_use(const Context& context) {
    std::vector<RecordedRepository> out;
    for (const std::string& repository : recorded_repositories(context)) {
        // This reverses backup_repository_name().
        const auto parts = strings::split(repository, "/");
        if (parts.size() != 3) {
            continue;
        }
        const std::string name = percent_decode_lenient(strings::replace_all(parts[2], "=", "%"));
        auto volumes =
            server::find_backup_volumes(context.state, std::string(parts[0]), name, parts[1], "");
        BackupRecord record = volumes.empty()
                                  ? BackupRecord{}
                                  : backup_record(context, repository).value_or(BackupRecord{});
        std::erase_if(volumes, [&](const auto& volume) {
            return volume.name != name || !record.series.contains(volume.series);
        });
        if (!volumes.empty()) {
            out.push_back({repository, std::move(record), std::move(volumes)});
        }
    }
    return out;
}

Outcome change_backup_keys(
    const Context& context, std::function<void(BackupKeys&)> change, AfterBackupWrite then
) {
    const auto make = [change = std::move(change)](const Context& c) -> Result<std::string> {
        NL_TRY(BackupKeys all, backup_keys(c));
        change(all);
        if (all.keys.empty()) {
            all.keys.push_back(hex_encode(
                crypto::hkdf_sha256(secret_bytes(c), "", "key of backups", crypto::kSha256Bytes)
            ));
        }
        return wire::to_json(all);
    };
    return write_internal_record({kBackupKeysPath, make, std::move(then)}, context);
}

Outcome change_backup_record(
    const Context& context,
    const std::string& repository,
    std::function<void(BackupRecord&)> change,
    AfterBackupWrite then
) {
    const auto make = [repository,
                       change = std::move(change)](const Context& c) -> Result<std::string> {
        NL_TRY(BackupRecord record, backup_record(c, repository));
        change(record);
        return wire::to_json(record);
    };
    return write_internal_record({kBackupRecordsPath + repository, make, std::move(then)}, context);
}

Outcome change_archive_records(
    const Context& context,
    const std::string& repository,
    std::function<void(ArchiveRecords&)> change,
    AfterBackupWrite then
) {
    const auto make = [repository,
                       change = std::move(change)](const Context& c) -> Result<std::string> {
        NL_TRY(ArchiveRecords records, archive_records(c, repository));
        change(records);
        return wire::to_json(records);
    };
    return write_internal_record(
        {kArchiveRecordsPath + repository, make, std::move(then)}, context
    );
}

StringMap variable_items(const Context& context, std::string_view ns, std::string_view path) {
    const state::VariableRow* row = context.state.variable(ns, path);
    return row == nullptr
               ? StringMap()
               : policy::open_items(context.keyring.get(), row->key_id, ns, path, row->data.bytes)
                     .value_or(StringMap());
}

Result<OutputStoreConfig> backup_store(const Context& context) {
    NL_TRY(OutputStoreConfig store, output_store(context));
    if (store.kind == protocol::kStoreOfNodes) {
        return fail(
            ErrorReason::NoBackupStore,
            ErrorCode::InvalidArgument,
            "this cluster has no backup store: configure an S3 bucket or a shared directory with "
            "`operator store apply`"
        );
    }
    return store;
}

}  // namespace nl::api
