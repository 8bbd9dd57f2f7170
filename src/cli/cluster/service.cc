// Nomad's own service discovery and scaling policies.
#include "base/letters.h"
#include "cli/context.h"
#include "cli/objects.h"

#include <algorithm>
#include <map>

namespace nl::cli {
namespace {

std::string tag_list(Doc tags) {
    return "[" + join(texts(tags.list()), ",") + "]";
}

std::vector<FlagSpec> paging_flags() {
    return {
        text_flag("filter", "Show only results that match this expression."),
        integer_flag("per-page", "The number of results per page."),
        text_flag("page-token", "The token of the page to show."),
    };
}

Result<int> list_services(Context& context, Api& api) {
    NL_TRY_OR(const Value answer, api.get({"services"}), "Error listing service registrations");
    if (context.wants_object()) {
        return context.print_object(answer, "[]ServiceRegistrationListStub");
    }
    const bool every = api.settings().namespace_ == "*";
    std::vector<Row> rows;
    for (const Value& item : Doc(answer).list()) {
        for (const Value& service : Doc(item)["Services"].list()) {
            const std::string name = Doc(service)["ServiceName"].text();
            if (!context.text("name").empty() && name != context.text("name")) {
                continue;
            }
            Row row{name};
            if (every) {
                row.push_back(Doc(item)["Namespace"].text());
            }
            row.push_back(tag_list(Doc(service)["Tags"]));
            rows.push_back(std::move(row));
        }
    }
    if (rows.empty()) {
        context.line("No service registrations found");
        return 0;
    }
    std::ranges::sort(rows);
    rows.insert(
        rows.begin(), every ? Row{"Service Name", "Namespace", "Tags"} : Row{"Service Name", "Tags"}
    );
    context.ui().line(table(rows));
    return 0;
}

/// The one service whose name begins so.
Result<std::string> whole_service_name(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    NL_TRY_OR(
        const Value answer,
        api.get({"services"}, {{"prefix", typed}}),
        "Error listing service registrations"
    );
    std::vector<Row> found;
    for (const Value& item : Doc(answer).list()) {
        for (const Value& service : Doc(item)["Services"].list()) {
            const std::string name = Doc(service)["ServiceName"].text();
            if (name == typed) {
                return name;
            }
            if (name.starts_with(typed)) {
                found.push_back({name, tag_list(Doc(service)["Tags"])});
            }
        }
    }
    if (found.size() == 1) {
        return found.front().front();
    }
    if (found.empty()) {
        return failure(
            "Error listing service registrations: No service registrations with prefix \"{}\" "
            "found",
            typed
        );
    }
    std::ranges::sort(found);
    found.insert(found.begin(), Row{"Service Name", "Tags"});
    return failure("Prefix matched multiple services\n\n{}", table(found));
}

/// Returns the service's address on the private network for each namespace in which it has one.
std::map<std::string, std::string> private_service_addresses(Api& api, const std::string& name) {
    const Value network = api.get_for_display({"network"});
    std::map<std::string, std::string> out;
    for (const Doc service : Doc(network)["Services"].list()) {
        if (service["Name"].text() == lower_case(name)) {
            out[service["Namespace"].text()] = service["Address"].text();
        }
    }
    return out;
}

Result<int> show_service(Context& context, Api& api) {
    const Query query = context.query(
        {{"filter", "filter"},
         {"per-page", "per_page"},
         {"page-token", "next_token"},
         {"healthy", "healthy"}}
    );
    NL_TRY(const auto name, whole_service_name(context, api));
    NL_TRY_OR(
        const Value answer, api.get({"service", name}, query), "Error listing service registrations"
    );
    const std::string next = api.next_token();
    if (context.wants_object()) {
        return context.print_object(answer, "[]ServiceRegistration");
    }
    const Value::List& found = Doc(answer).list();
    if (found.empty()) {
        context.line("No service registrations found");
        return 0;
    }
    const auto address = [](Doc one) {
        const std::string port = one["Port"].text();
        return port == "0" ? one["Address"].text() : one["Address"].text() + ":" + port;
    };
    auto private_addresses = private_service_addresses(api, name);
    if (context.on("verbose")) {
        for (const Value& item : found) {
            const Doc one(item);
            Pairs fields{
                {"ID", one["ID"].text()},
                {"Service Name", one["ServiceName"].text()},
                {"Namespace", one["Namespace"].text()},
                {"Job ID", one["JobID"].text()},
                {"Alloc ID", one["AllocID"].text()},
                {"Node ID", one["NodeID"].text()},
                {"Datacenter", one["Datacenter"].text()},
                {"Address", address(one)},
                {"Tags", tag_list(one["Tags"])},
            };
            if (!private_addresses.empty()) {
                fields.push_back({"Service Address", private_addresses[one["Namespace"].text()]});
            }
            context.ui().line(key_values(fields));
            context.line("");
        }
    } else {
        std::vector<Row> rows{{"Job ID", "Address", "Tags", "Node ID", "Alloc ID"}};
        // The column comes last, so that Nomad's columns keep their positions.
        if (!private_addresses.empty()) {
            rows.front().emplace_back("Service Address");
        }
        for (const Value& item : found) {
            const Doc one(item);
            rows.push_back(
                {one["JobID"].text(),
                 address(one),
                 tag_list(one["Tags"]),
                 short_id(one["NodeID"].text(), IdLength::Short),
                 short_id(one["AllocID"].text(), IdLength::Short)}
            );
            if (!private_addresses.empty()) {
                rows.back().push_back(private_addresses[one["Namespace"].text()]);
            }
        }
        context.ui().line(table(rows));
    }
    context.tell_next_page(next);
    return 0;
}

Result<int> delete_service(Context& context, Api& api) {
    NL_TRY_VOID_OR(
        api.remove({"service", context.argument(0), context.argument(1)}),
        "Error deleting service registration"
    );
    context.line("Successfully deleted service registration");
    return 0;
}

std::string target_text(Doc target) {
    std::string out;
    for (const auto& [key, value] : target.map()) {
        out += fmt::format("{}{}:{}", out.empty() ? "" : ",", key, Doc(value).text());
    }
    return out;
}

std::vector<Column> policy_columns(const Context& context) {
    return {
        {"ID", "ID", context.id_cell()},
        {"Enabled", "Enabled", &Doc::flag_text},
        {"Type", "Type"},
        {"Target", "Target", target_text}
    };
}

Result<int> list_policies(Context& context, Api& api) {
    const Listing listing{
        .path = {"scaling", "policies"},
        .query = context.query({{"type", "type"}, {"job", "job"}}),
        .error_prefix = "Error listing scaling policies",
        .shape = "[]ScalingPolicyListStub",
        .none = "No policies found",
        .columns = policy_columns(context),
    };
    return list_objects(context, api, listing);
}

Result<int> show_policy(Context& context, Api& api) {
    const std::string typed = context.argument(0);
    NL_TRY_OR(
        const Value list,
        api.get({"scaling", "policies"}, {{"prefix", typed}}),
        "Error querying scaling policy"
    );
    const Value::List& found = Doc(list).list();
    std::string id;
    for (const Value& item : found) {
        if (Doc(item)["ID"].text() == typed || found.size() == 1) {
            id = Doc(item)["ID"].text();
        }
    }
    if (found.empty()) {
        return failure("No scaling policies with prefix or id \"{}\" found", typed);
    }
    if (id.empty()) {
        return failure(
            "Prefix matched multiple scaling policies\n\n{}",
            table_of(found, policy_columns(context))
        );
    }
    NL_TRY_OR(
        const Value answer, api.get({"scaling", "policy", id}), "Error querying scaling policy"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "ScalingPolicy");
    }
    const Doc one(answer);
    context.ui().line(key_values({
        {"ID", short_id(one["ID"].text(), context.id_length())},
        {"Enabled", one["Enabled"].flag_text()},
        {"Target", target_text(one["Target"])},
        {"Min", one["Min"].text()},
        {"Max", one["Max"].text()},
    }));
    context.ui().section("Policy:");
    context.ui().line(write_json(one["Policy"].value(), JsonStyle::Indented));
    return 0;
}

}  // namespace

