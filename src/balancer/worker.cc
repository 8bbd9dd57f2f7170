#include "balancer/worker.h"

#include "balancer/session.h"
#include "crypto/hash.h"
#include "io/clock.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

namespace nl::balancer {

Worker::Worker(Shared& shared, int number)
    : shared_(shared),
      table_(std::make_shared<const routing::Table>()),
      next_turn_(static_cast<std::size_t>(number)),
      reactor_(fmt::format("proxy-{}", number), io::peer::Reactor::Turns::Usual) {}

void Worker::start() {
    reactor_.run_at(io::now() + kSweepEvery, [this] { sweep(); });
}

void Worker::take(int fd, Entrypoint entrypoint, std::string client) {
    const auto begin = [this, fd, entrypoint, from = std::move(client)] {
        std::unique_ptr<io::peer::Stream> stream;
        const SSL* tls = nullptr;
        if (entrypoint.is_tls) {
            if (io::peer::SslHandle ssl = shared_.certificates.for_connection()) {
                tls = ssl.get();
                stream = io::peer::Stream::encrypted(fd, std::move(ssl));
            }
        } else {
            stream = io::peer::Stream::plain(fd);
        }
        if (!stream || is_stopped_) {
            if (!stream) {
                ::close(fd);
            }
            shared_.connections.leave(from);
            return;
        }
        add_session(
            std::move(stream),
            {from, entrypoint.is_tls, shared_.is_trusted(from)},
            entrypoint.tcp_port
        )
            ->start(tls);
    };
    if (reactor_.is_own_thread()) {
        begin();
    } else {
        reactor_.post(begin);
    }
}

std::shared_ptr<Session> Worker::add_session(
    std::unique_ptr<io::peer::Stream> stream, Caller caller, std::int64_t tcp_port
) {
    const Entrypoint entrypoint{caller.is_tls, tcp_port};
    auto session =
        std::make_shared<Session>(*this, std::move(stream), entrypoint, std::move(caller));
    sessions_.emplace(session.get(), session);
    return session;
}

void Worker::publish(
    std::shared_ptr<const routing::Table> table, std::shared_ptr<const Meters> meters
) {
    reactor_.post([this, next = std::move(table), counts = std::move(meters)] {
        use(*next, *counts);
        table_ = next;
        retry_selection();
    });
}

void Worker::use(const routing::Table& table, const Meters& meters) {
    for (const auto& [target, known] : backends_) {
        known->is_listed = false;
    }
    std::vector<std::shared_ptr<ServiceView>> views;
    for (const routing::Entry& entry : table.entries()) {
        auto view = std::make_shared<ServiceView>();
        view->entry = entry;
        for (const routing::Target& target : entry.targets) {
            view->backends.push_back(backend(target));
            view->backends.back()->is_listed = true;
        }
        // These stay unlisted, because an idle connection would delay their shutdown.
        for (const routing::Target& target : entry.other_versions) {
            view->other_versions.push_back(backend(target));
        }
        if (entry.options) {
            for (const std::string& text : entry.options->allow_ips) {
                if (const auto network = Network::parse(text)) {
                    view->allowed.push_back(*network);
                }
            }
        }
        // Workers that all began with the first instance would favour it.
        view->turn = next_turn_++;
        if (const auto meter = meters.find(entry.owner); meter != meters.end()) {
            view->meter = meter->second;
        }
        views.push_back(std::move(view));
    }
    views_ = std::move(views);
    for (auto known = backends_.begin(); known != backends_.end();) {
        if (known->second->is_listed) {
            ++known;
            continue;
        }
        // Requests in flight finish on their existing connections.
        known->second->drop_idle();
        known = backends_.erase(known);
    }
}

std::shared_ptr<Backend> Worker::backend(const routing::Target& target) {
    std::shared_ptr<Backend>& found = backends_[target];
    if (found) {
        return found;
    }
    found = std::make_shared<Backend>();
    found->target = target;
    const bool is_v6 = target.address.find(':') != std::string::npos;
    const std::string address = is_v6 ? fmt::format("[{}]:{}", target.address, target.port)
                                      : fmt::format("{}:{}", target.address, target.port);
    found->sticky_id = hex_encode(crypto::sha256(address).substr(0, 8));
    // Numeric addresses resolve immediately. A name lookup may outlive the worker.
    const auto made = found;
    io::peer::resolve_async(
        address,
        [made, address, worker = weak_from_this()](const auto& resolved) {
            const auto self = worker.lock();
            if (!resolved || !self) {
                return;
            }
            if (may_connect(resolved->front(), made->target.is_local)) {
                const auto set = [made, at = resolved->front()] { made->address = at; };
                if (self->reactor_.is_own_thread()) {
                    set();
                } else {
                    self->reactor_.post(set);
                }
            } else if (const auto& warn = self->shared_.options.warn) {
                warn(fmt::format(
                    "not routing requests to the instance at {}: it is another node's loopback "
                    "address, or an address that services may not use",
                    address
                ));
            }
        }
    );
    return found;
}

std::shared_ptr<ServiceView> Worker::find(std::string_view host, std::string_view path) const {
    const int at = table_->find(host, path);
    return at < 0 ? nullptr : views_[static_cast<std::size_t>(at)];
}

std::shared_ptr<ServiceView> Worker::find_port(std::int64_t port) const {
    const int at = table_->find_port(port);
    return at < 0 ? nullptr : views_[static_cast<std::size_t>(at)];
}

std::shared_ptr<Backend> Worker::pick(ServiceView& view, const std::vector<const Backend*>& tried) {
    std::vector<const routing::Load*> loads;
    loads.reserve(view.backends.size());
    for (const auto& one : view.backends) {
        const bool was_tried = std::ranges::find(tried, one.get()) != tried.end();
        loads.push_back(was_tried ? nullptr : &one->load);
    }
    const int at = routing::choose(loads, view.turn, io::now());
    if (at < 0) {
        return nullptr;
    }
    view.turn = static_cast<std::size_t>(at) + 1;
    return view.backends[static_cast<std::size_t>(at)];
}

void Worker::await_instance(const std::shared_ptr<Session>& session) {
    waiting_.push_back(session);
}

void Worker::retry_selection() {
    for (const auto& waiting : std::exchange(waiting_, {})) {
        if (const auto session = waiting.lock()) {
            session->retry_selection();
        }
    }
}

void Worker::forget(const Session& session) {
    sessions_.erase(&session);
}

void Worker::sweep() {
    const Instant reached = io::now();
    std::vector<std::shared_ptr<Session>> all;
    all.reserve(sessions_.size());
    for (const auto& [key, session] : sessions_) {
        all.push_back(session);
    }
    for (const auto& session : all) {
        session->sweep(reached);
    }
    retry_selection();
    for (const auto& [target, known] : backends_) {
        known->drop_idle_since(reached - Backend::kIdleTime);
    }
    reactor_.run_at(reached + kSweepEvery, [this] { sweep(); });
}

void Worker::drain() {
    reactor_.post([this] {
        std::vector<std::shared_ptr<Session>> all;
        for (const auto& [key, session] : sessions_) {
            all.push_back(session);
        }
        for (const auto& session : all) {
            session->drain();
        }
    });
}

bool Worker::is_empty() {
    bool out = false;
    reactor_.run_and_wait([&] { out = sessions_.empty(); });
    return out;
}

void Worker::stop() {
    reactor_.run_and_wait([this] {
        is_stopped_ = true;
        while (!sessions_.empty()) {
            const auto session = sessions_.begin()->second;
            session->close();
        }
        for (const auto& [target, known] : backends_) {
            known->drop_idle();
        }
        waiting_.clear();
    });
}

}  // namespace nl::balancer
