#pragma once
// Forwards a request to the leader, a given server or another region. A unary response is relayed
// on the receiving thread. Streams and sessions continue as a ForwardedStream.
//
// A request is retried only if it had no effect: it was rejected up front, never arrived, or is a
// read.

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
    /// The destination. If address and region are both empty, it is the current leader.
    struct Goal {
        /// The RPC address of the destination server, or empty if no specific server is required.
        std::string address{};
        /// The remote region to forward to, or empty for the local region.
        std::string region{};
        /// If set, receives cross-region failures instead of the client.
        std::function<void(const Error&)> failed{};
    };
    /// Starts forwarding the request to `goal`. Thread-safe.
    static void begin(ApiPump& pump, Asker asker, api::Request request, Goal goal);

    ForwardedRequest(ApiPump& pump, Asker asker, api::Request request, Goal goal);

private:
    void send();
    void send_later();
    /// Selects the region's next server. Returns false if none remains.
    bool choose_server();
    void region_ended(const Error& error, bool may_repeat);
    void region_failed(const Error& error);
    /// Records that the region has responded.
    void on_region_response();
    /// Returns true if the request is read-only.
    bool only_reads() const;
    ApiBackend::ForwardHandlers handlers();
    ForwardedStream& stream();
    void ended(Result<void> result);
    void cancel();

    ApiPump& pump_;
    Asker asker_;
    api::Request request_;
    Goal goal_;
    /// The region's remaining servers, tried from the back.
    std::vector<std::string> untried_;
    Instant sent_{};
    std::shared_ptr<std::atomic<bool>> may_have_arrived_;
    /// The address and key of the in-flight call.
    std::string called_;
    std::string key_;

    // Accessed only on the call's thread.
    bool answered_{false};
    std::shared_ptr<ForwardedStream> stream_;

    std::mutex mutex_;
    std::function<void()> cancel_;
    bool cancelled_{false};
};

}  // namespace nl::agent
