#include "io/internal/log_database.h"

#include "base/check.h"
#include "io/files.h"
#include "io/internal/log_layout.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <filesystem>
#include <utility>

namespace nl::io {

namespace {

using log_layout::entry_key;
using log_layout::get_sealed;
using log_layout::get_struct;
using log_layout::HardState;
using log_layout::kBaseKey;
using log_layout::kDamageKey;
using log_layout::kHardStateKey;
using log_layout::link_key;
using log_layout::make_options;
using log_layout::number_of;
using log_layout::seal;
using log_layout::to_error;
using log_layout::unseal;
using log_layout::vote_lost;

constexpr std::uint64_t kLinksKept = 1 << 18;
constexpr std::uint64_t kLinksPruneEvery = 1 << 14;

const std::string kFormatKey = "mformat";
const std::string kFormat = "1";

struct Entry {
    std::uint64_t sequence{0};
    env::LogRecord record;
};
Result<Entry> parse_entry(BytesView key, BytesView value) {
    const Index index(number_of(key));
    const auto content = unseal(key, value);
    if (!content) {
        return fail(ErrorCode::Corruption, "log entry {} {}", index, content.error().message);
    }
    codec::Reader r(*content);
    Entry entry;
    entry.sequence = r.varint();
    entry.record.index = index;
    entry.record.term = Term(r.varint());
    if (r.failed()) {
        return fail(ErrorCode::Corruption, "log entry {} is truncated", index);
    }
    entry.record.data = content->substr(content->size() - r.left());
    return entry;
}

Result<std::optional<HardState>> get_hard_state(rocksdb::DB& db) {
    NL_TRY(const auto content, get_sealed(db, kHardStateKey));
    if (!content) {
        return std::optional<HardState>();
    }
    codec::Reader r(*content);
    HardState hard;
    hard.sequence = r.varint();
    if (r.failed()) {
        return fail(ErrorCode::Corruption, "the Raft log's term and vote record is truncated");
    }
    hard.bytes = content->substr(content->size() - r.left());
    return std::optional(std::move(hard));
}

}  // namespace

LogDatabase::Batch::Batch(LogDatabase& database)
    : database_(database), link_(database.link_), sum_(database.link_.checksum) {
    link_.previous = link_.checksum;
    ++link_.sequence;
}

void LogDatabase::Batch::put(const std::string& key, const Bytes& value) {
    sum_ = crc32c(value, crc32c(key, sum_));
    writes_.Put(key, value);
}

void LogDatabase::Batch::erase(const std::string& from, const std::string& to) {
    sum_ = crc32c(to, crc32c(from, sum_));
    writes_.DeleteRange(from, to);
}

void LogDatabase::Batch::put_hard_state(BytesView bytes) {
    Bytes content;
    codec::Writer w(content);
    w.varint(link_.sequence);
    w.raw(bytes);
    put(kHardStateKey, seal(kHardStateKey, content));
    link_.hard_state_sequence = link_.sequence;
}

void LogDatabase::Batch::put_records(const std::vector<env::LogRecord>& records) {
    if (records.empty()) {
        return;
    }
    const Index first = records.front().index;
    const Index last = records.back().index;
    NL_ASSERT(first >= link_.first);
    NL_ASSERT(first <= link_.last.next());
    if (link_.last > last) {
        erase(entry_key(last.next()), entry_key(link_.last.next()));
    }
    Bytes content;
    for (const env::LogRecord& record : records) {
        content.clear();
        codec::Writer w(content);
        w.varint(link_.sequence);
        w.varint(record.term.value);
        w.raw(record.data);
        const std::string key = entry_key(record.index);
        put(key, seal(key, content));
    }
    link_.last = last;
}

void LogDatabase::Batch::compact(Index through, Term term) {
    NL_ASSERT(through <= link_.last);
    if (through < link_.first) {
        return;
    }
    put(kBaseKey, seal(kBaseKey, encode(LogBase{through, term})));
    erase(entry_key(link_.first), entry_key(through.next()));
    link_.first = through.next();
}

void LogDatabase::Batch::reset(Index through, Term term) {
    put(kBaseKey, seal(kBaseKey, encode(LogBase{through, term})));
    erase(entry_key(Index(0)), entry_key(Index(UINT64_MAX)));
    link_.first = through.next();
    link_.last = through;
    forget_damage();
}

void LogDatabase::Batch::forget_damage() {
    sum_ = crc32c(kDamageKey, sum_);
    writes_.Delete(kDamageKey);
}

void LogDatabase::Batch::put_damage(const LogDamages& damages) {
    put(kDamageKey, seal(kDamageKey, encode(damages)));
}

Result<void> LogDatabase::Batch::commit() {
    link_.checksum = sum_;
    const std::string key = link_key(link_.sequence);
    writes_.Put(key, seal(key, encode(link_)));
    // Links are needed only as far back as a crash may reach, which is what RocksDB has not moved
    // from its write-ahead log into tables; kLinksKept batches are far more than that holds.
    if (link_.sequence % kLinksPruneEvery == 0 && link_.sequence > kLinksKept) {
        writes_.DeleteRange(link_key(0), link_key(link_.sequence - kLinksKept));
    }
    rocksdb::WriteOptions options;
    options.sync = true;
    const rocksdb::Status status = database_.db_->Write(options, &writes_);
    if (!status.ok()) {
        return std::unexpected(to_error(status, "write the log"));
    }
    database_.link_ = link_;
    return {};
}

Result<std::vector<env::LogRecord>> LogDatabase::read(
    Index first, Index last, std::size_t max_bytes
) const {
    std::vector<env::LogRecord> records;
    std::size_t bytes = 0;
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
    Index expected = first;
    for (it->Seek(entry_key(first)); it->Valid() && expected <= last; it->Next()) {
        const BytesView key(it->key().data(), it->key().size());
        if (key != entry_key(expected)) {
            break;
        }
        NL_TRY(auto entry, parse_entry(key, BytesView(it->value().data(), it->value().size())));
        if (!records.empty() && bytes + entry.record.data.size() > max_bytes) {
            return records;
        }
        bytes += entry.record.data.size();
        records.push_back(std::move(entry.record));
        ++expected;
    }
    // What lies behind the last one asked for is not this call's business.
    if (expected <= last) {
        if (!it->status().ok()) {
            return std::unexpected(
                to_error(it->status(), fmt::format("read log entry {}", expected))
            );
        }
        return fail(ErrorCode::Corruption, "log entry {} is missing", expected);
    }
    return records;
}

Result<void> LogDatabase::scan_links(const LogBase& base) {
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator({}));
    bool is_first = true;
    for (it->Seek(link_key(0)); it->Valid() && it->key().starts_with("b"); it->Next()) {
        const BytesView key(it->key().data(), it->key().size());
        const auto content = unseal(key, BytesView(it->value().data(), it->value().size()));
        if (!content) {
            return fail(
                ErrorCode::Corruption,
                "batch {} of the log {}",
                number_of(key),
                content.error().message
            );
        }
        NL_TRY(const auto link, decode<LogLink>(*content));
        if (!is_first && link.sequence != link_.sequence + 1) {
            return fail(
                ErrorCode::Corruption,
                "batches {} to {} of the log are missing",
                link_.sequence + 1,
                link.sequence - 1
            );
        }
        if (!is_first && link.previous != link_.checksum) {
            return fail(
                ErrorCode::Corruption,
                "batch {} of the log does not follow the one before it",
                link.sequence
            );
        }
        link_ = link;
        is_first = false;
    }
    if (!it->status().ok()) {
        return std::unexpected(to_error(it->status(), "read the batches of the log"));
    }
    if (link_.sequence != 0 && link_.first != base.index.next()) {
        return fail(
            ErrorCode::Corruption,
            "the Raft log should start at entry {}, but starts at {}",
            link_.first,
            base.index.next()
        );
    }
    return {};
}

