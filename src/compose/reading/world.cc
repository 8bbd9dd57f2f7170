#include "compose/reading/world.h"

#include "hcl/user_text.h"

namespace nl::compose {

Result<std::string> read_text(const World& world, const std::string& path) {
    auto bytes = world.read(path);
    if (!bytes) {
        return fail(bytes.error().code, "{}: {}", path, bytes.error().message);
    }
    return hcl::user_text(std::move(*bytes), path == "-" ? "stdin" : path);
}

Result<std::string> read_env_text(const World& world, const std::string& path) {
    NL_TRY(std::string text, read_text(world, path));
    if (world.on_env_file) {
        world.on_env_file(path, text);
    }
    return text;
}

}  // namespace nl::compose
