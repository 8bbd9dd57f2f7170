#pragma once
// Carries out what orders of certificates ask of the network (acme/effects.h). Each function blocks
// for a bounded time, and gives up soon after `stopping` is set. Any thread.

#include "acme/effects.h"

#include <atomic>

namespace nl::io {

/// Follows no redirect; uses the proxy that the environment names.
acme::CallEnd ask_authority(const acme::Request& request, const std::atomic<bool>& stopping);

/// Goes where a job's author wants. So it follows no redirect, reads 256 bytes and hands on none of
/// them, and never asks link-local addresses.
acme::CallEnd check_name(const acme::NameCheck& check, const std::atomic<bool>& stopping);
acme::CallEnd check_record(const acme::RecordCheck& check, const std::atomic<bool>& stopping);

/// Whether check_name asks an address, given in numbers.
bool may_be_asked(const std::string& address, bool may_be_loopback);

}  // namespace nl::io
