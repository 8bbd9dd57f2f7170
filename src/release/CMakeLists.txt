nl_module(release pure BRIEF_OPTIMISING DEPS base crypto hcl expr model wire compose detect)
