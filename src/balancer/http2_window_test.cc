#include "balancer/http2_window.h"

#include "balancer/http2_framer.h"

#include <gtest/gtest.h>

#include <array>

namespace nl::balancer {
namespace {

/// An upload between two framers, whose frames are delivered in whole round trips.
class Http2Upload {
public:
    Http2Upload() : upload_(client_.open_stream()) {
        std::string head = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000000\r\n\r\n";
        upload_->write(std::array{iovec{head.data(), head.size()}});
    }

    /// Returns the number of bytes that the client could send.
    std::size_t round_trip(bool instance_reads) {
        std::size_t sent = 0;
        std::string frames;
        do {
            frames.clear();
            upload_->write(std::array{iovec{buffer_.data(), buffer_.size()}});
            client_.send(frames, SIZE_MAX);
            sent += frames.size();
            server_.receive(frames);
            for (const auto& stream : server_.take_events().opened) {
                received_ = stream;
            }
            while (instance_reads && received_ &&
                   received_->read(std::array{iovec{buffer_.data(), buffer_.size()}}).bytes > 0) {
            }
        } while (!frames.empty());
        server_.send(frames, SIZE_MAX);
        client_.receive(frames);
        return sent;
    }

private:
    static constexpr std::size_t kHeadBytesMax = 4096;

    Http2Framer client_{Http2Role::Client, kHeadBytesMax};
    Http2Framer server_{Http2Role::Server, kHeadBytesMax};
    std::shared_ptr<Http2Stream> upload_;
    std::shared_ptr<Http2Stream> received_;
    std::string buffer_ = std::string(Http2Stream::kUnsentBytesMax, 'x');
};

TEST(Http2Window, ALargeUploadTakesFewRoundTrips) {
    Http2Upload upload;
    int round_trips = 0;
    for (std::size_t sent = 0; sent < 30'000'000 && round_trips < 200; ++round_trips) {
        sent += upload.round_trip(true);
    }
    EXPECT_LE(round_trips, 8);
}

TEST(Http2Window, DoesNotGrowWhileTheInstanceDoesNotRead) {
    Http2Upload upload;
    std::size_t sent = 0;
    for (int i = 0; i < 10; ++i) {
        sent += upload.round_trip(false);
    }
    EXPECT_NEAR(static_cast<double>(sent), Http2Window::kInitialBytes, 1000);
}

TEST(Http2Window, GrowthIsBoundedAndReturned) {
    const auto grow = [](Http2Window& window) {
        while (window.note_forwarded(window.size(), 0)) {
        }
        return window.size() - Http2Window::kInitialBytes;
    };
    std::vector<std::unique_ptr<Http2Window>> windows;
    std::size_t total = 0;
    for (int connection = 0; connection < 40; ++connection) {
        const auto budget = std::make_shared<std::size_t>();
        for (int stream = 0; stream < 2; ++stream) {
            total += grow(*windows.emplace_back(std::make_unique<Http2Window>(budget)));
        }
        EXPECT_LE(*budget, Http2Window::kConnectionGrowthMax);
    }
    EXPECT_EQ(total, Http2Window::kProcessGrowthMax);
    windows.clear();
    Http2Window later(std::make_shared<std::size_t>());
    EXPECT_EQ(grow(later), Http2Window::kConnectionGrowthMax);
}

}  // namespace
}  // namespace nl::balancer
