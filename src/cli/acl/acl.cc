#include "cli/acl/acl.h"

#include "base/time.h"

namespace nl::cli {

std::string go_time(Doc value) {
    const WallTime time = read_time(value);
    if (time.is_zero()) {
        return "<none>";
    }
    std::string text = to_rfc3339(time);
    if (const std::size_t t = text.find('T'); t != std::string::npos) {
        text[t] = ' ';
    }
    if (text.ends_with('Z')) {
        text.pop_back();
    }
    return text + " +0000 UTC";
}

std::string go_list(Doc list) {
    return "[" + join(texts(list.list()), " ") + "]";
}

void show_token(const Context& context, Doc token) {
    Pairs pairs{
        {"Accessor ID", token["AccessorID"].text()},
        {"Secret ID", token["SecretID"].text()},
        {"Name", token["Name"].text_or("<none>")},
        {"Type", token["Type"].text()},
        {"Global", token["Global"].flag_text()},
        {"Create Time", go_time(token["CreateTime"])},
        {"Expiry Time", go_time(token["ExpirationTime"])},
        {"Create Index", token["CreateIndex"].integer_text()},
        {"Modify Index", token["ModifyIndex"].integer_text()},
    };
    if (token["Type"].text() == "management") {
        pairs.emplace_back("Policies", "n/a");
        pairs.emplace_back("Roles", "n/a");
        context.ui().line(key_values(pairs));
        return;
    }
    pairs.emplace_back("Policies", go_list(token["Policies"]));
    context.ui().line(key_values(pairs));
    context.ui().section("Roles");
    if (token["Roles"].list().empty()) {
        context.ui().line("<none>");
        return;
    }
    context.ui().line(table_of(token["Roles"].list(), {{"ID", "ID"}, {"Name", "Name"}}));
}

}  // namespace nl::cli
