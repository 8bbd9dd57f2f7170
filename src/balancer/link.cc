#include "balancer/link.h"

#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::balancer {
namespace {

constexpr std::size_t kKeptBytesMax = 4'096;

iovec part_of(std::string_view text) {
    return {const_cast<char*>(text.data()), text.size()};  // NOLINT: only read
}

}  // namespace

void Link::on_events(std::uint32_t events) {
    if ((events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
        may_read_ = true;
    }
    if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
        is_hung_up_ = true;
    }
    if ((events & (EPOLLHUP | EPOLLERR)) != 0) {
        // Both directions are closed; what came before can still be read.
        is_broken_ = true;
    }
}

std::size_t Link::read(std::span<char> into) {
    if (!may_read_ || has_ended_) {
        return 0;
    }
    const std::array<iovec, 1> parts{{{into.data(), into.size()}}};
    const io::peer::Stream::Moved moved = stream_->read(parts);
    if (moved.state == io::peer::Stream::State::Over) {
        has_ended_ = true;
    }
    // Events are edge-triggered. A short read drains the socket, but an earlier hang-up needs one
    // more read to reach EOF.
    if (moved.state != io::peer::Stream::State::Going ||
        (moved.bytes < into.size() && !is_hung_up_)) {
        may_read_ = false;
    }
    return moved.bytes;
}

void Link::write(std::string_view first, std::string_view second) {
    if (is_broken_ || first.size() + second.size() == 0) {
        return;
    }
    std::size_t taken = 0;
    if (out_.empty()) {
        const std::array<iovec, 2> parts{part_of(first), part_of(second)};
        const io::peer::Stream::Moved moved = stream_->write(parts);
        is_broken_ = moved.state == io::peer::Stream::State::Over;
        taken = moved.bytes;
    }
    out_ += first.substr(std::min(taken, first.size()));
    out_ += second.substr(std::min(taken - std::min(taken, first.size()), second.size()));
}

void Link::flush() {
    while (!is_broken_ && !is_flushed()) {
        const std::array<iovec, 1> parts{part_of(std::string_view(out_).substr(sent_))};
        const io::peer::Stream::Moved moved = stream_->write(parts);
        is_broken_ = moved.state == io::peer::Stream::State::Over;
        sent_ += moved.bytes;
        if (sent_ == out_.size()) {
            out_.clear();
            sent_ = 0;
            if (out_.capacity() > kKeptBytesMax) {
                out_.shrink_to_fit();
            }
        }
        if (moved.bytes == 0) {
            break;
        }
    }
    // Compact the buffer, because a slow reader may never drain it.
    if (sent_ >= kWaitingMax) {
        out_.erase(0, sent_);
        sent_ = 0;
    }
}

bool Link::has_delivered_more() {
    int queued = 0;
    return ::ioctl(fd(), SIOCOUTQ, &queued) == 0 &&
           std::exchange(queued_in_kernel_, queued) != queued;
}

void Link::finish_sending() {
    if (!has_finished_ && !is_broken_) {
        has_finished_ = true;
        stream_->finish_sending();
    }
}

}  // namespace nl::balancer
