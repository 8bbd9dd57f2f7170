nl_module(jobspec pure DEPS base routing model wire hcl expr crypto)
