#pragma once
// The http driver: one request to a server, tried again where that can do no harm. A small program
// under the supervisor sends it (programs/http_main.cc), so that neither an agent that ends nor one
// that starts repeats anything. Secrets in the request reach neither arguments nor events.

#include "client/driver.h"

#include <string>

namespace nl::drivers {

/// The same for every attempt at one piece of work, wherever it runs, and for no other.
std::string idempotency_key(const client::TaskSpec& task);

}  // namespace nl::drivers
