#pragma once
// TLS to a container engine that listens on tcp: a thread carries bytes between the engine's
// connection and a plain socket, which the rest of the driver reads and writes as it does an
// engine's unix socket.

#include "base/error.h"
#include "base/time.h"

#include <memory>
#include <string>
#include <thread>

namespace nl::drivers {

/// PEM files, as docker's own clients take them; `ca` "" is the node's own set.
struct EngineTls {
    std::string ca;
    std::string cert;
    std::string key;
    bool wanted() const { return !ca.empty() || !cert.empty() || !key.empty(); }
};

class TlsRelay {
public:
    /// Takes over `fd`, a connected socket. Errors: InvalidArgument (a file), Unavailable (the
    /// handshake's own words).
    static Result<std::shared_ptr<TlsRelay>> open(
        int fd, const std::string& host, const EngineTls& tls, Duration timeout
    );
    TlsRelay(const TlsRelay&) = delete;
    TlsRelay& operator=(const TlsRelay&) = delete;
    /// Ends the connection.
    ~TlsRelay();

    /// The plain end, for the caller to close.
    int take_plain_end();

private:
    struct Session;
    explicit TlsRelay(std::unique_ptr<Session> session);
    void run();

    std::unique_ptr<Session> session_;
    int plain_;
    int inner_;
    std::thread thread_;
};

}  // namespace nl::drivers
