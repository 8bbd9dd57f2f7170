#include "io/session/session_stream.h"

#include "io/grpc/node_client.h"
#include "io/peer/handshake.h"
#include "io/session/session_frames.h"

#include <mutex>
#include <utility>

namespace nl::io {

namespace {

/// State changes only on the reactor's thread. Other threads send under the mutex.
class OutboundSession final : public ClientStream,
                              public std::enable_shared_from_this<OutboundSession> {
public:
    OutboundSession(
        SessionRoute route,
        std::string address,
        Handlers handlers,
        std::function<void(std::uint64_t)> on_served
    )
        : route_(std::move(route)),
          address_(std::move(address)),
          handlers_(std::move(handlers)),
          on_served_(std::move(on_served)) {}

    void start() {
        handshake_ = peer::dial(
            node_reactor(),
            {.address = address_,
             .purpose = peer::Purpose::Session,
             .hello = {.channel = kSessionChannel},
             .tls = route_.tls,
             .expected_name = {},
             .patience = route_.patience},
            [self = shared_from_this()](peer::DialResult d) { self->on_dialled(std::move(d)); }
        );
    }

    bool send(WireFrame wire) override {
        const Carrier by = carrier();
        if (by.grpc) {
            return by.grpc->send(std::move(wire));
        }
        if (by.frames &&
            send_in_session(*by.frames, std::move(wire.frame), 0, NodeClient::kBacklogBytesMax)) {
            return true;
        }
        // No frame may be delivered after a dropped one.
        const std::lock_guard lock(mutex_);
        is_cut_ = by.frames != nullptr || is_cut_;
        return false;
    }
    std::size_t backlog_bytes() const override {
        const Carrier by = carrier();
        return by.grpc ? by.grpc->backlog_bytes() : by.frames ? by.frames->queued_bytes() : 0;
    }
    std::size_t backlog_frames() const override {
        const Carrier by = carrier();
        return by.grpc ? by.grpc->backlog_frames() : by.frames ? by.frames->queued_frames() : 0;
    }
    void cancel() override {
        {
            const std::lock_guard lock(mutex_);
            is_cut_ = true;
        }
        node_reactor().post([self = shared_from_this()] {
            const Error cancelled{ErrorCode::Cancelled, "the session was cancelled"};
            const Carrier by = self->carrier_;
            if (const auto handshake = std::exchange(self->handshake_, nullptr)) {
                handshake->cancel();
                self->end(cancelled);
            } else if (by.grpc) {
                by.grpc->cancel();
            } else if (by.frames) {
                by.frames->close(cancelled);
            }
        });
    }

private:
    /// Exactly one member is set while the session is open.
    struct Carrier {
        std::shared_ptr<peer::Connection> frames{};
        std::shared_ptr<ClientStream> grpc{};
    };
    Carrier carrier() const {
        const std::lock_guard lock(mutex_);
        return is_cut_ ? Carrier{} : carrier_;
    }

    void on_dialled(peer::DialResult dialled) {
        using Outcome = peer::DialResult::Outcome;
        handshake_.reset();
        switch (dialled.outcome) {
            case Outcome::Connected:
                if (dialled.hello.channel == kSessionChannel) {
                    go_in_frames(std::move(dialled.stream));
                    return;
                }
                [[fallthrough]];
            case Outcome::UnsupportedProtocol:
                fall_back_to_grpc();
                return;
            case Outcome::Unreachable:
                end(
                    {ErrorCode::Unavailable,
                     fmt::format(
                         "cannot reach the server at {}: {}", address_, dialled.error.message
                     )}
                );
                return;
            case Outcome::Refused:
                end(dialled.error);
                return;
        }
    }

    void go_in_frames(std::unique_ptr<peer::Stream> stream) {
        const auto self = shared_from_this();
        const auto connection = std::make_shared<peer::Connection>(
            node_reactor(),
            std::move(stream),
            peer::Connection::Handlers{
                .on_frame = [self](peer::PeerFrame frame) { self->take(std::move(frame)); },
                .on_end = [self](const Error& error) { self->end(error); }
            }
        );
        connection->start();
        connection->send({.type = peer::FrameType::Request});
        {
            const std::lock_guard lock(mutex_);
            carrier_.frames = connection;
        }
        handlers_.on_open();
    }

    void take(peer::PeerFrame frame) {
        const auto connection = carrier_.frames;
        if (frame.type == peer::FrameType::End) {
            const auto ending = peer::decode_end_head(frame.head);
            connection->close(
                !ending           ? ending.error()
                : !ending->result ? ending->result.error()
                                  : Error{ErrorCode::Unavailable, "the server closed the stream"}
            );
        } else if (frame.type == peer::FrameType::Message) {
            on_served_(frame.id);
            if (auto read = read_in_session(std::move(frame))) {
                handlers_.on_frame(std::move(*read));
            } else {
                connection->close(read.error());
            }
        }
    }

    void fall_back_to_grpc() {
        const auto self = shared_from_this();
        // Its handlers may send before open() has returned: they wait for the mutex.
        const std::lock_guard lock(mutex_);
        carrier_.grpc = ClientStream::open(
            route_.settings,
            {.address = address_, .service = Service::Session, .is_patient = false},
            {.on_open = handlers_.on_open,
             .on_frame =
                 [self](Frame frame) {
                     self->on_served_(0);
                     self->handlers_.on_frame(std::move(frame));
                 },
             .on_end = [self](const Error& error
                       ) { node_reactor().post([self, error] { self->end(error); }); }}
        );
    }

    void end(const Error& error) {
        Carrier dropped;
        {
            const std::lock_guard lock(mutex_);
            dropped = std::exchange(carrier_, {});
        }
        // Release the handlers, which may own this stream.
        on_served_ = nullptr;
        std::exchange(handlers_, {}).on_end(error);
    }

    const SessionRoute route_;
    const std::string address_;
    Handlers handlers_;
    std::function<void(std::uint64_t)> on_served_;
    std::shared_ptr<peer::Handshake> handshake_;

    mutable std::mutex mutex_;
    Carrier carrier_;
    /// The session is closing.
    bool is_cut_{false};
};

}  // namespace

peer::Reactor& node_reactor() {
    static auto* const reactor = new peer::Reactor("node-session");
    return *reactor;
}

std::shared_ptr<ClientStream> open_session(
    const SessionRoute& route,
    const std::string& address,
    ClientStream::Handlers handlers,
    std::function<void(std::uint64_t sessions)> on_served
) {
    auto session = std::make_shared<OutboundSession>(
        route, address, std::move(handlers), std::move(on_served)
    );
    node_reactor().post([session] { session->start(); });
    return session;
}

}  // namespace nl::io
