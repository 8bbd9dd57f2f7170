#include "cli/deploy/hook.h"

#include "base/shell_quote.h"
#include "cli/deploy/deploy_output.h"
#include "cli/requests/connection.h"
#include "detect/label.h"
#include "io/files.h"

#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::string_view kHookMark = "# Written by `nomad-lite deploy -hook`";
constexpr std::string_view kHookSettings = "nomad-lite.env";

/// Follows the lines that define `program`, `name`, `ttl` and the function `deploy`.
constexpr std::string_view kHookBody = R"sh(
repository=$(cd "$(git rev-parse --git-dir)" && pwd) || exit 1
unset GIT_DIR
. "$repository/hooks/nomad-lite.env"
main=$(git --git-dir="$repository" symbolic-ref HEAD)
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM

check_out() {
  export NOMAD_LITE_COMMIT="$1"
  rm -rf "${work:?}/$name" "$work/.index" && mkdir "$work/$name" &&
    GIT_INDEX_FILE="$work/.index" git -C "$work/$name" --git-dir="$repository" --work-tree=. read-tree --reset -u "$1"
}

status=0
while read -r old new ref; do
  case $ref in refs/heads/*) branch=${ref#refs/heads/} ;; *) continue ;; esac
  case $new in
    *[!0]*)
      if [ "$ref" = "$main" ]; then
        check_out "$new" && deploy
      else
        git --git-dir="$repository" show-ref -q --verify "$main" ||
          echo "$branch is a preview, since this repository's HEAD is ${main#refs/heads/}. To change that, here: git symbolic-ref HEAD $ref"
        check_out "$new" && deploy -preview="$branch" -ttl="$ttl"
      fi ;;
    *) [ "$ref" = "$main" ] || { check_out "$old" && deploy -preview="$branch" -ttl=0; } ;;
  esac </dev/null || status=1
done
exit $status
)sh";

/// Returns the connection settings as a script, since a push does not inherit the current
/// environment.
std::string hook_settings(const Context& context) {
    const auto [http, api] = connection_of(context);
    const auto whole = [](const std::string& path) {
        std::error_code ignored;
        return path.empty() ? path : std::filesystem::absolute(path, ignored).string();
    };
    const auto given = [&](const char* flag, const char* variable) {
        return context.flags().given(flag) || context.env().variable(variable).has_value();
    };
    // Settings discovered from the local agent are not copied, because they may change.
    const bool is_named = given("address", "NOMAD_ADDR");
    const std::pair<const char*, std::string> settings[] = {
        {"NOMAD_ADDR", is_named ? http.address : ""},
        {"NOMAD_CACERT", is_named ? whole(http.ca_cert) : ""},
        {"NOMAD_CAPATH", whole(http.ca_path)},
        {"NOMAD_CLIENT_CERT", whole(http.client_cert)},
        {"NOMAD_CLIENT_KEY", whole(http.client_key)},
        {"NOMAD_TLS_SERVER_NAME", http.tls_server_name},
        {"NOMAD_SKIP_VERIFY", http.tls_skip_verify ? "true" : ""},
        {"NOMAD_REGION", api.region},
        {"NOMAD_NAMESPACE", api.namespace_},
        {"NOMAD_TOKEN", given("token", "NOMAD_TOKEN") ? api.token : ""},
        {"NOMAD_HTTP_AUTH", api.basic_auth},
        {"DOCKER_HOST", context.env().variable("DOCKER_HOST").value_or("")},
    };
    std::string text = "# Cluster connection settings for the post-receive hook.\n";
    for (const auto& [name, value] : settings) {
        text += value.empty() ? "" : fmt::format("export {}={}\n", name, shell_word(value));
    }
    return text;
}

}  // namespace

Result<void> write_hook(const Context& context, const std::string& repository) {
    if (!io::exists(repository + "/HEAD") || !io::exists(repository + "/objects")) {
        return failure(
            "{0} is not a bare git repository. To create one: git init --bare {0}", repository
        );
    }
    const std::string hooks = repository + "/hooks/";
    const std::string file = hooks + "post-receive";
    if (const auto there = io::read_file(file); there && !there->contains(kHookMark)) {
        return failure(
            "{} already exists and was not written by this command; rename or remove it first", file
        );
    }
    std::error_code ignored;
    std::filesystem::path directory = std::filesystem::canonical(repository, ignored);
    directory = directory.filename() == ".git" ? directory.parent_path() : directory;
    const std::string name = context.flags().given("name")     ? context.text("name")
                             : directory.extension() == ".git" ? directory.stem().string()
                                                               : directory.filename().string();
    const std::string job_file = context.text("file");
    const std::string script = fmt::format(
        "#!/bin/sh\n{}: deploys the branch that HEAD names, and others as previews.\n"
        "program={}\nname={}\nttl={}\n"
        "deploy() {{ (cd \"$work/$name\" && \"$program\" deploy{}{} \"$@\"); }}\n{}",
        kHookMark,
        shell_word(std::filesystem::read_symlink("/proc/self/exe", ignored).string()),
        shell_word(detect::as_label(name).empty() ? "app" : detect::as_label(name)),
        to_string(context.flags().duration("ttl")),
        job_file.empty() ? "" : " -file " + shell_word(job_file),
        context.on("compose") ? " -compose" : "",
        kHookBody
    );
    NL_TRY_VOID(io::make_directories(hooks, 0755));
    NL_TRY_VOID(
        io::write_file_atomic(hooks + std::string(kHookSettings), hook_settings(context), 0600)
    );
    NL_TRY_VOID(io::write_file_atomic(file, script, 0755));
    print_progress(
        context,
        fmt::format(
            "Wrote {}, with the connection settings in {}. A push now deploys; branches other than "
            "HEAD become previews.",
            file,
            kHookSettings
        )
    );
    return {};
}

}  // namespace nl::cli
