#include "balancer/http2_window.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace nl::balancer {
namespace {

std::atomic<std::size_t> process_window_growth{0};

}  // namespace

Http2Window::Http2Window(std::shared_ptr<std::size_t> connection_growth)
    : connection_growth_(std::move(connection_growth)) {}

Http2Window::~Http2Window() {
    if (growth_ > 0) {
        *connection_growth_ -= growth_;
        process_window_growth -= growth_;
    }
}

bool Http2Window::note_forwarded(std::size_t count, std::size_t backlog) {
    forwarded_since_growth_ += count;
    if (!connection_growth_ || backlog > 0 || forwarded_since_growth_ < size() / 2) {
        return false;
    }
    forwarded_since_growth_ = 0;
    const std::size_t step = std::min(size(), kConnectionGrowthMax - *connection_growth_);
    if (process_window_growth.fetch_add(step) + step > kProcessGrowthMax) {
        process_window_growth -= step;
        return false;
    }
    *connection_growth_ += step;
    growth_ += step;
    return step > 0;
}

}  // namespace nl::balancer
