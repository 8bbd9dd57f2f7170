#pragma once
// The node's interface to output storage: a shared directory, an S3 bucket, or the nodes' disks
// (node_outputs.h). Names follow model/runs/output.h. Calls block and must not overlap, but may
// come from any thread.

#include "base/bytes.h"
#include "base/error.h"
#include "io/s3/s3_objects.h"
#include "protocol/output_calls.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::drivers {

class OutputStore {
public:
    OutputStore() = default;
    OutputStore(const OutputStore&) = delete;
    OutputStore& operator=(const OutputStore&) = delete;
    virtual ~OutputStore() = default;

    /// Must be called before an allocation's first upload.
    virtual Result<void> prepare() { return {}; }
    /// Frees space for about `bytes` of a run ("NAMESPACE/JOB/RUN"). Errors: ResourceExhausted.
    virtual Result<void> reserve(const std::string& run, std::int64_t bytes);
    /// These methods match io::S3Objects. A directory store does not use multipart uploads.
    virtual Result<void> put_file(
        const std::string& name,
        const std::string& file,
        const io::S3Upload& upload,
        const std::function<void(const io::S3Upload&)>& on_part
    ) = 0;
    virtual Result<void> put(const std::string& name, BytesView content) = 0;
    virtual Result<void> get(
        const std::string& name, const std::function<bool(BytesView)>& take
    ) = 0;
    virtual Result<std::vector<io::S3Object>> list(const std::string& prefix) = 0;
    virtual Result<void> remove(const std::string& name) = 0;
    /// Removes a run of `job` ("NAMESPACE/JOB/") whose files were listed.
    virtual Result<void> remove_run(
        const std::string& job, const std::string& run, const std::vector<std::string>& files
    );
    /// Describes what the last listing may have missed, for error messages. Empty if it was
    /// complete.
    virtual std::string missing() const { return ""; }
    /// Aborts the incomplete uploads under `prefix` for which `is_dead` returns true.
    virtual Result<void> drop_unfinished(
        const std::string& prefix, const std::function<bool(const std::string& name)>& is_dead
    ) = 0;
};

/// Opens a store in a local directory.
std::unique_ptr<OutputStore> open_output_directory(
    std::string root, std::function<bool()> given_up
);
/// Removes all files of a run, including those that listings omit.
Result<void> remove_stored_run(
    OutputStore& directory, const std::string& job, const std::string& run
);

/// Requests access from a server. Blocks until it responds or the optional cancellation callback
/// returns true. Errors: the server's error, Unavailable, Timeout, Cancelled.
using RequestOutputAccess = std::function<Result<protocol::OutputPermit>(
    const protocol::OutputAccess& access, const std::function<bool()>& given_up
)>;

struct OutputStoreOptions {
    RequestOutputAccess ask;
    /// Returns the local path of a host volume, or "" if this node does not have it.
    std::function<std::string(const std::string& volume)> volume_path;
    std::function<bool()> given_up{};
    /// As in io::S3Options.
    Duration retry_for = io::kS3RetryFor;
    io::S3OnWait on_wait{};
    /// The remaining fields configure node-local storage (node_outputs.h).
    std::function<Result<void>(const protocol::OutputAccess& access, const std::string& file)> read{
    };
    std::string local_directory{};
    Uuid node{};
    std::function<void(std::string line)> log{};
};

/// Opens the cluster's output store on behalf of the requester in the second argument. Errors:
/// NotFound if there is no store or this node cannot reach it, or the server's error.
Result<std::unique_ptr<OutputStore>> open_output_store(
    const OutputStoreOptions& options, const protocol::OutputAccess& requester
);

}  // namespace nl::drivers
