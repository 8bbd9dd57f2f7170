#include "backup/postgres_directory.h"

#include "backup/volume_directory.h"
#include "base/strings.h"
#include "io/entropy.h"
#include "wire/json.h"

#include <algorithm>
#include <ranges>

namespace nl::backup {
namespace {

constexpr std::size_t kArchiveIdBytes = 8;
constexpr int kDataDirectoryDepthMax = 2;
constexpr std::size_t kSearchedDirectoriesMax = 1000;
constexpr std::size_t kWalReadBytes = 256U << 10;

/// Returns 0 for a directory that is not a data directory.
int data_directory_rank(const ConfinedDirectory& directory) {
    if (!directory.has("global/pg_control")) {
        // The WAL of a damaged database is still worth archiving.
        return directory.has(kArchiveMarkerFile) && directory.has("pg_wal") ? 1 : 0;
    }
    return directory.has("postmaster.pid") || directory.has("backup_label") ? 3
           : directory.has(kArchiveMarkerFile)                              ? 2
                                                                            : 1;
}

/// If the volume's root is the data directory, the next major version gets a directory in it.
bool has_other_major_version(const ConfinedDirectory& data, const std::string& child) {
    const auto version = data.read(child + "/PG_VERSION");
    return version && version != data.read("PG_VERSION");
}

Result<Bytes> read_wal_header(const ConfinedDirectory& data, const std::string& name) {
    NL_TRY(const io::UniqueFd file, data.open_file("pg_wal/" + name));
    return read_file_range(file, 0, kWalSegmentHeaderBytes);
}

Result<Bytes> read_settings_file(const ConfinedDirectory& data) {
    return data.has(kPostgresSettingsFile) ? data.read(kPostgresSettingsFile) : Result<Bytes>();
}

}  // namespace

Result<PostgresDirectory> PostgresDirectory::find(const std::string& volume) {
    std::vector<std::pair<std::string, int>> queue{{"", 0}};
    std::optional<PostgresDirectory> best;
    int best_rank = 0;
    std::optional<WallTime> best_time;
    for (std::size_t i = 0; i < queue.size(); ++i) {
        const auto [path, depth] = queue[i];
        auto directory = ConfinedDirectory::open(volume, path);
        const int rank = directory ? data_directory_rank(*directory) : 0;
        if (directory && depth < kDataDirectoryDepthMax) {
            for (const std::string& name : directory->list().value_or(std::vector<std::string>())) {
                if (is_volume_content(name) && queue.size() < kSearchedDirectoriesMax &&
                    (rank == 0 || has_other_major_version(*directory, name))) {
                    queue.emplace_back(path.empty() ? name : path + "/" + name, depth + 1);
                }
            }
        }
        // After a major upgrade, the volume also has the directory of the other version.
        const auto time = rank > 0 ? directory->modify_time("global/pg_control") : std::nullopt;
        if (rank > best_rank || (rank == best_rank && time > best_time)) {
            best_rank = rank;
            best_time = time;
            best = PostgresDirectory{std::move(*directory), path};
        }
    }
    if (!best) {
        return fail(ErrorCode::NotFound, "the volume has no PostgreSQL data directory");
    }
    return std::move(*best);
}

bool PostgresDirectory::is_recovering() const {
    return files.has("recovery.signal") || files.has("standby.signal") || files.has("backup_label");
}

Bytes PostgresDirectory::system_id() const {
    return files.read("global/pg_control").value_or("").substr(0, sizeof(std::uint64_t));
}

std::string PostgresDirectory::identity() const {
    const auto head = wal_head();
    return head ? database_identity(read_wal_header(files, head->current.name()).value_or("")) : "";
}

bool PostgresDirectory::is_in_use() const {
    return files.has("postmaster.pid") && !files.has("backup_label");
}

ArchiveMarker PostgresDirectory::marker(const std::string& series) const {
    const auto found = wire::from_json<ArchiveMarker>(files.read(kArchiveMarkerFile).value_or(""));
    // The IDs become parts of object names and of restic's tags.
    const auto is_id = [](const std::string& id) {
        return id.size() == 2 * kArchiveIdBytes &&
               id.find_first_not_of("0123456789abcdef") == std::string::npos;
    };
    return found && found->series == series && is_id(found->id) &&
                   (found->parent.empty() || is_id(found->parent))
               ? *found
               : ArchiveMarker{};
}

Result<void> PostgresDirectory::write_marker(const ArchiveMarker& marker) const {
    return files.write(kArchiveMarkerFile, wire::to_json(marker), 0, true);
}

Result<void> PostgresDirectory::add_setting(std::string_view line) const {
    NL_TRY(const Bytes old, read_settings_file(files));
    const char* gap = old.empty() || old.ends_with('\n') ? "" : "\n";
    return old.contains(line)
               ? Result<void>()
               : files.write(
                     kPostgresSettingsFile, fmt::format("{}{}{}\n", old, gap, line), 0, true
                 );
}

Result<void> PostgresDirectory::remove_setting(std::string_view line) const {
    NL_TRY(const Bytes old, read_settings_file(files));
    const Bytes rest = strings::replace_all(old, fmt::format("{}\n", line), "");
    return rest == old ? Result<void>() : files.write(kPostgresSettingsFile, rest, 0, true);
}

std::string PostgresDirectory::directory_in_task() const {
    const std::string text = files.read("postmaster.pid").value_or("");
    const auto lines = strings::split(text, "\n");
    return lines.size() > 1 ? std::string(lines[1]) : "";
}

Result<WalHead> PostgresDirectory::wal_head() const {
    NL_TRY(const ConfinedDirectory wal, files.subdirectory("pg_wal"));
    NL_TRY(const auto names, wal.list());
    WalHead head;
    std::uint32_t timeline = 0;
    std::uint64_t begin = 0;
    for (const std::string& name : std::views::reverse(names)) {
        const auto named = parse_wal_name(name, 1);
        if (!named || named->timeline < timeline) {
            continue;
        }
        if (timeline == 0) {
            timeline = named->timeline;
            head.history = wal.read(wal_history_name(timeline)).value_or("");
            begin = parse_wal_history(head.history, timeline).back().begin;
        }
        const Bytes header = read_wal_header(files, name).value_or("");
        const auto segment = parse_wal_name(name, wal_segment_bytes(header));
        if (!segment) {
            continue;
        }
        // A timeline's first segment starts with pages of its parent. In a later one, such pages
        // are left over from before the restore.
        head.first = begin / segment->bytes;
        const std::uint32_t written = wal_page_timeline(header, segment->position());
        if (written == timeline || (written != 0 && segment->number == head.first)) {
            head.current = *segment;
            return head;
        }
    }
    return fail(ErrorCode::NotFound, "pg_wal has no segment of the current timeline");
}

Result<Bytes> PostgresDirectory::read_wal(const WalSegment& segment) const {
    const std::string name = "pg_wal/" + segment.name();
    NL_TRY(const io::UniqueFd file, files.open_file(name));
    Bytes data;
    std::size_t written = 0;
    for (std::uint32_t timeline = 1; written == data.size() && written < segment.bytes;) {
        NL_TRY(const Bytes chunk, read_file_range(file, written, kWalReadBytes));
        if (chunk.size() < kWalReadBytes) {
            return fail(ErrorCode::NotFound, "{} is truncated", name);
        }
        data += chunk;
        for (; written < data.size(); written += kWalPageBytes) {
            const std::uint32_t next =
                wal_page_timeline(BytesView(data).substr(written), segment.position() + written);
            if (next < timeline) {
                break;
            }
            timeline = next;
        }
    }
    // PostgreSQL renames a file before it reuses it, so the name proves that the contents are
    // right.
    if (written == 0 || !files.has(name)) {
        return fail(ErrorCode::NotFound, "{} has been reused", name);
    }
    data.resize(data.find_last_not_of('\0', written - 1) + 1);
    return data;
}

// The label's first line is "START WAL LOCATION: 0/2000028 (file 000000010000000000000002)".
std::string backup_start_name(std::string_view label) {
    constexpr std::string_view kBefore = "(file ";
    const std::size_t before = label.find(kBefore);
    const std::size_t at = before == std::string::npos ? label.size() : before + kBefore.size();
    return std::string(label.substr(at, label.find(')', at) - at));
}

Result<WalSegment> PostgresDirectory::backup_start() const {
    NL_TRY(const std::string label, files.read("backup_label"));
    const std::string name = backup_start_name(label);
    const Bytes header = read_wal_header(files, name).value_or("");
    if (const auto segment = parse_wal_name(name, wal_segment_bytes(header))) {
        return *segment;
    }
    return fail(ErrorCode::Corruption, "the base backup lacks the WAL that backup_label names");
}

std::string new_archive_id() {
    return hex_encode(io::random_bytes(kArchiveIdBytes));
}

}  // namespace nl::backup
