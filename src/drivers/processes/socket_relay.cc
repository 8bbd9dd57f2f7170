#include "drivers/processes/socket_relay.h"

#include "drivers/processes/exec_input.h"
#include "io/process_handle.h"
#include "io/spawn.h"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <csignal>
#include <system_error>
#include <thread>

namespace nl::drivers {
namespace {

constexpr std::size_t kRelayReadBytes = 32U << 10;
constexpr std::size_t kRelayInputBytesMax = 4U << 20;
/// A program whose socket was closed has this long to delete its temporary file.
constexpr std::chrono::seconds kRelayedProgramExitTimeout{5};

/// Each direction has its own thread, because a peer may read only after it has written everything.
class SocketRelay final : public client::ExecProcess {
public:
    /// `child` is the process at the other end, or 0.
    SocketRelay(io::UniqueFd socket, pid_t child, client::ExecHandlers handlers)
        : socket_(std::move(socket)),
          child_(child),
          handlers_(std::move(handlers)),
          reader_([this] { relay_output(); }),
          writer_([this] { relay_input(); }) {}

    ~SocketRelay() override {
        if (open_directions_ > 0) {
            // A reset tells the peer that its input is incomplete.
            const linger reset{1, 0};
            ::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
        }
        SocketRelay::kill();
        reader_.join();
        writer_.join();
        socket_.reset();
        if (child_ != 0) {
            if (!io::ProcessHandle(child_).wait(kRelayedProgramExitTimeout)) {
                ::kill(child_, SIGKILL);
            }
            io::wait_for_child(child_);
        }
    }

    bool write(Bytes data) override { return is_broken_ || input_.add(std::move(data)); }
    void close_stdin() override { input_.close(); }
    void resize(std::int64_t /*rows*/, std::int64_t /*columns*/) override {}
    void kill() override {
        is_stopping_ = true;
        ::shutdown(socket_.get(), SHUT_RD);
        input_.wake();
    }

private:
    void relay_output() {
        while (true) {
            Bytes data(kRelayReadBytes, '\0');
            const ssize_t count = ::recv(socket_.get(), data.data(), data.size(), 0);
            if (is_stopping_) {
                return;
            }
            if (count > 0) {
                data.resize(static_cast<std::size_t>(count));
                handlers_.on_output(client::ExecOutput::Stdout, std::move(data));
            } else if (count == 0 && child_ == 0) {
                handlers_.on_output(client::ExecOutput::Stderr, "closed");
                break;
            } else if (count == 0 || errno != EINTR) {
                // No input can arrive any more.
                is_broken_ = is_broken_ || count < 0;
                input_.close();
                break;
            }
        }
        end_direction();
    }

    void relay_input() {
        while (!is_broken_ && !input_.take_end()) {
            std::array<pollfd, 2> waits{
                {{input_.news(), POLLIN, 0}, {input_.waits() ? socket_.get() : -1, POLLOUT, 0}}
            };
            ::poll(waits.data(), waits.size(), -1);
            input_.take_news();
            if (is_stopping_) {
                return;
            }
            input_.move_on([this](const char* data, std::size_t size) {
                const ssize_t count =
                    ::send(socket_.get(), data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
                if (count < 0 && errno != EAGAIN && errno != EINTR) {
                    is_broken_ = true;
                }
                return count;
            });
        }
        ::shutdown(socket_.get(), SHUT_WR);
        end_direction();
    }

    void end_direction() {
        if (--open_directions_ == 0) {
            handlers_.on_end(is_broken_ ? 1 : 0);
        }
    }

    io::UniqueFd socket_;
    const pid_t child_;
    const client::ExecHandlers handlers_;
    ExecInput input_{kRelayInputBytesMax};
    std::atomic<int> open_directions_{2};
    std::atomic<bool> is_broken_{false};
    std::atomic<bool> is_stopping_{false};
    std::thread reader_;
    std::thread writer_;
};

}  // namespace

std::unique_ptr<client::ExecProcess> relay_connection(
    io::UniqueFd socket, client::ExecHandlers handlers
) {
    return std::make_unique<SocketRelay>(std::move(socket), 0, std::move(handlers));
}

Result<std::unique_ptr<client::ExecProcess>> relay_own_program(
    const std::vector<std::string>& arguments, client::ExecHandlers handlers
) {
    const auto cannot_start = [](int number) {
        const std::string reason = std::generic_category().message(number);
        return fail(ErrorCode::Unavailable, "cannot start a process: {}", reason);
    };
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return cannot_start(errno);
    }
    io::UniqueFd own(ends[0]);
    const io::UniqueFd other(ends[1]);
    const auto child = io::spawn_process(
        "/proc/self/exe",
        arguments,
        {.environment = std::vector<std::string>(),
         .directory = "/",
         .input = other.get(),
         .output = other.get(),
         .errors = io::SpawnOptions::kDevNull,
         .close_other_fds = true,
         .new_process_group = true}
    );
    if (!child) {
        return cannot_start(child.error());
    }
    return std::make_unique<SocketRelay>(std::move(own), *child, std::move(handlers));
}

}  // namespace nl::drivers
