#pragma once
// Serves a client's HTTP/2 connection by running a Session for each stream. It is owned by the
// Session that accepted the socket, and used on that worker's thread.

#include "balancer/forwarding.h"
#include "balancer/http2_framer.h"
#include "balancer/link.h"
#include "base/time.h"

#include <map>
#include <memory>

namespace nl::balancer {

class Session;
class Worker;

class Http2Connection : public std::enable_shared_from_this<Http2Connection> {
public:
    /// `received` holds the bytes that were already read from `socket`.
    Http2Connection(
        Worker& worker, Session& owner, Link& socket, Caller caller, std::string_view received
    );
    /// Aborts the remaining requests.
    ~Http2Connection();
    Http2Connection(const Http2Connection&) = delete;
    Http2Connection& operator=(const Http2Connection&) = delete;

    /// Exchanges frames with the client. Returns false when the connection has ended.
    bool advance();
    /// Applies the timeouts. Returns false if the connection must be closed.
    bool sweep(Instant reached);
    /// Ends the connection once its requests have completed.
    void drain();

private:
    class StreamAdapter;

    bool receive_frames();
    bool dispatch_events();
    bool send_frames();
    void start_request(const std::shared_ptr<Http2Stream>& stream);
    /// Calls advance() after the current batch of events, so that responses share one write.
    void schedule();

    Worker& worker_;
    Session& owner_;
    Link& socket_;
    Caller caller_;
    Http2Framer framer_;
    std::map<std::int32_t, std::weak_ptr<Session>> requests_;
    Instant last_active_;
    Instant shutdown_at_{Instant::max()};
    bool is_scheduled_{false};
    bool is_advancing_{false};
};

}  // namespace nl::balancer
