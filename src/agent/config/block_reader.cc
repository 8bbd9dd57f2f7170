#include "agent/config/block_reader.h"

#include "agent/config/value_options.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

void add_labelled(
    const Value& value,
    const std::string& label,
    bool (*holds_settings)(const ValueMap&),
    std::vector<BlockReader::Labelled>& out
) {
    const ValueMap* map = value.as_map();
    if (const Value::List* list = value.as_list()) {
        for (const Value& item : *list) {
            add_labelled(item, label, holds_settings, out);
        }
    } else if (map != nullptr && (!label.empty() || holds_settings(*map))) {
        out.push_back({label, *map});
    } else if (map != nullptr) {
        for (const auto& [name, inner] : *map) {
            add_labelled(inner, name, holds_settings, out);
        }
    }
}

}  // namespace

std::string join_choices(const Words& words, std::string_view separator) {
    std::string out;
    for (const std::string_view word : words) {
        out.append(out.empty() ? "" : separator).append(word);
    }
    return out;
}

bool is_header_line(std::string_view name, const Value& value) {
    const bool is_name = !name.empty() && std::ranges::all_of(name, [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
               c == '-' || c == '_';
    });
    const std::string* text = value.as_string();
    return is_name && text != nullptr && text->find_first_of("\r\n") == std::string::npos;
}

BlockReader::BlockReader(std::string where, ValueMap block)
    : where_(std::move(where)), block_(std::move(block)), outermost_(*this) {}

BlockReader::BlockReader(BlockReader& outer, ValueMap block, std::string where)
    : where_(where.empty() ? outer.where_ : std::move(where)),
      block_(std::move(block)),
      outermost_(outer.outermost_) {}

BlockReader::~BlockReader() = default;

const Value* BlockReader::value(std::string_view key) {
    const auto found = block_.find(key);
    return found == block_.end() ? nullptr : &found->second;
}

std::string BlockReader::text(std::string_view key) {
    return text_option(block_, key);
}

bool BlockReader::flag(std::string_view key, bool otherwise) {
    return flag_option(block_, key, otherwise);
}

std::int64_t BlockReader::number(std::string_view key, std::int64_t otherwise) {
    return number_option(block_, key, otherwise);
}

std::uint64_t BlockReader::size(std::string_view key, std::uint64_t otherwise) {
    return size_option(block_, key, otherwise);
}

std::vector<std::string> BlockReader::list(
    std::string_view key, std::vector<std::string> otherwise
) {
    return list_option(block_, key).value_or(std::move(otherwise));
}

std::vector<std::string> BlockReader::texts(std::string_view key) {
    const std::string one = text(key);
    return one.empty() ? list(key) : std::vector{one};
}

ValueMap BlockReader::block(std::string_view key) {
    return block_option(block_, key);
}

std::vector<BlockReader::Labelled> BlockReader::labelled(
    std::string_view key, bool (*holds_settings)(const ValueMap&)
) {
    std::vector<Labelled> out;
    if (const Value* given = value(key)) {
        add_labelled(*given, "", holds_settings, out);
    }
    return out;
}

void BlockReader::time(
    std::string_view key, Duration& out, Duration least, Duration most, std::string_view complaint
) {
    if (!has(key)) {
        return;
    }
    if (const auto given = parse_duration(text(key)); given && *given >= least && *given <= most) {
        out = *given;
    } else {
        reject_value(key, complaint);
    }
}

std::string BlockReader::word(std::string_view key, const Words& words) {
    std::string given = text(key);
    if (given.empty()) {
        return std::string(words.front());
    }
    if (std::ranges::find(words, given) == words.end()) {
        reject_value(key, "is unknown: use " + join_choices(words, " or "));
    }
    return given;
}

void BlockReader::allow_only(const Words& keys, std::string_view before, std::string_view after) {
    for (const auto& [key, given] : block_) {
        if (std::ranges::find(keys, key) == keys.end()) {
            refuse("{}{}{}; valid keys: {}", before, key, after, join_choices(keys, ", "));
        }
    }
}

void BlockReader::reject_value(std::string_view key, std::string_view complaint) {
    refuse("{} = \"{}\" {}", key, text(key), complaint);
}

void BlockReader::note(const std::string& message) {
    if (!outermost_.first_error_) {
        outermost_.first_error_ = Error{ErrorCode::InvalidArgument, where_ + ": " + message};
    }
}

Result<void> BlockReader::verdict() const {
    if (outermost_.first_error_) {
        return std::unexpected(*outermost_.first_error_);
    }
    return {};
}

}  // namespace nl::agent
