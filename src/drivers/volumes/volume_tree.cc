#include "drivers/volumes/volume_tree.h"

#include "crypto/hash.h"
#include "drivers/files/tree_walk.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

using protocol::kVolumeBlockBytes;
using protocol::VolumeBatch;
using protocol::VolumeBlock;
using protocol::VolumeFile;

// A batch ends at whichever limit it reaches first.
constexpr std::size_t kBatchFilesMax = 1000;
constexpr std::int64_t kBatchReadBytesMax = 16 << 20;
constexpr std::size_t kBatchMetadataBytesMax = 512U << 10;

Result<Bytes> read_tree_block(
    const io::UniqueFd& file, const std::string& path, std::int64_t index
) {
    Bytes data(kVolumeBlockBytes, '\0');
    std::size_t size = 0;
    while (size < data.size()) {
        const auto offset = index * kVolumeBlockBytes + static_cast<std::int64_t>(size);
        const ssize_t got = ::pread(file.get(), data.data() + size, data.size() - size, offset);
        if (got == 0) {
            break;
        }
        if (got < 0 && errno != EINTR) {
            return tree_error("read", path);
        }
        size += static_cast<std::size_t>(std::max<ssize_t>(got, 0));
    }
    data.resize(size);
    return data;
}

/// Adds the bytes that it had to read to `read`. Holes are not read.
Result<std::string> hash_tree_block(
    const io::UniqueFd& file, const std::string& path, std::int64_t index, std::int64_t& read
) {
    const off_t data_start = ::lseek(file.get(), index * kVolumeBlockBytes, SEEK_DATA);
    if (data_start < 0 ? errno == ENXIO : data_start >= (index + 1) * kVolumeBlockBytes) {
        return "";
    }
    NL_TRY(const Bytes data, read_tree_block(file, path, index));
    read += std::ssize(data);
    return data.find_first_not_of('\0') == Bytes::npos ? "" : crypto::sha256(data);
}

class BatchScan {
public:
    BatchScan(const io::UniqueFd& root, const protocol::VolumePosition& from)
        : root_(root), batch_{.from = from, .is_last = true} {}

    Result<VolumeBatch> run() {
        NL_TRY_VOID(walk_tree(root_, "", batch_.from.path, [this](const std::string& path) {
            const Result<void> added = add(path);
            return added || has_vanished(added) ? Result<bool>(batch_.is_last)
                                                : std::unexpected(added.error());
        }));
        return std::move(batch_);
    }

private:
    /// Ends the batch before this block if the batch is full.
    bool ends_before(const std::string& path, std::int64_t block) {
        if (batch_.files.size() >= kBatchFilesMax || read_bytes_ >= kBatchReadBytesMax ||
            metadata_bytes_ >= kBatchMetadataBytesMax) {
            batch_.is_last = false;
            batch_.next = {path, block};
        }
        return !batch_.is_last;
    }

    Result<void> add(const std::string& path) {
        if (ends_before(path, 0)) {
            return {};
        }
        NL_TRY(const TreeEntry entry, find_in_tree(root_, path));
        NL_TRY(VolumeFile file, describe_tree_entry(entry.path(), path));
        if (S_ISREG(file.mode)) {
            file.first_block = path == batch_.from.path ? batch_.from.block : 0;
            NL_TRY(const io::UniqueFd content, open_in_tree(root_, path, O_RDONLY));
            for (std::int64_t block = file.first_block;
                 block * kVolumeBlockBytes < file.size && !ends_before(path, block);
                 ++block) {
                NL_TRY(std::string hash, hash_tree_block(content, path, block, read_bytes_));
                metadata_bytes_ += crypto::kSha256Bytes;
                file.hashes.push_back(std::move(hash));
            }
        }
        metadata_bytes_ += path.size() + file.symlink_target.size();
        for (const auto& [name, value] : file.attributes) {
            metadata_bytes_ += name.size() + value.size();
        }
        batch_.files.push_back(std::move(file));
        return {};
    }

    const io::UniqueFd& root_;
    VolumeBatch batch_;
    std::int64_t read_bytes_{};
    std::size_t metadata_bytes_{};
};

