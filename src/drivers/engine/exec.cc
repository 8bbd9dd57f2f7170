#include "drivers/engine/exec.h"

#include "base/value_access.h"
#include "drivers/processes/exec_input.h"
#include "model/task_input.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace nl::drivers {
namespace {

constexpr Duration kExecCallTimeout = seconds(30);
constexpr std::size_t kExecFrameHeader = 8;

class EngineExec final : public client::ExecProcess {
public:
    EngineExec(
        const EngineClient& engine,
        std::string id,
        bool tty,
        EngineStream stream,
        client::ExecHandlers handlers
    )
        : engine_(engine),
          id_(std::move(id)),
          tty_(tty),
          relay_(std::move(stream.relay)),
          fd_(stream.fd),
          buffer_(std::move(stream.rest)),
          handlers_(std::move(handlers)) {
        ::fcntl(fd_, F_SETFL, O_NONBLOCK);
        thread_ = std::thread([this] { run(); });
    }
    ~EngineExec() override {
        {
            const std::scoped_lock lock(mutex_);
            stopping_ = true;
        }
        input_.wake();
        thread_.join();
        ::close(fd_);
    }

    bool write(Bytes data) override { return input_.add(std::move(data)); }
    void close_stdin() override { input_.close(); }
    void resize(std::int64_t rows, std::int64_t columns) override {
        {
            const std::scoped_lock lock(mutex_);
            rows_ = rows;
            columns_ = columns;
            resize_ = true;
        }
        input_.wake();
    }
    void kill() override {
        // Engines have no call that ends a program beside a task; without its ends it gets SIGHUP
        // or SIGPIPE as a terminal that is hung up gives it.
        {
            const std::scoped_lock lock(mutex_);
            stopping_ = true;
        }
        input_.wake();
    }

private:
    void run() {
        deliver();
        bool open = true;
        while (open) {
            {
                const std::scoped_lock lock(mutex_);
                if (stopping_) {
                    ::shutdown(fd_, SHUT_RDWR);
                    break;
                }
            }
            pollfd items[2] = {
                {fd_, static_cast<short>(POLLIN | (input_.waits() ? POLLOUT : 0)), 0},
                {input_.news(), POLLIN, 0}
            };
            ::poll(items, 2, -1);
            if (items[1].revents != 0) {
                input_.take_news();
                resize_now();
            }
            write_some();
            if (items[0].revents != 0) {
                char bytes[32768];
                const ssize_t n = ::recv(fd_, bytes, sizeof bytes, 0);
                if (n > 0) {
                    buffer_.append(bytes, static_cast<std::size_t>(n));
                    deliver();
                } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
                    open = false;
                }
            }
        }
        finish();
    }

    void resize_now() {
        std::int64_t rows = 0;
        std::int64_t columns = 0;
        {
            const std::scoped_lock lock(mutex_);
            if (!std::exchange(resize_, false)) {
                return;
            }
            rows = rows_;
            columns = columns_;
        }
        static_cast<void>(engine_.call(
            "POST",
            fmt::format("/exec/{}/resize?h={}&w={}", id_, rows, columns),
            {},
            kExecCallTimeout
        ));
    }

    void write_some() {
        input_.move_on([this](const char* data, std::size_t size) {
            return ::send(fd_, data, size, MSG_NOSIGNAL);
        });
        if (!input_.take_end()) {
            return;
        }
        if (!tty_) {
            ::shutdown(fd_, SHUT_WR);
            return;
        }
        // The engine would take a closed input for a detached terminal, and drop the output. A
        // terminal's input ends with Ctrl-D, of which the first may only end an unfinished line.
        input_.add("\x04\x04");
    }

