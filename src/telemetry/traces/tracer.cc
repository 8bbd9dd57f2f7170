#include "telemetry/traces/tracer.h"

#include "base/backoff.h"
#include "base/letters.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/files.h"
#include "io/http/client.h"
#include "io/log.h"
#include "telemetry/registry.h"
#include "telemetry/traces/otlp_response.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iterator>

namespace nl::telemetry {
namespace {

/// The maximum backoff while the collector is unreachable.
constexpr Duration kRetryMax = minutes(1);
/// The longest pause that a collector may ask for.
constexpr Duration kCollectorRetryAfterMax = minutes(5);

std::atomic<Tracer*> g_active{nullptr};

TraceContext& thread_trace() {
    thread_local TraceContext context;
    return context;
}

Rng& thread_rng() {
    thread_local Rng rng(io::random_seed());
    return rng;
}

constexpr const char* kExportMethod = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
constexpr std::size_t kPemBytesMax = std::size_t{1} << 20;

}  // namespace

void TraceTable::put(const Uuid& id, const Entry& entry) {
    const std::lock_guard lock(mutex_);
    if (!known_.emplace(id, entry).second) {
        return;
    }
    order_.push_back(id);
    if (order_.size() > kKnownMax) {
        known_.erase(order_.front());
        order_.pop_front();
    }
}

TraceTable::Entry TraceTable::find(const Uuid& id) const {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    return found == known_.end() ? Entry{} : found->second;
}

Tracer* Tracer::active() {
    return g_active.load(std::memory_order_acquire);
}

void Tracer::start(TraceSettings settings) {
    // Kept until exit, because other threads may still use it after stop().
    static std::unique_ptr<Tracer> held;
    held = std::make_unique<Tracer>(std::move(settings));
    g_active.store(held.get(), std::memory_order_release);
}

void Tracer::stop() {
    Tracer* tracer = g_active.exchange(nullptr);
    if (tracer == nullptr) {
        return;
    }
    {
        const std::lock_guard lock(tracer->mutex_);
        tracer->stopping_ = true;
    }
    tracer->changed_.notify_all();
    tracer->thread_.join();
}

Tracer::Tracer(TraceSettings settings) : settings_(std::move(settings)) {
    thread_ = std::thread([this] { run(); });
}

Tracer::~Tracer() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    if (thread_.joinable()) {
        thread_.join();
    }
}

TraceContext Tracer::admit(std::string_view header, bool begins) const {
    if (const TraceContext caller = TraceContext::parse(header);
        caller && settings_.follow_caller) {
        return caller.sampled ? caller : TraceContext{};
    } else if (!caller && !begins) {
        return {};
    } else {
        TraceContext out = caller;
        if (!caller) {
            out = {.trace_high = thread_rng().next(), .trace_low = thread_rng().next()};
        }
        // Sample by trace ID, so that all agents with the same ratio agree.
        constexpr double kIds = 9223372036854775808.0;  // 2^63
        out.sampled = static_cast<double>(out.trace_low >> 1) < settings_.ratio * kIds;
        return out.sampled ? out : TraceContext{};
    }
}

void Tracer::add(Span span) {
    static Counter& dropped = registry().counter("nomad.traces.spans_dropped");
    bool is_full_batch = false;
    {
        const std::lock_guard lock(mutex_);
        if (queue_.size() >= settings_.queue_max) {
            dropped.add();
            return;
        }
        queue_.push_back(std::move(span));
        is_full_batch = queue_.size() == settings_.batch_max;
    }
    if (is_full_batch) {
        changed_.notify_one();
    }
}

void Tracer::run() {
    Duration wait = settings_.delay;
    std::vector<Span> batch;
    std::unique_lock lock(mutex_);
    while (true) {
        const bool failed = !batch.empty();
        changed_.wait_for(lock, std::chrono::nanoseconds(wait.ns), [&] {
            return stopping_ || (!failed && queue_.size() >= settings_.batch_max);
        });
        const bool last = stopping_;
        if (batch.empty()) {
            const auto count = std::min(queue_.size(), settings_.batch_max);
            const auto end = queue_.begin() + static_cast<std::ptrdiff_t>(count);
            batch.assign(std::move_iterator(queue_.begin()), std::move_iterator(end));
            queue_.erase(queue_.begin(), end);
        }
        if (!batch.empty()) {
            lock.unlock();
            const std::optional<Duration> asked = send(batch);
            lock.lock();
            if (!asked) {
                batch.clear();
                wait = settings_.delay;
            } else {
                wait = std::max(
                    Backoff{settings_.delay, kRetryMax}.after(wait),
                    std::min(*asked, kCollectorRetryAfterMax)
                );
            }
        }
        if (last && (queue_.empty() || !batch.empty())) {
            return;
        }
    }
}

