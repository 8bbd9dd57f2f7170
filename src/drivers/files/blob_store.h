#pragma once
// env::BlobStore in one file that only grows: each put or erase is one record at its end, so that a
// task's few changes cost a few microseconds instead of files made and removed. Written anew when
// most of it is out of date. Process durability is one write, which survives kill -9; Power adds a
// sync. A damaged record costs its key; what follows it is found again. Blocking, thread-safe.
// Format: docs/formats/client-state.md.

#include "env/blob_store.h"

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace nl::drivers {

class FileBlobStore final : public env::BlobStore {
public:
    /// Errors: as making the directory and its file.
    static Result<std::unique_ptr<FileBlobStore>> open(std::string directory);
    ~FileBlobStore() override;

    Result<void> put(const std::string& key, BytesView data, env::Durability durability) override;
    Result<void> erase(const std::string& key) override;
    /// Before anything is put or erased.
    Result<env::BlobsLoaded> load() override;

private:
    FileBlobStore(std::string directory, int fd) : directory_(std::move(directory)), fd_(fd) {}
    std::string path() const { return directory_ + "/state.log"; }
    Result<void> append(const std::string& record, env::Durability durability);
    /// Writes what is alive to a new file, if that is worth it.
    Result<void> maybe_compact();

    /// Where a key's newest record lies.
    struct Place {
        std::uint64_t at{};
        std::uint64_t bytes{};
    };
    std::string directory_;
    /// Guards the members below. The node's loop and the thread for host volumes both write.
    std::mutex mutex_;
    int fd_;
    std::uint64_t size_ = 0;
    std::uint64_t live_ = 0;
    std::map<std::string, Place> places_;
};

}  // namespace nl::drivers
