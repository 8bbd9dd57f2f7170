#include "cli/deploy/image_packer.h"

#include "agent/images/layer_files.h"
#include "cli/deploy/deploy_output.h"
#include "drivers/artifacts/extract.h"
#include "io/files.h"

#include <archive.h>
#include <archive_entry.h>
#include <elf.h>

#include <cstring>
#include <map>
#include <set>

namespace nl::cli {
namespace {

// Large files use separate layers, so that changing a small file does not upload them again. The
// total stays below the container engines' limit of 127 layers.
constexpr std::int64_t kLargeFileBytes = 64 << 10;
constexpr std::uint32_t kSmallFileLayers = 64;
constexpr std::uint32_t kLargeFileLayers = 48;

using ArchiveWriter = std::unique_ptr<archive, decltype(&archive_write_free)>;
using ArchiveEntry = std::unique_ptr<archive_entry, decltype(&archive_entry_free)>;

std::uint32_t layer_number(const ProjectEntry& entry) {
    const std::uint32_t hash = crc32c(entry.path);
    return entry.size < kLargeFileBytes ? hash % kSmallFileLayers
                                        : kSmallFileLayers + hash % kLargeFileLayers;
}

std::unexpected<Error> packing_failure(archive* writer, const std::string& path) {
    const char* message = archive_error_string(writer);
    return failure(
        "cannot pack {} into the image: {}",
        path,
        message == nullptr ? "the file changed while it was being read" : message
    );
}

Result<void> copy_into(archive* writer, const std::string& file, std::int64_t size) {
    for (std::int64_t at = 0; at < size; at += api::kImageChunkBytes) {
        const std::int64_t count = std::min(api::kImageChunkBytes, size - at);
        NL_TRY(const Bytes chunk, agent::read_file_part(file, at, count));
        if (archive_write_data(writer, chunk.data(), chunk.size()) != count) {
            return packing_failure(writer, file);
        }
    }
    return {};
}

/// Writes a tar archive without owners or timestamps, so that it is reproducible.
Result<void> write_tar(
    const std::string& directory,
    const std::vector<const ProjectEntry*>& entries,
    const std::string& tar
) {
    const ArchiveWriter writer(archive_write_new(), archive_write_free);
    archive_write_set_format_gnutar(writer.get());
    archive_write_set_bytes_in_last_block(writer.get(), 1);
    if (archive_write_open_filename(writer.get(), tar.c_str()) != ARCHIVE_OK) {
        return packing_failure(writer.get(), tar);
    }
    for (const ProjectEntry* entry : entries) {
        const bool is_file = entry->kind == ProjectEntry::Kind::File;
        const bool is_link = entry->kind == ProjectEntry::Kind::Link;
        const ArchiveEntry header(archive_entry_new(), archive_entry_free);
        archive_entry_set_pathname(header.get(), entry->path.c_str());
        archive_entry_set_mode(
            header.get(),
            is_file ? S_IFREG | (entry->is_program ? 0755 : 0644)
                    : (is_link ? S_IFLNK : S_IFDIR) | 0755
        );
        archive_entry_set_size(header.get(), entry->size);
        if (is_link) {
            archive_entry_set_symlink(header.get(), entry->target.c_str());
        }
        if (archive_write_header(writer.get(), header.get()) < ARCHIVE_WARN) {
            return packing_failure(writer.get(), entry->path);
        }
        NL_TRY_VOID(copy_into(writer.get(), directory + "/" + entry->path, entry->size));
    }
    return archive_write_close(writer.get()) == ARCHIVE_OK ? Result<void>()
                                                           : packing_failure(writer.get(), tar);
}

Result<void> write_gzip(const std::string& file, const std::string& to) {
    NL_TRY(const std::int64_t size, agent::size_of_file(file));
    const ArchiveWriter writer(archive_write_new(), archive_write_free);
    archive_write_set_format_raw(writer.get());
    archive_write_add_filter_gzip(writer.get());
    archive_write_set_filter_option(writer.get(), "gzip", "timestamp", nullptr);
    archive_write_set_bytes_in_last_block(writer.get(), 1);
    const ArchiveEntry header(archive_entry_new(), archive_entry_free);
    archive_entry_set_mode(header.get(), S_IFREG);
    if (archive_write_open_filename(writer.get(), to.c_str()) != ARCHIVE_OK ||
        archive_write_header(writer.get(), header.get()) != ARCHIVE_OK) {
        return packing_failure(writer.get(), to);
    }
    NL_TRY_VOID(copy_into(writer.get(), file, size));
    return archive_write_close(writer.get()) == ARCHIVE_OK ? Result<void>()
                                                           : packing_failure(writer.get(), to);
}

std::string architecture_of_programs(
    const std::string& directory, const std::vector<ProjectEntry>& entries
) {
    const std::map<int, const char*> known{
        {EM_X86_64, "amd64"}, {EM_AARCH64, "arm64"}, {EM_RISCV, "riscv64"}
    };
    std::set<std::string> found;
    for (const ProjectEntry& entry : entries) {
        Elf64_Ehdr header{};
        const Bytes head =
            entry.is_program
                ? agent::read_file_part(directory + "/" + entry.path, 0, sizeof header).value_or("")
                : "";
        if (head.size() == sizeof header && head.starts_with(ELFMAG)) {
            std::memcpy(&header, head.data(), sizeof header);
            found.insert(known.contains(header.e_machine) ? known.at(header.e_machine) : "");
        }
    }
    return found.size() == 1 ? *found.begin() : "";
}

/// Uploads layers and counts the bytes sent.
struct LayerSender {
    const agent::ImageClient& client;
    std::int64_t sent{};

