#pragma once

#include <string>

namespace nl::io {

/// What the machine's `getent DATABASE KEY` prints: the answer of all its sources, such as LDAP or
/// systemd. Empty if there is none, or no such program. Blocking; any thread.
std::string getent(const char* database, const std::string& key);

}  // namespace nl::io
