#pragma once
// One client connection. It routes each request, and streams the request and its response. A
// request that reached no instance is retried on another. One that was sent but got no response is
// retried only if it is idempotent. After a 101 response, and for TCP ports, bytes are relayed
// until both sides close. Every event calls advance(). A session belongs to one worker. session.cc
// has the client side, and session_response.cc the upstream side.
//
// An HTTP/2 connection has one session for its socket, and one for each stream
// (http2_connection.h).

#include "balancer/body_spool.h"
#include "balancer/compression.h"
#include "balancer/forwarding.h"
#include "balancer/link.h"
#include "balancer/message.h"
#include "balancer/worker.h"
#include "io/peer/reactor.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::balancer {

class Http2Connection;

class Session final : public io::peer::Reactor::Watcher,
                      public std::enable_shared_from_this<Session> {
public:
    /// The maximum request size that is buffered for a retry.
    static constexpr std::size_t kRepeatBytesMax = std::size_t{64} << 10;
    /// The maximum number of times that a request is sent without getting a response.
    static constexpr int kSentMax = 4;
    /// The number of bytes to forward before yielding to other sessions.
    static constexpr std::size_t kBytesBeforeYield = std::size_t{1} << 20;
    /// The idle time and byte limits for discarding input after the final response. Many clients
    /// read only after sending everything, and would lose the response if we closed earlier.
    static constexpr Duration kLinger = seconds(5);
    static constexpr std::size_t kDroppedBytesMax = std::size_t{8} << 30;
    /// How long a draining proxy waits for a request that the client may have already sent.
    static constexpr Duration kLastRequestWait = seconds(1);

    Session(
        Worker& worker,
        std::unique_ptr<io::peer::Stream> stream,
        Entrypoint entrypoint,
        Caller caller
    );
    ~Session() override;

    /// `tls` is the TLS state that the stream owns, if it is encrypted.
    void start(const SSL* tls = nullptr);
    void advance();
    void on_ready(std::uint32_t events) override;
    /// Enforces timeouts.
    void sweep(Instant now);
    /// Extends the deadline of a blocked response, because the client is still reading.
    void note_delivery(Instant reached);
    /// Retries instance selection if the session is waiting for an instance.
    void retry_selection();
    /// Stops accepting further requests on this connection.
    void drain();
    void close();

private:
    enum class Stage : unsigned char {
        Handshake,
        /// Between requests.
        Idle,
        Head,
        /// Waiting for the password check.
        Authenticating,
        /// Collecting a request body that has no length.
        Buffering,
        /// Waiting for an instance to become available.
        Waiting,
        Exchange,
        Tunnel,
        /// Sending an asset from the cache.
        Replaying,
        Http2,
        /// The final response has been sent.
        Lingering,
        Closed,
    };

    void step();
    void advance_handshake();
    void read_request();
    void begin_request();
    void start_http2();
    void forward_request();
    bool serve_challenge(const Destination& to);
    bool redirect_to_https(const Destination& to);
    void redirect(std::string_view scheme, std::string_view host, std::string_view port);
    /// Picks up the service's current instances.
    void refresh_view();
    void choose_instance();
    /// Connects to the instance. Returns false if no connection could be started.
    bool connect(const std::shared_ptr<Backend>& backend);
    Duration response_timeout() const;
    void wait_for_instance();
    void send_request();
    void exchange();
    void forward_request_body();
    bool forward_request_chunk();
    /// Sends a part of the request body, and keeps it for a retry if the request is small.
    void send_request_bytes(std::string_view bytes);
    void linger();
    /// Responds from the proxy itself instead of forwarding the request.
    void reject(int status, std::string_view text, std::string_view fields = {});
    /// Sends a complete, already serialized response from the proxy itself.
    void respond_with(int status, std::string response);
    void end_exchange();

    // Defined in session_response.cc.
    void forward_response();
    bool read_response_head();
    bool begin_tunnel(const Head& response);
    bool forward_response_body();
    void start_response(const Head& head);
    /// Encodes and sends a part of the decoded response body.
    void send_body(std::string_view chunk, bool is_last);
    void on_response_eof();
    void finish_response();
    /// Returns true if HTTP allows sending the request to another instance now.
    bool may_send_again() const;
    /// Retries the request if possible. `what` completes the error message otherwise.
    void instance_failed(std::string_view what = "closed the connection without a response");
    void release_upstream(bool reusable);
    void to_client(std::string_view bytes);
    void enter_tunnel();
    void tunnel();
    bool pass(Link& from, Link& to);

    // Defined in session_silence.cc.
    routing::Stake stake() const;
    bool has_other_instance(Instant reached) const;
    /// Leaves the instance if its machine is silent and another one can take over.
    void watch_instance(Instant reached);

    // Defined in session_buffering.cc.
    void identify_server(const Head& response);
    bool should_buffer_body() const;
    void begin_buffering();
    void extend_buffering(Instant reached);
    void buffer_body();
    /// Handles the deadline of a body that is still incomplete.
    void end_buffering();
    void forward_buffered();
    /// Returns false if the session was closed.
    bool forward_spooled_chunk();

    // Defined in session_options.cc.
    const routing::Options* options() const { return view_ ? view_->entry.options.get() : nullptr; }
    std::string client_address() const;
    bool is_allowed(const std::string& client) const;
    /// Rejects or forwards the request.
    void admit_request(const routing::Options& rules);
    /// Checks the size of the request body against the limit. Returns false if the request was
    /// rejected.
    bool check_body_size(std::uint64_t size);
    void authenticate(const routing::Options& rules, const std::string& client);
    void finish_authentication(bool accepted);
    /// Returns the instance that the request's cookie names, or null.
    std::shared_ptr<Backend> sticky_backend() const;
    std::string hsts_value() const;
    /// Returns the response head with the route's options applied. Also starts compression if it
    /// applies.
    Head edit_response(Head response, const routing::Options& rules);
    /// Returns the response's Location with the stripped path restored, or "" to leave it alone.
    std::string restored_location(const Head& response) const;
    void log_access(int status) const;

    // Defined in session_assets.cc.
    std::string asset_url() const;
    /// Returns true if the response was discarded in favor of another version's.
    bool replace_missing_asset(const Head& response);
    void ask_other_version();
    void replay_asset();
    void record_asset(std::string_view chunk, bool is_last);

    /// Reads if needed and returns true if in_ has unparsed data. Closes the session at EOF.
    bool has_input();
    /// Reads available data. Returns false if there is none.
    bool fill(Link& from, std::string& into);
    void measure(int status);

    Worker& worker_;
    Link client_;
    const SSL* tls_{nullptr};
    Entrypoint entrypoint_;
    Caller caller_;
    io::peer::Reactor::WatchId watch_{0};
    Stage stage_{Stage::Handshake};
    Instant deadline_;
    bool is_advancing_{false};
    bool again_{false};
    std::size_t bytes_since_yield_{0};
    std::shared_ptr<Http2Connection> http2_;

    // The request.
    MessageReader request_;
    /// Bytes read from the client and not yet handled.
    std::string in_;
    /// in_ contains an incomplete element.
    bool needs_more_{false};
    Destination to_;
    Instant began_;
    bool keep_{false};
    bool is_head_{false};
    bool is_grpc_{false};
    bool has_body_done_{false};
    std::uint64_t body_left_{0};
    /// A copy of the forwarded request, kept for retries.
    std::string sent_;
    bool is_kept_{false};
    int times_sent_{0};
    /// The part of a body without a length that has been read but not forwarded.
    std::unique_ptr<BodySpool> spool_;
    bool is_spool_chunked_{false};
    /// The body must never be forwarded in chunks.
    bool needs_length_{false};
    /// When the body counts as a stream at the latest; Instant::max() if it cannot be one.
    Instant stream_after_;

    // The upstream service and connection.
    std::shared_ptr<ServiceView> view_;
    std::vector<const Backend*> tried_;
    Instant give_up_;
    std::shared_ptr<Upstream> up_;
    bool is_sent_{false};

    // The response.
    MessageReader response_;
    std::string up_in_;
    bool up_needs_more_{false};
    std::uint64_t response_bytes_left_{0};
    BodyKind response_framing_{};
    bool has_started_response_{false};
    /// A buffered head that is sent together with the start of its body.
    std::string head_out_;
    std::string chunks_;
    std::size_t dropped_{0};
    std::uint64_t response_bytes_{0};
    std::unique_ptr<GzipStream> gzip_;

    // Assets of other versions.
    std::unique_ptr<AssetCache::Recording> recording_;
    std::shared_ptr<const Asset> replay_;
    std::size_t versions_asked_{0};
    bool is_asking_other_version_{false};
};

}  // namespace nl::balancer
