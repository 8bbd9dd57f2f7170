#include "cli/acl/acl.h"
#include "cli/context.h"
#include "cli/objects.h"
#include "cli/text_file.h"

namespace nl::cli {

namespace {

Result<int> run_policy_list(Context& context, Api& api) {
    const Listing listing{
        .path = {"acl", "policies"},
        .error_prefix = "Error listing ACL policies",
        .shape = "[]ACLPolicyListStub",
        .none = "No policies found",
        .columns = name_and_description(),
    };
    return list_objects(context, api, listing);
}

Result<int> run_policy_info(Context& context, Api& api) {
    NL_TRY_OR(
        const Value answer,
        api.get({"acl", "policy", context.argument(0)}),
        "Error fetching info on ACL policy"
    );
    const Doc policy(answer);
    context.ui().line(key_values({
        {"Name", policy["Name"].text()},
        {"Description", policy["Description"].text_or("<none>")},
        {"CreateIndex", policy["CreateIndex"].integer_text()},
        {"ModifyIndex", policy["ModifyIndex"].integer_text()},
    }));
    if (const Doc bound = policy["JobACL"]; !bound.is_null()) {
        context.ui().section("Associated Workload");
        context.ui().line(key_values({
            {"Namespace", bound["Namespace"].text_or("<none>")},
            {"JobID", bound["JobID"].text_or("<none>")},
            {"Group", bound["Group"].text_or("<none>")},
            {"Task", bound["Task"].text_or("<none>")},
        }));
    }
    context.ui().section("Rules");
    context.ui().line("");
    context.ui().line(policy["Rules"].text());
    return 0;
}

Result<int> run_policy_apply(Context& context, Api& api) {
    const std::string name = context.argument(0);
    NL_TRY_OR(
        const std::string rules, read_text(context, context.argument(1)), "Failed to read file"
    );
    Value::Map body{{"Name", name}, {"Description", context.text("description")}, {"Rules", rules}};
    const std::string job = context.text("job");
    const std::string group = context.text("group");
    const std::string task = context.text("task");
    if (!group.empty() && job.empty()) {
        return failure("-job is required if -group is set");
    }
    if (!task.empty() && group.empty()) {
        return failure("-group is required if -task is set");
    }
    // The flag binds the policy; the environment only says where jobs are looked for.
    if (!job.empty() || !context.text("namespace").empty()) {
        const std::string ns = api.settings().namespace_;
        body.emplace(
            "JobACL",
            Value::Map{
                {"Namespace", ns.empty() ? std::string("default") : ns},
                {"JobID", job},
                {"Group", group},
                {"Task", task}
            }
        );
    }
    NL_TRY_VOID_OR(
        api.put({"acl", "policy", name}, {}, Value(std::move(body))), "Error writing ACL policy"
    );
    context.line("Successfully wrote \"{}\" ACL policy!", name);
    return 0;
}

Result<int> run_policy_delete(Context& context, Api& api) {
    const std::string name = context.argument(0);
    NL_TRY_VOID_OR(api.remove({"acl", "policy", name}), "Error deleting ACL policy");
    context.line("Successfully deleted {} policy!", name);
    return 0;
}

Result<int> run_policy_self(Context& context, Api& api) {
    NL_TRY_OR(
        const Value token, api.find_if_allowed({"acl", "token", "self"}), "Error fetching WI policies"
    );
    if (Doc(token)["Type"].text() == "management") {
        context.ui().line("This is a management token. No individual policies are assigned.");
        return 0;
    }
    NL_TRY_OR(const Value answer, api.get({"acl", "policy", "self"}), "Error fetching WI policies");
    const Value::List& policies = Doc(answer).list();
    if (policies.empty()) {
        context.ui().line("No policies found.");
        return 0;
    }
    if (context.wants_object()) {
        return context.print_object(answer, "[]ACLPolicy");
    }
    std::vector<Row> rows{{"Name", "Job ID", "Group Name", "Task Name"}};
    for (const Value& item : policies) {
        const Doc bound = Doc(item)["JobACL"];
        Row row{Doc(item)["Name"].text()};
        for (const char* part : {"JobID", "Group", "Task"}) {
            row.push_back(
                bound.is_null() ? "<unavailable>" : bound[part].text_or("<not specified>")
            );
        }
        rows.push_back(std::move(row));
    }
    context.ui().line(table(rows));
    return 0;
}

// ---- roles

std::string policy_list(Doc links) {
    std::vector<std::string> names;
    for (const Value& link : links.list()) {
        names.push_back(Doc(link)["Name"].text());
    }
    return join(names, ",");
}

Result<int> show_role(Context& context, const Value& role) {
    if (context.wants_object()) {
        return context.print_object(role, "ACLRole");
    }
    const Doc doc(role);
    context.ui().line(key_values({
        {"ID", doc["ID"].text()},
        {"Name", doc["Name"].text()},
        {"Description", doc["Description"].text_or("<none>")},
        {"Policies", policy_list(doc["Policies"])},
        {"Create Index", doc["CreateIndex"].integer_text()},
        {"Modify Index", doc["ModifyIndex"].integer_text()},
    }));
    return 0;
}

Value::List policy_links(const Context& context) {
    Value::List out;
    for (const std::string& name : context.flags().list("policy")) {
        out.emplace_back(Value::Map{{"Name", name}});
    }
    return out;
}

Result<int> run_role_list(Context& context, Api& api) {
    const Listing listing{
        .path = {"acl", "roles"},
        .error_prefix = "Error listing ACL roles",
        .shape = "[]ACLRoleListStub",
        .none = "No ACL roles found",
        .columns =
            {{"ID", "ID"},
             {"Name", "Name"},
             {"Description", "Description"},
             {"Policies", "Policies", policy_list}},
    };
    return list_objects(context, api, listing);
}

Result<int> run_role_info(Context& context, Api& api) {
    const std::string name = context.argument(0);
    NL_TRY_OR(
        const Value answer,
        api.get(
            context.on("by-name") ? api_path({"acl", "role", "name", name})
                                  : api_path({"acl", "role", name})
        ),
        "Error reading ACL role"
    );
    return show_role(context, answer);
}

Result<int> run_role_create(Context& context) {
    if (context.text("name").empty()) {
        return failure("ACL role name must be specified using the -name flag");
    }
    if (context.flags().list("policy").empty()) {
        return failure("At least one policy name must be specified using the -policy flag");
    }
    NL_TRY(const auto api, context.api());
    NL_TRY_OR(
        const Value answer,
        api->put(
            {"acl", "role"},
            {},
            Value::Map{
                {"Name", context.text("name")},
                {"Description", context.text("description")},
                {"Policies", policy_links(context)}
            }
        ),
        "Error creating ACL role"
    );
    return show_role(context, answer);
}

Result<int> update_role(Context& context, Api& api, int tries) {
    const FlagValues& flags = context.flags();
    const std::string path = api_path({"acl", "role", context.argument(0)});
    NL_TRY(
        const Value present,
        read_fields(api, path, "Error when retrieving ACL role", "no such role")
    );
    Value::Map body = Doc(present).map();
    if (context.on("no-merge")) {
        if (!flags.given("name")) {
            return failure("ACL role name must be specified using the -name flag");
        }
        if (!flags.given("policy")) {
            return failure("At least one policy name must be specified using the -policy flag");
        }
        body = {{"ID", body.at("ID")}};
    } else if (!flags.given("name") && !flags.given("description") && !flags.given("policy")) {
        return failure("Please provide at least one flag to update the ACL role");
    }
    context.set_given(body, {{"name", "Name"}, {"description", "Description"}});
    if (flags.given("policy")) {
        Value::List links = policy_links(context);
        // Merging adds to what the role has.
        for (const Value& link : Doc(present)["Policies"].list()) {
            if (!context.on("no-merge")) {
                links.push_back(link);
            }
        }
        body.insert_or_assign("Policies", std::move(links));
    }
    const auto answer =
        api.put(path, {{"cas", Doc(present)["ModifyIndex"].text()}}, Value(std::move(body)));
    if (!answer && answer.error().code == ErrorCode::Conflict && tries < kMergeTries) {
        return update_role(context, api, tries + 1);
    }
    if (!answer) {
        return failure("Error updating ACL role: {}", answer.error().message);
    }
    return show_role(context, *answer);
}

Result<int> run_role_update(Context& context, Api& api) {
    return update_role(context, api, 1);
}

Result<int> run_role_delete(Context& context, Api& api) {
    const std::string id = context.argument(0);
    NL_TRY_VOID_OR(api.remove({"acl", "role", id}), "Error deleting ACL role");
    context.line("ACL role {} successfully deleted", id);
    return 0;
}

}  // namespace

void add_acl_policy_commands(Registry& registry) {
    registry.add("acl policy list", "List ACL policies", run_policy_list)
        .help("Lists ACL policies. A management token sees all policies; other tokens see only their own.")
        .example("acl policy list")
        .flags(object_flags());

    registry.add("acl policy info", "Show an ACL policy", run_policy_info)
        .argument("name")
        .help("Shows a policy and its rules.")
        .example("acl policy info dev");

    registry.add("acl policy apply", "Create or update an ACL policy", run_policy_apply)
        .usage("[options] <name> <path>")
        .arguments(2, 2, "two arguments: <name> and <path>")
        .help("Creates or updates a policy from a file of rules. Use - to read standard input.")
        .example("acl policy apply -description 'deploy to dev' dev dev.policy.hcl")
        .text_flag("description", "A description of its purpose.")
        .text_flag("job", "Attach the policy to the tasks of this job.")
        .text_flag("group", "Attach the policy only to this group of the job.")
        .text_flag("task", "Attach the policy only to this task of the group.");

    registry.add("acl policy delete", "Delete an ACL policy", run_policy_delete)
        .argument("name")
        .help("Deletes a policy. Tokens that use the policy lose its permissions.")
        .example("acl policy delete dev");

    registry.add("acl policy self", "List the policies of the token in use", run_policy_self)
        .help("Lists the policies of the current token or workload identity.")
        .example("acl policy self")
        .flags(object_flags());

    registry.add("acl role list", "List ACL roles", run_role_list)
        .help("Lists the roles.")
        .example("acl role list")
        .flags(object_flags());

    registry.add("acl role info", "Show an ACL role", run_role_info)
        .argument("acl_role_id")
        .help("Shows a role, found by its id or, with -by-name, by its name.")
        .example("acl role info -by-name deployer")
        .flags(object_flags())
        .bool_flag("by-name", "Look up the role by name instead of by ID.");

    registry.add("acl role create", "Create an ACL role", run_role_create)
        .help("Creates a role, which is a named set of policies.")
        .example("acl role create -name deployer -policy dev -policy staging")
        .flags(object_flags())
        .text_flag("name", "The name of the role.")
        .text_flag("description", "A description of its purpose.")
        .list_flag("policy", "A policy to attach to the role.");

    registry.add("acl role update", "Update an ACL role", run_role_update)
        .argument("acl_role_id")
        .help("Updates a role. Settings that you omit keep their values, unless -no-merge is set.")
        .example("acl role update -policy dev -policy staging 6cb4ff5a")
        .flags(object_flags())
        .text_flag("name", "The name of the role.")
        .text_flag("description", "A description of its purpose.")
        .list_flag("policy", "A policy to attach to the role.")
        .bool_flag("no-merge", "Replace the role instead of merging the flags into it.");

    registry.add("acl role delete", "Delete an ACL role", run_role_delete)
        .argument("acl_role_id")
        .help("Deletes a role; tokens that have it lose its policies.")
        .example("acl role delete 6cb4ff5a");
}

}  // namespace nl::cli
