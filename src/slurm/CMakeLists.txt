nl_module(slurm pure BRIEF_OPTIMISING DEPS base)
