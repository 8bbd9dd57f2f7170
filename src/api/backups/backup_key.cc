// The route that exports backup keys and imports those of another cluster.
#include "api/backups/backup_records.h"
#include "api/handling/body.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/bytes.h"
#include "crypto/hash.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

/// A job tries each key on the repository, and each attempt takes restic half a second.
constexpr std::size_t kBackupKeysMax = 16;

/// An export is also a write, because it creates the first key and records the export.
Outcome exchange_backup_keys(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, optional_body(request));
    NL_TRY(const BackupKeys known, backup_keys(context));
    const std::vector<std::string> given = text_list_member(body, "Import");
    std::size_t count = known.keys.size();
    for (const std::string& key : given) {
        const auto bytes = hex_decode(key);
        if (!bytes || bytes->size() != crypto::kSha256Bytes) {
            return text_response(
                400, "invalid backup key: expected a line of 64 hexadecimal digits"
            );
        }
        count += std::ranges::count(known.keys, key) == 0 ? 1U : 0U;
    }
    if (count > kBackupKeysMax) {
        return text_response(
            400, fmt::format("a cluster can store at most {} backup keys", kBackupKeysMax)
        );
    }
    return change_backup_keys(
        context,
        [given, has_backups = !recorded_repositories(context).empty()](BackupKeys& all) {
            // New WAL is written with the first key. After a move, the imported key may be the only
            // one that the user has, so it goes before a key that was never exported or needed.
            const bool goes_first = all.keys.empty() || (!all.saved && !has_backups);
            const auto displaced = goes_first ? std::ssize(all.keys) : 0;
            // An import shows that the user has a copy of the new key, but not of the existing
            // keys.
            all.saved = all.saved || given.empty() || goes_first;
            for (const std::string& key : given) {
                if (std::ranges::count(all.keys, key) == 0) {
                    all.keys.insert(all.keys.end() - displaced, key);
                }
            }
        },
        [imports = !given.empty()](const Context& c) -> Outcome {
            NL_TRY(BackupKeys all, backup_keys(c));
            if (imports) {
                all.keys.clear();
            }
            return json_response(wire::to_json(all));
        }
    );
}

constexpr Route kBackupKeyRoutes[] = {
    {{kPut, "/v1/operator/store/key", Where::Leader, "management", ""},
     "Export backup keys, or import those of another cluster.",
     exchange_backup_keys},
};

}  // namespace

std::span<const Route> backup_key_routes() {
    return kBackupKeyRoutes;
}

}  // namespace nl::api
