#pragma once
// The running PostgreSQL server of a data directory, as its node sees it. All functions block.

#include "backup/postgres_directory.h"

#include <sys/types.h>

#include <atomic>
#include <memory>
#include <thread>

namespace nl::backup {

/// Returns the server's main process. Errors: NotFound, also if this user may not see it.
Result<pid_t> find_postgres_server(const PostgresDirectory& data);
/// Returns true if the server has said that it accepts connections.
bool is_postgres_ready(const PostgresDirectory& data);

/// Gives a helper task the server's Unix socket. The server then sees a local client, so the helper
/// needs neither the network nor a rule of its own in pg_hba.conf. It serves one client at a time.
class SocketRelay {
public:
    /// Listens in `directory` as for port 5432. Only the owner of `data` and root can connect.
    static Result<std::unique_ptr<SocketRelay>> start(
        const PostgresDirectory& data, const ConfinedDirectory& directory
    );
    ~SocketRelay();
    SocketRelay(const SocketRelay&) = delete;
    SocketRelay& operator=(const SocketRelay&) = delete;

private:
    SocketRelay() = default;
    void run();
    void relay(const io::UniqueFd& client, const io::UniqueFd& server);
    bool forward(int from, int to, Bytes& buffer);

    pid_t server_{};
    /// The server's socket file.
    io::UniqueFd target_;
    io::UniqueFd listener_;
    std::atomic<bool> is_stopped_{false};
    std::thread thread_;
};

}  // namespace nl::backup
