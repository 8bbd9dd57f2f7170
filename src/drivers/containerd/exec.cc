#include "drivers/containerd/exec.h"

#include "drivers/containerd/runtime_messages.h"
#include "drivers/oci/oci_files.h"
#include "drivers/processes/exec_input.h"
#include "io/clock.h"
#include "io/files.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <mutex>
#include <optional>
#include <thread>

namespace nl::drivers {
namespace {

constexpr std::size_t kCtrExecInputMax = std::size_t{1} << 20;
/// After its end, how long what it wrote may still come; what it left behind may hold the ends for
/// ever.
constexpr int kCtrExecDrainMs = 1000;
constexpr std::string_view kExecFolder = "exec-";

/// What the wait for its end needs, which may outlive everything else.
struct CtrExecEnd {
    ExecInput input{kCtrExecInputMax};
    std::mutex mutex;
    std::optional<Result<std::int64_t>> code;
};

class ContainerdExec final : public client::ExecProcess {
public:
    struct Ends {
        int in{-1};
        int out{-1};
        int err{-1};
    };
    ContainerdExec(
        std::shared_ptr<ContainerdApi> api,
        std::string container,
        std::string exec,
        std::string folder,
        Ends ends,
        client::ExecHandlers handlers
    )
        : api_(std::move(api)),
          container_(std::move(container)),
          exec_(std::move(exec)),
          folder_(std::move(folder)),
          ends_(ends),
          handlers_(std::move(handlers)),
          end_(std::make_shared<CtrExecEnd>()) {
        ctr::ProcessId id;
        id.set_container_id(container_);
        id.set_exec_id(exec_);
        api_->raw().start(
            containerd_method("Tasks/Wait"),
            id.SerializeAsString(),
            [end = end_](Result<Bytes> answer) {
                ctr::Exit exit;
                const std::scoped_lock lock(end->mutex);
                if (!answer) {
                    end->code = std::unexpected(std::move(answer.error()));
                } else {
                    exit.ParseFromString(*answer);
                    end->code = std::int64_t{exit.exit_status()};
                }
                end->input.wake();
            }
        );
        thread_ = std::thread([this] { run(); });
    }
    ~ContainerdExec() override {
        stopping_ = true;
        end_->input.wake();
        thread_.join();
        for (const int fd : {ends_.in, ends_.out, ends_.err}) {
            if (fd >= 0) {
                ::close(fd);
            }
        }
    }

    bool write(Bytes data) override { return end_->input.add(std::move(data)); }
    void close_stdin() override { end_->input.close(); }
    void resize(std::int64_t rows, std::int64_t columns) override {
        ctr::ResizePty size;
        size.set_container_id(container_);
        size.set_exec_id(exec_);
        size.set_height(static_cast<std::uint32_t>(std::clamp<std::int64_t>(rows, 1, 10000)));
        size.set_width(static_cast<std::uint32_t>(std::clamp<std::int64_t>(columns, 1, 10000)));
        api_->raw().start(
            containerd_method("Tasks/ResizePty"), size.SerializeAsString(), [](const auto&) {}
        );
    }
    void kill() override {
        ctr::Kill kill;
        kill.set_container_id(container_);
        kill.set_exec_id(exec_);
        kill.set_signal(SIGKILL);
        api_->raw().start(
            containerd_method("Tasks/Kill"), kill.SerializeAsString(), [](const auto&) {}
        );
    }

private:
    void run() {
        std::optional<Instant> ended;
        ExecInput& input = end_->input;
        while (!stopping_) {
            if (input.take_end()) {
                ::close(std::exchange(ends_.in, -1));
                // containerd's shim holds an end of its own open until it is told.
                ctr::CloseInput close;
                close.set_container_id(container_);
                close.set_exec_id(exec_);
                close.set_stdin(true);
                api_->raw().start(
                    containerd_method("Tasks/CloseIO"),
                    close.SerializeAsString(),
                    [](const auto&) {}
                );
            }
            pollfd items[] = {
                {input.news(), POLLIN, 0},
                {ends_.out, POLLIN, 0},
                {ends_.err, POLLIN, 0},
                {input.waits() ? ends_.in : -1, POLLOUT, 0}
            };
            ::poll(items, std::size(items), ended ? kCtrExecDrainMs / 10 : -1);
            input.take_news();
            take(items[1], ends_.out, client::ExecOutput::Stdout);
            take(items[2], ends_.err, client::ExecOutput::Stderr);
            if (items[3].revents != 0) {
                input.move_on([this](const char* data, std::size_t size) {
                    return ::write(ends_.in, data, size);
                });
            }
            const std::scoped_lock lock(end_->mutex);
            if (end_->code && !ended) {
                ended = io::now();
            }
            const bool silent = ends_.out < 0 && ends_.err < 0;
            if (ended && (silent || io::now() - *ended > milliseconds(kCtrExecDrainMs))) {
                break;
            }
        }
        finish();
    }

