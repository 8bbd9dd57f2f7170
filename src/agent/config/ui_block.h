#pragma once
// The `ui` block of the configuration.

#include "api/web/ui_settings.h"
#include "base/error.h"
#include "base/value.h"

namespace nl::agent {

/// Errors: InvalidArgument for an address that is no http(s) URL, a path that does not begin with a
/// slash, and text that would end a header or a style.
Result<api::UiSettings> ui_settings(const ValueMap& block);

/// The blocks in it as `agent/self` shows them, with Nomad's names.
Value::Map shown_ui(const ValueMap& block);

}  // namespace nl::agent
