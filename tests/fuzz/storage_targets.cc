// Fuzz targets for the binary codec, snapshots, archives and PostgreSQL's WAL.

#include "backup/postgres_wal.h"
#include "base/check.h"
#include "drivers/artifacts/extract.h"
#include "drivers/files/alloc_archive.h"
#include "io/storage/snapshot_archive.h"
#include "io/testing/temp_dir.h"
#include "protocol/node_session.h"
#include "state/saving/saved.h"
#include "state/store.h"
#include "tests/fuzz/target.h"

#include <cstring>
#include <fstream>
#include <numeric>

namespace nl::fuzz {
namespace {

template <class Message>
void check_round_trip(std::string_view input) {
    if (const auto decoded = decode<Message>(input)) {
        const Bytes encoded = encode(*decoded);
        NL_ASSERT(encode(decode<Message>(encoded).value()) == encoded);
    }
}

void binary_codec(std::string_view input) {
    check_round_trip<protocol::NodeToServer>(input);
    check_round_trip<protocol::ServerToNode>(input);
    check_round_trip<model::Job>(input);
    if (const auto command = decode<state::Command>(input)) {
        std::ignore = state::Store::validate(*command);
    }
}

Result<state::Store> load_state(BytesView bytes) {
    return state::Store::load([&](std::size_t max) -> Result<Bytes> {
        const BytesView chunk = bytes.substr(0, max);
        bytes.remove_prefix(chunk.size());
        return Bytes(chunk);
    });
}

/// The input is one block of records. Its checksum is added here, because a fuzzer cannot guess it.
void saved_state(std::string_view input) {
    Bytes file(state::saved::kMagic);
    for (const auto number : {static_cast<std::uint32_t>(input.size()), crc32c(input)}) {
        for (unsigned shift = 0; shift < 32; shift += 8) {
            file += static_cast<char>(number >> shift);
        }
    }
    file += input;
    if (auto store = load_state(file)) {
        Bytes saved;
        NL_ASSERT(state::Store::save(store->snapshot(), [&](BytesView chunk) -> Result<void> {
            saved += chunk;
            return {};
        }));
        NL_ASSERT(load_state(saved));
    }
}

/// Returns `input` with correct checksums in all blocks that look like tar headers.
Bytes with_tar_checksums(std::string_view input) {
    constexpr std::size_t kBlock = 512;
    constexpr std::size_t kChecksumOffset = 148;
    constexpr std::size_t kMagicOffset = 257;
    Bytes tar(input);
    for (std::size_t at = 0; at + kBlock <= tar.size(); at += kBlock) {
        if (tar.compare(at + kMagicOffset, 5, "ustar") == 0) {
            tar.replace(at + kChecksumOffset, 8, 8, ' ');
            const auto* bytes = reinterpret_cast<const unsigned char*>(tar.data() + at);
            const unsigned sum = std::accumulate(bytes, bytes + kBlock, 0U);
            tar.replace(at + kChecksumOffset, 7, fmt::format("{:06o}{}", sum, '\0'));
        }
    }
    return tar;
}

void snapshot_archive(std::string_view input) {
    std::ignore = io::unpack_snapshot(input);
    std::ignore = io::unpack_snapshot(BytesView(io::gzip(with_tar_checksums(input))));
}

void task_archive(std::string_view input) {
    namespace fs = std::filesystem;
    constexpr std::uint64_t kBytesMax = 1 << 20;
    const io::TempDir directory;
    const std::string file = directory.path() + "/input";
    const std::string target = directory.path() + "/target";
    std::ofstream(file, std::ios::binary) << with_tar_checksums(input);
    fs::create_directories(target + "/alloc/data");
    std::ignore = drivers::unpack_alloc_archive(file, target, {"web"}, kBytesMax);
    std::ignore = drivers::extract_archive(
        file, input.starts_with("PK") ? "zip" : "tar", target, "out", "file", {{kBytesMax}}
    );
    // No entry may escape from the target directory.
    NL_ASSERT(std::distance(fs::directory_iterator(directory.path()), {}) == 2);
}

/// Gives the pages their addresses, and the records of the first page their checksums.
Bytes with_wal_checksums(std::string_view input, std::uint64_t position) {
    constexpr std::size_t kAddressAt = 8;
    constexpr std::size_t kChecksumAt = 20;
    constexpr std::size_t kHeaderBytes = 24;
    constexpr std::size_t kAlignment = 8;
    Bytes wal(input);
    for (std::size_t page = 0; page + kHeaderBytes <= wal.size(); page += backup::kWalPageBytes) {
        const std::uint64_t address = position + page;
        std::memcpy(&wal[page + kAddressAt], &address, sizeof address);
    }
    const std::size_t end = std::min(wal.size(), backup::kWalPageBytes);
    for (std::size_t at = backup::kWalSegmentHeaderBytes; at + kHeaderBytes <= end;) {
        std::uint32_t size = 0;
        std::memcpy(&size, &wal[at], sizeof size);
        if (size < kHeaderBytes || size > end - at) {
            break;
        }
        const BytesView record = BytesView(wal).substr(at, size);
        const std::uint32_t sum =
            crc32c(record.substr(0, kChecksumAt), crc32c(record.substr(kHeaderBytes)));
        std::memcpy(&wal[at + kChecksumAt], &sum, sizeof sum);
        at += (size + kAlignment - 1) / kAlignment * kAlignment;
    }
    return wal;
}

void postgres_wal(std::string_view input) {
    constexpr std::uint64_t kSegmentBytes = 4 * backup::kWalPageBytes;
    constexpr WallTime kTarget{946'684'802'000'000'000};
    std::ignore = backup::parse_wal_name(input, backup::wal_segment_bytes(input));
    NL_ASSERT(backup::parse_wal_history(input, 3).back().id == 3);
    backup::WalReader whole({});
    backup::WalReader limited(kTarget);
    for (std::uint64_t number = 1; number <= 2; ++number) {
        const backup::WalSegment segment{1, number, kSegmentBytes};
        const Bytes wal = with_wal_checksums(input, segment.position());
        const bool continues = whole.read(segment, wal);
        if (!limited.has_passed_target()) {
            limited.read(segment, wal);
        }
        NL_ASSERT(whole.stop_position() < segment.position() + kSegmentBytes);
        if (!continues) {
            break;
        }
    }
    // A recovery to a time replays a prefix of the whole log.
    NL_ASSERT(limited.last_commit() <= kTarget && limited.commits() <= whole.commits());
    NL_ASSERT(limited.stop_position() <= whole.stop_position());
}

}  // namespace

std::span<const Target> storage_targets() {
    static constexpr Target kTargets[] = {
        {"codec", binary_codec},
        {"state", saved_state},
        {"snapshot", snapshot_archive},
        {"archive", task_archive},
        {"wal", postgres_wal},
    };
    return kTargets;
}

}  // namespace nl::fuzz
