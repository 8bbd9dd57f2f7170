// Routes for the paths and names that a team's administrator declares.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/strings.h"
#include "model/runs/team_settings.h"
#include "state/commands/team_limits.h"
#include "wire/json.h"

#include <algorithm>
#include <array>

namespace nl::api {
namespace {

constexpr std::size_t kDeclaredEntriesMax = 64;
constexpr std::size_t kDeclaredBytesMax = 1024;

struct DeclaredList {
    const char* name;
    std::vector<std::string> model::TeamSettings::* entries;
    bool has_paths;
};

constexpr std::array<DeclaredList, 4> kDeclaredLists{{
    {"SharedDirectories", &model::TeamSettings::shared_directories, true},
    {"InstalledPaths", &model::TeamSettings::installed_paths, true},
    {"Partitions", &model::TeamSettings::partitions, false},
    {"Accounts", &model::TeamSettings::accounts, false},
}};

Result<std::string> read_declared_entry(const DeclaredList& list, const Value& given) {
    const std::string* text = given.as_string();
    const auto is_forbidden = [](unsigned char c) { return c < ' ' || c == ','; };
    if (text == nullptr || text->empty() || text->size() > kDeclaredBytesMax ||
        std::ranges::any_of(*text, is_forbidden)) {
        return fail(
            ErrorCode::InvalidArgument,
            "each entry of {} must be a string of 1 to {} bytes, without commas or control "
            "characters",
            list.name,
            kDeclaredBytesMax
        );
    }
    if (!list.has_paths) {
        return *text;
    }
    std::string path = strings::clean_path(*text);
    if (!path.starts_with('/') || path == "/") {
        return fail(
            ErrorCode::InvalidArgument,
            "\"{}\" must be an absolute path below the root directory, such as /home",
            *text
        );
    }
    return path;
}

Result<std::vector<std::string>> read_declared_list(const DeclaredList& list, const Value& given) {
    if (given.as_list() == nullptr || given.as_list()->size() > kDeclaredEntriesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} must be a list of at most {} entries",
            list.name,
            kDeclaredEntriesMax
        );
    }
    std::vector<std::string> out;
    for (const Value& entry : *given.as_list()) {
        NL_TRY(std::string text, read_declared_entry(list, entry));
        out.push_back(std::move(text));
    }
    return out;
}

model::TeamSettings stored_team_settings(const Context& context) {
    const auto& stored = context.state.cluster_meta().team_settings;
    return stored ? *stored : model::TeamSettings{};
}

Outcome read_team_settings(const Request&, const PathValues&, const Context& context) {
    if (!caller_of(context).member && !caller_of(context).acl->allows_quota(policy::Level::Read)) {
        return denied();
    }
    return json_response(wire::to_json(stored_team_settings(context)));
}

Outcome set_team_settings(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->acl_enabled) {
        return text_response(
            400,
            "a cluster without access control has no team: first run `sudo nomad-lite install "
            "-users GROUP`"
        );
    }
    NL_TRY(const Value body, body_object(request));
    model::TeamSettings settings = stored_team_settings(context);
    bool has_change = false;
    for (const DeclaredList& list : kDeclaredLists) {
        if (const Value* given = member(body, list.name)) {
            NL_TRY(settings.*list.entries, read_declared_list(list, *given));
            has_change = true;
        }
    }
    if (!has_change) {
        return text_response(
            400, "the request must set SharedDirectories, InstalledPaths, Partitions or Accounts"
        );
    }
    commands::TeamLimitsSet command;
    command.settings = std::move(settings);
    return propose(command, context, [](const Context&, const Applied& applied) -> Outcome {
        return write_response("{}", applied.index);
    });
}

constexpr Route kTeamSettingsRoutes[] = {
    {{kGet, "/v1/submitter/settings", Where::Server, "seen", ""},
     "Read a team's shared directories, installed paths, partitions and accounts.",
     read_team_settings},
    {{kPut, "/v1/submitter/settings", Where::Leader, "management", ""},
     "Replace the given lists of a team's settings.",
     set_team_settings,
     {.body = "{SharedDirectories:[]string InstalledPaths:[]string Partitions:[]string "
              "Accounts:[]string}"}},
};

}  // namespace

std::span<const Route> team_settings_routes() {
    return kTeamSettingsRoutes;
}

}  // namespace nl::api