void add_service_commands(Registry& registry) {
    registry.add("service list", "List services", list_services)
        .help("Lists the services of the built-in service discovery.")
        .example("service list -namespace '*'")
        .flags(object_flags())
        .text_flag("name", "Show only this service.");

    registry.add("service info", "Show the instances of a service", show_service)
        .argument("service_name")
        .usage("[options] <service>")
        .help("Shows where a service's instances are.")
        .example("service info -healthy web")
        .flags(object_flags())
        .flags(paging_flags())
        .bool_flag("healthy", "Show only instances that pass all their checks.")
        .bool_flag("verbose", "Show full details.");

    registry.add("service delete", "Delete an instance of a service", delete_service)
        .usage("[options] <service> <id>")
        .arguments(2, 2, "two arguments: <service_name> and <service_id>")
        .help("Deletes a registration that a lost task left behind.")
        .example("service delete web _nomad-task-5a1c...");

    registry.add("scaling policy list", "List scaling policies", list_policies)
        .help("Lists the scaling blocks of jobs.")
        .example("scaling policy list -job web")
        .flags(object_flags())
        .text_flag("type", "Show only policies of this type.")
        .text_flag("job", "Show only policies of this job.")
        .flag(verbose_flag());

    registry.add("scaling policy info", "Show a scaling policy", show_policy)
        .usage("[options] <policy>")
        .arguments(1, 1, "one of the following argument conditions:\n * A single <policy_id>")
        .help("Shows a scaling policy with its body.")
        .example("scaling policy info 14cc3908")
        .flags(object_flags())
        .flag(verbose_flag());
}

}  // namespace nl::cli