/// Runs `change`, which adds or removes the entry, and restores the directory's modification time:
/// the directory may belong to an earlier batch.
Result<void> change_directory_of(
    const TreeEntry& entry, const std::string& path, const std::function<Result<void>()>& change
) {
    struct stat before{};
    if (::fstat(entry.directory.get(), &before) != 0) {
        return tree_error("stat the directory of", path);
    }
    NL_TRY_VOID(change());
    const std::array<timespec, 2> times{before.st_atim, before.st_mtim};
    if (::futimens(entry.directory.get(), times.data()) != 0) {
        return tree_error("set the time of the directory of", path);
    }
    return {};
}

Result<void> remove_tree_entry(const TreeEntry& entry, const std::string& path) {
    std::error_code error;
    std::filesystem::remove_all(entry.path(), error);
    errno = error.value();
    return error ? tree_error("remove", path) : Result<void>();
}

/// `linked` is the file's name in the scratch directory of hard links, or empty.
Result<void> create_tree_entry(
    const TreeEntry& entry, const VolumeFile& file, const std::string& linked
) {
    const std::string path = entry.path();
    const auto type = static_cast<mode_t>(file.mode & S_IFMT);
    int result = 0;
    if (S_ISDIR(type)) {
        result = ::mkdir(path.c_str(), S_IRWXU);
    } else if (S_ISLNK(type)) {
        result = ::symlink(file.symlink_target.c_str(), path.c_str());
    } else if (linked.empty()) {
        result = ::mknod(path.c_str(), type | S_IRUSR | S_IWUSR, file.device);
    } else if (::mknod(linked.c_str(), type | S_IRUSR | S_IWUSR, 0) == 0 || errno == EEXIST) {
        result = ::link(linked.c_str(), path.c_str());
    } else {
        result = -1;
    }
    return result == 0 ? Result<void>() : tree_error("create", file.path);
}

/// Whether the existing entry can become `wanted` without being replaced.
bool is_reusable(const VolumeFile& found, const VolumeFile& wanted, const std::string& linked) {
    struct stat info{};
    const std::string link_key = !linked.empty() && ::lstat(linked.c_str(), &info) == 0
                                     ? fmt::format("{}-{}", info.st_dev, info.st_ino)
                                     : "";
    return (found.mode & S_IFMT) == (wanted.mode & S_IFMT) && found.device == wanted.device &&
           found.symlink_target == wanted.symlink_target && found.link_key == link_key &&
           linked.empty() == link_key.empty();
}

Result<void> compare_tree_content(
    const io::UniqueFd& root, const VolumeFile& file, std::vector<VolumeBlock>& differing
) {
    NL_TRY(const io::UniqueFd content, open_in_tree(root, file.path, O_RDONLY));
    if (::lseek(content.get(), 0, SEEK_END) != file.size &&
        ::truncate(descriptor_path(content).c_str(), file.size) != 0) {
        return tree_error("set the size of", file.path);
    }
    std::int64_t block = file.first_block;
    std::int64_t read = 0;
    for (const std::string& wanted : file.hashes) {
        NL_TRY(const std::string hash, hash_tree_block(content, file.path, block, read));
        if (hash != wanted) {
            differing.push_back({file.path, block});
        }
        ++block;
    }
    return {};
}

Result<void> compare_tree_entry(
    const io::UniqueFd& root,
    const std::string& links,
    const VolumeFile& file,
    std::vector<VolumeBlock>& differing
) {
    if (file.link_key.contains('/') || (file.path.empty() && !S_ISDIR(file.mode))) {
        return fail(ErrorCode::InvalidArgument, "invalid entry \"{}\" in a volume", file.path);
    }
    NL_TRY(const TreeEntry entry, find_in_tree(root, file.path));
    const std::string linked = file.link_key.empty() ? "" : links + "/" + file.link_key;
    const auto found = describe_tree_entry(entry.path(), file.path);
    if (!found && !has_vanished(found)) {
        return std::unexpected(found.error());
    }
    if (!found || !is_reusable(*found, file, linked)) {
        if (file.first_block > 0) {
            // Its earlier blocks would be missing.
            return fail(ErrorCode::NotFound, "\"/{}\" was replaced during the copy", file.path);
        }
        const auto replace = [&]() -> Result<void> {
            NL_TRY_VOID(remove_tree_entry(entry, file.path));
            return create_tree_entry(entry, file, linked);
        };
        NL_TRY_VOID(change_directory_of(entry, file.path, replace));
    }
    if (S_ISREG(file.mode)) {
        NL_TRY_VOID(compare_tree_content(root, file, differing));
    }
    return set_tree_metadata(entry.path(), file);
}

