#include "acme/records.h"

#include "acme/text.h"
#include "base/strings.h"

#include <utility>

namespace nl::acme {
namespace {

constexpr std::size_t kTimesMax = 128;

std::string item_text(const std::string& text) {
    return text;
}
std::string item_text(bool flag) {
    return flag ? "true" : "";
}
std::string item_text(std::int64_t number) {
    return number == 0 ? "" : std::to_string(number);
}
std::string item_text(WallTime time) {
    return time.is_zero() ? "" : to_rfc3339(time);
}
template <class T>
std::string item_text(const std::vector<T>& list) {
    std::string out;
    for (const T& one : list) {
        out += (out.empty() ? "" : " ") + item_text(one);
    }
    return out;
}

void read_item(std::string_view text, std::string& out) {
    out = text;
}
void read_item(std::string_view text, bool& out) {
    out = text == "true";
}
void read_item(std::string_view text, std::int64_t& out) {
    out = number_in(text);
}
void read_item(std::string_view text, WallTime& out) {
    out = parse_rfc3339(text).value_or(WallTime{});
}
template <class T>
void read_item(std::string_view text, std::vector<T>& out) {
    for (const std::string_view part : strings::split(text, " ")) {
        read_item(part, out.emplace_back());
    }
}

template <class Record>
void add_items(const Record& record, const std::string& prefix, StringMap& out) {
    visit_fields(record, [&](FieldInfo field, const auto& value) {
        if (std::string text = item_text(value); !text.empty()) {
            out.emplace(prefix + std::string(field.name), std::move(text));
        }
    });
}

template <class Record>
Record from_items(const StringMap& items, const std::string& prefix) {
    Record out;
    visit_fields(out, [&](FieldInfo field, auto& value) {
        if (const auto found = items.find(prefix + std::string(field.name)); found != items.end()) {
            read_item(found->second, value);
        }
    });
    return out;
}

}  // namespace

void NameRecord::pause_order() {
    is_under_way = false;
    digest.clear();
}

void NameRecord::drop_order() {
    pause_order();
    asked_at = {};
    directory.clear();
    order.clear();
    key.clear();
}

void note_time(std::vector<WallTime>& times, WallTime now) {
    std::erase_if(times, [&](WallTime time) { return now - time > kWeek; });
    if (times.size() >= kTimesMax) {
        times.erase(times.begin());
    }
    times.push_back(now);
}

StringMap items_of(const Account& account) {
    StringMap out{{"key", account.key}};
    for (const auto& [directory, standing] : account.standings) {
        add_items(standing, directory + " ", out);
    }
    return out;
}

StringMap items_of(const NameRecord& record) {
    StringMap out;
    add_items(record, "", out);
    return out;
}

Account read_account(const StringMap& items) {
    Account out{.key = item_of(items, "key")};
    for (const auto& [name, value] : items) {
        const std::string directory = name.substr(0, name.find(' '));
        if (directory != name && !out.standings.contains(directory)) {
            out.standings.emplace(directory, from_items<Standing>(items, directory + " "));
        }
    }
    return out;
}

NameRecord read_record(const StringMap& items) {
    return from_items<NameRecord>(items, "");
}

}  // namespace nl::acme