Result<void> LogDatabase::scan(env::Recovered& recovered) {
    recovered = {};
    recovered.fresh = false;
    NL_TRY(const auto base, get_struct<LogBase>(*db_, kBaseKey));
    recovered.first = base.index.next();
    recovered.last = base.index;
    recovered.last_term = base.term;
    link_ = LogLink{};
    link_.first = recovered.first;
    link_.last = recovered.last;

    // What is wrong outside the entries is told only after they have been read, so that a salvage
    // knows how far they are whole.
    const auto hard_state = get_hard_state(*db_);
    if (hard_state && *hard_state) {
        recovered.hard_state = (**hard_state).bytes;
    }
    const auto links = scan_links(base);

    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator({}));
    std::uint64_t sequence = 0;
    for (it->Seek(entry_key(Index(0))); it->Valid() && it->key().starts_with("e"); it->Next()) {
        const BytesView key(it->key().data(), it->key().size());
        NL_TRY(
            const auto entry, parse_entry(key, BytesView(it->value().data(), it->value().size()))
        );
        if (entry.record.index != recovered.last.next()) {
            return fail(ErrorCode::Corruption, "log entry {} is missing", recovered.last.next());
        }
        if (entry.sequence < sequence || entry.record.term < recovered.last_term) {
            return fail(
                ErrorCode::Corruption,
                "log entry {} is older than the one before it",
                entry.record.index
            );
        }
        sequence = entry.sequence;
        recovered.last = entry.record.index;
        recovered.last_term = entry.record.term;
    }
    if (!it->status().ok()) {
        return std::unexpected(
            to_error(it->status(), fmt::format("read log entry {}", recovered.last.next()))
        );
    }
    NL_TRY_VOID(links);
    if (link_.sequence != 0 && (link_.last != recovered.last || sequence > link_.sequence)) {
        return fail(
            ErrorCode::Corruption,
            "the Raft log should end at entry {}, but ends at {}",
            link_.last,
            recovered.last
        );
    }
    if (!hard_state) {
        return std::unexpected(hard_state.error());
    }
    const std::uint64_t written = *hard_state ? (**hard_state).sequence : 0;
    if (written != link_.hard_state_sequence) {
        return fail(
            ErrorCode::Corruption,
            "the Raft log's term and vote are from batch {}, expected batch {}",
            written,
            link_.hard_state_sequence
        );
    }
    NL_TRY(const auto damages, get_struct<LogDamages>(*db_, kDamageKey));
    for (const LogDamage& damage : damages.ranges) {
        if (damage.last > recovered.last) {
            recovered.damaged.push_back({damage.first, damage.last, damage.reason});
        }
    }
    return {};
}

