// PHP applications, served by Apache.

#include "base/format.h"
#include "base/letters.h"
#include "base/strings.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

#include <algorithm>
#include <set>

namespace nl::detect {
namespace {

/// Returns the extensions that the project or a package of its lock file requires.
std::set<std::string> required_php_extensions(const SourceTree& tree, const Value& composer) {
    const Value lock = tree.json("composer.lock");
    std::set<std::string> out;
    const auto add = [&](const Value& package) {
        for (const auto& [name, version] : members_at(package, {"require"})) {
            if (name.starts_with("ext-")) {
                out.insert(lower_case(name.substr(4)));
            }
        }
    };
    add(composer);
    std::ranges::for_each(list_at(lock, {"packages"}), add);
    return out;
}

/// Installs the database drivers, and the required extensions that the base image lacks.
std::string php_extension_steps(const std::set<std::string>& required, StackPlan& plan) {
    const StringMap libraries{
        {"gd", " libpng-dev libjpeg-dev libfreetype6-dev"},
        {"xsl", " libxslt1-dev"},
        {"calendar", ""},
        {"intl", " libicu-dev"},
        {"zip", " libzip-dev"},
        {"gmp", " libgmp-dev"},
        {"soap", " libxml2-dev"},
        {"bcmath", ""},
        {"exif", ""},
        {"pcntl", ""},
        {"pgsql", ""},
        {"sockets", ""}
    };
    std::string packages = "unzip libpq-dev";
    std::string extensions = "pdo_pgsql pdo_mysql mysqli";
    for (const std::string& name : required) {
        if (const auto known = libraries.find(name); known != libraries.end()) {
            packages += known->second;
            extensions += " " + name;
        } else if (!name.empty() &&
                   !expr::contains_match(
                       name,
                       "^(ctype|curl|dom|fileinfo|filter|hash|iconv|json|mbstring|mysqli|openssl|"
                       "date|phar|posix|reflection|spl|pcre|pdo|session|sodium|sqlite3|tokenizer|"
                       "zlib)|xml"
                   )) {
            plan.notes.push_back(fmt::format(
                "The project requires the PHP extension {}: install it in the Dockerfile.", name
            ));
        }
    }
    return fmt::format(
        "{}RUN {}docker-php-ext-install {}\n",
        apt_install_step(packages),
        required.contains("gd") ? "docker-php-ext-configure gd --with-jpeg --with-freetype && "
                                : "",
        extensions
    );
}

}  // namespace

DetectedStack detect_php(const SourceTree& tree, const std::string& command) {
    const std::string index = tree.first_of(
        {"public/index.php",
         "web/index.php",
         "webroot/index.php",
         "public_html/index.php",
         "index.php",
         "htdocs/index.php",
         "www/index.php",
         "html/index.php"}
    );
    if (index.empty() && !expr::contains_match(command, "heroku-php-|^apache2-foreground") &&
        (command.empty() || !tree.has("composer.json"))) {
        return std::nullopt;
    }
    const Value composer = tree.json("composer.json");
    StackPlan plan{.base = "php"};
    // Heroku's start scripts exist only there. Their last argument is the document root.
    const bool uses_apache = command.empty() || command.contains("heroku-php-");
    plan.command = uses_apache ? "apache2-foreground" : command;
    std::string root = expr::first_capture(command, R"(heroku-php-.* ([\w/-]+)$)");
    root =
        strings::trim_right(first_nonempty({root, index.substr(0, index.find("index.php"))}), "/");
    if (uses_apache && command.contains(" -")) {
        plan.notes.emplace_back(
            "The web server options in the Procfile are ignored: configure Apache in .htaccess or "
            "in the Dockerfile."
        );
    }
    const std::string version = choose_runtime_version(
        first_nonempty(
            {tree.text(".php-version"),
             pinned_tool_version(tree, {"php"}),
             text_at(composer, {"config", "platform", "php"}),
             text_at(composer, {"require", "php"})}
        ),
        {"8.4", "8.3", "8.2", "8.1", "7.4"},
        plan
    );
    plan.title = "PHP " + version;
    const bool is_symfony = tree.has("symfony.lock");
    plan.values = {
        {"version", version},
        {"root", root},
        {"hidden", root.empty() && tree.has("composer.json") ? "|^/(vendor|node_modules)/" : ""},
        {"environment", is_symfony ? "prod" : "production"},
        {"tools", php_extension_steps(required_php_extensions(tree, composer), plan)},
        {"install", "COPY --chown=app . ."}
    };
    if (tree.has("composer.json")) {
        plan.ignored = "vendor\nbootstrap/cache/*.php\nvar/cache\n";
        plan.values["tools"] += "COPY --from=composer:2 /usr/bin/composer /usr/local/bin/";
        plan.values["install"] = dependency_steps(
            tree,
            {"composer.json", "composer.lock"},
            "composer install --no-dev --no-scripts --no-autoloader",
            !value_or_null_at(composer, {"repositories"}).is_null(),
            "app"
        );
        // Symfony does not start without a .env file.
        plan.values["build"] = fmt::format(
            "RUN {}composer install --no-dev --optimize-autoloader",
            is_symfony ? "touch .env && " : ""
        );
    }
    add_node_assets(tree, plan, "app");
    if (tree.has("artisan")) {
        plan.generated_secrets = {"APP_KEY"};
        plan.migration = "php artisan migrate --force";
    } else if (is_symfony) {
        plan.generated_secrets = {"APP_SECRET"};
        // Symfony commits .env as its defaults, and keeps secrets in .env.local.
        if (tree.has(".env") && tree.find(".gitignore", R"(^/?(\.env\*?)\s*$)").empty()) {
            plan.ignored += "!.env\n";
            if (tree.has(".dockerignore") && !tree.text(".dockerignore").contains("!.env\n")) {
                plan.notes.emplace_back(
                    "Symfony reads its defaults from .env: add !.env to .dockerignore, unless that "
                    "file has secrets."
                );
            }
        }
    }
    return plan;
}

}  // namespace nl::detect
