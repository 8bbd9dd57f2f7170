#pragma once
// The receive window of an HTTP/2 stream. A peer can send one window per round trip, so the window
// grows while the reader keeps up. Budgets bound the memory that all windows can fill.

#include <cstddef>
#include <memory>

namespace nl::balancer {

/// Belongs to the thread of its connection.
class Http2Window {
public:
    static constexpr std::size_t kInitialBytes = std::size_t{256} << 10;
    /// The limits for the growth of all windows of one connection, and of this process.
    static constexpr std::size_t kConnectionGrowthMax = std::size_t{16} << 20;
    static constexpr std::size_t kProcessGrowthMax = std::size_t{256} << 20;

    /// The windows of a connection share `connection_growth`. If it is null, the window is fixed.
    explicit Http2Window(std::shared_ptr<std::size_t> connection_growth);
    ~Http2Window();
    Http2Window(const Http2Window&) = delete;
    Http2Window& operator=(const Http2Window&) = delete;

    std::size_t size() const { return kInitialBytes + growth_; }
    /// Records that `count` bytes were forwarded while `backlog` bytes still wait. Returns true if
    /// the window has grown.
    bool note_forwarded(std::size_t count, std::size_t backlog);

private:
    std::shared_ptr<std::size_t> connection_growth_;
    std::size_t growth_{0};
    std::size_t forwarded_since_growth_{0};
};

}  // namespace nl::balancer
