#pragma once
// Connects an item's standard streams to its submitter's files, or to a session. A failure ends the
// process with a message.

#include <array>
#include <chrono>
#include <ctime>
#include <optional>
#include <string_view>

namespace nl::launcher {

/// Returns false if the stream has broken, or if `fifo` ends while it is full. -1 never ends.
bool write_to_stream(int stream, std::string_view bytes, int fifo = -1);

/// Replaces the streams for which files are set. The caller must have become the submitter.
void redirect_to_files();
/// Makes standard error append to the error file. The caller must have become the submitter.
void reopen_error_file();

/// The launcher's end of a session. Without the setting kSession, its functions do nothing.
class Session {
public:
    /// Waits for attach_session(), but not for longer than a client takes that is still there.
    Session();

    /// In the command's process: takes the streams and the terminal, in a new process group.
    void adopt() const;
    /// In the launcher: closes the streams, so that they end with the command.
    void release() const;
    bool exists() const { return fifo_ >= 0; }
    /// Returns true once the client's side has gone. With kOutlastsSession, it must also have
    /// failed to call renew_session() for five minutes.
    bool is_abandoned();
    /// After the command's end: waits until its output has been copied. A reader that never takes
    /// it holds the item until it is stopped.
    void flush() const;

private:
    /// Puts a process between the command and each output stream, which also writes to the log.
    void start_copiers();

    int fifo_{-1};
    std::array<int, 3> streams_{-1, -1, -1};
    /// A pipe that ends with the last copier.
    int copiers_{-1};
    /// When the broken session was last renewed, and the time that its file then had.
    std::optional<std::chrono::steady_clock::time_point> renewed_;
    std::time_t renewal_mark_{};
};

/// Lends this process's streams to the launcher, and returns when the launcher has ended.
int attach_session();
/// Tells the launcher that the client of a broken session still waits.
int renew_session();

}  // namespace nl::launcher
