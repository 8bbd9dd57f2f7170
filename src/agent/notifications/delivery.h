#pragma once
// Brings one notification to its receiver: an HTTP request, a mail, or a program. Blocks for at
// most the receiver's timeout, so each receiver has a thread of its own (notification_host.h).

#include "agent/notifications/receiver_settings.h"
#include "server/notifications/notification_plan.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

namespace nl::agent {

struct Delivery {
    server::SendEnd end{server::SendEnd::Sent};
    /// Why it was not sent, for the log: no secret is in it.
    std::string problem{};
    /// How long the receiver wants to be left alone.
    Duration wait{};
};

/// What became of a message by the status that a webhook answers (HTTP) or a mail server (RFC 5321,
/// section 4.2; RFC 7504), where `problem` says why the transfer failed; "" if it did not.
Delivery read_webhook_answer(std::int64_t status);
Delivery read_mail_answer(std::int64_t status, std::string problem);

/// What a variable's item holds. Errors: NotFound, Unavailable.
using ReadVariable = std::function<Result<std::string>(const std::string& variable)>;

/// `stopping`: the agent ends; what is under way is given up.
Delivery deliver(
    const ReceiverSettings& receiver,
    const server::Notification& notification,
    const std::string& region,
    const ReadVariable& read_variable,
    const std::atomic<bool>& stopping
);

/// Runs a program with `input` on its standard input and nothing of the agent's environment but
/// PATH. Internal to notifications.
Delivery run_program(
    const std::vector<std::string>& command,
    const StringMap& environment,
    const std::string& input,
    Duration timeout,
    const std::atomic<bool>& stopping
);

}  // namespace nl::agent
