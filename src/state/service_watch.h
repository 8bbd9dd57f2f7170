#pragma once
// Waiting for the instances of one service, whatever their namespace and job and the capitals of
// its name.

#include "base/bytes.h"
#include "base/letters.h"
#include "state/effects.h"
#include "state/watch.h"

#include <string_view>

namespace nl::state {

/// A service belongs to no evaluation, so its changes carry a digest of its name in that place.
inline Uuid service_name_id(std::string_view name) {
    Uuid seed;
    seed.bytes[0] = 1;
    return Uuid::derived(seed, crc32c(lower_case(name)));
}

inline void note_service_name(Change& change, std::string_view name) {
    change.eval_id = service_name_id(name);
}

inline WatchKey watch_service(std::string_view name) {
    return watch_of_eval(TableId::Services, service_name_id(name));
}

}  // namespace nl::state
