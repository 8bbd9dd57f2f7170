#pragma once
// A blocking query: it waits until something that it depends on changes, or its time is over. The
// thread that publishes the state wakes it; a loop of the pump then looks at the state and answers,
// for all that were woken meanwhile with one Context. While it waits it costs this object and a
// watch, and no thread.

#include "agent/http/api_pump.h"
#include "agent/requests/read_deadlines.h"

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace nl::agent {

class ParkedRead final : public std::enable_shared_from_this<ParkedRead> {
public:
    /// `request`: given if the answer must hold every write acknowledged before it was asked; it is
    /// then handled anew if nothing vouches for the state that was looked at. Any thread.
    static void begin(
        ApiPump& pump, Asker asker, api::Parked parked, std::optional<api::Request> request
    );

    ParkedRead(ApiPump& pump, Asker asker, std::optional<api::Request> request);
    ParkedRead(const ParkedRead&) = delete;
    ParkedRead& operator=(const ParkedRead&) = delete;
    ~ParkedRead();

    /// Looks at the state and answers or waits on. `shared` is used if the look makes no ids and no
    /// secrets. On the read's loop.
    void look(const api::Context& shared, api::Woken woken);
    /// On the read's loop.
    void time_out();

private:
    void park(api::Parked parked);
    void client_left();

    ApiPump& pump_;
    WokenReads& woken_;
    /// Outlives the pump: a watch may hold this longer.
    std::shared_ptr<ReadDeadlines> deadlines_;
    Asker asker_;
    std::optional<api::Request> request_;

    /// Guards what follows: waits begin and end on several threads. Not held while looking.
    std::mutex mutex_;
    std::function<api::Outcome(const api::Context&, api::WaitEnd)> resume_;
    std::function<void()> stop_watching_;
    ReadDeadlines::Place place_;
    bool only_reads_{false};
    bool client_left_{false};
};

/// Parked reads that were woken and are answered on one loop.
class WokenReads {
public:
    WokenReads(ApiPump& pump, io::EventLoop& loop)
        : pump_(pump), loop_(loop), deadlines_(std::make_shared<ReadDeadlines>(loop)) {}
    /// Any thread; does not wait.
    void add(std::shared_ptr<ParkedRead> read);
    const std::shared_ptr<ReadDeadlines>& deadlines() const { return deadlines_; }

private:
    /// Looks made between two other tasks of the loop.
    static constexpr std::size_t kTogether = 256;
    void answer();

    ApiPump& pump_;
    io::EventLoop& loop_;
    std::shared_ptr<ReadDeadlines> deadlines_;
    std::mutex mutex_;
    std::vector<std::shared_ptr<ParkedRead>> reads_;
    /// The loop's own: those of them that are being answered, and how many have been.
    std::vector<std::shared_ptr<ParkedRead>> taken_;
    std::size_t answered_{0};
};

}  // namespace nl::agent
