#include "drivers/fingerprint/nvml_library.h"

#include "base/check.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <string>

// clang-format off
asm(".section .rodata\n"
    "nl_nvml_begin:\n.incbin \"" NL_NVML_FILE "\"\nnl_nvml_end:\n"
    ".text\n");
// clang-format on

extern "C" {
extern const char nl_nvml_begin[] __attribute__((visibility("hidden")));
extern const char nl_nvml_end[] __attribute__((visibility("hidden")));
}

namespace nl::drivers {
namespace {

/// Initialization wakes every idle GPU, which takes seconds each.
constexpr timeval kNvmlCallTimeMax{.tv_sec = 120, .tv_usec = 0};

/// Starts the helper that serves calls on `socket`. Returns its PID, or 0 on failure.
pid_t start_nvml_program(int socket) {
    const io::UniqueFd program(::memfd_create("nomad-lite-nvml", MFD_CLOEXEC));
    const ssize_t size = nl_nvml_end - nl_nvml_begin;
    if (!program || ::write(program.get(), nl_nvml_begin, static_cast<std::size_t>(size)) != size) {
        return 0;
    }
    const std::string path = "/proc/self/fd/" + std::to_string(program.get());
    return io::spawn_process(path, {"nomad-lite-nvml"}, {.input = socket}).value_or(0);
}

}  // namespace

NvmlLibrary::NvmlLibrary() {
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return;
    }
    socket_ = ends[0];
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &kNvmlCallTimeMax, sizeof kNvmlCallTimeMax);
    process_ = start_nvml_program(ends[1]);
    ::close(ends[1]);
}

NvmlLibrary::~NvmlLibrary() {
    if (process_ > 0) {
        call("nvmlShutdown", {});
        ::kill(process_, SIGKILL);
        TEMP_FAILURE_RETRY(::waitpid(process_, nullptr, 0));
    }
    if (socket_ >= 0) {
        ::close(socket_);
    }
}

std::optional<int> NvmlLibrary::call(
    std::string_view function, std::initializer_list<NvmlArgument> arguments
) const {
    NvmlCall call{};
    NL_ASSERT(function.size() < sizeof call.function && arguments.size() <= kNvmlArgumentsMax);
    function.copy(call.function, function.size());
    NvmlCall::Argument* sent = call.arguments;
    for (const NvmlArgument& argument : arguments) {
        sent->value = argument.value;
        sent->by_address = argument.result != nullptr || argument.text.data() != nullptr;
        argument.text.copy(sent->buffer, kNvmlBufferBytes - 1);
        ++sent;
    }
    if (TEMP_FAILURE_RETRY(::send(socket_, &call, sizeof call, MSG_NOSIGNAL)) != sizeof call ||
        TEMP_FAILURE_RETRY(::recv(socket_, &call, sizeof call, 0)) != sizeof call) {
        // A late response must not be matched with the next call.
        ::shutdown(socket_, SHUT_RDWR);
        return std::nullopt;
    }
    const NvmlCall::Argument* answered = call.arguments;
    for (const NvmlArgument& argument : arguments) {
        if (call.status == 0 && argument.result != nullptr) {
            std::memcpy(argument.result, answered->buffer, argument.result_bytes);
        }
        ++answered;
    }
    return call.status;
}

}  // namespace nl::drivers
