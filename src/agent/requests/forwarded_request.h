#pragma once
// A request that another server answers: the leader, one at a given address, or one of another
// region. An answer in one piece goes to the client on the thread that received it; one that comes
// in pieces, and a session, go on as a ForwardedStream.
//
// It is sent again only while nothing can have come of it: it was refused before anything was done,
// it did not arrive, or it reads.

#include "agent/http/api_pump.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class ForwardedStream;

class ForwardedRequest final : public std::enable_shared_from_this<ForwardedRequest> {
public:
    /// Neither address nor region: the leader, whoever that is.
    struct Goal {
        /// Of an RPC listener.
        std::string address{};
        /// Another region than this agent's.
        std::string region{};
        /// For `region`: takes the failure to get an answer in place of the client.
        std::function<void(const Error&)> failed{};
    };
    /// Any thread.
    static void begin(ApiPump& pump, Asker asker, api::Request request, Goal goal);

    ForwardedRequest(ApiPump& pump, Asker asker, api::Request request, Goal goal);

private:
    void send();
    void send_later(const std::string& why);
    /// To the next server of the region; false if there is none left.
    bool choose_server();
    void region_ended(const Error& error, bool may_repeat);
    void region_failed(const Error& error);
    /// Once the region answers.
    void region_answers();
    /// Whether it does nothing but read.
    bool only_reads() const;
    ApiBackend::ForwardHandlers handlers();
    ForwardedStream& stream();
    void ended(Result<void> result);
    void cancel();

    ApiPump& pump_;
    Asker asker_;
    api::Request request_;
    Goal goal_;
    /// Of the region, the next one last.
    std::vector<std::string> untried_;
    Instant sent_{};
    std::shared_ptr<std::atomic<bool>> may_have_arrived_;
    /// Where the call under way goes, and its key there.
    std::string called_;
    std::string key_;

    // Of the call's thread.
    bool answered_{false};
    std::shared_ptr<ForwardedStream> stream_;

    std::mutex mutex_;
    std::function<void()> cancel_;
    bool cancelled_{false};
};

}  // namespace nl::agent
