#include "agent/config/setting.h"

#include "base/letters.h"

#include <type_traits>

namespace nl::agent {

/// For each struct of config.h, its table in `kSettings`.
template <class Block>
struct SettingsOf;

namespace {

template <class T>
constexpr InnerBlocks inner_blocks(const Box<T>* /*type*/) {
    return {
        SettingsOf<T>::kSettings,
        [](const void* field) {
            std::vector<InnerBlock> out;
            if (const T* block = static_cast<const Box<T>*>(field)->get()) {
                out.push_back({"", block});
            }
            return out;
        },
        [](void* field, const std::string&) -> void* {
            return &static_cast<Box<T>*>(field)->ensure();
        }
    };
}

template <class T>
constexpr InnerBlocks inner_blocks(const Map<T>* /*type*/) {
    return {
        SettingsOf<T>::kSettings,
        [](const void* field) {
            std::vector<InnerBlock> out;
            for (const auto& [label, block] : *static_cast<const Map<T>*>(field)) {
                out.push_back({label, &block});
            }
            return out;
        },
        [](void* field, const std::string& label) -> void* {
            return &(*static_cast<Map<T>*>(field))[label];
        }
    };
}

template <class T>
constexpr SettingKind kKindOf = std::is_same_v<T, OptText>         ? SettingKind::Text
                                : std::is_same_v<T, OptBool>       ? SettingKind::Flag
                                : std::is_same_v<T, OptInt>        ? SettingKind::Whole
                                : std::is_same_v<T, OptNumber>     ? SettingKind::Number
                                : std::is_same_v<T, OptTime>       ? SettingKind::Time
                                : std::is_same_v<T, TextList>      ? SettingKind::List
                                : std::is_same_v<T, StringMap>     ? SettingKind::TextMap
                                : std::is_same_v<T, ValueMap>      ? SettingKind::FreeForm
                                : std::is_same_v<T, Map<ValueMap>> ? SettingKind::NamedFreeForm
                                : kIsBox<T>                        ? SettingKind::Block
                                                                   : SettingKind::Labelled;

template <class T>
constexpr Setting setting_of(std::string_view field, std::size_t offset, SettingNotes notes) {
    field.remove_suffix(field.ends_with('_') ? 1 : 0);
    Setting out{field, kKindOf<T>, notes, offset};
    if constexpr (kKindOf<T> == SettingKind::Block || kKindOf<T> == SettingKind::Labelled) {
        out.inner = inner_blocks(static_cast<const T*>(nullptr));
    }
    return out;
}

}  // namespace

// NOLINTBEGIN(bugprone-macro-parentheses)
// clang-format off
#define NL_REASON(name, text) constexpr const char* name = text;
#define NL_KEYS(name) constexpr Setting name[] = {
#define NL_KEY(Kind, key, ...) {#key, SettingKind::Kind, {__VA_ARGS__}},
#define NL_END_KEYS };
#define NL_BLOCK(Block)                                     \
    Block::Block() = default;                               \
    Block::Block(const Block&) = default;                   \
    Block::Block(Block&&) noexcept = default;               \
    Block& Block::operator=(const Block&) = default;        \
    Block& Block::operator=(Block&&) noexcept = default;    \
    Block::~Block() = default;                              \
    bool Block::operator==(const Block&) const = default;   \
    template <>                                             \
    struct SettingsOf<Block> {                              \
        using Self = Block;                                 \
        static constexpr Setting kSettings[] = {
#define NL_SETTING(Type, key, ...) setting_of<Type>(#key, offsetof(Self, key), {__VA_ARGS__}),
#define NL_END_BLOCK }; };
// clang-format on
// NOLINTEND(bugprone-macro-parentheses)

// A std::map member makes a struct non-standard-layout, but offsets are still fixed without virtual
// bases.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Winvalid-offsetof"
#include "agent/config/settings.def"
#pragma GCC diagnostic pop

SettingTable config_settings() {
    return SettingsOf<Config>::kSettings;
}

TextList keys_of(SettingTable table) {
    TextList out;
    for (const Setting& setting : table) {
        out.emplace_back(setting.key);
    }
    return out;
}

const Setting* find_setting(SettingTable table, std::string_view key) {
    const std::string wanted = lower_case(key);
    for (const Setting& setting : table) {
        if (setting.key == wanted) {
            return &setting;
        }
    }
    return nullptr;
}

bool Setting::is_set(const void* block) const {
    switch (kind) {
        case SettingKind::Text:
            return field<OptText>(block)->has_value();
        case SettingKind::Flag:
            return field<OptBool>(block)->has_value();
        case SettingKind::Whole:
            return field<OptInt>(block)->has_value();
        case SettingKind::Number:
            return field<OptNumber>(block)->has_value();
        case SettingKind::Time:
            return field<OptTime>(block)->has_value();
        case SettingKind::List:
            return !field<TextList>(block)->empty();
        case SettingKind::TextMap:
            return !field<StringMap>(block)->empty();
        case SettingKind::FreeForm:
            return !field<ValueMap>(block)->empty();
        case SettingKind::NamedFreeForm:
            return !field<Map<ValueMap>>(block)->empty();
        case SettingKind::Block:
        case SettingKind::Labelled:
            return !inner.held(field(block)).empty();
        case SettingKind::Any:
            break;
    }
    return false;
}

}  // namespace nl::agent
