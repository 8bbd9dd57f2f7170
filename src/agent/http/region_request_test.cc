// Requests for another region: which of its servers are tried, and what is never sent twice.
#include "agent/http/region_request.h"

#include "api/regions/elsewhere.h"
#include "io/clock.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <mutex>
#include <optional>

namespace nl::agent {
namespace {

/// Three servers in region "west", with scripted results.
class ThreeServers final : public ApiBackend {
public:
    api::Context context() override {
        api::Context out;
        out.agent = std::make_shared<api::AgentView>();
        return out;
    }
    bool is_server() const override { return true; }
    LeaderAddress leader() const override { return {.address = "", .self = true}; }
    void propose(const state::Command&, std::function<void(Result<api::Applied>)>) override {}
    std::function<void()> watch(std::vector<state::WatchKey>, Index, std::function<void()>)
        override {
        return [] {};
    }
    std::shared_ptr<Running> open(const api::StreamSource&, SourceHandlers) override {
        return nullptr;
    }
    void server_call(api::WaitServer, std::function<void(api::ServerAnswered)>) override {}
    std::function<void()> forward(
        const std::string& address, const api::Request& request, ForwardHandlers handlers
    ) override {
        asked.push_back(address);
        last = request;
        answer(asked.size(), handlers);
        return [this] { ++cancelled; };
    }
    void control(const std::string&, const ForwardControl&, std::function<void(Result<void>)>)
        override {}
    std::vector<std::string> region_servers(const std::string& region) override {
        return region == "west" ? std::vector<std::string>{"a:1", "b:1", "c:1"}
                                : std::vector<std::string>{};
    }
    void note_region_server(const std::string& address, bool reached) override {
        (reached ? good : bad).push_back(address);
    }

    std::function<void(std::size_t call, ForwardHandlers&)> answer;
    std::vector<std::string> asked;
    std::vector<std::string> good;
    std::vector<std::string> bad;
    api::Request last;
    int cancelled{0};
};

class Answer {
public:
    std::function<void(Result<api::Response>)> take() {
        return [this](Result<api::Response> result) {
            const std::lock_guard lock(mutex_);
            EXPECT_FALSE(result_);
            result_ = std::move(result);
            ready_.notify_all();
        };
    }
    Result<api::Response> get() {
        std::unique_lock lock(mutex_);
        EXPECT_TRUE(ready_.wait_for(lock, std::chrono::seconds(20), [&] {
            return result_.has_value();
        }));
        return result_.value_or(fail(ErrorCode::Internal, "no answer"));
    }

private:
    std::mutex mutex_;
    std::condition_variable ready_;
    std::optional<Result<api::Response>> result_;
};

class RegionRequests : public testing::Test {
protected:
    RegionRequests() { pump.start(); }
    ~RegionRequests() override { pump.stop(); }

    Result<api::Response> ask(const char* method, const char* region = "west") {
        Answer response;
        query_region(pump, region, request(method), minutes(1), response.take());
        return response.get();
    }
    static api::Request request(const char* method) {
        api::Request out;
        out.method = method;
        out.path = "/v1/jobs";
        return out;
    }

    ThreeServers backend;
    ApiPump pump{backend};
};

const Error kLost{ErrorCode::Unavailable, "the connection was lost"};

TEST_F(RegionRequests, AReadIsAskedOfTheNextServer) {
    backend.answer = [](std::size_t call, ApiBackend::ForwardHandlers& handlers) {
        if (call < 3) {
            handlers.on_done(std::unexpected(kLost));
            return;
        }
        handlers.on_response({.status = 200, .headers = {}, .body = "done"});
        handlers.on_done({});
    };
    const auto response = ask("GET");
    ASSERT_TRUE(response);
    EXPECT_EQ(response->body, "done");
    EXPECT_EQ(backend.asked, (std::vector<std::string>{"a:1", "b:1", "c:1"}));
    EXPECT_EQ(backend.bad, (std::vector<std::string>{"a:1", "b:1"}));
    EXPECT_EQ(backend.good, (std::vector<std::string>{"c:1"}));
    EXPECT_TRUE(backend.last.header(kRegionHop));
}

TEST_F(RegionRequests, AWriteThatMayHaveArrivedIsNotSentAgain) {
    backend.answer = [](std::size_t, ApiBackend::ForwardHandlers& handlers) {
        handlers.on_done(std::unexpected(kLost));
    };
    const auto response = ask("PUT");
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error().code, ErrorCode::Unavailable);
    EXPECT_NE(response.error().message.find("may have been applied"), std::string::npos);
    EXPECT_EQ(backend.asked.size(), 1);
}

TEST_F(RegionRequests, AWriteThatDidNotArriveGoesToTheNextServer) {
    backend.answer = [](std::size_t call, ApiBackend::ForwardHandlers& handlers) {
        if (call == 1) {
            *handlers.may_have_arrived = false;
            handlers.on_done(std::unexpected(kLost));
        } else if (call == 2) {
            handlers.on_done(fail(ErrorCode::NotLeader, "it is just starting"));
        } else {
            handlers.on_response({.status = 200, .headers = {}, .body = "done"});
            handlers.on_done({});
        }
    };
    EXPECT_TRUE(ask("PUT"));
    EXPECT_EQ(backend.asked.size(), 3);
}

TEST_F(RegionRequests, ARegionWithoutServersIsNotFound) {
    const auto response = ask("GET", "east");
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error(), api::unknown_region());
}

TEST_F(RegionRequests, ARequestThatIsGivenUpOrLateEnds) {
    // An in-flight call owns its handlers.
    std::vector<ApiBackend::ForwardHandlers> calls;
    backend.answer = [&](std::size_t, ApiBackend::ForwardHandlers& handlers) {
        calls.push_back(std::move(handlers));
    };
    Answer given_up;
    query_region(pump, "west", request("GET"), minutes(1), given_up.take())();
    EXPECT_EQ(given_up.get().error().code, ErrorCode::Cancelled);
    EXPECT_EQ(backend.cancelled, 1);

    Answer late;
    query_region(pump, "west", request("GET"), milliseconds(1), late.take());
    EXPECT_EQ(late.get().error().code, ErrorCode::Timeout);
}

}  // namespace
}  // namespace nl::agent
