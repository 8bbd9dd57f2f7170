#pragma once
// Connects an item's standard streams to its submitter's files, or to a session. A failure ends the
// process with a message.

#include <array>

namespace nl::launcher {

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
    /// Returns true once the client's side has gone.
    bool is_abandoned() const;

private:
    int fifo_{-1};
    std::array<int, 3> streams_{-1, -1, -1};
};

/// Lends this process's streams to the launcher, and returns when the launcher has ended.
int attach_session();

}  // namespace nl::launcher
