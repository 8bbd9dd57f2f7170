#pragma once
// One client's connection, from the handshake to the end: reads a request, finds who answers it,
// passes it and the answer on, and reads the next. Bodies pass through as they come. A request that
// reached no instance goes to another one; one that was sent and got no answer only if it may be
// sent twice. After an answer 101, and for a TCP port, bytes pass in both directions until both
// sides have ended. advance() does all that is possible at the moment; everything that happens
// leads there. Of one worker; internal to io/proxy. session.cc has the client's side,
// session_answer.cc the instance's.

#include "io/peer/reactor.h"
#include "io/proxy/forwarding.h"
#include "io/proxy/link.h"
#include "io/proxy/message.h"
#include "io/proxy/worker.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io::proxy {

class Session final : public peer::Reactor::Watcher, public std::enable_shared_from_this<Session> {
public:
    /// So much of a request is kept to be sent again.
    static constexpr std::size_t kRepeatBytesMax = std::size_t{64} << 10;
    /// A request that was sent and got no answer is sent so often at most.
    static constexpr int kSentMax = 4;
    /// Passed on before others have their turn.
    static constexpr std::size_t kTurnBytes = std::size_t{1} << 20;
    /// After an answer that ends the connection, what the client still sends is read and dropped:
    /// many look for an answer only when they have sent all, and closing earlier would take it from
    /// them. Until there was nothing for so long, or so much.
    static constexpr Duration kLinger = seconds(5);
    static constexpr std::size_t kDroppedBytesMax = std::size_t{8} << 30;

    Session(Worker& worker, std::unique_ptr<peer::Stream> stream, Door door, std::string client);
    ~Session() override;

    void start();
    void advance();
    void on_ready(std::uint32_t events) override;
    /// Ends what took too long.
    void sweep(Instant now);
    /// If it waits for an instance.
    void look_again();
    /// No further request.
    void drain();
    void close();

private:
    enum class Stage : unsigned char {
        Handshake,
        /// Between requests.
        Idle,
        Head,
        /// For an instance.
        Waiting,
        Exchange,
        Tunnel,
        /// The last answer has been given.
        Lingering,
        Closed,
    };

    void step();
    void shake_hands();
    void read_request();
    void begin_request();
    bool answer_challenge(const Destination& to);
    bool send_to_https(const Destination& to);
    void choose_instance();
    void wait_for_instance();
    void send_request();
    void exchange();
    void pass_request_body();
    bool pass_piece_of_request();
    void linger();
    /// Answers in the proxy's name; the request goes to no instance any more.
    void refuse(int status, std::string_view text, std::string_view fields = {});
    /// The same with all bytes of the answer.
    void answer_with(int status, std::string answer);
    void end_exchange();

    // session_answer.cc
    void pass_answer();
    bool read_answer_head();
    bool begin_tunnel(const Head& answer);
    bool pass_answer_body();
    void answer_ended();
    void finish_answer();
    void instance_failed();
    void let_go_of_instance(bool reusable);
    void to_client(std::string_view bytes);
    void enter_tunnel();
    void tunnel();
    bool pass(Link& from, Link& to);

    /// Whether in_ holds what was not looked at; reads it if there is any, and closes if there will
    /// never be.
    bool has_input();
    /// Reads what has come; false for nothing.
    bool fill(Link& from, std::string& into);
    void measure(int status);

    Worker& worker_;
    Link client_;
    Door door_;
    Caller caller_;
    peer::Reactor::WatchId watch_{0};
    Stage stage_{Stage::Handshake};
    Instant deadline_;
    bool is_advancing_{false};
    bool again_{false};
    std::size_t turn_bytes_{0};

    // The request.
    MessageReader request_;
    /// Read and not yet handled.
    std::string in_;
    /// in_ holds the beginning of something.
    bool needs_more_{false};
    Destination to_;
    Instant began_;
    bool keep_{false};
    bool is_head_{false};
    bool has_body_done_{false};
    std::uint64_t body_left_{0};
    /// What was sent to the instance, while it may have to be sent again.
    std::string sent_;
    bool is_kept_{false};
    int times_sent_{0};

    // Who answers it.
    std::shared_ptr<View> view_;
    std::vector<const Backend*> tried_;
    Instant give_up_;
    std::shared_ptr<Upstream> up_;
    bool is_sent_{false};

    // The answer.
    MessageReader answer_;
    std::string up_in_;
    bool up_needs_more_{false};
    std::uint64_t answer_left_{0};
    BodyKind answer_form_{};
    bool has_begun_answer_{false};
    /// A head that leaves together with what follows it.
    std::string head_out_;
    std::string chunks_;
    std::size_t dropped_{0};
};

}  // namespace nl::io::proxy
