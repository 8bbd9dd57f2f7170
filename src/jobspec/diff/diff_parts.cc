#include "jobspec/diff/diff_parts.h"

#include "base/bytes.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>

namespace nl::jobspec::differences {
namespace {

int rank(std::string_view type) {
    return type == kEdited ? 0 : type == kAdded ? 1 : type == kDeleted ? 2 : 3;
}

int compare(const FieldDiff& a, const FieldDiff& b) {
    const auto of = [](const FieldDiff& f) { return std::tie(f.name, f.old, f.new_); };
    return of(a) < of(b) ? -1 : of(b) < of(a) ? 1 : 0;
}

int compare(const ObjectDiff& a, const ObjectDiff& b) {
    if (const int by_name = a.name.compare(b.name); by_name != 0) {
        return by_name;
    }
    if (a.type != b.type) {
        return rank(a.type) - rank(b.type);
    }
    if (a.fields.size() != b.fields.size()) {
        return a.fields.size() < b.fields.size() ? -1 : 1;
    }
    if (a.objects.size() != b.objects.size()) {
        return a.objects.size() < b.objects.size() ? -1 : 1;
    }
    for (std::size_t i = 0; i < a.fields.size(); ++i) {
        if (const int c = compare(a.fields[i], b.fields[i]); c != 0) {
            return c;
        }
    }
    for (std::size_t i = 0; i < a.objects.size(); ++i) {
        if (const int c = compare(a.objects[i], b.objects[i]); c != 0) {
            return c;
        }
    }
    return 0;
}

void flatten(const Value& value, const std::string& name, Texts& out) {
    if (const auto* list = value.as_list()) {
        for (std::size_t i = 0; i < list->size(); ++i) {
            flatten((*list)[i], fmt::format("{}[{}]", name, i), out);
        }
    } else if (const auto* map = value.as_map()) {
        for (const auto& [key, item] : *map) {
            flatten(item, name.empty() ? key : fmt::format("{}[{}]", name, key), out);
        }
    } else if (const auto* text = value.as_string()) {
        out.emplace(name, *text);
    } else {
        out.emplace(name, value.is_null() ? "nil" : wire::write_json(value));
    }
}

FieldDiff field(
    std::string_view type, std::string_view name, std::string_view old, std::string_view now
) {
    return {
        .type = std::string(type),
        .name = std::string(name),
        .old = std::string(old),
        .new_ = std::string(now)
    };
}

/// Who keeps a policy, and since when, is none of the job's content.
bool is_kept_by_servers(const Shape& noun, const Field& field) {
    constexpr std::string_view kKept[] = {
        "id", "target", "namespace_", "create_index", "modify_index"
    };
    return noun.noun == "ScalingPolicy" && std::ranges::find(kKept, field.name) != std::end(kKept);
}

bool is_unset(const Shape& shape, const void* value) {
    return shape.type->is_default(*shape.type, value);
}

/// Nothing for what is no scalar.
std::optional<std::string> scalar_text(const Shape& shape, const void* value) {
    if (shape.kind == Shape::Kind::Text) {
        return *static_cast<const std::string*>(value);
    }
    if (shape.kind == Shape::Kind::Flag) {
        return *static_cast<const bool*>(value) ? "true" : "false";
    }
    if (shape.kind == Shape::Kind::Whole) {
        return std::to_string(*static_cast<const std::int64_t*>(value));
    }
    if (shape.kind == Shape::Kind::Unsigned) {
        return std::to_string(*static_cast<const std::uint64_t*>(value));
    }
    if (shape.kind == Shape::Kind::Time) {
        return std::to_string(static_cast<const Duration*>(value)->ns);
    }
    if (shape.kind == Shape::Kind::Bytes) {
        return base64_encode(static_cast<const Blob*>(value)->bytes);
    }
    return std::nullopt;
}

bool same_lists(const Shape& item, const Items& a, const Items& b) {
    bool same = a.count == b.count;
    for (std::size_t i = 0; same && i < a.count; ++i) {
        same = same_content(item, a[i], b[i]);
    }
    return same;
}

bool same_maps(const Shape& shape, const void* a, const void* b) {
    if (shape.map->size(a) != shape.map->size(b)) {
        return false;
    }
    std::vector<std::pair<std::string_view, const void*>> others;
    each_in_map(shape, b, [&](std::string_view key, const void* item) {
        others.emplace_back(key, item);
    });
    bool same = true;
    auto other = others.begin();
    each_in_map(shape, a, [&](std::string_view key, const void* item) {
        same = same && key == other->first && same_content(*shape.item, item, other->second);
        ++other;
    });
    return same;
}

/// Returns the binary form of each item; equal content has equal bytes.
std::vector<Bytes> encoded_items(const Shape& shape, const Items& items) {
    std::vector<Bytes> out(items.count);
    for (std::size_t i = 0; i < items.count; ++i) {
        codec::Writer writer(out[i]);
        shape.type->write(*shape.type, writer, items[i]);
    }
    return out;
}

}  // namespace

void compare_texts(
    const Texts& before, const Texts& after, DiffContext context, std::vector<FieldDiff>& out
) {
    std::set<std::string_view> names;
    for (const Texts* side : {&before, &after}) {
        for (const auto& [name, unused] : *side) {
            names.insert(name);
        }
    }
    const auto value = [](const Texts& side, std::string_view name) -> std::string_view {
        const auto found = side.find(name);
        return found == side.end() ? std::string_view() : found->second;
    };
    for (const std::string_view name : names) {
        const std::string_view old = value(before, name);
        const std::string_view now = value(after, name);
        if (old != now) {
            out.push_back(field(
                old.empty()   ? kAdded
                : now.empty() ? kDeleted
                              : kEdited,
                name,
                old,
                now
            ));
        } else if (context == DiffContext::WholeObjects) {
            out.push_back(field(kNone, name, old, now));
        }
    }
}

Texts flattened(const ValueMap& value) {
    Texts out;
    flatten(Value(value), "", out);
    return out;
}

bool same_content(const Shape& shape, const void* a, const void* b) {
    if (shape.is_plain()) {
        return shape.equal(a, b);
    }
    if (shape.nullable != nullptr) {
        const void* in_a = shape.nullable->get(a);
        const void* in_b = shape.nullable->get(b);
        return in_a == nullptr || in_b == nullptr ? in_a == in_b
                                                  : same_content(*shape.item, in_a, in_b);
    }
    if (shape.list != nullptr) {
        return same_lists(*shape.item, items_of(shape, a), items_of(shape, b));
    }
    if (shape.map != nullptr) {
        return same_maps(shape, a, b);
    }
    for (const Field& one : shape.fields) {
        if (!same_content(*one.shape, one.in(a), one.in(b)) && !is_kept_by_servers(shape, one)) {
            return false;
        }
    }
    return true;
}

bool is_empty(const Shape& shape, const void* noun) {
    return std::ranges::all_of(shape.fields, [&](const Field& one) {
        return is_unset(*one.shape, one.in(noun));
    });
}

bool same_set(const std::vector<std::string>& a, const std::vector<std::string>& b) {
    return std::set(a.begin(), a.end()) == std::set(b.begin(), b.end());
}

Texts plain_texts(const Shape& shape, const void* noun, Names without, Absent optionals) {
    Texts out;
    if (noun == nullptr) {
        return out;
    }
    for (const Field& one : shape.fields) {
        const void* value = one.in(noun);
        // What Nomad does not know is told only where it is used.
        if (one.only_as_written || (one.addition && is_unset(*one.shape, value)) ||
            is_kept_by_servers(shape, one) ||
            std::ranges::find(without, one.json_name) != without.end()) {
            continue;
        }
        std::optional<std::string> text = scalar_text(*one.shape, value);
        if (one.shape->kind == Shape::Kind::Optional && optionals == Absent::Shown) {
            const void* held = one.shape->nullable->get(value);
            text = held != nullptr ? scalar_text(*one.shape->item, held) : "nil";
        }
        if (text) {
            out.emplace(one.json_name, std::move(*text));
        } else if (one.shape->kind == Shape::Kind::TextMap) {
            for (const auto& [key, item] : *static_cast<const StringMap*>(value)) {
                out.emplace(one.json_name + "[" + key + "]", item);
            }
        }
    }
    return out;
}

void Parts::sort(std::size_t first) {
    std::stable_sort(
        out_.begin() + static_cast<std::ptrdiff_t>(first),
        out_.end(),
        [](const ObjectDiff& a, const ObjectDiff& b) { return compare(a, b) < 0; }
    );
}

void Parts::add_object(const AnyForm& form, const void* before, const void* after) {
    if (before == after ||
        (before != nullptr && after != nullptr && same_content(form.shape, before, after))) {
        return;
    }
    ObjectDiff out{.name = std::string(form.name)};
    out.type = before == nullptr ? kAdded : after == nullptr ? kDeleted : kEdited;
    const auto texts = [&](const void* noun) {
        return noun != nullptr && form.texts != nullptr ? form.texts(form.form, noun)
                                                        : plain_texts(form.shape, noun);
    };
    const DiffContext own = form.only_changes ? DiffContext::OnlyChanges : context_;
    compare_texts(texts(before), texts(after), own, out.fields);
    if (form.parts != nullptr) {
        Parts inner(context_, out.objects);
        form.parts(form.form, before, after, inner);
    }
    out_.push_back(std::move(out));
}

void Parts::add_list(const AnyForm& form, const Items& before, const Items& after) {
    const std::size_t first = size();
    switch (form.match) {
        case Match::Place:
            by_place(form, before, after);
            break;
        case Match::Key:
            by_key(form, before, after);
            break;
        case Match::Content:
            by_content(form, before, after);
            break;
        case Match::Likeness:
            by_likeness(form, before, after);
            break;
    }
    sort(first);
}

void Parts::by_place(const AnyForm& form, const Items& before, const Items& after) {
    for (std::size_t i = 0; i < std::max(before.count, after.count); ++i) {
        add_object(
            form, i < before.count ? before[i] : nullptr, i < after.count ? after[i] : nullptr
        );
    }
}

void Parts::by_key(const AnyForm& form, const Items& before, const Items& after) {
    std::map<std::string, std::pair<const void*, const void*>> all;
    for (std::size_t i = 0; i < before.count; ++i) {
        all[form.key(form.form, before[i])].first = before[i];
    }
    for (std::size_t i = 0; i < after.count; ++i) {
        all[form.key(form.form, after[i])].second = after[i];
    }
    for (const auto& [key, pair] : all) {
        add_object(form, pair.first, pair.second);
    }
}

void Parts::by_content(const AnyForm& form, const Items& before, const Items& after) {
    const std::vector<Bytes> old = encoded_items(form.shape, before);
    const std::vector<Bytes> now = encoded_items(form.shape, after);
    std::set<BytesView> seen(now.begin(), now.end());
    for (std::size_t i = 0; i < before.count; ++i) {
        if (seen.insert(old[i]).second) {
            add_object(form, before[i], nullptr);
        }
    }
    seen = std::set<BytesView>(old.begin(), old.end());
    for (std::size_t i = 0; i < after.count; ++i) {
        if (seen.insert(now[i]).second) {
            add_object(form, nullptr, after[i]);
        }
    }
}

void Parts::by_likeness(const AnyForm& form, const Items& before, const Items& after) {
    if (before.count == 1 && after.count == 1) {
        add_object(form, before[0], after[0]);
        return;
    }
    std::vector<bool> taken(after.count, false);
    std::map<std::string, std::set<std::size_t>> free_by_key;
    for (std::size_t j = 0; j < after.count; ++j) {
        free_by_key[form.key(form.form, after[j])].insert(j);
    }
    for (std::size_t i = 0; i < before.count; ++i) {
        int best = 0;
        std::size_t match = after.count;
        const auto consider = [&](std::size_t j) {
            const int likeness = form.likeness(form.form, before[i], after[j], i == j);
            if (likeness > best || (likeness == best && best > 0 && j < match)) {
                best = likeness;
                match = j;
            }
        };
        constexpr std::ptrdiff_t kMaxCandidates = 100;
        std::ranges::for_each(
            free_by_key[form.key(form.form, before[i])] | std::views::take(kMaxCandidates), consider
        );
        if (i < after.count && !taken[i]) {
            consider(i);
        }
        if (match < after.count) {
            taken[match] = true;
            free_by_key[form.key(form.form, after[match])].erase(match);
        }
        add_object(form, before[i], match < after.count ? after[match] : nullptr);
    }
    for (std::size_t j = 0; j < after.count; ++j) {
        if (!taken[j]) {
            add_object(form, nullptr, after[j]);
        }
    }
}

void Parts::add_plain(
    std::string_view name, const Shape& shape, const void* before, const void* after, Names without
) {
    fields(name, plain_texts(shape, before, without), plain_texts(shape, after, without));
}

void Parts::fields(std::string_view name, const Texts& before, const Texts& after) {
    ObjectDiff out{.name = std::string(name)};
    compare_texts(before, after, context_, out.fields);
    const auto has = [&](std::string_view type) {
        return std::ranges::any_of(out.fields, [&](const FieldDiff& f) { return f.type == type; });
    };
    const bool added = has(kAdded);
    const bool deleted = has(kDeleted);
    if (has(kEdited) || (added && deleted)) {
        out.type = kEdited;
    } else if (added || deleted) {
        out.type = added ? kAdded : kDeleted;
    } else {
        return;
    }
    out_.push_back(std::move(out));
}

void Parts::text_set(
    std::string_view name,
    const std::vector<std::string>& before,
    const std::vector<std::string>& after
) {
    const std::set<std::string> old(before.begin(), before.end());
    const std::set<std::string> now(after.begin(), after.end());
    std::set<std::string> all = old;
    all.insert(now.begin(), now.end());
    ObjectDiff out{.name = std::string(name)};
    bool added = false;
    bool deleted = false;
    for (const std::string& text : all) {
        const bool here = now.contains(text);
        if (here && old.contains(text)) {
            if (context_ == DiffContext::WholeObjects) {
                out.fields.push_back(field(kNone, name, text, text));
            }
            continue;
        }
        (here ? added : deleted) = true;
        out.fields.push_back(
            here ? field(kAdded, name, "", text) : field(kDeleted, name, text, "")
        );
    }
    std::ranges::stable_sort(out.fields, [](const FieldDiff& a, const FieldDiff& b) {
        return compare(a, b) < 0;
    });
    if (out.fields.empty()) {
        return;
    }
    out.type = added && deleted ? kEdited : added ? kAdded : deleted ? kDeleted : kNone;
    out_.push_back(std::move(out));
}

void Parts::config(std::string_view name, const ValueMap& before, const ValueMap& after) {
    if (before == after) {
        return;
    }
    ObjectDiff out{.name = std::string(name)};
    out.type = before.empty() ? kAdded : after.empty() ? kDeleted : kEdited;
    compare_texts(flattened(before), flattened(after), context_, out.fields);
    out_.push_back(std::move(out));
}

}  // namespace nl::jobspec::differences
