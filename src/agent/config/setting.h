#pragma once
// The lines of settings.def as tables, for the few functions that treat all settings alike: one
// loop reads, merges, shows or checks every struct of config.h. The tables are constants.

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
    NamedFreeForm,  ///< Map<ValueMap>: blocks that are told apart by the `name` in them
    Block,          ///< Box of a struct
    Labelled,       ///< Map of a struct: `host_volume "data" { }`
    Any,            ///< No field: a key of a free-form block that only its user looks at
};

/// What a line of settings.def may say besides type and key, in this order.
struct SettingNotes {
    /// It is accepted, so that a configuration of Nomad's can be taken along, and changes nothing
    /// here: why not. A block stands for all that is in it.
    const char* no_effect = nullptr;
    /// Its name in /v1/agent/self where that is not made from the key (wire/names.h). Free-form
    /// blocks may hold tokens: of their keys only those with such a name are shown.
    std::string_view shown_as;
    /// What is shown there while it is not set, as a file would say it.
    std::string_view shown_default;
    /// A time that Nomad shows as the text of the file, not in nanoseconds.
    bool shown_as_text = false;
    /// Shown as "<redacted>".
    bool secret = false;
    /// What a free-form block may hold; with neither this nor `asked_keys`, anything.
    SettingTable keys;
    /// The same for a block with a reader of its own: the keys that it asks for (block_reader.h).
    TextList (*asked_keys)() = nullptr;
    /// Nomad passes over keys of this block that it does not know, so configurations that run have
    /// some. What is no typo of a known one is named in the log in place of being refused.
    bool tolerant = false;
};

/// A struct of config.h inside another one.
struct InnerBlock {
    /// Empty in a Box.
    std::string label;
    const void* block;
};

/// The way from a field of kind Block or Labelled to its structs.
struct InnerBlocks {
    SettingTable settings;
    std::vector<InnerBlock> (*held)(const void* field) = nullptr;
    /// The struct of that label, made if it is not there.
    void* (*ensure)(void* field, const std::string& label) = nullptr;
};

struct Setting {
    std::string_view key;
    SettingKind kind;
    SettingNotes notes;
    /// Of its field in the struct.
    std::size_t offset = 0;
    InnerBlocks inner;

    /// Its field in `block`, which is a struct of the table's type. `T` is what `kind` says.
    template <class T = void>
    T* field(void* block) const {
        return static_cast<T*>(static_cast<void*>(static_cast<char*>(block) + offset));
    }
    template <class T = void>
    const T* field(const void* block) const {
        return field<T>(const_cast<void*>(block));  // NOLINT(cppcoreguidelines-pro-type-const-cast)
    }

    /// Whether `block` says anything of it.
    bool is_set(const void* block) const;
    /// What a free-form block may hold; empty for anything.
    TextList known_keys() const;
};

/// The fields of Config.
SettingTable config_settings();

TextList keys_of(SettingTable table);

/// Null if there is none. HCL 1 takes keys whatever their case.
const Setting* find_setting(SettingTable table, std::string_view key);

}  // namespace nl::agent
