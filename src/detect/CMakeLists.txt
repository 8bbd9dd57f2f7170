# Only the headers of toml++ are used, so there is nothing to link.
find_path(NL_TOML toml++/toml.h REQUIRED)
nl_module(detect pure BRIEF_OPTIMISING DEPS base expr wire compose TEST_DEPS jobspec)
nl_templates(detect template_text ${CMAKE_CURRENT_SOURCE_DIR}/templates)
