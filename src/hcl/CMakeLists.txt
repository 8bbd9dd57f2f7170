find_package(OpenSSL REQUIRED COMPONENTS Crypto)
find_library(NL_UTF8PROC utf8proc REQUIRED)
find_library(NL_RE2 re2 REQUIRED)
find_library(NL_YAML yaml REQUIRED)
find_library(NL_CRYPT crypt REQUIRED)
nl_module(hcl pure DEPS base crypto LIBS OpenSSL::Crypto ${NL_UTF8PROC} ${NL_RE2} ${NL_YAML} ${NL_CRYPT})
# Tokens, kinds of values and of expressions are looked at a few at a time.
target_compile_options(nl_hcl PRIVATE -Wno-switch-enum)
