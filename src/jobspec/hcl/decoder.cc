#include "jobspec/hcl/decoder.h"

#include "base/letters.h"
#include "base/nesting.h"
#include "base/saturate.h"
#include "base/strings.h"

#include <algorithm>
#include <charconv>
#include <map>

namespace nl::jobspec {

using hcl::BodyAttribute;
using hcl::BodyBlock;
using hcl::Kind;
using hcl::Type;

namespace {

constexpr std::string_view kUnsuitable = "Unsuitable value type";

template <class List, class Name>
std::vector<std::string_view> names_of(const List& list, Name name) {
    std::vector<std::string_view> all;
    for (const auto& item : list) {
        all.push_back(item.*name);
    }
    return all;
}

/// For a text such as "2GB" where a number is required; "" if the key has no unit.
std::string unit_advice(std::string_view key, std::string_view text) {
    if (key == "cpu") {
        return ": cpu must be a number of MHz, without a unit";
    }
    constexpr std::string_view kSizes[] = {
        "memory", "memory_max", "disk", "secrets", "size", "max_file_size"
    };
    if (std::ranges::find(kSizes, key) == std::ranges::end(kSizes)) {
        return "";
    }
    const std::string advice = fmt::format(": {} must be a number of MB, without a unit", key);
    double megabytes = 0;
    const char* end = text.data() + text.size();
    const char* rest = std::from_chars(text.data(), end, megabytes, std::chars_format::fixed).ptr;
    const std::string unit = lower_case(strings::trim(std::string_view(rest, end)));
    constexpr double kStep = 1024;
    for (const std::string prefix : {"m", "g", "t"}) {
        const bool fits =
            unit == prefix || unit == prefix + "b" || unit == prefix + "i" || unit == prefix + "ib";
        if (fits && megabytes >= 1) {
            return fmt::format("{}. For \"{}\" write {} = {:.0f}", advice, text, key, megabytes);
        }
        megabytes *= kStep;
    }
    return advice;
}

}  // namespace

Decoder::Inside::Inside(Decoder& decoder, Place place)
    : decoder_(decoder), outer_(decoder.place_), place_(std::make_shared<Place>(std::move(place))) {
    place_->parent = outer_;
    decoder.place_ = place_;
}

Decoder::Inside::Inside(Decoder& decoder, std::string_view field, std::size_t index)
    : Inside(decoder, Place{.field = std::string(field), .in = Place::In::List, .index = index}) {}

Decoder::Inside::~Inside() {
    decoder_.place_ = outer_;
}

void Decoder::note_empty(std::string_view field, bool is_map) {
    given_empty_.push_back({place_, std::string(field), is_map});
}

void Decoder::refuse_argument(const Rules& rules, const BodyAttribute& a) {
    const auto block = std::ranges::find(rules.blocks, a.name, &BlockRule::type);
    std::string advice;
    if (block != rules.blocks.end()) {
        advice = fmt::format(" Did you mean to define a block of type \"{}\"?", a.name);
    } else if (const auto near =
                   hcl::nearest_name(a.name, names_of(rules.arguments, &ArgumentRule::name));
               !near.empty()) {
        advice = fmt::format(" Did you mean \"{}\"?", near);
    }
    error(
        "Unsupported argument",
        fmt::format("An argument named \"{}\" is not expected here.{}", a.name, advice),
        a.name_range
    );
}

void Decoder::refuse_block(const Rules& rules, const BodyBlock& b) {
    const auto argument = std::ranges::find(rules.arguments, b.type, &ArgumentRule::name);
    std::string advice;
    if (argument != rules.arguments.end()) {
        advice = fmt::format(
            " Did you mean to define argument \"{}\"? If so, use the equals sign to assign it a "
            "value.",
            b.type
        );
    } else if (const auto near =
                   hcl::nearest_name(b.type, names_of(rules.blocks, &BlockRule::type));
               !near.empty()) {
        advice = fmt::format(" Did you mean \"{}\"?", near);
    }
    error(
        "Unsupported block type",
        fmt::format("Blocks of type \"{}\" are not expected here.{}", b.type, advice),
        b.type_range
    );
}

bool Decoder::labels_fit(const BlockRule& rule, const BodyBlock& block) {
    if (block.labels.size() > rule.labels.size()) {
        error(
            fmt::format("Extraneous label for {}", rule.type),
            rule.labels.empty() ? fmt::format("No labels are expected for {} blocks.", rule.type)
                                : fmt::format(
                                      "Only {} labels ({}) are expected for {} blocks.",
                                      rule.labels.size(),
                                      fmt::join(rule.labels, ", "),
                                      rule.type
                                  ),
            block.label_ranges[rule.labels.size()]
        );
        return false;
    }
    if (block.labels.size() < rule.labels.size()) {
        error(
            fmt::format("Missing {} for {}", rule.labels[block.labels.size()], rule.type),
            fmt::format(
                "All {} blocks must have {} labels ({}).",
                rule.type,
                rule.labels.size(),
                fmt::join(rule.labels, ", ")
            ),
            block.open_range
        );
        return false;
    }
    return true;
}

void Decoder::read(const Rules& rules, void* target, const hcl::BodyView& body) {
    if (rules.preset != nullptr) {
        rules.preset(target);
    }
    std::vector<hcl::BlockShape> shapes;
    shapes.reserve(rules.blocks.size());
    for (const BlockRule& rule : rules.blocks) {
        const bool either =
            body.is_json() && std::ranges::find(rules.arguments, rule.type, &ArgumentRule::name) !=
                                  rules.arguments.end();
        shapes.push_back({rule.type, rule.labels.size(), either});
    }
    const hcl::BodyContent content = body.read(shapes, context_, diagnostics_, made_);

    std::vector<std::pair<const ArgumentRule*, const BodyAttribute*>> arguments;
    for (const BodyAttribute& a : content.attributes) {
        const auto rule = std::ranges::find(rules.arguments, a.name, &ArgumentRule::name);
        if (rule == rules.arguments.end()) {
            refuse_argument(rules, a);
        } else {
            arguments.emplace_back(&*rule, &a);
        }
    }
    for (const ArgumentRule& rule : rules.arguments) {
        if (rule.required &&
            std::ranges::find(content.attributes, rule.name, &BodyAttribute::name) ==
                content.attributes.end()) {
            error(
                "Missing required argument",
                fmt::format(
                    "The argument \"{}\" is required, but no definition was found.", rule.name
                ),
                content.missing_range
            );
        }
    }
    std::vector<std::pair<const BlockRule*, const BodyBlock*>> found;
    std::map<std::string_view, const BodyBlock*> seen;
    for (const BodyBlock& b : content.blocks) {
        const auto rule = std::ranges::find(rules.blocks, b.type, &BlockRule::type);
        if (rule == rules.blocks.end()) {
            refuse_block(rules, b);
            continue;
        }
        if (!labels_fit(*rule, b)) {
            continue;
        }
        if (rule->times == Times::Once) {
            const auto [first, fresh] = seen.emplace(rule->type, &b);
            if (!fresh) {
                error(
                    fmt::format("Duplicate {} block", b.type),
                    fmt::format(
                        "Only one {} block is allowed. Another was defined at {}.",
                        b.type,
                        to_string(first->second->header_range, names_)
                    ),
                    b.header_range
                );
                continue;
            }
        }
        found.emplace_back(&*rule, &b);
    }
    for (const BlockRule& rule : rules.blocks) {
        if (defined_twice(content, rule.type)) {
            return;
        }
    }
    const auto owner = [target](Part part) { return part != nullptr ? part(target) : target; };
    for (const auto& [rule, attribute] : arguments) {
        rule->read(*rule, owner(rule->part), *attribute, *this);
    }
    for (const auto& [rule, from] : found) {
        rule->read(*rule, owner(rule->part), *from, *this);
    }
}

/// A map as an argument and as a block at once.
bool Decoder::defined_twice(const hcl::BodyContent& content, std::string_view name) {
    const auto a = std::ranges::find(content.attributes, name, &BodyAttribute::name);
    const auto b = std::ranges::find(content.blocks, name, &BodyBlock::type);
    if (a == content.attributes.end() || b == content.blocks.end()) {
        return false;
    }
    const hcl::Range& value = a->expression() != nullptr ? a->expression()->range : a->value_range;
    error(
        fmt::format("Duplicate {} block", name),
        fmt::format(
            "{} may not be defined more than once. Another definition is defined at {}.",
            name,
            to_string(between(a->name_range, value), names_)
        ),
        b->header_range
    );
    return true;
}

void Decoder::refuse_null(const BodyAttribute& from) {
    error(
        std::string(kUnsuitable), "Unsuitable value: null value is not allowed", from.value_range
    );
}

const hcl::Value* Decoder::element(const BodyAttribute& from, const hcl::Value& item) {
    if (item.is_null()) {
        refuse_null(from);
        return nullptr;
    }
    return &item;
}

std::optional<hcl::Value> Decoder::value_of(const BodyAttribute& from, const Type& type) {
    hcl::Value value = from.evaluate(context_, diagnostics_);
    if (type.is_primitive() && value.is_usable() && value.kind() == type.kind()) {
        return value;
    }
    auto converted = convert(value, type);
    if (!converted) {
        const bool is_text_for_number =
            type.kind() == Kind::Number && value.is_usable() && value.kind() == Kind::String;
        error(
            std::string(kUnsuitable),
            "Unsuitable value: " + converted.error().message +
                (is_text_for_number ? unit_advice(from.name, value.as_string()) : ""),
            from.value_range
        );
        return std::nullopt;
    }
    if (!converted->is_wholly_known()) {
        error(std::string(kUnsuitable), "Unsuitable value: value must be known", from.value_range);
        return std::nullopt;
    }
    if (converted->is_null()) {
        if (type.is_primitive() && !may_be_null_) {
            refuse_null(from);
        }
        return std::nullopt;
    }
    return std::move(*converted);
}

bool Decoder::assign(const BodyAttribute& from, std::string& to) {
    const auto v = value_of(from, Kind::String);
    if (!v) {
        return false;
    }
    to = v->as_string();
    return true;
}

bool Decoder::assign(const BodyAttribute& from, bool& to) {
    const auto v = value_of(from, Kind::Bool);
    if (!v) {
        return false;
    }
    to = v->as_bool();
    return true;
}

bool Decoder::assign(const BodyAttribute& from, std::int64_t& to) {
    const auto v = value_of(from, Kind::Number);
    if (!v) {
        return false;
    }
    const auto whole = v->as_number().as_int();
    if (!whole) {
        error(
            std::string(kUnsuitable),
            "Unsuitable value: value must be a whole number, between -9223372036854775808 and "
            "9223372036854775807",
            from.value_range
        );
        return false;
    }
    to = *whole;
    return true;
}

bool Decoder::assign_within(
    const BodyAttribute& from, std::int64_t least, std::int64_t most, std::int64_t& to
) {
    const auto v = value_of(from, Kind::Number);
    if (!v) {
        return false;
    }
    const auto whole = v->as_number().as_int();
    if (!whole || *whole < least || *whole > most) {
        error(
            std::string(kUnsuitable),
            fmt::format(
                "Unsuitable value: value must be a whole number, between {} and {}{}",
                least,
                most,
                least == 0 ? " inclusive" : ""
            ),
            from.value_range
        );
        return false;
    }
    to = *whole;
    return true;
}

bool Decoder::assign(const BodyAttribute& from, nl::Value& to) {
    const hcl::Value given = from.evaluate(context_, diagnostics_);
    if (!given.is_wholly_known() || given.is_null()) {
        error(std::string(kUnsuitable), "Unsuitable value: value must be known", from.value_range);
        return false;
    }
    if (!within_nesting_limit(given.depth(), from.name, from.value_range)) {
        return false;
    }
    to = to_plain(given);
    const nl::Value::Map* matrix = to.as_map();
    if (matrix == nullptr) {
        return true;
    }
    constexpr std::size_t kCombinationsMax = 10'000;
    nl::Value::List all{nl::Value::Map{}};
    std::size_t weight = 0;
    for (const auto& [name, values] : *matrix) {
        const nl::Value::List* list = values.as_list();
        if (list == nullptr || all.size() * list->size() > kCombinationsMax) {
            error(
                std::string(kUnsuitable),
                list == nullptr
                    ? fmt::format("Unsuitable value: \"{}\" must be a list of values", name)
                    : fmt::format("Unsuitable value: at most {} combinations are allowed", kCombinationsMax),
                from.value_range
            );
            return false;
        }
        // Every combination has its own copy of its names and values.
        const std::size_t added =
            given.attributes().find(name)->second.weight() + list->size() * name.size();
        weight = weight * list->size() + all.size() * added;
        if (!charge(weight, from.value_range)) {
            return false;
        }
        nl::Value::List wider;
        for (const nl::Value& one : all) {
            for (const nl::Value& value : *list) {
                nl::Value::Map combined = *one.as_map();
                combined.insert_or_assign(name, value);
                wider.emplace_back(std::move(combined));
            }
        }
        all = std::move(wider);
    }
    to = std::move(all);
    return true;
}

bool Decoder::assign(const BodyAttribute& from, std::vector<model::Dependency>& to) {
    to.clear();
    after_ = from.value_range;
    if (from.is_object_literal()) {
        StringMap conditions;
        if (!assign(from, conditions)) {
            return false;
        }
        for (auto& [name, until] : conditions) {
            to.push_back({name, std::move(until)});
        }
        return true;
    }
    std::vector<std::string> names;
    if (!assign(from, names)) {
        return false;
    }
    for (std::string& name : names) {
        to.push_back({std::move(name), ""});
    }
    return true;
}

bool Decoder::assign(const BodyAttribute& from, Duration& to) {
    const std::size_t before = diagnostics_.error_count();
    const auto v = value_of(from, {});
    if (!v) {
        if (diagnostics_.error_count() == before) {
            error("Unsuitable value", "Unsuitable duration value: nil", from.value_range);
        }
        return false;
    }
    const auto refuse = [&](std::string_view why) {
        error(
            std::string(kUnsuitable),
            fmt::format("Unsuitable duration value: {}", why),
            from.value_range
        );
        return false;
    };
    if (v->kind() == Kind::Number) {
        const auto ns = v->as_number().as_int();
        if (!ns) {
            return refuse("a whole number of nanoseconds is required");
        }
        to = Duration{*ns};
        return true;
    }
    if (v->kind() != Kind::String) {
        error(
            std::string(kUnsuitable),
            "Unsuitable value: expected a string but found " + v->type().friendly(),
            from.value_range
        );
        return false;
    }
    const auto duration = parse_unclamped_duration(v->as_string());
    if (!duration) {
        return refuse(duration.error().message);
    }
    to = *duration;
    return true;
}

bool Decoder::assign(const BodyAttribute& from, std::vector<std::string>& to) {
    const auto v = value_of(from, Type::list(Kind::String));
    if (!v) {
        return false;
    }
    std::vector<std::string> texts;
    for (const hcl::Value& item : v->items()) {
        if (element(from, item) == nullptr) {
            return false;
        }
        texts.push_back(item.as_string());
    }
    to = std::move(texts);
    return true;
}

bool Decoder::assign(const BodyAttribute& from, std::vector<std::int64_t>& to) {
    const auto v = value_of(from, Type::list(Kind::Number));
    if (!v) {
        return false;
    }
    std::vector<std::int64_t> numbers;
    for (const hcl::Value& item : v->items()) {
        const auto whole = item.is_null() ? std::nullopt : item.as_number().as_int();
        if (!whole) {
            error(
                std::string(kUnsuitable),
                "Unsuitable value: whole numbers are required",
                from.value_range
            );
            return false;
        }
        numbers.push_back(*whole);
    }
    to = std::move(numbers);
    return true;
}

bool Decoder::assign(const BodyAttribute& from, StringMap& to) {
    const auto v = value_of(from, Type::map(Kind::String));
    if (!v) {
        return false;
    }
    for (const auto& [key, item] : v->attributes()) {
        if (element(from, item) == nullptr) {
            return false;
        }
        to.insert_or_assign(key, item.as_string());
    }
    return true;
}

bool Decoder::assign(const BodyAttribute& from, Map<std::vector<std::string>>& to) {
    const auto v = value_of(from, Type::map(Type::list(Kind::String)));
    if (!v) {
        return false;
    }
    for (const auto& [key, list] : v->attributes()) {
        auto& items = to[key];
        items.clear();
        if (!list.is_null()) {
            for (const hcl::Value& item : list.items()) {
                items.push_back(item.is_null() ? "" : item.as_string());
            }
        }
    }
    return true;
}

template <class M>
void Decoder::map_block(const hcl::BodyView& body, M& to) {
    const hcl::BodyContent content = body.read({}, context_, diagnostics_, made_);
    for (const hcl::BodyBlock& b : content.blocks) {
        refuse_block({}, b);
    }
    for (const hcl::BodyAttribute& a : content.attributes) {
        typename M::mapped_type value{};
        assign(a, value);
        to.insert_or_assign(a.name, std::move(value));
    }
}

void Decoder::assign(const hcl::BodyView& body, StringMap& to) {
    map_block(body, to);
}

void Decoder::assign(const hcl::BodyView& body, Map<std::vector<std::string>>& to) {
    map_block(body, to);
}

bool Decoder::within_nesting_limit(
    std::size_t levels, std::string_view name, const hcl::Range& range
) {
    // Parsing accepts deeper values than registration does, as in Nomad, but the job must stay
    // within the depth that JSON is read to.
    constexpr std::size_t kMaxParsedNesting = 200;
    if (levels <= kMaxParsedNesting) {
        return true;
    }
    error(
        "Nesting too deep",
        fmt::format(
            "\"{}\" is nested more than {} levels deep, where a block counts as two. Flatten it, "
            "or pass it as a string.",
            name,
            nl::kMaxNesting
        ),
        range
    );
    return false;
}

ValueMap Decoder::free_form(const hcl::BodyView& body, std::size_t levels) {
    ValueMap out;
    const hcl::BodyContent content = body.read({}, context_, diagnostics_, made_);
    for (const BodyAttribute& a : content.attributes) {
        const auto v = a.evaluate(context_, diagnostics_);
        if (!v.is_wholly_known()) {
            error(std::string(kUnsuitable), "Unsuitable value: value must be known", a.value_range);
            continue;
        }
        // A map written out is a list of one map, as blocks are.
        const bool wrapped = a.is_object_literal() && !body.is_json();
        if (!within_nesting_limit(levels + v.depth() + (wrapped ? 1 : 0), a.name, a.name_range)) {
            continue;
        }
        nl::Value plain = to_plain(v);
        if (wrapped) {
            plain = nl::Value::List{std::move(plain)};
        }
        out.insert_or_assign(a.name, std::move(plain));
    }
    for (const BodyBlock& b : content.blocks) {
        const std::size_t inside = levels + 2 * (1 + b.labels.size());
        if (!within_nesting_limit(inside, b.type, b.type_range)) {
            continue;
        }
        nl::Value inner = free_form(b.body, inside);
        for (auto label = b.labels.rbegin(); label != b.labels.rend(); ++label) {
            nl::Value::Map outer;
            outer.emplace(*label, nl::Value::List{std::move(inner)});
            inner = std::move(outer);
        }
        nl::Value& slot = out[b.type];
        if (slot.as_list() == nullptr) {
            slot = nl::Value::List{};
        }
        slot.as_list()->push_back(std::move(inner));
    }
    return out;
}

}  // namespace nl::jobspec
