#include "drivers/files/blob_store.h"

#include "base/check.h"
#include "io/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

// A record: magic, sum of the head and key, length of key and kind, length of the data, sum of the
// data, key, data. Numbers are 4 bytes, the lowest first.
constexpr std::string_view kRecordMagic = "NLS1";
constexpr std::size_t kHead = 20;
constexpr std::uint32_t kErased = 1U << 31;
constexpr std::size_t kKeyBytesMax = 4096;
constexpr std::uint64_t kCompactFrom = 1U << 20;
/// Written anew when more than this many times what is alive.
constexpr std::uint64_t kGarbageFactor = 4;

void put_number(std::string& out, std::uint32_t n) {
    for (int i = 0; i < 4; ++i) {
        out.push_back(static_cast<char>(n >> (8 * i) & 0xff));
    }
}

std::uint32_t number_at(std::string_view text, std::size_t at) {
    std::uint32_t n = 0;
    for (std::size_t i = 0; i < 4; ++i) {
        n |= static_cast<std::uint32_t>(static_cast<std::uint8_t>(text[at + i])) << (8 * i);
    }
    return n;
}

std::string make_record(const std::string& key, BytesView data, bool erased) {
    NL_ASSERT(!key.empty() && key.size() <= kKeyBytesMax);
    std::string head;
    put_number(head, static_cast<std::uint32_t>(key.size()) | (erased ? kErased : 0));
    put_number(head, static_cast<std::uint32_t>(data.size()));
    put_number(head, crc32c(data));
    std::string out(kRecordMagic);
    put_number(out, crc32c(head + key));
    return out + head + key + std::string(data);
}

struct RecordSeen {
    std::string key;
    bool erased{};
    std::size_t bytes{};
    std::string_view data;
    bool whole{};
    /// The file ends within it.
    bool cut{};
};

/// The record at the beginning of `rest`; nullopt if its head is damaged or cut off.
std::optional<RecordSeen> read_record(std::string_view rest) {
    if (rest.size() < kHead || !rest.starts_with(kRecordMagic)) {
        return std::nullopt;
    }
    const std::uint32_t first = number_at(rest, 8);
    const std::size_t key_bytes = first & ~kErased;
    const std::size_t data_bytes = number_at(rest, 12);
    if (key_bytes == 0 || key_bytes > kKeyBytesMax || rest.size() < kHead + key_bytes ||
        crc32c(rest.substr(8, kHead - 8 + key_bytes)) != number_at(rest, 4)) {
        return std::nullopt;
    }
    RecordSeen out;
    out.key = rest.substr(kHead, key_bytes);
    out.erased = (first & kErased) != 0;
    out.data = rest.substr(kHead + key_bytes, data_bytes);
    out.bytes = kHead + key_bytes + out.data.size();
    out.cut = out.data.size() < data_bytes;
    out.whole = !out.cut && crc32c(out.data) == number_at(rest, 16);
    return out;
}

std::unexpected<Error> write_failed(const std::string& path) {
    return fail(
        ErrorCode::Unavailable, "{} cannot be written: {}", path, std::strerror(errno)
    );  // NOLINT
}

bool write_whole(int fd, std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t n = write(fd, bytes.data(), bytes.size());
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return false;
        }
        bytes.remove_prefix(static_cast<std::size_t>(n));
    }
    return true;
}

}  // namespace

Result<std::unique_ptr<FileBlobStore>> FileBlobStore::open(std::string directory) {
    NL_TRY_VOID(io::make_directories(directory, 0700));
    const std::string path = directory + "/state.log";
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) {
        return write_failed(path);
    }
    std::unique_ptr<FileBlobStore> store(new FileBlobStore(std::move(directory), fd));
    NL_TRY_VOID(io::sync_directory(store->directory_));
    return store;
}

FileBlobStore::~FileBlobStore() {
    close(fd_);
}

