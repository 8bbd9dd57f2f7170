#pragma once
// The agent's configuration: a struct for each block of settings.def, whose fields have the names
// of the keys. A file, a flag set or the -dev defaults each give a Config in which only what was
// said is set; `merge` lays them over each other in order, `check_config` checks the whole. Plain
// values; reading files is config_file.h's business.

#include "base/error.h"
#include "base/fields.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

using OptText = std::optional<std::string>;
using OptBool = std::optional<bool>;
using OptInt = std::optional<std::int64_t>;
using OptNumber = std::optional<double>;
using OptTime = std::optional<Duration>;
using TextList = std::vector<std::string>;

// Copying, moving and destroying hundreds of fields is much code: it is made once, in setting.cc,
// not in every file that holds a Config.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define NL_BLOCK(Block)                     \
    struct Block {                          \
        Block();                            \
        Block(const Block&);                \
        Block(Block&&) noexcept;            \
        Block& operator=(const Block&);     \
        Block& operator=(Block&&) noexcept; \
        ~Block();                           \
        bool operator==(const Block&) const;
#define NL_SETTING(Type, key, ...) Type key;
// clang-format off
#define NL_END_BLOCK };
// clang-format on
// NOLINTEND(bugprone-macro-parentheses)
#define NL_REASON(...)
#define NL_KEYS(...)
#define NL_KEY(...)
#define NL_END_KEYS
#include "agent/config/settings.def"

/// Lays `over` on `base`: what `over` says wins; maps are merged by key, lists that join or retry
/// are appended.
Config merge(const Config& base, const Config& over);

/// Where each key was written ("agent.hcl:3,5"), by its path ("server.enabled").
using KeyPlaces = StringMap;

/// Reads a decoded configuration file. Unknown keys are refused with the nearest known one.
/// Errors: InvalidArgument, with the place if `places` has it.
Result<Config> config_from_value(const Value& root, const KeyPlaces& places);

/// What `agent -dev` starts from: server and client in one, in memory, on loopback, raw_exec
/// allowed.
Config dev_config();

/// Whether `hardening = "strict"` is in force: every rule that is stricter than Nomad's own. The
/// client block's word wins over the top level's, so that one node can differ.
bool strict_hardening(const Config& config);

/// Checks what no single key can: roles, directories, ports, TLS files. Errors: InvalidArgument,
/// one sentence.
Result<void> check_config(const Config& config);

}  // namespace nl::agent
