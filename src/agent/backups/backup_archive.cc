#include "agent/backups/backup_archive.h"

#include "base/check.h"
#include "crypto/aead.h"
#include "crypto/hash.h"
#include "io/entropy.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>
#include <ranges>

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

Bytes object_key(const std::string& secret, const std::string& name, BytesView header) {
    return crypto::hkdf_sha256(secret, header, name, crypto::kAeadKeyBytes);
}

/// The last chunk is shorter than the others, and may be empty, which reveals a truncation.
Result<void> seal_chunks(
    const std::string& secret,
    const std::string& name,
    const io::ByteSource& source,
    const io::ByteSink& sink
) {
    const Bytes header = Bytes(kBackupMagic) + io::random_bytes(kBackupSaltBytes);
    const Bytes key = object_key(secret, name, header);
    NL_TRY_VOID(sink(header));
    Bytes pending;
    std::uint64_t index = 0;
    const auto flush = [&] {
        const std::string position = chunk_position(index++);
        const Bytes sealed =
            crypto::seal(key, position, position, BytesView(pending).substr(0, kPlainChunkBytes));
        pending.erase(0, kPlainChunkBytes);
        return sink(sealed);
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

Result<void> open_chunks(
    const std::string& secret,
    const std::string& name,
    const std::function<Result<void>(const std::function<bool(BytesView)>&)>& fetch,
    const io::ByteSink& sink,
    const Error& damaged
) {
    Bytes key;
    Bytes pending;
    std::uint64_t index = 0;
    const auto flush = [&]() -> Result<void> {
        const auto plain = crypto::open(
            key, chunk_position(index++), BytesView(pending).substr(0, kSealedChunkBytes)
        );
        pending.erase(0, kSealedChunkBytes);
        return plain ? sink(*plain) : std::unexpected(damaged);
    };
    Result<void> delivered;
    const auto fetched = fetch([&](BytesView data) {
        pending += data;
        if (key.empty() && pending.size() >= kBackupHeaderBytes) {
            key = object_key(secret, name, BytesView(pending).substr(0, kBackupHeaderBytes));
            pending.erase(0, kBackupHeaderBytes);
        }
        while (delivered && pending.size() >= kSealedChunkBytes) {
            delivered = flush();
        }
        return delivered.has_value();
    });
    NL_TRY_VOID(delivered);
    NL_TRY_VOID(fetched);
    return key.empty() ? std::unexpected(damaged) : flush();
}

}  // namespace

Bytes seal_backup_object(const std::string& secret, const std::string& name, BytesView plain) {
    Bytes out;
    const auto sealed = seal_chunks(secret, name, io::source_of(plain), [&](BytesView chunk) {
        out += chunk;
        return Result<void>();
    });
    NL_ASSERT(sealed.has_value());
    return out;
}

Result<Bytes> open_backup_object(
    const std::string& secret, const std::string& name, BytesView sealed
) {
    Bytes out;
    const auto fetch = [&](const auto& take) {
        take(sealed);
        return Result<void>();
    };
    const auto append = [&](BytesView chunk) {
        out += chunk;
        return Result<void>();
    };
    NL_TRY_VOID(
        open_chunks(secret, name, fetch, append, {ErrorCode::Corruption, name + " is damaged"})
    );
    return out;
}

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

Result<void> BackupArchive::write(const std::string& name, const io::ByteSource& source) {
    NL_TRY(const auto file, io::SpoolFile::create_for(spool_));
    NL_TRY_VOID(seal_chunks(recovery_key_, name, source, [&](BytesView chunk) {
        return file->append(chunk);
    }));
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
    const auto fetch = [&](const auto& take) { return store_.get(prefix_ + name, take); };
    const Error damaged{
        ErrorCode::Corruption, fmt::format("the backup object {}{} is damaged", prefix_, name)
    };
    return open_chunks(recovery_key_, name, fetch, sink, damaged);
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

Result<void> BackupArchive::remove(const std::string& id) {
    NL_TRY_VOID(store_.remove(prefix_ + manifest_object(id)));
    return store_.remove(prefix_ + state_object(id));
}

Result<void> BackupArchive::prune(std::size_t keep, const std::string& current) {
    NL_TRY(auto unused, objects());
    NL_TRY(const auto ids, backups());
    std::size_t complete = 0;
    for (const std::string& id : std::views::reverse(ids)) {
        if (complete >= keep && id != current) {
            continue;
        }
        NL_TRY(const BackupManifest retained, manifest(id));
        complete += retained.has_only_state ? 0 : 1;
        unused.erase(manifest_object(id));
        unused.erase(state_object(id));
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
