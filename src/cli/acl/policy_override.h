#pragma once
// The flag of the commands that an admission policy may refuse.

#include "cli/context.h"

namespace nl::cli {

inline FlagSpec policy_override_flag() {
    return bool_flag(
        "policy-override",
        "Do it although a soft-mandatory admission policy refuses. Takes the capability "
        "sentinel-override."
    );
}

/// The body of a request, with what the flag says.
inline Value with_override(const Context& context, Value::Map body) {
    if (context.on("policy-override")) {
        body.insert_or_assign("PolicyOverride", true);
    }
    return Value(std::move(body));
}

}  // namespace nl::cli
