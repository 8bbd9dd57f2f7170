#pragma once
// Records the steps of traces and sends them to the collector. While no traces are wanted there is
// none, and every place that could record a step looks at one pointer:
//
//     telemetry::Step step(telemetry::current_trace(), "raft commit");
//     ...
//     step.end();
//
// Spans wait in a queue of TraceSettings::queue_max; when the collector is away or slow, later ones
// are dropped and counted. One thread sends them.

#include "base/uuid.h"
#include "io/grpc/unary_client.h"
#include "telemetry/traces/span.h"
#include "telemetry/traces/trace_context.h"
#include "telemetry/traces/trace_settings.h"

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

namespace nl::telemetry {

/// What evaluations and allocations belong to, by their ids: the oldest make room. Any thread.
class TraceTable {
public:
    static constexpr std::size_t kKnownMax = 16'384;

    struct Entry {
        TraceContext context;
        std::uint64_t parent{};
    };
    /// The first word counts.
    void put(const Uuid& id, const Entry& entry);
    /// An empty context for what is unknown.
    Entry find(const Uuid& id) const;

private:
    mutable std::mutex mutex_;
    std::unordered_map<Uuid, Entry> known_;
    std::deque<Uuid> order_;
};

class Tracer {
public:
    /// The process's; null while no traces are wanted.
    static Tracer* active();
    /// Once, before anything records; until the process ends or stop().
    static void start(TraceSettings settings);
    /// Sends what waits, for as long as one request may take.
    static void stop();

    explicit Tracer(TraceSettings settings);
    Tracer(const Tracer&) = delete;
    Tracer& operator=(const Tracer&) = delete;
    ~Tracer();

    /// The trace of a request: its caller's, or a new one if `begins`; none if it is not sampled.
    TraceContext admit(std::string_view header, bool begins) const;
    void add(Span span);
    /// Evaluations that a traced command made or worked on.
    TraceTable& evaluations() { return evaluations_; }

private:
    void run();
    /// Why the collector has not taken them; "" if it has.
    struct Sent {
        std::string problem;
        bool worth_a_try = false;
        std::uint64_t refused = 0;
        /// How long the collector wants to be left alone before that.
        Duration wait{};
    };
    /// If the spans are worth another try: the pause that the collector asks for before it.
    std::optional<Duration> send(const std::vector<Span>& spans);
    Sent send_http(const Bytes& request);
    Sent send_grpc(const Bytes& request);

    TraceSettings settings_;
    TraceTable evaluations_;

    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Span> queue_;
    bool stopping_{false};
    // The thread's: the failure that was logged last, and the connection for gRPC.
    std::string problem_;
    std::unique_ptr<io::UnaryClient> grpc_;
    std::thread thread_;
};

/// A step under way; ends with the object at the latest. Does nothing where there is no trace.
class Step {
public:
    Step() = default;
    Step(const TraceContext& parent, std::string name, SpanKind kind = SpanKind::Internal);
    Step(Step&& other) noexcept : span_(std::exchange(other.span_, {})) {}
    Step& operator=(Step&& other) noexcept;
    ~Step() { end(); }

    /// For the steps that this one causes.
    const TraceContext& context() const { return span_.context; }
    void note(const char* key, std::string value);
    /// Something that happens now.
    void event(const char* name);
    void end(std::string error = {});
    /// It is not recorded.
    void discard() { span_ = {}; }

private:
    Span span_;
};

/// The trace of what this thread does just now.
TraceContext current_trace();
class TraceScope {
public:
    explicit TraceScope(const TraceContext& context);
    TraceScope(const TraceScope&) = delete;
    TraceScope& operator=(const TraceScope&) = delete;
    ~TraceScope();

private:
    TraceContext before_;
};

std::uint64_t new_span_id();

}  // namespace nl::telemetry
