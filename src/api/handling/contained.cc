#include "api/handling/contained.h"

#include "api/status.h"
#include "base/contain.h"

#include <memory>
#include <utility>

namespace nl::api {
namespace {

constexpr std::string_view kRequestScope = "request";
/// The WebSocket close code for an unexpected condition in the server (RFC 6455, 7.4.1).
constexpr std::uint16_t kCloseInternalError = 1011;

class ContainedStream final : public StreamMachine {
public:
    explicit ContainedStream(std::unique_ptr<StreamMachine> inner) : inner_(std::move(inner)) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        auto step = contain(kRequestScope, [&] { return inner_->on(input, context); });
        if (step) {
            return std::move(*step);
        }
        if (std::holds_alternative<Opened>(input)) {
            return {.instead = error_response(step.error())};
        }
        return {.end = true, .cut = true};
    }

private:
    std::unique_ptr<StreamMachine> inner_;
};

class ContainedSession final : public SessionMachine {
public:
    explicit ContainedSession(std::unique_ptr<SessionMachine> inner) : inner_(std::move(inner)) {}

    SessionStep on(const SessionInput& input, const Context& context) override {
        return contain(
                   kRequestScope, [&] { return inner_->on(input, context); }
        ).value_or(SessionStep{.close = SessionClose{kCloseInternalError, "internal error"}});
    }

private:
    std::unique_ptr<SessionMachine> inner_;
};

}  // namespace

Outcome handle_contained(const std::function<Outcome()>& handler) {
    auto outcome = contain(kRequestScope, [&handler] { return handler(); });
    if (!outcome) {
        return error_response(outcome.error());
    }
    if (auto* parked = std::get_if<Parked>(&*outcome)) {
        parked->resume = [resume = std::move(parked->resume)](const Context& context, WaitEnd end) {
            const auto step = [&] { return resume(context, std::move(end)); };
            return handle_contained(std::cref(step));
        };
    } else if (auto* stream = std::get_if<Stream>(&*outcome)) {
        stream->machine = std::make_unique<ContainedStream>(std::move(stream->machine));
    } else if (auto* session = std::get_if<Session>(&*outcome)) {
        session->machine = std::make_unique<ContainedSession>(std::move(session->machine));
    }
    return std::move(*outcome);
}

}  // namespace nl::api
