#pragma once
// Reads a free-form block of the configuration whose values are checked (dns, logs, publish, audit,
// notify, autoscaler). The first mistake is kept and reading goes on, so that a setting is one line
// of its block's reader. Keys that are asked for are remembered: read from an empty block, they are
// the keys that the block may hold, and stand in no second list.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

using Words = std::vector<std::string_view>;

/// For a time that has no upper bound.
inline constexpr Duration kAnyLength{INT64_MAX};

std::string joined_words(const Words& words, std::string_view separator);

/// Whether that is the name of an HTTP header, and one line of text.
bool is_header_line(std::string_view name, const Value& value);

class BlockReader {
public:
    /// Every mistake begins with `where` and a colon.
    BlockReader(std::string where, ValueMap block);
    /// Of a block within `outer`, which gets its mistakes and outlives it. Without `where`,
    /// outer's.
    BlockReader(BlockReader& outer, ValueMap block, std::string where = "");
    BlockReader(const BlockReader&) = delete;
    BlockReader& operator=(const BlockReader&) = delete;
    ~BlockReader();

    // As value_options.h: what is missing or of another kind is the default, and no mistake.
    /// Null where it is missing.
    const Value* value(std::string_view key);
    bool has(std::string_view key) { return value(key) != nullptr; }
    std::string text(std::string_view key);
    bool flag(std::string_view key, bool otherwise);
    std::int64_t number(std::string_view key, std::int64_t otherwise);
    std::uint64_t size(std::string_view key, std::uint64_t otherwise);
    std::vector<std::string> list(std::string_view key, std::vector<std::string> otherwise = {});
    /// A list, or one text in place of it.
    std::vector<std::string> texts(std::string_view key);
    ValueMap block(std::string_view key);

    struct Labelled {
        std::string label;
        ValueMap block;
    };
    /// `key "label" { }` is a map of maps; JSON may have lists at each step, and leave the label
    /// out: `holds_settings` tells such a block from a map of labels.
    std::vector<Labelled> labelled(std::string_view key, bool (*holds_settings)(const ValueMap&));

    // These refuse what does not fit.
    /// Leaves `out` as it is where the key is missing. `complaint` is as for `refuse_text`.
    void time(
        std::string_view key,
        Duration& out,
        Duration least,
        Duration most,
        std::string_view complaint
    );
    /// One of `words`; the first of them where it is not given.
    std::string word(std::string_view key, const Words& words);
    /// Refuses any other key: `before`, the key, `after`, and which keys there are.
    void allow_only(const Words& keys, std::string_view before, std::string_view after);

    /// Notes a mistake, unless there is one already.
    template <class... Args>
    void refuse(fmt::format_string<Args...> format, Args&&... args) {
        note(fmt::format(format, std::forward<Args>(args)...));
    }
    /// The mistake is `key = "what was written" complaint`.
    void refuse_text(std::string_view key, std::string_view complaint);

    /// Errors: InvalidArgument, the first mistake.
    Result<void> verdict() const;
    /// In the order in which they were first asked for.
    const std::vector<std::string>& asked_keys() const { return asked_; }

private:
    void note(const std::string& mistake);
    const ValueMap& asked_for(std::string_view key);

    std::string where_;
    ValueMap block_;
    std::vector<std::string> asked_;
    BlockReader& outermost_;
    /// Only the outermost has one.
    std::optional<Error> mistake_;
};

}  // namespace nl::agent
