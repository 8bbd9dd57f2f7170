#pragma once
// The layers that one server has: FOLDER/NAMESPACE/DIGEST. A file gets that name only when it is
// whole, has that digest and is on the disk; until then it is FOLDER/.uploads/ID. Its time is that
// of its last use. Blocks; any thread.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::agent {

/// "sha256:..." of a file of any size. Errors: Unavailable.
Result<std::string> digest_of_file(const std::string& path);
/// At most `count` bytes; fewer only at the file's end.
Result<Bytes> read_file_part(const std::string& path, std::int64_t offset, std::int64_t count);
/// Makes the file if need be. Errors: ResourceExhausted (the disk is full), Unavailable.
Result<void> append_to_file(const std::string& path, BytesView data);
/// Errors: NotFound.
Result<std::int64_t> size_of_file(const std::string& path);

class LayerFiles {
public:
    struct File {
        /// As api::image_key; of an upload ".uploads/ID".
        std::string key;
        std::int64_t size{};
        WallTime used;
        bool is_upload{};
    };

    /// The folder is made by the first upload.
    explicit LayerFiles(std::string folder) : folder_(std::move(folder)) {}

    const std::string& folder() const { return folder_; }
    std::string path(const std::string& key) const { return folder_ + "/" + key; }
    /// The size of a layer, which counts as used now. Errors: NotFound.
    Result<std::int64_t> use(const std::string& key) const;
    /// Errors: Conflict (the upload has another size than `offset`), as append_to_file.
    Result<void> append(const std::string& upload, std::int64_t offset, BytesView data) const;
    /// Makes the upload that layer, or removes it. Errors: InvalidArgument (another digest).
    Result<void> finish(const std::string& upload, const std::string& key) const;
    void abandon(const std::string& upload) const;

    /// Layers and uploads.
    std::vector<File> list() const;
    /// Unless it has been used since `before`.
    void remove(const std::string& key, WallTime before) const;

private:
    std::string folder_;
};

}  // namespace nl::agent
