#pragma once
// Constant tables generated from settings.def. Generic code uses them to parse, merge, display and
// validate the structs of config.h.

#include "agent/config/config.h"

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

struct Setting;
using SettingTable = std::span<const Setting>;

/// The type of a setting's field.
enum class SettingKind : unsigned char {
    Text,           ///< OptText
    Flag,           ///< OptBool
    Whole,          ///< OptInt
    Number,         ///< OptNumber
    Time,           ///< OptTime
    List,           ///< TextList
    TextMap,        ///< StringMap
    FreeForm,       ///< ValueMap
    NamedFreeForm,  ///< Map<ValueMap>: blocks identified by their `name` attribute
    Block,          ///< Box of a struct
    Labelled,       ///< Map of a struct: `host_volume "data" { }`
    Any,            ///< No field: a free-form key that only its consumer interprets
};

/// Optional attributes of a line in settings.def, in this order.
struct SettingNotes {
    /// If set, the setting is accepted for Nomad compatibility but ignored, for this reason. On a
    /// block, it covers all nested settings.
    const char* no_effect = nullptr;
    /// Overrides the name derived for /v1/agent/self (wire/names.h). Free-form blocks may contain
    /// tokens, so only their keys with this attribute are displayed.
    std::string_view shown_as;
    /// The value displayed when unset, in configuration syntax.
    std::string_view shown_default;
    /// Displays a duration as a string instead of nanoseconds, as Nomad does.
    bool shown_as_text = false;
    /// Whether the value is a secret, which is displayed as "<redacted>".
    bool secret = false;
    /// The valid keys of a free-form block. Without this, any key is valid.
    SettingTable keys;
    /// A value that does not have its key's kind is an error. Nomad's own blocks are more lenient.
    bool typed = false;
    /// Unknown keys cause only a warning unless they look like typos, because Nomad ignores them in
    /// this block.
    bool tolerant = false;
};

/// A struct of config.h inside another one.
struct InnerBlock {
    /// The block's label, or empty for an unlabeled block.
    std::string label;
    const void* block;
};

/// Accessors for the structs in a field of kind Block or Labelled.
struct InnerBlocks {
    SettingTable settings;
    std::vector<InnerBlock> (*held)(const void* field) = nullptr;
    /// Returns the struct with this label, creating it if necessary.
    void* (*ensure)(void* field, const std::string& label) = nullptr;
};

struct Setting {
    std::string_view key;
    SettingKind kind;
    SettingNotes notes;
    /// The field's byte offset in its struct.
    std::size_t offset = 0;
    InnerBlocks inner;

    /// Returns this setting's field in `block`, a struct of the table's type. `T` must match
    /// `kind`.
    template <class T = void>
    T* field(void* block) const {
        return static_cast<T*>(static_cast<void*>(static_cast<char*>(block) + offset));
    }
    template <class T = void>
    const T* field(const void* block) const {
        return field<T>(const_cast<void*>(block));  // NOLINT(cppcoreguidelines-pro-type-const-cast)
    }

    /// Returns true if `block` sets this setting.
    bool is_set(const void* block) const;
};

/// Returns the table of settings that describes the fields of Config.
SettingTable config_settings();

TextList keys_of(SettingTable table);

/// Looks up a key case-insensitively, as HCL 1 does. Returns null if it is unknown.
const Setting* find_setting(SettingTable table, std::string_view key);

}  // namespace nl::agent
