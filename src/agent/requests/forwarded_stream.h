#pragma once
// The client's side of a stream or session that another server answers (forwarded.h is that
// server's side). Pieces go on as fast as the client takes them, and as much again is granted; what
// a session's client says is collected and carried over by one control call at a time.

#include "agent/requests/exchange.h"

#include <deque>
#include <optional>
#include <vector>

namespace nl::agent {

class ForwardedStream final : public Exchange {
public:
    struct Call {
        std::string address;
        std::string key;
        std::function<void()> cancel;
    };
    ForwardedStream(ApiPump& pump, Asker asker, Call call)
        : Exchange(pump, std::move(asker)), call_(std::move(call)) {}

    // What the other server sends, in its order. `begin` or `begin_session` is the first. Any
    // thread.
    void begin(api::Response head);
    void begin_session();
    void take(Bytes piece);
    void take_close(api::SessionClose closing);
    void end(Result<void> result);

private:
    void open_session();
    void hold_client();
    void flush();
    void send_control();
    void control_answered(const Result<void>& result);
    void release() override;

    Call call_;
    bool is_session_{false};
    /// For the client and not taken yet, and how it ends then.
    std::deque<Bytes> pieces_;
    std::optional<api::SessionClose> closing_;
    std::optional<Result<void>> ended_;
    /// Bytes that the client took and that are not granted again yet.
    std::uint64_t taken_{0};

    /// From the client: what came since the control call under way began, and what that one
    /// carries.
    std::vector<Bytes> inputs_;
    std::vector<Bytes> inputs_sent_;
    std::size_t input_bytes_{0};
    bool input_held_{false};
    bool control_sent_{false};
};

}  // namespace nl::agent
