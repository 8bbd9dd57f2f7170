#pragma once
// Addresses that a file gives to its containers. A job's have others, so that whoever names one is
// led to the service in another way, or told.

#include "compose/draft.h"

#include <string_view>

namespace nl::compose {

/// The service that has this address in one of its networks, or null.
const Node* owner_of(const Project& project, std::string_view address);

/// Notes where else a service names such an address.
void note_addresses(Draft& draft, const Node& service);

}  // namespace nl::compose