    void deliver() {
        if (tty_) {
            if (!buffer_.empty()) {
                handlers_.on_output(client::ExecOutput::Stdout, std::exchange(buffer_, {}));
            }
            return;
        }
        std::size_t used = 0;
        while (buffer_.size() - used >= kExecFrameHeader) {
            std::size_t length = 0;
            for (std::size_t i = 4; i < kExecFrameHeader; ++i) {
                length = length << 8 | static_cast<unsigned char>(buffer_[used + i]);
            }
            if (buffer_.size() - used < kExecFrameHeader + length) {
                break;
            }
            const bool error = buffer_[used] == 2;
            handlers_.on_output(
                error ? client::ExecOutput::Stderr : client::ExecOutput::Stdout,
                buffer_.substr(used + kExecFrameHeader, length)
            );
            used += kExecFrameHeader + length;
        }
        buffer_.erase(0, used);
    }

    void finish() {
        bool told = true;
        {
            const std::scoped_lock lock(mutex_);
            told = !stopping_;
        }
        Result<std::int64_t> code = fail(ErrorCode::Cancelled, "the command was cancelled");
        if (told && id_.empty()) {
            code = 0;
        } else if (told) {
            const auto about = engine_.call("GET", "/exec/" + id_ + "/json", {}, kExecCallTimeout);
            const Value::Map* map = about ? about->as_map() : nullptr;
            const auto at = map != nullptr ? map->find("ExitCode") : Value::Map::const_iterator{};
            if (!about) {
                code = std::unexpected(about.error());
            } else if (map != nullptr && at != map->end() && at->second.as_int() != nullptr) {
                code = *at->second.as_int();
            } else {
                code = fail(ErrorCode::Unavailable, "the container engine did not report an exit code");
            }
        }
        handlers_.on_end(std::move(code));
    }

    EngineClient engine_;
    /// Empty if the stream is the container's own.
    std::string id_;
    bool tty_;
    std::shared_ptr<void> relay_;
    int fd_;
    std::string buffer_;
    client::ExecHandlers handlers_;
    ExecInput input_{kEngineExecInputMax};
    std::mutex mutex_;
    bool resize_ = false;
    std::int64_t rows_ = 0;
    std::int64_t columns_ = 0;
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace

std::unique_ptr<client::ExecProcess> relay_engine_stream(
    const EngineClient& engine, EngineStream stream, client::ExecHandlers handlers
) {
    return std::make_unique<EngineExec>(engine, "", false, std::move(stream), std::move(handlers));
}

Result<std::unique_ptr<client::ExecProcess>> start_engine_exec(
    const EngineClient& engine,
    const std::string& container,
    const client::ExecSpec& spec,
    client::ExecHandlers handlers
) {
    if (spec.command.empty()) {
        return fail(ErrorCode::InvalidArgument, "a command is required");
    }
    if (spec.command.front() == model::kTaskInputCommand) {
        NL_TRY(
            EngineStream input,
            engine.hijack(
                {.method = "POST", .target = "/containers/" + container + "/attach?stream=1&stdin=1"},
                kExecCallTimeout
            )
        );
        return relay_engine_stream(engine, std::move(input), std::move(handlers));
    }
    Value::List command;
    for (const std::string& word : spec.command) {
        command.push_back(word);
    }
    NL_TRY(
        const Value made,
        engine.call(
            "POST",
            "/containers/" + container + "/exec",
            Value::Map{
                {"AttachStdin", true},
                {"AttachStdout", true},
                {"AttachStderr", true},
                {"Tty", spec.tty},
                {"Cmd", std::move(command)}
            },
            kExecCallTimeout
        )
    );
    const std::string id = text_at(made, {"Id"});
    NL_TRY(
        EngineStream stream,
        engine.hijack(
            {.method = "POST",
             .target = "/exec/" + id + "/start",
             .body = wire::write_json(Value::Map{{"Detach", false}, {"Tty", spec.tty}})},
            kExecCallTimeout
        )
    );
    auto out =
        std::make_unique<EngineExec>(engine, id, spec.tty, std::move(stream), std::move(handlers));
    if (spec.tty && spec.rows > 0) {
        out->resize(spec.rows, spec.columns);
    }
    return out;
}

}  // namespace nl::drivers
