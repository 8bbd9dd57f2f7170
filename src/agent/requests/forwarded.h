#pragma once
// Streams and sessions that this server answers for another one: that server tells how much of the
// answer was taken, and what a session's client said, in calls of their own ("api-control",
// docs/formats/transport.md).

#include "agent/http/api_backend.h"

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace nl::agent {

/// By the key that the asking server chose. Any thread.
class Forwarded {
public:
    /// What one of them may send, and who hears of more.
    struct Window {
        std::mutex mutex;
        std::uint64_t unacknowledged{0};
        bool refused{false};
        std::function<void()> on_writable;
        std::function<void(Bytes)> on_message;
        /// The session takes no messages for the moment.
        bool held{false};

        /// False: the window is full; on_writable follows.
        bool take(std::uint64_t bytes);
    };
    void add(const std::string& key, std::shared_ptr<Window> window);
    void remove(const std::string& key);
    /// Errors: NotFound (nothing of that key is answered here), ResourceExhausted (its messages
    /// were not taken, and may be sent again later).
    Result<void> control(ForwardControl control);

private:
    std::mutex mutex_;
    std::map<std::string, std::shared_ptr<Window>> windows_;
};

}  // namespace nl::agent
