#pragma once
// Layers that clients of the registry protocol are sending to this process, as files: their digest
// is told only at their end. Whoever knows an upload's id may add to it. Any thread.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

namespace nl::agent {

class RegistryUploads {
public:
    static constexpr std::size_t kUploadsMax = 256;
    /// Of all together.
    static constexpr std::int64_t kBytesMax = std::int64_t{32} << 30;
    /// One to which nothing has been added for so long makes room for others.
    static constexpr Duration kIdleMax = minutes(10);

    /// The folder is this object's alone: it is emptied now, made when needed, and goes with it.
    explicit RegistryUploads(std::string folder);
    ~RegistryUploads();
    RegistryUploads(const RegistryUploads&) = delete;
    RegistryUploads& operator=(const RegistryUploads&) = delete;

    /// Errors: ResourceExhausted, Unavailable.
    Result<void> begin(const std::string& id);
    /// Errors: NotFound, ResourceExhausted.
    Result<void> append(const std::string& id, BytesView data);
    /// Nothing for an upload that is not known.
    std::optional<std::int64_t> size(const std::string& id) const;
    /// At the end of a request. What it added stays unless it was meant for another `offset`.
    bool commit(const std::string& id, std::optional<std::int64_t> offset);
    /// Takes nothing more, and gives the name of its file, which stays until `end`.
    std::string close(const std::string& id);
    void end(const std::string& id);

private:
    struct Upload {
        std::int64_t size{};
        std::int64_t committed{};
        Instant used;
        bool is_closed{};
    };
    std::string file_of(const std::string& id) const { return folder_ + "/" + id; }

    std::string folder_;
    mutable std::mutex mutex_;
    std::map<std::string, Upload> uploads_;
};

}  // namespace nl::agent
