#include "compose/reading/merge.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>

namespace nl::compose {
namespace {

/// Indexes a map's members to avoid a linear search for each insertion.
class Members {
public:
    explicit Members(Node& map) : items_(map.items) {
        for (std::size_t i = 0; i < items_.size(); ++i) {
            positions_.emplace(items_[i].name, i);
        }
    }

    /// Appends a copy of `member` and returns null, or returns the member that has its name.
    Node* add_or_find(const Node& member) {
        const auto [at, is_new] = positions_.try_emplace(member.name, items_.size());
        if (!is_new) {
            return &items_[at->second];
        }
        items_.push_back(member);
        return nullptr;
    }

private:
    std::vector<Node>& items_;
    std::map<std::string, std::size_t> positions_;
};

/// Converts a list of "NAME=value" and "NAME" items to a map.
void pairs_to_map(Node* list, char sign) {
    if (list == nullptr || list->kind != Node::Kind::List) {
        return;
    }
    Node out = map_node(list->name, list->place);
    out.merging = list->merging;
    Members members(out);
    for (const Node& item : list->items) {
        const std::size_t at = item.text.find(sign);
        Node member = text_node(
            item.text.substr(0, at),
            at == std::string::npos ? "" : item.text.substr(at + 1),
            item.place
        );
        member.kind = at == std::string::npos ? Node::Kind::Null : Node::Kind::Text;
        member.uses_variable = item.uses_variable;
        if (Node* same = members.add_or_find(member)) {
            *same = std::move(member);
        }
    }
    *list = std::move(out);
}

void names_to_map(Node* list) {
    if (list == nullptr || list->kind != Node::Kind::List) {
        return;
    }
    Node out = map_node(list->name, list->place);
    out.merging = list->merging;
    Members members(out);
    for (const Node& item : list->items) {
        Node member;
        member.name = item.text;
        member.place = item.place;
        members.add_or_find(member);
    }
    *list = std::move(out);
}

void map_to_pairs(Node* map, std::string_view sign) {
    if (map == nullptr || map->kind != Node::Kind::Map) {
        return;
    }
    Node out = list_node(map->name, map->place);
    out.merging = map->merging;
    for (const Node& member : map->items) {
        const std::vector<Node>& many = member.items;
        if (many.empty()) {
            out.items.push_back(
                text_node("", member.name + std::string(sign) + member.text, member.place)
            );
        }
        for (const Node& one : many) {
            out.items.push_back(text_node("", member.name + std::string(sign) + one.text, one.place)
            );
        }
    }
    *map = std::move(out);
}

void text_to_list(Node* text) {
    if (text != nullptr && text->kind == Node::Kind::Text) {
        Node out = list_node(text->name, text->place);
        out.merging = text->merging;
        out.items.push_back(text_node("", text->text, text->place));
        *text = std::move(out);
    }
}

std::string target_of_file(const Node& file) {
    const std::string target = file.text_at("target");
    return file.kind == Node::Kind::Text ? file.text
           : target.empty()              ? file.text_at("source")
                                         : target;
}

std::string whole_text(const Node& node) {
    return node.text;
}

/// Returns a string that is equal for nodes with equal content, wherever they are written.
std::string content_key(const Node& node) {  // NOLINT(misc-no-recursion): bounded by the reader
    std::string out = std::to_string(static_cast<int>(node.kind));
    for (const std::string* text : {&node.name, &node.text}) {
        out += ',' + std::to_string(text->size()) + ':' + *text;
    }
    for (const Node& item : node.items) {
        out += '(' + content_key(item) + ')';
    }
    return out;
}

/// Concatenates two lists. A later item replaces an earlier one with the same key.
Node joined(Node base, const Node& over, const std::function<std::string(const Node&)>& key) {
    // An item without a key is the same only as one with equal content.
    const auto identity = [&](const Node& item) {
        const std::string name = key(item);
        return name.empty() ? content_key(item) : "=" + name;
    };
    std::map<std::string, std::size_t> positions;
    for (std::size_t i = 0; i < base.items.size(); ++i) {
        positions.emplace(identity(base.items[i]), i);
    }
    for (const Node& item : over.items) {
        const auto [at, is_new] = positions.try_emplace(identity(item), base.items.size());
        if (is_new) {
            base.items.push_back(item);
        } else {
            base.items[at->second] = item;
        }
    }
    base.place = over.place;
    return base;
}

}  // namespace

std::string target_of_volume(const Node& volume) {
    if (volume.kind != Node::Kind::Text) {
        return volume.text_at("target");
    }
    const std::string& text = volume.text;
    // Skip the colon of a drive letter, as in "C:\data:/data".
    const std::size_t from = text.size() > 2 && text[1] == ':' && text[2] == '\\' ? 2 : 0;
    const std::size_t first = text.find(':', from);
    if (first == std::string::npos) {
        return text;
    }
    return text.substr(first + 1, text.find(':', first + 1) - first - 1);
}

void normalize_service(Node& service) {
    for (const char* key : {"environment", "labels", "annotations", "sysctls", "storage_opt"}) {
        pairs_to_map(service.find(key), '=');
    }
    for (const char* key : {"depends_on", "networks"}) {
        names_to_map(service.find(key));
    }
    for (const char* key : {"env_file", "dns", "dns_search", "dns_opt", "tmpfs", "profiles"}) {
        text_to_list(service.find(key));
    }
    map_to_pairs(service.find("extra_hosts"), ":");
    if (Node* build = service.find("build")) {
        if (build->kind == Node::Kind::Text) {
            Node out = map_node("build", build->place);
            out.items.push_back(text_node("context", build->text, build->place));
            *build = std::move(out);
        }
        for (const char* key : {"args", "labels", "additional_contexts"}) {
            pairs_to_map(build->find(key), '=');
        }
        map_to_pairs(build->find("extra_hosts"), ":");
    }
}

Node merged(Node base, const Node& over) {  // NOLINT(misc-no-recursion): bounded by the reader
    if (over.merging != Node::MergeMode::Usual || over.kind == Node::Kind::Text) {
        return over;
    }
    const bool is_whole = base.kind == Node::Kind::Map || base.kind == Node::Kind::List;
    if (over.kind == Node::Kind::Null) {
        return is_whole ? base : over;
    }
    if (base.kind != over.kind) {
        return over;
    }
    if (over.kind == Node::Kind::List) {
        constexpr std::array<std::string_view, 3> kWhole{"command", "entrypoint", "test"};
        if (std::ranges::find(kWhole, over.name) != kWhole.end()) {
            return over;
        }
        return joined(
            std::move(base),
            over,
            over.name == "volumes"                             ? target_of_volume
            : over.name == "secrets" || over.name == "configs" ? target_of_file
                                                               : whole_text
        );
    }
    Members members(base);
    for (const Node& member : over.items) {
        if (Node* old = members.add_or_find(member)) {
            *old = merged(std::move(*old), member);
        }
    }
    std::erase_if(base.items, [](const Node& member) {
        return member.merging == Node::MergeMode::Reset;
    });
    base.place = over.place;
    return base;
}

}  // namespace nl::compose
