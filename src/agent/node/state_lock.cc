#include "agent/node/state_lock.h"

#include "io/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>

namespace nl::agent {
namespace {

constexpr std::chrono::milliseconds kStateLockPause{100};
constexpr int kStateLockTries = 50;

}  // namespace

Result<io::UniqueFd> lock_client_state(const std::string& state_dir) {
    NL_TRY_VOID(io::make_directories(state_dir));
    const std::string path = state_dir + "/agent.lock";
    io::UniqueFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!file) {
        return fail(ErrorCode::Unavailable, "cannot open {}: {}", path, std::strerror(errno));
    }
    // Unlike flock(), this lock is not inherited by the helper processes that outlive the agent.
    for (int tries = 1; ::lockf(file.get(), F_TLOCK, 0) != 0; ++tries) {
        if (errno != EACCES && errno != EAGAIN) {
            break;  // The file system has no locks.
        }
        if (tries == kStateLockTries) {
            return fail(
                ErrorCode::FailedPrecondition,
                "another agent is using {}; stop it, or give this agent its own data_dir",
                state_dir
            );
        }
        std::this_thread::sleep_for(kStateLockPause);
    }
    return file;
}

}  // namespace nl::agent
