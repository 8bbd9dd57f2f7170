#pragma once
// Who is told of failures: the blocks `notify "name" { ... }` of the configuration.

#include "base/error.h"
#include "base/value.h"
#include "server/notifications/notification_text.h"

#include <cstddef>
#include <string>
#include <vector>

namespace nl::agent {

/// A secret, or where it is: in a file, or in an item of an encrypted variable. Read again for each
/// message.
struct SecretSource {
    std::string value{};
    std::string file{};
    /// "path#item", or "namespace:path#item".
    std::string variable{};

    bool is_set() const { return !value.empty() || !file.empty() || !variable.empty(); }
};

struct ReceiverSettings {
    enum class Type : unsigned char { Webhook, Mail, Command };

    Type type{};
    server::NotificationRules rules{};
    server::NotificationTemplates templates{};
    Duration timeout = seconds(15);
    /// For https and TLS; "": the system's.
    std::string ca_file{};

    // A webhook.
    SecretSource url{};
    /// Sent as `Authorization: Bearer`.
    SecretSource token{};
    StringMap headers{};

    // Mail.
    /// "smtp://host:port" or "smtps://host:port".
    std::string server{};
    std::string from{};
    std::vector<std::string> to{};
    std::string username{};
    SecretSource password{};
    /// "required", "optional" or "off", for smtp://.
    std::string starttls{};

    /// A program and its arguments, which no message changes.
    std::vector<std::string> command{};
};

inline constexpr std::size_t kReceiversMax = 16;

/// `notify` by name. Errors: InvalidArgument, naming receiver and setting.
Result<std::vector<ReceiverSettings>> receiver_settings(const ValueMap& notify);

}  // namespace nl::agent
