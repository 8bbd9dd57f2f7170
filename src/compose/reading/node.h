#pragma once
// A compose file as a tree in which every value knows its file and line, so that whatever is said
// of it can name them. Numbers and switches stay the text that was written: compose files mix them
// freely ("80", 80).

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

/// `file` is an index of Project::sources; line 0 stands for no place.
struct Place {
    std::uint32_t file{};
    std::uint32_t line{};
};

struct Node {
    enum class Kind : unsigned char { Null, Text, List, Map };
    /// What a later file does to an earlier one's value: `!reset` removes it, `!override` takes its
    /// place as a whole.
    enum class Merging : unsigned char { Usual, Reset, Override };

    /// Of a map's member: its key.
    std::string name;
    Kind kind{Kind::Null};
    Merging merging{Merging::Usual};
    Place place;
    std::string text;
    /// Of a list or map, in the order of the file.
    std::vector<Node> items;

    /// The member of a map, or null.
    const Node* find(std::string_view key) const;
    Node* find(std::string_view key);
    /// The text of a member, "" if it is missing or no text.
    std::string text_at(std::string_view key) const;
};

/// The limit of a project's tree after aliases, variables and `extends` are expanded, as
/// `weight_of` counts it, and of one file of variables. A short file can expand to a huge one.
inline constexpr std::size_t kMaxExpandedBytes = std::size_t{64} << 20U;

/// Returns the approximate memory of the node and everything in it.
std::size_t weight_of(const Node& node);

Node text_node(std::string name, std::string text, Place place);
Node list_node(std::string name, Place place);
Node map_node(std::string name, Place place);

/// "true", "yes", "on" in any of YAML's spellings.
bool is_true(const Node* node);

}  // namespace nl::compose