Result<void> FileBlobStore::append(const std::string& record, env::Durability durability) {
    if (!write_whole(fd_, record)) {
        const int error = errno;
        // Half a record would hide the next one's beginning for no reason.
        if (ftruncate(fd_, static_cast<off_t>(size_)) != 0) {
            size_ = static_cast<std::uint64_t>(lseek(fd_, 0, SEEK_END));
        }
        errno = error;
        return write_failed(path());
    }
    size_ += record.size();
    if (durability == env::Durability::Power && fdatasync(fd_) != 0) {
        return write_failed(path());
    }
    return {};
}

Result<void> FileBlobStore::put(
    const std::string& key, BytesView data, env::Durability durability
) {
    const std::string record = make_record(key, data, false);
    const std::lock_guard lock(mutex_);
    const Place place{size_, record.size()};
    NL_TRY_VOID(append(record, durability));
    Place& known = places_[key];
    live_ += place.bytes - known.bytes;
    known = place;
    return maybe_compact();
}

Result<void> FileBlobStore::erase(const std::string& key) {
    const std::lock_guard lock(mutex_);
    const auto at = places_.find(key);
    if (at == places_.end()) {
        return {};
    }
    NL_TRY_VOID(append(make_record(key, {}, true), env::Durability::Process));
    live_ -= at->second.bytes;
    places_.erase(at);
    return maybe_compact();
}

Result<void> FileBlobStore::maybe_compact() {
    if (size_ < kCompactFrom || size_ < live_ * kGarbageFactor) {
        return {};
    }
    const std::string fresh = path() + ".new";
    const int fd = ::open(fresh.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) {
        return write_failed(fresh);
    }
    std::map<std::string, Place> places;
    std::uint64_t size = 0;
    bool good = true;
    std::string record;
    for (const auto& [key, place] : places_) {
        record.resize(place.bytes);
        good = good &&
               pread(fd_, record.data(), record.size(), static_cast<off_t>(place.at)) ==
                   static_cast<ssize_t>(record.size()) &&
               write_whole(fd, record);
        places[key] = {size, place.bytes};
        size += place.bytes;
    }
    // The old file goes with the rename: the new one has to be on the disk before.
    if (!good || fdatasync(fd) != 0 || rename(fresh.c_str(), path().c_str()) != 0) {
        const auto failed = write_failed(fresh);
        close(fd);
        unlink(fresh.c_str());
        return failed;
    }
    close(std::exchange(fd_, fd));
    places_ = std::move(places);
    size_ = size;
    live_ = size;
    // Or a loss of power could bring the old file back, without what is synced into this one.
    return io::sync_directory(directory_);
}

Result<env::BlobsLoaded> FileBlobStore::load() {
    const std::lock_guard lock(mutex_);
    NL_TRY(const Bytes content, io::read_file(path()));
    std::map<std::string, std::string_view> alive;
    std::set<std::string> damaged;
    std::size_t at = 0;
    while (at < content.size()) {
        const std::string_view rest = std::string_view(content).substr(at);
        const auto record = read_record(rest);
        if (!record) {
            // Whose it was is not known: an older record of that key counts.
            const std::size_t next = rest.find(kRecordMagic, 1);
            if (next == std::string_view::npos) {
                break;
            }
            damaged.insert(fmt::format("(unreadable at byte {})", at));
            at += next;
            continue;
        }
        if (record->cut) {
            break;
        }
        places_.erase(record->key);
        alive.erase(record->key);
        damaged.erase(record->key);
        if (!record->whole) {
            damaged.insert(record->key);
        } else if (!record->erased) {
            places_[record->key] = {at, record->bytes};
            alive[record->key] = record->data;
        }
        at += record->bytes;
    }
    // What was cut off by a loss of power never was; the next record takes its place.
    if (at < content.size() && ftruncate(fd_, static_cast<off_t>(at)) != 0) {
        return write_failed(path());
    }
    size_ = at;
    for (const auto& [key, place] : places_) {
        live_ += place.bytes;
    }
    env::BlobsLoaded out;
    out.damaged.assign(damaged.begin(), damaged.end());
    for (const auto& [key, data] : alive) {
        out.records.push_back({.key = key, .data = Bytes(data)});
    }
    return out;
}

}  // namespace nl::drivers