std::optional<Duration> Tracer::send(const std::vector<Span>& spans) {
    static Counter& sent = registry().counter("nomad.traces.spans_sent");
    static Counter& refused = registry().counter("nomad.traces.spans_refused");
    const Bytes request = encode_spans(settings_.resource, spans);
    Sent response = settings_.grpc ? send_grpc(request) : send_http(request);
    if (response.retryable) {
        response.refused = 0;
    } else if (!response.problem.empty()) {
        response.refused = spans.size();
    } else if (response.refused > 0) {
        response.refused = std::min<std::uint64_t>(response.refused, spans.size());
        response.problem = "the collector rejected some spans";
    }
    refused.add(response.refused);
    if (!response.retryable) {
        sent.add(spans.size() - response.refused);
    }
    if (response.problem != problem_) {
        if (response.problem.empty()) {
            io::log_info("traces", "trace export to {} resumed", settings_.address);
        } else {
            io::log_warn(
                "traces", "failed to export traces to {}: {}", settings_.address, response.problem
            );
        }
        problem_ = std::move(response.problem);
    }
    return response.retryable ? std::optional(response.wait) : std::nullopt;
}

Tracer::Sent Tracer::send_http(const Bytes& spans) {
    io::http::ClientOptions options;
    options.address = settings_.address;
    options.connect_timeout = settings_.timeout;
    options.body_bytes_max = std::size_t{1} << 20;
    options.tls.ca_file = settings_.ca_file;
    options.tls.cert_file = settings_.cert_file;
    options.tls.key_file = settings_.key_file;
    io::http::ClientRequest request{
        .method = "POST",
        .target = settings_.path,
        .headers = {{"content-type", "application/x-protobuf"}},
        .body = spans,
        .timeout = settings_.timeout
    };
    for (const auto& [name, value] : settings_.headers) {
        request.headers.push_back({name, value});
    }
    auto client = io::http::HttpClient::open(std::move(options));
    if (!client) {
        return {.problem = client.error().message};
    }
    const auto response = (*client)->send(request);
    if (!response) {
        return {.problem = response.error().message, .retryable = true};
    }
    const request::ResponseClass answered = classify_otlp_http(response->status);
    if (answered != request::ResponseClass::Done) {
        const auto wait =
            std::ranges::find(response->headers, "retry-after", &request::NameValue::name);
        return {
            .problem = fmt::format("HTTP status {}", response->status),
            .retryable = request::is_retryable_response(answered),
            .wait = wait == response->headers.end()
                        ? Duration{}
                        : request::retry_after(wait->value, io::wall_now())
        };
    }
    return {.problem = {}, .retryable = false, .refused = rejected_items(response->body)};
}

Tracer::Sent Tracer::send_grpc(const Bytes& request) {
    if (grpc_ == nullptr) {
        const bool tls = settings_.address.starts_with("https://");
        io::UnaryClient::Options options{
            .address = settings_.address.substr(settings_.address.find("://") + 3), .tls = tls
        };
        for (const auto& [file, to] :
             {std::pair{&settings_.ca_file, &options.ca},
              std::pair{&settings_.cert_file, &options.certificate},
              std::pair{&settings_.key_file, &options.key}}) {
            if (!file->empty()) {
                auto text = io::read_file(*file, kPemBytesMax);
                if (!text) {
                    return {.problem = text.error().message, .retryable = true};
                }
                *to = std::move(*text);
            }
        }
        for (const auto& [name, value] : settings_.headers) {
            options.metadata.emplace_back(lower_case(name), value);
        }
        grpc_ = std::make_unique<io::UnaryClient>(std::move(options));
    }
    io::UnaryClient::Answer response = grpc_->call(kExportMethod, request, settings_.timeout);
    if (response.status != 0) {
        return {
            .problem = fmt::format("{} (gRPC status {})", response.problem, response.status),
            .retryable = request::is_retryable_response(classify_otlp_grpc(response.status))
        };
    }
    return {.problem = {}, .retryable = false, .refused = rejected_items(response.message)};
}

Step::Step(const TraceContext& parent, std::string name, SpanKind kind) {
    if (!parent.sampled || Tracer::active() == nullptr) {
        return;
    }
    span_.context = parent;
    span_.context.span = new_span_id();
    span_.parent = parent.span;
    span_.name = std::move(name);
    span_.kind = kind;
    span_.begun = io::wall_now();
}

Step& Step::operator=(Step&& other) noexcept {
    if (this != &other) {
        end();
        span_ = std::exchange(other.span_, {});
    }
    return *this;
}

void Step::note(const char* key, std::string value) {
    if (span_.context) {
        span_.attributes[key] = std::move(value);
    }
}

void Step::event(const char* name) {
    if (span_.context) {
        span_.events.push_back({io::wall_now(), name});
    }
}

void Step::end(std::string error) {
    if (!span_.context) {
        return;
    }
    span_.ended = io::wall_now();
    span_.error = std::move(error);
    if (Tracer* tracer = Tracer::active()) {
        tracer->add(std::move(span_));
    }
    span_ = {};
}

TraceContext current_trace() {
    return thread_trace();
}

TraceScope::TraceScope(const TraceContext& context) : before_(thread_trace()) {
    thread_trace() = context;
}

TraceScope::~TraceScope() {
    thread_trace() = before_;
}

std::uint64_t new_span_id() {
    return std::max<std::uint64_t>(1, thread_rng().next());
}

}  // namespace nl::telemetry
