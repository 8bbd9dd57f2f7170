#include "io/internal/log_layout.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

namespace nl::io::log_layout {
namespace {

constexpr std::size_t kWriteBufferBytes = 4 * 1024 * 1024;
constexpr std::size_t kCacheBytes = 1024 * 1024;
/// RocksDB writes the memtable out when the write-ahead logs together reach this.
constexpr std::size_t kWalBytesMax = 16 * 1024 * 1024;
constexpr int kOpenFilesMax = 64;
/// Every table overlaps all others, because it has both links and entries, so a compaction rewrites
/// the whole log. This many tables hold about as much as is written between two snapshots.
constexpr int kTablesPerCompaction = 16;

std::string big_endian(char prefix, std::uint64_t n) {
    std::string key(9, prefix);
    for (int i = 0; i < 8; ++i) {
        key[static_cast<std::size_t>(8 - i)] = static_cast<char>(n >> (8 * i) & 0xff);
    }
    return key;
}

// A full disk is recoverable, unless the sync failed: the state of earlier writes is then unknown.
bool is_full_disk(const rocksdb::Status& status) {
    // In "IO error: No space left on device: While fdatasync: /srv/...", search only before the
    // path, which could contain anything.
    const std::string text = status.ToString();
    return (status.IsNoSpace() || status.subcode() == rocksdb::Status::kNoSpace) &&
           !text.substr(0, text.find('/')).contains("sync");
}

}  // namespace

std::string entry_key(Index index) {
    return big_endian('e', index.value);
}
std::string link_key(std::uint64_t sequence) {
    return big_endian('b', sequence);
}
std::uint64_t number_of(BytesView key) {
    std::uint64_t n = 0;
    for (const char c : key.substr(1)) {
        n = n << 8 | static_cast<unsigned char>(c);
    }
    return n;
}

Bytes seal(const std::string& key, BytesView content) {
    const std::uint32_t sum = crc32c(content, crc32c(key));
    Bytes out;
    out.reserve(content.size() + 4);
    for (int i = 0; i < 4; ++i) {
        out.push_back(static_cast<char>(sum >> (8 * i) & 0xff));
    }
    out += content;
    return out;
}
Result<BytesView> unseal(BytesView key, BytesView value) {
    if (value.size() < 4) {
        return fail(ErrorCode::Corruption, "is truncated");
    }
    std::uint32_t reported = 0;
    for (std::size_t i = 0; i < 4; ++i) {
        reported |= static_cast<std::uint32_t>(static_cast<unsigned char>(value[i])) << (8 * i);
    }
    if (crc32c(value.substr(4), crc32c(key)) != reported) {
        return fail(ErrorCode::Corruption, "does not match its checksum");
    }
    return value.substr(4);
}

Error to_error(const rocksdb::Status& status, std::string_view what) {
    const ErrorCode code = status.IsCorruption()  ? ErrorCode::Corruption
                           : is_full_disk(status) ? ErrorCode::ResourceExhausted
                                                  : ErrorCode::Unavailable;
    return Error{code, fmt::format("cannot {}: {}", what, status.ToString())};
}

rocksdb::Options make_options(rocksdb::WALRecoveryMode mode, rocksdb::Env* env) {
    rocksdb::Options options;
    if (env != nullptr) {
        options.env = env;
    }
    options.create_if_missing = true;
    options.paranoid_checks = true;
    // The other modes open a log that is damaged in the middle and silently lose what follows, and
    // recycled log files work only with those (docs/adr: RocksDB for the Raft log).
    options.wal_recovery_mode = mode;
    options.recycle_log_file_num = 0;
    options.manual_wal_flush = false;
    options.track_and_verify_wals_in_manifest = true;
    options.write_buffer_size = kWriteBufferBytes;
    options.max_write_buffer_number = 2;
    options.max_total_wal_size = kWalBytesMax;
    options.level0_file_num_compaction_trigger = kTablesPerCompaction;
    options.level0_slowdown_writes_trigger = 2 * kTablesPerCompaction;
    options.level0_stop_writes_trigger = 3 * kTablesPerCompaction;
    options.max_background_jobs = 1;
    options.max_open_files = kOpenFilesMax;
    options.compression = rocksdb::kNoCompression;
    options.avoid_flush_during_shutdown = true;
    options.skip_stats_update_on_db_open = true;
    options.stats_dump_period_sec = 0;
    options.stats_persist_period_sec = 0;
    options.max_manifest_file_size = 1024 * 1024;
    options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
    options.max_log_file_size = 256 * 1024;
    options.keep_log_file_num = 2;
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = rocksdb::NewLRUCache(kCacheBytes);
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    return options;
}

Result<std::optional<Bytes>> get_sealed(rocksdb::DB& db, const std::string& key) {
    std::string value;
    const rocksdb::Status status = db.Get({}, key, &value);
    if (status.IsNotFound()) {
        return std::optional<Bytes>();
    }
    if (!status.ok()) {
        return std::unexpected(
            to_error(status, fmt::format("read the {} record of the Raft log", key.substr(1)))
        );
    }
    const auto content = unseal(key, value);
    if (!content) {
        return fail(
            ErrorCode::Corruption,
            "the {} record of the Raft log {}",
            key.substr(1),
            content.error().message
        );
    }
    return std::optional<Bytes>(Bytes(*content));
}

std::unexpected<Error> vote_lost(const std::string& directory, std::string_view why) {
    return fail(
        ErrorCode::Corruption,
        "the log in \"{}\" is damaged: {}, so this server's term and vote may be lost; move its "
        "data directory aside and let it rejoin the cluster",
        directory,
        why
    );
}

}  // namespace nl::io::log_layout
