nl_module(jobspec pure PRECOMPILE model/job/job.h DEPS base routing model overlay wire hcl expr crypto)
