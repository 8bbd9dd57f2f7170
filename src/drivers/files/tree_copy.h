#pragma once
// Both ends of `cp`, which exchange protocol/copy_stream.h over blocking descriptors. The receiver
// trusts nothing in the stream. Neither end needs /proc, so both work inside any image.

#include "base/error.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// Returns the name that the copy of `source` gets inside a directory, or "." if the path ends with
/// "/." and so stands for the directory's contents.
std::string copied_name(const std::string& source);

/// It is called for each entry that is not copied. `is_link` is false for a special file.
using OnSkipped = std::function<void(const std::string& path, bool is_link)>;

struct SendOptions {
    /// If this descriptor becomes readable, the receiver has given up, and so does the sender.
    int responses{-1};
    OnSkipped on_skipped{};
};

/// Sends a file or a directory. Only links in `source` itself are followed.
Result<void> send_tree(const std::string& source, int out, const SendOptions& options = {});

struct ReceiveOptions {
    /// If it is a directory, the copy goes into it as `name`. Otherwise it is the copy's path.
    std::string destination{};
    std::string name{};
    /// Skips the links that lead out of the copy.
    bool confines_links{};
    OnSkipped on_skipped{};
};

/// Each file gets its name only when it is complete and durable. Files get no setuid, setgid or
/// sticky bit, and no link below the destination is followed.
Result<void> receive_tree(int in, const ReceiveOptions& options);

/// Tells the other end the result of a copy, if it still listens.
void send_copy_result(int out, const Result<void>& result);
Result<void> receive_copy_result(int in);

}  // namespace nl::drivers
