#include "cli/job/job_source.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/text_file.h"
#include "hcl/user_text.h"

#include <algorithm>
#include <utility>

namespace nl::cli {

namespace {

std::vector<std::pair<std::string, std::string>> variable_flags(
    const std::vector<std::string>& flags
) {
    std::vector<std::pair<std::string, std::string>> out;
    for (const std::string& flag : flags) {
        const auto equals = flag.find('=');
        out.emplace_back(
            flag.substr(0, equals), equals == std::string::npos ? "" : flag.substr(equals + 1)
        );
    }
    return out;
}

Result<std::string> read_source(const Context& context, const std::string& path) {
    if (!path.starts_with("http://") && !path.starts_with("https://")) {
        return read_text(context, path);
    }
    const auto slash = path.find('/', path.find("//") + 2);
    HttpOptions options;
    options.address = path.substr(0, slash);
    NL_TRY(const auto http, context.env().connect_http(options));
    NL_TRY(
        HttpReply reply,
        http->send(
            {.method = "GET",
             .target = slash == std::string::npos ? "/" : path.substr(slash),
             .headers = {},
             .body = {}}
        )
    );
    if (reply.status != 200) {
        return fail(ErrorCode::Unavailable, "{} returned HTTP status {}", path, reply.status);
    }
    return hcl::user_text(std::move(reply.body), path);
}

/// Returns true if `deploy` wrote the file, and it parses once its image variables are set.
bool lacks_only_images(const Context& context, JobText text) {
    constexpr std::string_view kDeclaration = "variable \"";
    if (!text.source.contains("nomad-lite deploy")) {
        return false;
    }
    for (std::string_view line : strings::split(text.source, "\n")) {
        if (line.starts_with(kDeclaration) && line.substr(kDeclaration.size()).starts_with("image")) {
            line.remove_prefix(kDeclaration.size());
            text.variable_flags.emplace_back(line.substr(0, line.find('"')), "placeholder");
        }
    }
    return context.env().parse_job(text).has_value();
}

Result<Value> from_hcl(const Context& context, JobText text) {
    const std::string name = text.filename;
    auto parsed = context.env().parse_job(text);
    if (!parsed) {
        // Without it, the command for an environment's file would deploy production.
        const std::string file_flag =
            text.source.contains("\"environment\":") ? " -file " + shell_word(name) : "";
        return fail(
            ErrorCode::InvalidArgument,
            "Error parsing job file from {}:\n{}{}",
            name,
            parsed.error().message,
            lacks_only_images(context, text) ? fmt::format(
                                                   "\nUse nomad-lite deploy -no-build{} to run "
                                                   "this file with the currently running image",
                                                   file_flag
                                               )
                                             : ""
        );
    }
    for (const std::string& warning : parsed->warnings) {
        context.ui().warn(warning);
    }
    return std::move(parsed->job);
}

}  // namespace

std::vector<FlagSpec> job_source_flags() {
    return {
        bool_flag(
            "json", "Parse the file as JSON, in the API's format or wrapped as {\"Job\": {…}}."
        ),
        bool_flag("hcl2-strict", "Reject variables that the job does not declare.", "true"),
        list_flag("var", "A variable of the job: 'name=value'."),
        list_flag("var-file", "A file of variables in HCL."),
    };
}

Result<JobSource> read_job(Context& context, Api& api, const std::string& path) {
    const auto has_flag = [&context](std::string_view name) {
        return std::ranges::find(context.command().flags, name, &FlagSpec::name) !=
               context.command().flags.end();
    };
    if (context.on("json") &&
        !(context.flags().list("var").empty() && context.flags().list("var-file").empty())) {
        return failure("Invalid job options: cannot use variables with JSON files.");
    }
    const auto text = read_source(context, path);
    if (!text) {
        const bool remote = path.find("://") != std::string::npos;
        return failure(
            "Error getting job struct: {}{}",
            remote ? fmt::format("Error getting jobfile from \"{}\": ", path) : "",
            text.error().message
        );
    }
    JobText hcl{
        .source = *text,
        .filename = path == "-" ? "stdin" : path,
        .variable_files = {},
        .variable_flags = variable_flags(context.flags().list("var")),
        .strict = context.on("hcl2-strict"),
        .to_show = has_flag("output") && context.on("output")
    };
    std::string contents;
    for (const std::string& file : context.flags().list("var-file")) {
        NL_TRY_OR(std::string part, read_text(context, file), "Error getting job struct");
        contents += part + "\n";
        hcl.variable_files.emplace_back(file, std::move(part));
    }
    Value::Map flags;
    for (const auto& [name, value] : hcl.variable_flags) {
        flags.insert_or_assign(name, value);
    }
    const bool json = context.on("json");
    JobSource out;
    NL_TRY_OR(
        out.job,
        json ? parse_json_job(*text, path) : from_hcl(context, std::move(hcl)),
        "Error getting job struct"
    );
    if (json) {
        for (const std::string& key : unknown_keys(out.job)) {
            context.ui().warn(
                fmt::format("Warning: ignoring unknown job key {}", key)
            );
        }
    }

    out.submission = Value::Map{
        {"Source", *text},
        {"Format", json ? "json" : "hcl2"},
        {"VariableFlags", flags.empty() ? Value() : Value(std::move(flags))},
        {"Variables", std::move(contents)},
    };
    if (Value::Map* map = out.job.as_map()) {
        const std::string own = Doc(out.job)["Namespace"].text();
        if (own.empty() && !api.settings().namespace_.empty()) {
            map->insert_or_assign("Namespace", api.settings().namespace_);
        } else if (!own.empty()) {
            api.use_namespace(own);
        }
        for (const auto& [flag, field] :
             {std::pair("consul-namespace", "ConsulNamespace"),
              std::pair("vault-namespace", "VaultNamespace")}) {
            if (has_flag(flag) && context.flags().given(flag)) {
                map->insert_or_assign(field, context.text(flag));
            }
        }
        if (const std::string region = Doc(out.job)["Region"].text(); !region.empty()) {
            api.use_region(region);
        } else if (!api.settings().region.empty()) {
            map->insert_or_assign("Region", api.settings().region);
        }
    }
    return out;
}

}  // namespace nl::cli
