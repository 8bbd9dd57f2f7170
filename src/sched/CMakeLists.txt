find_library(NL_RE2 re2 REQUIRED)
nl_module(sched pure PRECOMPILE state/snapshot.h DEPS base expr model state LIBS ${NL_RE2})
# These files loop over all nodes for each placement, and index only by a node's slot, never by outside input. With the standard library's bounds checks,
# `sched_bench one` runs a quarter more instructions.
set_source_files_properties(feasible/candidates.cc place/fit.cc place/placer_metric.cc place/placer_pass.cc place/rank.cc
  PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Release>:-U_GLIBCXX_ASSERTIONS> SKIP_UNITY_BUILD_INCLUSION ON)
