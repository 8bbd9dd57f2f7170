set(deps "")
foreach(m base crypto policy audit request protocol dns env model wire jobspec hcl raft storage state sched server client api io telemetry drivers)
  if(TARGET nl_${m})
    list(APPEND deps ${m})
  endif()
endforeach()
nl_module(agent os BRIEF_OPTIMISING DEPS ${deps} LIBS nl_io_http)
# GCC 12 takes a map moved out of a Result for uninitialised (its bug 105562).
set_source_files_properties(leader/workload_access.cc PROPERTIES COMPILE_OPTIONS -Wno-maybe-uninitialized)
# The commit, for `version` and the API.
include(NlRevision)
nl_revision(nl_agent)
