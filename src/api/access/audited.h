#pragma once
// What the audit log tells of a request beyond its text: who asked, and about which object.

#include "api/access/access.h"
#include "api/context.h"
#include "api/request.h"
#include "audit/event.h"

#include <string>
#include <string_view>

namespace nl::api {

/// For a caller whose token is not valid.
inline constexpr std::string_view kUnknownCaller = "not valid";

audit::Auth auth_of(const Caller& caller);
/// Who has this token, by the state of the context; "" is the anonymous caller.
audit::Auth auth_of(std::string_view secret, const Context& context);

/// What a request is about, such as "job/web"; "" for lists. Looks into the body where a path names
/// only a kind of object.
struct AuditedObject {
    std::string name;
    std::string namespace_;
};
AuditedObject object_of(const Request& request);

}  // namespace nl::api
