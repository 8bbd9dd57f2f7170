#include "io/storage/record_store.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace nl::io {
namespace {

constexpr std::size_t kRecordBufferBytes = 1U << 20;
/// Consecutive records repeat their names, which compress well only within a block.
constexpr std::size_t kRecordBlockBytes = 64U << 10;
constexpr std::size_t kRecordMetadataBytes = 256U << 10;
constexpr int kRecordOpenFilesMax = 32;

rocksdb::Options record_store_options() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.paranoid_checks = true;
    options.write_buffer_size = kRecordBufferBytes;
    options.max_background_jobs = 1;
    options.max_open_files = kRecordOpenFilesMax;
    options.max_file_opening_threads = 1;
    // Preallocated space would not count in the files' sizes.
    options.allow_fallocate = false;
    options.avoid_flush_during_shutdown = true;
    options.stats_dump_period_sec = 0;
    options.stats_persist_period_sec = 0;
    options.max_manifest_file_size = kRecordMetadataBytes;
    options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
    options.max_log_file_size = kRecordMetadataBytes;
    options.keep_log_file_num = 1;
    const bool has_lz4 =
        std::ranges::count(rocksdb::GetSupportedCompressions(), rocksdb::kLZ4Compression) > 0;
    options.compression = has_lz4 ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
    rocksdb::BlockBasedTableOptions table;
    table.no_block_cache = true;
    table.block_size = kRecordBlockBytes;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    return options;
}

Result<void> record_store_result(const rocksdb::Status& status) {
    if (status.ok()) {
        return {};
    }
    const ErrorCode code = status.IsCorruption() ? ErrorCode::Corruption
                           : status.IsNoSpace()  ? ErrorCode::ResourceExhausted
                                                 : ErrorCode::Unavailable;
    return fail(code, "{}", status.ToString());
}

}  // namespace

struct RecordStore::Database {
    std::string directory;
    std::unique_ptr<rocksdb::DB> db;
};

RecordStore::RecordStore(std::unique_ptr<Database> database) : database_(std::move(database)) {}

RecordStore::~RecordStore() = default;

Result<std::unique_ptr<RecordStore>> RecordStore::open(const std::string& directory) {
    rocksdb::DB* opened = nullptr;
    NL_TRY_VOID(record_store_result(rocksdb::DB::Open(record_store_options(), directory, &opened)));
    auto database = std::make_unique<Database>();
    database->directory = directory;
    database->db.reset(opened);
    return std::unique_ptr<RecordStore>(new RecordStore(std::move(database)));
}

Result<void> RecordStore::put(const std::vector<std::pair<std::string, Bytes>>& records) {
    rocksdb::WriteBatch batch;
    for (const auto& [key, value] : records) {
        NL_TRY_VOID(record_store_result(batch.Put(rocksdb::Slice(key), rocksdb::Slice(value))));
    }
    return record_store_result(database_->db->Write(rocksdb::WriteOptions(), &batch));
}

Result<void> RecordStore::scan(
    const std::string& first, const std::string& end, const Visitor& visit
) const {
    if (first >= end) {
        return {};
    }
    const rocksdb::Slice bound(end);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &bound;
    const std::unique_ptr<rocksdb::Iterator> at(database_->db->NewIterator(options));
    for (at->Seek(first); at->Valid(); at->Next()) {
        const rocksdb::Slice key = at->key();
        const rocksdb::Slice value = at->value();
        if (!visit(BytesView(key.data(), key.size()), BytesView(value.data(), value.size()))) {
            break;
        }
    }
    return record_store_result(at->status());
}

Result<void> RecordStore::erase(const std::string& first, const std::string& end) {
    rocksdb::DB& db = *database_->db;
    return record_store_result(
        db.DeleteRange(rocksdb::WriteOptions(), db.DefaultColumnFamily(), first, end)
    );
}

Result<void> RecordStore::compact() {
    // Without this, a file that is only moved to another level would keep its erased records.
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    return record_store_result(database_->db->CompactRange(options, nullptr, nullptr));
}

std::uint64_t RecordStore::disk_bytes() const {
    std::uint64_t sum = 0;
    std::error_code error;
    for (std::filesystem::directory_iterator at(database_->directory, error);
         !error && at != std::filesystem::directory_iterator();
         at.increment(error)) {
        std::error_code deleted;
        const std::uintmax_t size = at->file_size(deleted);
        sum += deleted ? 0 : size;
    }
    return sum;
}

}  // namespace nl::io
