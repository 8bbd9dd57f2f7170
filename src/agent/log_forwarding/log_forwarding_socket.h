#pragma once
// Messages to a socket: one datagram each (unix, UDP), or one after another: with their lengths
// (TCP, TLS; RFC 6587, octet counting), or each ended by a NUL (unix, as syslog(3) does it). A
// stream's messages count as taken when the other machine has acknowledged them; after a reset, or
// when the server has gone, the last ones are sent again, because it may not have stored them. One
// thread.

#include "agent/log_forwarding/log_forwarding_receiver.h"
#include "agent/log_forwarding/log_forwarding_settings.h"
#include "base/bytes.h"
#include "base/time.h"

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class LogSocket {
public:
    explicit LogSocket(const LogReceiverSettings& settings);
    LogSocket(const LogSocket&) = delete;
    LogSocket& operator=(const LogSocket&) = delete;
    ~LogSocket();

    LogDelivery send(const std::vector<Bytes>& messages);

private:
    struct Tls;

    LogDelivery away(std::string why, std::size_t taken = 0);
    Result<void> connect();
    Result<void> connect_unix();
    Result<void> connect_host();
    LogDelivery send_datagrams(const std::vector<Bytes>& messages);
    LogDelivery send_stream(const std::vector<Bytes>& messages);
    /// Closed: by a server that has read everything.
    enum class End : unsigned char { Open, Closed, Reset };
    End other_end() const;
    Result<void> write(BytesView bytes);
    Result<void> wait_until_acknowledged() const;
    void disconnect();

    LogReceiverSettings settings_;
    int fd_{-1};
    bool datagrams_{false};
    /// What a stream's server has acknowledged lately.
    struct Recent {
        Instant sent;
        Bytes text;
    };
    std::deque<Recent> recent_;
    std::size_t recent_bytes_{0};
    /// Nothing was acknowledged on this connection.
    bool is_new_{true};
    std::unique_ptr<Tls> tls_;
};

}  // namespace nl::agent
