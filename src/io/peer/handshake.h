#pragma once
// What comes before frames on a connection: the preamble, TLS, and a Hello from each side, the
// caller's first. Nothing else is sent until both have been, so a caller learns here, without
// waiting for a time limit, that the other side is older and speaks gRPC only.

#include "io/peer/frames.h"
#include "io/peer/reactor.h"
#include "io/peer/resolve.h"
#include "io/peer/stream.h"
#include "io/peer/tls_identity.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::io::peer {

/// Runs on the reactor; the callback comes there, once, unless cancelled before.
class Handshake : public Reactor::Watcher, public std::enable_shared_from_this<Handshake> {
public:
    /// No connection by then is given up. A caller's whole connect; a listener is more patient.
    static constexpr Duration kConnectMax = seconds(2);
    static constexpr Duration kWelcomeMax = seconds(10);

    /// On the reactor's thread; the callback is then dropped there, too.
    void cancel();
    void on_ready(std::uint32_t events) override;

protected:
    Handshake(Reactor& reactor, Duration limit) : reactor_(reactor), limit_(limit) {}
    enum class Step : unsigned char { Waits, Done };
    /// Goes on as far as it can.
    virtual Result<Step> advance() = 0;
    virtual void finish(Result<void> result) = 0;
    virtual void drop() = 0;

    void begin(int fd);
    void end(Result<void> result);
    void stop_watching();
    /// Whether what was wanted, `preamble_bytes` and one frame, is there.
    Result<Step> read_hello(std::size_t preamble_bytes);
    Result<void> write_all(const std::string& bytes);

    Reactor& reactor_;
    std::unique_ptr<Stream> stream_;
    std::string read_preamble_;
    std::vector<PeerFrame> frames_;
    bool is_over_{false};

private:
    Duration limit_;
    int watched_fd_{-1};
    Reactor::WatchId watch_{0};
    Reactor::TimerId timer_{0};
    FrameReader reader_;
};

struct DialOptions {
    /// "host:port".
    std::string address;
    Purpose purpose{Purpose::Calls};
    Hello hello;
    /// Null: plain.
    std::shared_ptr<TlsIdentity> tls;
    /// The name in the other side's certificate, in place of TlsOptions::expected_name.
    std::string expected_name;
    /// Beyond Handshake::kConnectMax.
    Duration patience{};
};
struct Dialled {
    enum class Outcome : unsigned char {
        Connected,
        /// Nobody is there, or does not answer.
        Unreachable,
        /// Somebody is there who does not speak this: gRPC will do, or say what is wrong.
        NotSpoken,
        /// The other side said why it does not want us.
        Refused,
    };
    Outcome outcome{Outcome::Connected};
    std::unique_ptr<Stream> stream{};
    Hello hello{};
    Error error{};
};
/// `done` comes on the reactor's thread. Any thread may call; Handshake::cancel() there.
std::shared_ptr<Handshake> dial(
    Reactor& reactor, DialOptions options, std::function<void(Dialled)> done
);

struct WelcomeHandlers {
    /// An error is told to the caller in place of a Hello.
    std::function<Result<void>(const Hello& hello, const std::vector<std::string>& names)> admit;
    /// With a null stream when nothing came of it.
    std::function<void(std::unique_ptr<Stream> stream, const Hello& hello)> done;
};
/// For a socket that was accepted and whose preamble is still to be read.
std::shared_ptr<Handshake> welcome(
    Reactor& reactor, int fd, std::shared_ptr<TlsIdentity> tls, WelcomeHandlers handlers
);

}  // namespace nl::io::peer
