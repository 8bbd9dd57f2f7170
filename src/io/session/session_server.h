#pragma once
// The server's end of the sessions that nodes open in frames (session_frames.h); it hands them to
// the same handler as those that come over gRPC. One thread, `node-sessions`, serves them all and
// calls the handlers. Their number is bounded by the limit of open files (io/open_files.h).

#include "base/error.h"
#include "io/grpc/grpc_server.h"

#include <memory>
#include <optional>

namespace nl::io {

class SessionServer {
public:
    /// `handlers` outlives it; `tls` must be `live`. Errors: InvalidArgument for certificates.
    static Result<std::unique_ptr<SessionServer>> create(
        const GrpcHandlers& handlers, const std::optional<TlsOptions>& tls
    );
    virtual ~SessionServer() = default;

    /// A socket of peer::SharedPort.
    virtual void accept(int fd) = 0;
    /// Ends every session. No handler is called afterwards.
    virtual void stop() = 0;
};

/// Whether a node that came with this descriptor may stay; if not, the log says so, too. Errors:
/// ResourceExhausted.
Result<void> check_room_for_node(int fd);

}  // namespace nl::io
