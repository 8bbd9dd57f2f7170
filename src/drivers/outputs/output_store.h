#pragma once
// Where outputs are kept, as the node uses it: a folder that all nodes mount, an S3 store, or the
// nodes themselves (node_outputs.h). Names are those of model/runs/output.h. Calls block; any
// thread, one call at a time.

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

    /// Before the first file of a run ("NAMESPACE/JOB/RUN") is put; `bytes`: about as many as come.
    /// Errors: ResourceExhausted.
    virtual Result<void> prepare(const std::string& run, std::int64_t bytes);
    /// As io::S3Objects; a folder takes files whole.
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
    /// For messages: what the last list may lack; "" for nothing.
    virtual std::string missing() const { return ""; }
    /// Ends what was begun below `prefix` and never finished, as far as `is_dead` says so of its
    /// name.
    virtual Result<void> drop_unfinished(
        const std::string& prefix, const std::function<bool(const std::string& name)>& is_dead
    ) = 0;
};

/// A folder of this node.
std::unique_ptr<OutputStore> open_output_folder(std::string root, std::function<bool()> given_up);
/// Removes a run with all that lies there, listed or not.
Result<void> remove_held_run(OutputStore& folder, const std::string& job, const std::string& run);

/// Asks a server; blocks, until `given_up` (may be empty) says that nobody wants it any more.
/// Errors: what it answers, Unavailable, Timeout, Cancelled.
using AskOutputAccess = std::function<Result<protocol::OutputPermit>(
    const protocol::OutputAccess& access, const std::function<bool()>& given_up
)>;

struct OutputStoreOptions {
    AskOutputAccess ask;
    /// Where a host volume lies on this node; "" if it has none of that name.
    std::function<std::string(const std::string& volume)> volume_path;
    std::function<bool()> given_up{};
    /// Where nodes keep outputs themselves (node_outputs.h).
    std::function<Result<void>(const protocol::OutputAccess& access, const std::string& file)> read{
    };
    std::string own_folder{};
    Uuid node{};
    std::function<void(std::string line)> log{};
};

/// `rights`: in whose name. Errors: NotFound (the cluster has no store, or this node does not reach
/// it), and what the server answers.
Result<std::unique_ptr<OutputStore>> open_output_store(
    const OutputStoreOptions& options, const protocol::OutputAccess& rights
);

}  // namespace nl::drivers