    /// Uploads a file and returns its manifest descriptor.
    Result<Value> send(const std::string& file, const char* media_type) {
        NL_TRY(const std::string digest, agent::digest_of_file(file));
        NL_TRY(const std::int64_t size, agent::size_of_file(file));
        NL_TRY(const bool was_uploaded, client.send_layer(digest, file));
        sent += was_uploaded ? size : 0;
        return Value::Map{{"mediaType", media_type}, {"digest", digest}, {"size", size}};
    }
};

}  // namespace

Result<SentImage> pack_and_send(
    const std::string& directory,
    const std::vector<ProjectEntry>& entries,
    bool runs,
    const std::string& name,
    const agent::ImageClient& client,
    const Value::Map& labels,
    const Value::Map& known_layers
) {
    std::map<std::uint32_t, std::vector<const ProjectEntry*>> groups;
    std::int64_t files = 0;
    std::int64_t bytes = 0;
    for (const ProjectEntry& entry : entries) {
        if (entry.kind == ProjectEntry::Kind::Link &&
            !drivers::link_stays_inside(entry.path, entry.target)) {
            return failure(
                "{} is a symlink to {}, which is outside the uploaded files: replace it with the "
                "file, or add it to .dockerignore",
                entry.path,
                entry.target
            );
        }
        groups[layer_number(entry)].push_back(&entry);
        files += entry.kind == ProjectEntry::Kind::Directory ? 0 : 1;
        bytes += entry.size;
    }
    NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
    const std::string plain = scratch.path() + "/plain";
    const std::string packed = scratch.path() + "/packed";
    LayerSender sender{client};
    Value::List layers;
    Value::List contents;
    for (const auto& [number, group] : groups) {
        NL_TRY_VOID(write_tar(directory, group, plain));
        NL_TRY(const std::string digest, agent::digest_of_file(plain));
        contents.emplace_back(digest);
        if (const auto known = known_layers.find(digest); known != known_layers.end()) {
            layers.push_back(known->second);
            continue;
        }
        NL_TRY_VOID(write_gzip(plain, packed));
        NL_TRY(
            layers.emplace_back(),
            sender.send(packed, "application/vnd.oci.image.layer.v1.tar+gzip")
        );
    }
    const std::string architecture = runs ? architecture_of_programs(directory, entries) : "";
    Value::Map configuration{
        {"architecture", architecture.empty() ? "unknown" : architecture},
        {"os", "linux"},
        {"rootfs", Value::Map{{"type", "layers"}, {"diff_ids", std::move(contents)}}},
    };
    if (!labels.empty()) {
        configuration["config"] = Value::Map{{"Labels", labels}};
    }
    NL_TRY_VOID(io::write_file_atomic(plain, write_json(configuration, JsonStyle::Compact)));
    NL_TRY(Value config, sender.send(plain, "application/vnd.oci.image.config.v1+json"));
    const Value::Map manifest{
        {"schemaVersion", 2},
        {"mediaType", std::string(api::kOciManifest)},
        {"config", std::move(config)},
        {"layers", std::move(layers)},
    };
    SentImage out;
    NL_TRY(
        out.manifest, client.put_manifest(name, "latest", write_json(manifest, JsonStyle::Compact))
    );
    out.words = fmt::format(
        "Packed {} file{}, {}; sent {}.",
        files,
        files == 1 ? "" : "s",
        format_rounded_size(bytes),
        format_rounded_size(sender.sent)
    );
    return out;
}

}  // namespace nl::cli
