#pragma once
// Notification receivers, configured by `notify "name" { ... }` blocks.

#include "base/error.h"
#include "base/value.h"
#include "server/notifications/notification_text.h"

#include <cstddef>
#include <string>
#include <vector>

namespace nl::agent {

/// A secret given inline, in a file or in a variable item. It is re-read for each message.
struct SecretSource {
    std::string value{};
    std::string file{};
    /// The variable item that contains the secret, as "path#item" or "namespace:path#item".
    std::string variable{};

    bool is_set() const { return !value.empty() || !file.empty() || !variable.empty(); }
};

struct ReceiverSettings {
    enum class Type : unsigned char { Webhook, Mail, Command, Heartbeat };

    Type type{};
    server::NotificationRules rules{};
    server::NotificationTemplates templates{};
    Duration timeout = seconds(15);
    /// The CA file for TLS. If empty, the system CAs are used.
    std::string ca_file{};

    // The URL of a webhook receiver.
    SecretSource url{};
    /// The webhook's token, sent as `Authorization: Bearer`.
    SecretSource token{};
    StringMap headers{};

    /// How often a heartbeat receiver's URL is requested.
    Duration interval = minutes(1);

    // Settings of a mail receiver.
    /// The mail server's URL: "smtp://host:port" or "smtps://host:port".
    std::string server{};
    std::string from{};
    std::vector<std::string> to{};
    std::string username{};
    SecretSource password{};
    /// The STARTTLS policy for an smtp:// server: "required", "optional" or "off".
    std::string starttls{};

    /// The program that a command receiver runs, and its fixed arguments.
    std::vector<std::string> command{};
};

inline constexpr std::size_t kReceiversMax = 16;

/// Parses the blocks, keyed by name. Errors: InvalidArgument, naming the receiver and the setting.
Result<std::vector<ReceiverSettings>> receiver_settings(const ValueMap& notify);

}  // namespace nl::agent
