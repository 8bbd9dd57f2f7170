#pragma once
// What the parts of Orders have in common: the ledger, the time, and the calls that are under way.
// Internal to acme.

#include "acme/effects.h"
#include "acme/keys.h"
#include "acme/ledger.h"
#include "base/rng.h"

#include <functional>
#include <map>
#include <utility>

namespace nl::acme {

struct Shared {
    using Then = std::function<void(const CallEnd&)>;

    const Ledger& ledger;
    Keys& keys;
    Rng rng;
    WallTime now{};
    Effects effects{};
    std::map<std::uint64_t, Then> calls{};
    std::uint64_t last_call{0};
    /// Names that are being asked, and renewal windows.
    std::size_t checks{0};
    std::size_t windows{0};
    /// An order is being written that the ledger does not count yet.
    bool is_beginning{false};

    void call(decltype(Call::what) what, Then then);
    /// Replaces the variable as the ledger has it.
    void write(std::string path, std::optional<StringMap> items, Then then);
    /// Whether that time has come; if not, there is another look then.
    bool has_come(WallTime time);
    void tell(std::string text) { effects.lines.push_back({false, std::move(text)}); }
    void warn(std::string text) { effects.lines.push_back({true, std::move(text)}); }
};

/// Between two tries of a write that has failed so often in a row.
Duration write_pause(std::int64_t failures);

}  // namespace nl::acme
