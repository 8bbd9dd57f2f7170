#pragma once
// A compose file as a tree in which every value records its file and line for messages. Numbers and
// booleans remain strings, because compose files mix the forms freely ("80", 80).

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

/// A source location. `file` is an index into Project::sources; line 0 means unknown.
struct SourceLocation {
    std::uint32_t file{};
    std::uint32_t line{};
};

struct Node {
    enum class Kind : unsigned char { Null, Text, List, Map };
    /// How a value merges with that of an earlier file: `!reset` removes it, and `!override`
    /// replaces it entirely.
    enum class MergeMode : unsigned char { Usual, Reset, Override };

    /// The key, if this node is a member of a map.
    std::string name;
    Kind kind{Kind::Null};
    MergeMode merging{MergeMode::Usual};
    SourceLocation place;
    std::string text;
    /// The children of a list or map, in file order.
    std::vector<Node> items;
    /// True if a variable decides the text, even one that is not set.
    bool uses_variable{};

    /// Returns the map member called `key`, or null.
    const Node* find(std::string_view key) const;
    Node* find(std::string_view key);
    /// Returns a member's string value; empty if it is missing or not a scalar.
    std::string text_at(std::string_view key) const;
};

/// The maximum size (see weight_of) of a project after expanding aliases, variables and `extends`,
/// and of one env file. A short file can expand to a huge one.
inline constexpr std::size_t kMaxExpandedBytes = std::size_t{64} << 20U;

/// Returns the approximate memory of the node and everything in it.
std::size_t weight_of(const Node& node);

Node text_node(std::string name, std::string text, SourceLocation place);
Node list_node(std::string name, SourceLocation place);
Node map_node(std::string name, SourceLocation place);

/// Returns true if the node is "true", "yes" or "on", in any YAML spelling.
bool is_true(const Node* node);

}  // namespace nl::compose
