nl_module(agent os PRECOMPILE filesystem api/context.h api/outcome.h io/loop.h io/log.h state/snapshot.h
  DEPS base crypto policy audit request protocol dns acme env model wire jobspec hcl raft storage state sched server client api io balancer telemetry drivers
  LIBS nl_io_http)
# The commit, for `version` and the API.
include(NlRevision)
nl_revision(nl_agent)
