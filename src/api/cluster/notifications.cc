// Routes of notifications: whom the leading server tells of failures, and a message to try it out.
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"

namespace nl::api {
namespace {

Outcome ask(AskNotifications call) {
    return ask_servers({std::move(call)}, [](const Context&, ServerAnswered answered) -> Outcome {
        if (!answered.result) {
            return error_response(answered.result.error());
        }
        return json_response(std::move(answered.text));
    });
}

Outcome list_receivers(const Request&, const PathValues&, const Context&) {
    return ask({});
}

Outcome test_receivers(const Request& request, const PathValues&, const Context&) {
    return ask({.test = true, .receiver = text_param(request, "receiver")});
}

constexpr Route kNotificationRoutes[] = {
    {{kGet, "/v1/operator/notifications", Where::Leader, "operator:read", ""},
     "Who is told of failures, and whether it works.",
     list_receivers},
    {{kPut, "/v1/operator/notifications/test", Where::Leader, "operator:write", "receiver"},
     "Send a message to each receiver of notifications, or to one.",
     test_receivers},
};

}  // namespace

std::span<const Route> notification_routes() {
    return kNotificationRoutes;
}

}  // namespace nl::api
