nl_module(sentinel pure BRIEF_OPTIMISING DEPS base hcl expr)
# Kinds of values, expressions and operators are looked at a few at a time.
target_compile_options(nl_sentinel PRIVATE -Wno-switch-enum)