Result<void> remove_extra_entries(const io::UniqueFd& root, const VolumeBatch& batch) {
    std::set<std::string_view> wanted{""};
    for (const VolumeFile& file : batch.files) {
        wanted.insert(file.path);
    }
    const auto visit = [&](const std::string& path) -> Result<bool> {
        if (!batch.is_last && !is_walked_before(path, batch.next.path)) {
            return false;
        }
        if (!wanted.contains(path)) {
            NL_TRY(const TreeEntry entry, find_in_tree(root, path));
            NL_TRY_VOID(change_directory_of(entry, path, [&] {
                return remove_tree_entry(entry, path);
            }));
        }
        return true;
    };
    NL_TRY_VOID(walk_tree(root, "", batch.from.path, visit));
    return {};
}

}  // namespace

Result<VolumeBatch> scan_volume(const std::string& root, const protocol::VolumePosition& from) {
    NL_TRY(const io::UniqueFd tree, open_tree_root(root));
    NL_TRY(VolumeBatch batch, BatchScan(tree, from).run());
    // An unreadable volume must not look like an empty one.
    NL_TRY(const TreeEntry top, find_in_tree(tree, ""));
    NL_TRY_VOID(describe_tree_entry(top.path(), ""));
    return batch;
}

Result<void> read_volume_blocks(const std::string& root, std::vector<VolumeBlock>& blocks) {
    NL_TRY(const io::UniqueFd tree, open_tree_root(root));
    for (VolumeBlock& block : blocks) {
        const auto file = open_in_tree(tree, block.path, O_RDONLY);
        auto data = file ? read_tree_block(*file, block.path, block.index)
                         : Result<Bytes>(std::unexpected(file.error()));
        if (!data && !has_vanished(data)) {
            return std::unexpected(data.error());
        }
        block.data = std::move(data).value_or("");
    }
    return {};
}

Result<std::vector<VolumeBlock>> compare_volume(
    const std::string& root, const std::string& links, const VolumeBatch& batch, bool is_live
) {
    NL_TRY(const io::UniqueFd tree, open_tree_root(root));
    NL_TRY_VOID(io::make_directories(links, 0700));
    NL_TRY_VOID(remove_extra_entries(tree, batch));
    std::vector<VolumeBlock> differing;
    for (const VolumeFile& file : batch.files) {
        const Result<void> compared = compare_tree_entry(tree, links, file, differing);
        if (!compared && !(is_live && has_vanished(compared))) {
            return std::unexpected(compared.error());
        }
    }
    return differing;
}

Result<void> write_volume_blocks(const std::string& root, const std::vector<VolumeBlock>& blocks) {
    NL_TRY(const io::UniqueFd tree, open_tree_root(root));
    for (const VolumeBlock& block : blocks) {
        NL_TRY(const io::UniqueFd file, open_in_tree(tree, block.path, O_WRONLY));
        std::int64_t offset = block.index * kVolumeBlockBytes;
        for (std::string_view rest = block.data; !rest.empty();) {
            const ssize_t written = ::pwrite(file.get(), rest.data(), rest.size(), offset);
            if (written < 0 && errno != EINTR) {
                return tree_error("write", block.path);
            }
            offset += std::max<ssize_t>(written, 0);
            rest.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
        }
    }
    return {};
}

Result<void> flush_volume(const std::string& root) {
    NL_TRY(const io::UniqueFd tree, open_tree_root(root));
    return ::syncfs(tree.get()) == 0 ? Result<void>() : tree_error("flush", "");
}

}  // namespace nl::drivers
