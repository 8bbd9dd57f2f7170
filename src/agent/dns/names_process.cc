#include "agent/dns/names_process.h"

#include "agent/dns/name_server.h"
#include "agent/dns/names_handover.h"
#include "io/clock.h"
#include "io/frame_socket.h"
#include "io/peer/reactor.h"
#include "supervisor/service_group.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <future>
#include <map>
#include <memory>
#include <utility>

namespace nl::agent {
namespace {

/// How long to wait for the agent to reconnect, without and with running containers.
constexpr Duration kIdleWait = seconds(30);
constexpr Duration kOrphanWait = hours(24 * 7);
constexpr Duration kCountsEvery = seconds(1);
/// How long forwarded queries may take to finish after a handover.
constexpr Duration kNamesHandoverGrace = seconds(2);

class NamesProcess final : public io::peer::Reactor::Watcher,
                           public std::enable_shared_from_this<NamesProcess> {
public:
    NamesProcess(std::string directory, int lock, int listener)
        : directory_(std::move(directory)), lock_(lock), listener_(listener) {}

    bool has_handed_over() const { return has_handed_over_; }

    /// Returns when the process should exit.
    void run(const std::optional<NamesHandover>& inherited) {
        reactor_.run_and_wait([&] {
            if (inherited) {
                take_over(*inherited);
            }
            listener_watch_ = reactor_.watch(listener_, shared_from_this());
            wait_for_agent();
            report();
        });
        ended_.get_future().wait();
        reactor_.run_and_wait([this] {
            reactor_.cancel(leave_timer_);
            reactor_.cancel(report_timer_);
            if (agent_) {
                agent_->close();
            }
            server_.reset();
        });
    }

    void on_ready(std::uint32_t) override {
        while (true) {
            const int fd = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
            if (fd < 0) {
                return;
            }
            // A new agent connection replaces the previous one.
            if (agent_) {
                agent_->close();
                fail_remote_queries();
            }
            ucred peer{};
            socklen_t size = sizeof peer;
            agent_pid_ =
                ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 ? peer.pid : 0;
            agent_ = io::FrameSocket::start(
                reactor_,
                fd,
                {.on_frame = [this](BytesView frame) { handle(frame); },
                 .on_closed =
                     [this] {
                         agent_.reset();
                         fail_remote_queries();
                         if (server_) {
                             server_->on_agent_disconnected();
                         }
                         wait_for_agent();
                     }}
            );
        }
    }

private:
    void end() {
        if (!std::exchange(ending_, true)) {
            ended_.set_value();
        }
    }

    void send(const FromNames& message) {
        if (agent_) {
            agent_->send(encode(message));
        }
    }

    void wait_for_agent() {
        reactor_.cancel(leave_timer_);
        const Duration time = has_handed_over_                       ? kNamesHandoverGrace
                              : server_ && server_->has_containers() ? kOrphanWait
                                                                     : kIdleWait;
        leave_timer_ = reactor_.run_at(io::now() + time, [this] {
            leave_timer_ = 0;
            end();
        });
    }

    void handle(BytesView frame) {
        if (has_handed_over_) {
            return;
        }
        auto message = decode<ToNames>(frame);
        if (!message || message->end) {
            end();
            return;
        }
        journal_.record(*message);
        if (message->setup) {
            set_up(std::move(*message->setup));
        }
        if (!server_) {
            return;
        }
        if (message->service) {
            server_->set_service(*message->service);
        }
        if (message->condition) {
            server_->set_condition(*message->condition);
        }
        if (message->network) {
            if (const auto set = server_->set_network(*message->network); !set) {
                std::fprintf(stderr, "name server: %s\n", set.error().message.c_str());
            }
        }
        if (message->alloc) {
            server_->set_alloc(*message->alloc);
        }
        if (message->foreign) {
            answer_foreign(std::move(*message->foreign));
        }
    }

    void create_server(NamesSetup setup) {
        server_ = std::make_unique<NameServer>(
            reactor_,
            std::move(setup),
            NameServer::Handlers{
                .follow =
                    [this] {
                        FromNames message;
                        message.follow = true;
                        send(message);
                    },
                .query_region = [this](
                                    const dns::Zone::Foreign& service, auto done
                                ) { query_remote_service(service, std::move(done)); }
            }
        );
    }

    /// No query is read before this returns, because it runs on the reactor's thread.
    void take_over(const NamesHandover& handover) {
        create_server(handover.setup);
        server_->inherit(handover);
        ready_ = server_->open();
        server_->on_agent_connected();
        for (const std::string& message : handover.messages) {
            handle(message);
        }
        server_->close_inherited();
        server_->on_agent_disconnected();
    }

    /// Returns false if the agent has to start a new process after this one has exited.
    bool hand_over(const NamesSetup& setup) {
        NamesSetup upgraded = server_->setup();
        upgraded.program = setup.program;
        if (!(upgraded == setup)) {
            return false;
        }
        const NamesHandover handover{
            setup, lock_, server_->stop_reading(), journal_.messages(), server_->follows()
        };
        if (const auto started = start_names_successor(agent_pid_, directory_, handover);
            !started) {
            std::fprintf(stderr, "name server: %s\n", started.error().message.c_str());
            return false;
        }
        has_handed_over_ = true;
        reactor_.unwatch(listener_, listener_watch_);
        ::close(listener_);
        ::close(lock_);
        // The agent then connects to the successor.
        reactor_.post([this] {
            if (agent_) {
                std::exchange(agent_, nullptr)->close();
            }
            fail_remote_queries();
        });
        wait_for_agent();
        return true;
    }

    void set_up(NamesSetup setup) {
        reactor_.cancel(std::exchange(leave_timer_, 0));
        if (server_ && !(server_->setup() == setup)) {
            if (!hand_over(setup)) {
                end();
            }
            return;
        }
        if (!server_) {
            create_server(std::move(setup));
            ready_ = server_->open();
        }
        server_->on_agent_connected();
        told_ = {};
        FromNames message;
        message.ready = ready_;
        message.follow = server_->follows();
        send(message);
    }

    /// Opens the listeners whose ports have become free.
    void retry_listeners() {
        if (NamesReady now = server_->open(); now.warnings.size() < ready_.warnings.size()) {
            ready_ = std::move(now);
            FromNames message;
            message.ready = ready_;
            send(message);
        }
    }

    using Done = std::function<void(RegionNames::Instances)>;

    void query_remote_service(const dns::Zone::Foreign& service, Done done) {
        if (!agent_) {
            done(fail(ErrorCode::Unavailable, "this node's agent is unreachable"));
            return;
        }
        foreign_[{service.region, service.namespace_, service.service}] = std::move(done);
        FromNames message;
        message.foreign = NamesForeign{
            .region = service.region, .namespace_ = service.namespace_, .service = service.service
        };
        send(message);
    }

    /// Fails pending cross-region lookups after the agent disconnects.
    void fail_remote_queries() {
        for (const auto& [service, done] : std::exchange(foreign_, {})) {
            done(fail(ErrorCode::Unavailable, "this node's agent is unreachable"));
        }
    }

    void answer_foreign(NamesForeign response) {
        auto asked = foreign_.extract({response.region, response.namespace_, response.service});
        if (asked.empty()) {
            return;
        }
        if (response.problem.empty()) {
            asked.mapped()(std::move(response.healthy));
        } else {
            asked.mapped()(std::unexpected(Error{ErrorCode::Unavailable, response.problem}));
        }
    }

    /// Retries the listeners, and sends the counters if they have changed.
    void report() {
        if (server_ && agent_ && !has_handed_over_ && !ready_.warnings.empty()) {
            retry_listeners();
        }
        if (server_ && agent_) {
            if (NamesCounts counts = server_->counts(); !(counts == told_)) {
                FromNames message;
                message.counts = counts;
                told_ = std::move(counts);
                send(message);
            }
        }
        report_timer_ = reactor_.run_at(io::now() + kCountsEvery, [this] { report(); });
    }

    const std::string directory_;
    const int lock_;
    const int listener_;
    io::peer::Reactor::WatchId listener_watch_{0};
    pid_t agent_pid_{0};
    NamesJournal journal_;
    bool has_handed_over_{false};
    std::promise<void> ended_;
    bool ending_{false};
    std::unique_ptr<NameServer> server_;
    NamesReady ready_;
    NamesCounts told_;
    std::shared_ptr<io::FrameSocket> agent_;
    std::map<std::tuple<std::string, std::string, std::string>, Done> foreign_;
    io::peer::Reactor::TimerId leave_timer_{0};
    io::peer::Reactor::TimerId report_timer_{0};
    io::peer::Reactor reactor_{"dns"};
};

int complain(const char* what) {
    std::fprintf(stderr, "name server: %s: %s\n", what, std::strerror(errno));
    return 1;
}

}  // namespace

int run_names_process(const std::string& directory) {
    std::signal(SIGPIPE, SIG_IGN);
    ::prctl(PR_SET_NAME, "nl-names");
    supervisor::leave_service_cgroup();
    if (::chdir(directory.c_str()) != 0) {
        return complain(directory.c_str());
    }
    // The lock ensures that the previous process has released its ports.
    const std::optional<NamesHandover> inherited = inherited_names();
    const int lock = inherited ? static_cast<int>(inherited->lock)
                               : ::open("lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0 || ::flock(lock, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? 0 : complain("lock");
    }
    ::unlink(kNamesSocket);
    const int listener = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::strncpy(address.sun_path, kNamesSocket, sizeof address.sun_path - 1);
    ::umask(0177);
    if (listener < 0 ||
        ::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::listen(listener, 8) != 0) {
        return complain(kNamesSocket);
    }
    std::error_code ignored;
    const auto process = std::make_shared<NamesProcess>(
        std::filesystem::current_path(ignored).string(), lock, listener
    );
    process->run(inherited);
    if (!process->has_handed_over()) {
        ::unlink(kNamesSocket);
    }
    // Skip destructors, because reactor threads may still hold a reference.
    std::fflush(stderr);
    ::_exit(0);
}

}  // namespace nl::agent
