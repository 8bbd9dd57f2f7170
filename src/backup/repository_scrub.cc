#include "backup/repository_scrub.h"

#include "base/bytes.h"
#include "crypto/hash.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::backup {
namespace {

constexpr std::size_t kDamagedFilesMax = 8;
/// restic's packs have about 16 MiB, and at most 128 MiB plus one chunk.
constexpr std::size_t kScrubbedFileBytesMax = 256U << 20;

/// Reads one file, and adds it to the findings if it is damaged.
Result<void> scrub_file(
    drivers::OutputStore& store,
    const std::string& directory,
    const std::string& name,
    api::RepositoryFindings& found
) {
    Bytes content;
    const Result<void> read = store.get(directory + name, [&](BytesView chunk) {
        content += chunk;
        return content.size() <= kScrubbedFileBytesMax;
    });
    found.bytes_read += std::ssize(content);
    // It may have been pruned. If it is still needed, the check of the index finds that.
    if (!read && read.error().code == ErrorCode::NotFound) {
        return {};
    }
    if (content.size() <= kScrubbedFileBytesMax) {
        NL_TRY_VOID(read);
    }
    if (!name.ends_with(hex_encode(crypto::sha256(content))) &&
        found.damaged_files.size() < kDamagedFilesMax) {
        found.damaged_files.push_back(name);
    }
    return {};
}

/// Returns the files that are named after their contents, in order. The key's file is left out,
/// because every job opens it.
Result<std::vector<std::string>> scrubbed_files(
    drivers::OutputStore& store, const std::string& directory
) {
    std::vector<std::string> out;
    for (const char* kind : {"data/", "index/", "snapshots/"}) {
        NL_TRY(const auto listed, store.list(directory + kind));
        for (const io::S3Object& object : listed) {
            const std::string id = object.name.substr(object.name.rfind('/') + 1);
            if (object.name.starts_with(directory) &&
                hex_decode(id).value_or("").size() == crypto::kSha256Bytes) {
                out.push_back(object.name.substr(directory.size()));
            }
        }
    }
    std::ranges::sort(out);
    return out;
}

}  // namespace

Result<api::RepositoryFindings> scrub_files(
    drivers::OutputStore& store,
    const std::string& directory,
    const api::RepositoryFindings& known,
    std::int64_t read_limit
) {
    api::RepositoryFindings found{
        .cursor = known.cursor, .has_broken_backups = known.has_broken_backups
    };
    for (const std::string& name : known.damaged_files) {
        NL_TRY_VOID(scrub_file(store, directory, name, found));
    }
    if (read_limit > 0) {
        NL_TRY(const auto names, scrubbed_files(store, directory));
        const std::int64_t end = found.bytes_read + read_limit;
        auto next = std::ranges::upper_bound(names, known.cursor);
        for (; next != names.end() && found.bytes_read < end; ++next) {
            if (std::ranges::count(known.damaged_files, *next) == 0) {
                NL_TRY_VOID(scrub_file(store, directory, *next, found));
            }
            found.cursor = *next;
        }
        found.cursor = next == names.end() ? "" : found.cursor;
    }
    if (!found.damaged_files.empty()) {
        found.damage = fmt::format(
            "these files in the store's directory {} are damaged: {}",
            directory,
            fmt::join(found.damaged_files, ", ")
        );
    }
    return found;
}

std::string describe_index_damage(
    const Restic::IndexCheck& check, const api::RepositoryFindings& known
) {
    const bool is_new = check.needs_repair() || (check.has_errors && !known.has_broken_backups);
    return is_new ? "the store has lost data that its backups need" : "";
}

}  // namespace nl::backup
