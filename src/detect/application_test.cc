#include "detect/application.h"

#include "base/strings.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

#include <gtest/gtest.h>

#include <set>

namespace nl::detect {
namespace {

SourceTree tree_in_memory(const StringMap& files) {
    const auto list = [&files](const std::string& path) {
        const std::string prefix = path.empty() || path.ends_with('/') ? path : path + "/";
        std::set<std::string> names;
        for (const auto& [name, text] : files) {
            if (name.starts_with(prefix)) {
                names.insert(
                    name.substr(prefix.size(), name.find('/', prefix.size()) - prefix.size())
                );
            }
        }
        return std::vector(names.begin(), names.end());
    };
    return {
        .read = [&files](const std::string& path
                ) { return files.contains(path) ? files.at(path) : ""; },
        .list = list,
        .has = [&files, list](const std::string& path
               ) { return files.contains(path) || !list(path).empty(); },
        .is_binary = [](const std::string&) { return false; },
    };
}

/// Returns everything that `deploy` would print and write, or its error.
std::string planned_files(const StringMap& files, DeployOptions options) {
    options.name = "app";
    const auto found = detect_application(tree_in_memory(files), options);
    if (!found || found->kind == Application::Kind::Compose) {
        return found ? "a compose project" : "error: " + found.error().message;
    }
    std::string out = found->description + "\n" + found->dockerfile;
    for (const std::string& note : found->notes) {
        out += note + "\n";
    }
    const auto job = job_file_text(*found, options);
    EXPECT_TRUE(job.has_value());
    return out + job.value_or("");
}

struct ProjectLayout {
    StringMap files;
    /// Text that the plan contains or, after "!", does not contain.
    std::vector<std::string> expected;
    DeployOptions options{};
};

void check_layouts(const std::vector<ProjectLayout>& layouts) {
    for (const ProjectLayout& layout : layouts) {
        const std::string plan = planned_files(layout.files, layout.options);
        for (const std::string& text : layout.expected) {
            EXPECT_TRUE(
                text.starts_with('!') ? !plan.contains(text.substr(1)) : plan.contains(text)
            ) << text
              << "\n"
              << plan;
        }
        EXPECT_FALSE(expr::contains_match(plan, "@[a-z]+@")) << plan;
        EXPECT_EQ(plan.contains("\nCMD "), plan.contains("\nUSER ") && !plan.contains("AS site"))
            << plan;
        StringMap from_windows = layout.files;
        for (auto& [name, text] : from_windows) {
            text = "\xEF\xBB\xBF" + strings::replace_all(text, "\n", "\r\n");
        }
        EXPECT_EQ(planned_files(from_windows, layout.options), plan);
    }
}

// clang-format off
TEST(DeployDetection, FixedPorts) {
    const auto node = [](const char* source) { return StringMap{{"package.json", R"({"scripts": {"start": "node index.js"}})"}, {"index.js", source}}; };
    check_layouts({
        {node("// app.listen(4000)\napp.listen(3000);\n"), {"= 3000 # the port in the source"}},
        {node("Bun.serve({\n  port: 5005,\n})\n"), {"= 5005 #"}},
        {node("app.listen(3000);\n"), {"= 9000 #"}, {.port = 9000}},
        {node("app.listen(3000);\nadmin.listen(3001);\n"), {"= 8080 #"}},
        {node("connect({port: 5432});\napp.listen(process.env.PORT);\n"), {"= 8080 #"}},
        {node("app.listen(99999);\n"), {"= 8080 #"}},
        {{{"main.go", "func main() {\n  log.Fatal(http.ListenAndServe(\":8090\", nil))\n}\n"}}, {"= 8090 #"}},
        {{{"Cargo.toml", "[package]\nname = \"a\"\n"}, {"src/main.rs", "TcpListener::bind(\"0.0.0.0:3000\")\n"}}, {"= 3000 #"}},
        {{{"requirements.txt", "bottle\n"}, {"app.py", "run(host='0.0.0.0', port=5000)\n"}}, {"= 5000 #"}},
    });
}

TEST(DeployDetection, Python) {
    const StringMap django{
        {"requirements.txt", "Django==5.1\npsycopg2\n"}, {"runtime.txt", "python-3.10.2\n"},
        {"manage.py", "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')\n"},
        {"shop/wsgi.py", "application = get_wsgi_application()\n"},
        {"shop/settings.py", "DEBUG = True\nSTATIC_ROOT = 's'\nSECRET_KEY = os.environ['SECRET_KEY']\n"}};
    StringMap configured = django;
    configured["shop/database.py"] = "DATABASES = {'default': env.db()}\n";
    check_layouts({
        {django, {"FROM python:3.10\n", "shop.wsgi:application", "collectstatic", "DEBUG = True", "No database", "!deploy_release"}},
        {django, {"= \"python manage.py migrate", "= \"SECRET_KEY\"", "nomadService"}, {.databases = {"postgres"}}},
        {django, {"\"bridge\"", "%s:5432", "!nomadService", "!deploy_release"}, {.release = "", .databases = {"postgres"}, .has_private_network = true}},
        {{{"requirements.txt", "flask==3.1 \\\n  --hash=sha256:00 # see a/b\n"}, {"app.py", "web = Flask(__name__)\n"}, {"index.html", ""}, {".python-version", "3.11.7\n"}},
         {"python:3.11-slim", "requirements.txt ./\nRUN pip install -r", "pip install gunicorn", "app:web"}},
        {{{"pyproject.toml", "[project]\ndependencies = [\"flask\"]\n"}, {"flaskr/__init__.py", "def create_app(config=None):\n"}}, {"exec gunicorn", "flaskr:'create_app()'"}},
        {{{"pyproject.toml", "[project]\nrequires-python = \">=3.9,<3.12\"\n"}, {"uv.lock", ""}, {"app/main.py", "app: FastAPI = fastapi.FastAPI()\n"}},
         {"python:3.11-slim", "uv sync --frozen", "uvicorn app.main:app"}},
        {{{"pyproject.toml", "[tool.poetry.dependencies]\npython = \"~3.12\"\n"}, {"main.py", ""}}, {"python:3.12", "poetry install", "python3 main.py"}},
        {{{"Pipfile", "[requires]\npython_version = \"3.8\"\n"}, {"Pipfile.lock", ""}, {"app.py", "import streamlit as st\n"}}, {"python:3.8", "pipenv sync", "streamlit run"}},
        {{{"pyproject.toml", "[tool.poetry]\nname = \"my-shop\"\n"}, {"my_shop/server.py", "app = Flask(__name__)\n"}}, {"my_shop.server:app"}},
        {{{"requirements.txt", "Django==4.2.1\npsycopg2-binary==2.9.3\n"}, {"app.py", ""}}, {"python:3.10-slim"}},
        {{{"requirements.txt", "psycopg2-binary==2.9.10\n"}, {"app.py", ""}}, {"python:3.13-slim"}},
        {{{"requirements.txt", "-r base.txt\n"}, {"app.py", ""}}, {". .\nRUN pip install -r"}},
        {{{"requirements.txt", "flask\nvendor/own\n"}, {"app.py", ""}}, {". .\nRUN pip install -r"}},
        {{{"pyproject.toml", "[project]\n  requires-python = \"==3.11.*\"\n"}, {".python-version", "venv312\n"}, {"app.py", ""}}, {"python:3.11-slim"}},
        {django, {"shop/settings.py does not read DATABASE_URL", "DATABASE_URL=postgres://build@localhost:5432/build"}, {.databases = {"postgres"}}},
        {configured, {"!does not read"}, {.databases = {"postgres"}}},
        {{{"pyproject.toml", "[project]\n[build-system]\n"}, {"app.py", ""}}, {". .\nRUN pip install .\n"}},
    });
}

TEST(DeployDetection, NodeAndSites) {
    const std::string server = R"({"scripts": {"start": "node index.js"}, "engines": {"node": "20.x"}})";
    const std::string vite = R"({"scripts": {"start": "vite --open", "build": "vite build"}, "devDependencies": {"vite": "7"}})";
    check_layouts({
        {{{"package.json", server}, {"package-lock.json", ""}, {"index.html", ""}}, {"node:20-slim", "package-lock.json ./\nRUN npm ci", "NODE_ENV=production", "!static"}},
        {{{"package.json", server}, {"pnpm-lock.yaml", "lockfileVersion: '6.0'\n"}, {".nvmrc", "v18.2.0\n"}}, {"node:18", "pnpm@8", "pnpm start"}},
        {{{"package.json", server}, {"yarn.lock", ""}, {".yarnrc.yml", ""}, {".nvmrc", "lts/iron\n"}}, {"node:iron", ". .\nRUN yarn install --immutable"}},
        {{{"package.json", server}}, {"ARG MODE\n", "deploy_arg_MODE", "!hunter2", "RUN --mount=type=secret,id=npmrc", "/app /data"},
         {.volumes = {"/data"}, .build_arguments = {"MODE=fast", "API_TOKEN=hunter2"}, .build_secrets = {"npmrc"}}},
        {{{"package.json", R"({"scripts": {"start": "x", "postinstall": "y"}})"}}, {". .\nRUN npm install"}},
        {{{"package.json", "{}"}, {"index.js", "app.listen(3000)\n"}, {"index.html", ""}}, {"node index.js"}},
        {{{"package.json", "{}"}, {"index.js", "alert(1)\n"}, {"index.html", ""}}, {"A static site (index.html)"}},
        {{{"package.json", server}, {"yarn.lock", ""}, {".nvmrc", "lts/-1\n"}}, {"node:22", "--frozen-lockfile && yarn cache clean\n", "npm_config_script_shell"}},
        {{{"package.json", R"({"scripts": {"build": "ng build"}, "dependencies": {"@angular/core": "16"}})"},
          {"angular.json", R"({"projects": {"a": {"architect": {"build": {"options": {"outputPath": "My App\nRUN x"}}}}}})"}}, {R"(["/app/My App\nRUN x","/"])", "!\nRUN x"}},
        {{{"package.json", "{,"}, {"index.html", ""}}, {"error: cannot parse package.json"}},
        {{{"package.json", vite}, {"index.html", ""}, {".env", "VITE_API=/api\nTOKEN=hunter2\n"}}, {"/app/dist /", "ARG VITE_API", "!TOKEN", "  fallback =", "deploy_dockerfile"}},
        {{{"package.json", vite}, {"vite.config.ts", "build: { outDir: 'www' }\n"}}, {"/app/www /"}},
        {{{"package.json", vite}, {"dist/index.html", ""}}, {"local/dist", "!FROM"}, {.static_root = "./dist/"}},
        {{{"package.json", R"({"scripts": {"start": "react-scripts start", "build": "x"}, "dependencies": {"react-scripts": "5"}})"}}, {"/app/build /"}},
        {{{"package.json", R"({"scripts": {"start": "ng serve", "build": "ng build"}, "dependencies": {"@angular/core": "19"}})"},
          {"angular.json", R"({"projects": {"shop": {"architect": {"build": {"builder": "@angular/build:application"}}}}})"}}, {"/app/dist/shop/browser /"}},
        {{{"package.json", R"({"scripts": {"build": "next build"}, "dependencies": {"next": "15"}})"}, {"next.config.js", "// output: 'export'\n"}}, {"next start"}},
        {{{"mkdocs.yml", "theme: material\n"}, {"requirements.txt", ""}}, {"mkdocs-material", "/app/site /"}},
        {{{"mkdocs.yml", ""}, {"docs/requirements.txt", "# This file is autogenerated by pip-compile with python 3.10\n"}}, {"python:3.10-slim"}},
        {{{"hugo.toml", ""}, {"go.mod", "module site\n"}}, {"golang-go", "/app/public /"}},
        {{{"index.html", "---\nlayout: home\n---\n"}}, {"jekyll build"}},
        {{{"_config.yml", "theme: jekyll-theme-slate\nplugins:\n  # - jekyll-old\n  - jekyll-feed\nurl: /jekyll-blog\n"}}, {"minima jekyll-theme-slate jekyll-feed\n"}},
        {{{"site/index.html", ""}, {"netlify.toml", ""}}, {"local/site", "ignored: netlify.toml"}},
    });
}

TEST(DeployDetection, OtherLanguages) {
    const std::string go = "package main\nfunc main() {}\n";
    check_layouts({
        {{{"go.mod", "module example.org/a/shop/v2\n\ngo 1.99.1\n"}, {"main.go", go}, {"index.html", ""}}, {"golang:1.99 ", "exec shop\""}},
        {{{"go.mod", "module shop\n"}, {"cmd/api/main.go", go}, {"cmd/migrate/main.go", go}}, {"./cmd/api ./cmd/migrate", "exec api"}},
        {{{"go.mod", "module shop\n"}, {"cmd/a/main.go", go}, {"cmd/b/main.go", go}}, {"error: the project builds several programs (a, b)"}},
        {{{"Cargo.toml", "[package]\nauthors = []\nname = \"my-shop\"\n"}, {"Cargo.lock", ""}, {"src/main.rs", ""}, {"rust-toolchain.toml", "channel = \"1.80.1\"\n"}},
         {"rust:1.80.1", "--locked", "exec my-shop"}},
        {{{"Cargo.toml", "[workspace]\nmembers = [\n \"lib\",\n \"apps/*\"]\n"}, {"apps/a/Cargo.toml", "[package]\nname = \"shop\"\n"}, {"apps/a/src/main.rs", ""}}, {"exec shop"}},
        {{{"main.go", go}}, {"(go mod init app", "There is no go.mod", "exec app"}},
        {{{"lib.go", "package lib\n"}}, {"error: found lib.go"}},
        {{{"pom.xml", "<packaging>war</packaging>\njavax.servlet\n"}}, {"tomcat:9.0-jre21", "catalina.sh run"}},
        {{{"pom.xml", "<packaging>war</packaging>\nspring-boot\n"}}, {"java -jar", "!tomcat"}},
        {{{"build.gradle", "plugins {\n  id 'war'\n}\njakarta.servlet\n"}, {"src/A.java", ""}}, {"tomcat:10.1-jre21"}},
        {{{"app/build.gradle.kts", "plugins {\n  // A comment.\n  application\n}\napplication.mainClass = \"A\"\n"}}, {"installDist", "*/build/install", "exec ./start-app"}},
        {{{"build.gradle", "apply plugin: 'application'\njar.manifest.attributes('Main-Class': 'A')\n"}}, {"java -jar", "!installDist"}},
        {{{"htdocs/index.php", ""}}, {"Root /app/htdocs'"}},
        {{{"pom.xml", "<java.version>17</java.version>\n"}, {"docker-compose.yml", "services:\n  db:\n    image: mysql\n"}}, {"temurin:17-jre", "docker-compose.yml is ignored"}},
        {{{"build.gradle", "sourceCompatibility = '1.8'\n"}, {"src/A.java", ""}}, {"gradle:jdk8", " build/libs/"}},
        {{{"Gemfile", "gem \"rails\"\ngem \"puma\"\ngem \"propshaft\"\n"}, {".ruby-version", "ruby-3.3.5\n"}, {"config.ru", ""}, {"config/application.rb", ""}, {"app/assets/a.css", ""}},
         {"ruby:3.3.5\n", "assets:precompile", "\"SECRET_KEY_BASE\"", "!bundle add"}},
        {{{"Gemfile", "gem 'sinatra'\n"}, {"config.ru", ""}}, {"bundle add puma", "exec puma"}},
        {{{"composer.json", R"({"require": {"php": "~8.2.0", "ext-intl": "*"}})"}, {"artisan", ""}, {"public/index.php", ""}, {"package.json", R"({"scripts": {"build": "vite build"}})"}},
         {"php:8.2-apache", "Root /app/public", "libicu-dev", "npm run build", "DB_URL=", "artisan migrate"}, {.databases = {"postgres"}}},
        {{{"Procfile", "web: heroku-php-apache2 www/\n"}}, {"Root /app/www'", "apache2-foreground"}},
    });
}

TEST(DeployDetection, NothingIsExposedOrDroppedSilently) {
    check_layouts({
        {{{"index.html", ""}, {"contact.php", ""}}, {"error: found contact.php", "-static"}},
        {{{"index.html", ""}, {"server/main.js", "app.listen(port)\n"}}, {"error: found server/main.js"}},
        {{{"index.html", R"(<script type="module" src="/src/main.tsx">)"}}, {"must be built"}},
        {{{"index.html", ""}}, {"cannot be used with a static site"}, {.databases = {"redis"}}},
        {{{"mix.exs", ""}, {"compose.yaml", "services: {db: {image: postgres}}\n"}}, {"error: found mix.exs", "-compose"}},
        {{{"pom.xml", ""}, {"compose.yaml", "services: {web: {build: web}}\n"}}, {"a compose project"}},
        {{{"Procfile", "release: ./migrate\n# a comment\nweb: ./run\nmail: ./send\nconsole: sh\n"}}, {"= \"./migrate\"", "group \"mail\"", "ignored: the Procfile's console"}},
        {{{"Procfile", "web: ./run\nmail: ./send\n"}}, {"task \"mail\"", "!group \"mail\"", "!canary"}, {.volumes = {"/data"}}},
        {{{"Procfile", "\n./run\n"}}, {"error: Procfile, line 2"}},
        {{{"Dockerfile", "FROM a\nCMD b\n"}, {"Procfile", "web: c\n"}, {"Dockerfile.prod", ""}}, {"web process in the Procfile is ignored", "Dockerfile.prod"}},
        {{{"api/Dockerfile", "FROM a\nEXPOSE 81\n"}}, {"to = 81", "\"api/Dockerfile\"", R"(["a.test", "b.test"])"}, {.hosts = {"a.test", "b.test"}, .dockerfile = "api/Dockerfile"}},
    });
}
// clang-format on

TEST(DeployDetection, VersionConstraints) {
    const StringMap expected{
        {"", "22"},
        {"*", "22"},
        {">= 18", "22"},
        {"^18.17.0 || ^20.3", "20"},
        {">=16 <21", "20"},
        {">22", "24"},
        {">22.1", "22"},
        {">24", "25"},
        {"14.x", "14"},
        {"latest", "22"}
    };
    for (const auto& [constraint, version] : expected) {
        StackPlan plan;
        EXPECT_EQ(choose_runtime_version(constraint, {"22", "24", "20", "18"}, plan), version)
            << constraint;
        EXPECT_EQ(plan.notes.empty(), constraint != "latest");
    }
}

}  // namespace
}  // namespace nl::detect
