#pragma once
// Carries out what logins ask of the world (api/outcome.h: AskProvider to LogLogin) on a thread of
// its own, so that a slow identity provider holds up nothing but the logins through it. All
// requests are under way at once. It goes where an auth method's configuration points and nowhere
// else: no redirect is followed, and only http and https are spoken.

#include "api/access/login_memory.h"
#include "api/outcome.h"
#include "base/time.h"

#include <cstddef>
#include <functional>
#include <memory>

namespace nl::agent {

class LoginHost {
public:
    /// Requests under way and waiting; one more is refused.
    static constexpr std::size_t kRequestsMax = 256;
    static constexpr std::size_t kAnswerBytesMax = 1U << 20;
    static constexpr Duration kConnectTimeout = seconds(5);
    static constexpr Duration kTimeout = seconds(10);
    /// Kept answers of providers, for AskProvider::age_max.
    static constexpr std::size_t kKeptMax = 256;
    /// Of a key or certificate that a method names.
    static constexpr std::size_t kFileBytesMax = 64U << 10;

    using Done = std::function<void(api::ServerAnswered)>;

    LoginHost();
    LoginHost(const LoginHost&) = delete;
    LoginHost& operator=(const LoginHost&) = delete;
    /// Stops.
    ~LoginHost();

    /// Answers what is under way, and all that comes later, with an error.
    void stop();

    /// True if the call is one of a login; `done` is then called once, on the thread of this
    /// object. The thread begins with the first call. Any thread.
    bool take(api::WaitServer& call, Done& done);

private:
    class Loop;
    std::unique_ptr<Loop> loop_;
};

}  // namespace nl::agent
