#include "backup/wal_store.h"

#include "agent/backups/backup_archive.h"
#include "backup/confined_directory.h"
#include "backup/permitted_store.h"
#include "backup/volume_directory.h"
#include "crypto/hash.h"
#include "io/storage/gzip_stream.h"
#include "wire/json.h"

#include <algorithm>
#include <ranges>

namespace nl::backup {
namespace {

constexpr const char* kWalArchivesDirectory = "archives/";
constexpr const char* kWalFencesDirectory = "fences/";
/// Segments are grouped by these leading digits of their names, which keeps listings short.
constexpr std::size_t kWalGroupChars = 16;
constexpr std::int64_t kWalGroupBytes = 1LL << 32;
constexpr std::uint64_t kSmallestSegmentBytes = 1 << 20;
/// If the restore fails, the old database needs room to start again.
constexpr std::int64_t kSpoolReserveBytes = 128 << 20;

}  // namespace

WalSegment WalArchive::segment(std::int64_t number) const {
    return {
        static_cast<std::uint32_t>(timeline),
        static_cast<std::uint64_t>(number),
        static_cast<std::uint64_t>(segment_bytes)
    };
}

WalStore::WalStore(
    std::unique_ptr<drivers::OutputStore> objects,
    std::string directory,
    std::vector<std::string> keys
)
    : objects_(std::move(objects)), directory_(std::move(directory)), keys_(std::move(keys)) {}

Result<WalStore> WalStore::open(
    const model::BackupPermit& permit,
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait
) {
    if (permit.wal_directory.empty() || permit.keys.empty()) {
        return fail(ErrorCode::InvalidArgument, "the task's permit names no WAL archive");
    }
    NL_TRY(
        auto objects,
        open_permitted_store(permit, std::move(given_up), retry_for, std::move(on_wait))
    );
    return WalStore(std::move(objects), permit.wal_directory, permit.keys);
}

WalStore WalStore::open_spool(const std::string& volume) const {
    return {
        drivers::open_output_directory(volume, {}),
        fmt::format("{}/{}/", kKeptFilesDirectory, kWalSpoolDirectory),
        keys_
    };
}

void WalStore::use_spool(const std::string& volume) {
    spool_ = std::make_unique<WalStore>(open_spool(volume));
    spool_volume_ = volume;
}

Result<void> WalStore::upload_spooled(WalStore& spool, const WalArchive& spooled) {
    const auto stored = archive(spooled.id);
    if (!stored && stored.error().code != ErrorCode::NotFound) {
        return std::unexpected(stored.error());
    }
    // An agent that does not know the spool may have archived more since.
    const bool is_outdated = stored && std::pair(stored->last, stored->end_time) >
                                           std::pair(spooled.last, spooled.end_time);
    if (is_outdated) {
        return spool.remove(spooled);
    }
    for (std::int64_t number = stored ? stored->last : spooled.first; number <= spooled.last;
         ++number) {
        const auto segment = spool.read_segment(spooled, number);
        if (!segment && segment.error().code == ErrorCode::NotFound) {
            continue;
        }
        NL_TRY_VOID(segment);
        NL_TRY_VOID(write_segment(spooled, number, *segment));
        NL_TRY_VOID(spool.objects_->remove(spool.directory_ + segment_object(spooled, number)));
    }
    NL_TRY_VOID(write_archive(spooled));
    return spool.remove(spooled);
}

// A damaged spool stays where it is, but must not keep new WAL from being archived.
Result<void> WalStore::upload_spool(const std::string& volume, const std::string& series) {
    NL_ASSERT(!uses_spool());
    WalStore spool = open_spool(volume);
    auto all = spool.archives({}).value_or(WalListing{}).archives;
    std::ranges::sort(all, {}, &WalArchive::start_time);
    for (const WalArchive& one : all) {
        const auto done = one.series == series ? upload_spooled(spool, one) : Result<void>();
        if (!done && done.error().code != ErrorCode::Corruption) {
            return done;
        }
    }
    return {};
}

Result<void> WalStore::write(const std::string& name, BytesView data) {
    Bytes compressed;
    io::GzipWriter gzip([&](BytesView chunk) {
        compressed += chunk;
        return Result<void>();
    });
    NL_TRY_VOID(gzip.write(data));
    NL_TRY_VOID(gzip.finish());
    return objects_->put(
        directory_ + name, agent::seal_backup_object(keys_.at(0), name, compressed)
    );
}

Result<Bytes> WalStore::read(const std::string& name) {
    Bytes sealed;
    NL_TRY_VOID(objects_->get(directory_ + name, [&](BytesView chunk) {
        sealed += chunk;
        return true;
    }));
    for (const std::string& key : keys_) {
        if (const auto compressed = agent::open_backup_object(key, name, sealed)) {
            io::GzipReader gzip(io::source_of(*compressed));
            Bytes data;
            NL_TRY_VOID(io::copy_stream(
                [&](std::size_t max) { return gzip.read(max); },
                [&](BytesView chunk) {
                    data += chunk;
                    return Result<void>();
                }
            ));
            return data;
        }
    }
    return fail(
        ErrorCode::Corruption,
        "the object {}{} is damaged, or encrypted with a key that this cluster lacks",
        directory_,
        name
    );
}

Result<WalListing> WalStore::archives(const std::vector<std::string>& own) {
    NL_TRY(const auto ids, list(directory_ + kWalArchivesDirectory));
    WalListing out;
    Map<Error> unreadable;
    for (const std::string& id : ids) {
        auto one = archive(id);
        if (one) {
            out.archives.push_back(std::move(*one));
        } else if (one.error().code == ErrorCode::Corruption && std::ranges::count(own, id) == 0) {
            unreadable.emplace(id, one.error());
        } else {
            return std::unexpected(one.error());
        }
    }
    for (const auto& [id, error] : unreadable) {
        const bool is_parent = std::ranges::count(out.archives, id, &WalArchive::parent) > 0;
        if (is_parent && readable_timeline(id) != 0U) {
            return std::unexpected(error);
        }
        out.skipped.push_back(id);
    }
    return out;
}

Result<std::uint32_t> WalStore::readable_timeline(const std::string& id) {
    NL_TRY(const auto segments, objects_->list(directory_ + id + "/"));
    if (segments.empty()) {
        return fail(ErrorCode::NotFound, "the WAL archive {} has no segments", id);
    }
    for (const std::string& name : std::set{segments.front().name, segments.back().name}) {
        const auto segment = read(name.substr(directory_.size()));
        if (segment) {
            // The timeline does not depend on the size of segments.
            const auto parsed =
                parse_wal_name(name.substr(name.rfind('/') + 1), kSmallestSegmentBytes);
            return parsed ? parsed->timeline : 0;
        }
        if (segment.error().code != ErrorCode::Corruption) {
            return std::unexpected(segment.error());
        }
    }
    return 0;
}

Result<WalArchive> WalStore::archive(const std::string& id) {
    if (spool_) {
        if (auto spooled = spool_->archive(id)) {
            return spooled;
        }
    }
    NL_TRY(const Bytes json, read(kWalArchivesDirectory + id));
    return wire::from_json<WalArchive>(json);
}

Result<void> WalStore::write_archive(const WalArchive& archive) {
    return (spool_ ? *spool_ : *this)
        .write(kWalArchivesDirectory + archive.id, wire::to_json(archive));
}

std::string WalStore::segment_object(const WalArchive& archive, std::int64_t number) const {
    const std::string name = archive.segment(number).name();
    return fmt::format("{}/{}/{}", archive.id, name.substr(0, kWalGroupChars), name);
}

Result<void> WalStore::write_segment(
    const WalArchive& archive, std::int64_t number, BytesView data
) {
    if (spool_ && free_disk_bytes(spool_volume_) < kSpoolReserveBytes + std::ssize(data)) {
        return fail(ErrorCode::ResourceExhausted, "the volume's disk has no room for it either");
    }
    return (spool_ ? *spool_ : *this).write(segment_object(archive, number), data);
}

Result<Bytes> WalStore::read_segment(const WalArchive& archive, std::int64_t number) {
    auto stored = read(segment_object(archive, number));
    if (spool_) {
        // A segment only grows, so the longer copy is the newer one.
        if (auto spooled = spool_->read_segment(archive, number);
            spooled && (!stored || spooled->size() >= stored->size())) {
            return spooled;
        }
    }
    return stored;
}

Result<Bytes> WalStore::last_segment_header(const WalArchive& archive) {
    const auto segment = read_segment(archive, archive.last);
    if (!segment && segment.error().code != ErrorCode::NotFound) {
        return std::unexpected(segment.error());
    }
    return segment ? segment->substr(0, kWalSegmentHeaderBytes) : Bytes();
}

Result<std::optional<WalFence>> WalStore::fence(const std::string& archive_id) {
    const auto json = read(kWalFencesDirectory + archive_id);
    if (!json && json.error().code == ErrorCode::NotFound) {
        return std::nullopt;
    }
    NL_TRY_VOID(json);
    NL_TRY(const WalFence out, wire::from_json<WalFence>(*json));
    return out;
}

Result<void> WalStore::write_fence(const std::string& archive_id, const WalFence& fence) {
    return write(kWalFencesDirectory + archive_id, wire::to_json(fence));
}

Result<void> WalStore::remove_fence(const std::string& archive_id) {
    return objects_->remove(directory_ + kWalFencesDirectory + archive_id);
}

std::string WalStore::segment_directory(const WalArchive& archive, std::int64_t number) const {
    const std::string object = directory_ + segment_object(archive, number);
    return object.substr(0, object.rfind('/') + 1);
}

Result<std::set<std::string>> WalStore::list(const std::string& directory) {
    NL_TRY(const auto listed, objects_->list(directory));
    std::set<std::string> out;
    if (spool_ && directory.starts_with(directory_)) {
        NL_TRY(out, spool_->list(spool_->directory_ + directory.substr(directory_.size())));
    }
    for (const io::S3Object& object : listed) {
        out.insert(object.name.substr(object.name.rfind('/') + 1));
    }
    return out;
}

// The two directories differ only in their first component.
std::string WalStore::repository_directory() const {
    return "_backups" + directory_.substr(directory_.find('/'));
}

Result<std::set<std::string>> WalStore::list_snapshots() {
    return list(repository_directory() + "snapshots/");
}

Result<std::string> WalStore::digest_of_packs() {
    NL_TRY(const auto packs, objects_->list(repository_directory() + "data/"));
    Bytes digest;
    for (const io::S3Object& pack : packs) {
        digest = crypto::sha256(fmt::format("{}{} {}", digest, pack.name, pack.size));
    }
    return hex_encode(crypto::sha256(digest));
}

// The oldest segments go first, so what remains always ends at the first empty group.
Result<void> WalStore::remove_before(const WalArchive& archive, std::int64_t number) {
    const std::int64_t group_size = kWalGroupBytes / archive.segment_bytes;
    const std::string limit = directory_ + segment_object(archive, number);
    std::vector<std::string> names;
    for (std::int64_t group = std::min(number, archive.last) / group_size;
         group >= archive.first / group_size;
         --group) {
        NL_TRY(const auto listed, objects_->list(segment_directory(archive, group * group_size)));
        if (listed.empty()) {
            break;
        }
        for (const io::S3Object& one : std::views::reverse(listed)) {
            if (one.name < limit) {
                names.push_back(one.name);
            }
        }
    }
    for (const std::string& name : std::views::reverse(names)) {
        NL_TRY_VOID(objects_->remove(name));
    }
    return {};
}

Result<void> WalStore::remove(const WalArchive& archive) {
    // An interrupted archiver may have stored segments after the last one that it recorded.
    NL_TRY_VOID(remove_before(archive, archive.last + kWalGroupBytes / archive.segment_bytes));
    NL_TRY_VOID(remove_fence(archive.id));
    return objects_->remove(directory_ + kWalArchivesDirectory + archive.id);
}

}  // namespace nl::backup
