find_library(NL_RE2 re2 REQUIRED)
nl_module(sched pure EXCEPTIONS DEPS base expr model state LIBS ${NL_RE2})
