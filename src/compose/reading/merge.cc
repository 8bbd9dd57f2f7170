#include "compose/reading/merge.h"

#include <algorithm>
#include <array>
#include <functional>

namespace nl::compose {
namespace {

/// "NAME=value" and "NAME" as members of a map.
void pairs_to_map(Node* list, char sign) {
    if (list == nullptr || list->kind != Node::Kind::List) {
        return;
    }
    Node out = map_node(list->name, list->place);
    out.merging = list->merging;
    for (const Node& item : list->items) {
        const std::size_t at = item.text.find(sign);
        Node member = text_node(
            item.text.substr(0, at),
            at == std::string::npos ? "" : item.text.substr(at + 1),
            item.place
        );
        member.kind = at == std::string::npos ? Node::Kind::Null : Node::Kind::Text;
        if (Node* same = out.find(member.name)) {
            *same = std::move(member);
        } else {
            out.items.push_back(std::move(member));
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
    for (const Node& item : list->items) {
        if (out.find(item.text) == nullptr) {
            Node member;
            member.name = item.text;
            member.place = item.place;
            out.items.push_back(std::move(member));
        }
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

/// A list's items that stand for the same thing replace each other.
Node joined(Node base, const Node& over, const std::function<std::string(const Node&)>& key) {
    for (const Node& item : over.items) {
        const auto same = std::ranges::find_if(base.items, [&](const Node& old) {
            const std::string name = key(item);
            return old.same_as(item) || (!name.empty() && key(old) == name);
        });
        if (same == base.items.end()) {
            base.items.push_back(item);
        } else {
            *same = item;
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
    // A drive's letter is no source: "C:\data:/data".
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
    if (over.merging != Node::Merging::Usual || over.kind == Node::Kind::Text) {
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
    for (const Node& member : over.items) {
        Node* old = base.find(member.name);
        if (old == nullptr) {
            base.items.push_back(member);
        } else {
            *old = merged(std::move(*old), member);
        }
    }
    std::erase_if(base.items, [](const Node& member) {
        return member.merging == Node::Merging::Reset;
    });
    base.place = over.place;
    return base;
}

}  // namespace nl::compose
