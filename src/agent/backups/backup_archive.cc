#include "agent/backups/backup_archive.h"

#include "crypto/aead.h"
#include "crypto/hash.h"
#include "io/entropy.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::agent {
namespace {

constexpr std::string_view kBackupMagic = "NLBACKUP1\n";
constexpr std::size_t kBackupSaltBytes = 32;
constexpr std::size_t kBackupHeaderBytes = kBackupMagic.size() + kBackupSaltBytes;
constexpr std::size_t kPlainChunkBytes = 1U << 20;
constexpr std::size_t kSealedChunkBytes =
    crypto::kAeadNonceBytes + kPlainChunkBytes + crypto::kAeadTagBytes;
constexpr std::size_t kKeyFingerprintBytes = 8;
constexpr std::string_view kBackupsPrefix = "backups/";
constexpr std::string_view kManifestSuffix = "/manifest";

std::string manifest_object(const std::string& id) {
    return fmt::format("{}{}{}", kBackupsPrefix, id, kManifestSuffix);
}

/// The position is both the nonce and the associated data, so chunks cannot be reordered.
std::string chunk_position(std::uint64_t index) {
    return fmt::format("{:0{}}", index, crypto::kAeadNonceBytes);
}

/// The last chunk is shorter than the others, and may be empty, which reveals a truncation.
Result<void> seal_chunks(BytesView key, const io::ByteSource& source, io::SpoolFile& file) {
    Bytes pending;
    std::uint64_t index = 0;
    const auto flush = [&] {
        const std::string position = chunk_position(index++);
        const Bytes sealed =
            crypto::seal(key, position, position, BytesView(pending).substr(0, kPlainChunkBytes));
        pending.erase(0, kPlainChunkBytes);
        return file.append(sealed);
    };
    const auto append = [&](BytesView data) -> Result<void> {
        pending += data;
        while (pending.size() >= kPlainChunkBytes) {
            NL_TRY_VOID(flush());
        }
        return {};
    };
    NL_TRY_VOID(io::copy_stream(source, append));
    return flush();
}

}  // namespace

BackupArchive::BackupArchive(
    drivers::OutputStore& store, std::string recovery_key, std::string spool
)
    : store_(store),
      recovery_key_(std::move(recovery_key)),
      spool_(std::move(spool)),
      prefix_(
          kClusterBackupDirectory +
          hex_encode(crypto::hkdf_sha256(recovery_key_, "", "fingerprint", kKeyFingerprintBytes)) +
          "/"
      ) {}

Bytes BackupArchive::object_key(const std::string& name, BytesView header) const {
    return crypto::hkdf_sha256(recovery_key_, header, name, crypto::kAeadKeyBytes);
}

Result<void> BackupArchive::write(const std::string& name, const io::ByteSource& source) {
    const Bytes header = Bytes(kBackupMagic) + io::random_bytes(kBackupSaltBytes);
    NL_TRY(const auto file, io::SpoolFile::create_for(spool_));
    NL_TRY_VOID(file->append(header));
    NL_TRY_VOID(seal_chunks(object_key(name, header), source, *file));
    NL_TRY_VOID(file->commit());
    bool has_parts = false;
    const auto uploaded =
        store_.put_file(prefix_ + name, spool_, {}, [&](const io::S3Upload&) { has_parts = true; });
    static_cast<void>(io::remove_file(spool_));
    if (!uploaded && has_parts) {
        // The store bills for the parts until their upload is aborted.
        static_cast<void>(store_.drop_unfinished(prefix_, [](const std::string&) { return true; }));
    }
    NL_TRY_VOID(uploaded);
    auto verified = read(name, [](BytesView) { return Result<void>(); });
    if (!verified) {
        // Later backups would otherwise rely on this object.
        static_cast<void>(store_.remove(prefix_ + name));
    }
    return verified;
}

Result<void> BackupArchive::read(const std::string& name, const io::ByteSink& sink) {
    const auto damaged =
        fail(ErrorCode::Corruption, "the backup object {}{} is damaged", prefix_, name);
    Bytes key;
    Bytes pending;
    std::uint64_t index = 0;
    const auto flush = [&]() -> Result<void> {
        const auto plain = crypto::open(
            key, chunk_position(index++), BytesView(pending).substr(0, kSealedChunkBytes)
        );
        pending.erase(0, kSealedChunkBytes);
        return plain ? sink(*plain) : Result<void>(damaged);
    };
    Result<void> delivered;
    const auto fetched = store_.get(prefix_ + name, [&](BytesView data) {
        pending += data;
        if (key.empty() && pending.size() >= kBackupHeaderBytes) {
            key = object_key(name, BytesView(pending).substr(0, kBackupHeaderBytes));
            pending.erase(0, kBackupHeaderBytes);
        }
        while (delivered && pending.size() >= kSealedChunkBytes) {
            delivered = flush();
        }
        return delivered.has_value();
    });
    NL_TRY_VOID(delivered);
    NL_TRY_VOID(fetched);
    return key.empty() ? Result<void>(damaged) : flush();
}

Result<std::set<std::string>> BackupArchive::objects() {
    NL_TRY(const auto listed, store_.list(prefix_));
    std::set<std::string> names;
    for (const io::S3Object& object : listed) {
        if (object.name.starts_with(prefix_)) {
            names.insert(object.name.substr(prefix_.size()));
        }
    }
    return names;
}

Result<void> BackupArchive::commit(const std::string& id, const BackupManifest& manifest) {
    const std::string json = wire::to_json(manifest);
    return write(manifest_object(id), io::source_of(json));
}

Result<BackupManifest> BackupArchive::manifest(const std::string& id) {
    std::string json;
    NL_TRY_VOID(read(manifest_object(id), [&](BytesView data) {
        json += data;
        return Result<void>();
    }));
    return wire::from_json<BackupManifest>(json);
}

Result<std::vector<std::string>> BackupArchive::backups() {
    NL_TRY(const auto names, objects());
    std::vector<std::string> ids;
    for (std::string_view name : names) {
        if (name.ends_with(kManifestSuffix)) {
            name.remove_suffix(kManifestSuffix.size());
            if (name.starts_with(kBackupsPrefix)) {
                ids.emplace_back(name.substr(kBackupsPrefix.size()));
            }
        }
    }
    return ids;
}

Result<void> BackupArchive::prune(std::size_t keep, const std::string& current) {
    NL_TRY(auto unused, objects());
    NL_TRY(const auto ids, backups());
    for (std::size_t i = 0; i < ids.size(); ++i) {
        if (ids.size() - i > keep && ids[i] != current) {
            continue;
        }
        NL_TRY(const BackupManifest retained, manifest(ids[i]));
        unused.erase(manifest_object(ids[i]));
        unused.erase(state_object(ids[i]));
        for (const std::string& layer : retained.layers) {
            unused.erase(layer_object(layer));
        }
    }
    // Manifests sort before their state and layers, so an interruption leaves no partial backup.
    for (const std::string& name : unused) {
        NL_TRY_VOID(store_.remove(prefix_ + name));
    }
    return {};
}

}  // namespace nl::agent