    void take(const pollfd& item, int& fd, client::ExecOutput which) {
        if (item.revents == 0) {
            return;
        }
        char bytes[32768];
        const ssize_t n = ::read(fd, bytes, sizeof bytes);
        if (n > 0) {
            handlers_.on_output(which, Bytes(bytes, static_cast<std::size_t>(n)));
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
            ::close(std::exchange(fd, -1));
        }
    }

    void finish() {
        ctr::ProcessId id;
        id.set_container_id(container_);
        id.set_exec_id(exec_);
        if (stopping_) {
            ctr::Kill kill;
            kill.set_container_id(container_);
            kill.set_exec_id(exec_);
            kill.set_signal(SIGKILL);
            static_cast<void>(api_->tell("Tasks/Kill", kill));
            static_cast<void>(api_->call<ctr::Exit>("Tasks/Wait", id, seconds(5)));
        }
        static_cast<void>(api_->tell("Tasks/DeleteProcess", id));
        static_cast<void>(remove_bundle_tree(folder_));
        if (stopping_) {
            return;
        }
        Result<std::int64_t> code = fail(ErrorCode::Cancelled, "the command was cancelled");
        {
            const std::scoped_lock lock(end_->mutex);
            if (end_->code) {
                code = *end_->code;
            }
        }
        handlers_.on_end(std::move(code));
    }

    std::shared_ptr<ContainerdApi> api_;
    std::string container_;
    std::string exec_;
    std::string folder_;
    Ends ends_;
    client::ExecHandlers handlers_;
    std::shared_ptr<CtrExecEnd> end_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<client::ExecProcess>> start_containerd_exec(
    std::shared_ptr<ContainerdApi> api,
    const std::string& container,
    const std::string& folder,
    const client::ExecSpec& spec,
    client::ExecHandlers handlers
) {
    NL_TRY(Value::Map process, process_beside(folder, spec));
    static std::atomic<std::uint64_t> count{0};
    const std::string exec = fmt::format("{}{}-{}", kExecFolder, ::getpid(), ++count);
    const std::string mine = folder + "/" + exec;
    NL_TRY_VOID(io::make_directories(mine, 0700));
    ContainerdExec::Ends ends;
    const auto fifo = [&](const char* name, int flags) {
        const std::string path = mine + "/" + name;
        return ::mkfifo(path.c_str(), 0600) == 0
                   ? ::open(path.c_str(), flags | O_NONBLOCK | O_CLOEXEC)
                   : -1;
    };
    // Open before containerd's end is, so that neither waits for the other. What is written stays
    // in the FIFO when this end goes, and the program then reads to the end of it.
    ends.in = fifo("in", O_RDWR);
    ends.out = fifo("out", O_RDONLY);
    ends.err = spec.tty ? -1 : fifo("err", O_RDONLY);
    ctr::ExecProcess request;
    request.set_container_id(container);
    request.set_exec_id(exec);
    request.set_stdin(mine + "/in");
    request.set_stdout(mine + "/out");
    request.set_stderr(spec.tty ? "" : mine + "/err");
    request.set_terminal(spec.tty);
    request.mutable_spec()->set_type_url("types.containerd.io/opencontainers/runtime-spec/1/Process"
    );
    request.mutable_spec()->set_value(wire::write_json(Value(std::move(process))));
    Result<void> begun = api->tell("Tasks/Exec", request);
    ctr::ProcessId id;
    id.set_container_id(container);
    id.set_exec_id(exec);
    if (begun) {
        begun = api->tell("Tasks/Start", id);
        if (!begun) {
            static_cast<void>(api->tell("Tasks/DeleteProcess", id));
        }
    }
    if (!begun) {
        for (const int fd : {ends.in, ends.out, ends.err}) {
            if (fd >= 0) {
                ::close(fd);
            }
        }
        static_cast<void>(remove_bundle_tree(mine));
        Error error = std::move(begun.error());
        if (reason_of_runtime_error(error.message) == ErrorReason::CommandNotFound) {
            return fail(
                ErrorCode::NotFound, "command \"{}\" was not found in the task", spec.command.front()
            );
        }
        return std::unexpected(std::move(error));
    }
    auto out =
        std::make_unique<ContainerdExec>(api, container, exec, mine, ends, std::move(handlers));
    if (spec.tty && spec.rows > 0) {
        out->resize(spec.rows, spec.columns);
    }
    return out;
}

void end_left_containerd_execs(
    ContainerdApi& api, const std::string& container, const std::string& folder
) {
    for (const std::string& name :
         io::list_directory(folder).value_or(std::vector<std::string>{})) {
        if (!name.starts_with(kExecFolder)) {
            continue;
        }
        ctr::Kill kill;
        kill.set_container_id(container);
        kill.set_exec_id(name);
        kill.set_signal(SIGKILL);
        ctr::ProcessId id;
        id.set_container_id(container);
        id.set_exec_id(name);
        if (api.tell("Tasks/Kill", kill)) {
            static_cast<void>(api.call<ctr::Exit>("Tasks/Wait", id, seconds(5)));
        }
        static_cast<void>(api.tell("Tasks/DeleteProcess", id));
        static_cast<void>(remove_bundle_tree(folder + "/" + name));
    }
}

}  // namespace nl::drivers