Result<void> LogDatabase::put_format() {
    // In a table, not only in the write-ahead log: a log that loses its newest file must not look
    // like one that has never been used.
    rocksdb::Status made = db_->Put({}, kFormatKey, kFormat);
    if (made.ok()) {
        made = db_->Flush({});
    }
    if (!made.ok()) {
        return std::unexpected(to_error(made, "write the log"));
    }
    return {};
}

Result<std::unique_ptr<LogDatabase>> LogDatabase::open_unchecked(
    const std::string& directory, rocksdb::Env* env
) {
    rocksdb::DB* raw = nullptr;
    const auto options = make_options(rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords, env);
    const rocksdb::Status status = rocksdb::DB::Open(options, directory, &raw);
    if (!status.ok()) {
        return std::unexpected(to_error(status, fmt::format("open the log in \"{}\"", directory)));
    }
    return std::unique_ptr<LogDatabase>(new LogDatabase(std::unique_ptr<rocksdb::DB>(raw)));
}

/// Opening writes files, and RocksDB aborts if the disk is full. After a crash, its logs still have
/// the space that was preallocated for them, which a clean close would have released.
static void release_preallocated_space(
    const std::string& directory, const std::vector<std::string>& names
) {
    constexpr std::uintmax_t kAmpleBytes = 256U << 20;
    std::error_code error;
    rocksdb::FileLock* lock = nullptr;
    // Without the lock, another agent could be appending to these files.
    if (std::filesystem::space(directory, error).available >= kAmpleBytes ||
        !rocksdb::Env::Default()->LockFile(directory + "/LOCK", &lock).ok()) {
        return;
    }
    for (const std::string& name : names) {
        const std::string path = directory + "/" + name;
        const std::uintmax_t size = std::filesystem::file_size(path, error);
        if (!error && (name.ends_with(".log") || name.starts_with("MANIFEST-"))) {
            std::filesystem::resize_file(path, size, error);
        }
    }
    rocksdb::Env::Default()->UnlockFile(lock).PermitUncheckedError();
}

Result<std::unique_ptr<LogDatabase>> LogDatabase::open(
    const std::string& directory, env::Recovered& recovered, rocksdb::Env* env
) {
    NL_TRY_VOID(finish_salvage(directory));
    NL_TRY_VOID(make_directories(directory));
    NL_TRY(const auto names, list_directory(directory));
    const auto has_content = [](const std::string& name) {
        return name.ends_with(".log") || name.ends_with(".sst");
    };
    const bool has_wal =
        std::ranges::any_of(names, [](const std::string& name) { return name.ends_with(".log"); });
    if (!exists(directory + "/CURRENT") && std::ranges::any_of(names, has_content)) {
        return vote_lost(directory, "its CURRENT file is missing");
    }
    release_preallocated_space(directory, names);
    auto opened = open_unchecked(directory, env);
    if (!opened && opened.error().code == ErrorCode::Corruption) {
        return salvage(directory, opened.error(), End::MayBeTorn, recovered, env);
    }
    NL_TRY(auto database, std::move(opened));

    std::string format;
    const rocksdb::Status read = database->db_->Get({}, kFormatKey, &format);
    if (read.IsNotFound()) {
        const std::unique_ptr<rocksdb::Iterator> it(database->db_->NewIterator({}));
        it->SeekToFirst();
        if (it->Valid()) {
            return fail(
                ErrorCode::Corruption, "\"{}\" contains a database that is not a nomad-lite Raft log", directory
            );
        }
        NL_TRY_VOID(database->put_format());
        recovered = {};
        database->link_.first = recovered.first;
        database->link_.last = recovered.last;
        return database;
    }
    if (read.ok() && format != kFormat) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the Raft log in \"{}\" has format {}, but this version supports format {}",
            directory,
            format,
            kFormat
        );
    }
    if (!has_wal) {
        return vote_lost(directory, "its write-ahead log is missing");
    }
    auto checked = read.ok() ? database->scan(recovered)
                             : std::unexpected(to_error(read, "read the log's format"));
    if (!checked) {
        if (checked.error().code != ErrorCode::Corruption) {
            return std::unexpected(checked.error());
        }
        database.reset();
        return salvage(directory, checked.error(), End::Lost, recovered, env);
    }
    recovered.fresh = database->link_.sequence == 0;
    return database;
}

}  // namespace nl::io
