#pragma once
// What a notification says: a title, a text and the JSON of a webhook, each by a template in the
// language of job files (`${title}`, `%{ for n in notices }`). What users wrote comes in as values:
// it is never read as a template. Pure.

#include "base/error.h"
#include "server/notifications/notification_plan.h"

#include <string>

namespace nl::server {

/// "": the default.
struct NotificationTemplates {
    std::string title{};
    std::string text{};
    std::string body{};
};

struct NotificationText {
    /// One line.
    std::string title;
    std::string text;
    /// Of a webhook's request.
    std::string body;
};

/// Errors: InvalidArgument, naming the template and the place in it.
Result<NotificationText> render(
    const Notification& notification,
    const NotificationTemplates& templates,
    const std::string& region
);

/// One message of each kind that receivers get, for checks and for an operator's test.
Notification example_notification(NoticeKind kind, WallTime now);

}  // namespace nl::server
